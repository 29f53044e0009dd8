//! [`Surveyor`]: asks each listed peer for its state.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::net::handshake::survey::{EmptyState, StoreState, Survey};
use crate::net::handshake::{Details, Hello, PeerInfo, dial};
use crate::net::tls::Tls;

/// What is found at an address.
#[derive(Debug, Clone)]
pub(crate) enum Found {
    /// Nothing responds, for this reason.
    Nothing(String),
    /// Something responds that cannot be a peer, for this reason.
    Stranger(String),
    Empty(PeerInfo, EmptyState),
    Stored(PeerInfo, StoreState),
}

impl Found {
    pub(crate) fn info(&self) -> Option<&PeerInfo> {
        match self {
            Self::Empty(info, _) | Self::Stored(info, _) => Some(info),
            Self::Nothing(_) | Self::Stranger(_) => None,
        }
    }
}

/// The results of one round of requests, by address.
pub(crate) type Findings = BTreeMap<String, Found>;

/// Sends survey requests for one node.
#[derive(Debug, Clone)]
pub(crate) struct Surveyor {
    pub(crate) service: &'static str,
    /// The peer list, normalized and sorted.
    pub(crate) peers: Vec<String>,
    pub(crate) tls: Option<Tls>,
    /// Has a receiver for each `init` that is running at this node.
    pub(crate) init: watch::Sender<()>,
}

impl Surveyor {
    /// Returns whether an operator orders a bootstrap at this moment.
    pub(crate) fn has_init(&self) -> bool {
        self.init.receiver_count() > 0
    }

    /// Returns the extension of a request.
    pub(crate) fn details(&self) -> Details {
        let peers = self.peers.clone();
        Details {
            service: self.service.to_owned(),
            survey: Some(Survey::Request { peers }),
            ..Details::default()
        }
    }

    /// Asks all listed peers, and then their leader if it is not listed.
    pub(crate) async fn round(&self) -> Findings {
        let mut findings = self.ask_all(self.peers.clone()).await;
        let states = findings.values().filter_map(|found| match found {
            Found::Stored(_, state) => Some(state),
            _ => None,
        });
        if !states.clone().any(|it| it.is_leader) {
            let leaders = states.filter_map(|it| it.leader_address.clone());
            let unlisted = leaders.filter(|it| !self.peers.contains(it)).collect();
            findings.extend(self.ask_all(unlisted).await);
        }
        findings
    }

    async fn ask_all(&self, addresses: Vec<String>) -> Findings {
        let mut requests = JoinSet::new();
        for address in addresses {
            let this = self.clone();
            requests.spawn(async move {
                let found = this.ask(&address).await;
                (address, found)
            });
        }
        requests.join_all().await.into_iter().collect()
    }

    async fn ask(&self, address: &str) -> Found {
        match dial(address, &Hello::Witness, &self.details(), self.tls.as_ref()).await {
            Ok((_, Ok(info), details)) => match details.survey {
                Some(Survey::Empty(mut state)) => {
                    state.may_bootstrap |= details.accepts_init && self.has_init();
                    Found::Empty(info, state)
                }
                Some(Survey::Stored(state)) => Found::Stored(info, state),
                Some(Survey::Request { .. }) | None => Found::Stranger(
                    "it does not answer a survey: check the address and its port".into(),
                ),
            },
            Ok((_, Err(refusal), _)) => Found::Stranger(refusal.to_string()),
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                Found::Stranger(error.to_string())
            }
            Err(error) => Found::Nothing(error.to_string()),
        }
    }
}

/// Returns the nodes of this service that respond at these addresses.
///
/// The request has no [`Survey`], so a node responds even while its state machine hangs.
pub(crate) async fn identify_all(
    addresses: impl IntoIterator<Item = String>,
    service: &str,
    tls: Option<&Tls>,
) -> BTreeMap<String, PeerInfo> {
    let mut requests = JoinSet::new();
    for address in addresses {
        let details = Details {
            service: service.to_owned(),
            ..Details::default()
        };
        let tls = tls.cloned();
        requests.spawn(async move {
            let dialed = dial(&address, &Hello::Witness, &details, tls.as_ref()).await;
            Some((address, dialed.ok()?.1.ok()?))
        });
    }
    requests.join_all().await.into_iter().flatten().collect()
}
