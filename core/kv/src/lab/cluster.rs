//! `cluster`: three nodes on this machine, and a live status table. A killed node is restarted.

use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::mpsc::Receiver;
use tokio::time::{interval, sleep};

use crate::lab::processes::{Processes, client};
use crate::lab::table::Table;
use crate::lab::watch::{self, Act, Feed, Verb};
use crate::pairs::Write;
use crate::util::failure::Failure;
use crate::util::output::{print_line, print_raw};
use crate::util::signals::StopSignals;
use raftbare_server::internal::data_dir;

#[derive(Debug, Clone)]
pub(crate) struct Options {
    pub dir: PathBuf,
    /// The port of node 1; the other nodes use the following ports. 0 picks free ports.
    pub port: u16,
    /// Stop after this many seconds. `None` runs until Ctrl-C.
    pub seconds: Option<u64>,
    /// Kill the leader at this interval, in seconds.
    pub kill_every: Option<u64>,
    /// Whether the nodes write recordings to `dir`.
    pub records: bool,
    /// Whether to also show the nodes in the browser.
    pub watches: bool,
    /// Whether node 3 is a witness.
    pub has_witness: bool,
}

/// How long a killed node stays down, so that you can see the others continue.
const RESTART_DELAY: Duration = Duration::from_secs(2);

/// A part of the error with which a removed node exits.
const REMOVED: &str = "was removed from the cluster";

const HOW_TO_KILL: &str = if cfg!(windows) {
    "End one of the processes with PowerShell's `Stop-Process -Id PID`: it is started again."
} else {
    "`kill -9` one of the processes: it is started again. Or pause the leader with `kill -STOP`, and `kill -CONT` it."
};

pub(crate) async fn run(options: Options) -> Result<(), Failure> {
    let mut signals = StopSignals::new()?;
    let (processes, page) = start(&options).await?;
    let dir = options.dir.display();
    let nodes = if options.has_witness {
        "Two servers and a witness"
    } else {
        "Three nodes"
    };
    print_line(format_args!(
        "{nodes} on this machine; their stores and logs are in {dir}."
    ))?;
    if data_dir::is_in_memory(&options.dir) {
        print_line(
            "This directory is in memory (tmpfs): a restart of the machine empties it. Name one on a disk with --dir.",
        )?;
    }
    print_line(format_args!(
        "{HOW_TO_KILL}\nCtrl-C stops all. In another terminal:"
    ))?;
    print_line(examples(&processes))?;
    if let Some(page) = &page {
        let address = &page.address;
        print_line(format_args!("In the browser:\n  {address}"))?;
    }
    // In the browser, write slowly enough that each command can be followed.
    let pause = if options.watches { 500 } else { 20 };
    let pause = Duration::from_millis(pause);
    let writer = tokio::spawn(write_forever(processes.peers(), pause));
    let mut supervisor = Supervisor::new(processes, options.kill_every, page);
    let end = async {
        match options.seconds {
            Some(seconds) => sleep(Duration::from_secs(seconds)).await,
            None => std::future::pending().await,
        }
    };
    let result = tokio::select! {
        result = supervisor.run() => result,
        () = end => Ok(()),
        () = signals.next() => Ok(()),
    };
    writer.abort();
    let printed = print_line("\nStopping the nodes; press Ctrl-C again to kill them.");
    tokio::select! {
        () = supervisor.processes.stop() => {}
        // This drops the processes, which kills them.
        () = signals.next() => {
            let message = "the nodes were killed before they had stopped; no acknowledged write is lost";
            return Err(Failure::failed(message));
        }
    }
    result.and(printed)?;
    print_line("All nodes stopped. Run the command again with the same --dir to continue.")
}

/// Returns commands to paste: a write at the first server, a query at the second, and the same write without curl.
fn examples(processes: &Processes) -> String {
    let mut servers = processes.servers.values();
    let mut text = String::new();
    if let Some((first, second)) = servers.next().zip(servers.next()) {
        let put = r#"{"Put": {"key": "color", "value": "red"}}"#;
        text += &format!("  curl {}/write -d '{put}'\n", first.json_api);
        text += &format!(
            "  curl {}/query -d '{}'\n",
            second.json_api, r#"{"Get": "color"}"#
        );
        text += &format!("  curl {}/metrics\n", first.http);
    }
    text + &format!(
        "  cargo run -p raftbare-kv -- put color red --peers {}",
        processes.peers()
    )
}

async fn start(options: &Options) -> Result<(Processes, Option<Page>), Failure> {
    let mut processes = Processes::prepare(&options.dir, options.port, 3)?;
    processes.records = options.records;
    processes.choose_witness(options.has_witness)?;
    let mut page = None;
    if options.watches {
        let feed = Arc::new(Feed::default());
        let (address, actions) = watch::serve(feed.clone()).await?;
        processes.watch(&feed).await?;
        page = Some(Page { address, actions });
    }
    processes.start_all()?;
    Ok((processes, page))
}

/// Generates a light load, so that the table shows progress.
async fn write_forever(peers: String, pause: Duration) -> Result<(), Failure> {
    let client = client(peers, Duration::from_secs(3_600)).await?;
    for count in 0..=u64::MAX {
        let (key, value) = (format!("example-{}", count % 100), count.to_string());
        // Without a quorum, the write fails; keep trying.
        let _ = client.write(Some(Write::Put { key, value })).await;
        sleep(pause).await;
    }
    Ok(())
}

/// The page in the browser.
struct Page {
    address: String,
    /// The actions of the page's buttons.
    actions: Receiver<Act>,
}

impl Page {
    async fn next_act(page: &mut Option<Self>) -> Option<Act> {
        match page {
            Some(page) => page.actions.recv().await,
            None => std::future::pending().await,
        }
    }
}

