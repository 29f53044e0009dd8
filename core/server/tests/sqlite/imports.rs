//! Clusters that start from an ordinary SQLite file, or from an edited backup.

use std::fs;
use std::path::Path;

use raftbare_server::sqlite::rusqlite::functions::FunctionFlags;
use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, DatabaseQueries, import, rehearse, vacuum};
use raftbare_server::{Context, StopKind, restore};

use crate::cluster::{
    Cluster, Node, assert_stop, database, names, refusal, running, start, until_version,
};
use crate::damage::damage;
use crate::scripts::{Scripts, add, script, with_steps};

/// A schema with every kind of object, a function and a collation.
struct Library;

impl Database for Library {
    type Command = Vec<String>;
    type Answer = u64;
    const SCHEMA: &[&str] = &[
        "CREATE TABLE items (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT COLLATE backwards UNIQUE,
                             twice AS (double(id)) NOT NULL CHECK (double(id) > 0));
         CREATE TABLE sizes (size); CREATE INDEX doubled ON sizes (double(size));
         CREATE VIRTUAL TABLE words USING fts5 (name);
         CREATE VIRTUAL TABLE boxes USING rtree (id, x0, x1);
         CREATE TRIGGER indexer AFTER INSERT ON items BEGIN INSERT INTO words VALUES (new.name); END;
         CREATE VIEW found AS SELECT count(*) FROM words ('thé');
         CREATE TABLE \"it's loans\" (item REFERENCES items);
         INSERT INTO items (name) VALUES ('thé noir')",
        // This fails on a database that only step 1 has filled.
        "INSERT INTO \"it's loans\" VALUES (5); CREATE TABLE later (id)",
        "DROP TABLE later",
    ];

    fn prepare(connection: &Connection) -> Result<()> {
        connection.create_collation("backwards", |a, b| b.cmp(a))?;
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        connection.create_scalar_function("double", 1, flags, |it| Ok(it.get::<i64>(0)? * 2))
    }

    fn apply(tables: &Connection, script: Vec<String>, context: &Context) -> Result<u64> {
        Scripts::<1>::apply(tables, script, context)
    }
}

impl DatabaseQueries for Library {
    type Query = String;
    type Found = String;

    fn find(tables: &Connection, sql: String) -> Result<String> {
        Scripts::<1>::find(tables, sql)
    }
}

fn create(path: &Path, sql: &[&str]) -> Connection {
    let connection = Connection::open(path).unwrap();
    Library::prepare(&connection).unwrap();
    connection.execute_batch(&sql.join(";")).unwrap();
    connection
}

#[tokio::test]
async fn a_cluster_continues_an_imported_file() {
    for settings in [
        "PRAGMA page_size = 512; PRAGMA journal_mode = WAL",
        // The large table makes the nodes rehearse on a copy.
        "PRAGMA page_size = 65536; PRAGMA encoding = 'UTF-16be'; PRAGMA auto_vacuum = FULL;
         CREATE TABLE schema_migrations AS SELECT zeroblob(9000000) AS data",
    ] {
        let cluster = Cluster::new(1);
        let file = cluster.path("old.db");
        let rows = "INSERT INTO items VALUES (5, 'milk'), (8, 'gone'); DELETE FROM items WHERE id = 8;
                    INSERT INTO \"it's loans\" (rowid, item) VALUES (40, 1); INSERT INTO boxes VALUES (7, 1, 2); ANALYZE";
        // While this connection is open, only the WAL has the tables.
        let open = create(&file, &[settings, Library::SCHEMA[0], rows]);
        // Another library computes another value for an index.
        let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
        open.create_scalar_function("double", 1, flags, |_| Ok(6.000_001))
            .unwrap();
        open.execute("INSERT INTO sizes VALUES (3)", []).unwrap();
        let before = fs::read(&file).unwrap();
        import::<Library>(&file, 1, cluster.path(1), 1).unwrap();
        assert!(fs::read(&file).unwrap() == before);

        let one = start::<Library>(&cluster, 1).await;
        until_version(&one, 3).await;
        let two = start::<Library>(&cluster, 2).await;
        assert_eq!(two.write(add("thé vert")).await, Ok(3));
        assert!(two.write(script(&["SELECT random()"])).await.is_err());
        for (query, expected) in [
            (
                "SELECT group_concat(twice ORDER BY name) FROM items",
                "18,2,10",
            ),
            ("SELECT group_concat(rowid) FROM \"it's loans\"", "40,41"),
            ("SELECT * FROM found", "2"),
            ("SELECT id FROM boxes WHERE x0 < 3", "7"),
            ("SELECT stat FROM sqlite_stat1 WHERE tbl = 'items'", "2 1"),
        ] {
            for node in [&one, &two] {
                assert_eq!(node.query(query.into()).await.unwrap(), expected);
            }
        }
        let backup = cluster.path("backup");
        two.backup(&backup).await.unwrap();
        restore(&backup, 1, cluster.path("new")).unwrap();
        vacuum::<Library>(cluster.path("new")).unwrap();
        let mode = create(&backup, &[]).query_one("PRAGMA auto_vacuum", [], |row| row.get(0));
        assert_eq!(mode, Ok(2));
    }
}

