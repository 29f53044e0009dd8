//! Child processes: [`Process`] is one, and [`Processes`] are the nodes of a cluster.
//!
//! Methods that wait block the thread. An async test that has tasks to run meanwhile passes [`Process::status`],
//! [`Process::next_line`] or [`Process::log`] to [`wait::until_some`].
//!
//! A test executable can be its own node binary: see [`this_test`].

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::{env, fmt, mem, thread};

#[cfg(unix)]
pub use rustix::process::Signal;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tempfile::{NamedTempFile, TempDir};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::{TEMP_PREFIX, ports, wait};

/// The environment variable that holds the settings of a child of [`this_test`].
const SETTINGS: &str = "RAFTBARE_KIT_CHILD";
/// The line that separates the test harness's output from the child's own output.
const END_OF_HARNESS: &str = "the child has its settings";
/// The number of lines of each log that a failed test shows.
const SHOWN_LINES: usize = 40;

/// Returns a command that runs only the test with this full name, in a new process of this executable.
///
/// That test must begin by calling [`child_settings`]. If it gets settings, it runs the node, and then exits the process.
pub fn this_test(name: &str, settings: &impl Serialize) -> Command {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["--exact", name, "--include-ignored", "--nocapture"]);
    // With more threads, the harness reports on standard output that the test is slow.
    command.arg("--test-threads=1");
    command.env(SETTINGS, serde_json::to_string(settings).unwrap());
    command
}

/// Returns the settings if [`this_test`] has started this process. Call it once.
pub fn child_settings<T: DeserializeOwned>() -> Option<T> {
    let settings = env::var(SETTINGS).ok()?;
    println!("\n{END_OF_HARNESS}");
    Some(serde_json::from_str(&settings).unwrap())
}

/// Returns the lines that the parent sends to this process. The channel closes with standard input, even if the parent is killed.
pub fn stdin_lines() -> UnboundedReceiver<String> {
    let (sender, lines) = unbounded_channel();
    thread::spawn(move || {
        let mut lines = std::io::stdin().lines().map_while(Result::ok);
        lines.try_for_each(|line| sender.send(line))
    });
    lines
}

/// Sends a signal to a process that a child of the test has started.
#[cfg(unix)]
pub fn signal(pid: u32, signal: Signal) {
    let pid = rustix::process::Pid::from_raw(pid.try_into().unwrap());
    rustix::process::kill_process(pid.unwrap(), signal).unwrap();
}

/// A child process. Dropping it kills the process, and shows the end of its log if the test is failing.
///
/// Its output goes to files, so it never blocks on a full pipe.
#[derive(Debug)]
pub struct Process {
    command: String,
    child: Child,
    stdout: BufReader<NamedTempFile>,
    stderr: NamedTempFile,
    /// The beginning of a line of standard output whose end is not written yet.
    partial_line: Vec<u8>,
    is_in_harness: bool,
}

impl Process {
    /// Starts a process with a pipe as its standard input, and captures its output.
    pub fn start(command: &mut Command) -> Self {
        Self::start_with(command, |command| command)
    }

