//! [`Disk`]: files in memory that keep a journal.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::{Arc, Mutex};

use raftbare_server::internal::store::{Directory, StoreFile};

/// A change on the disk, or an acknowledgement. Files have numbers, and names in the directory.
#[derive(Debug, Clone)]
pub(crate) enum Event {
    Name(String, usize),
    Rename(String, String),
    Remove(String),
    SyncDirectory,
    Write(usize, u64, Vec<u8>),
    Sync(usize),
    /// The store has acknowledged a write. From here on, a power failure must leave at least the content with this index in
    /// the workload's list of contents.
    Acknowledged(usize),
}

impl Event {
    /// Returns whether this changes which files there are.
    pub(crate) fn is_of_directory(&self) -> bool {
        matches!(self, Self::Name(..) | Self::Rename(..) | Self::Remove(_))
    }

    /// Returns the file that this changes.
    pub(crate) fn file(&self) -> Option<usize> {
        match self {
            Self::Write(file, ..) => Some(*file),
            _ => None,
        }
    }
}

/// The files of a disk. Copies share those that are equal.
#[derive(Debug, Clone, Default)]
pub(crate) struct Content {
    names: BTreeMap<String, usize>,
    files: Vec<Arc<Vec<u8>>>,
}

impl Content {
    pub(crate) fn apply(&mut self, event: &Event) {
        match event {
            Event::Name(name, file) => drop(self.names.insert(name.clone(), *file)),
            Event::Rename(from, to) => {
                let file = self.names.remove(from);
                file.map(|file| self.names.insert(to.clone(), file));
            }
            Event::Remove(name) => drop(self.names.remove(name)),
            Event::Write(file, offset, data) => self.write(*file, *offset, data),
            Event::SyncDirectory | Event::Sync(_) | Event::Acknowledged(_) => {}
        }
    }

    /// Writes to a file, and fills a gap before it with zeros.
    pub(crate) fn write(&mut self, file: usize, offset: u64, data: &[u8]) {
        let file = self.file(file);
        let start = usize::try_from(offset).unwrap();
        let end = start + data.len();
        file.resize(file.len().max(end), 0);
        file[start..end].copy_from_slice(data);
    }

    fn file(&mut self, file: usize) -> &mut Vec<u8> {
        let len = self.files.len().max(file + 1);
        self.files.resize_with(len, Arc::default);
        Arc::make_mut(&mut self.files[file])
    }
}

/// A directory that keeps a journal.
#[derive(Debug, Clone, Default)]
pub(crate) struct Disk(Arc<Mutex<(Content, Vec<Event>)>>);

impl From<Content> for Disk {
    fn from(content: Content) -> Self {
        Self(Arc::new(Mutex::new((content, Vec::new()))))
    }
}

impl Disk {
    pub(crate) fn note(&self, event: Event) {
        let (content, events) = &mut *self.0.lock().unwrap();
        content.apply(&event);
        events.push(event);
    }

    pub(crate) fn take_events(&self) -> Vec<Event> {
        std::mem::take(&mut self.0.lock().unwrap().1)
    }

    pub(crate) fn has_files(&self) -> bool {
        !self.0.lock().unwrap().0.names.is_empty()
    }

    fn find(&self, name: &str) -> io::Result<DiskFile> {
        let number = self.0.lock().unwrap().0.names.get(name).copied();
        let (disk, number) = (self.clone(), number.ok_or(ErrorKind::NotFound)?);
        Ok(DiskFile { disk, number })
    }

    fn make(&self, name: &str) -> DiskFile {
        let number = {
            let content = &mut self.0.lock().unwrap().0;
            content.files.push(Arc::default());
            content.files.len() - 1
        };
        self.note(Event::Name(name.to_owned(), number));
        let disk = self.clone();
        DiskFile { disk, number }
    }
}

impl Directory for Disk {
    fn names(&self) -> io::Result<Vec<String>> {
        Ok(self.0.lock().unwrap().0.names.keys().cloned().collect())
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        Ok(Box::new(self.find(name)?))
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn StoreFile>> {
        Ok(Box::new(self.make(name)))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.find(from)?;
        self.note(Event::Rename(from.to_owned(), to.to_owned()));
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.find(name)?;
        self.note(Event::Remove(name.to_owned()));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        self.note(Event::SyncDirectory);
        Ok(())
    }
}

/// An open file.
#[derive(Debug)]
pub(crate) struct DiskFile {
    disk: Disk,
    number: usize,
}

impl StoreFile for DiskFile {
    fn size(&mut self) -> io::Result<u64> {
        Ok(self.disk.0.lock().unwrap().0.file(self.number).len() as u64)
    }

    fn read(&mut self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let offset = usize::try_from(offset).unwrap();
        let file = self.disk.0.lock().unwrap().0.files[self.number].clone();
        let bytes = file.get(offset..offset + out.len());
        out.copy_from_slice(bytes.ok_or(ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write(&mut self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let write = Event::Write(self.number, offset, bytes.to_vec());
        self.disk.note(write);
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.disk.note(Event::Sync(self.number));
        Ok(())
    }
}
