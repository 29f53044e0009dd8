//! The tool as an operator uses it, on running clusters.
#![cfg(unix)]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raftbare_kit::{Cluster, wait};
use raftbare_server::remedy::Action;
use raftbare_server::sqlite::rusqlite::{Connection, Result as SqlResult};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, Problem, Service, StateMachine, StopKind, Tls, Witness};
use serde_json::Value;

/// The tests take turns: until its `exec`, a child process holds the locks and ports of another test's nodes.
static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

#[derive(Default, serde::Serialize, serde::Deserialize)]
struct Sum(u64);

const POISON: u64 = 666;
/// Node 2 ignores this command.
const UNEVEN: u64 = 777;

impl StateMachine for Sum {
    type Command = u64;
    type Answer = u64;
    const SERVICE_NAME: &str = "sum";

    fn apply(&mut self, add: u64, _context: &Context) -> u64 {
        assert_ne!(add, POISON);
        // The names of a node's threads end with its node ID.
        if add != UNEVEN
            || !std::thread::current()
                .name()
                .is_some_and(|it| it.ends_with('2'))
        {
            self.0 += add;
        }
        self.0
    }
}

static IS_ENDLESS: AtomicBool = AtomicBool::new(false);

struct Rows;

impl Database for Rows {
    type Command = ();
    type Answer = u64;
    const SERVICE_NAME: &str = "rows";
    const SCHEMA: &[&str] = &["CREATE TABLE numbers (id INTEGER PRIMARY KEY, filler BLOB)"];

    fn apply(tables: &Connection, (): (), _context: &Context) -> SqlResult<u64> {
        while tables.query_row("SELECT ?", [IS_ENDLESS.load(Relaxed)], |row| row.get(0))? {}
        tables.execute("INSERT INTO numbers VALUES (NULL, zeroblob(700000))", [])?;
        tables.query_row("SELECT count(*) FROM numbers", [], |row| row.get(0))
    }
}

/// Runs the tool for this data directory. Returns its exit code, and everything that it has printed.
fn ctl(dir: &Path, arguments: &str) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftbare-ctl"));
    command.current_dir(dir.parent().unwrap());
    command.env("RAFTBARE_DATA_DIR", dir);
    let output = command.args(arguments.split(' ')).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[track_caller]
fn expect(dir: &Path, arguments: &str, code: i32, text: &str) {
    let (found, output) = ctl(dir, arguments);
    assert!(
        found == code && output.contains(text),
        "{arguments}: {found}: {output}"
    );
}

/// Repeats a command whose result depends on the cluster having settled.
fn eventually(dir: &Path, arguments: &str, code: i32, text: &str) -> String {
    wait::blocking(&format!("`{arguments}` says {text:?}"), || {
        let (found, output) = ctl(dir, arguments);
        println!("{found}: {output}");
        (found == code && output.contains(text)).then_some(output)
    })
}

