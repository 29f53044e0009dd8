//! Long-lasting faults: slow disks, and servers in a reset loop.

use raftbare::NodeId;

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::Integration;

impl<I: Integration> Simulation<I> {
    /// For some time, this server has a slow disk, or fails again after each restart.
    pub(super) fn begin_long_fault(&mut self, id: NodeId) -> Verdict {
        let until = self.now + self.random.between(1_000_000, 60_000_000);
        let has_slow_disk = self.random.chance(500);
        let machine = &mut self.machines[Self::index_of(id)];
        if has_slow_disk {
            machine.slow_disk_until = until;
            return Ok(());
        }
        machine.resets_until = until;
        self.crash_server(id)
    }

    /// Returns how long the disk needs for a step that normally takes `time_us`.
    pub(super) fn disk_time(&mut self, id: NodeId, time_us: u64) -> u64 {
        if self.machines[Self::index_of(id)].slow_disk_until > self.now {
            self.random.between(50_000, 400_000)
        } else {
            time_us
        }
    }

    /// A server has restarted. While it is in a reset loop, it will fail again.
    pub(super) fn schedule_next_reset(&mut self, id: NodeId) {
        let machine = &self.machines[Self::index_of(id)];
        let crashes = machine.crashes;
        if machine.resets_until > self.now {
            let delay = self.random.between(500_000, 3_000_000);
            let server = id;
            self.schedule(delay, Event::Reset { server, crashes });
        }
    }

    /// A server in a reset loop fails, unless it has failed since this was scheduled, or the loop has ended.
    pub(super) fn reset(&mut self, id: NodeId, crashes: u64) -> Verdict {
        let machine = &self.machines[Self::index_of(id)];
        if machine.crashes == crashes && machine.resets_until > self.now {
            self.crash_server(id)
        } else {
            Ok(())
        }
    }
}
