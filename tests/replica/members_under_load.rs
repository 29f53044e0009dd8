//! Members come and go while clients write, in clusters with running timers.

use raftbare::ClusterConfig;
use raftbare::replica::{Refusal, Replica, ReplicaOptions, Ticket};
use raftbare_tests::values::{config, id};

use crate::timed::{History, Outcome, Site, Timed};

fn now_ms(timed: &Timed) -> u64 {
    timed.now_us / 1_000
}

fn history(timed: &Timed) -> &History {
    timed.history.as_ref().expect("it is recorded")
}

/// Retries until a leader accepts the change. Returns that leader and its ticket.
fn change(
    timed: &mut Timed,
    change: impl Fn(&mut Replica<Vec<u8>>) -> Result<Ticket, Refusal>,
) -> (u64, Ticket) {
    for _ in 0..1_000 {
        if let Some(leader) = timed.newest_leader() {
            match change(timed.replica(leader)) {
                Ok(ticket) => return (leader, ticket),
                Err(refusal) => assert!(refusal.is_temporary(), "{refusal}"),
            }
        }
        timed.advance(1);
    }
    panic!("nobody takes the change");
}

/// The accepted commands, and the longest pause between two of them.
struct Load {
    accepted: Vec<Vec<u8>>,
    longest_pause_ms: u64,
    last_ms: u64,
}

impl Load {
    fn new(timed: &Timed) -> Self {
        Self {
            accepted: Vec::new(),
            longest_pause_ms: 0,
            last_ms: now_ms(timed),
        }
    }

    /// Writes a command each millisecond, as far as a leader takes it.
    fn advance(&mut self, timed: &mut Timed, ms: u64) {
        for _ in 0..ms {
            let command = now_ms(timed).to_le_bytes().to_vec();
            if let Some(leader) = timed.newest_leader()
                && timed.replica(leader).propose(command.clone()).is_ok()
            {
                self.accepted.push(command);
                self.longest_pause_ms = self.longest_pause_ms.max(now_ms(timed) - self.last_ms);
                self.last_ms = now_ms(timed);
            }
            timed.advance(1);
        }
    }

    /// Writes until this ticket ends.
    fn wait_for(&mut self, timed: &mut Timed, ticket: (u64, Ticket)) -> Outcome {
        for _ in 0..10_000 {
            if let Some(outcome) = history(timed).outcomes.get(&ticket) {
                return outcome.clone();
            }
            self.advance(timed, 1);
        }
        panic!("{ticket:?} does not end");
    }

    /// Checks that these nodes have applied all that was accepted.
    #[track_caller]
    fn assert_applied(&self, timed: &Timed, nodes: &[u64]) {
        for node in nodes {
            assert_eq!(
                history(timed).commands[node],
                self.accepted,
                "at node {node}"
            );
        }
    }
}

#[test]
fn a_new_member_that_never_starts_does_not_block_writes() {
    let mut timed = Timed::with_history(17);
    timed.paused.insert(3);
    timed.advance(1_000);
    let ticket = change(&mut timed, |leader| leader.add_member(id(4)));
    let begun_ms = now_ms(&timed);
    let mut load = Load::new(&timed);
    assert_eq!(
        load.wait_for(&mut timed, ticket),
        Outcome::Config(config(&[1, 2, 3]))
    );
    let beats = (now_ms(&timed) - begun_ms) / 50;
    assert!((99..=101).contains(&beats), "{beats} heartbeats");
    assert_eq!(load.longest_pause_ms, 1);
    timed.advance(100);
    load.assert_applied(&timed, &[1, 2]);
}

#[test]
fn a_removed_node_can_be_switched_off_as_the_ticket_ends() {
    let mut timed = Timed::with_history(18);
    timed.paused.insert(3);
    timed.advance(1_000);
    let refused = timed.replica(1).remove_member(id(2));
    assert_eq!(refused, Err(Refusal::NoMajority));
    timed.paused.clear();
    timed.advance(1_000);
    let mut load = Load::new(&timed);
    let ticket = change(&mut timed, |leader| leader.remove_member(id(3)));
    assert_eq!(
        load.wait_for(&mut timed, ticket),
        Outcome::Config(config(&[1, 2]))
    );
    timed.paused.insert(3);
    for node in [1, 2] {
        assert_eq!(*timed.replica(node).node().config(), config(&[1, 2]));
    }
    load.advance(&mut timed, 2_000);
    assert_eq!(load.longest_pause_ms, 1);
    timed.advance(100);
    load.assert_applied(&timed, &[1, 2]);
}

