//! What a person on the spot knows, and no node does. The operator has no other knowledge of the faults.

use super::advice::{Advice, Condition, Step};
use super::binary::Order;
use super::site::{Site, Volume, WITNESS};
use crate::bugs::WRONG;

/// Returns whether the condition of a step holds. `Lost` and `Persists` depend on the operator's attempts instead.
pub(super) fn holds(site: &mut Site, advice: &Advice, step: &Step) -> bool {
    let host = step.host(site);
    let Some(condition) = step.only_if else {
        return true;
    };
    match condition {
        Condition::Lost | Condition::Refused | Condition::Persists => false,
        // Each host is meant to be a member.
        Condition::Needed => true,
        Condition::Decommissioned | Condition::NewCluster => false,
        // No command of this service is slow.
        Condition::Overdue => true,
        Condition::Running => host.is_some_and(|it| site.is_awake(it)),
        Condition::MajorityLost => advice.steps.iter().all(|it| !can_bring_back(site, it)),
        Condition::AllLost | Condition::NoneIntact => !has_copy(site),
        Condition::OnlyRemoved => {
            has_copy(site) && copies(site).all(|it| site.volumes[it].removal_marker().exists())
        }
        Condition::HasPanicked => host.is_some_and(|it| !site[it].bugs.is_empty()),
        Condition::NoCorrectBinary => {
            site.history.has_poison && host.is_some_and(|it| site[it].bugs.is_empty())
        }
        Condition::VolumeMissing => {
            host.is_some_and(|it| unmounted_volume(site, it, None).is_some())
        }
        Condition::Retired => site.mounted(WITNESS).lineage != Some(site.history.wanted),
        Condition::WrongState => host.and_then(|it| is_state_wrong(site, it)) == Some(true),
        Condition::RightState => host.and_then(|it| is_state_wrong(site, it)) == Some(false),
        Condition::Unwanted { cluster } => !is_wanted(site, &advice.clusters[cluster]),
    }
}

/// Returns whether any volume has a complete copy of the wanted data.
pub(super) fn has_copy(site: &Site) -> bool {
    copies(site).next().is_some()
}

/// Returns the indexes of the volumes that have a complete copy of the wanted data.
pub(super) fn copies(site: &Site) -> impl Iterator<Item = usize> {
    (0..site.volumes.len()).filter(|it| {
        let volume = &site.volumes[*it];
        !volume.owner.is_some_and(|it| site.is_witness(it))
            && is_usable(site, volume)
            && volume.lineage.is_some()
            && !volume.lacks_database
    })
}

pub(super) fn is_wanted(site: &Site, cluster: &[String]) -> bool {
    let mut hosts = cluster.iter().filter_map(|it| site.host_at(it));
    hosts.any(|it| site.mounted(it).lineage == Some(site.history.wanted))
}

/// Finds the volume of this node, or else of this host, unless the host has that volume already.
pub(super) fn unmounted_volume(site: &Site, host: u64, node: Option<u64>) -> Option<usize> {
    let node = node.filter(|it| !site.is_witness(host) && site.mounted(host).node != Some(*it));
    let fits = |it: &Volume| match node {
        Some(_) => it.node == node,
        None => it.owner == Some(host) && it.lineage.is_some(),
    };
    let found = site
        .volumes
        .iter()
        .rposition(|it| is_usable(site, it) && fits(it));
    found.filter(|it| *it != site[host].volume)
}

fn is_usable(site: &Site, volume: &Volume) -> bool {
    !volume.is_gone
        && !volume.has_damaged_store
        && volume.lineage.is_none_or(|it| it == site.history.wanted)
}

/// Returns whether a step concerns a missing member whose volume still exists.
fn can_bring_back(site: &Site, step: &Step) -> bool {
    use raftbare_server::remedy::Action::{MountVolume, Start};
    let mut usable = site.volumes.iter().filter(|it| is_usable(site, it));
    matches!(step.remedy.action, Start | MountVolume)
        && match step.host(site) {
            Some(host) if site.is_witness(host) => {
                usable.any(|it| it.owner == Some(host) && it.lineage.is_some())
            }
            // Its process keeps exiting, and says that no member has a database for it.
            Some(host) if site[host].refusals > 1 && site.mounted(host).lacks_database => false,
            _ => usable.any(|it| it.node.is_some() && it.node == step.remedy.node),
        }
}

/// Returns `None` if the host does not serve.
fn is_state_wrong(site: &mut Site, host: u64) -> Option<bool> {
    site[host].state = None;
    site.order(host, &Order::Read);
    site.pass(2_000, |it| it[host].state.is_some());
    let lacks_write =
        |state: &Vec<u32>| site.history.distorted.iter().any(|it| !state.contains(it));
    site[host]
        .state
        .as_ref()
        .map(|it| it.contains(&WRONG) && lacks_write(it))
}
