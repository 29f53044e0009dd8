//! The firmware in QEMU. These tests act as the user who pulls the cables.

use rustix::fs::{Mode, OFlags, open};
use std::{
    env,
    fs::{self, File, Permissions},
    io::{BufRead, BufReader, Read, Write},
    os::unix::{fs::PermissionsExt, net::UnixStream},
    path::{Path, PathBuf},
};
use tempfile::TempDir;

use crate::process::{Process, emulator, scripts};

/// Starts QEMU with a monitor for node 2, which can reset the machine. Its directory is the first in `PATH`.
const QEMU: &str = r#"#!/bin/sh
case "$*" in */2.flash*) set -- "$@" -monitor "unix:${PATH%%:*}/monitor,server=on,wait=off" ;; esac
PATH=${PATH#*:}
exec qemu-system-arm "$@"
"#;

fn emulate(dir: &Path, option: &str, value: &Path) -> Process {
    let wrapper = dir.join("qemu-system-arm");
    fs::write(&wrapper, QEMU).unwrap();
    fs::set_permissions(wrapper, Permissions::from_mode(0o755)).unwrap();
    let mut command = emulator();
    command.arg(env::var_os("RAFTBARE_QEMU_ELF").expect("the path of qemu-mps2.elf"));
    command.arg(option).arg(value);
    command.env(
        "PATH",
        format!("{}:{}", dir.display(), env::var("PATH").unwrap()),
    );
    Process::start(command)
}

fn reset_node_2(dir: &Path) {
    let mut monitor = UnixStream::connect(dir.join("monitor")).unwrap();
    monitor.write_all(b"system_reset\n").unwrap();
    // The second prompt, `(qemu)`, follows the reset.
    BufReader::new(monitor)
        .bytes()
        .map_while(Result::ok)
        .filter(|&byte| byte == b')')
        .nth(1);
}

fn script(dir: &Path, commands: &str) -> PathBuf {
    let path = dir.join("own.txt");
    fs::write(
        &path,
        format!("nodes 3\n2 format\n3 format\n1 format 1 2 3\nput k 1\n{commands}\n"),
    )
    .unwrap();
    path
}

/// Three emulated boards, and a self-test that waits for its confirmation.
struct Bench {
    test: Process,
    boards: Process,
    dir: TempDir,
}

impl Bench {
    fn new(scripts: impl FnOnce(&Path) -> Vec<PathBuf>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut boards = emulate(dir.path(), "--devices", dir.path());
        boards.expect("ok kill");
        // Not in the order of the node IDs, and none of these names survives a power cut.
        let [a, b, c, log] = ["tty2", "tty0", "tty1", "log"].map(|name| dir.path().join(name));
        let mut test = Process::self_test([&a, &b, &c], &scripts(dir.path()), &log);
        test.expect("no store yet");
        test.expect("Type `yes`");
        Self { test, boards, dir }
    }

    fn confirmed(commands: &str) -> Self {
        let mut bench = Self::new(|dir| vec![script(dir, commands)]);
        bench.test.say("yes");
        bench
    }

    fn act(&mut self, command: &str) {
        self.boards.say(command);
        self.boards.find(|line| line == "ok").unwrap();
    }

    /// Waits for a prompt that contains `text`. On a busy machine, the self-test may first ask to check a cable again.
    #[track_caller]
    fn prompt(&mut self, text: &str) {
        for _ in 0..5 {
            if self
                .test
                .find(|line| line.starts_with(">>>"))
                .expect(text)
                .contains(text)
            {
                return;
            }
            self.test.say("");
        }
        panic!("no prompt has `{text}`");
    }

    #[track_caller]
    fn on(&mut self, prompt: &str, commands: &[&str], input: &str) {
        self.prompt(prompt);
        for command in commands {
            self.act(command);
        }
        self.test.say(input);
    }

    /// Follows all instructions, until the self-test ends.
    fn obey(&mut self) {
        for _ in 0..40 {
            let Some(prompt) = self.test.find(|line| line.starts_with(">>>")) else {
                return;
            };
            let (command, arguments) = match prompt.split(' ').nth(1).unwrap() {
                "Unplug" => ("kill", 1),
                "Plug" => ("start", 1),
                "Disconnect" => ("cut", 2),
                "Reconnect" | "Connect" => ("mend", 2),
                _ => panic!("{prompt}"),
            };
            let ids: Vec<_> = prompt.matches(char::is_numeric).collect();
            for ids in ids.chunks(arguments) {
                self.act(&format!("{command} {}", ids.join(" ")));
            }
            self.test.say("");
        }
        panic!("the prompts do not end");
    }

    fn device(&self, name: &str) -> PathBuf {
        self.dir.path().join("serial/by-id").join(name)
    }
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn all_scripts_for_three_boards_pass() {
    let mut bench = Bench::new(|_| scripts());
    bench.test.say("yes");
    bench.obey();
    bench.test.ends(
        0,
        &[
            "passed   1-",
            "passed   2-",
            "passed   3-",
            "skipped  4-",
            "`tear 2`: skipped",
            "100 commits",
        ],
    );
    let log = fs::read_to_string(bench.dir.path().join("log")).unwrap();
    assert_eq!(log.matches("is off").count(), 11);
    assert_eq!(log.matches("is cut").count(), 3);
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn wrong_wires_are_corrected_until_the_input_ends() {
    let mut bench = Bench::new(|dir| vec![script(dir, "cut 2 3\nmend 2 3")]);
    bench.act("cut 2 3");
    bench.test.say("yes");
    bench.on("Connect all three links", &["mend 2 3"], "");
    bench.on("between nodes 2 and 3", &[], "");
    bench.on("and connect all others", &["cut 1 2"], "");
    bench.on("and connect all others", &["mend 1 2", "cut 2 3"], "");
    bench.prompt("Reconnect");
    bench.test.ends(
        1,
        &[
            "aborted  own: line 7",
            "receives on 2 of its links instead of 1",
        ],
    );
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn wrong_plugs_new_names_and_lost_output_do_not_fail_the_test() {
    let mut bench = Bench::confirmed("kill 2\nput k 2\nstart 2\nexpect 2 put k 2");
    bench.on("Unplug the power of node 2", &[], "");
    bench.on("Unplug the power of node 2", &["kill 3"], "");
    bench.on("Node 3 has restarted or is gone", &[], "yes");
    bench.on("node 2. Plug in node 3", &["kill 2", "start 3"], "");
    bench.prompt("Plug in node 2");
    bench.act("start 2");
    let renamed = bench.device("renamed");
    fs::rename(bench.device("node2"), &renamed).unwrap();
    // A console on a UART loses its output until the host opens the device.
    let flags = OFlags::RDONLY | OFlags::NOCTTY | OFlags::CLOEXEC;
    let device = File::from(open(&renamed, flags, Mode::empty()).unwrap());
    assert!(
        BufReader::new(device)
            .lines()
            .any(|line| line.unwrap().contains("put k 2"))
    );
    bench.test.say(renamed.to_str().unwrap());
    bench.on("will ERASE the board", &[], "yes");
    bench.test.ends(
        0,
        &[
            "passed   own",
            "still running: node 2",
            "node 3 was unplugged by mistake",
        ],
    );
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn a_restart_during_a_step_fails_the_self_test() {
    let mut bench = Bench::confirmed("kill 3\nwait 60000");
    bench.on("Unplug", &["kill 3"], "");
    bench.test.expect("wait 60000");
    reset_node_2(bench.dir.path());
    bench.test.ends(
        1,
        &["FAILED   own: line 7", "node 2 has restarted unexpectedly"],
    );
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn a_restart_during_a_prompt_fails_the_self_test() {
    let mut bench = Bench::confirmed("kill 3");
    bench.on("Unplug", &["kill 3", "kill 2", "start 2"], "");
    bench.on("Did you unplug it?", &[], "no");
    bench.test.ends(
        1,
        &[
            "FAILED   own: line 6",
            "node 2 has restarted or disconnected unexpectedly",
        ],
    );
}

#[test]
#[ignore = "needs QEMU: cargo xtask firmware-test"]
fn a_restart_fails_a_script_in_qemu() {
    let dir = tempfile::tempdir().unwrap();
    let mut run = emulate(dir.path(), "--script", &script(dir.path(), "wait 60000"));
    run.find(|line| line.contains(" 2> ") && line.ends_with("put k 1"))
        .unwrap();
    reset_node_2(dir.path());
    run.ends(1, &["node 2 has restarted unexpectedly"]);
}
