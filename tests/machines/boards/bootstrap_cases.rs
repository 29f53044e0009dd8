//! The cases of `tests/bootstrap.txt`, against a board.

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use raftbare_embedded::link::{Kind, MAX_PAYLOAD, Network};
use raftbare_embedded::node::Light;
use raftbare_embedded::service::{Config, Stop};

use crate::cluster::{Bare, Cluster, new_service};
use cases::{Case, Outcome, Response};

#[allow(unreachable_pub, reason = "the test kit exports these items")]
#[path = "../../kit/src/bootstrap/cases.rs"]
mod cases;

type Payload = heapless::Vec<u8, MAX_PAYLOAD>;

/// The peers of a case. Each responds to a probe as the case says, and ignores all other messages.
struct Peers {
    case: Case,
    responses: Channel<NoopRawMutex, (u8, Payload), 8>,
}

impl Network for Peers {
    fn send(&self, to: u8, _: Kind, payload: Payload) {
        // A probe has a tag, the sender's state with a bit for requests, and the initial cluster as a bit set.
        let [tag @ 0x47, 0x80..=0xff, low, high] = payload[..] else {
            return;
        };
        let peer = self.case.peers.iter().find(|it| it.0 == u64::from(to));
        let response = match peer.expect("only peers are probed").1 {
            Response::Silent => return,
            Response::Blank => [tag, 0, low, high],
            Response::New => [tag, 1, low, high],
            Response::Other => [tag, 1, low, high | 0x80],
            Response::Member | Response::Knows => [tag, 2, low, high],
        };
        let response = Payload::from_slice(&response).unwrap();
        let _ = self.responses.try_send((to, response));
    }

    async fn receive(&self) -> (u8, Payload) {
        self.responses.receive().await
    }
}

#[test]
fn a_board_follows_the_table_of_bootstrap_cases() {
    for case in Case::all("board") {
        let id = case.id as usize;
        let mut cluster: Cluster = Cluster::new(3, 1);
        if case.has_data {
            cluster.first_nodes = vec![id as u8];
            cluster.power_on(id);
            assert_eq!(cluster.write(id, 7), Ok(1));
            cluster.boards.power_off(id);
        }
        let service = new_service();
        cluster.services[id - 1] = service;
        let ids = Vec::from_iter(case.initial_cluster().iter().map(|id| *id as u8));
        let peers = Peers {
            case: case.clone(),
            responses: Channel::new(),
        };
        cluster.boards.power_on(id, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&ids);
            Box::pin(async move { service.run_on(config, &peers, parts.store, Bare).await })
        });
        cluster.boards.run(5_000);
        let outcome = match service.stopped() {
            Some(Stop::Forgotten(_) | Stop::OtherFirstNodes(_)) => Outcome::Refuse,
            Some(stop) => panic!("{}: {stop:?}", case.row),
            None if case.has_data && cluster.read(id) == Ok(vec![7]) => Outcome::Wait,
            None if !case.has_data && service.status().light == Light::NoStore => Outcome::Wait,
            None => Outcome::Bootstrap,
        };
        assert_eq!(outcome, case.outcome, "{}", case.row);
    }
}
