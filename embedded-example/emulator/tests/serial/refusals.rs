//! Wrong devices and wrong boards, with mocks of their consoles.

use rustix::{
    fs::{Mode, OFlags, open},
    pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt},
};
use std::{
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        mpsc::{self, Receiver},
    },
    thread,
};

use crate::process::{Process, scripts};

const HELP: &str = "ok put KEY VALUE | status | help";
const EMPTY: &str = "follower term 0 last 0/0 start power up 3600000 ms";
const HAS_DATA: &str = "follower term 2 applied 9 last 2/9 start power up 5 ms";

/// A console with fixed responses. Its flash fails at `format yes`, unless its status is [`EMPTY`].
struct Mock {
    path: PathBuf,
    device: File,
    status: Arc<Mutex<String>>,
    requests: Receiver<String>,
}

impl Mock {
    fn new(status: &str, help: &'static str) -> Self {
        let master = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap());
        grantpt(&master).unwrap();
        unlockpt(&master).unwrap();
        let path = PathBuf::from(ptsname(&master, []).unwrap().into_string().unwrap());
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let device = open(&path, flags, Mode::empty()).unwrap().into();
        let (sender, requests) = mpsc::channel();
        let status = Arc::new(Mutex::new(status.to_owned()));
        let shared = status.clone();
        thread::spawn(move || {
            for line in BufReader::new(&master).lines().map_while(Result::ok) {
                let request = line.rsplit('\x15').next().unwrap();
                let _ = sender.send(request.to_owned());
                let status = shared.lock().unwrap().clone();
                let response = match request {
                    "status" => &status,
                    "help" => help,
                    "echo on" => "ok echo on",
                    "format yes" if status.ends_with(EMPTY) => {
                        "ok formatting\r\n* node 1 starts in term 0"
                    }
                    "format yes" => {
                        "ok formatting\r\n* node 1 has no store: the flash reports Other"
                    }
                    _ => "error no such command",
                };
                if !response.is_empty() {
                    let _ = write!(&master, "{response}\r\n");
                }
            }
        });
        Self {
            path,
            device,
            status,
            requests,
        }
    }

    fn node(id: u8) -> Self {
        Self::new(&format!("ok node {id} {HAS_DATA}"), HELP)
    }

    fn assert_unchanged(&self) {
        for request in self.requests.try_iter() {
            assert!(
                ["status", "help", "echo on"].contains(&&*request),
                "{request}"
            );
        }
    }
}

fn start(devices: [&Path; 3]) -> Process {
    Process::self_test(devices, &scripts(), "/dev/null".as_ref())
}

/// Runs the self-test on nodes 1 and 2 and this device, without input.
#[track_caller]
fn refuses(device: &Path, message: &str) {
    let [one, two] = [1, 2].map(Mock::node);
    start([&one.path, &two.path, device]).ends(1, &[device.to_str().unwrap(), message]);
    one.assert_unchanged();
    two.assert_unchanged();
}

#[test]
fn a_path_must_be_a_serial_device() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("pico.uf2");
    refuses(&file, "no such device: plug the board in");
    fs::write(&file, "image").unwrap();
    for path in [&file, dir.path(), "/dev/null".as_ref()] {
        refuses(path, "not a serial device");
    }
    assert_eq!(fs::read(file).unwrap(), b"image");
}

#[test]
fn two_names_of_one_device_are_refused() {
    let (dir, [one, two]) = (tempfile::tempdir().unwrap(), [1, 2].map(Mock::node));
    let alias = dir.path().join("alias");
    symlink(&one.path, &alias).unwrap();
    start([&one.path, &two.path, &alias]).ends(1, &["are the same device"]);
}

#[test]
fn a_device_in_use_gets_no_request() {
    let board = Mock::node(3);
    board.device.lock().unwrap();
    refuses(&board.path, "another process uses it");
    assert_eq!(board.requests.try_iter().count(), 0);
}

#[test]
fn wrong_node_ids_and_wrong_firmware_are_named() {
    let help = "ok status | format yes | echo on|off | help";
    let cases = [
        (Mock::node(2), "are both node 2: set the node ID pins"),
        (Mock::node(4), "is node 4: set the node ID pins"),
        (
            Mock::new("ok witness free records 0", help),
            "it is a witness",
        ),
        (
            Mock::new("ok leader applied 4", help),
            "it runs a `Service`",
        ),
        (
            Mock::new("\x07NameError", ""),
            "it prints `NameError`, but no status",
        ),
        (Mock::new("", ""), "it is silent"),
    ];
    thread::scope(|scope| {
        for (board, message) in cases {
            scope.spawn(move || {
                refuses(&board.path, message);
                board.assert_unchanged();
            });
        }
    });
}

#[test]
fn only_yes_erases() {
    let boards = [
        Mock::node(1),
        Mock::new(
            "ok node 2 stopped term 2 last 2/9 start power up 5 ms",
            HELP,
        ),
        Mock::new(
            "ok node 3 start power up 5 ms: this store has another layout",
            HELP,
        ),
    ];
    let answer = |input| {
        let mut test = start(boards.each_ref().map(|board| &*board.path));
        test.say(input);
        test
    };
    for input in ["", "y", "no\nyes", "quit\nyes", "yes?"] {
        answer(input).ends(
            1,
            &[
                "HOLDS DATA",
                "its store has failed",
                "another layout",
                "nothing was erased",
            ],
        );
        boards.iter().for_each(Mock::assert_unchanged);
    }
    answer(" Yes\r").ends(
        1,
        &[
            "FAILED   1-",
            "node 1 cannot create a store: the flash reports",
            "not run  2-",
        ],
    );
}

#[test]
fn a_partial_line_from_the_echo_is_not_executed() {
    let board = Mock::node(3);
    write!(&board.device, "put colour ").unwrap();
    refuses(&board.path, "nothing was erased");
    board.assert_unchanged();
}

/// The device stays while the board is silent, as that of a serial adapter does.
#[test]
fn a_board_must_boot_cleanly_after_a_power_cut() {
    let dir = tempfile::tempdir().unwrap();
    let scripts = [dir.path().join("cycle.txt")];
    fs::write(&scripts[0], "nodes 3\ncycle 3").unwrap();
    let cycle = |status, code, message| {
        let boards = [1, 2, 3].map(|id| Mock::new(&format!("ok node {id} {EMPTY}"), HELP));
        let paths = boards.each_ref().map(|board| &*board.path);
        let mut test = Process::self_test(paths, &scripts, "/dev/null".as_ref());
        test.say("yes");
        for (prompt, status) in [
            ("Unplug", String::new()),
            ("Plug in", format!("ok node 3 {status}")),
        ] {
            test.expect(prompt);
            *boards[2].status.lock().unwrap() = status;
            test.say("");
        }
        test.ends(code, &[message]);
    };
    thread::scope(|scope| {
        scope.spawn(|| cycle(HAS_DATA, 0, "passed   cycle"));
        scope.spawn(|| cycle(EMPTY, 1, "node 3 kept running"));
        scope.spawn(|| cycle("start watchdog up 5 ms", 1, "unexpectedly, after watchdog"));
        scope.spawn(|| cycle("up 5 ms: the store is damaged", 1, "cannot use its store"));
    });
}
