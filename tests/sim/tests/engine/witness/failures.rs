//! Produces the table in `failures.md`, of which the witness guide shows a few rows.

use std::collections::BTreeSet;

use raftbare_sim::service::cluster::{Thread, WITNESS};

use super::site::Site;

const GUIDE: &str = include_str!("../../../../../docs/guides/witness.md");
const TABLE: &str = include_str!("failures.md");
const MEMBERS: [(u64, &str); 3] = [(1, "leader"), (2, "follower"), (WITNESS, "witness")];

#[derive(Clone, Copy)]
enum Failure {
    Crash,
    Freeze,
    Disk(u64),
    FullDisk,
    CannotSendTo(u64),
    /// The member's link to the witness carries nothing. The server's tests show that a stuck port has no other effect.
    StuckPort,
    /// A server loses the other server and its clients, and its connectivity check has this result.
    Network {
        passes_check: bool,
    },
    /// The servers lose each other, and both lose their carrier.
    DirectCable,
}

fn inject(site: &mut Site, id: u64, failure: Failure) {
    let link = |other| [(id, other), (other, id)];
    match (failure, id) {
        (Failure::Crash, _) => site.stop(id),
        (Failure::Freeze, WITNESS) => site.board.is_frozen = true,
        (Failure::Freeze, _) => site.process(id).thread = Thread::Stopped,
        (Failure::Disk(ms), WITNESS) => site.board.flash_ms = 2 * ms,
        (Failure::Disk(ms), _) => site.host(id).config.disk_ms = ms,
        (Failure::FullDisk, WITNESS) => site.board.is_flash_full = true,
        (Failure::FullDisk, _) => site.host(id).config.is_disk_full = true,
        (Failure::CannotSendTo(to), _) => site.network.cuts.extend([(id, to)]),
        (Failure::StuckPort, WITNESS) => site.network.cuts.extend([link(1), link(2)].concat()),
        (Failure::StuckPort, _) => site.network.cuts.extend(link(WITNESS)),
        (Failure::Network { passes_check }, _) => {
            site.network.cuts.extend(link(3 - id));
            site.host(id).config.is_connected = Some(passes_check);
            site.clients.concurrency.insert(id, 0);
            site.clients.disconnect(id);
        }
        (Failure::DirectCable, _) => {
            site.network.cuts.extend(link(3 - id));
            site.hosts
                .values_mut()
                .for_each(|it| it.config.is_connected = Some(false));
        }
    }
}

fn failures_of(id: u64) -> Vec<(String, Failure)> {
    let mut failures = vec![
        ("crashes".to_string(), Failure::Crash),
        ("freezes".into(), Failure::Freeze),
        ("has a slow disk".into(), Failure::Disk(400)),
        ("has a disk that hangs".into(), Failure::Disk(1_000_000)),
        ("has a full disk".into(), Failure::FullDisk),
        ("has a stuck serial port".into(), Failure::StuckPort),
    ];
    for (to, name) in MEMBERS.into_iter().filter(|it| it.0 != id) {
        failures.push((
            format!("cannot send to the {name}"),
            Failure::CannotSendTo(to),
        ));
    }
    if id != WITNESS {
        failures.push((
            "loses its network".into(),
            Failure::Network {
                passes_check: false,
            },
        ));
    }
    if id == 1 {
        failures.push((
            "loses its network, but its check passes".into(),
            Failure::Network { passes_check: true },
        ));
        failures.push((
            "loses a direct cable to the follower".into(),
            Failure::DirectCable,
        ));
    }
    failures
}

/// Returns the outcome, and the longest pause of writes unless they have stopped.
fn run(seed: u64, id: u64, failure: Failure) -> (String, Option<u64>) {
    let mut site = Site::of_servers(seed, |_| {});
    inject(&mut site, id, failure);
    let pause_ms = site.pass(8_000);
    assert!(site.leaders.len() <= 2, "the leadership does not settle");
    if site.now_ms - site.clients.written_ms > 1_000 {
        return ("**the service stops**".into(), None);
    }
    let leader = if site.leader() == Some(1) {
        "the leader continues"
    } else {
        "the follower takes over"
    };
    let disks = if site.is_witness_in_use() {
        "one disk"
    } else {
        "two disks"
    };
    (format!("{leader}, on {disks}"), Some(pause_ms))
}

#[test]
fn the_guide_has_the_outcome_and_the_pause_of_each_failure() {
    let (mut table, mut is_documented) = (String::new(), true);
    for (id, member) in MEMBERS {
        for (name, failure) in failures_of(id) {
            let (outcomes, pauses): (BTreeSet<_>, BTreeSet<_>) =
                (0..10).map(|seed| run(seed, id, failure)).unzip();
            let row = format!(
                "| the {member} | {name} | {} | ",
                Vec::from_iter(outcomes).join(" or ")
            );
            let pause_ms = pauses.into_iter().max().flatten();
            let documented = TABLE
                .lines()
                .find_map(|it| it.strip_prefix(&row)?.strip_suffix(" |"));
            is_documented &= match (documented, pause_ms) {
                (Some("until it is repaired"), None) | (Some("none"), Some(..=50)) => true,
                (Some(text), Some(ms)) => {
                    text.trim_end_matches(" s")
                        .parse()
                        .is_ok_and(|seconds: f64| {
                            (seconds * 500.0..=seconds * 1_000.0).contains(&(ms as f64))
                        })
                }
                _ => false,
            };
            table += &format!("{row}{pause_ms:?} |\n");
        }
    }
    assert!(
        is_documented,
        "failures.md differs from this table, in milliseconds:\n{table}"
    );
    let is_row = |line: &&str| {
        MEMBERS
            .iter()
            .any(|it| line.starts_with(&format!("| the {} |", it.1)))
    };
    assert_eq!(TABLE.lines().filter(is_row).count(), table.lines().count());

    let excerpt = Vec::from_iter(GUIDE.lines().filter(is_row));
    assert!(!excerpt.is_empty(), "the guide shows no row");
    for row in excerpt {
        assert!(TABLE.lines().any(|it| it == row), "not in the table: {row}");
    }
}
