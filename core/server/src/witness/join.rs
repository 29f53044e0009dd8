//! [`Joiner`]: a witness asks a server to add it to the cluster.

use std::hash::{BuildHasher as _, RandomState};
use std::io;
use std::time::{Duration, Instant};

use raftbare_service::witness::{Record, Seat};
use tokio::sync::oneshot;
use tokio::time::sleep;
use tracing::{info, warn};

use super::voter::Voter;
use crate::cluster::join::{failure, read_result};
use crate::cluster::witness_links::WitnessEndpoint;
use crate::net::handshake::{Details, Hello, PeerInfo, Refusal, dial};
use crate::net::tls::Tls;
use crate::{Action, Stop, StopKind};

const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) struct Joiner<'a> {
    pub(super) voter: &'a Voter,
    pub(super) id: u64,
    pub(super) address: &'a str,
    pub(super) member: &'a str,
    pub(super) tls: Option<&'a Tls>,
}

impl Joiner<'_> {
    /// Repeats the request until the witness is a member. A new witness signals `started` only then, and gives up after
    /// `patience`.
    pub(super) async fn run(
        self,
        patience: Duration,
        started: oneshot::Sender<()>,
    ) -> Result<(), Stop> {
        let (id, member, begun) = (self.id, self.member, Instant::now());
        let mut started = Some(started);
        if self.seat()?.is_some() {
            started.take().map(|it| it.send(()));
        }
        let mut logged = None;
        while let Err(error) = self.attempt().await? {
            if started.is_some() && begun.elapsed() >= patience {
                let stop = Stop::of_peer(error);
                return Err(
                    stop.map_text(|it| format!("cannot join the cluster at {member}: {it}"))
                );
            }
            let reason = Some(error.to_string());
            if logged != reason {
                warn!(member, %error, "cannot join yet");
                logged = reason;
            }
            sleep(RETRY_PAUSE).await;
        }
        info!(id, "the witness is a member");
        started.map(|it| it.send(()));
        Ok(())
    }

    /// Returns the witness's seat (cluster ID, node ID and store ID), if it has one.
    fn seat(&self) -> Result<Option<Seat>, Stop> {
        let seat = self
            .voter
            .record()?
            .filter(|it| !it.has_left)
            .map(|it| it.seat);
        match seat.map(|it| it.id).filter(|it| *it != self.id) {
            Some(other) => {
                let text = format!(
                    "the data directory belongs to witness {other}, not {}: correct the node ID, or choose another directory",
                    self.id
                );
                Err(Stop::usage(text).with_kind(StopKind::WrongData))
            }
            None => Ok(seat),
        }
    }

    /// Makes one attempt. The outer error is fatal, and the inner error is retryable.
    async fn attempt(&self) -> Result<io::Result<()>, Stop> {
        // The seat must be durable before the cluster learns of it.
        let seat = match (self.cluster().await, self.seat()?) {
            (Err(error), _) => return Ok(Err(error)),
            (Ok(_), Some(seat)) => seat,
            (Ok((_, true)), None) => {
                let text = format!(
                    "node {} is a server of this cluster, and a witness needs a node ID that was never used",
                    self.id
                );
                return Err(Stop::store(StopKind::Refused, text).advise(Action::CorrectSettings));
            }
            (Ok((cluster, false)), None) => {
                let (id, store) = (self.id, RandomState::new().hash_one(()).max(1));
                let seat = Seat { cluster, id, store };
                self.voter.replace(Record::new(seat))?;
                seat
            }
        };
        match self.request(seat).await {
            Ok(Err(refusal)) if refusal.is_final() => {
                // A `recover` can have dismissed the witness meanwhile, and its record must stay.
                if self.seat()?.is_some() {
                    self.voter.replace(Record {
                        has_left: true,
                        ..Record::new(seat)
                    })?;
                }
                Err(refusal.to_stop())
            }
            result => Ok(result.and_then(|response| {
                response.map_err(|refusal| io::Error::other(refusal.to_stop()))
            })),
        }
    }

    /// Returns the server's cluster ID, and whether a server has this witness's node ID.
    async fn cluster(&self) -> io::Result<(u64, bool)> {
        let dialed = dial(self.member, &Hello::Witness, &Details::default(), self.tls).await;
        let (_, welcome, details) = dialed.map_err(|error| {
            let advice = "Give `join` the address of a running server";
            io::Error::new(error.kind(), format!("{error}. {advice}"))
        })?;
        let info = welcome.map_err(|it| io::Error::other(it.to_stop()))?;
        let unknown = || {
            let text =
                "the server has no working cluster: start the other servers, or read its log";
            io::Error::other(Stop::failed(StopKind::Unreachable, text))
        };
        let is_server = info.id == self.id || details.nodes.contains_key(&self.id);
        Ok((info.cluster.ok_or_else(unknown)?, is_server))
    }

    async fn request(&self, seat: Seat) -> io::Result<Result<(), Refusal>> {
        let info = PeerInfo {
            address: WitnessEndpoint::Address(self.address.to_owned()).member_address(),
            store: seat.store,
            cluster: Some(seat.cluster),
            ..PeerInfo::of_id(seat.id)
        };
        let (mut stream, welcome, _) = dial(
            self.member,
            &Hello::Join(info),
            &Details::default(),
            self.tls,
        )
        .await?;
        if let Err(refusal) = welcome {
            return Ok(Err(refusal));
        }
        let joined = read_result(&mut stream, |_| {}).await?;
        joined.map(Ok).map_err(|it| io::Error::other(failure(it)))
    }
}
