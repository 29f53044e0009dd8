use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::*;
use crate::storage::database::metadata;

/// Defines `n(i)` with the numbers from 1 to `count`.
fn numbers(count: u32) -> String {
    format!("WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {count})")
}

struct Node {
    tables: Connection,
    scrub: Scrub,
    context: Context,
}

impl Node {
    fn new(step: &str) -> Self {
        let tables = Connection::open_in_memory().unwrap();
        tables.execute_batch(metadata::TABLES).unwrap();
        tables.execute_batch(step).unwrap();
        tables
            .execute("INSERT INTO raftbare_schema VALUES (1, ?)", [step])
            .unwrap();
        update_vocabularies(&tables).unwrap();
        Self {
            tables,
            scrub: Scrub::default(),
            context: Context::default(),
        }
    }

    /// Applies a command in the next period.
    fn apply(&mut self, sql: &str, is_upgraded: bool) -> Option<Checksums> {
        self.tables.execute_batch(sql).unwrap();
        self.context.time_ms += PERIOD_MS;
        self.scrub
            .step(&self.tables, &self.context, &[], is_upgraded)
            .unwrap()
    }

    fn stored(&self) -> Vec<u8> {
        postcard::to_allocvec(&Some(&self.scrub)).unwrap()
    }
}

/// Applies a command in each period, while one node keeps restarting. Returns the tables that are named.
fn compare([one, two]: &mut [Node; 2], periods: u32, sql: &str) -> String {
    let mut names = BTreeSet::new();
    for _ in 0..periods {
        two.scrub = Scrub::decode(&two.stored()).unwrap();
        let (one, two) = (one.apply(sql, true).unwrap(), two.apply(sql, true).unwrap());
        names.extend(one.divergent_tables(&two).into_iter().map(String::from));
        assert_eq!(one.total == two.total, names.is_empty());
    }
    Vec::from_iter(names).join(",")
}

/// Returns two nodes whose steps have different texts in place of `$`.
fn pair(step: &str, texts: [&str; 2]) -> [Node; 2] {
    texts.map(|it| Node::new(&step.replace('$', it)))
}

#[test]
fn only_the_divergent_table_is_named() {
    let others = (0..10).map(|it| format!("CREATE TABLE a{it} AS SELECT 1;"));
    let others = others.collect::<String>()
        + &format!("CREATE TABLE z AS {} SELECT i FROM n;", numbers(1500));
    for (step, name) in [
        ("CREATE TABLE t AS SELECT zeroblob($00000) a", "t"),
        ("CREATE TABLE t AS SELECT CAST(x'f$' AS TEXT) a", "t"),
        (
            "CREATE TABLE t (_rowid_); INSERT INTO t (oid) VALUES ($)",
            "t",
        ),
        (
            "CREATE TABLE t (_rowid_, rowid, oid); INSERT INTO t (oid) VALUES ($)",
            "t",
        ),
        (
            "CREATE TABLE t AS SELECT 'x$' a; ALTER TABLE t ADD b AS (json(a))",
            "t",
        ),
        (
            "CREATE VIRTUAL TABLE t USING fts5(a, content=''); INSERT INTO t (rowid, a) VALUES (1, 'w$')",
            "t",
        ),
        (
            "CREATE VIRTUAL TABLE t USING fts5(a UNINDEXED); INSERT INTO t VALUES ($)",
            "t_content",
        ),
        (
            "CREATE VIRTUAL TABLE t USING fts4(a); INSERT INTO t VALUES ($)",
            "t_content",
        ),
        (
            "CREATE VIRTUAL TABLE t USING rtree(id, a, b); INSERT INTO t VALUES (1, 0, $)",
            "t",
        ),
        (
            "CREATE VIRTUAL TABLE t USING rtree(id, a, b); CREATE TABLE t_data AS SELECT $ a",
            "t_data",
        ),
        ("CREATE INDEX i ON z (i) WHERE i > $", "sqlite_schema"),
        (
            "CREATE TRIGGER g DELETE ON z BEGIN SELECT $; END",
            "sqlite_schema",
        ),
        ("CREATE TABLE b$ (a)", "sqlite_schema"),
    ] {
        for (texts, name) in [(["1", "1"], ""), (["1", "2"], name)] {
            let mut nodes = pair(&format!("{others}{step}"), texts);
            assert_eq!(compare(&mut nodes, 4, ""), name, "{step}");
        }
    }
}

#[test]
fn checksums_ignore_the_physical_layout_of_tables() {
    let step = "CREATE TABLE t (a,$b); CREATE VIRTUAL TABLE four USING fts4(a);
        CREATE VIRTUAL TABLE five USING fts5(a, content='', contentless_delete=1);
        CREATE VIRTUAL TABLE tree USING rtree(id, a, b)";
    let mut nodes = pair(step, [" ", "\r\n   "]);
    let insert = |id| {
        format!(
            "INSERT INTO four (rowid, a) VALUES ({id}, 'w{id}'); INSERT INTO five (rowid, a) VALUES ({id}, 'w{id}');
             INSERT INTO tree VALUES ({id}, 0, {id});"
        )
    };
    let (up, down): (String, String) = (
        (1..9).map(insert).collect(),
        (1..9).rev().map(insert).collect(),
    );
    nodes[0]
        .tables
        .execute_batch(&format!("BEGIN; {up} COMMIT; ANALYZE"))
        .unwrap();
    nodes[1].tables.execute_batch(&down).unwrap();
    assert_eq!(compare(&mut nodes, 3, ""), "");
}

