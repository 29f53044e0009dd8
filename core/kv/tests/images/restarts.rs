//! A process ends at an fsync, the next one reads the page cache and acknowledges its content, and then the power fails.

use crate::disk::{Content, Disk, Event};
use crate::work::{self, Promise, Recording, open};

/// The page cache, and the disk below it.
#[derive(Clone, Default)]
struct Machine {
    cache: Content,
    disk: Content,
    dirty: Vec<Event>,
}

impl Machine {
    fn apply(&mut self, event: &Event) {
        self.cache.apply(event);
        if event.is_of_directory() || event.file().is_some() {
            self.dirty.push(event.clone());
        }
        if let Event::Name(_, file) = event {
            self.cache.write(*file, 0, &[]);
            self.disk.write(*file, 0, &[]);
        }
        let is_synced = |it: &mut Event| match event {
            Event::Sync(file) => it.file() == Some(*file),
            Event::SyncDirectory => it.is_of_directory(),
            _ => false,
        };
        for synced in self.dirty.extract_if(.., is_synced) {
            self.disk.apply(&synced);
        }
    }

    /// Opens the store, and returns whether a power failure leaves the content that was read.
    fn keeps_what_it_reads(mut self, work: &Recording) -> bool {
        let cache = Disk::from(self.cache.clone());
        let (store, stored) = open(&cache, work.id).unwrap();
        let read = Promise::of(&*store, &stored).unwrap();
        cache.take_events().iter().for_each(|it| self.apply(it));
        let (store, stored) = open(&self.disk.into(), work.id).unwrap();
        read == Promise::of(&*store, &stored).unwrap()
    }
}

/// Ends the process at each fsync. `end` does to the machine what this end does.
fn expect_no_loss(work: &Recording, end: impl Fn(&mut Machine)) {
    let (mut machine, mut has_store) = (Machine::default(), false);
    for (at, event) in work.events.iter().enumerate() {
        has_store |= matches!(event, Event::Acknowledged(_));
        if has_store && matches!(event, Event::Sync(_) | Event::SyncDirectory) {
            let mut ended = machine.clone();
            end(&mut ended);
            assert!(ended.keeps_what_it_reads(work), "event {at}");
        }
        machine.apply(event);
    }
}

#[test]
fn a_kill_before_an_fsync_loses_nothing_that_the_next_start_reads() {
    expect_no_loss(&work::alone(300), |_| ());
    expect_no_loss(&work::following(150), |_| ());
}

#[test]
fn a_failed_fsync_loses_nothing_that_the_next_start_reads() {
    // The system marks the pages as clean, and keeps them in its cache.
    let fail = |machine: &mut Machine| machine.dirty.retain(Event::is_of_directory);
    expect_no_loss(&work::alone(300), fail);
    expect_no_loss(&work::following(150), fail);
}
