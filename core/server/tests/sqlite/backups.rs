//! A backup has no rows that were deleted before it.

use std::fs;
use std::path::{Path, PathBuf};

use raftbare_server::sqlite::rusqlite::functions::FunctionFlags;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, Service};

use crate::cluster::{Cluster, running};
use crate::scripts::{Scripts, script};

const SECRET: &str = "correct horse";

/// Leaves a short row in the gap of a page, and a long row in free pages.
async fn insert_and_delete(
    node: &Service<Sqlite<impl Database<Command = Vec<String>, Answer = u64>>>,
) {
    let insert = format!(
        "INSERT INTO items VALUES (1, 'kept', NULL), (5, '{SECRET}', NULL), (6, 'kept too', NULL),
         (7, 'long', replace(hex(zeroblob(2000)), '0', '{SECRET}'))"
    );
    node.write(script(&[&insert])).await.unwrap();
    let delete = script(&["DELETE FROM items WHERE id IN (5, 7)"]);
    assert_eq!(node.write(delete).await, Ok(2));
}

#[track_caller]
fn assert_has_only_live_rows(backup: &Path) {
    let bytes = fs::read(backup).unwrap();
    let has_secret = String::from_utf8_lossy(&bytes).contains(SECRET);
    assert!(!has_secret, "{} has a deleted row", backup.display());
    let ids = "SELECT group_concat(id) FROM items NOT INDEXED";
    let connection = Connection::open(backup).unwrap();
    assert_eq!(text(&connection, ids), "1,6");
}

/// Takes a backup in each way.
async fn backups<D: Database>(cluster: &Cluster, node: &Service<Sqlite<D>>) -> Vec<PathBuf> {
    let of_the_service = cluster.path("of-the-service.backup");
    node.backup(&of_the_service).await.unwrap();
    #[cfg(unix)]
    {
        let of_the_tool = cluster.path("of-the-tool.backup");
        let mut tool = crate::ctl::start(cluster, 1, &["backup", of_the_tool.to_str().unwrap()]);
        assert!(crate::ctl::succeeds(&mut tool).await, "{}", tool.log());
        vec![of_the_service, of_the_tool]
    }
    #[cfg(not(unix))]
    vec![of_the_service]
}

fn text(connection: &Connection, query: &str) -> String {
    connection.query_one(query, [], |row| row.get(0)).unwrap()
}

