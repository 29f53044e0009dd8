//! Two servers and a board, with devices that block. A call stays blocked until the test releases it, so anything that
//! depends on that call never completes.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use raftbare_kit::{Processes, wait};
use raftbare_service::witness::{Engine, Reader};
use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use serde_json::{Value, json};

use crate::KV;
use crate::harness::{Nodes, SAFE};

struct Site {
    nodes: Nodes,
    /// The board serves its ports while these are open.
    _ports: [File; 2],
}

impl Site {
    /// Only the port of server 1 passes for hardware.
    fn start() -> Self {
        let mut nodes = Nodes::stopped(2);
        let shim = nodes.dir().join("shim.so");
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/process/stuck_devices.c");
        let mut cc = Command::new("cc");
        cc.args(["-shared", "-fPIC", "-o"]).args([&shim, &source]);
        assert!(cc.arg("-ldl").status().unwrap().success());
        let mut board = Engine::restart(None);
        board.store_ms = Some(1);
        let (board, started) = (Arc::new(Mutex::new(board)), Instant::now());
        let _ports = [1, 2].map(|id| {
            let (path, port) = connect(board.clone(), started);
            let gates = nodes.dir().join(format!("gates-{id}"));
            fs::create_dir(&gates).unwrap();
            let mut command = nodes.serve(KV, id);
            command.arg(format!("--witness=3={path}")).env("PORT", path);
            command.env("LD_PRELOAD", &shim).env("GATES", gates);
            if id == 1 {
                command.env("HARDWARE", "1");
            }
            Processes::start(&mut nodes, id, &mut command);
            port
        });
        nodes.until(1, &["status"], SAFE);
        Self { nodes, _ports }
    }

    fn gate(&self, id: u64, name: &str) -> PathBuf {
        self.nodes.dir().join(format!("gates-{id}/{name}"))
    }

    fn block(&self, id: u64, call: &str) {
        fs::write(self.gate(id, call), "").unwrap();
    }

    fn release(&self, id: u64, call: &str) {
        fs::remove_file(self.gate(id, call)).unwrap();
    }

    /// Waits until both servers are stuck in this call, then writes and reads.
    fn serve_during(&self, call: &str) {
        for id in [1, 2] {
            let mark = self.gate(id, &format!("in-{call}"));
            wait::blocking(call, || mark.exists().then_some(()));
        }
        self.nodes.run(&["put", "stuck", call]);
        assert_eq!(self.nodes.run(&["get", "stuck"]), call);
    }
}

/// Opens a pseudo-terminal with the board at its far end.
fn connect(board: Arc<Mutex<Engine>>, started: Instant) -> (String, File) {
    let flags = OpenptFlags::RDWR | OpenptFlags::NOCTTY | OpenptFlags::CLOEXEC;
    let mut far = File::from(openpt(flags).unwrap());
    grantpt(&far).and_then(|()| unlockpt(&far)).unwrap();
    let path = ptsname(&far, []).unwrap().into_string().unwrap();
    let near = open(&path, OFlags::from(flags), Mode::empty()).unwrap();
    thread::spawn(move || {
        let (mut reader, mut byte) = (Reader::default(), [0]);
        while far.read_exact(&mut byte).is_ok() {
            if let Some(frame) = reader.push(byte[0]) {
                let now_ms = started.elapsed().as_millis() as u64;
                let reply = board.lock().unwrap().receive(frame, now_ms).reply;
                let _ = far.write_all(&reply);
            }
        }
    });
    (path, near.into())
}

/// Both ports are stuck at once. So the witness cannot help, and each write needs both the leader and the follower.
#[test]
fn a_stuck_port_at_the_leader_and_at_the_follower_delays_no_write() {
    let mut site = Site::start();
    for id in [1, 2] {
        for call in ["write", "close", "open"] {
            site.block(id, call);
        }
    }
    site.serve_during("write");
    site.nodes.until(
        1,
        &["status"],
        "node 1 or 2 would stop the service (node 3 is unavailable)",
    );
    for id in [1, 2] {
        site.nodes[id].wait_for_log("the device is stuck");
        assert!(!site.gate(id, "in-open").exists());
        site.release(id, "write");
    }
    for call in ["close", "open"] {
        site.serve_during(call);
        (1..=2).for_each(|id| site.release(id, call));
    }
    site.nodes.until(1, &["status"], SAFE);
    let uses = |id| ["in-exclusive-use", "in-shared-use"].map(|it| site.gate(id, it).exists());
    assert_eq!([1, 2].map(uses), [[true, false], [false, true]]);
}

#[test]
fn a_restart_script_waits_for_a_server_that_lacks_writes() {
    let site = Site::start();
    let nodes = &site.nodes;
    nodes.transfer(1);
    site.block(2, "sync");
    nodes.run(&["put", "color", "red"]);
    let expected = "node 1 or 3 would stop the service (node 2 lacks committed entries";
    nodes.until(1, &["status"], expected);
    wait::blocking("the follower knows that, too", || {
        let (_, text) = nodes.admin(2, &["status", "--json"]);
        let status = &serde_json::from_str::<Value>(&text).ok()?["members"][1]["status"];
        (status["fault_tolerance"]["critical_members"] == json!([1, 3])).then_some(())
    });
    nodes.expect(1, &["wait", "--timeout", "4"], 1, "stop no member");
    site.release(2, "sync");
    nodes.expect(1, &["wait", "--timeout", "60"], 0, SAFE);
}
