//! Parses a peer list, and finds the listed address of this machine.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use tokio::task::JoinSet;

use super::address::{Address, INVALID_HOST, INVALID_PORT, mistake, split};
use super::listen::is_local;
use super::resolve::{resolve, resolve_literal};

/// Returns the addresses in these texts, normalized and sorted.
pub fn parse(texts: &[String]) -> Result<Vec<String>, String> {
    let mut peers = BTreeSet::new();
    for word in split(texts) {
        // A repeated address is probably a typo for another one, and ignoring it would bootstrap a smaller cluster.
        if let Some(twice) = peers.replace(normalize(word)?) {
            return Err(format!(
                "the peer list contains `{twice}` twice: list each node once"
            ));
        }
    }
    match peers.is_empty() {
        true => Err("the peer list is empty: list the HOST:PORT of each node".into()),
        false => Ok(peers.into_iter().collect()),
    }
}

/// Returns the spelling of an address that all nodes agree on. A listed address also identifies its node, so it must name
/// one machine, in the usual way.
pub(crate) fn normalize(input: &str) -> Result<String, String> {
    let invalid = |reason: &str| Err(mistake(input, reason));
    let Address { text, host, port } = Address::parse(input)?;
    if port == 0 {
        return invalid(INVALID_PORT);
    }
    let is_in_name = |it: char| it.is_ascii_alphanumeric() || "-._".contains(it);
    match text.parse::<SocketAddr>() {
        Ok(at) if at.ip().is_unspecified() => {
            invalid("stands for all interfaces: write the address at which peers reach the node")
        }
        Ok(at) => Ok(at.to_string()),
        Err(_) if host.chars().all(|it| it.is_ascii_digit() || it == '.') => invalid(INVALID_HOST),
        Err(_) if host.chars().all(is_in_name) => {
            Ok(format!("{}:{port}", host.to_ascii_lowercase()))
        }
        Err(_) => invalid(
            "is not HOST:PORT: put commas between addresses, and write IPv6 as in `[::1]:7100`",
        ),
    }
}

/// Why the own address is not known.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Unknown {
    /// A later lookup can tell.
    NotYet(String),
    /// The user must set the address.
    Ambiguous(String),
}

/// Where an address leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Location {
    Local,
    Remote,
    Unresolved,
}

/// Returns the listed address that resolves to this machine. `remembered` is the node's address at its last start.
pub(crate) async fn find_own(
    peers: &[String],
    remembered: Option<&str>,
) -> Result<String, Unknown> {
    let mut lookups = JoinSet::new();
    for address in peers.iter().cloned() {
        lookups.spawn(async move {
            let location = match resolve(&address).await {
                Ok(found) if found.iter().any(is_local) => Location::Local,
                Ok(_) => Location::Remote,
                Err(_) => Location::Unresolved,
            };
            (address, location)
        });
    }
    let mut located = lookups.join_all().await;
    located.sort_by(|a, b| a.0.cmp(&b.0));
    choose(&located, remembered)
}

