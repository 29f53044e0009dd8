//! The addresses that the old log format stores.

use std::time::Duration;

use raftbare_server::custom::{Access, Inside};
use tokio::time::sleep;

use super::machine::Machine;
use super::state::Command;

/// Feeds the addresses of added nodes to the transport, until the cluster has the new format.
pub(crate) async fn learn_addresses(node: &Access<Machine>) {
    let mut addresses = node.visit(|it| (addresses_in_log(&it), true)).await;
    while let Some((known, is_inherited)) = addresses {
        for (id, address) in known {
            node.set_address(id, address);
        }
        if !is_inherited {
            return;
        }
        sleep(Duration::from_millis(100)).await;
        addresses = node.visit(|it| addresses_in_state(&it)).await;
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

/// Returns the applied addresses, and whether more can follow.
fn addresses_in_state(inside: &Inside<'_, Machine>) -> (Vec<(u64, String)>, bool) {
    let state = inside.engine.replicated();
    let addresses = state.machine().old.addresses().clone();
    (addresses.into_iter().collect(), state.is_inherited())
}
