//! Asynchronous disks in a script: they write and report when the script says so.

use alloc::format;
use alloc::vec::Vec;

use raftbare::NodeId;

use super::event::Event;
use super::world::{World, refuse};
use crate::integration::Integration;
use crate::violation::{Verdict, Violation};
use crate::write::{Report, Write};

impl World {
    /// The disk of a node makes `count` of the pending writes, without reporting them.
    pub(super) fn write(&mut self, id: NodeId, count: usize) -> Verdict {
        self.require_async_storage(id)?;
        let mut completed = Vec::new();
        let verdict = self.write_some(id, count, &mut completed);
        self.events.push(Event::Wrote(id, completed));
        verdict?;
        self.after_input(id)
    }

    fn write_some(&mut self, id: NodeId, count: usize, completed: &mut Vec<Write>) -> Verdict {
        let violation = |what| Violation {
            property: "What is written fits",
            detail: format!("{id}: {what}"),
        };
        for _ in 0..count {
            let Some(write) = self.server(id)?.write_next().map_err(violation)? else {
                break;
            };
            completed.push(write);
            if let Some(server) = self.servers.get(&id) {
                self.checker.check_disk(id, &server.durable())?;
            }
        }
        Ok(())
    }

    /// Delivers this report to a node, or else the reports of its latest writes.
    pub(super) fn report(&mut self, id: NodeId, report: Option<Report>) -> Verdict {
        self.require_async_storage(id)?;
        let server = self.server(id)?;
        let reports: Vec<_> = match report {
            Some(report) => [report].into(),
            None => server.newest_reports().collect(),
        };
        reports.iter().for_each(|&report| server.report(report));
        self.events.push(Event::Reported(id, reports));
        self.after_input(id)
    }

    fn require_async_storage(&mut self, id: NodeId) -> Verdict {
        self.node(id)?;
        if self.server(id)?.has_async_storage() {
            Ok(())
        } else {
            refuse(format!("node {id} has no asynchronous storage"))
        }
    }
}
