//! The event loop of a board without a store. It waits for the [bootstrap](super::bootstrap), or for an invitation.

use core::task::Poll;

use embassy_futures::poll_once;
use embassy_futures::select::{Either, select};
use embassy_time::Timer;
use raftbare_service::StateMachine;

use super::bootstrap::{Bootstrap, BootstrapState, PROBE_INTERVAL, Probe};
use super::event_loop::NodeIo;
use super::{Config, Error, Stop, Waiting};
use crate::board::{Board, Feeder, Light, now_ms};
use crate::gate::{Gate, Received};
use crate::identity::Identity;
use crate::link::{Network, NodeSet};

/// Waits until this node may format its store, and returns the identity for that store.
///
/// Probes reach only the initial nodes, although boards that were added later can have all data. So the node first listens for an
/// election timeout, and takes no part in a bootstrap while it hears a cluster.
///
/// After [`Stop::Forgotten`], the node takes no more part in a bootstrap, and only an invitation ends the stop.
pub(super) async fn wait_for_cluster<M: StateMachine, N: Network, B: Board>(
    io: &NodeIo<'_, M, N, B>,
    config: &Config,
    initial_cluster: u16,
) -> Result<Identity, Stop> {
    let service = io.service;
    let mut bootstrap = Bootstrap::new(config.id, initial_cluster, BootstrapState::Blank);
    let mut gate = Gate::new(io.network, config.id, config.seed, Identity::NONE);
    let mut feeder = Feeder::default();
    let listens_until_ms = now_ms() + config.election_ms;
    let identity = loop {
        feeder.feed(io.board).await;
        let stop = service.stopped();
        let is_tick = gate.sightings.tick(now_ms());
        let cluster = gate.sightings.running_strangers();
        let may_bootstrap = now_ms() >= listens_until_ms && cluster.is_empty();
        if let Some(stop) = stop {
            while let Poll::Ready((id, _)) = poll_once(service.calls.next()) {
                service.calls.complete(id, Err(Error::Stopped(stop)));
            }
            if is_tick {
                gate.ask(None, NodeSet(initial_cluster));
            }
        } else if bootstrap.is_newcomer || (bootstrap.is_complete() && may_bootstrap) {
            break Identity::NONE;
        } else {
            let beside = (!cluster.is_empty()).then_some(Waiting::BesideCluster(cluster));
            service.set_waiting(bootstrap.waiting().or(beside));
            bootstrap.send_probes(io.network);
        }
        let input = select(io.network.receive(), Timer::after(PROBE_INTERVAL)).await;
        let Either::First((from, payload)) = input else {
            continue;
        };
        match Probe::decode(&payload) {
            Some(_) if stop.is_some() => {}
            Some(probe) => {
                bootstrap.respond(from, probe, io.network);
                match bootstrap.on_probe(from, probe) {
                    Err(stop @ Stop::Forgotten(_)) => {
                        service.set_stopped(stop);
                        io.led.set(Light::Stopped);
                    }
                    result => result?,
                }
            }
            None => {
                if let Received::Invited(identity) = gate.receive(None, from, &payload) {
                    break identity;
                }
            }
        }
    };
    service.stop.lock(|stop| stop.set(None));
    service.set_waiting(None);
    Ok(identity)
}
