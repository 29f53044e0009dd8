//! The same types in `check` and `simulate`, with databases in memory.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::atomic::{AtomicI64, Ordering};

use raftbare_server::sqlite::rusqlite::{Connection, Result};
use raftbare_server::sqlite::{Database, Sqlite};
use raftbare_server::{Context, check};
use raftbare_sim::simulate;

/// Has the kinds of tables that need care when a database is saved and loaded.
struct Bank;

impl Database for Bank {
    /// From, to, and the amount.
    type Command = (u64, u64, u64);
    type Answer = u64;
    const SCHEMA: &[&str] = &[
        "CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER CHECK (balance >= 0)) WITHOUT ROWID;
         INSERT INTO accounts VALUES (0, 10), (1, 10), (2, 10)",
        "CREATE TABLE \"a note\" (id INTEGER PRIMARY KEY AUTOINCREMENT, owner REFERENCES accounts, twice AS (2 * id));
         CREATE TRIGGER noted AFTER UPDATE ON accounts BEGIN INSERT INTO \"a note\" (owner) VALUES (new.id); END;
         CREATE TRIGGER short AFTER INSERT ON \"a note\" BEGIN DELETE FROM \"a note\" WHERE id % 2 = 0 OR id < new.id - 4; END",
    ];

    fn apply(tables: &Connection, (from, to, amount): (u64, u64, u64), _: &Context) -> Result<u64> {
        tables
            .prepare_cached("UPDATE accounts SET balance = balance + ? WHERE id = ?")?
            .execute((amount, to))?;
        tables
            .prepare_cached("UPDATE accounts SET balance = balance - ? WHERE id = ?")?
            .execute((amount, from))?;
        tables
            .prepare_cached("SELECT seq FROM sqlite_sequence")?
            .query_one([], |row| row.get(0))
    }
}

#[test]
fn no_money_gets_lost_in_simulated_clusters() {
    let sum = |bank: &Sqlite<Bank>| {
        bank.query_one("SELECT sum(balance) FROM accounts", [], |row| row.get(0))
    };
    simulate::<Sqlite<Bank>>(|random| (random.below(3), random.below(3), random.below(15)))
        .seeds(0..2)
        .always(move |bank, context| context.version == 0 || sum(bank) == Ok(30))
        .run();
}

/// The second transfer violates the `CHECK` constraint. Its sender gets an error, which is not an undecodable answer.
#[test]
fn a_failed_command_passes_check() {
    let transfers = [(0, 1, 5), (0, 1, 100), (1, 2, 5)];
    assert_eq!(check::<Sqlite<Bank>>(transfers, 1), Ok(()));
}

#[test]
fn a_failed_command_passes_a_simulation_and_has_no_answer_to_check() {
    let balance = |bank: &Sqlite<Bank>, id: u64| -> u64 {
        let query = "SELECT balance FROM accounts WHERE id = ?";
        bank.query_one(query, [id], |row| row.get(0)).unwrap()
    };
    let answers = Rc::new(Cell::new(0));
    let counter = Rc::clone(&answers);
    simulate::<Sqlite<Bank>>(|_| (0, 1, 100))
        .draw_from_state(move |bank, random| {
            let from = random.below(3);
            let amount = balance(bank, from) + random.below(2);
            Some((from, (from + 1) % 3, amount))
        })
        .check_answer(move |before, &(from, _, amount), _, _| {
            counter.set(counter.get() + 1);
            amount <= balance(before, from)
        })
        .seeds(0..1)
        .run();
    assert!(answers.get() > 0);
}

struct Texts;

impl Database for Texts {
    type Command = String;
    type Answer = u64;
    const SCHEMA: &[&str] = &["CREATE VIRTUAL TABLE texts USING fts5 (text)"];

    fn apply(tables: &Connection, text: String, _: &Context) -> Result<u64> {
        static CALLS: AtomicI64 = AtomicI64::new(0);
        match &*text {
            "count" => tables.execute(
                "INSERT INTO texts VALUES (?)",
                [CALLS.fetch_add(1, Ordering::Relaxed)],
            )?,
            "draw" => tables.execute("INSERT INTO texts VALUES (random())", [])?,
            _ => tables.execute("INSERT INTO texts VALUES (?)", [text])?,
        };
        tables.query_one("SELECT count(*) FROM texts ('milk')", [], |row| row.get(0))
    }
}

#[test]
fn check_names_the_command_after_which_tables_differ() {
    let commands = ["warm milk", "tea", "milk again", "count"].map(String::from);
    let difference = check::<Sqlite<Texts>>(commands, 1).unwrap_err();
    assert_eq!(difference.command, 3, "{difference}");
}

#[test]
#[should_panic = "random() differs between nodes"]
fn a_forbidden_function_fails_a_simulation() {
    simulate::<Sqlite<Texts>>(|_| "draw".into()).run();
}