#[test]
fn inserts_that_outrun_the_scan_hide_no_rows() {
    for order in ["ASC", "DESC"] {
        let step = format!(
            "CREATE TABLE log (sensor, at, value, PRIMARY KEY (sensor, at {order})) WITHOUT ROWID;
             INSERT INTO log VALUES (1, 0, 0), (2, 0, $), (3, 0, 0); CREATE TABLE sums AS SELECT $ a"
        );
        let grow = format!(
            "{} INSERT INTO log SELECT column1, i + (SELECT max(at) FROM log), 0 FROM n, (VALUES (1), (3))",
            numbers(1100)
        );
        assert_eq!(compare(&mut pair(&step, ["1", "2"]), 6, &grow), "log,sums");
    }
}

#[test]
fn a_pass_reads_each_row_once_in_slices_of_bounded_cost() {
    let keyed = |key| {
        format!(
            "TABLE t (a, b COLLATE RTRIM, c, PRIMARY KEY ({key})) WITHOUT ROWID; CREATE INDEX i ON t (c)"
        )
    };
    for (table, values) in [
        (
            "TABLE t (a INTEGER PRIMARY KEY DESC, b, c)".into(),
            "-i, 0, 0",
        ),
        (keyed("a, b DESC"), "1, i, 0"),
        (keyed("a DESC, b, c DESC"), "i % 2, i % 3 + 0.5, i"),
        (keyed("b COLLATE NOCASE"), "0, iif(i % 2, 'a', 'B') || i, 0"),
        (
            keyed("a COLLATE NOCASE DESC, b"),
            "iif(i % 2, 'a', 'A'), i, 0",
        ),
        (keyed("a"), "iif(i % 2, x'ff' || i, CAST(i AS BLOB)), 0, 0"),
        ("VIRTUAL TABLE t USING rtree(a, b, c)".into(), "i, i, i"),
        ("VIRTUAL TABLE t USING fts5(a)".into(), "'w' || i"),
    ] {
        let step = format!(
            "CREATE {table}; {} INSERT INTO t SELECT {values} FROM n; ANALYZE",
            numbers(3000)
        );
        let (mut tables, mut catalog) = (Node::new(&step).tables, Catalog::default());
        catalog.refresh(&tables).unwrap();
        let instructions = Arc::new(AtomicU64::new(0));
        let counter = instructions.clone();
        let is_too_costly = move || counter.fetch_add(1, Relaxed) > 2_000;
        tables.progress_handler(1, Some(is_too_costly)).unwrap();
        for is_backward in [false, true] {
            let (mut seen, mut after) = (BTreeSet::new(), Key::new());
            while seen.is_empty() || !after.is_empty() {
                instructions.store(0, Relaxed);
                let take = |row: &Row<'_>| {
                    let values = Vec::from_iter((0..).map_while(|at| row.get_ref(at).ok()));
                    assert!(seen.insert(format!("{values:?}")), "{table}");
                    !seen.len().is_multiple_of(37)
                };
                after = catalog.sources["t"]
                    .scan(&tables, &after, is_backward, take)
                    .expect(&table);
            }
            assert_eq!(seen.len(), 3000, "{table}");
        }
    }
}

#[test]
fn a_large_row_is_read_less_often() {
    let mut node = Node::new(&format!(
        "CREATE TABLE t AS SELECT zeroblob(4 * {SLICE_BYTES})"
    ));
    let values = [(); 5].map(|()| node.apply("", true).unwrap().tables["t"]);
    assert!(values[0] == values[3] && values[3] != values[4]);
}

#[test]
fn a_table_that_cannot_be_read_stops_nothing() {
    // With the rowid, the query has more columns than SQLite allows.
    let columns: String = (1..2000).map(|it| format!(", c{it}")).collect();
    let step = format!("CREATE TABLE a (c0{columns}); CREATE TABLE b AS SELECT $ a");
    assert_eq!(compare(&mut pair(&step, ["1", "2"]), 1, ""), "b");
}

#[test]
fn the_check_follows_a_changed_schema() {
    let step = format!(
        "CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE t AS {} SELECT i FROM n",
        numbers(3000)
    );
    let mut nodes = pair(&step, ["", ""]);
    assert_eq!(compare(&mut nodes, 2, ""), "");
    for (id, node) in nodes.iter().enumerate() {
        let step = format!(
            "DROP TABLE t; CREATE TABLE t (a, b, PRIMARY KEY (a, b)) WITHOUT ROWID; INSERT INTO t VALUES (0, {id});
             ALTER TABLE f RENAME TO [g\"]; INSERT INTO [g\"] VALUES ({id})"
        );
        node.tables.execute_batch(&step).unwrap();
        update_vocabularies(&node.tables).unwrap();
        assert_eq!(
            node.tables.table_exists(None, "raftbare_terms_f"),
            Ok(false)
        );
    }
    assert_eq!(compare(&mut nodes, 1, ""), "g\",g\"_content,t");
}

/// Nodes that have stopped at different positions in format 1 have different checksums, which nothing advances.
#[test]
fn the_stored_checksums_of_format_1_are_dropped_in_format_2() {
    let mut nodes = pair("CREATE TABLE gifts (name)", ["", ""]);
    for (value, node) in (1_u32..).zip(&mut nodes) {
        let old = Some((value, 1_u64, "gifts", vec![Value::Integer(960)]));
        let old = postcard::to_allocvec(&old).unwrap();
        node.scrub = Scrub::decode(&old).unwrap();
        assert_eq!(node.apply("", false), None);
        assert_eq!(node.stored(), old);
    }
    let [one, two] = nodes.map(|mut node| node.apply("", true).unwrap());
    assert_eq!(one, two);
}