#[tokio::test]
async fn a_new_cluster_holds_back_a_step_that_needs_imported_rows() {
    let cluster = Cluster::new(1);
    let node = start::<Library>(&cluster, 1).await;
    assert_eq!(node.write(add("milk")).await, Ok(2));
    assert_eq!(node.status().version, 1);
}

#[tokio::test]
async fn a_file_can_replace_several_steps_whatever_its_layout() {
    let cluster = Cluster::new(1);
    let file = cluster.path("old.db");
    let tables = "create table [Items](\r\n\t\"id\" integer primary key, -- it's the key\r\n `name` text unique, data blob,
                      stock integer /* , */ not null default 7 check(stock>=0))";
    let others = Scripts::<1>::SCHEMA[0].split_once(';').unwrap().1;
    create(&file, &[others, tables, &add("milk")[0]]);
    for (steps, text) in [
        (0, "cannot replace 0 steps"),
        (1, "with `--steps 2`"),
        (3, "with `--steps 2`"),
        (4, "SCHEMA has 3"),
    ] {
        let stop = import::<Scripts<3>>(&file, 1, cluster.path(1), steps).unwrap_err();
        assert!(stop.to_string().contains(text), "{stop}");
    }
    let stop = import::<Scripts<1>>(&file, 1, cluster.path(1), 1).unwrap_err();
    assert!(
        stop.to_string()
            .contains("after step 1: the table `Items` is"),
        "{stop}"
    );
    import::<Scripts<3>>(&file, 1, cluster.path(1), 2).unwrap();
    let node: Node<3> = start(&cluster, 1).await;
    until_version(&node, 3).await;
    assert_eq!(names(&node).await, "milk");
    node.shutdown().await.unwrap();

    let again = || import::<Scripts<3>>(&file, 1, cluster.path(1), 2).unwrap_err();
    assert_stop(&again(), StopKind::InvalidSettings, 3, "a store already");
    fs::remove_dir_all(cluster.path(1).join("store")).unwrap();
    assert_stop(&again(), StopKind::WrongData, 3, "a database already");
}

#[tokio::test]
async fn an_import_accepts_the_history_and_the_table_of_another_tool() {
    const FIRST: &str = "BEGIN; CREATE TABLE items (id INTEGER PRIMARY KEY, name, data);
        INSERT INTO items (data) VALUES (randomblob(4)); PRAGMA user_version = 1; COMMIT";
    const SECOND: &str =
        "CREATE TEMP TABLE t (id); ALTER TABLE items ADD COLUMN size; DROP TABLE t";
    const TOOLS: &str = "CREATE TABLE __diesel_schema_migrations (version TEXT PRIMARY KEY, run_on DEFAULT CURRENT_TIMESTAMP);
        CREATE TABLE goose_db_version (id); CREATE UNIQUE INDEX version_unique ON goose_db_version (id)";
    with_steps!(
        History,
        FIRST,
        SECOND,
        "CREATE INDEX by_name ON items (name)"
    );
    with_steps!(
        Misspelt,
        FIRST,
        SECOND,
        "CREATE INDEX by_name ON itmes (name)"
    );
    let cluster = Cluster::new(1);
    let file = cluster.path("old.db");
    create(&file, &[FIRST, SECOND, TOOLS]);
    import::<History>(&file, 1, cluster.path(1), 2).unwrap();
    let stop = refusal::<Misspelt>(&cluster, 1).await;
    assert_stop(&stop, StopKind::InvalidSettings, 2, "step 3 of SCHEMA");

    let one = start::<History>(&cluster, 1).await;
    until_version(&one, 3).await;
    let two = start::<History>(&cluster, 2).await;
    assert_eq!(two.write(add("milk")).await, Ok(2));
    let backup = cluster.path("backup");
    two.backup(&backup).await.unwrap();
    assert_eq!(rehearse::<History>(&backup), Ok(0));

    // A new cluster would have to run the steps.
    let stop = refusal::<History>(&Cluster::new(1), 1).await;
    assert_stop(&stop, StopKind::InvalidSettings, 2, "`BEGIN`");
}

