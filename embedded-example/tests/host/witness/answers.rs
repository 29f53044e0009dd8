//! A witness on a whole board: its votes, its ports, its lamp and its console.

use raftbare::{LogIndex, Message};
use raftbare_service::witness::{Card, Frame, Record, Seat};

use super::bench::{Bench, CONSOLE, SEAT, call, position, request};
use crate::support::nor::Wear;
use crate::support::random::Random;

fn is_granted(reply: Option<&Message>) -> bool {
    matches!(
        reply,
        Some(Message::RequestVoteReply {
            vote_granted: true,
            ..
        })
    )
}

/// Changes a bit in the newest item of this number of copies.
fn damage(bench: &Bench, copies: usize, random: &mut Random) {
    let bytes = &mut bench.flash.0.borrow_mut().bytes;
    let mut newest: Vec<_> = bytes
        .chunks_mut(4096)
        .filter_map(|it| it.iter_mut().rfind(|it| **it != 0xff))
        .collect();
    for _ in 0..copies {
        *newest.swap_remove(random.below(newest.len())) ^= 1;
    }
}

/// The power fails at a random moment after the request, or right after the reply, and again during the start.
#[test]
fn no_term_gets_two_votes() {
    let (mut bench, mut random) = (Bench::seated(), Random::new(1));
    let mut winners = [0; 2];
    for term in 1..=150 {
        let first = random.below(2);
        let reply = bench.call(first, &request(first, term, 0), random.below(9) as u64);
        let has_voted = is_granted(reply.as_ref());
        bench.restart();
        if has_voted {
            damage(&bench, 1, &mut random);
        }
        bench.run(random.below(100) as u64);
        bench.restart();
        let reply = bench.call(1 - first, &request(1 - first, term, 0), 300);
        assert!(bench.ping(0).unwrap().record.is_some(), "term {term}");
        assert!(!(has_voted && is_granted(reply.as_ref())), "term {term}");
        winners[0] += u32::from(has_voted);
        winners[1] += u32::from(is_granted(reply.as_ref()));
        bench.run(400);
    }
    assert!(winners.iter().all(|&it| it > 10), "{winners:?}");
}

#[test]
fn a_witness_that_has_lost_its_record_does_not_vote_until_it_has_a_new_seat() {
    let mut bench = Bench::seated();
    assert!(is_granted(bench.call(0, &request(0, 1, 0), 100).as_ref()));
    damage(&bench, 2, &mut Random::new(2));
    bench.restart();
    assert_eq!(bench.call(1, &request(1, 1, 0), 1000), None);
    let none = Card {
        record: None,
        writes_left: Some(0),
    };
    assert_eq!(bench.card(1, &Frame::Offer(SEAT)), Some(none));
    assert!(
        bench
            .ask("status")
            .contains("* stopped: both copies of the record are damaged")
    );
    assert_eq!(lamp(&mut bench, &[]), (1000, 1));
    assert!(bench.ask("format").contains("error this erases the record"));
    assert!(bench.ask("format yes").ends_with("ok formatted\r\n"));
    assert_eq!(bench.call(1, &request(1, 1, 0), 1000), None);
    let seat = Seat { store: 7, ..SEAT };
    let card = bench.card(1, &Frame::Offer(seat)).unwrap();
    assert_eq!(card.record, Some(Record::new(seat)));
}

#[test]
fn a_witness_whose_flash_fails_is_silent() {
    let mut bench = Bench::seated();
    bench.flash.0.borrow_mut().worn.insert(0, Wear::Fails);
    let mut answer = |index| bench.call(0, &position(0, 1, index), 500);
    assert!((1..600).any(|index| answer(index).is_none()));
    assert_eq!(bench.ping(1), None);
    assert!(bench.ask("status").contains("replace the board"));
}

#[test]
fn a_bad_port_delays_no_other() {
    let mut bench = Bench::seated();
    let mut index = 0;
    for (bad, good) in [(0, 1), (1, CONSOLE), (CONSOLE, 0)] {
        // Endless noise, endless errors, and frames whose replies nobody takes.
        for fault in [Some(1), Some(0), None] {
            bench.restart();
            bench.ports[bad].0.fault.set(fault);
            let (server, store) = (9, 0);
            (0..100).for_each(|_| bench.send(bad, &Frame::Ping { server, store }));
            bench.run(200);
            let feeds = bench.outside.feeds.get();
            for _ in 0..40 {
                index += 1;
                let reply = bench.call(good, &position(good, index, index), 8);
                assert!(reply.is_some(), "port {bad} with {fault:?}");
            }
            assert!(bench.outside.feeds.get() > feeds);
        }
    }
}

