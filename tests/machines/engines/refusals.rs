//! A leader refuses a write, of which an earlier attempt can be in the log.

use raftbare::NodeId;
use raftbare_service::engine::{Admission, Error, Proposal, Rejection, RequestId};

use crate::fleet::{Fleet, version};

struct Rejects(Rejection);

impl<M, P> Admission<M, P> for Rejects {
    fn judge(&mut self, _: &Proposal<'_, M, P>) -> Result<(), Rejection> {
        Err(self.0)
    }
}

fn write_long(fleet: &mut Fleet) -> RequestId {
    let request = fleet.call(3, |it, now_ms| it.write(vec![0; 2_000], now_ms));
    request.unwrap()
}

#[test]
fn a_leader_with_a_lower_limit_refuses_only_a_first_attempt_for_good() {
    let mut fleet = Fleet::new([version(0); 3]);
    fleet.host(2).config.options.driver.replica.max_call_bytes = 1_000;
    fleet.restart(2);
    fleet.settle();
    // Node 3 learns nothing of the result.
    fleet.network.cuts.insert((1, 3));
    let request = write_long(&mut fleet);
    fleet.pass(80);
    fleet.crash(1);
    assert_eq!(fleet.answer(3, request), Err(Error::TimedOut));
    assert_eq!(fleet.settle().len(), 1);

    let request = write_long(&mut fleet);
    assert!(matches!(fleet.answer(3, request), Err(Error::TooLong(_))));
}

#[test]
fn admission_control_rejects_only_a_first_attempt_for_good() {
    for rejection in [Rejection::Full, Rejection::Panics] {
        for (attempts, error) in [(1, rejection.into()), (2, Error::TimedOut)] {
            let mut fleet = Fleet::new([version(0); 3]);
            fleet.settle();
            let request = write_long(&mut fleet);
            let attempts: Vec<_> = (0..attempts).map(|_| intercept(&mut fleet)).collect();
            let (from, last) = (NodeId::new(3), attempts.last().unwrap());
            fleet.call(1, |it, now_ms| {
                it.receive_with(&mut Rejects(rejection), from, last, now_ms);
            });
            assert_eq!(fleet.answer(3, request), Err(error));
        }
    }
}

/// The network delivers each of three writes again when the leader has room for all. The first two were rejected, in either order.
#[test]
fn a_duplicate_of_a_rejected_write_is_not_applied() {
    for order in [[0, 1], [1, 0]] {
        let mut fleet = Fleet::new([version(0); 3]);
        fleet.settle();
        let from = NodeId::new(3);
        let [admitted, rejected @ ..] =
            [(); 3].map(|()| (write_long(&mut fleet), intercept(&mut fleet)));
        for (request, packet) in order.map(|place| &rejected[place]) {
            fleet.call(1, |it, now_ms| {
                it.receive_with(&mut Rejects(Rejection::Full), from, packet, now_ms);
            });
            assert_eq!(fleet.answer(3, *request), Err(Error::Full));
        }
        for (_, packet) in rejected.iter().chain([&admitted]) {
            fleet.call(1, |it, now_ms| it.receive(from, packet, now_ms));
        }
        assert!(fleet.answer(3, admitted.0).is_ok());
        assert_eq!(fleet.settle().len(), 1);
    }
}

/// Takes the next attempt of a long write off the network.
fn intercept(fleet: &mut Fleet) -> Vec<u8> {
    loop {
        fleet.pass(1);
        let packets = &mut fleet.network.packets;
        if let Some(position) = packets.iter().position(|it| it.bytes.len() > 2_000) {
            return packets.remove(position).bytes;
        }
    }
}
