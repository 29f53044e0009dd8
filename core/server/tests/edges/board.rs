//! A witness behind pseudo-terminals, which stand in for serial ports.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use raftbare_service::witness::{Engine, Reader};
use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

/// The device for a server. Its far end is served while this is open.
pub(crate) struct Port {
    pub(crate) path: String,
    pub(crate) file: File,
}

/// Opens a port. Every fifth reply has a wrong bit, and text comes in between.
pub(crate) fn port(board: Arc<Mutex<Engine>>, started: Instant) -> Port {
    let mut far = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap());
    grantpt(&far).and_then(|()| unlockpt(&far)).unwrap();
    let path = ptsname(&far, []).unwrap().into_string().unwrap();
    let file = open(&path, OFlags::RDWR | OFlags::NOCTTY, Mode::empty())
        .unwrap()
        .into();
    thread::spawn(move || {
        let (mut reader, mut byte, mut count) = (Reader::default(), [0], 0);
        while far.read_exact(&mut byte).is_ok() {
            let Some(frame) = reader.push(byte[0]) else {
                continue;
            };
            let now_ms = started.elapsed().as_millis() as u64;
            let mut reply = board.lock().unwrap().receive(frame, now_ms).reply;
            count += 1;
            if let (0, Some(place)) = (count % 5, usize::checked_rem(count, reply.len())) {
                reply[place] ^= 4;
                reply.extend(b"a board says hello\r\n");
            }
            let _ = far.write_all(&reply);
        }
    });
    Port { path, file }
}
