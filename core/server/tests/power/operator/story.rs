//! [`Story`]: a cluster and its faults, as data. A seed chooses a story.

use raftbare_sim::random::Random;

use super::certificates::Defect;
use crate::bugs::Bug;

#[derive(Debug, Clone, Copy)]
pub(super) struct Setup {
    pub(super) has_sqlite: bool,
    /// Two servers and a witness, or else three servers.
    pub(super) has_witness: bool,
    pub(super) has_tls: bool,
    pub(super) holds_upgrades: bool,
    /// The host whose own status the operator follows, before the doctor.
    pub(super) adviser: Option<u64>,
}

impl Setup {
    pub(super) fn servers(self) -> u64 {
        3 - u64::from(self.has_witness)
    }
}

/// A number is a host, unless the variant says otherwise.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Fault {
    /// This many milliseconds pass.
    Pause(u64),
    /// Large commands make the servers compact their logs.
    Compaction,
    Kill(u64),
    Freeze(u64),
    FullDisk(u64),
    FailingSync(u64),
    WrongFlag(u64),
    /// The TLS files of the host are replaced while its process runs.
    BadCertificate(u64, Defect),
    /// The node restarts empty, and its volume is gone.
    LostVolume(u64),
    /// The node stays down, and its volume is gone.
    LostMachine(u64),
    /// The node restarts empty, and its volume still exists.
    Unmounted(u64),
    /// The store is deleted under the running node.
    Deleted(u64),
    DamagedStore(u64),
    DamagedDatabase(u64),
    /// The host gets the volume of the next server, which restarts empty.
    NeighborsVolume(u64),
    OtherClustersVolume(u64),
    /// A backup is restored to repair one node.
    RestoreOne(u64),
    /// A backup is restored on every server. The owner then wants the cluster of this host.
    RestoreAll(u64),
    /// A follower is recovered while the leader is frozen. The owner wants the recovered cluster.
    HastyRecovery,
    BugOn(u64, Bug),
    /// All servers restart with a binary that panics at an acknowledged command.
    BadRelease,
    /// A command at which every binary panics.
    Poison,
    /// The servers up to this host get the new binary.
    Upgrade(u64),
    /// The servers up to this host get the old binary.
    Rollback(u64),
}

impl Fault {
    /// Returns how many volumes the fault can take from the cluster.
    pub(super) fn volumes_hit(self) -> u64 {
        use Fault::*;
        match self {
            LostVolume(_)
            | LostMachine(_)
            | Unmounted(_)
            | Deleted(_)
            | DamagedStore(_)
            | DamagedDatabase(_)
            | OtherClustersVolume(_)
            | RestoreOne(_) => 1,
            NeighborsVolume(_) | RestoreAll(_) | HastyRecovery => 2,
            _ => 0,
        }
    }

    fn adds_cluster(self) -> bool {
        use Fault::*;
        matches!(
            self,
            OtherClustersVolume(_) | RestoreOne(_) | RestoreAll(_) | HastyRecovery
        )
    }
}

#[derive(Debug)]
pub(super) struct Story {
    pub(super) setup: Setup,
    /// After the faults of each round, the operator must heal the cluster.
    pub(super) rounds: Vec<Vec<Fault>>,
}

impl Story {
    pub(super) fn of_seed(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let setup = Setup {
            has_sqlite: seed & 1 != 0,
            has_witness: seed & 2 != 0,
            has_tls: seed & 4 != 0,
            holds_upgrades: random.chance(500),
            adviser: random.chance(500).then(|| 1 + random.below(2)),
        };
        let rounds = (0..3).map(|_| round(&mut random, setup)).collect();
        Self { setup, rounds }
    }
}

fn round(random: &mut Random, setup: Setup) -> Vec<Fault> {
    // A state in memory needs four times as much log.
    let compacts = random.chance(if setup.has_sqlite { 200 } else { 50 });
    let mut faults = Vec::from_iter(compacts.then_some(Fault::Compaction));
    for _ in 0..=random.below(3) {
        faults.push(fault(random, setup));
        faults.push(Fault::Pause(*random.pick(&[0, 300, 1_500, 4_000]).unwrap()));
    }
    if is_fair(&faults, setup) {
        faults
    } else {
        round(random, setup)
    }
}

/// Leaves out the rounds in which no node can give advice.
fn is_fair(faults: &[Fault], setup: Setup) -> bool {
    let hits = Vec::from_iter(faults.iter().filter(|it| it.volumes_hit() > 0));
    // If only an unwanted cluster is left, it is healthy as far as any node can know.
    let can_hide_cluster = hits.len() > 1
        && hits.iter().any(|it| it.adds_cluster())
        && hits.iter().map(|it| it.volumes_hit()).sum::<u64>() >= setup.servers();
    // The doctor needs a server that starts.
    let damaged = hits
        .iter()
        .filter(|it| matches!(it, Fault::DamagedStore(_)));
    !can_hide_cluster && (damaged.count() as u64) < setup.servers()
}

fn fault(random: &mut Random, setup: Setup) -> Fault {
    use Fault::*;
    let (host, server) = (1 + random.below(3), 1 + random.below(setup.servers()));
    let mut all = vec![
        Kill(host),
        Freeze(host),
        FullDisk(host),
        FailingSync(host),
        WrongFlag(server),
        LostVolume(host),
        LostMachine(host),
        Unmounted(host),
        Deleted(server),
        DamagedStore(host),
        NeighborsVolume(server),
        OtherClustersVolume(server),
        RestoreOne(server),
        RestoreAll(server),
        HastyRecovery,
        BugOn(server, Bug::Panic),
        BugOn(server, Bug::Diverge),
        BugOn(server, Bug::Hang),
        BadRelease,
        Poison,
        Upgrade(server),
        Upgrade(setup.servers()),
        Rollback(server),
    ];
    all.extend(setup.has_sqlite.then_some(DamagedDatabase(server)));
    if setup.has_tls {
        all.retain(|it| !matches!(it, WrongFlag(_)));
        all.extend(Defect::ALL.map(|defect| BadCertificate(host, defect)));
    }
    *random.pick(&all).unwrap()
}