/// Restarts and kills the nodes, and redraws the table.
struct Supervisor {
    processes: Processes,
    page: Option<Page>,
    kill_every: Option<u64>,
    started: Instant,
    /// The number of `kill_every` intervals that had elapsed at the last kill.
    kills: u64,
    /// When to restart each node that is down. `None` waits for the start button in the browser.
    down: BTreeMap<u64, Option<Instant>>,
    /// The latest event, shown in the table's header.
    news: String,
    /// The recent leader changes that were already printed. Each names its term.
    printed: BTreeSet<String>,
    /// The height of the last table, which the next table overwrites.
    lines: usize,
}

impl Supervisor {
    fn new(processes: Processes, kill_every: Option<u64>, page: Option<Page>) -> Self {
        Self {
            processes,
            page,
            kill_every,
            started: Instant::now(),
            kills: 0,
            down: BTreeMap::new(),
            news: String::new(),
            printed: BTreeSet::new(),
            lines: 0,
        }
    }

    async fn run(&mut self) -> Result<(), Failure> {
        let is_terminal = std::io::stdout().is_terminal();
        let every = if is_terminal { 200 } else { 1_000 };
        let mut ticks = interval(Duration::from_millis(every));
        loop {
            tokio::select! {
                _ = ticks.tick() => {}
                Some(act) = Page::next_act(&mut self.page) => self.act(act).await,
            }
            self.restart_killed()?;
            let table = Table::fetch(&self.processes).await;
            self.kill_leader(&table).await;
            let mut text = String::new();
            if is_terminal && self.lines > 0 {
                // Move the cursor to the top of the last table, and erase it.
                text += &format!("\x1b[{}A\x1b[J", self.lines);
            }
            if let Some((_, leader)) = table.leader() {
                text += &self.new_leader_changes(&leader.leader_changes);
            }
            let elapsed = self.started.elapsed().as_secs();
            let table = table.text(|id| self.processes.process_id(id), elapsed, &self.news);
            self.lines = table.lines().count();
            text += &table;
            print_raw(text)?;
        }
    }

    /// Returns the leader changes that were not printed yet. They stay above the table, so their lines may wrap.
    fn new_leader_changes(&mut self, changes: &[String]) -> String {
        let new = changes
            .iter()
            .filter(|&change| self.printed.insert(change.clone()));
        new.map(|change| format!("\n{change}\n")).collect()
    }

    /// Restarts killed nodes after [`RESTART_DELAY`]. Fails if a node has exited with an error of its own.
    fn restart_killed(&mut self) -> Result<(), Failure> {
        for (id, status) in self.processes.ended() {
            if self.processes.has_failed(id, status.code()) {
                let reason = self.processes.last_words(id);
                // The other nodes go on without a member that was removed.
                if reason.contains(REMOVED) && self.processes.is_any_running() {
                    if self.down.insert(id, None).is_none() {
                        self.news = format!("node {id} was removed");
                    }
                    continue;
                }
                return Err(Failure::failed(format!("node {id} has ended: {reason}")));
            }
            let until = *self.down.entry(id).or_insert_with(|| {
                self.news = format!("node {id} was killed");
                Some(Instant::now() + RESTART_DELAY)
            });
            if until.is_some_and(|until| Instant::now() >= until) {
                self.down.remove(&id);
                self.news = format!("node {id} is back");
                self.processes.start_one(id)?;
            }
        }
        Ok(())
    }

    /// Performs the action of a button in the browser.
    async fn act(&mut self, Act { act, node }: Act) {
        if !self.processes.ids().contains(&node) {
            return;
        }
        match act {
            Verb::Kill => {
                self.down.insert(node, None);
                // The node may have exited already.
                let _ = self.processes.kill(node).await;
                self.news = format!("node {node} was killed");
            }
            Verb::Stop => {
                self.down.insert(node, None);
                self.processes.stop_one(node);
                self.news = format!("node {node} was stopped");
            }
            Verb::Start => {
                if let Some(until) = self.down.get_mut(&node) {
                    *until = Some(Instant::now());
                }
            }
            Verb::Cut | Verb::Mend => self.processes.set_cut(node, act == Verb::Cut),
        }
    }

    async fn kill_leader(&mut self, table: &Table) {
        let times = self
            .kill_every
            .map_or(0, |every| self.started.elapsed().as_secs() / every.max(1));
        if let Some((leader, _)) = table.leader().filter(|_| times > self.kills) {
            self.kills = times;
            // The node may have exited since it reported its status.
            let _ = self.processes.kill(leader).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node is this test program, which rejects the arguments of a node.
    #[tokio::test]
    async fn a_node_has_failed_only_if_it_says_so_or_no_kill_gives_its_exit_code() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("node-1.log");
        let earlier_run = "error: the disk is full\n";
        std::fs::write(&log, earlier_run).unwrap();
        let processes = Processes::start(dir.path(), 1).unwrap();
        let mut supervisor = Supervisor::new(processes, None, None);
        raftbare_kit::wait::blocking("the node exits", || supervisor.processes.ended().pop());
        assert!(supervisor.restart_killed().is_err());

        let failures_after = |line: &str| {
            std::fs::write(&log, format!("{earlier_run}{line}\n")).unwrap();
            // After a signal, `taskkill`, `Stop-Process`, and a panic.
            [None, Some(1), Some(-1), Some(101)]
                .map(|code| supervisor.processes.has_failed(1, code))
        };
        assert_eq!(failures_after("INFO elected"), [false, false, false, true]);
        assert_eq!(
            failures_after("error: cannot listen\nChoose another port"),
            [false, true, true, true]
        );
    }
}
