//! The results of commands on database files. Unlike a cluster, these tests choose where a node commits and restarts.

use std::fmt::Write as _;

use raftbare_service::engine::Replicated;
use raftbare_service::{Context, decode};
use rusqlite::types::Value;
use rusqlite::{Connection, Result};
use tempfile::TempDir;

use super::writer::Writer;
use super::{Database, Sqlite, failed_command, savepoint, schema};
use crate::storage::database::files::{self, Files};
use crate::storage::database::metadata;

/// 2031-02-03 04:05:06.007
const DATE: u64 = 1_927_857_906_007;

/// A command is a list of statements, and its answer has all their values. `?A` ignores the error of A, `A => B` runs B for
/// each row of A, and `A && B` runs both in a savepoint.
struct Statements;

impl Database for Statements {
    type Command = String;
    type Answer = String;
    const SCHEMA: &[&str] = &[""];

    fn prepare(connection: &Connection) -> Result<()> {
        connection.create_collation("numeric", |a, b| {
            a.parse::<u8>().unwrap().cmp(&b.parse().unwrap())
        })?;
        connection.create_collation("backwards", |a, b| b.cmp(a))
    }

    fn apply(tables: &Connection, script: String, _: &Context) -> Result<String> {
        let mut answer = String::new();
        script
            .split(';')
            .try_for_each(|it| run(tables, it.trim(), &mut answer))?;
        Ok(answer.trim_end().into())
    }

    fn wake(tables: &Connection, _: &Context) -> Result<()> {
        tables.execute_batch("INSERT INTO t VALUES (date())")
    }
}

fn run(tables: &Connection, sql: &str, answer: &mut String) -> Result<()> {
    if let Some(sql) = sql.strip_prefix('?') {
        return run(tables, sql, answer).or(Ok(()));
    }
    if let Some((first, second)) = sql.split_once("&&") {
        return savepoint(tables, || {
            run(tables, first, answer).and_then(|()| run(tables, second, answer))
        });
    }
    let (sql, inner) = sql.split_once("=>").unwrap_or((sql, ""));
    let mut statement = tables.prepare_cached(sql)?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        for value in (0..).map_while(|it| row.get(it).ok()) {
            let _ = match value {
                Value::Integer(it) => write!(answer, "{it} "),
                Value::Real(it) => write!(answer, "{it:?} "),
                Value::Text(it) => write!(answer, "{it} "),
                other => write!(answer, "{other:?} "),
            };
        }
        tables.execute_batch(inner)?;
    }
    Ok(())
}

struct Node {
    state: Sqlite<Statements>,
    context: Context,
    dir: TempDir,
}

impl Node {
    fn new(is_upgraded: bool, step: &str) -> Self {
        let (dir, mut context) = (tempfile::tempdir().unwrap(), Context::default());
        let connection = Files::of(dir.path()).open().unwrap();
        metadata::begin(
            &connection,
            "",
            &Replicated::<Sqlite<Statements>>::default(),
        )
        .unwrap();
        let mut state = open(connection);
        state.migrate(&context, is_upgraded);
        schema::run(&state.writer, step, false).unwrap().unwrap();
        assert!(state.writer.flags().needs_commit);
        state.writer.commit().unwrap();
        context.unix_time_ms = is_upgraded.then_some(DATE);
        Self {
            state,
            context,
            dir,
        }
    }

    fn commit(&mut self) {
        self.state.writer.begin().unwrap();
        self.state.writer.commit().unwrap();
    }

    fn restart(&mut self) {
        self.commit();
        self.state = open(files::connect(&Files::of(self.dir.path()).database()).unwrap());
    }

    /// Returns the answer, or the reason for the failure.
    fn apply(&mut self, script: &str) -> String {
        let (command, mut answer) = (postcard::to_allocvec(script).unwrap(), Vec::new());
        let applied = self.state.apply_bytes(&command, &self.context, &mut answer);
        assert!(
            applied.is_ok(),
            "{script}: {:?}",
            self.state.writer.failure()
        );
        failed_command::open(answer).map_or_else(|reason| reason, |it| decode(&it).unwrap())
    }

    /// `expected` is the whole answer, or `!` and a part of the reason.
    #[track_caller]
    fn expect(&mut self, script: &str, expected: &str) {
        let found = self.apply(script);
        let is_expected = expected
            .strip_prefix('!')
            .map_or(found == expected, |it| found.contains(it));
        assert!(is_expected, "{script}: {found:?} is not {expected:?}");
    }
}

fn open(connection: Connection) -> Sqlite<Statements> {
    Sqlite::new(Writer::new(connection, 0, Some(Default::default()), Statements::prepare).unwrap())
}

/// Checks the results in one transaction, with a commit before each command, and with a restart before each command.
#[track_caller]
fn expect_in_each_history(step: &str, commands: &[(&str, &str)]) {
    let histories: [fn(&mut Node); 3] = [|_| (), Node::commit, Node::restart];
    for between in histories {
        let mut node = Node::new(true, step);
        for (script, expected) in commands {
            between(&mut node);
            node.expect(script, expected);
        }
    }
}

