//! Crashes of a server with an asynchronous disk, which lose some of the pending writes; and disks that lose stored
//! data.

use super::Server;
use crate::write::Write;

impl Server {
    /// Crashes after `count` of the pending writes. If the next one is an append, `torn_after` of its entries are stored as
    /// well.
    pub fn crash_within_writes(&mut self, count: usize, torn_after: Option<usize>) {
        for _ in 0..count {
            let Some(write) = self.writes.queue.pop_front() else {
                break;
            };
            // A write that does not match the stored data is dropped, as on a failed disk.
            let _ = write.make(&mut self.disk);
        }
        if let Some(keep) = torn_after {
            let _ = self.tear_write(keep);
        }
        self.crash();
    }

    /// Returns all points at which [a crash](Self::crash_within_writes) can interrupt the pending writes.
    pub fn crash_points(&self) -> impl Iterator<Item = (usize, Option<usize>)> {
        let entry_count = |write: Option<&Write>| match write {
            Some(Write::Append(entries, _)) => entries.len(),
            _ => 0,
        };
        let queue = &self.writes.queue;
        (0..=queue.len()).flat_map(move |count| {
            let torn_lengths = (0..entry_count(queue.get(count))).map(Some);
            [None]
                .into_iter()
                .chain(torn_lengths)
                .map(move |part| (count, part))
        })
    }

    /// This server with a disk that has lost all but the first `len` entries.
    #[must_use]
    pub fn forgetting(&self, len: usize) -> Self {
        let mut server = self.clone();
        let disk = &mut server.disk;
        disk.entries.truncate(len);
        disk.commands
            .truncate_after(disk.entries.last_position().index);
        server
    }

    /// Tears the oldest pending write, an append: only its first `keep` entries are stored.
    ///
    /// # Errors
    ///
    /// If that write is not an append, or does not match the stored data.
    pub fn tear_write(&mut self, keep: usize) -> Result<(), &'static str> {
        let Some(Write::Append(entries, commands)) = self.writes.queue.front() else {
            return Err("the write that waits first is not an append");
        };
        let mut entries = entries.clone();
        let commands = commands.clone();
        entries.truncate(keep);
        Write::Append(entries, commands).make(&mut self.disk)
    }
}
