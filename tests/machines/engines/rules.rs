//! The rules of `Engine` for time, timers and requests, and what reads cost.

use raftbare::NodeId;
use raftbare::replica::Stored;
use raftbare_service::engine::{Done, Engine, Error, Job, Options, Output, Packet, Stop};

use crate::diary::{Cluster, Command, Diary, note, three_nodes, three_nodes_with};

/// Over many leaders, the cluster time runs as fast as the clocks do.
#[test]
fn cluster_time_goes_on_over_changes_of_the_leader() {
    let mut cluster = three_nodes();
    let (mut last, mut elapsed) = (0, 500);
    for _ in 0..100 {
        cluster.pass(5_000);
        elapsed += 5_000;
        let Some(leader) = cluster.leader() else {
            continue;
        };
        let target = NodeId::new(leader % 3 + 1);
        note(&mut cluster, leader);
        cluster.pass(100);
        elapsed += 100;
        let engine = cluster.engine(leader);
        let time = engine.replicated().time_ms();
        assert!(time > last, "{time} after {last}");
        last = time;
        assert_eq!(engine.replica_mut().transfer_leadership(target), Ok(()));
    }
    let lost = elapsed - last;
    println!("{lost} ms of {elapsed} ms are lost");
    assert!(
        last <= elapsed && lost * 100 <= elapsed,
        "{lost} of {elapsed}"
    );
}

/// A node whose clock runs 10 % fast makes the cluster's time run at most that much faster.
#[test]
fn cluster_time_drifts_no_more_than_the_fastest_clock() {
    let mut cluster =
        three_nodes_with(|id, it| it.clock_rate = if id == 1 { 1_100 } else { 1_000 });
    for _ in 0..20 {
        cluster.pass(2_000);
        let leader = cluster.leader().expect("somebody leads");
        note(&mut cluster, leader);
        cluster.pass(100);
        let target = NodeId::new(leader % 3 + 1);
        let transfer = cluster.engine(leader).replica_mut();
        assert_eq!(transfer.transfer_leadership(target), Ok(()));
    }
    let time = cluster.engine(1).replicated().time_ms();
    let elapsed = 20 * 2_100 + 500;
    println!("{time} of {elapsed}");
    assert!(time <= elapsed * 11 / 10 && time * 100 >= elapsed * 98);
}

#[test]
fn cluster_time_stands_still_while_all_nodes_are_down() {
    let mut cluster = three_nodes();
    note(&mut cluster, 1);
    cluster.pass(4_000);
    let before = cluster.engine(1).replicated().time_ms();
    assert!(before >= 3_000, "{before}");
    for id in 1..=3 {
        cluster.restart(id); // an hour later, which no clock shows
    }
    cluster.network.packets.clear();
    cluster.pass(2_000);
    let leader = cluster.leader().expect("somebody leads");
    note(&mut cluster, leader);
    cluster.pass(10);
    let after = cluster.engine(leader).replicated().time_ms();
    assert!(
        (before..before + 2_500).contains(&after),
        "{after} after {before}"
    );
}

#[test]
fn a_state_machine_wakes_in_time_and_once() {
    let mut cluster = three_nodes();
    for round in 0..20 {
        cluster.pass(990);
        if round % 4 == 0 {
            let leader = cluster.leader().expect("somebody leads");
            let target = NodeId::new(leader % 3 + 1);
            let replica = cluster.engine(leader).replica_mut();
            assert_eq!(replica.transfer_leadership(target), Ok(()));
        }
    }
    cluster.pass(50);
    let wakes = cluster.engine(1).machine().wakes.clone();
    assert!(wakes.len() >= 19, "{wakes:?}");
    for (&(_, time), due) in wakes.iter().zip((1..).map(|it| it * 1_000)) {
        assert!((due..due + 400).contains(&time), "{time} in place of {due}");
    }
    for id in [2, 3] {
        assert_eq!(cluster.engine(id).machine().wakes, wakes);
    }
}

#[test]
fn a_command_that_the_leader_cannot_read_stays_out_of_the_log() {
    let mut cluster = three_nodes();
    let node = cluster.leader().expect("somebody leads") % 3 + 1;
    let now_ms = cluster.process(node).now_ms;
    assert_eq!(
        cluster.engine(node).write(vec![9], now_ms),
        Err(Error::Unreadable)
    );
    // The follower is a newer program: its frame has the command 9.
    let (request, mut frames) = (note(&mut cluster, node), Vec::new());
    let outputs = cluster.engine(node).outputs(now_ms, |output| {
        if let Output::Send(to, Packet::Frame(mut bytes)) = output {
            *bytes.last_mut().unwrap() = 9;
            frames.push((to.get(), bytes));
        }
    });
    assert_eq!((outputs, frames.len()), (Ok(()), 1));
    let (leader, frame) = frames.remove(0);
    cluster.send(node, leader, frame);
    cluster.pass(50);
    assert_eq!(cluster.answers[&(node, request)], Err(Error::Unreadable));
    assert!(cluster.stops.is_empty());
}

