//! Runs `raftbare-emulator` as a user does.

use std::{
    io::{self, BufRead, BufReader, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver, RecvTimeoutError},
    thread,
    time::Duration,
};

/// Longer than any timeout of the emulator.
const TIMEOUT: Duration = Duration::from_secs(180);

pub(crate) fn emulator() -> Command {
    Command::new(env!("CARGO_BIN_EXE_raftbare-emulator"))
}

/// All scripts of the repository.
pub(crate) fn scripts() -> Vec<PathBuf> {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts");
    let mut paths: Vec<_> = dir
        .read_dir()
        .unwrap()
        .map(|it| it.unwrap().path())
        .collect();
    paths.sort();
    paths
}

pub(crate) struct Process {
    child: Child,
    lines: Receiver<String>,
    output: String,
}

impl Process {
    pub(crate) fn start(mut command: Command) -> Self {
        let (reader, writer) = io::pipe().unwrap();
        command
            .stdin(Stdio::piped())
            .stdout(writer.try_clone().unwrap())
            .stderr(writer);
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            BufReader::new(reader)
                .lines()
                .try_for_each(|line| sender.send(line.unwrap()))
        });
        Self {
            child: command.spawn().unwrap(),
            lines,
            output: String::new(),
        }
    }

    pub(crate) fn self_test(devices: [&Path; 3], scripts: &[PathBuf], log: &Path) -> Self {
        let mut command = emulator();
        command
            .arg("--self-test")
            .args(devices)
            .arg("--log")
            .arg(log);
        for script in scripts {
            command.arg("--script").arg(script);
        }
        Self::start(command)
    }

    pub(crate) fn say(&mut self, line: &str) {
        writeln!(self.child.stdin.as_ref().unwrap(), "{line}").unwrap();
    }

    /// Returns the next line that matches, or `None` if the process ends first.
    pub(crate) fn find(&mut self, matches: impl Fn(&str) -> bool) -> Option<String> {
        loop {
            let line = match self.lines.recv_timeout(TIMEOUT) {
                Err(RecvTimeoutError::Disconnected) => return None,
                line => line.expect("the process hangs"),
            };
            println!("{line}");
            self.output += &format!("{line}\n");
            if matches(&line) {
                return Some(line);
            }
        }
    }

    #[track_caller]
    pub(crate) fn expect(&mut self, text: &str) {
        self.find(|line| line.contains(text)).expect(text);
    }

    /// Ends the input. Checks the exit code, and that the whole output contains each of `texts`.
    #[track_caller]
    pub(crate) fn ends(mut self, code: i32, texts: &[&str]) {
        self.child.stdin = None;
        self.find(|_| false);
        for text in texts {
            assert!(self.output.contains(text), "`{text}` is missing");
        }
        assert_eq!(self.child.wait().unwrap().code(), Some(code));
    }
}

impl Drop for Process {
    /// Ends the input, so that the process can end its QEMUs.
    fn drop(&mut self) {
        self.child.stdin = None;
        while self.lines.recv_timeout(TIMEOUT).is_ok() {}
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
