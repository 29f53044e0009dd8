//! The example that is meant to be copied goes on for as long as it has power.

#[path = "../../examples/minimal.rs"]
#[expect(dead_code, reason = "its main function is not called here")]
#[allow(
    clippy::duplicate_mod,
    reason = "it includes the support module, to run by itself"
)]
mod example;

use std::cell::Cell;
use std::pin::pin;
use std::task::{Context, Waker};

use embassy_time::{Duration, MockDriver};

use crate::support::clock;
use crate::support::random::Random;
use crate::support::wire::Wire;

#[test]
fn the_counter_keeps_rising_after_log_compaction() {
    let _clock = clock();
    // Three times what the log holds; the number is a byte.
    let [one, other] = example::run(300);
    assert_eq!(one, other);
    assert!((30..=44).contains(&one), "after 300 s they show {one}");
}

/// Three nodes that all hear each other, as on a bus. One is cut off for longer than the log is.
#[test]
fn a_copy_with_three_nodes_brings_the_third_up_to_date_by_a_snapshot() {
    let _clock = clock();
    let (ins, outs) = (
        [(); 3].map(|()| Wire::default()),
        [(); 3].map(|()| Wire::default()),
    );
    let shown = [const { Cell::new(0) }; 3];
    let node = |at: usize| {
        let port = (ins[at].clone(), outs[at].clone());
        let shown = &shown[at];
        let id = u8::try_from(at + 1).expect("there are three");
        example::node(id, &[1, 2, 3], port, |value| shown.set(value))
    };
    let mut nodes = [pin!(node(0)), pin!(node(1)), pin!(node(2))];
    let mut context = Context::from_waker(Waker::noop());
    let mut run = |seconds: u64, is_cut: bool| {
        for _ in 0..seconds * 1000 {
            MockDriver::get().advance(Duration::from_millis(1));
            for (from, out) in outs.iter().enumerate() {
                out.carry(11, 0, is_cut && from == 2, &mut Random::new(0));
                let bytes = out.drain();
                for (to, wire) in ins.iter().enumerate() {
                    if to != from && !(is_cut && to == 2) {
                        wire.feed(&bytes);
                    }
                }
            }
            for node in &mut nodes {
                let _ = node.as_mut().poll(&mut context);
            }
        }
        [0, 1, 2].map(|at: usize| shown[at].get())
    };
    let [one, _, third] = run(10, false);
    assert!(one >= 5 && one == third, "{one} and {third}");
    let [later, _, third] = run(150, true);
    assert!(later > 130 && third < 12, "{later} and {third}");
    let [last, _, third] = run(10, false);
    assert!(last > later && last == third, "{last} and {third}");
}
