//! [`Image`]: the files that a power failure leaves.
//!
//! Everything that was synced is there. Each later change of a name is there or not, in any combination. Each sector has its
//! content of some moment since the last sync of its file, and so has the length. In the database, a sector can also be torn.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::path::Path;

use crate::record::{Change, Event, ROOT};

const SECTOR: usize = 512;

/// Returns a number below `end` that follows from `key`.
pub(crate) fn choose(key: impl Hash, end: usize) -> usize {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(key) as usize % end
}

#[derive(Default)]
pub(crate) struct Image<'a> {
    directories: BTreeMap<usize, BTreeMap<&'a str, usize>>,
    files: BTreeMap<usize, Vec<u8>>,
}

impl<'a> Image<'a> {
    /// Returns the files without a power failure.
    pub(crate) fn whole(events: &[Event<'a>]) -> Self {
        let mut image = Self::default();
        events.iter().for_each(|it| image.apply(it));
        image
    }

    /// Returns the files after a power failure that follows these events.
    pub(crate) fn after_failure(events: &[Event<'a>], seed: u64) -> Self {
        let mut unsynced = BTreeMap::<_, Vec<_>>::new();
        let mut image = Self::default();
        for event in events {
            let pending = unsynced.entry(event.target).or_default();
            pending.push(event);
            if matches!(event.change, Change::Sync) {
                pending.drain(..).for_each(|it| image.apply(it));
            }
        }
        for (target, pending) in unsynced {
            let fate = Fate::new((seed, target), pending.len());
            for (time, event) in pending.into_iter().enumerate() {
                image.apply_partly(event, time, &fate);
            }
        }
        image
    }

    fn apply(&mut self, event: &Event<'a>) {
        match event.change {
            Change::Create { file, is_directory } => {
                if is_directory {
                    self.directory(file);
                }
                self.directory(event.target).insert(event.name, file);
            }
            Change::Rename { file, from } => {
                self.directory(event.target).remove(from);
                self.directory(event.target).insert(event.name, file);
            }
            Change::Remove => drop(self.directory(event.target).remove(event.name)),
            Change::Write { offset, bytes } => self.write(event.target, offset, bytes),
            Change::SetLen(len) => self.set_len(event.target, len),
            Change::Sync => {}
        }
    }

    /// `time` is the place of the event among the unsynced ones of its target.
    fn apply_partly(&mut self, event: &Event<'a>, time: usize, fate: &Fate) {
        match event.change {
            Change::Write { offset, bytes } => {
                let end = offset + bytes.len();
                if time < fate.length_time {
                    self.write(event.target, end, &[]);
                }
                for sector in offset / SECTOR..end.div_ceil(SECTOR) {
                    let kept = fate.kept_bytes(sector, time, event.is_of_database());
                    let (from, to) = (offset.max(sector * SECTOR), end.min(sector * SECTOR + kept));
                    if from < to {
                        self.write(event.target, from, &bytes[from - offset..to - offset]);
                    }
                }
            }
            Change::SetLen(_) if time < fate.length_time => self.apply(event),
            Change::SetLen(_) => {}
            _ if choose((fate.key, time), 2) == 0 => self.apply(event),
            // It stays a directory, for a later rename.
            Change::Create { file, is_directory } if is_directory => drop(self.directory(file)),
            _ => {}
        }
    }

    fn directory(&mut self, directory: usize) -> &mut BTreeMap<&'a str, usize> {
        self.directories.entry(directory).or_default()
    }

    fn set_len(&mut self, file: usize, len: usize) {
        let content = self.files.entry(file).or_default();
        content.truncate(len);
        // Without optimization, this is much faster than `resize`.
        content.extend_from_slice(&vec![0; len - content.len()]);
    }

    fn write(&mut self, file: usize, offset: usize, bytes: &[u8]) {
        let end = offset + bytes.len();
        if self.content(file).len() < end {
            self.set_len(file, end);
        }
        self.files.entry(file).or_default()[offset..end].copy_from_slice(bytes);
    }

    fn content(&self, file: usize) -> &[u8] {
        self.files.get(&file).map_or(&[], Vec::as_slice)
    }

    /// Writes the image into an empty directory.
    pub(crate) fn save(&self, path: &Path) {
        self.save_as(ROOT, path);
    }

    fn save_as(&self, file: usize, path: &Path) {
        let Some(names) = self.directories.get(&file) else {
            if file != ROOT {
                fs::write(path, self.content(file)).unwrap();
            }
            return;
        };
        fs::create_dir_all(path).unwrap();
        for (name, &file) in names {
            self.save_as(file, &path.join(name));
        }
    }

    /// Panics unless a real directory has the same names and bytes.
    pub(crate) fn assert_equals(&self, path: &Path) {
        self.compare(ROOT, path);
    }

    fn compare(&self, file: usize, path: &Path) {
        if let Some(names) = self.directories.get(&file) {
            let count = fs::read_dir(path).unwrap().count();
            assert_eq!(names.len(), count, "{path:?} has other files: {names:?}");
            for (name, &file) in names {
                self.compare(file, &path.join(name));
            }
        } else {
            let is_equal = fs::read(path).unwrap() == self.content(file);
            assert!(is_equal, "the record lacks a change of {path:?}");
        }
    }
}

/// Decides which of the unsynced changes of one file have reached the disk.
struct Fate {
    key: (u64, usize),
    changes: usize,
    /// Most sectors have the changes before this one.
    usual_time: usize,
    /// The length is that before this change.
    length_time: usize,
    /// One of this number of blocks has another time than the usual one.
    rarity: usize,
    /// Number of neighboring sectors with the same time.
    block: usize,
}

impl Fate {
    fn new(key: (u64, usize), changes: usize) -> Self {
        let time = |of| [0, changes, choose((key, of), changes + 1)][choose((of, key), 3)];
        Self {
            key,
            changes,
            usual_time: time("sectors"),
            length_time: time("length"),
            rarity: [1, 8, 1_000, usize::MAX][choose((key, "rarity"), 4)],
            block: [1, 8][choose((key, "block"), 2)],
        }
    }

    /// Returns how many bytes at the beginning of a sector have the change of this time.
    fn kept_bytes(&self, sector: usize, time: usize, can_tear: bool) -> usize {
        let luck = choose((self.key, sector / self.block), usize::MAX);
        if !luck.is_multiple_of(self.rarity) {
            return if time < self.usual_time { SECTOR } else { 0 };
        }
        let luck = luck / self.rarity;
        match time < luck % (self.changes + 1) {
            true => SECTOR,
            false if can_tear && (luck >> 32).is_multiple_of(4) => (luck >> 40) % SECTOR,
            false => 0,
        }
    }
}
