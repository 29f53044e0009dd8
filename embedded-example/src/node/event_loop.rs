//! [`EventLoop`]: waits for input, the flash and the timer, and passes them to the driver of the replica.

use core::future::pending;
use core::task::Poll;

use embassy_futures::poll_once;
use embassy_futures::select::{Either4, select4};
use embassy_time::{Instant, Timer};
use raftbare::{NodeId, Role, Term};
use raftbare_service::driver::{self, Driver, Stop};

use super::advice::Advice;
use super::config::Config;
use super::events::EventHandler;
use super::pending::PendingRequest;
use crate::app::{Payload, Settings};
use crate::board::{Board, FEED_MS, Feeder, Led, Light, now_ms};
use crate::console::{Console, MAX_VOTERS, Request, Usage, WiringReporter};
use crate::flash::{Done, Job, Jobs, Opened};
use crate::gate::{Gate, Received};
use crate::identity::{Identity, raft_id};
use crate::link::{Frame, Kind, Link};
use crate::log::{ChangeLog, log};
use crate::store::{OpenError, StoreError};

/// The error that a node reports while its store is being opened. Until then, the content of the flash is unknown.
pub(super) const OPENING: OpenError = OpenError::Store(StoreError::NotOpen);

/// The interval at which a node looks for a second cluster, and a leader for missing voters.
const ADVICE_MS: u64 = 2_000;

/// Maximum number of extra frames that are handled in one turn.
const FRAMES_PER_TURN: usize = 8;

/// The voters of an initial cluster. Empty if the node joins an existing cluster.
pub(super) type InitialCluster = heapless::Vec<NodeId, MAX_VOTERS>;

/// The state of a running node.
pub(super) struct EventLoop<'a, const PORTS: usize, B> {
    pub(super) config: Config,
    /// The driver of the replica, or the reason why the node has no store.
    pub(super) driver: Result<Driver<Settings, Payload>, OpenError>,
    pub(super) handler: EventHandler<'a, PORTS>,
    /// A request that cannot begin yet. No further request is read meanwhile.
    next_request: Option<Result<Request, Usage>>,
    flash: &'a Jobs<Payload>,
    /// Whether a flash job is in progress. The first job is to open the store.
    is_busy: bool,
    /// The identity with which the store must be formatted.
    next_format: Option<Identity>,
    /// Whether the last format was for a leader's invitation.
    is_invited: bool,
    /// The cluster to bootstrap after the store is formatted.
    pub(super) initial_cluster: InitialCluster,
    led: &'a Led<'a, B>,
    pub(super) board: &'a B,
    /// The role, term and leader that the console has last reported.
    reported: (Role, Term, Option<NodeId>),
    wiring: WiringReporter,
    pub(super) reported_advice: Option<Advice>,
    /// When to look for advice again. Doing that in each turn would slow commits.
    next_advice_ms: u64,
    changes: ChangeLog,
}

impl<'a, const PORTS: usize, B: Board> EventLoop<'a, PORTS, B> {
    // Not inlined, so that the value is built in place and not copied on the stack.
    #[inline(never)]
    pub(super) fn new(
        config: &Config,
        link: &'a Link<PORTS>,
        console: &'a Console,
        flash: &'a Jobs<Payload>,
        led: &'a Led<'a, B>,
        board: &'a B,
    ) -> Self {
        Self {
            config: config.clone(),
            driver: Err(OPENING),
            handler: EventHandler {
                link,
                gate: Gate::new(link, config.address(), config.seed, Identity::NONE),
                console,
                pending: PendingRequest::default(),
            },
            next_request: None,
            flash,
            is_busy: true,
            next_format: None,
            is_invited: false,
            initial_cluster: InitialCluster::new(),
            led,
            board,
            reported: (Role::Follower, Term::ZERO, None),
            wiring: WiringReporter::default(),
            reported_advice: None,
            next_advice_ms: ADVICE_MS,
            changes: ChangeLog::default(),
        }
    }

    /// Runs forever.
    pub(super) async fn run(&mut self) {
        let mut feeder = Feeder::default();
        loop {
            feeder.feed(self.board).await;
            let is_opening = matches!(self.driver, Err(OPENING));
            let may_begin = |request: &mut _| match request {
                // Whether `format` needs a `yes` depends on the content of the flash.
                Ok(Request::Format { .. }) if is_opening => false,
                request => self.handler.may_begin(request),
            };
            match self.next_request.take_if(may_begin) {
                Some(request) => self.on_request(request),
                None => self.handle_inputs().await,
            }
            self.handler.fail_if_timed_out(self.config.timing.answer_ms);
            if let Err(stop) = self.turn(now_ms()) {
                self.stop(stop);
            }
            self.report_links();
            self.report();
        }
    }