#[test]
fn ending_or_blocking_the_transaction_fails_only_that_command() {
    expect_in_each_history(
        "CREATE TABLE t (a UNIQUE ON CONFLICT ROLLBACK);
         CREATE TRIGGER no BEFORE INSERT ON t WHEN new.a < 0 BEGIN SELECT RAISE(ROLLBACK, 'negative'); END;
         CREATE TABLE ids (id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO ids VALUES (9223372036854775807);
         CREATE VIRTUAL TABLE words USING fts5 (text)",
        &[
            ("INSERT INTO t VALUES (1); INSERT INTO words VALUES ('kept')", ""),
            ("INSERT INTO words VALUES ('lost'); INSERT INTO t VALUES (9), (1)", "!code 2067"),
            ("INSERT INTO t VALUES (2)", ""),
            ("INSERT INTO t VALUES (9) && INSERT INTO t VALUES (-1)", "!code 1811"),
            ("?INSERT INTO t VALUES (1); SELECT count(*) FROM t", "!code 516"),
            ("?INSERT INTO t VALUES (1); INSERT OR ABORT INTO t VALUES (2)", "!code 516"),
            ("?INSERT INTO t VALUES (1); SAVEPOINT s; INSERT OR ABORT INTO t VALUES (9), (2)", "!code 516"),
            ("INSERT OR FAIL INTO t VALUES (9), (1)", "!code 2067"),
            ("INSERT INTO ids VALUES (NULL)", "!code 13,"),
            ("DELETE FROM t RETURNING a => SAVEPOINT one", "!code 5,"),
            ("RELEASE raftbare", "!code 23,"),
            ("VACUUM", "!code 1,"),
            ("SELEC", "!code 1,"),
            ("?INSERT INTO t VALUES (9) && SELEC; SAVEPOINT open; INSERT INTO t VALUES (3)", ""),
            ("SELECT a FROM t; SELECT * FROM words ('kept OR lost')", "1 2 3 kept"),
        ],
    );
}

#[test]
fn repeated_commands_and_timers_keep_their_dates() {
    let mut node = Node::new(true, "CREATE TABLE t (a NOT NULL)");
    node.state.wake_up(&node.context);
    node.expect("INSERT INTO t VALUES (time())", "");
    node.context.unix_time_ms = Some(0);
    node.expect("INSERT OR ROLLBACK INTO t VALUES (NULL)", "!code 1299");
    node.expect(
        "SELECT a FROM t; SELECT date()",
        "2031-02-03 04:05:06 1970-01-01",
    );
}

#[test]
fn sql_results_change_at_the_format_upgrade() {
    let cases = [
        ("SELECT floor(1.5)", "!no such function", "1.0"),
        (
            "SELECT 'a' < 'b' COLLATE backwards",
            "!no such collation",
            "0",
        ),
        ("SELECT date()", "!context.time_ms", "!CALENDAR_TIME_SINCE"),
        ("SELECT CURRENT_DATE", "!has failed, and", "!code 1,"),
        ("SELECT count(*) > 0 FROM DBSTAT", "1", "!code 23,"),
        (
            "SELECT fts5_source_id() > ''",
            "1",
            "!differs between nodes",
        ),
        ("SELECT max(rootpage) > 0 FROM sqlite_schema", "1", "Null"),
        ("SELECT count(*) FROM pragma_data_version", "1", "0"),
        ("DELETE FROM sqlite_stat1", "", "!code 23,"),
        ("DELETE FROM words_docsize", "", "!may not be modified"),
    ];
    let mut node = Node::new(
        false,
        "CREATE VIRTUAL TABLE words USING fts5 (text); ANALYZE words_data",
    );
    node.restart();
    cases.iter().for_each(|it| node.expect(it.0, it.1));
    node.state.migrate(&node.context, true);
    cases.iter().for_each(|it| node.expect(it.0, it.2));
    node.restart();
    cases.iter().for_each(|it| node.expect(it.0, it.2));
}

#[test]
#[should_panic = "rolled back the whole transaction"]
fn a_rollback_before_the_upgrade_is_a_poison_command() {
    Node::new(false, "CREATE TABLE t (a NOT NULL)")
        .apply("INSERT OR ROLLBACK INTO t VALUES (NULL)");
}

#[test]
fn plans_do_not_depend_on_restarts() {
    expect_in_each_history(
        "CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b); ANALYZE t;
         INSERT INTO t VALUES (1, 2), (2, 1);
         INSERT INTO sqlite_stat1 VALUES ('t', 'by_a', '1000 1'), ('t', 'by_b', '1000 900')",
        &[("SELECT a FROM t WHERE a IN (1, 2) AND b IN (1, 2)", "1 2")],
    );
}

#[test]
fn plans_do_not_depend_on_the_date_of_an_earlier_command() {
    let mut node = Node::new(
        true,
        "CREATE TABLE t (at, b); CREATE INDEX by_at ON t (at);
         WITH n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n LIMIT 2000) INSERT INTO t SELECT 3000 - i, i FROM n; ANALYZE t",
    );
    let first = "SELECT b FROM t WHERE at > unixepoch('now') LIMIT 1";
    node.expect(first, "");
    node.context.unix_time_ms = Some(0);
    let found = node.apply(first);
    node.restart();
    node.expect(first, &found);
}

