//! Members come and go while clients write, in clusters with running timers.

use raftbare::replica::{Refusal, Replica, Ticket};
use raftbare_tests::values::{config, id};

use crate::timed::{End, History, Timed};

fn now_ms(timed: &Timed) -> u64 {
    timed.now_us / 1_000
}

fn history(timed: &Timed) -> &History {
    timed.history.as_ref().expect("it is recorded")
}

/// Asks leader after leader until one takes the change; returns the one that does, and its ticket.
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
        timed.pass(1);
    }
    panic!("nobody takes the change");
}

/// The commands that were accepted, and the longest time until one was.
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
    fn pass(&mut self, timed: &mut Timed, ms: u64) {
        for _ in 0..ms {
            let command = now_ms(timed).to_le_bytes().to_vec();
            if let Some(leader) = timed.newest_leader()
                && timed.replica(leader).propose(command.clone()).is_ok()
            {
                self.accepted.push(command);
                self.longest_pause_ms = self.longest_pause_ms.max(now_ms(timed) - self.last_ms);
                self.last_ms = now_ms(timed);
            }
            timed.pass(1);
        }
    }

    /// Writes until this ticket ends.
    fn wait_for(&mut self, timed: &mut Timed, ticket: (u64, Ticket)) -> End {
        for _ in 0..10_000 {
            if let Some(end) = history(timed).ends.get(&ticket) {
                return end.clone();
            }
            self.pass(timed, 1);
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
fn a_new_member_that_never_starts_holds_up_nothing() {
    let mut timed = Timed::with_history(17);
    timed.paused.insert(3);
    timed.pass(1_000);
    let ticket = change(&mut timed, |it| it.add_member(id(4)));
    let begun_ms = now_ms(&timed);
    let mut load = Load::new(&timed);
    assert_eq!(
        load.wait_for(&mut timed, ticket),
        End::Config(config(&[1, 2, 3]))
    );
    let beats = (now_ms(&timed) - begun_ms) / 50;
    assert!((99..=101).contains(&beats), "{beats} heartbeats");
    assert_eq!(load.longest_pause_ms, 1);
    timed.pass(100);
    load.assert_applied(&timed, &[1, 2]);
}

#[test]
fn a_removed_node_can_be_switched_off_as_the_ticket_ends() {
    let mut timed = Timed::with_history(18);
    timed.paused.insert(3);
    timed.pass(1_000);
    let refused = timed.replica(1).remove_member(id(2));
    assert_eq!(refused, Err(Refusal::NoMajority));
    timed.paused.clear();
    timed.pass(1_000);
    let mut load = Load::new(&timed);
    let ticket = change(&mut timed, |it| it.remove_member(id(3)));
    assert_eq!(
        load.wait_for(&mut timed, ticket),
        End::Config(config(&[1, 2]))
    );
    timed.paused.insert(3);
    for node in [1, 2] {
        assert_eq!(*timed.replica(node).node().config(), config(&[1, 2]));
    }
    load.pass(&mut timed, 2_000);
    assert_eq!(load.longest_pause_ms, 1);
    timed.pass(100);
    load.assert_applied(&timed, &[1, 2]);
}

/// The leader is removed under load; returns for how long no commands were accepted.
fn pause_when_leader_leaves(seed: u64, remove: impl Fn(&mut Timed)) -> u64 {
    let mut timed = Timed::with_history(seed);
    let mut load = Load::new(&timed);
    load.pass(&mut timed, 20 + seed);
    remove(&mut timed);
    load.pass(&mut timed, 2_000);
    // A client asks again, at the leader that there is now.
    let ticket = change(&mut timed, |it| it.remove_member(id(1)));
    load.pass(&mut timed, 100);
    assert_eq!(history(&timed).ends[&ticket], End::Config(config(&[2, 3])));
    timed.pass(100);
    load.assert_applied(&timed, &[2, 3]);
    let unsure = history(&timed)
        .ends
        .values()
        .filter(|it| **it == End::Unknown);
    assert_eq!(unsure.count(), 0);
    load.longest_pause_ms
}

#[test]
fn the_next_leader_takes_over_at_once() {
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