#[test]
fn a_node_that_cannot_read_a_command_waits_before_it() {
    let mut cluster = three_nodes();
    // The leader is a newer program, which knows the command 9.
    let leader = cluster.leader().expect("somebody leads");
    let entry = vec![3, 7, 1, 1, 0, 1, 9];
    let unknown = cluster.engine(leader).replica_mut().propose(entry);
    assert!(unknown.is_ok());
    cluster.pass(5_000);
    assert!(cluster.stops.is_empty() && cluster.leader().is_some());
    let problem = cluster
        .engine(1)
        .problems()
        .next()
        .expect("nothing is skipped");
    assert!(problem.to_string().contains("or a newer one"), "{problem}");
    assert_eq!(cluster.engine(1).read(0), Err(Error::Outdated));
}

/// A follower has the leader's response before it applies the entry that opens its session.
#[test]
fn a_follower_that_writes_without_a_pause_keeps_its_session() {
    let mut cluster = three_nodes_with(|_, it| it.options.max_sessions = Some(32));
    let leader = cluster.leader().expect("somebody leads");
    let node = leader % 3 + 1;
    for _ in 0..10 {
        let request = note(&mut cluster, node);
        while !cluster.answers.contains_key(&(node, request)) {
            cluster.pass(1);
        }
    }
    let rows = cluster.engine(leader).replicated().rows(0).unwrap();
    assert_eq!(rows.sessions.len(), 1);
}

#[test]
fn a_thousand_concurrent_reads_need_two_requests_to_the_leader() {
    let mut cluster = three_nodes();
    let node = cluster.leader().expect("somebody leads") % 3 + 1;
    // A packet takes a millisecond, so each frame of the service layer is counted once.
    let mut frames = 0;
    let mut step = |cluster: &mut Cluster| {
        cluster.pass(1);
        let packets = cluster.network.packets.iter();
        frames += packets.filter(|it| it.bytes[0] == 0x27).count();
    };
    let now_ms = cluster.process(node).now_ms;
    let read = |cluster: &mut Cluster| cluster.engine(node).read(now_ms).expect("there is room");
    let first = read(&mut cluster);
    step(&mut cluster);
    let others: Vec<_> = (0..999).map(|_| read(&mut cluster)).collect();
    (0..20).for_each(|_| step(&mut cluster));
    for id in [first].into_iter().chain(others) {
        assert_eq!(cluster.answers.get(&(node, id)), Some(&Ok(Vec::new())));
    }
    assert_eq!(frames, 4, "two questions and two answers");
}

#[test]
fn a_write_at_a_follower_is_answered_by_the_leader() {
    let mut cluster = three_nodes();
    let node = cluster.leader().expect("somebody leads") % 3 + 1;
    let id = note(&mut cluster, node);
    cluster.pass(6);
    assert!(
        cluster.answers.contains_key(&(node, id)),
        "no heartbeat is needed"
    );
}

#[test]
fn too_many_requests_are_refused() {
    let mut cluster = three_nodes();
    let engine = cluster.engine(1);
    for _ in 0..1_024 {
        engine.read(500).expect("there is room");
    }
    assert_eq!(engine.read(500), Err(Error::Busy));
    assert_eq!(engine.write_command(&Command::Note, 500), Err(Error::Busy));
    assert!(matches!(
        engine.write(vec![0; 40_000], 500),
        Err(Error::TooLong(_))
    ));
}

/// A node with a lower limit has the same state as the others. It refuses long commands only while it leads.
#[test]
fn only_the_leaders_limit_on_command_size_applies() {
    let mut cluster = three_nodes();
    cluster.host(3).config.options.set_max_command(1_000);
    cluster.restart(3);
    cluster.pass(1_000);
    for (leader, writer, is_refused) in [(1, 2, false), (3, 1, true), (2, 1, false)] {
        let old = cluster.leader().expect("somebody leads");
        if old != leader {
            let replica = cluster.engine(old).replica_mut();
            replica
                .transfer_leadership(NodeId::new(leader))
                .expect("it is a voter");
            cluster.pass(200);
        }
        assert_eq!(cluster.leader(), Some(leader));
        let now_ms = cluster.process(writer).now_ms;
        let long = Command::Long("x".repeat(5_000));
        let id = cluster.engine(writer).write_command(&long, now_ms);
        cluster.pass(200);
        let answer = &cluster.answers[&(writer, id.expect("there is room"))];
        match is_refused {
            true => assert_eq!(*answer, Err(Error::TooLong(1_000))),
            false => assert!(answer.is_ok(), "{answer:?}"),
        }
    }
    cluster.pass(500);
    for id in 1..=3 {
        assert_eq!(cluster.engine(id).machine().commands.len(), 2, "node {id}");
    }
}