    /// Waits for an input, then drains the received frames: a heartbeat among them must be seen before the election
    /// timeout.
    async fn handle_inputs(&mut self) {
        let link = self.handler.link;
        let console = self.handler.console;
        let flash = self.flash;
        let is_free = self.next_request.is_none();
        let request = async {
            match is_free {
                true => console.request().await,
                false => pending().await,
            }
        };
        let wake_up = Timer::at(Instant::from_millis(self.deadline(now_ms())));
        match select4(flash.done(), link.receive(), request, wake_up).await {
            Either4::First(done) => self.on_flash_done(done),
            Either4::Second(frame) => self.on_frame(&frame),
            Either4::Third(request) => self.next_request = Some(request),
            Either4::Fourth(()) => {}
        }
        for _ in 0..FRAMES_PER_TURN {
            let Poll::Ready(frame) = poll_once(link.receive()) else {
                return;
            };
            self.on_frame(&frame);
        }
    }

    fn deadline(&self, now_ms: u64) -> u64 {
        let driver = self.driver.as_ref();
        driver
            .map_or(u64::MAX, |driver| driver.deadline(now_ms))
            .min(now_ms.saturating_add(FEED_MS))
    }

    // Not inlined: the event loop's large stack frame would make this code longer.
    #[inline(never)]
    fn on_frame(&mut self, frame: &Frame) {
        if self.is_foreign(frame.from) {
            return;
        }
        let Ok(driver) = &mut self.driver else {
            return;
        };
        let gate = &mut self.handler.gate;
        let node = driver.replica().node();
        match gate.receive(Some(node), frame.from, &frame.payload) {
            // Invalid envelopes are dropped.
            Received::Message(_, envelope) => drop(driver.replica_mut().receive(envelope)),
            Received::Blank(nonce) => gate.invite(node, raft_id(frame.from, 0), nonce),
            // Only a service has later generations.
            Received::Invited(identity) if identity.generation == 0 => self.begin_format(identity),
            Received::Invited(_) | Received::Announced(..) | Received::Nothing => {}
        }
    }

    pub(super) fn begin_format(&mut self, identity: Identity) {
        // The old replica must not vote any more, and a further `format` must wait for the new store.
        self.driver = Err(OPENING);
        self.next_format = Some(identity);
        self.is_invited = identity.is_final;
    }

    /// Handles the result of a flash job.
    // Not inlined: the event loop's large stack frame would make this code longer.
    #[inline(never)]
    fn on_flash_done(&mut self, done: Done<Payload>) {
        self.is_busy = false;
        let done = match done {
            Done::Opened(opened) => return self.start(opened),
            Done::MetadataSaved(identity, Ok(())) => {
                if let Ok(driver) = &self.driver {
                    self.handler
                        .gate
                        .on_saved(driver.replica().node(), identity);
                }
                return;
            }
            Done::MetadataSaved(_, Err(error)) => return self.close(error.into()),
            Done::Erased(_) => return,
            Done::Chunk(_, Err(error)) => {
                if let Ok(driver) = &mut self.driver {
                    driver.save_soon();
                }
                return self.warn("send", error);
            }
            Done::Chunk(to, Ok(envelope)) => {
                return self.handler.gate.send(to, Kind::Bulk, &envelope);
            }
            Done::Stored(batch, Ok(())) => driver::Done::Stored(batch),
            Done::Stored(batch, Err(error)) => {
                log!(error, "stopped: {}", error);
                self.handler.console.say(format_args!("* stopped: {error}"));
                driver::Done::Failed(batch)
            }
            Done::Saved(new, saved) => {
                self.handler.complete_snapshot(saved.is_ok());
                match saved {
                    Ok(()) => driver::Done::Saved(new),
                    Err(error) => {
                        self.warn("save", error);
                        driver::Done::NotSaved(new)
                    }
                }
            }
            Done::Loaded(snapshot, Ok(bytes)) => driver::Done::Loaded(snapshot, bytes),
            Done::Loaded(_, Err(error)) => {
                self.warn("load", error);
                return self.stop(Stop::UnreadableSnapshot);
            }
        };
        if let Ok(driver) = &mut self.driver {
            driver.finish(done);
        }
    }

    /// Reports that a flash job for the snapshot has failed.
    fn warn(&self, verb: &str, error: StoreError) {
        log!(warn, "cannot {} the snapshot: {}", verb, error);
        self.handler
            .console
            .say(format_args!("* cannot {verb} the snapshot: {error}"));
    }

