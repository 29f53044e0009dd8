//! Peers that run old versions, and the addresses that the old log format stores.

use std::io;
use std::time::Duration;

use raftbare_server::custom::{Access, Incoming, Inside};
use tokio::time::sleep;

use super::machine::Machine;
use super::state::Command;
use crate::protocol::Welcome;
use crate::protocol::transport::{refuse, write_value};

/// Serves a node of an old version, unless the cluster has the new format.
pub(crate) async fn serve_node(
    node: &Access<Machine>,
    mut incoming: Incoming,
    from: u64,
) -> io::Result<()> {
    if node.has_roster() {
        let reason = format!(
            "node {from} runs a version that cannot read the log of this cluster: update it to 0.1.4 or later"
        );
        return refuse(node, incoming, reason).await;
    }
    write_value(&mut incoming.stream, &Welcome::Ok(())).await?;
    node.serve_without_card(incoming, from).await
}

/// Feeds the addresses of added nodes to the transport, for as long as the cluster has the old format.
pub(crate) async fn learn_addresses(node: &Access<Machine>) {
    let mut addresses = node.visit(|it| addresses_in_log(&it)).await;
    while let Some(known) = addresses {
        known
            .into_iter()
            .for_each(|(id, address)| node.set_address(id, address));
        sleep(Duration::from_millis(100)).await;
        addresses = node.visit(|it| addresses_in_state(&it)).await.flatten();
    }
}

/// Returns the addresses in the log, committed or not: a restarted node must reach its peers before it learns the commit
/// index.
fn addresses_in_log(inside: &Inside<'_, Machine>) -> Vec<(u64, String)> {
    let replica = inside.engine.replica();
    let entries = replica.node().log().entries().iter_with_positions();
    let payloads = entries.filter_map(|(position, _)| replica.payload(position));
    let addresses = payloads
        .filter(|it| it.first() == Some(&2))
        .filter_map(|it| match postcard::from_bytes(it) {
            Ok(Command::Address { id, address }) => Some((id, address)),
            _ => None,
        });
    addresses.collect()
}

/// Returns the applied addresses, or `None` once the cluster has the new format.
fn addresses_in_state(inside: &Inside<'_, Machine>) -> Option<Vec<(u64, String)>> {
    let state = inside.engine.replicated();
    state.is_inherited().then(|| {
        state
            .machine()
            .old
            .addresses()
            .clone()
            .into_iter()
            .collect()
    })
}