    /// As [`start`](Self::start), but `redirect` can replace the standard streams.
    pub fn start_with(
        command: &mut Command,
        redirect: impl FnOnce(&mut Command) -> &mut Command,
    ) -> Self {
        let [stdout, stderr] = [(); 2].map(|()| NamedTempFile::with_prefix(TEMP_PREFIX).unwrap());
        command.stdin(Stdio::piped());
        command.stdout(stdout.reopen().unwrap());
        command.stderr(stderr.reopen().unwrap());
        let child = redirect(command).spawn();
        Self {
            command: format!("{command:?}"),
            child: child.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}")),
            stdout: BufReader::new(stdout),
            stderr,
            partial_line: Vec::new(),
            is_in_harness: command.get_envs().any(|(name, _)| name == SETTINGS),
        }
    }

    /// Returns the operating system's ID of the process.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Writes a line to standard input. A process that has exited misses it.
    pub fn send_line(&mut self, line: &str) {
        let stdin = self.child.stdin.as_mut().expect("standard input is open");
        let _ = stdin.write_all(format!("{line}\n").as_bytes());
    }

    /// Closes standard input, which asks most nodes to shut down.
    pub fn close_stdin(&mut self) {
        self.child.stdin = None;
    }

    /// Returns the next complete line of standard output, without waiting. Lines remain readable after the exit.
    pub fn next_line(&mut self) -> Option<String> {
        loop {
            let partial = &mut self.partial_line;
            self.stdout.read_until(b'\n', partial).unwrap();
            partial.pop_if(|last| *last == b'\n')?;
            let line = String::from_utf8(mem::take(partial)).unwrap();
            if !self.is_in_harness {
                return Some(line);
            }
            self.is_in_harness = line != END_OF_HARNESS;
        }
    }

    /// Waits for the next line of standard output.
    #[track_caller]
    pub fn read_line(&mut self) -> String {
        self.wait_until("prints a line", Self::next_line)
    }

    /// Returns all that the process has written to standard error.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.stderr).unwrap()).into_owned()
    }

    /// Waits until the [`log`](Self::log) contains `text`.
    #[track_caller]
    pub fn wait_for_log(&mut self, text: &str) {
        let has_logged = |this: &mut Self| this.log().contains(text).then_some(());
        self.wait_until(&format!("logs `{text}`"), has_logged);
    }

    /// Fails at once if the process exits before `poll` returns a value.
    #[track_caller]
    fn wait_until<T>(&mut self, what: &str, mut poll: impl FnMut(&mut Self) -> Option<T>) -> T {
        let what = format!("{} {what}", self.command);
        let result = wait::blocking(&what, || {
            // The status comes first, so that `poll` sees the last output.
            let status = self.status();
            poll(self).map(Ok).or(status.map(Err))
        });
        result.unwrap_or_else(|status| panic!("{status}, while waiting until {what}"))
    }

    /// Returns the exit status, or `None` while the process runs.
    pub fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().unwrap()
    }

    /// Waits until the process exits. Standard input stays open.
    #[track_caller]
    pub fn wait(&mut self) -> ExitStatus {
        wait::blocking(&format!("{} exits", self.command), || self.status())
    }

    /// Closes standard input, and asserts that the process exits successfully.
    #[track_caller]
    pub fn shut_down(&mut self) {
        self.close_stdin();
        let status = self.wait();
        assert!(status.success(), "{}: {status}", self.command);
    }

    /// Kills the process like `kill -9`, and waits until it is gone. Fails if it has already exited.
    #[track_caller]
    pub fn kill(&mut self) {
        assert_eq!(self.status(), None, "{} has exited", self.command);
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends a signal, unless the process has exited. `STOP` freezes it, `CONT` resumes it, and `TERM` asks it to shut down.
    #[cfg(unix)]
    pub fn signal(&mut self, signal: Signal) {
        if self.status().is_none() {
            self::signal(self.pid(), signal);
        }
    }
}

impl fmt::Display for Process {
    /// Writes the command line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.command)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let status = self.child.try_wait().ok().flatten();
        let _ = self.child.kill();
        let _ = self.child.wait();
        if thread::panicking() {
            let status = status.map_or("still running".into(), |status| status.to_string());
            let log = self.log();
            let lines = Vec::from_iter(log.lines());
            let end = lines[lines.len().saturating_sub(SHOWN_LINES)..].join("\n");
            eprintln!("---- {} ({status})\n{end}", self.command);
        }
    }
}

/// The processes of a cluster, indexed by node ID, with their addresses and a directory for their data.
///
/// If the test fails, the directory remains, with the whole log of each node in `node-ID.log`.
#[derive(Debug)]
pub struct Processes {
    /// The address of each node. A test can add and change addresses.
    pub addresses: BTreeMap<u64, String>,
    /// The latest process of each node, which may have exited.
    latest: BTreeMap<u64, Process>,
    /// The logs of each node's earlier processes.
    earlier_logs: BTreeMap<u64, String>,
    dir: TempDir,
}

