//! A backup has no rows that were deleted before it.

use std::fs;
use std::path::Path;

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
    assert!(!String::from_utf8_lossy(&bytes).contains(SECRET));
    let ids = "SELECT group_concat(id) FROM items";
    let connection = Connection::open(backup).unwrap();
    let ids: String = connection.query_one(ids, [], |row| row.get(0)).unwrap();
    assert_eq!(ids, "1,6");
}

/// Runs the generic tool, which must succeed. Returns its output.
#[cfg(unix)]
async fn back_up_with_the_tool(cluster: &Cluster, file: &Path) -> String {
    let mut tool = crate::ctl::start(cluster, 1, &["backup", file.to_str().unwrap()]);
    assert!(crate::ctl::succeeds(&mut tool).await, "{}", tool.log());
    std::iter::from_fn(|| tool.next_line()).collect()
}

#[tokio::test]
async fn a_backup_has_no_deleted_rows() {
    let (cluster, [node]) = running().await;
    insert_and_delete(&node).await;
    let file = cluster.path("of-the-service.backup");
    node.backup(&file).await.unwrap();
    assert_has_only_live_rows(&file);
    #[cfg(unix)]
    {
        let file = cluster.path("of-the-tool.backup");
        back_up_with_the_tool(&cluster, &file).await;
        assert_has_only_live_rows(&file);
    }
}

struct Collated;

impl Database for Collated {
    type Command = Vec<String>;
    type Answer = u64;
    const SERVICE_NAME: &str = "scripts";
    const SCHEMA: &[&str] = &[
        "CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT COLLATE backwards UNIQUE, data BLOB)",
    ];

    fn prepare(connection: &Connection) -> Result<()> {
        Scripts::<1>::prepare(connection)
    }

    fn apply(tables: &Connection, script: Vec<String>, context: &Context) -> Result<u64> {
        Scripts::<1>::apply(tables, script, context)
    }
}

#[tokio::test]
async fn a_schema_with_a_collation_needs_its_own_binary_for_that() {
    let cluster = Cluster::new(1);
    let builder = cluster.builder_for::<Sqlite<Collated>>(1);
    let node = builder.start().await.unwrap();
    insert_and_delete(&node).await;
    let file = cluster.path("of-the-service.backup");
    node.backup(&file).await.unwrap();
    assert_has_only_live_rows(&file);
    #[cfg(unix)]
    {
        let output = back_up_with_the_tool(&cluster, &cluster.path("of-the-tool.backup")).await;
        assert!(output.contains("can contain deleted rows"), "{output}");
    }
}