#[test]
fn frames_are_answered_between_noise_and_damaged_ones_are_not() {
    let (mut bench, mut random) = (Bench::seated(), Random::new(3));
    for index in 1..=200 {
        let mut bytes = call(&position(0, 2, 1000)).encode(SEAT.store, 0);
        let at = 1 + random.below(bytes.len() - 2);
        bytes[at] ^= 1 << random.below(8);
        bytes.extend((0..random.below(200)).map(|_| random.next() as u8));
        bench.ports[0].0.wire.feed(&bytes);
        assert!(bench.call(0, &position(0, 1, index), 10).is_some());
    }
    assert_eq!(bench.ping(0).unwrap().record.unwrap().last, (1, 200));
}

#[test]
fn no_erase_delays_an_answer_if_there_are_pauses() {
    let mut bench = Bench::seated();
    for index in 1..=600 {
        assert!(bench.call(0, &position(0, 1, index), 6).is_some());
        bench.run(100);
    }
    assert_eq!(bench.flash.0.borrow().erased, 2);
}

#[test]
fn text_and_frames_share_the_console() {
    let mut bench = Bench::new();
    assert!(
        bench
            .ask("status")
            .contains("ok witness free records 0 erases 0 ")
    );
    bench.card(CONSOLE, &Frame::Offer(SEAT)).unwrap();
    // Indexes 10 and 13 put line ends into the frames.
    for index in 1..=20 {
        assert!(
            bench
                .call(CONSOLE, &position(CONSOLE, 4, index), 10)
                .is_some()
        );
    }
    assert_eq!(bench.ask(""), "", "frames cause no text");
    bench.ping(0);
    bench.ping(CONSOLE);
    let status = "ok witness 3 cluster c1a57e2000000001 term 4 vote 2 last 4/20 servers {1,2} records 21 erases 0 ";
    assert!(bench.ask("status").contains(status));
    let mut request = position(CONSOLE, 4, 21);
    if let Message::AppendEntriesCall { commit_index, .. } = &mut request {
        *commit_index = LogIndex::new(22);
    }
    bench.call(CONSOLE, &request, 10).unwrap();
    assert!(bench.ask("status").contains(" last 4/21 alone 2 servers "));
    // A server ends within a frame.
    bench.ports[CONSOLE].0.wire.feed(&[0, 9, 1, 2]);
    bench.run(1000);
    assert!(bench.ask("put a b").contains("error unknown command"));
    assert!(bench.ask("format yes").contains("ok formatted"));
    assert!(
        bench
            .ask("status")
            .contains("ok witness free records 22 erases 4 ")
    );
}

/// Returns for how many milliseconds the lamp is on in two seconds, and how often, while the servers at these ports ping.
fn lamp(bench: &mut Bench, ports: &[usize]) -> (u32, u32) {
    let (mut on_ms, mut flashes) = (0, 0);
    for ms in 0..4000 {
        for &port in ports.iter().filter(|_| ms % 500 == 0) {
            bench.ports[port].1.take(usize::MAX);
            bench.send(
                port,
                &Frame::Ping {
                    server: 1 + port as u64,
                    store: SEAT.store,
                },
            );
        }
        let was_lit = bench.outside.is_lit.get();
        bench.run(1);
        if ms >= 2000 && bench.outside.is_lit.get() {
            on_ms += 1;
            flashes += u32::from(!was_lit);
        }
    }
    (on_ms, flashes)
}

#[test]
fn the_server_that_has_dismissed_the_witness_is_in_the_flash() {
    let mut bench = Bench::seated();
    assert_eq!(bench.dismiss(1), Some(2));
    bench.restart();
    bench.run(1000);
    assert_eq!([0, 1].map(|port| bench.dismiss(port)), [Some(2); 2]);
}

#[test]
fn the_led_shows_how_many_servers_are_connected() {
    let mut bench = Bench::new();
    assert_eq!(lamp(&mut bench, &[]), (200, 4));
    bench.card(0, &Frame::Offer(SEAT));
    assert_eq!(lamp(&mut bench, &[0, 1]), (1900, 2));
    assert_eq!(lamp(&mut bench, &[1]), (1000, 10));
    assert_eq!(lamp(&mut bench, &[]), (100, 2));
    bench.send(0, &Frame::Leave);
    assert_eq!(lamp(&mut bench, &[0, 1]), (200, 4));
}
