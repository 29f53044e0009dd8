//! [`Event`]: a file operation of a node, as `shim.c` has recorded it.

use std::collections::BTreeMap;

/// The number of the directory that stands for the disk. Files and directories are numbered in the order of their creation.
pub(crate) const ROOT: usize = 0;

#[derive(Clone, Copy)]
pub(crate) struct Event<'a> {
    /// Number of bytes in the record before this event.
    pub(crate) place: u64,
    /// The file or directory that changes. Its next sync makes the change durable.
    pub(crate) target: usize,
    /// The name of the file that this is about, at that time.
    pub(crate) name: &'a str,
    pub(crate) change: Change<'a>,
}

#[derive(Clone, Copy)]
pub(crate) enum Change<'a> {
    Create { file: usize, is_directory: bool },
    Rename { file: usize, from: &'a str },
    Remove,
    Write { offset: usize, bytes: &'a [u8] },
    SetLen(usize),
    Sync,
}

impl Event<'_> {
    /// Returns a text such as "sync log-". Events that differ only in numbers have the same one.
    pub(crate) fn label(&self) -> String {
        let verb = match self.change {
            Change::Create { .. } => "create",
            Change::Rename { .. } => "rename to",
            Change::Remove => "remove",
            Change::Write { offset: 0, .. } => "begin",
            Change::Write { .. } => "write",
            Change::SetLen(_) => "resize",
            Change::Sync => "sync",
        };
        let name = self.name.split(|it: char| it.is_ascii_digit()).next();
        format!("{verb} {}", name.unwrap())
    }

    pub(crate) fn is_of_database(&self) -> bool {
        self.name.starts_with("state.")
    }
}

/// Reads a record. `root` is the inode of the directory that stands for the disk.
pub(crate) fn events(record: &[u8], root: u64) -> Vec<Event<'_>> {
    // The system uses the inode of a removed file again.
    let mut by_inode = BTreeMap::from([(root, ROOT)]);
    let mut by_name = BTreeMap::new();
    let mut names = vec!["disk"];
    let (mut events, mut rest) = (Vec::new(), record);
    while !rest.is_empty() {
        let place = (record.len() - rest.len()) as u64;
        let mut number = || u64::from_ne_bytes(rest.split_off(..8).unwrap().try_into().unwrap());
        let (kind, first, second, len) = (number(), number(), number(), number());
        let bytes = rest.split_off(..len as usize).unwrap();
        let text = || str::from_utf8(bytes).unwrap();
        let (target, offset) = (by_inode[&first], second as usize);
        let (name, change) = match kind as u8 {
            kind @ (b'F' | b'D') => {
                let (file, is_directory) = (names.len(), kind == b'D');
                names.push(text());
                by_inode.insert(second, file);
                by_name.insert((target, text()), file);
                (text(), Change::Create { file, is_directory })
            }
            b'R' => {
                assert_eq!(first, second, "a file has moved to another directory");
                let (from, to) = text().split_once('/').unwrap();
                let file = by_name.remove(&(target, from)).unwrap();
                by_name.insert((target, to), file);
                names[file] = to;
                (to, Change::Rename { file, from })
            }
            b'U' => (text(), Change::Remove),
            b'W' => (names[target], Change::Write { offset, bytes }),
            b'L' => (names[target], Change::SetLen(offset)),
            b'S' => (names[target], Change::Sync),
            kind => panic!("the record has an event of kind {kind}"),
        };
        events.push(Event {
            place,
            target,
            name,
            change,
        });
    }
    events
}