/// Gives a shell the line of `output` that contains `part`. Returns everything that the command has printed.
fn paste(dir: &Path, output: &str, part: &str) -> String {
    let line = output.lines().find(|it| it.contains(part)).expect(output);
    let mut shell = Command::new("sh");
    shell.current_dir(dir.parent().unwrap());
    let output = shell.args(["-c", line]).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_of_the_doctor_work_as_pasted() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path("it's $one");
    std::os::unix::fs::symlink(cluster.path(1), &dir).unwrap();
    eventually(&dir, "doctor", 0, "healthy");
    cluster.kill(3).await;
    expect(&cluster.path(3), "doctor", 1, "Run it at another node");
    let output = eventually(&dir, "doctor", 4, "remove 3");
    assert!(paste(&dir, &output, "remove 3").contains("is removed"));
    eventually(&dir, "doctor", 0, "healthy");

    cluster.kill(2).await;
    let json = eventually(&dir, "doctor --json", 5, "cannot know");
    let json: Value = serde_json::from_str(&json).unwrap();
    let mut steps = json["steps"].as_array().unwrap().iter();
    let start = steps.find(|it| it["remedy"]["action"] == "start").unwrap();
    let recover = &start["alternatives"][1];
    assert_eq!(recover["can_lose_data"], true);
    cluster.kill(1).await;
    let said = paste(&dir, recover["command"].as_str().unwrap(), "recover");
    assert!(said.contains("removes the members [2]"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_finds_a_restore_on_every_node() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(2).await;
    eventually(&cluster.path(1), "backup b", 0, "Wrote");
    cluster.kill_all().await;
    for id in [1, 2] {
        fs::remove_dir_all(cluster.path(id)).unwrap();
        raftbare_server::restore(cluster.path("b"), id, cluster.path(id)).unwrap();
        cluster.start(id).await;
        cluster[id].write(1).await.unwrap();
    }
    for id in [1, 2] {
        let (_, output) = ctl(&cluster.path(id), "doctor");
        assert!(output.contains("2 separate clusters"), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_shows_and_changes_its_cluster() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dirs = [0, 1, 2, 3].map(|id| cluster.path(id));
    eventually(&dirs[2], "status", 0, "healthy");
    let mode = dirs[2]
        .join("admin.sock")
        .metadata()
        .unwrap()
        .permissions()
        .mode();
    assert_eq!(mode & 0o777, 0o600);
    for (at, to) in [(1, 2), (1, 3), (1, 1)] {
        eventually(&dirs[at], &format!("transfer {to}"), 0, "leads");
    }
    let json = eventually(&dirs[3], "status --json", 0, "\"leader\": 1");
    let json: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(json["members"][0]["status"]["id"], 1);
    assert_eq!(json["service"], "sum");
    expect(&dirs[2], "finalize-upgrade", 0, "Version 0 is finalized");
    expect(&dirs[2], "remove 9", 1, "no node 9");
    expect(&dirs[2], "remove 3 --service other", 3, "\"sum\"");
    expect(&dirs[2], "wait --service other", 3, "\"sum\"");
    expect(&dirs[2], "wait --timeout 60", 0, "any one member can fail");

    cluster.kill(3).await;
    // The nodes have not noticed this loss yet.
    expect(&dirs[2], "wait --timeout 4", 1, "stop no member");
    eventually(&dirs[2], "status", 4, "the loss of node 1 or 2 would stop");
    let output = eventually(&dirs[2], "status", 4, "node 3 is unreachable");
    let (_, doctor) = output.split_once("in order, run: ").expect(&output);
    assert!(paste(&dirs[2], doctor, "doctor").contains("Start node 3"));
    eventually(&dirs[2], "transfer 3", 1, "node 3 does not answer");
    eventually(&dirs[2], "remove 1", 1, "start node 3, or remove it first");
    assert_eq!(cluster[2].write(1).await, Ok(1));
    expect(&dirs[2], "remove 3", 0, "removed");
    eventually(&dirs[1], "status", 0, "healthy");
    // The reply must arrive although the node stops.
    expect(&dirs[2], "remove 2", 0, "removed");
    assert_eq!(cluster[2].stopped().await.kind(), StopKind::Removed);
    expect(&dirs[2], "status", 1, "has no admin socket");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_is_not_recovered() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    eventually(&cluster.path(3), "status", 0, "healthy");
    cluster[3].write(1).await.unwrap();
    cluster.kill(3).await;
    cluster[1].write(1).await.unwrap();
    cluster[1].remove_node(3).await.unwrap();
    cluster.start(3).await;
    assert_eq!(cluster[3].stopped().await.kind(), StopKind::Removed);
    cluster.kill_all().await;
    let dir = cluster.path(3);
    expect(&dir, "recover --accept-data-loss", 3, "was removed");
    fs::remove_file(dir.join("store/removed")).unwrap();
    expect(&dir, "recover --accept-data-loss", 0, "the only member");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_diverged_node_is_resynchronized() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    let [one, two] = [1, 2].map(|id| cluster.path(id));
    cluster[1].write(UNEVEN).await.unwrap();
    eventually(&one, "doctor", 4, "raftbare-ctl resync 2");
    let knows = || {
        cluster[2]
            .status()
            .findings()
            .iter()
            .any(|it| it.kind == "diverged")
    };
    wait::until("node 2 knows", knows).await;
    eventually(&one, "transfer 2", 0, "Warning: node 2 has diverged");
    expect(&two, "wait", 0, "Warning: node 2 has diverged");
    cluster.kill_all().await;
    expect(&two, "recover", 2, "Warning: node 2 has diverged");
    cluster.start_all().await;
    eventually(&two, "doctor", 4, "raftbare-ctl resync 2");
    expect(&two, "backup odd", 0, "Warning: this backup");
    expect(&two, "backup odd --replace", 1, "does not replace");
    eventually(&one, "resync 3", 1, "state of the majority");
    expect(&one, "resync 2 --from 1", 2, "--accept-data-loss");
    expect(
        &one,
        "resync 2 --from 2 --accept-data-loss",
        1,
        "cannot be the source",
    );
    expect(&one, "resync 2", 0, "diverged-2-1.backup");
    assert_eq!(cluster[2].read(|it| it.0).await, Ok(UNEVEN));
    eventually(&one, "doctor", 0, "healthy");
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_a_node_that_hangs() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sum>::running(3).await;
    let dirs = [1, 2].map(|id| cluster.path(id));
    eventually(&dirs[0], "status", 0, "healthy");
    let (release, released) = std::sync::mpsc::channel::<()>();
    let operator = tokio::task::spawn_blocking(move || {
        for dir in dirs {
            eventually(&dir, "status", 4, "node 1 hangs");
            let output = eventually(&dir, "doctor", 4, "Restart node 1");
            assert!(!output.contains("Start node 1"), "{output}");
        }
        drop(release);
    });
    let _ = cluster[1].peek(move |_| released.recv()).await;
    operator.await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_is_verified_and_restored() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sum>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    assert_eq!(cluster[1].write(5).await, Ok(5));
    expect(&dir, "backup b", 0, "the service \"sum\"");
    expect(&dir, "backup b", 2, "--replace");
    expect(&dir, "backup 1/store/log-9 --replace", 2, "data of a node");
    fs::write(cluster.path("notes"), "mine").unwrap();
    expect(&dir, "backup notes --replace", 2, "no valid backup");
    assert_eq!(cluster[1].write(2).await, Ok(7));
    expect(&dir, "backup b --replace", 0, "Wrote");
    let empty = Cluster::<Sum>::running(1).await;
    let replace = format!("backup {} --replace", cluster.path("b").display());
    expect(&empty.path(1), &replace, 1, "is further ahead");
    expect(&dir, "verify b", 0, "valid");
    expect(&dir, "verify b --service other", 3, "\"sum\"");
    let bytes = fs::read(cluster.path("b")).unwrap();
    for len in [0, 15, 16, bytes.len() - 1] {
        fs::write(cluster.path("cut"), &bytes[..len]).unwrap();
        expect(&dir, "verify cut", 3, "not complete");
    }

    expect(&dir, "restore b --accept-data-loss", 3, "is running");
    expect(&new, "restore b", 2, "lacks all later writes");
    assert!(!new.exists());
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sum>::builder(1, new).start().await.unwrap();
    assert_eq!(restored.write(0).await, Ok(7));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_is_backed_up_and_restored() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sqlite<Rows>>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    for count in 1..=3 {
        assert_eq!(cluster[1].write(()).await, Ok(count));
    }
    expect(&dir, "backup b", 0, "the database of the service \"rows\"");
    expect(&dir, "backup 1/state.sqlite --replace", 2, "data of a node");
    expect(&dir, "verify 1/state.sqlite", 3, "it is no backup");
    let bytes = fs::read(cluster.path("b")).unwrap();
    fs::write(cluster.path("cut"), &bytes[..bytes.len() / 2]).unwrap();
    expect(&dir, "verify cut", 3, "not complete");
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sqlite<Rows>>::builder(1, new).start().await;
    assert_eq!(restored.unwrap().write(()).await, Ok(4));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_imported_and_vacuumed() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sqlite<Rows>>::new(1);
    let (dir, other) = (cluster.path(1), cluster.path("other"));
    let file = Connection::open(cluster.path("app.db")).unwrap();
    file.execute(Rows::SCHEMA[0], []).unwrap();
    file.execute("INSERT INTO numbers VALUES (1, 2)", [])
        .unwrap();
    expect(&dir, "vacuum", 3, "it has no database");
    expect(&dir, "restore app.db", 3, "`import`");
    expect(&dir, "import app.db", 0, "imported-schema.sql");
    let step = fs::read_to_string(dir.join("imported-schema.sql")).unwrap();
    assert_eq!(step, format!("{};\n", Rows::SCHEMA[0]));
    for count in [2, 3] {
        let node = Service::<Sqlite<Rows>>::builder(1, &dir)
            .start()
            .await
            .unwrap();
        assert_eq!(node.write(()).await, Ok(count));
        expect(&dir, "backup b --replace", 0, "the service \"rows\"");
        expect(&dir, "vacuum", 3, "stop it first");
        node.shutdown().await.unwrap();
        expect(&dir, "vacuum", 0, "shrinks by itself");
    }
    let deferred = "CREATE TABLE t (n REFERENCES numbers DEFERRABLE INITIALLY DEFERRED)";
    Connection::open(cluster.path("b"))
        .unwrap()
        .execute(deferred, [])
        .unwrap();
    expect(&dir, "verify b", 3, "`t` cannot be deferred");

    file.execute("CREATE TABLE extra (id)", []).unwrap();
    expect(&other, "import app.db", 0, "Imported");
    let stop = Service::<Sqlite<Rows>>::builder(1, other)
        .start()
        .await
        .unwrap_err();
    assert!(stop.to_string().contains("the table `extra`"), "{stop}");
}

#[tokio::test(flavor = "multi_thread")]
async fn recover_needs_stopped_members_and_the_flag() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path(1);
    assert_eq!(cluster[1].write(5).await, Ok(5));
    eventually(&dir, "status", 0, "healthy");
    expect(&dir, "recover --accept-data-loss", 3, "stop it first");
    cluster.kill(3).await;
    cluster.kill(2).await;
    eventually(&dir, "status", 5, "not serving");
    cluster.start(2).await;
    cluster.kill(1).await;
    eventually(&dir, "recover", 1, "node 2 is running");
    cluster.kill(2).await;
    expect(&dir, "recover", 2, "removes the members [2, 3]");
    expect(&dir, "recover --accept-data-loss", 0, "only member");
    cluster.resume(1).await;
    assert_eq!(cluster[1].write(1).await, Ok(6));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_poison_command_is_shown_before_it_is_skipped() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::running(3).await;
    let dir = cluster.path(1);
    assert_eq!(cluster[1].write(5).await, Ok(5));
    // While a server is down, the cluster skips nothing by itself.
    cluster.kill(3).await;
    let halted = wait::until_some("apply halts", async || {
        cluster[1].status().problems.iter().find_map(|it| match it {
            Problem::CommandPanicked { index } => Some(*index),
            _ => None,
        })
    });
    let (_, index) = tokio::join!(biased; cluster[1].write(POISON), async {
        let index = halted.await;
        expect(&dir, "skip 1 --accept-data-loss", 1, "does not wait");
        expect(&dir, &format!("skip {index}"), 2, "The command is: 666");
        assert!(cluster[1].status().skipped_commands.is_empty());
        expect(&dir, &format!("skip {index} --accept-data-loss"), 0, "666");
        index
    });
    assert_eq!(cluster[1].write(1).await, Ok(6));
    assert_eq!(cluster[1].status().skipped_commands, [index]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_endless_command_is_named_and_interrupted() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sqlite<Rows>>::running(1).await;
    let dir = cluster.path(1);
    IS_ENDLESS.store(true, Relaxed);
    let (result, ()) = tokio::join!(biased; cluster[1].write(()), async {
        let index = wait::until_some("apply hangs", async || cluster[1].status().long_command).await;
        let skip = format!("skip {index}");
        expect(&dir, &skip, 2, "The command is");
        expect(&dir, "doctor", 5, &skip);
        expect(&dir, &format!("{skip} --accept-data-loss"), 0, "is past command");
    });
    IS_ENDLESS.store(false, Relaxed);
    assert!(result.is_err());
    assert_eq!(cluster[1].write(()).await, Ok(1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_witness_relays_commands_to_a_server() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::new(2);
    let (address, dir) = (cluster.address(3).to_owned(), cluster.path("witness"));
    let _witness = Witness::builder(&address, &dir).start().await.unwrap();
    expect(&dir, "status", 1, "not a member");
    for id in [1, 2] {
        let builder = cluster.builder(id).witness(3, &address);
        cluster.start_with(id, builder).await;
    }
    eventually(&dir, "status --json", 0, "\"is_witness\": true");
    eventually(&dir, "transfer 3", 1, "is a witness");
    eventually(&dir, "doctor", 0, "healthy");
    let twin =
        Witness::builder(cluster.address(4), cluster.path("twin")).join(2, cluster.address(1));
    let stop = twin.start().await.unwrap_err();
    assert_eq!(
        stop.remedy(),
        Some(Action::CorrectSettings.here()),
        "{stop}"
    );
    eventually(&dir, "transfer 2", 0, "leads");
    eventually(&dir, "backup b", 0, "Wrote");
    eventually(&cluster.path(1), "remove 3", 0, "removed");
    eventually(&cluster.path(1), "status", 4, "tolerate no failure");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_saves_the_state_of_a_deleted_store() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sum>::running(1).await;
    let (dir, new) = (cluster.path(1), cluster.path("new"));
    assert_eq!(cluster[1].write(5).await, Ok(5));
    fs::remove_dir_all(dir.join("store")).unwrap();
    fs::remove_file(dir.join("admin.sock")).unwrap();
    eventually(&dir, "status", 4, "take a backup there");
    expect(&dir, "backup b", 0, "Wrote");
    expect(&new, "restore b --accept-data-loss", 0, "Restored");
    let restored = Service::<Sum>::builder(1, new).start().await.unwrap();
    assert_eq!(restored.write(0).await, Ok(5));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_port_admits_the_tool_only_if_the_builder_allows_it() {
    let _turn = TURN.lock().await;
    let mut cluster = Cluster::<Sum>::new(1);
    let dir = cluster.path(1);
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    let (certificate, key) = (cluster.path("c"), cluster.path("k"));
    fs::write(&certificate, made.cert.pem()).unwrap();
    fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    let ca = certificate.clone();
    let tls = Tls {
        ca,
        certificate,
        key,
    };
    let plain = format!("status --node {}", cluster.address(1));
    let remote = format!("{plain} --tls-ca c --tls-certificate c --tls-key k");

    let refused = cluster.builder(1).remote_admin(true).start().await;
    assert_eq!(refused.unwrap_err().kind(), StopKind::InvalidSettings);
    let builder = cluster.builder(1).tls(tls.clone());
    cluster.start_with(1, builder).await;
    eventually(&dir, &remote, 1, "allows no administration");
    cluster.stop(1).await;
    let builder = cluster.builder(1).tls(tls).remote_admin(true);
    cluster.start_with(1, builder).await;
    eventually(&dir, &remote, 0, "healthy");
    expect(&dir, &plain, 2, "needs TLS");
    fs::remove_dir_all(dir.join("store")).unwrap();
    let output = eventually(
        &dir,
        &remote.replace("status", "doctor"),
        4,
        "take a backup",
    );
    assert!(paste(&dir, &output, " backup BACKUP_FILE --node").contains("Wrote"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_socket_is_reported_and_replaced() {
    let _turn = TURN.lock().await;
    let cluster = Cluster::<Sum>::new(1);
    let dir = cluster.path("d");
    expect(&dir, "status", 1, "does not exist");
    fs::create_dir(&dir).unwrap();
    drop(UnixListener::bind(dir.join("admin.sock")).unwrap());
    eventually(&dir, "status", 1, "its process has ended");
    // On Linux, the path can be longer than a socket address.
    let len = if cfg!(target_os = "linux") { 200 } else { 1 };
    let moved = cluster.path("x".repeat(len));
    fs::rename(dir, &moved).unwrap();
    let _node = Service::<Sum>::builder(1, &moved).start().await.unwrap();
    eventually(&moved, "status", 0, "healthy");
}