    /// Starts the driver from the stored data.
    fn start(&mut self, opened: Result<Opened<Payload>, OpenError>) {
        let id = self.config.id;
        let options = self.config.driver();
        self.driver = opened.and_then(|opened| {
            let identity = opened.metadata.identity;
            self.handler.gate = Gate::new(
                self.handler.link,
                self.config.address(),
                self.config.seed,
                identity,
            );
            let restarted = Driver::restart(id, Settings::new(), options, opened.stored, now_ms());
            restarted.map_err(OpenError::Stored)
        });
        self.handler.pending.clear();
        let console = self.handler.console;
        match &mut self.driver {
            // Programs at the console take the line below for a reset of the board.
            Ok(_) if self.is_invited => {}
            Ok(driver) => {
                let node = driver.replica().node();
                let term = node.current_term();
                let last = node.log().last_position();
                console.say(format_args!("* node {id} starts in term {term} at {last}"));
                if !self.initial_cluster.is_empty() {
                    driver.replica_mut().create_cluster(&self.initial_cluster);
                    self.initial_cluster.clear();
                }
            }
            Err(error) => {
                log!(error, "no store: {}", error);
                console.say(format_args!("* node {id} has no store: {error}"));
            }
        }
        self.advise_if_empty();
    }

    /// Runs one turn of the driver, and starts the next flash job.
    fn turn(&mut self, now_ms: u64) -> Result<(), Stop> {
        if !self.is_busy
            && let Some(identity) = self.next_format.take()
        {
            self.is_busy = true;
            self.flash.start(Job::Format(identity));
            return Ok(());
        }
        let Ok(driver) = &mut self.driver else {
            return Ok(());
        };
        driver.begin_turn(now_ms)?;
        driver.outputs(now_ms, |event| self.handler.on_event(event))?;
        if driver.is_current() {
            self.handler.complete_read(driver.state());
        }
        let gate = &mut self.handler.gate;
        gate.tick(driver.replica().node(), now_ms);
        gate.negotiate_cluster_id(driver.replica().node(), now_ms);
        if !self.is_busy
            && let Some(identity) = gate.unsaved()
        {
            self.is_busy = true;
            self.flash.start(Job::SaveMetadata(identity.into(), None));
        }
        if !self.is_busy
            && let Some(job) = driver.next_job()
        {
            self.is_busy = true;
            self.flash.start(Job::Replica(job));
        }
        Ok(())
    }

    /// Handles a fatal error of the driver.
    fn stop(&mut self, stop: Stop) {
        if stop != Stop::StoreFailed {
            // The checksum was correct, so another firmware version has written the snapshot.
            self.close(OpenError::Snapshot);
        }
    }

    fn close(&mut self, error: OpenError) {
        log!(error, "stopped: {}", error);
        self.handler.console.say(format_args!("* stopped: {error}"));
        self.driver = Err(error);
    }

    /// Announces the voters to the other boards, and reports changes of the wiring and of the advice at the console.
    fn report_links(&mut self) {
        let link = self.handler.link;
        let console = self.handler.console;
        link.set_label(self.announced().label());
        let id = self.config.address();
        let misses_nodes = !self.has_had_leader();
        self.wiring
            .report(console, id, &link.wiring(), misses_nodes);
        if now_ms() >= self.next_advice_ms {
            self.next_advice_ms = now_ms() + ADVICE_MS;
            self.report_advice();
            if !core::mem::replace(&mut self.handler.gate.is_damaged, self.flash.is_damaged()) {
                self.say_damage();
            }
        }
    }

    /// Updates the LED, and reports a new role, term or leader at the console.
    fn report(&mut self) {
        let Ok(driver) = &self.driver else {
            self.led.set(Light::NoStore);
            return;
        };
        let replica = driver.replica();
        let node = driver.replica().node();
        self.changes.observe(node);
        self.led.set(match node.role() {
            _ if replica.is_stopped() => Light::Stopped,
            Role::Follower => Light::Follower,
            Role::Candidate => Light::Candidate,
            Role::Leader => Light::Leader,
        });
        let now = (node.role(), node.current_term(), node.leader_id());
        if core::mem::replace(&mut self.reported, now) == now {
            return;
        }
        let console = self.handler.console;
        match now {
            (Role::Leader, term, _) => console.say(format_args!("* leader of term {term}")),
            (Role::Candidate, term, _) => console.say(format_args!("* candidate in term {term}")),
            (Role::Follower, term, Some(leader)) => {
                console.say(format_args!("* follower of {leader} in term {term}"));
            }
            (Role::Follower, term, None) => console.say(format_args!("* follower in term {term}")),
        }
    }
}
