//! The properties. Unlike the operator, these functions know everything.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_server::remedy::Action;

use super::advice::{Advice, Step};
use super::binary::Order;
use super::knowledge::{has_copy, is_wanted};
use super::site::{HOSTS, Site};

/// Returns whether three voters work and agree. If so, they must have the acknowledged writes.
pub(super) fn is_healed(site: &mut Site) -> Result<bool, String> {
    let is_held = site.setup.holds_upgrades && !site.history.is_finalized;
    if is_held && site.servers().any(|it| site[it].standing.version > 1) {
        return Err("the held upgrade is finalized".into());
    }
    let works = |host| {
        site.is_awake(host)
            && !site[host].has_bad_certificate
            && !site.disk_fault(host).is_symlink()
            && !site.mounted(host).is_gone
    };
    if !HOSTS.into_iter().all(works)
        || !site
            .servers()
            .all(|it| site[it].serves && site[it].standing.voters == 3)
    {
        return Ok(false);
    }
    let required = site.history.required();
    if required.is_empty() {
        return Ok(false);
    }
    for host in site.servers() {
        site[host].state = None;
        site.order(host, &Order::Read);
    }
    if !site.pass(10_000, |site| {
        site.servers().all(|it| site[it].state.is_some())
    }) {
        return Ok(false);
    }
    let mut states = Vec::from_iter(site.servers().filter_map(|it| site[it].state.take()));
    states.sort_by_key(Vec::len);
    if !states.is_sorted_by(|a, b| b.starts_with(a)) {
        site.note("the states differ");
        return Ok(false);
    }
    site.history.settle(required, &states[0]).map(|()| true)
}

/// Returns the lineage of each server that runs with data.
pub(super) fn lineages(site: &Site) -> BTreeMap<u64, u32> {
    let running = site
        .servers()
        .filter(|it| site.is_awake(*it) && site[*it].standing.voters > 0);
    running
        .filter_map(|it| Some((it, site.mounted(it).lineage?)))
        .collect()
}

/// The doctor must report two clusters if it reaches both, and only then. `before` has the [`lineages`] at its start.
pub(super) fn check_clusters(
    site: &Site,
    before: &BTreeMap<u64, u32>,
    advice: &Advice,
) -> Result<(), String> {
    if advice
        .clusters
        .iter()
        .filter(|it| is_wanted(site, it))
        .count()
        > 1
    {
        return Err("the doctor takes one cluster for two".into());
    }
    let is_split = *before == lineages(site) && BTreeSet::from_iter(before.values()).len() > 1;
    // What `recover` leaves behind is not a cluster if it lacks a quorum.
    let is_reported = ["two_clusters", "removed", "recovered_elsewhere"]
        .iter()
        .any(|it| advice.names(it));
    let is_unreached = |step: &Step| {
        step.remedy.action == Action::Start
            && site
                .host_at(&step.address)
                .is_some_and(|it| before.contains_key(&it))
    };
    // The doctor cannot reach a node behind a failed TLS handshake.
    let is_blind = advice.names("certificate_invalid") || advice.names("tls_mismatch");
    match is_split && !is_reported && !is_blind && !advice.steps.iter().any(is_unreached) {
        true => Err(format!(
            "the doctor misses that the hosts have these lineages: {before:?}"
        )),
        false => Ok(()),
    }
}

/// Writes may only be given up because of faults, and not because of earlier remedies.
pub(super) fn check_loss(site: &Site, step: &Step) -> Result<(), String> {
    let (hit, servers) = (site.history.volumes_hit, site.setup.servers());
    let is_justified = match step.remedy.action {
        Action::Recover => hit >= servers - 1,
        Action::Restore => hit >= servers,
        Action::Skip { .. } => site.history.has_poison,
        _ => return Ok(()),
    };
    match is_justified && step.only_if.is_some() {
        true => Ok(()),
        false => Err(format!("the advice gives up writes without need: {step}")),
    }
}

/// Returns whether the wanted data is on a volume, or in a process that has lost its volume.
pub(super) fn has_any_copy(site: &Site) -> bool {
    let has_data =
        |host| site[host].serves && site.mounted(host).lineage == Some(site.history.wanted);
    has_copy(site) || site.servers().any(has_data)
}
