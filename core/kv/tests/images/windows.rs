//! The images that a power failure can leave between two syncs.

use raftbare_sim::random::Random;

use crate::disk::{Content, Event};

const SECTOR: usize = 512;

/// The moments between two syncs, with what was promised at each.
pub(crate) struct Window {
    /// Everything that was synced before.
    base: Content,
    /// Older changes of files and names that were not synced either.
    before: Vec<Event>,
    /// The changes since the last sync.
    changes: Vec<Event>,
    /// Before each change, and at the end: the content that must be there at least.
    promised: Vec<Option<usize>>,
}

pub(crate) fn windows(events: &[Event]) -> Vec<Window> {
    let mut base = Content::default();
    let mut windows = Vec::new();
    let (mut before, mut changes, mut promised) = (Vec::new(), Vec::new(), Vec::new());
    let mut last = None;
    for event in events {
        let is_synced = |it: &Event| match event {
            Event::Sync(file) => it.file() == Some(*file),
            _ => it.is_of_directory(),
        };
        match event {
            Event::Acknowledged(content) => last = Some(*content),
            Event::Sync(_) | Event::SyncDirectory => {
                promised.push(last);
                windows.push(Window {
                    base: base.clone(),
                    before: before.clone(),
                    changes: changes.clone(),
                    promised: std::mem::take(&mut promised),
                });
                before.append(&mut changes);
                for synced in before.extract_if(.., |it| is_synced(it)) {
                    base.apply(&synced);
                }
            }
            _ => {
                promised.push(last);
                changes.push(event.clone());
            }
        }
    }
    windows
}

impl Window {
    /// How many images cut here are whole prefixes, or end in a torn write.
    pub(crate) fn prefixes(&self) -> usize {
        self.changes.iter().map(parts).sum::<usize>() + 1
    }

    /// The image of this number: a prefix, as long as there are some, then random sectors. Returns what is promised.
    pub(crate) fn image(&self, number: usize) -> (Content, Option<usize>) {
        let mut image = self.base.clone();
        if number < self.prefixes() {
            self.before.iter().for_each(|it| image.apply(it));
            return self.prefix(image, number);
        }
        let mut random = Random::new(number as u64);
        let end = random.below(self.changes.len() as u64 + 1) as usize;
        // Dense, half, or sparse.
        let share = [1, 8, 15][random.below(3) as usize];
        let mut has_names = true;
        for change in self.before.iter().chain(&self.changes[..end]) {
            // Names are the filesystem's: they come with its journal, in order.
            has_names &= !change.is_of_directory() || random.below(16) < share;
            match change {
                Event::Write(..) => apply(&mut image, change, |_| random.below(16) < share),
                _ if has_names => image.apply(change),
                _ => {}
            }
        }
        (image, self.promised[end])
    }

    fn prefix(&self, mut image: Content, number: usize) -> (Content, Option<usize>) {
        let mut left = number;
        for (change, promised) in self.changes.iter().zip(&self.promised) {
            if left < parts(change) {
                apply(&mut image, change, |sector| sector < left);
                return (image, *promised);
            }
            left -= parts(change);
            image.apply(change);
        }
        (image, *self.promised.last().unwrap())
    }
}

/// In how many ways a change can be torn, not to have happened among them.
fn parts(change: &Event) -> usize {
    match change {
        Event::Write(_, _, data) => data.len().div_ceil(SECTOR).max(1),
        _ => 1,
    }
}

/// Writes only some sectors. Other changes happen as a whole, or not at all.
fn apply(image: &mut Content, change: &Event, mut takes: impl FnMut(usize) -> bool) {
    let Event::Write(file, offset, data) = change else {
        return;
    };
    // The disk knows only whole sectors, which begin at multiples of their length.
    let mut start = 0;
    let mut sector = 0;
    while start < data.len() {
        let place = usize::try_from(*offset).unwrap() + start;
        let end = (start + SECTOR - place % SECTOR).min(data.len());
        if takes(sector) {
            image.write(*file, place as u64, &data[start..end]);
        }
        (start, sector) = (end, sector + 1);
    }
}
