//! The calls that add, replace and remove boards. They run in the caller's task, and take the steps that a [`MemberSlot`] names.

use alloc::boxed::Box;

use embassy_time::{Duration, Instant, Timer};
use raftbare_service::StateMachine;
use raftbare_service::engine::Change;

use super::calls::Call;
use super::config::bit;
use super::member_slot::MemberSlot;
use super::{Error, Refused, Service, downcast};

/// The timeout of a membership change, which has several steps and can send a snapshot to the new node.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a new board may take to start, and to format its store.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Any other refusal is returned when it has outlasted the sightings from before the call.
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(3);

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

impl<M: StateMachine> Service<M> {
    /// Adds a blank board with a node ID that was never used. Switch the board on first; it runs the same firmware as the
    /// others.
    ///
    /// Returns when the node belongs to the cluster. After [`Error::TimedOut`], a second call continues the change.
    #[doc(alias("add_member", "join"))]
    pub async fn add_node(&self, id: u8) -> Result<(), Error> {
        self.fill_slot(id, MemberSlot::step_to_add).await
    }

    /// Gives the node ID of a dead or removed member to a blank board. Switch that board on first, with the same firmware
    /// and node ID. Call this at any other member, while a majority runs.
    ///
    /// Returns when the new board votes and has the data. The old board is refused if it returns. After a power cut or
    /// [`Error::TimedOut`], call this again: until then, the cluster is not healthy. [`Refused`] has the limits.
    #[doc(alias("replace_member", "spare"))]
    pub async fn replace_node(&self, id: u8) -> Result<(), Error> {
        self.fill_slot(id, MemberSlot::step_to_replace).await
    }

    /// Removes a node, whether it is running or not. Only [`replace_node`](Self::replace_node) can use its node ID again.
    /// This also gives up an unfinished addition or replacement.
    ///
    /// Returns when the node can be switched off. After [`Error::TimedOut`], a second call continues the change.
    #[doc(alias = "remove_member")]
    pub async fn remove_node(&self, id: u8) -> Result<(), Error> {
        // No member has such an ID, but it could be taken for a later generation of one.
        if bit(id).is_none() {
            return Ok(());
        }
        match self.clear_slot(id).await {
            Err(Error::Removed) if id == self.status().id => Ok(()),
            removed => removed,
        }
    }

    /// Lets this board take part again after [`LeaderLacksCommits`](super::BackgroundError::LeaderLacksCommits). Does
    /// nothing otherwise.
    ///
    /// First unplug, for good, all boards without that error: a leader among them can overwrite the writes of this board. So this
    /// helps only if most boards have the error, as after a spare from a copy of the cluster was plugged in.
    pub async fn unseal(&self) -> Result<(), Error> {
        self.call(Call::Unseal).await.map(drop)
    }

    async fn clear_slot(&self, id: u8) -> Result<(), Error> {
        for removal in self.slot(id).await?.steps_to_remove() {
            self.change(removal, Instant::now()).await?;
        }
        Ok(())
    }

    pub(super) async fn fill_slot(
        &self,
        id: u8,
        mut next_step: fn(&MemberSlot) -> Result<Change, Refused>,
    ) -> Result<(), Error> {
        bit(id).ok_or(Error::Refused(Refused::Silent))?;
        let start = Instant::now();
        let mut refused_since = None;
        loop {
            let refused = match next_step(&self.slot(id).await?) {
                Ok(removal @ Change::Remove(_)) => {
                    self.change(removal, start).await?;
                    // An addition gets here if an earlier attempt has left a learner behind.
                    next_step = MemberSlot::step_to_replace;
                    refused_since = None;
                    continue;
                }
                Ok(addition) => match self.change(addition, start).await {
                    Err(Error::Refused(Refused::Silent)) => Refused::Silent,
                    added => return added,
                },
                Err(refused) => refused,
            };
            let is_lasting = match refused {
                Refused::Silent => start.elapsed() >= START_TIMEOUT,
                _ => refused_since.get_or_insert_with(Instant::now).elapsed() >= REFUSAL_TIMEOUT,
            };
            if is_lasting {
                return Err(Error::Refused(refused));
            }
            Timer::after(RETRY_INTERVAL).await;
        }
    }

    /// Returns a slot after all changes that are committed so far.
    pub(super) async fn slot(&self, id: u8) -> Result<MemberSlot, Error> {
        let barrier = Call::Read(Box::new(|_| Box::new(())));
        match self.call(barrier).await {
            // An outdated node still has the configuration, and the leader refuses a Raft ID that was used.
            Ok(_) | Err(Error::Outdated) => {}
            Err(error) => return Err(error),
        }
        downcast(self.call(Call::ReadSlot(id)).await)
    }

    async fn change(&self, change: Change, start: Instant) -> Result<(), Error> {
        self.calls
            .call(Call::Change(change), start + CHANGE_TIMEOUT)
            .await
            .map(drop)
    }
}
