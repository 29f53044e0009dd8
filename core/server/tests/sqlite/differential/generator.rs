//! Generates schemas and commands from templates.
//!
//! | In a template | Becomes |
//! |---|---|
//! | `{a/b/c}` | one of the alternatives |
//! | `#`, `~` | a small number; a word |
//! | `@`, `^` | the name of a table; that of its parent |

use raftbare_sim::random::Random;

use super::interpreter::Statement;

const WORDS: [&str; 8] = ["ash", "Ash", "elm", "elms", "fir", "oak", "öak", "yew"];

const TABLE: &str = "
    CREATE TABLE @ (
        id {INTEGER/INT} NOT NULL,
        parent INT REFERENCES ^ (id) ON DELETE ACTION ON UPDATE {CASCADE/SET NULL/NO ACTION},
        name TEXT {/COLLATE NOCASE/COLLATE RTRIM} NOT NULL UNIQUE {///ON CONFLICT ROLLBACK/ON CONFLICT FAIL},
        amount {INT/REAL/ANY} DEFAULT # CHECK (amount >= 0),
        twice ANY AS (amount * 2) {STORED/VIRTUAL},
        {PRIMARY KEY (id)/PRIMARY KEY (id DESC)/UNIQUE (id), PRIMARY KEY (name COLLATE NOCASE DESC, id)}
    ) {/STRICT/WITHOUT ROWID};
    CREATE INDEX @_index ON @ ({parent/amount DESC, name/lower(name)}) {/WHERE amount > #};
    CREATE VIEW @_view AS SELECT c.id, c.name, p.amount FROM @ c {LEFT/} JOIN ^ p ON p.id = c.parent;
    CREATE TRIGGER @_instead INSTEAD OF INSERT ON @_view BEGIN
        INSERT INTO @ (id, name) VALUES (new.id, new.name); INSERT INTO audit (event) VALUES ('write to a view');
    END;
    CREATE TRIGGER @_guard {BEFORE/AFTER} UPDATE ON @ WHEN new.amount > 999 BEGIN
        SELECT RAISE({ABORT/FAIL/ROLLBACK}, 'too much');
    END;
    CREATE VIRTUAL TABLE @_names USING fts5(name {/, content=''/, content=@, content_rowid=id} {/, prefix=2});
    CREATE TRIGGER @_inserted AFTER INSERT ON @ BEGIN
        INSERT INTO @_names (rowid, name) VALUES ((SELECT seq FROM sqlite_sequence), new.name);
        INSERT INTO audit (event) VALUES ('trigger');
    END;
    CREATE TRIGGER @_deleted AFTER DELETE ON @ WHEN old.parent != old.id AND old.parent NOT IN (SELECT id FROM ^) BEGIN
        INSERT INTO audit (event) VALUES ('cascade');
    END;
    CREATE VIRTUAL TABLE @_words USING fts5(
        body {//, content='', contentless_delete=1} {/, tokenize=porter/, tokenize=trigram/, detail=column}
    );
    CREATE VIRTUAL TABLE @_boxes USING {rtree/rtree_i32}(id, low, high {/, +note});";

/// The events that triggers write into `audit`.
pub(super) const EVENTS: [&str; 3] = ["trigger", "write to a view", "cascade"];

/// Each kind counts as done if its last statement returns a row in a command that commits. `;;` separates statements, and
/// the SQL after `=>` runs for each row.
#[rustfmt::skip]
pub(super) const KINDS: &[(&str, &str)] = &[
    ("insert", "INSERT {/OR IGNORE/OR REPLACE/OR FAIL} INTO @ (id, name) VALUES (#, '~ #'), (#, '~ #') RETURNING *"),
    ("foreign key", "INSERT OR IGNORE INTO @ (id, parent, name) SELECT (id + #) % 60, id, '~ #' || id FROM ^ ORDER BY id LIMIT 6 RETURNING id"),
    ("upsert", "INSERT INTO @ (id, name) SELECT id, '~' || id FROM @ WHERE id > # ORDER BY id LIMIT 2
        ON CONFLICT (id) DO UPDATE SET amount = amount + 1, name = excluded.name ON CONFLICT DO NOTHING RETURNING *"),
    ("update", "UPDATE {/OR IGNORE} @ SET {amount = #/id = #/parent = NULL} WHERE id % 9 = # % 9;; SELECT changes() WHERE changes()"),
    ("delete", "DELETE FROM @ WHERE id % 7 = # % 7 RETURNING id, name"),
    ("view", "INSERT INTO @_view VALUES (#, '~ #', 0);; SELECT *, sum(amount) OVER (ORDER BY id) FROM @_view ORDER BY id LIMIT 3"),
    ("date", "INSERT INTO audit (event) VALUES ('date');; SELECT at, date(at, '+# days') FROM audit WHERE id = last_insert_rowid()"),
    ("fts5 write", "{INSERT/REPLACE} INTO @_words (rowid, body) VALUES (#, '~ ~ ~');; SELECT last_insert_rowid()"),
    ("fts5 change", "{DELETE FROM @_words/UPDATE @_words SET body = '~ ~'} WHERE rowid % 5 = # % 5;; SELECT 1 WHERE changes()"),
    ("fts5 merge", "INSERT INTO @_words {(@_words) VALUES ('optimize')/(@_words, rank) VALUES ('merge', -#)};; SELECT 1 FROM @_words('~')"),
    ("fts5 search", "SELECT rowid, rank FROM @_words('~ {OR/AND/NOT} ~') ORDER BY rank, rowid"),
    ("fts5 by trigger", "SELECT rowid FROM @_names('~*') ORDER BY rowid DESC LIMIT 3"),
    ("r-tree write", "REPLACE INTO @_boxes (id, low, high) SELECT id * # % 400, id, id + # FROM @;; SELECT 1 WHERE changes()"),
    ("r-tree delete", "DELETE FROM @_boxes WHERE low > # AND high < #;; SELECT 1 WHERE changes()"),
    ("r-tree search", "SELECT * FROM @_boxes WHERE low < # AND high > # LIMIT 5"),
    ("loop over RETURNING", "UPDATE @ SET amount = # WHERE id % 9 = # % 9 RETURNING id => REPLACE INTO @_words (rowid, body) VALUES (#, '~')"),
    ("savepoint in a loop", "SELECT id FROM @ ORDER BY id LIMIT 2 => SAVEPOINT one; DELETE FROM @_words WHERE rowid = #; {ROLLBACK TO one;/} RELEASE one"),
];

/// What can follow statements within a savepoint.
pub(super) const SAVEPOINT_ENDS: [(&str, &str); 3] = [
    ("released savepoint", "RELEASE own;; SELECT 1"),
    (
        "rolled-back savepoint",
        "ROLLBACK TO own;; RELEASE own;; SELECT 1",
    ),
    ("open savepoint", "SELECT 1"),
];

const FAILING: &[&str] = &[
    "INSERT OR {ABORT/FAIL} INTO @ (id, name) VALUES (100, '~'), (101, 'twin'), (102, 'twin')",
    "INSERT OR ROLLBACK INTO @ (id, name) VALUES (#, NULL)",
    "UPDATE OR ROLLBACK @ SET amount = -1",
    "INSERT INTO @ (id, name, parent) VALUES (200, 'orphan', 999)",
    "UPDATE @ SET amount = 1000 WHERE id > #",
    "DELETE FROM @ WHERE id > # RETURNING id => SAVEPOINT one; RELEASE one",
    "SELECT id FROM @_boxes => INSERT INTO @_boxes (low, high) VALUES (0, 1)",
    "INSERT {/OR ROLLBACK} INTO @_boxes (id, low, high) VALUES (#, 0, 1), (#, 1, 0)",
    "INSERT INTO audit (id) VALUES ('~')",
    "SELECT zeroblob(2e9)",
    "{SELEKT/SELECT * FROM missing/RELEASE missing/SELECT json('~')/SELECT * FROM @_words('AND')}",
];

/// Statements, each with the kind that it completes.
pub(super) type Command = Vec<(Statement, Option<&'static str>)>;

pub(super) struct Generator {
    random: Random,
    /// The parent of each table.
    parents: Vec<u64>,
}

impl Generator {
    pub(super) fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let parents = (0..2 + random.below(3))
            .map(|it| random.below(it.max(1)))
            .collect();
        Self { random, parents }
    }

    pub(super) fn schema(&mut self) -> String {
        let mut sql = "INSERT INTO audit VALUES (1, 'start', NULL);".to_owned();
        for table in 0..self.parents.len() {
            let action = match table {
                1 => "DELETE CASCADE",
                _ => "DELETE {CASCADE/SET NULL/SET DEFAULT/RESTRICT/NO ACTION}",
            };
            sql += &self.expand(&TABLE.replace("DELETE ACTION", action), table);
        }
        sql
    }

    /// Returns queries that together show all rows and index entries.
    pub(super) fn dump(&self) -> Vec<String> {
        let mut queries = vec![
            "SELECT * FROM audit".to_owned(),
            "SELECT * FROM sqlite_sequence".to_owned(),
        ];
        for it in 0..self.parents.len() {
            queries.push(format!("SELECT * FROM t{it} NOT INDEXED"));
            queries.push(format!("SELECT * FROM t{it}_boxes"));
            queries.push(format!("SELECT rowid, * FROM t{it}_words"));
            for index in ["words", "names"] {
                queries
                    .extend(WORDS.map(|word| format!("SELECT rowid FROM t{it}_{index}('{word}')")));
            }
        }
        queries
    }

    pub(super) fn command(&mut self) -> Command {
        let mut command = Command::new();
        self.block(&mut command);
        command
    }

    fn block(&mut self, command: &mut Command) {
        for _ in 0..=self.random.below(3) {
            let (kind, template) = match self.random.below(8) {
                0 => (None, self.pick(FAILING)),
                1 => {
                    self.push(command, None, "SAVEPOINT own");
                    self.block(command);
                    let (kind, template) = self.pick(&SAVEPOINT_ENDS);
                    (Some(kind), template)
                }
                _ => {
                    let (kind, template) = self.pick(KINDS);
                    (Some(kind), template)
                }
            };
            self.push(command, kind, template);
        }
    }

    fn push(&mut self, command: &mut Command, kind: Option<&'static str>, template: &str) {
        let table = self.random.below(self.parents.len() as u64) as usize;
        // A second statement reports the effect of the first, so it must not run after an error.
        let ignores_errors = !template.contains(";;") && self.random.chance(400);
        for sql in self.expand(template, table).split(";;") {
            let (sql, per_row) = sql.split_once("=>").unwrap_or((sql, ""));
            let (sql, per_row) = (sql.to_owned(), per_row.to_owned());
            command.push((
                Statement {
                    sql,
                    per_row,
                    ignores_errors,
                },
                None,
            ));
        }
        command.last_mut().unwrap().1 = kind;
    }

    fn expand(&mut self, template: &str, table: usize) -> String {
        let (mut letters, mut sql) = (template.chars(), String::new());
        while let Some(letter) = letters.next() {
            sql += &match letter {
                '{' => {
                    let all: String = letters.by_ref().take_while(|it| *it != '}').collect();
                    let chosen = self.pick(&Vec::from_iter(all.split('/')));
                    self.expand(chosen, table)
                }
                '#' => self.random.below(60).to_string(),
                '~' => self.pick(&WORDS).to_owned(),
                '@' => format!("t{table}"),
                '^' => format!("t{}", self.parents[table]),
                _ => letter.to_string(),
            };
        }
        sql
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        *self.random.pick(items).unwrap()
    }
}
