//! [`Relay`]: the admin socket of a witness. A witness knows neither the state nor the membership, so it passes each
//! connection to a server.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::io::copy_bidirectional;

use super::voter::Voter;
use crate::admin::protocol;
use crate::net::handshake::PeerInfo;
use crate::net::stream::Stream;
use crate::net::tls::Tls;
use crate::net::tls_report::{HANDSHAKE_FAILS, TlsFailure};
use crate::util::tasks::{Task, task};

#[derive(Clone)]
pub(super) struct Relay {
    pub(super) voter: Arc<Voter>,
    /// The server through which the witness has joined.
    pub(super) member: Option<String>,
    pub(super) tls: Option<Tls>,
}

impl Relay {
    pub(super) fn serve(self, mut tool: Stream) -> Task {
        task(async move {
            match self.connect().await {
                Ok(mut server) => drop(copy_bidirectional(&mut tool, &mut server).await),
                Err(reason) => drop(protocol::refuse(&mut tool, reason).await),
            }
        })
    }

    async fn connect(&self) -> Result<Stream, String> {
        let record = self.voter.record().map_err(|it| it.to_string())?;
        let seat = record.filter(|it| !it.has_left).map(|it| it.seat);
        let seat = seat.ok_or("this witness is not a member of a cluster: see its log")?;
        let own = PeerInfo {
            store: seat.store,
            cluster: Some(seat.cluster),
            ..PeerInfo::of_id(seat.id)
        };
        let mut addresses: BTreeSet<_> = self.voter.server_addresses();
        addresses.extend(self.member.clone());
        let mut reasons = String::new();
        let mut remedy = "start a server";
        for address in addresses {
            match protocol::connect(&address, Some(own.clone()), self.tls.as_ref()).await {
                Ok(stream) => return Ok(stream),
                Err(error) if TlsFailure::of(&error).is_some() => {
                    reasons += &format!(" ({address}: {HANDSHAKE_FAILS}: {error})");
                    remedy = "correct the TLS files";
                }
                Err(error) => reasons += &format!(" ({address}: {error})"),
            }
        }
        Err(format!(
            "witness {} runs, but reaches no server{reasons}: {remedy}, or run this \
             command at a server",
            seat.id
        ))
    }
}
