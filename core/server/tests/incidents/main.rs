//! Incidents in real processes: the nodes must name the cause of each leader change.
#![cfg(unix)]

mod cluster;
mod incident;
mod node;

use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use raftbare::NodeId;
use raftbare_kit::{Link, wait};
use raftbare_server::{Cause, Finding, Problem, Trouble};

use crate::cluster::Cluster;
use crate::incident::Incident;

/// The test that also runs the child processes.
const HOST: &str = "the_trouble_of_a_follower_is_in_its_status_and_log_and_in_those_of_the_leader";

#[test]
fn the_trouble_of_a_follower_is_in_its_status_and_log_and_in_those_of_the_leader() {
    node::run_if_child();
    let mut cluster = Cluster::start();
    let (leader, _) = cluster.calm_leader();
    let follower = leader % 3 + 1;
    let expect = |cluster: &mut Cluster, problem: Problem| {
        let text = problem.to_string();
        for id in [leader, follower] {
            let is_reported = || cluster.views()[&id].problems.contains(&text).then_some(());
            wait::blocking(&format!("node {id} reports `{text}`"), is_reported);
            cluster.nodes[id].wait_for_log(&Finding::of(problem).fact);
        }
    };
    let (node, from) = (NodeId::new(follower), NodeId::new(leader));
    cluster.nodes[follower].send_line("stall the disk");
    cluster.set(&[(leader, follower)], Link::Cut);
    expect(&mut cluster, Problem::LinkLost { from, to: node });
    cluster.set(&[(leader, follower)], Link::Open);
    let trouble = Trouble::STALLED_DISK;
    expect(&mut cluster, Problem::Troubled { node, trouble });
}

/// Nodes blame the longest disturbance. So the incident lasts until it dwarfs the delays of a busy machine.
fn assert_recognized(cause: Cause) {
    let mut incident = Incident::new(cause);
    match cause {
        Cause::LinkBothWays | Cause::LinkOutgoing => incident.begin_with_late_election(),
        _ => incident.begin(),
    }
    let change = incident.end_after(Duration::from_secs(1));
    let change = change.expect("the leader changes");
    assert_eq!(change.cause, Some(cause), "{change}");
}

macro_rules! recognized {
    ($($test:ident: $cause:ident,)*) => {$(
        #[test]
        fn $test() {
            assert_recognized(Cause::$cause);
        }
    )*
        const CAUSES: &[Cause] = &[$(Cause::$cause),*];
    };
}

recognized! {
    a_stalled_disk_is_recognized: Disk,
    a_lost_incoming_link_is_recognized: LinkIncoming,
    a_link_lost_in_both_directions_is_recognized: LinkBothWays,
    a_lost_outgoing_link_is_recognized: LinkOutgoing,
    a_paused_process_is_recognized: Pause,
    a_busy_thread_is_recognized: Busy,
    a_transfer_by_an_operator_is_recognized: Operator,
    a_shutdown_is_recognized: Shutdown,
    a_crash_is_recognized: Crash,
}

/// Here the incidents are as short as they can be at first, and six clusters run at once.
#[test]
#[ignore = "slow, and needs `taskset` and `chrt` on Linux: run `cargo test --test incidents -- --ignored`"]
fn the_cause_is_right_in_95_of_100_incidents() {
    let starvation = cfg!(target_os = "linux").then_some(Cause::Starvation);
    let causes = Vec::from_iter(CAUSES.iter().copied().chain(starvation));
    let numbers = Mutex::new(0..100);
    let next = || numbers.lock().unwrap().next();
    // For each cause, the numbers of incidents: right, wrong, unknown, and survived by the leader.
    let table = Mutex::new(vec![[0; 4]; causes.len()]);
    let work = || {
        while let Some(number) = next() {
            let (round, kind) = (number / causes.len(), number % causes.len());
            let count = |column: usize| table.lock().unwrap()[kind][column] += 1;
            // Only incidents that change the leader count.
            let change = (0..10).find_map(|_| {
                let mut incident = Incident::new(causes[kind]);
                incident.begin();
                let change = incident.end_after(Duration::from_millis(200) * round as u32);
                change.is_none().then(|| count(3));
                change
            });
            let change = change.expect("the leader changes");
            println!("incident {number:>2}, {:?}: {change}", causes[kind]);
            count(match change.cause {
                None | Some(Cause::Unknown) => 2,
                Some(cause) => usize::from(cause != causes[kind]),
            });
        }
    };
    thread::scope(|scope| (0..6).for_each(|_| drop(scope.spawn(work))));

    let table = table.into_inner().unwrap();
    println!("cause          right  wrong  unknown  leader stayed");
    for (cause, [right, wrong, unknown, stayed]) in causes.iter().zip(&table) {
        let cause = format!("{cause:?}");
        println!("{cause:<14} {right:>5} {wrong:>6} {unknown:>8} {stayed:>14}");
    }
    let right: usize = table.iter().map(|row| row[0]).sum();
    assert!(right >= 95, "only {right} of 100 are right");
}