impl Processes {
    /// Reserves addresses for nodes 1 to `count`. Starts no process.
    pub fn new(count: u64) -> Self {
        Self::new_in(&env::temp_dir(), count)
    }

    /// As [`new`](Self::new), with the directory inside `parent`.
    pub fn new_in(parent: &Path, count: u64) -> Self {
        Self {
            addresses: ports::addresses(count),
            latest: BTreeMap::new(),
            earlier_logs: BTreeMap::new(),
            dir: TempDir::with_prefix_in(TEMP_PREFIX, parent).unwrap(),
        }
    }

    /// Returns the directory of the cluster.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns a path for the data directory of a node.
    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.dir().join(id.to_string())
    }

    /// Starts or restarts a node. Its previous process must have exited, and that process's unread lines are lost.
    #[track_caller]
    pub fn start(&mut self, id: u64, command: &mut Command) -> &mut Process {
        let previous = self.latest.get_mut(&id).map(Process::status);
        assert_ne!(previous, Some(None), "node {id} is still running");
        self.remove(id);
        self.latest.entry(id).or_insert(Process::start(command))
    }

    /// Drops the process of a node, but keeps its log and its address.
    pub fn remove(&mut self, id: u64) {
        self.earlier_logs.insert(id, self.log(id));
        self.latest.remove(&id);
    }

    /// Returns the IDs of the nodes that are running.
    pub fn running(&mut self) -> Vec<u64> {
        let running = |(&id, it): (&u64, &mut Process)| it.status().is_none().then_some(id);
        self.latest.iter_mut().filter_map(running).collect()
    }

    /// Returns a node whose process has exited, and is neither restarted nor removed.
    pub fn exited(&mut self) -> Option<(u64, ExitStatus)> {
        let mut all = self.latest.iter_mut();
        all.find_map(|(&id, process)| Some((id, process.status()?)))
    }

    /// Returns the logs of all processes that this node has had.
    pub fn log(&self, id: u64) -> String {
        let earlier = self.earlier_logs.get(&id).cloned().unwrap_or_default();
        earlier + &self.latest.get(&id).map(Process::log).unwrap_or_default()
    }
}

impl Index<u64> for Processes {
    type Output = Process;

    fn index(&self, id: u64) -> &Process {
        self.latest.get(&id).expect("the node was started")
    }
}

impl IndexMut<u64> for Processes {
    fn index_mut(&mut self, id: u64) -> &mut Process {
        self.latest.get_mut(&id).expect("the node was started")
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        if thread::panicking() {
            self.dir.disable_cleanup(true);
            for &id in self.earlier_logs.keys() {
                let _ = fs::write(self.dir().join(format!("node-{id}.log")), self.log(id));
            }
            eprintln!("the data and the logs are in {}", self.dir().display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_child_process_can_be_read_killed_and_restarted() {
        if let Some(name) = child_settings::<String>() {
            eprintln!("{name} runs");
            let mut lines = stdin_lines();
            while let Some(line) = lines.blocking_recv() {
                println!("{name} got {line}");
            }
            std::process::exit(7);
        }
        let test = "process::tests::a_child_process_can_be_read_killed_and_restarted";
        let mut nodes = Processes::new(1);
        let first = nodes.start(1, &mut this_test(test, &"first"));
        first.send_line("this");
        assert_eq!(first.read_line(), "first got this");
        first.kill();
        assert!(nodes.running().is_empty());

        let second = nodes.start(1, &mut this_test(test, &"second"));
        second.wait_for_log("second runs");
        second.close_stdin();
        assert_eq!(second.wait().code(), Some(7));
        assert_eq!(second.log(), "second runs\n");
        assert_eq!(nodes.log(1), "first runs\nsecond runs\n");
    }
}
