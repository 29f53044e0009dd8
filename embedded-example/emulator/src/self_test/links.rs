//! Finds out which links carry frames.
//!
//! Each member floods some of its frames to all ports, and `peers` shows the ports on which frames have just arrived.
//! In a ring of three, the number of such ports at each node determines which links are connected.

use anyhow::Result;
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use crate::cluster::Cluster;
use crate::execute::Link;

/// Longer than `peers` remembers a port.
const ROUTE_LIFE: Duration = Duration::from_millis(500);

/// Longer than the time between two floods of an idle node.
const FLOOD: Duration = Duration::from_millis(1200);

/// Long enough for several elections.
const TIMEOUT: Duration = Duration::from_secs(8);

/// Checks that frames arrive on all links but those in `cut`. Returns the differences, if there are any.
pub(super) fn check(cluster: &mut Cluster, cut: &BTreeSet<Link>) -> Result<Option<String>> {
    let ids: Vec<usize> = cluster.ids().filter(|&id| cluster.has_power(id)).collect();
    let expected = |id: usize| {
        let is_linked =
            |&&peer: &&usize| peer != id && !cut.contains(&(id.min(peer), id.max(peer)));
        ids.iter().filter(is_linked).count()
    };
    let mut ports = vec![BTreeSet::new(); ids.len()];
    cluster.listen(ROUTE_LIFE)?;
    let start = Instant::now();
    loop {
        let (mut differences, mut has_extra) = (Vec::new(), false);
        for (&id, ports) in ids.iter().zip(&mut ports) {
            ports.extend(active_ports(&cluster.ask(id, "peers")?));
            let (count, expected) = (ports.len(), expected(id));
            has_extra |= count > expected;
            if count != expected {
                differences.push(format!(
                    "node {id} receives on {count} of its links instead of {expected}"
                ));
            }
        }
        let is_decided = differences.is_empty() || has_extra;
        if start.elapsed() > if is_decided { FLOOD } else { TIMEOUT } {
            return Ok((!differences.is_empty()).then(|| differences.join("; ")));
        }
        cluster.listen(Duration::from_millis(100))?;
    }
}

/// Parses the end of a response to `peers`, such as `routes 2:0 3:none`.
fn active_ports(response: &str) -> impl Iterator<Item = u8> {
    let routes = response.split(' ').skip_while(|word| *word != "routes");
    routes.filter_map(|route| route.split_once(':')?.1.parse().ok())
}
