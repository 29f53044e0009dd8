//! Collects the [observations](Observation) for the doctor.
//!
//! It uses only the handshakes of a witness and of an admin connection. The handshake of a Raft link would tell a node of
//! another cluster that this cluster expects a member at its address, which can stop that node: see `cluster::bootstrap`.

use std::collections::BTreeSet;
use std::io::ErrorKind;

use tokio::task::JoinSet;

use super::protocol::{REPORT_TIMEOUT, Reply, Request, Session};
use crate::Finding;
use crate::cluster::certificates::OwnFiles;
use crate::doctor::{Answer, FailedHandshake, Observation, View};
use crate::net::handshake::{Details, Hello, PeerInfo, dial};
use crate::net::stream::Stream;
use crate::net::tls::Tls;
use crate::net::tls_report::TlsFailure;
use crate::util::tasks::task;

/// The node that asks.
#[derive(Clone)]
pub(crate) struct Observer {
    pub(crate) service: &'static str,
    /// `None` for a node without a store.
    pub(crate) own: Option<PeerInfo>,
    pub(crate) tls: Option<Tls>,
}

impl Observer {
    /// Returns `own`, followed by what is at these addresses, and at those of the members that any answer names.
    pub(crate) async fn observe(
        &self,
        own: Observation,
        mut addresses: BTreeSet<String>,
    ) -> Vec<Observation> {
        let (mut all, mut known) = (vec![own], BTreeSet::new());
        let mut failures = Vec::new();
        // The second round finds the members that this node has not heard of.
        for _ in 0..2 {
            for observation in &all {
                if let Answer::Server(view) = &observation.answer {
                    known.insert((view.id, view.store));
                    let servers = view
                        .members
                        .iter()
                        .filter(|it| !it.is_witness && it.id != view.id);
                    addresses.extend(
                        servers
                            .filter(|it| known.insert((it.id, it.store)))
                            .map(|it| it.address.clone()),
                    );
                }
            }
            addresses.retain(|address| {
                !address.is_empty()
                    && all
                        .iter()
                        .all(|observation| observation.address != *address)
            });
            let mut requests = JoinSet::new();
            for address in std::mem::take(&mut addresses) {
                let this = self.clone();
                requests.spawn(task(async move {
                    let answer = this.ask(&address).await;
                    (address, answer)
                }));
            }
            for (address, answer) in requests.join_all().await {
                let answer = answer.unwrap_or_else(|failure| {
                    failures.push(FailedHandshake::new(&address, &failure));
                    Answer::Stranger(failure.text)
                });
                all.push(Observation { address, answer });
            }
        }
        all[1..].sort_by(|a, b| a.address.cmp(&b.address));
        self.add_failures(&mut all[0], failures).await;
        all
    }

    /// Adds failed handshakes to this node's own view, with the present state of its files. Its status is seconds behind.
    async fn add_failures(&self, own: &mut Observation, mut failures: Vec<FailedHandshake>) {
        let (Some(tls), Answer::Server(view)) = (&self.tls, &mut own.answer) else {
            return;
        };
        failures.sort_by(|a, b| a.address.cmp(&b.address));
        view.failed_handshakes = failures;
        let files = OwnFiles::check(tls, &own.address).await;
        for finding in files.problems(view.id).map(Finding::of) {
            if !view.problems.contains(&finding) {
                view.problems.push(finding);
            }
        }
    }

    async fn ask(&self, address: &str) -> Result<Answer, TlsFailure> {
        let (service, tls) = (self.service.to_owned(), self.tls.as_ref());
        let details = Details {
            service,
            ..Details::default()
        };
        // Without a survey request, a node also responds while its thread hangs.
        let (peer, nodes) = match dial(address, &Hello::Witness, &details, tls).await {
            Ok((_, Ok(peer), details)) => (peer, details.nodes),
            Ok((_, Err(refusal), _)) => return Ok(Answer::Stranger(refusal.to_string())),
            Err(error) => {
                if let Some(failure) = TlsFailure::of(&error) {
                    return Err(failure.clone());
                }
                return Ok(match error.kind() {
                    ErrorKind::InvalidData => Answer::Stranger(error.to_string()),
                    ErrorKind::UnexpectedEof => Answer::Silent(
                        "it closes the connection, as a proxy does whose server is down".into(),
                    ),
                    _ => Answer::Silent(error.to_string()),
                });
            }
        };
        let mut view = View::of_handshake(&peer, nodes);
        let Some(own) = &self.own else {
            return Ok(Answer::Server(view));
        };
        match dial(address, &Hello::Admin(self.own.clone()), &details, tls).await {
            Ok((stream, Ok(_), _)) => match request_view(stream).await {
                Ok(full) => view = full,
                Err(reason) => view.add_missing_status(reason),
            },
            Ok((_, Err(refusal), _)) => view.add_refusal(&refusal, own),
            Err(error) => view.add_missing_status(error),
        }
        Ok(Answer::Server(view))
    }
}

async fn request_view(stream: Stream) -> Reply<View> {
    let mut session = Session::begin(stream).await?;
    session.request(Request::View, REPORT_TIMEOUT).await
}