/// The leader is removed under load; returns for how long no commands were accepted.
fn pause_when_leader_leaves(seed: u64, remove: impl Fn(&mut Timed)) -> u64 {
    let mut timed = Timed::with_history(seed);
    let mut load = Load::new(&timed);
    load.advance(&mut timed, 20 + seed);
    remove(&mut timed);
    load.advance(&mut timed, 2_000);
    // A client asks again, at the leader that there is now.
    let ticket = change(&mut timed, |leader| leader.remove_member(id(1)));
    load.advance(&mut timed, 100);
    assert_eq!(
        history(&timed).outcomes[&ticket],
        Outcome::Config(config(&[2, 3]))
    );
    timed.advance(100);
    load.assert_applied(&timed, &[2, 3]);
    let unsure = history(&timed)
        .outcomes
        .values()
        .filter(|outcome| **outcome == Outcome::Unknown);
    assert_eq!(unsure.count(), 0);
    load.longest_pause_ms
}

#[test]
fn removing_the_leader_pauses_writes_only_briefly() {
    fn by_remove_member(timed: &mut Timed) {
        let refused = timed.replica(1).remove_member(id(1));
        assert!(matches!(refused, Err(Refusal::Transferring(_))));
    }
    fn by_propose_config(timed: &mut Timed) {
        let joint = timed
            .replica(1)
            .node()
            .config()
            .to_joint_consensus(&[], &[id(1)]);
        timed.replica(1).propose_config(joint).expect("it leads");
    }
    for remove in [by_remove_member, by_propose_config] {
        let mut pauses: Vec<_> = (0..21)
            .map(|seed| pause_when_leader_leaves(seed, remove))
            .collect();
        pauses.sort_unstable();
        assert!(pauses[10] < 100, "{pauses:?} ms");
    }
}

/// Restarts these nodes with `never_leads`, and waits until the leader has heard from them.
fn forbid_to_lead(timed: &mut Timed, nodes: &[u64]) {
    let mut options = ReplicaOptions::default();
    options.node.never_leads = true;
    for &node in nodes {
        timed.switch_off(node);
        timed.switch_on(node, &options);
    }
    timed.advance(200);
}

/// Asks for the removal of node 1 once a second, as a client would, until a leader has committed it. Returns the final
/// configuration, or `None` after 20 attempts.
fn remove_first_leader(timed: &mut Timed) -> Option<ClusterConfig> {
    (0..20).find_map(|_| {
        let leader = timed.newest_leader().expect("there is a leader");
        let ticket = timed.replica(leader).remove_member(id(1));
        timed.advance(1_000);
        match history(timed).outcomes.get(&(leader, ticket.ok()?))? {
            Outcome::Config(config) => Some(config.clone()),
            _ => None,
        }
    })
}

fn with_voters(count: usize) -> Timed {
    let mut timed = Timed::with_sites(&ReplicaOptions::default(), &vec![Site::NEAR; count]);
    timed.history = Some(History::default());
    timed
}

#[test]
fn the_leader_is_removed_if_any_other_voter_can_lead() {
    for count in 3..=5 {
        let others: Vec<u64> = (2..=count).collect();
        for &successor in &others {
            let mut timed = with_voters(others.len() + 1);
            let mut followers = others.clone();
            followers.retain(|&node| node != successor);
            forbid_to_lead(&mut timed, &followers);
            assert_eq!(remove_first_leader(&mut timed), Some(config(&others)));
            assert_eq!(timed.leader(), successor);
        }
    }
}

#[test]
fn the_leader_is_removed_beside_an_only_voter_that_never_leads() {
    let mut timed = with_voters(2);
    forbid_to_lead(&mut timed, &[2]);
    assert_eq!(remove_first_leader(&mut timed), Some(config(&[2])));
    assert_eq!(timed.leader(), 2);
}

#[test]
fn the_leader_stays_if_nobody_could_lead_without_it() {
    let mut timed = with_voters(3);
    forbid_to_lead(&mut timed, &[2, 3]);
    assert_eq!(remove_first_leader(&mut timed), None);
    assert_eq!(timed.config(1), config(&[1, 2, 3]));
    assert_eq!(timed.leader(), 1);
}

#[test]
fn the_leader_does_not_hand_over_to_a_voter_that_has_missed_heartbeats() {
    for silent in 2..=5 {
        // Before and after the leader reports the voter as silent.
        for silent_ms in [170, 1_020] {
            let mut timed = with_voters(5);
            timed.paused.insert(silent);
            timed.advance(silent_ms);
            let refused = timed.replica(1).remove_member(id(1));
            assert_ne!(refused, Err(Refusal::Transferring(id(silent))));
            timed.advance(100);
            assert_ne!(timed.leader(), 1);
            assert_eq!(remove_first_leader(&mut timed), Some(config(&[2, 3, 4, 5])));
        }
    }
}