#[test]
fn a_full_text_index_leaves_no_work_to_the_commit() {
    let mut node = Node::new(
        true,
        "CREATE TABLE t (text); CREATE VIRTUAL TABLE words USING fts5 (text, content = t)",
    );
    node.expect("INSERT INTO words (rowid, text) VALUES (1, 'a b')", "");
    let changes = node.state.total_changes();
    node.commit();
    assert_eq!(node.state.total_changes(), changes);
    node.expect(
        "INSERT INTO words (words, rank) VALUES ('integrity-check', 1)",
        "!code 267",
    );
}

#[test]
fn each_form_of_now_is_the_date_of_the_entry() {
    expect_in_each_history(
        "CREATE TABLE t (made DEFAULT CURRENT_TIMESTAMP, changed);
         CREATE TRIGGER stamp AFTER INSERT ON t BEGIN UPDATE t SET changed = date('NOW', '+1 day'); END",
        &[
            ("INSERT INTO t DEFAULT VALUES; SELECT * FROM t", "2031-02-03 04:05:06 2031-02-04"),
            ("SELECT CURRENT_DATE, CURRENT_TIME, strftime('%f')", "2031-02-03 04:05:06 06.007"),
            ("SELECT unixepoch(), unixepoch('subsec')", "1927857906 1927857906.007"),
            ("SELECT timediff('2031-02-03', 'now')", "-0000-00-00 04:05:06.007"),
            ("SELECT strftime(), strftime('now'), date(0, 'now')", "Null now Null"),
            ("SELECT date('now', 'localtime')", "!differs between nodes"),
        ],
    );
}

#[test]
fn no_index_contains_the_current_time() {
    let step = "CREATE TABLE t (at CHECK (time(at) NOTNULL)); CREATE INDEX days ON t (date(at));
        CREATE TABLE live (until); CREATE INDEX recent ON live (until) WHERE until > unixepoch()";
    expect_in_each_history(
        step,
        &[
            ("INSERT INTO t VALUES ('now')", "!generated column of `t`"),
            ("INSERT INTO live VALUES (1)", "!generated column of `live`"),
            ("INSERT INTO t VALUES ('never')", "!code 275"),
            (
                "INSERT INTO t VALUES (date(CURRENT_TIMESTAMP)), (time('now'))",
                "",
            ),
        ],
    );
    let node = Node::new(true, "CREATE TABLE t (at); INSERT INTO t VALUES ('now')");
    node.state.writer.set_date(Some(DATE));
    let result = schema::run(
        &node.state.writer,
        "CREATE INDEX days ON t (date(at))",
        false,
    );
    assert!(
        result
            .unwrap()
            .unwrap_err()
            .to_string()
            .contains("cannot take 'now'")
    );
}

#[test]
fn math_functions_follow_sqlite() {
    let mut node = Node::new(true, "");
    for (calls, values) in [
        (
            "ceil(1.2), ceiling(-1.2), floor(-1.2), trunc(-1.8), floor(9007199254740993)",
            "2.0 -1.0 -2.0 -1.0 9007199254740993",
        ),
        (
            "floor(' 3 '), floor('3.5'), sqrt('4e0'), sqrt('4x'), sqrt('inf'), sqrt(x'34'), sqrt(NULL)",
            "3 3.0 2.0 Null Null Null Null",
        ),
        (
            "sqrt(-1), ln(0), log(1, 5), log(2, 0), mod(1, 0), exp(1000)",
            "Null Null Null Null Null inf",
        ),
        (
            "log(100), log(2, 8), log2(8), pow(2, 10), mod(-7, 4), degrees(pi())",
            "2.0 3.0 3.0 1024.0 -3.0 180.0",
        ),
        // These bits are stored, so an update of `libm` must not change them.
        (
            "sin(1), ln(3), exp(2), atan2(1, 2)",
            "0.8414709848078965 1.0986122886681096 7.38905609893065 0.4636476090008061",
        ),
    ] {
        node.expect(&format!("SELECT {calls}"), values);
    }
}

#[test]
#[should_panic = "a collation or a function has panicked"]
fn a_panic_in_a_collation_is_a_poison_command() {
    Node::new(true, "CREATE TABLE t (a COLLATE numeric UNIQUE)")
        .apply("INSERT INTO t VALUES ('1'), ('x')");
}