/// With long commands, the log must not grow until it has as many entries as usual.
#[test]
fn a_snapshot_is_due_after_16_mib_of_commands() {
    let mut options = Options::new(1);
    options.set_max_command(2 << 20);
    let id = NodeId::new(1);
    let engine = Engine::<_, Vec<u8>>::restart(id, Diary::default(), options, Stored::default(), 0);
    let mut engine = engine.expect("an empty store");
    assert!(engine.bootstrap(&[id]));
    let (mut answers, mut snapshots) = (0, Vec::new());
    for now_ms in 0..40 {
        let command = Command::Long("x".repeat(1 << 20));
        engine
            .write_command(&command, now_ms)
            .expect("there is room");
        loop {
            let outputs = engine.outputs(now_ms, |output| {
                answers += usize::from(matches!(output, Output::Answer(_, Ok(_))));
            });
            assert_eq!(outputs, Ok(()));
            match engine.next_job() {
                Some(Job::Store(batch)) => drop(engine.finish(Done::Stored(batch))),
                Some(Job::Save(mut new, bytes)) => {
                    new.write(&bytes);
                    snapshots.push(answers);
                    engine.finish(Done::Saved(new));
                }
                Some(job) => panic!("this node is alone: {job:?}"),
                None if engine.deadline(now_ms) > now_ms => break,
                None => {}
            }
        }
    }
    assert_eq!((answers, snapshots), (40, vec![16, 32]));
}

#[test]
fn writes_go_on_after_some_have_timed_out() {
    let mut cluster = three_nodes();
    let node = cluster.leader().expect("somebody leads") % 3 + 1;
    let others: Vec<_> = (1..=3).filter(|id| *id != node).collect();
    others.iter().for_each(|&id| cluster.crash(id));
    let lost = note(&mut cluster, node);
    cluster.pass(11_000);
    assert_eq!(cluster.answers[&(node, lost)], Err(Error::TimedOut));
    others.iter().for_each(|&id| cluster.start(id));
    cluster.pass(2_000);
    for _ in 0..3 {
        let id = note(&mut cluster, node);
        cluster.pass(20);
        assert!(cluster.answers[&(node, id)].is_ok());
    }
}

/// Disks that take 400 ms for each batch delay writes, but not the heartbeats of the leader. If it dies, the votes are
/// stored before anyone gives up.
#[test]
fn slow_disks_need_no_elections_and_allow_them() {
    let mut cluster = three_nodes();
    (1..=3).for_each(|id| cluster.host(id).config.disk_ms = 400);
    let term = |cluster: &mut Cluster, id| cluster.engine(id).replica().node().current_term();
    let first_term = term(&mut cluster, 1);
    let mut writes = Vec::new();
    for round in 0..250 {
        let id = round % 3 + 1;
        writes.push((id, note(&mut cluster, id)));
        cluster.pass(100);
    }
    cluster.pass(2_000);
    assert_eq!(term(&mut cluster, 1), first_term);
    for write in writes {
        assert!(matches!(cluster.answers.get(&write), Some(Ok(_))));
    }

    let leader = cluster.leader().expect("it has answered");
    cluster.crash(leader);
    cluster.pass(4_000);
    let next = cluster.leader().expect("the others elect another one");
    let write = (next, note(&mut cluster, next));
    cluster.pass(2_000);
    assert!(matches!(cluster.answers.get(&write), Some(Ok(_))));
}

#[test]
fn a_follower_that_stood_still_keeps_its_leader_if_a_heartbeat_is_waiting() {
    let mut cluster = three_nodes();
    cluster.pass(500);
    let leader = cluster.leader().expect("somebody leads");
    let follower = 1 + leader % 3;
    while !(cluster.network.packets.iter()).any(|it| (it.from, it.to) == (leader, follower)) {
        cluster.pass(1);
    }
    cluster.process(follower).skew_ms = 5_000;
    cluster.pass(1);
    let node = cluster.engine(follower).replica().node();
    assert_eq!(node.leader_id(), Some(NodeId::new(leader)));
}

#[test]
fn an_engine_stops_with_its_replica() {
    let mut cluster = three_nodes();
    let replica = cluster.engine(1).replica_mut();
    replica.propose(vec![0]).unwrap();
    let batch = replica.next_batch().unwrap();
    replica.storage_failed(batch);
    cluster.pass(1);
    assert_eq!(cluster.stops.get(&1), Some(&Stop::StoreFailed));
}