fn choose(peers: &[(String, Location)], remembered: Option<&str>) -> Result<String, Unknown> {
    let at = |location| {
        let matching = peers.iter().filter(|(_, found)| *found == location);
        Vec::from_iter(matching.map(|(address, _)| address.as_str()))
    };
    let (local, mut unresolved) = (at(Location::Local), at(Location::Unresolved));
    if let Some(own) = remembered.filter(|it| local.contains(it)) {
        return Ok(own.to_owned());
    }
    if let [own] = local[..] {
        // A node that listens for a name takes its port on all interfaces, so another name with this port is another machine.
        let port = own.rsplit(':').next();
        unresolved.retain(|it| it.rsplit(':').next() != port || Some(*it) == remembered);
    }
    match local[..] {
        [_, _, ..] => Err(Unknown::Ambiguous(format!(
            "several peers are on this machine ({}): set `address` to the address of this node",
            local.join(", ")
        ))),
        _ if !unresolved.is_empty() => Err(Unknown::NotYet(format!(
            "these names do not resolve: {}",
            unresolved.join(", ")
        ))),
        [own] => Ok(own.to_owned()),
        [] => {
            let all = at(Location::Remote).join(", ");
            let text = format!("none of the peers ({all}) is an address of this machine");
            // A name can still have the IP address of this node's predecessor. After a boot, the IP address that this node
            // had can arrive late, as from DHCP or a VPN.
            let can_appear =
                |address: &str| resolve_literal(address).is_none() || Some(address) == remembered;
            Err(match peers.iter().any(|it| can_appear(&it.0)) {
                true => Unknown::NotYet(text),
                false => Unknown::Ambiguous(format!(
                    "{text}: add this node to the list, or set `address` if it is behind NAT"
                )),
            })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Location::{Local, Remote, Unresolved};
    use super::*;

    fn parsed(texts: &[&str]) -> Result<String, String> {
        let texts = Vec::from_iter(texts.iter().map(|it| (*it).to_owned()));
        parse(&texts).map(|it| it.join(","))
    }

    #[test]
    fn pasted_lists_are_equal() {
        for texts in [
            &["a:1", "b:2", "[::1]:3"][..],
            &["a:1,b:2,[::1]:3"],
            &[" b:2 , a:1,", "", "[0:0::1]:3,"],
            &["\u{feff}A:1\r\nB:02\r\n[::1]:3\r\n"],
            &["a:1\u{a0}b:2\t[::1]:3"],
            &["http://a:1/,HTTP://b:2,tcp://[::1]:3"],
        ] {
            assert_eq!(parsed(texts).as_deref(), Ok("[::1]:3,a:1,b:2"), "{texts:?}");
        }
    }

    #[test]
    fn an_invalid_peer_list_is_refused_with_the_reason() {
        for (text, reason) in [
            (" , ", "is empty"),
            ("a:1,b", "`b` has no port"),
            ("a: 1", "`a:` has no port"),
            ("[::1]", "has no port"),
            ("http://a", "has no port"),
            ("a:0", "invalid port"),
            ("a:65536", "invalid port"),
            ("a:1,A:1", "`a:1` twice"),
            ("https://a:1", "TLS has its own settings"),
            ("1=a:1", "has a node ID"),
            ("a:1;b:1", "contains ';'"),
            ("\"a:1\"", "contains '\"'"),
            ("http://a:1/raft", "contains '/'"),
            ("a:1b:1", "put commas"),
            ("::1:7100", "write IPv6"),
            (":7100", "no valid host"),
            ("10.0.0.256:1", "no valid host"),
            ("0.0.0.0:1", "all interfaces"),
        ] {
            let error = parsed(&[text]).unwrap_err();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }

    #[test]
    fn the_own_address_is_never_guessed() {
        let own = |peers: &[(&str, Location)], remembered| {
            let peers = Vec::from_iter(peers.iter().map(|&(address, at)| (address.to_owned(), at)));
            match choose(&peers, remembered) {
                Ok(own) => own,
                Err(Unknown::NotYet(_)) => "wait".into(),
                Err(Unknown::Ambiguous(_)) => "fail".into(),
            }
        };
        assert_eq!(own(&[("a:1", Remote), ("b:1", Local)], Some("a:1")), "b:1");
        assert_eq!(own(&[("a:1", Unresolved), ("b:1", Local)], None), "b:1");
        let late = [("a:1", Unresolved), ("b:1", Local)];
        assert_eq!(own(&late, Some("a:1")), "wait");
        let other_port = [("a:1", Unresolved), ("b:2", Local)];
        assert_eq!(own(&other_port, None), "wait");
        assert_eq!(own(&other_port, Some("b:2")), "b:2");
        let both = [("a:1", Local), ("b:2", Local)];
        assert_eq!(own(&both, None), "fail");
        assert_eq!(own(&both, Some("c:3")), "fail");
        assert_eq!(own(&both, Some("b:2")), "b:2");
        assert_eq!(own(&[("a:1", Unresolved), ("b:1", Remote)], None), "wait");
        assert_eq!(own(&[("a:1", Remote)], None), "wait");
        assert_eq!(own(&[("192.0.2.1:1", Remote)], None), "fail");
        let numeric = [("192.0.2.1:1", Remote)];
        assert_eq!(own(&numeric, Some("192.0.2.1:1")), "wait");
        assert_eq!(own(&numeric, Some("192.0.2.2:1")), "fail");
    }
}
