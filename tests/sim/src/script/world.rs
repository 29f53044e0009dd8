//! The simulated cluster of a script: servers, a network, and the checker.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use raftbare::{LogIndex, LogPosition, Node, NodeId, NodeOptions, Role, Term};

use super::event::Event;
use super::network::{Flying, Network};
use super::recorded::{Did, Recorded};
use super::verb::{Ids, Links, Messages, Verb, Which};
use super::witness_state::WitnessState;
use crate::checker::Checker;
use crate::integration::{Integration, Read};
use crate::server::Server;
use crate::violation::{Verdict, Violation};

/// A simulated cluster whose servers and network do only what a script says.
#[derive(Debug, Default, Clone)]
pub struct World {
    pub(super) servers: BTreeMap<NodeId, Server>,
    /// The nodes whose actions wait for `take`.
    manual: BTreeSet<NodeId>,
    /// The options of nodes, which are set again after each restart.
    pub(super) options: BTreeMap<NodeId, NodeOptions>,
    pub(super) witness_state: WitnessState,
    pub(super) network: Network,
    pub(super) checker: Checker,
    /// The reads of each node since its last restart, oldest first.
    pub(super) reads: BTreeMap<NodeId, Vec<Read>>,
    /// The proposals whose status is still checked.
    pub(super) proposed: Vec<LogPosition>,
    /// The last printed state of each node.
    pub(super) printed: BTreeMap<NodeId, (Role, Term, LogIndex)>,
    pub(super) events: Vec<Event>,
    /// The recorded events of this step.
    pub(super) recorded: Vec<Recorded>,
    /// The properties that injected bugs have violated. Each is printed once.
    pub(super) tolerated: BTreeSet<&'static str>,
    /// Whether the script has supplied a snapshot. The state that its commands would have produced is unknown.
    pub(super) has_injected_snapshot: bool,
}

/// Fails a verb that cannot be executed.
pub(super) fn refuse<T>(what: String) -> Result<T, Violation> {
    Err(Violation {
        property: "The script can be played",
        detail: what,
    })
}

impl World {
    /// The maximum number of deliveries in one `settle`, so that an endless exchange of messages fails the script.
    const MAX_ARRIVALS: usize = 10_000;

    /// The servers that were ever started, and the [witnesses](Self::is_witness).
    pub fn servers(&self) -> impl Iterator<Item = &Server> {
        self.servers.values()
    }

    /// The messages and snapshots in flight, oldest first.
    #[must_use]
    pub fn in_flight(&self) -> &[Flying] {
        &self.network.in_flight
    }

    /// The messages and snapshots that are held, oldest first.
    #[must_use]
    pub fn held(&self) -> &[Flying] {
        &self.network.held
    }