const DEFERRED: &str = "CREATE TABLE parts (item REFERENCES items DEFERRABLE INITIALLY DEFERRED)";

#[test]
fn a_refused_import_names_the_table_and_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let (file, data_dir) = (dir.path().join("old.db"), dir.path().join("data"));
    let assert_refused = |text: &str| {
        let stop = import::<Library>(&file, 1, &data_dir, 1).unwrap_err();
        assert!(stop.to_string().contains(text), "{stop}");
        let mut left = data_dir.read_dir().unwrap().flatten();
        assert!(left.all(|it| it.file_name() == "store.new"));
        fs::remove_file(&file).unwrap();
    };
    for (sql, text) in [
        (DEFERRED, "a foreign key of `parts` cannot be deferred"),
        ("CREATE TABLE Raftbare_x (id)", "rename `Raftbare_x`"),
        (
            "CREATE TABLE extra (id)",
            "only the file has the table `extra`",
        ),
        (
            "PRAGMA foreign_keys = OFF; INSERT INTO \"it's loans\" VALUES (9)",
            "a row of `it's loans` references a row that `items` lacks",
        ),
        (
            "PRAGMA ignore_check_constraints = ON; INSERT INTO items VALUES (-1, '')",
            "CHECK constraint failed in items",
        ),
        (
            "INSERT INTO \"it's loans\" (rowid) VALUES (9223372036854775807)",
            "`it's loans` has the rowid",
        ),
    ] {
        create(
            &file,
            &["PRAGMA synchronous = OFF", Library::SCHEMA[0], sql],
        );
        assert_refused(text);
    }
    fs::write(&file, Library::SCHEMA[0]).unwrap();
    assert_refused("not a SQLite database");
    create(&file, &["PRAGMA journal_mode = WAL"]);
    assert_refused("it has no tables");
}

#[tokio::test]
async fn the_schema_of_an_edited_backup_is_checked() {
    let (cluster, [node]) = running().await;
    let (backup, new) = (cluster.path("backup"), Cluster::new(1));
    for (edit, text) in [
        (DEFERRED, "a foreign key of `parts` cannot be deferred"),
        (
            "CREATE TRIGGER spy AFTER UPDATE ON raftbare BEGIN DELETE FROM items; END",
            "the trigger `spy` is on the reserved table",
        ),
    ] {
        node.backup(&backup).await.unwrap();
        create(&backup, &[edit]);
        let stop = restore(&backup, 1, new.path(1)).unwrap_err();
        assert_stop(&stop, StopKind::WrongData, 3, text);
    }
    node.backup(&backup).await.unwrap();
    let stop = import::<Scripts>(&backup, 1, new.path(1), 1).unwrap_err();
    assert_stop(&stop, StopKind::WrongData, 3, "use `restore`");
    create(&backup, &["CREATE INDEX by_hand ON items (data)"]);
    restore(&backup, 1, new.path(1)).unwrap();
    let _node: Node = start(&new, 1).await;
    raftbare_kit::log::logged("only the file has the index `by_hand`").await;
}

#[tokio::test]
async fn a_backup_is_verified_without_the_functions_of_the_application() {
    let tokenizer = |module| {
        format!(
            "CREATE VIRTUAL TABLE t USING {module} (a, tokenize=porter); INSERT INTO t VALUES ('a b');
             PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'porter', 'own')"
        )
    };
    let edits = [
        "CREATE TABLE t (a, b AS (double(a)) NOT NULL); INSERT INTO t VALUES (1)",
        "CREATE TABLE t (a COLLATE backwards PRIMARY KEY) WITHOUT ROWID; INSERT INTO t VALUES ('a'), ('b')",
        &tokenizer("fts4"),
        &tokenizer("fts5"),
    ];
    for edit in edits {
        let cluster = Cluster::new(1);
        let (file, backup) = (cluster.path("old.db"), database(&cluster, 1));
        create(
            &file,
            &["PRAGMA encoding = 'UTF-16le'", Scripts::<1>::SCHEMA[0]],
        );
        import::<Scripts>(&file, 1, cluster.path(1), 1).unwrap();
        create(&backup, &[edit]);
        restore(&backup, 1, cluster.path("intact")).expect(edit);
        damage(&backup);
        let stop = restore(&backup, 1, cluster.path("damaged")).expect_err(edit);
        assert_stop(&stop, StopKind::Damaged, 3, "take another backup");
    }
}