#[tokio::test]
async fn a_backup_has_no_deleted_rows() {
    let (cluster, [node]) = running().await;
    insert_and_delete(&node).await;
    for file in backups(&cluster, &node).await {
        assert_has_only_live_rows(&file);
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn the_directory_of_a_backup_need_not_have_a_name_in_utf_8() {
    use std::ffi::OsStr;
    use std::os::unix::ffi::OsStrExt as _;
    let (cluster, [node]) = running().await;
    insert_and_delete(&node).await;
    let dir = cluster.path("backups").join(OsStr::from_bytes(b"caf\xe9"));
    fs::create_dir_all(&dir).unwrap();
    node.backup(dir.join("today.backup")).await.unwrap();
    assert_has_only_live_rows(&dir.join("today.backup"));
}

/// Has each kind of b-tree, and each kind of object that SQLite cannot rebuild without the application.
struct Custom;

impl Database for Custom {
    type Command = Vec<String>;
    type Answer = u64;
    const SERVICE_NAME: &str = "scripts";
    const SCHEMA: &[&str] = &[
        "CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE backwards UNIQUE, data BLOB);
         CREATE INDEX descending ON items (name DESC, data);
         CREATE VIEW names AS SELECT name FROM items;
         CREATE TABLE words (word TEXT COLLATE backwards PRIMARY KEY, loud AS (shout(word)), CHECK (shout(word) <> '')) WITHOUT ROWID;
         CREATE INDEX by_shout ON words (shout(word)) WHERE shout(word) <> 'WORD 7';
         CREATE TABLE stamps (word, loud AS (shout(word)) STORED);
         CREATE TRIGGER stamp AFTER INSERT ON words BEGIN INSERT INTO stamps VALUES (new.word); END;
         CREATE VIRTUAL TABLE texts USING fts5 (text)",
    ];

    fn prepare(connection: &Connection) -> Result<()> {
        let flags = FunctionFlags::SQLITE_DETERMINISTIC | FunctionFlags::SQLITE_INNOCUOUS;
        connection.create_scalar_function("shout", 1, flags, |call| {
            Ok(call.get::<String>(0)?.to_uppercase())
        })?;
        Scripts::<1>::prepare(connection)
    }

    fn apply(tables: &Connection, script: Vec<String>, context: &Context) -> Result<u64> {
        Scripts::<1>::apply(tables, script, context)
    }
}

#[tokio::test]
async fn a_backup_needs_no_function_or_collation_of_the_application() {
    let cluster = Cluster::new(1);
    let builder = cluster.builder_for::<Sqlite<Custom>>(1);
    let node = builder.start().await.unwrap();
    let fill = script(&[
        "WITH n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 3000) INSERT INTO words SELECT 'word ' || i FROM n",
        "INSERT INTO words VALUES (hex(zeroblob(9000)))",
        "DELETE FROM stamps WHERE rowid % 3 = 1",
        "INSERT INTO texts VALUES ('some text')",
    ]);
    node.write(fill).await.unwrap();
    insert_and_delete(&node).await;
    let files = backups(&cluster, &node).await;
    node.shutdown().await.unwrap();
    let open = |file: &Path| {
        let connection = Connection::open(file).unwrap();
        Custom::prepare(&connection).unwrap();
        connection
    };
    let original = open(&cluster.path(1).join("state.sqlite"));
    for file in files {
        assert_has_only_live_rows(&file);
        let backup = open(&file);
        assert_eq!(text(&backup, "PRAGMA integrity_check"), "ok");
        for query in [
            "SELECT group_concat(concat_ws(' ', rowid, type, name, tbl_name, quote(sql))) FROM sqlite_schema",
            "SELECT group_concat(name || seq) FROM sqlite_sequence",
            "SELECT group_concat(word || loud) FROM words",
            "SELECT group_concat(rowid || word || loud) FROM stamps",
            "SELECT text FROM texts ('some')",
        ] {
            assert_eq!(text(&backup, query), text(&original, query), "{query}");
        }
    }
}

struct Analyzed;

impl Database for Analyzed {
    type Command = Vec<String>;
    type Answer = u64;
    const SERVICE_NAME: &str = "scripts";
    const SCHEMA: &[&str] = &[
        "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT UNIQUE, data BLOB);
         INSERT INTO items (id, name) VALUES (2, 'correct' || ' horse'), (3, 'other');
         ANALYZE items;
         DELETE FROM items",
    ];

    fn apply(tables: &Connection, script: Vec<String>, context: &Context) -> Result<u64> {
        Scripts::<1>::apply(tables, script, context)
    }
}

#[tokio::test]
async fn a_backup_has_the_statistics_of_analyze_without_its_samples() {
    let cluster = Cluster::new(1);
    let builder = cluster.builder_for::<Sqlite<Analyzed>>(1);
    let node = builder.start().await.unwrap();
    insert_and_delete(&node).await;
    for file in backups(&cluster, &node).await {
        assert_has_only_live_rows(&file);
        let backup = Connection::open(file).unwrap();
        assert_eq!(text(&backup, "SELECT stat FROM sqlite_stat1"), "2 1");
    }
}

#[tokio::test]
async fn a_backup_that_is_further_ahead_is_kept() {
    let (cluster, [node]) = running().await;
    insert_and_delete(&node).await;
    let backups = cluster.path("backups");
    fs::create_dir(&backups).unwrap();
    let (nightly, count) = (backups.join("nightly"), || {
        backups.read_dir().unwrap().count()
    });
    fs::write(&nightly, "").unwrap();
    for _ in 0..2 {
        node.backup(&nightly).await.unwrap();
    }
    assert_eq!(count(), 1);
    let index = node.status().applied;

    let (_elsewhere, [empty]) = running().await;
    for _ in 0..2 {
        empty.backup(&nightly).await.unwrap();
    }
    assert_eq!(count(), 2);
    assert_has_only_live_rows(&backups.join(format!("nightly.index-{index}")));
}