    /// Returns whether a link drops all new messages.
    #[must_use]
    pub fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.network.is_cut(from, to)
    }

    /// Takes the events since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        core::mem::take(&mut self.events)
    }

    /// Executes a verb, and checks the nodes. [`take_events`](Self::take_events) then returns the events.
    pub fn step(&mut self, verb: &Verb) -> Verdict {
        self.network.check_room(verb).or_else(refuse)?;
        self.record_verb(verb);
        match verb {
            Verb::Start(ids) => self.each(ids, Self::start),
            Verb::Witness(ids) => self.each(ids, Self::start_witness),
            Verb::Restart(ids, None) => self.each(ids, Self::restart),
            Verb::Restart(ids, Some(stored)) => {
                self.each(ids, |world, id| world.restart_from(id, stored))
            }
            Verb::Crash(ids) => self.each(ids, Self::crash),
            Verb::Timeout(ids) => self.each(ids, Self::fire_timer),
            Verb::Create(id, voters) => {
                let voters: Vec<_> = voters.iter().copied().collect();
                self.request(*id, |node| node.create_cluster(&voters))
            }
            Verb::Propose(id, count) => self.propose(*id, *count),
            Verb::Config(id, config) => {
                self.request(*id, |node| node.propose_config(config.clone()))
            }
            Verb::Heartbeat(id) => self.request(*id, Node::heartbeat),
            Verb::Transfer(id, Some(target)) => {
                self.request(*id, |node| node.transfer_leadership(*target))
            }
            Verb::Transfer(id, None) => self.request(*id, Node::abort_transfer),
            Verb::Read(id) => self.read(*id),
            Verb::Reads(id) => self.print_reads(*id),
            Verb::Status(id, position) => {
                let status = self.node(*id)?.get_commit_status(*position);
                self.answer(*id, status.to_string());
                Ok(())
            }
            Verb::Snapshot(id) => self.take_snapshot(*id),
            Verb::Inject(to, message) => self.inject(*to, message),
            Verb::InjectSnapshot(to, position, config) => {
                self.inject_snapshot(*to, *position, config)
            }
            Verb::Manual(ids) => self.each(ids, |world, id| {
                world.manual.insert(id);
                Ok(())
            }),
            Verb::Auto(ids) => self.each(ids, |world, id| {
                world.manual.remove(&id);
                world.drain_and_print(id, usize::MAX)
            }),
            Verb::Take(id, count) => {
                self.node(*id)?;
                self.drain_and_print(*id, *count)
            }
            Verb::Tear(id, count) => self.tear(*id, *count),
            Verb::Write(ids, count) => self.each(ids, |world, id| world.write(id, *count)),
            Verb::Report(ids, report) => self.each(ids, |world, id| world.report(id, *report)),
            Verb::Flaw(ids, flaw) => self.each_server(ids, |world, id| {
                world.server(id)?.flaw = *flaw;
                Ok(())
            }),
            Verb::Options(ids, options) => self.each_server(ids, |world, id| {
                world.server(id)?;
                world.options.insert(id, *options);
                world.set_options(id);
                Ok(())
            }),
            Verb::Pending(id) => self.print_pending(*id),
            Verb::Show(ids) => self.each(ids, Self::show),
            Verb::Expect(..) if self.servers.is_empty() => {
                refuse("no node was started, so nothing can be expected".into())
            }
            Verb::Expect(ids, facts) => self.each(ids, |world, id| world.expect(id, facts)),
            Verb::Settle(links) => self.settle(links),
            _ => self.step_network(verb),
        }
    }

    /// Executes the verbs that affect only messages.
    fn step_network(&mut self, verb: &Verb) -> Verdict {
        let affected = match verb {
            Verb::Deliver(messages) => {
                let taken = self.network.take(messages);
                return taken.into_iter().try_for_each(|packet| self.arrive(packet));
            }
            Verb::Lose(messages) => {
                let lost = self.network.take(messages);
                self.record_at_sender(Did::Drop, &lost);
                lost
            }
            Verb::Hold(messages) => {
                let taken = self.network.take(messages);
                self.network.held.extend_from_slice(&taken);
                taken
            }
            Verb::Release(messages) => self.network.release(messages),
            Verb::Duplicate(messages) => {
                let copies = self.network.duplicate(messages);
                self.record_at_sender(Did::Send, &copies);
                copies
            }
            Verb::Truncate(count, messages) => self.network.truncate(*count, messages),
            Verb::Cut(links) => {
                self.cut(links);
                return Ok(());
            }
            Verb::Mend(links) => {
                self.network.heal(links);
                return Ok(());
            }
            Verb::Count(links) => {
                let counts = self.network.count(links);
                for ((from, to), sent) in counts {
                    self.events.push(Event::Sent(from, to, sent));
                }
                return Ok(());
            }
            _ => return Ok(()),
        };
        self.events.extend(affected.into_iter().map(Event::Message));
        Ok(())
    }

    /// Resolves a list of node IDs, or `*`.
    pub(super) fn ids(&self, ids: &Ids) -> Vec<NodeId> {
        match ids {
            Ids::All => self.servers.keys().copied().collect(),
            Ids::These(ids) => ids.clone(),
        }
    }

    fn each(&mut self, ids: &Ids, mut act: impl FnMut(&mut Self, NodeId) -> Verdict) -> Verdict {
        self.ids(ids).into_iter().try_for_each(|id| act(self, id))
    }

    /// As [`each`](Self::each), but `*` leaves the witnesses out.
    fn each_server(
        &mut self,
        ids: &Ids,
        mut act: impl FnMut(&mut Self, NodeId) -> Verdict,
    ) -> Verdict {
        self.each(ids, |world, id| {
            if *ids == Ids::All && world.is_witness(id) {
                return Ok(());
            }
            world.refuse_witness(id)?;
            act(world, id)
        })
    }

    pub(super) fn refuse_witness(&self, id: NodeId) -> Verdict {
        if self.is_witness(id) {
            refuse(format!("node {id} is a witness: name a server"))
        } else {
            Ok(())
        }
    }

    pub(super) fn answer(&mut self, id: NodeId, text: String) {
        self.events.push(Event::Answer(id, text));
    }

    /// The server of this node.
    pub(super) fn server(&mut self, id: NodeId) -> Result<&mut Server, Violation> {
        match self.servers.get_mut(&id) {
            Some(server) => Ok(server),
            None => refuse(format!("node {id} was never started")),
        }
    }

    /// The node of a server, if it runs.
    pub(super) fn node(&mut self, id: NodeId) -> Result<&mut Node, Violation> {
        self.refuse_witness(id)?;
        self.running(id)
    }

    /// The node of a server, or the copy of a witness's node, if it runs.
    pub(super) fn running(&mut self, id: NodeId) -> Result<&mut Node, Violation> {
        match &mut self.server(id)?.node {
            Some(node) => Ok(node),
            None => refuse(format!("node {id} is down")),
        }
    }

    /// Prints the pending actions and writes.
    fn print_pending(&mut self, id: NodeId) -> Verdict {
        let actions = self.node(id)?.actions().clone().collect();
        self.events.push(Event::Pending(id, actions));
        let server = self.server(id)?;
        if server.has_async_storage() {
            let writes = server.waiting_writes().cloned().collect();
            self.events.push(Event::Waiting(id, writes));
        }
        Ok(())
    }

    fn settle(&mut self, links: &Links) -> Verdict {
        let next = Messages {
            links: links.clone(),
            which: Which::Nth(1),
        };
        for _ in 0..Self::MAX_ARRIVALS {
            let Some(packet) = self.network.take(&next).pop() else {
                return Ok(());
            };
            self.arrive(packet)?;
        }
        Err(Violation {
            property: "Quiet",
            detail: format!(
                "messages are still in flight after {} deliveries",
                Self::MAX_ARRIVALS
            ),
        })
    }

    fn cut(&mut self, links: &Links) {
        let senders = self.ids(&links.from);
        let receivers = self.ids(&links.to);
        for &from in &senders {
            for &to in &receivers {
                self.network.cut(from, to);
                if links.both_ways {
                    self.network.cut(to, from);
                }
            }
        }
    }

    fn show(&mut self, id: NodeId) -> Verdict {
        let line = match &self.server(id)?.node {
            Some(node) => node.to_string(),
            None => format!("{id} down"),
        };
        self.events.push(Event::State(line));
        Ok(())
    }

    /// After every input: checks the node, executes its actions, and prints changes.
    pub(super) fn after_input(&mut self, id: NodeId) -> Verdict {
        self.check(id)?;
        let limit = if self.manual.contains(&id) {
            0
        } else {
            usize::MAX
        };
        self.drain_and_print(id, limit)
    }

    pub(super) fn drain_and_print(&mut self, id: NodeId, limit: usize) -> Verdict {
        self.drain(id, limit)?;
        if self.update_printed(id)
            && let Some(node) = &self.server(id)?.node
        {
            let line = node.to_string();
            self.events.push(Event::State(line));
        }
        self.print_events(id)
    }

    /// Prints the events of a node, if its options enable them.
    fn print_events(&mut self, id: NodeId) -> Verdict {
        while let Some(event) = self.server(id)?.next_event() {
            self.events.push(Event::Told(id, event));
        }
        Ok(())
    }

    /// Returns whether role, term or commit index have changed since they were last printed.
    pub(super) fn update_printed(&mut self, id: NodeId) -> bool {
        let Some(node) = self
            .servers
            .get(&id)
            .and_then(|server| server.node.as_ref())
        else {
            return false;
        };
        let state = (node.role(), node.current_term(), node.commit_index());
        let previous = self.printed.insert(id, state);
        previous != Some(state)
    }
}
