//! [`Node`]: a process of this test that runs a service, with `shim.c` preloaded.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Service, Stop};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::mpsc::unbounded_channel;
use tokio::time::{sleep, timeout};

use crate::notes::Notes;

/// How long a test waits for anything. The machine can be busy.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);
/// The environment variable that makes a process a node.
const SETTINGS: &str = "POWER_NODE";
/// The test that calls [`run_if_asked`].
const HOST: &str = "no_image_of_a_lone_node_loses_a_write";
const DONE: &str = "the node has done it";

/// The compiled `shim.c`. Rust needs `cc` to link, so it is there.
static SHIM: LazyLock<PathBuf> = LazyLock::new(|| {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let new = folder.join(format!("power-{}.so", std::process::id()));
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/power/shim.c");
    let mut cc = std::process::Command::new("cc");
    cc.args(["-shared", "-fPIC", "-o"]).args([&new, &source]);
    assert!(cc.arg("-ldl").status().unwrap().success());
    fs::rename(new, folder.join("power.so")).unwrap();
    folder.join("power.so")
});

#[derive(Serialize, Deserialize)]
struct Settings {
    id: u64,
    folder: PathBuf,
    nodes: BTreeMap<u64, String>,
    is_new: bool,
}

pub(crate) struct Node {
    settings: Settings,
    /// It has the disk, the record, the fault and the output.
    home: tempfile::TempDir,
    child: Option<Child>,
}

impl Node {
    pub(crate) fn new(id: u64, nodes: BTreeMap<u64, String>) -> Self {
        // The shim compares paths.
        let home = tempfile::tempdir_in(std::env::temp_dir().canonicalize().unwrap()).unwrap();
        fs::create_dir(home.path().join("disk")).unwrap();
        let settings = Settings {
            id,
            folder: home.path().join("disk/node"),
            nodes,
            is_new: false,
        };
        Self {
            settings,
            home,
            child: None,
        }
    }

    pub(crate) fn disk(&self) -> PathBuf {
        self.home.path().join("disk")
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.settings.folder
    }

    /// If this file exists at a start, the process appends its file operations.
    pub(crate) fn record(&self) -> PathBuf {
        self.home.path().join("record")
    }

    /// Returns the output of the last process.
    pub(crate) fn output(&self) -> String {
        fs::read_to_string(self.home.path().join("output")).unwrap()
    }

    /// Lets later starts run the new program.
    pub(crate) fn upgrade(&mut self) {
        self.settings.is_new = true;
    }

    pub(crate) fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Starts a process without a fault.
    pub(crate) fn start(&mut self) {
        self.start_with(None);
    }

    pub(crate) fn start_with(&mut self, fault: Option<&str>) {
        let home = self.home.path();
        let _ = fs::remove_file(home.join("fault"));
        fault.inspect(|it| self.set_fault(it));
        let mut command = Command::new(std::env::current_exe().unwrap());
        command
            .args(["--exact", HOST, "--nocapture"])
            .env(SETTINGS, serde_json::to_string(&self.settings).unwrap())
            .env("LD_PRELOAD", &*SHIM)
            .env("POWER_DISK", self.disk())
            .env("POWER_FAULT", home.join("fault"))
            .envs(
                self.record()
                    .exists()
                    .then(|| ("POWER_RECORD", self.record())),
            )
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(home.join("output")).unwrap());
        self.child = Some(command.kill_on_drop(true).spawn().unwrap());
    }

    /// `fault` is as `shim.c` describes it.
    pub(crate) fn set_fault(&self, fault: &str) {
        symlink(fault, self.home.path().join("fault")).unwrap();
    }

    /// Asks the node to get all acknowledged writes, and to wait until `leader` leads. If it leads, it hands over.
    pub(crate) async fn ask_to_follow(&mut self, leader: u64) {
        let child = self.child.as_mut().unwrap();
        let (input, line) = (child.stdin.as_mut().unwrap(), format!("{leader}\n"));
        input.write_all(line.as_bytes()).await.unwrap();
    }

    /// Waits until the node has done what it was asked to do.
    pub(crate) async fn done(&mut self) {
        let child = self.child.as_mut().unwrap();
        let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines();
        while let Ok(Ok(Some(line))) = timeout(PATIENCE, lines.next_line()).await {
            if line.ends_with(DONE) {
                return;
            }
        }
        panic!("no answer from a node:\n{}", self.output());
    }

    /// Waits until the process has ended on its own.
    pub(crate) async fn ended(&mut self) -> ExitStatus {
        let child = self.child.as_mut().unwrap();
        // `wait` would close the input.
        loop {
            if let Some(status) = child.try_wait().unwrap() {
                self.child = None;
                return status;
            }
            sleep(Duration::from_millis(5)).await;
        }
    }

    pub(crate) async fn shut_down(&mut self) -> Result<(), String> {
        match timeout(PATIENCE, self.child.take().unwrap().wait()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            end => Err(format!(
                "no clean shutdown, but {end:?}:\n{}",
                self.output()
            )),
        }
    }

    pub(crate) async fn kill(&mut self) {
        let record = File::open(self.record()).unwrap();
        record.lock().unwrap();
        self.child.take().unwrap().kill().await.unwrap();
    }
}

/// Runs a node and ends the process, if [`Node`] has started it.
pub(crate) async fn run_if_asked() {
    let Ok(settings) = std::env::var(SETTINGS) else {
        return;
    };
    let log = tracing_subscriber::fmt().with_ansi(false);
    log.with_writer(std::io::stderr).init();
    let settings: Settings = serde_json::from_str(&settings).unwrap();
    let result = match settings.is_new {
        true => run::<Notes<true>>(settings).await,
        false => run::<Notes<false>>(settings).await,
    };
    let stop = result.inspect_err(|stop| eprintln!("error: {stop}")).err();
    std::process::exit(stop.map_or(0, |it| it.exit_code().into()));
}

/// Shuts down when the input ends.
async fn run<D: Database>(it: Settings) -> Result<(), Stop> {
    let builder = Service::<Sqlite<D>>::builder(it.id, it.folder);
    let service = builder.first_nodes(it.nodes).start().await?;
    let (sender, mut lines) = unbounded_channel();
    std::thread::spawn(move || std::io::stdin().lines().try_for_each(|it| sender.send(it)));
    let serve = async {
        while let Some(line) = lines.recv().await {
            let leader = line.unwrap().parse().unwrap();
            while service.read(|_| ()).await.is_err() || service.status().leader != Some(leader) {
                let _ = service.transfer_leadership(leader).await;
                sleep(Duration::from_millis(20)).await;
            }
            println!("{DONE}");
        }
    };
    tokio::select! {
        () = serve => service.shutdown().await,
        stop = service.stopped() => Err(stop),
    }
}
