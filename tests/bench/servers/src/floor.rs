//! The least that one replicated request costs on this machine: the same four network hops and three fsyncs, and no protocol.
//!
//! The client and each node are one thread with blocking calls. A node also has a disk thread, as every server must whose
//! heartbeats are to survive a hung disk. Nothing is batched, so there is only one client.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use crate::load::{Measured, Work};

/// The bytes of a request besides its value.
const HEADER: usize = 60;

/// Sends requests for this time.
pub(crate) fn measure(directory: &Path, work: Work, seconds: f64) -> io::Result<Measured> {
    let request = vec![1; HEADER + work.put.unwrap_or(0)];
    let node = |followers| -> io::Result<_> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let near = TcpStream::connect(listener.local_addr()?)?;
        let (far, len) = (listener.accept()?.0, request.len());
        near.set_nodelay(true)?;
        far.set_nodelay(true)?;
        let log = work.put.map(|_| Log::new(directory)).transpose()?;
        let disk = log.map(Disk::start);
        // The thread ends when its client hangs up. If it fails, the client's read fails, too.
        thread::spawn(move || serve(far, followers, disk.as_ref(), len));
        Ok(near)
    };
    let mut leader = node(vec![node(Vec::new())?, node(Vec::new())?])?;
    let (start, mut times) = (Instant::now(), Vec::new());
    while times.is_empty() || start.elapsed() < Duration::from_secs_f64(seconds) {
        let sent = Instant::now();
        leader.write_all(&request)?;
        leader.read_exact(&mut [0])?;
        times.push(sent.elapsed());
    }
    Ok(Measured::new(times, start.elapsed(), f64::NAN))
}

/// Responds to each request when this node and its first follower have stored it.
fn serve(
    mut client: TcpStream,
    mut followers: Vec<TcpStream>,
    disk: Option<&Disk>,
    len: usize,
) -> io::Result<()> {
    let (mut request, wait) = (vec![0; len], |it: &mut TcpStream| it.read_exact(&mut [0]));
    loop {
        client.read_exact(&mut request)?;
        followers
            .iter_mut()
            .try_for_each(|it| it.write_all(&request))?;
        disk.iter().try_for_each(|it| it.store(&request))?;
        followers.iter_mut().take(1).try_for_each(wait)?;
        client.write_all(&[0])?;
        followers.iter_mut().skip(1).try_for_each(wait)?;
    }
}

/// A handle to a disk thread, which ends when the handle is dropped.
struct Disk {
    requests: Sender<Vec<u8>>,
    results: Receiver<io::Result<()>>,
}

impl Disk {
    fn start(mut log: Log) -> Self {
        let (requests, queue) = channel::<Vec<u8>>();
        let (report, results) = channel();
        thread::spawn(move || queue.iter().try_for_each(|it| report.send(log.append(&it))));
        Self { requests, results }
    }

    /// Returns when the disk thread has synced the request.
    fn store(&self, request: &[u8]) -> io::Result<()> {
        self.requests
            .send(request.to_vec())
            .map_err(io::Error::other)?;
        self.results.recv().map_err(io::Error::other)?
    }
}

/// A preallocated file that is overwritten in a circle.
struct Log {
    file: File,
    end: usize,
}

impl Log {
    const LEN: usize = 16 << 20;
    const PAGE: usize = 4 << 10;

    fn new(directory: &Path) -> io::Result<Self> {
        let mut file = tempfile::tempfile_in(directory)?;
        // One large write would create large folios, in which small writes are slower.
        (0..Self::LEN / Self::PAGE).try_for_each(|_| file.write_all(&[0; Self::PAGE]))?;
        file.sync_all()?;
        Ok(Self {
            file,
            end: Self::LEN,
        })
    }

    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.end + bytes.len() > Self::LEN {
            self.file.rewind()?;
            self.end = 0;
        }
        self.end += bytes.len();
        self.file.write_all(bytes)?;
        self.file.sync_data()
    }
}
