//! Executes the commands of the console.

use raftbare::replica::{Refusal, Replica};
use raftbare::{ClusterConfig, NodeId};
use raftbare_service::driver::Driver;

use super::advice::Advice;
use super::event_loop::EventLoop;
use super::pending::Awaited;
use crate::app::{Command, Payload};
use crate::board::Board;
use crate::console::{HELP, Request, Usage};
use crate::options::HEAP_RESERVE;

impl<const PORTS: usize, B: Board> EventLoop<'_, PORTS, B> {
    // Not inlined: the event loop's large stack frame would make this code longer.
    #[inline(never)]
    pub(super) fn on_request(&mut self, request: Result<Request, Usage>) {
        let request = match request {
            Ok(request) => request,
            Err(usage) => return self.handler.error(format_args!("{usage}")),
        };
        match request {
            Request::Help => self.handler.ok(format_args!("{HELP}")),
            Request::Status => self.print_status(),
            Request::Format { is_certain, voters } => self.format(is_certain, &voters),
            Request::Echo(is_on) => {
                self.handler.console.set_echo(is_on);
                let state = if is_on { "on" } else { "off" };
                self.handler.ok(format_args!("echo {state}"));
            }
            Request::Peers => self.print_peers(),
            Request::Snapshot => self.snapshot(),
            Request::Unseal => self.unseal(),
            Request::Get(key) => self.begin(|replica| Ok(Awaited::Read(replica.read()?, key))),
            Request::Put { key, value } => self.propose(Command::Put {
                key: &key,
                value: &value,
            }),
            Request::Delete(key) => self.propose(Command::Delete { key: &key }),
            Request::Add(id) => self.change_voters(id, true),
            Request::Remove(id) => self.change_voters(id, false),
        }
    }

    /// Submits a request to the replica, and records it as pending. If the replica refuses, responds with the reason.
    fn begin(&mut self, submit: impl FnOnce(&mut Replica<Payload>) -> Result<Awaited, Refusal>) {
        match &mut self.driver {
            Ok(driver) => match submit(driver.replica_mut()) {
                Ok(awaited) => self.handler.pending.begin(awaited),
                Err(refusal) => self.refuse(refusal),
            },
            Err(error) => self.handler.error(format_args!("{error}")),
        }
    }

    fn refuse(&self, refusal: Refusal) {
        match self.advice() {
            // A retry would not help.
            Some(advice) if refusal == Refusal::NotLeader(None) => self.handler.error(
                format_args!("this node does not lead, and knows of no leader: {advice}"),
            ),
            _ => self.handler.error(format_args!("{refusal}")),
        }
    }

    fn propose(&mut self, command: Command<'_>) {
        if self.driver.is_ok() && self.board.heap_free() < HEAP_RESERVE {
            return self.handler.error(format_args!(
                "no memory is free for it: try again after the next snapshot"
            ));
        }
        let payload = command.encode().unwrap_or_default();
        self.begin(|replica| {
            let proposed = replica.propose(payload);
            proposed
                .map(Awaited::Command)
                .map_err(|rejected| rejected.reason)
        });
    }

    fn change_voters(&mut self, id: u8, is_added: bool) {
        // The two logs have different entries at the same positions, which Raft cannot repair.
        if is_added && let Some(stranger) = self.find_stranger(|other| other == id) {
            let advice = Advice::TwoClusters(stranger);
            return self.handler.error(format_args!("{advice}"));
        }
        let id = NodeId::new(u64::from(id));
        if let Ok(driver) = &self.driver {
            let voters = &driver.replica().node().config().voters;
            if voters.contains(&id) == is_added {
                let is = if is_added { "already" } else { "not" };
                return self
                    .handler
                    .error(format_args!("node {id} is {is} a voter"));
            }
            if !is_added && voters.len() == 1 {
                return self.handler.error(format_args!(
                    "the last voter must stay: `add` another first"
                ));
            }
        }
        self.begin(|replica| {
            if is_added {
                return Ok(Awaited::Add(replica.add_member(id)?, id));
            }
            // `remove_member` does not let a leader remove itself.
            let next: ClusterConfig = replica.node().config().to_joint_consensus(&[], &[id]);
            replica.propose_config(next).map(Awaited::Remove)
        });
    }

    fn unseal(&mut self) {
        match &mut self.driver {
            Ok(driver) => {
                driver.replica_mut().unseal();
                self.handler.ok(format_args!("unsealed"));
            }
            Err(error) => self.handler.error(format_args!("{error}")),
        }
    }

    fn snapshot(&mut self) {
        match self.driver.as_mut().map(Driver::save_soon) {
            Err(error) => self.handler.error(format_args!("{error}")),
            Ok(true) => self.handler.pending.begin(Awaited::Snapshot),
            Ok(false) => self
                .handler
                .error(format_args!("nothing was applied since the last one")),
        }
    }
}
