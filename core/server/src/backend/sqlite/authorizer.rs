//! [`Authorizer`]: the SQLite authorizer that limits the statements of commands and migration steps.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ErrorCode};

use crate::util::lock::lock;
use crate::util::running_command::RunningCommand;

/// A command looks for an interrupt after this many SQLite instructions.
const INSTRUCTIONS: i32 = 1_000;
/// The virtual tables that show pages or prepared statements.
const LOCAL_TABLES: &[&str] = &["dbstat", "sqlite_dbpage", "sqlite_stmt"];
/// The statistics of the query planner. A connection reads them only when it loads the schema.
const STATISTICS: &[&str] = &["sqlite_stat1", "sqlite_stat4"];

thread_local! {
    /// The rollback hook must capture nothing: when a connection closes within a transaction, rusqlite's closure is freed
    /// before SQLite calls it.
    static ROLLBACKS: Cell<u64> = const { Cell::new(0) };
}

/// Returns the number of transactions that writers have rolled back on this thread.
pub(super) fn rollbacks() -> u64 {
    ROLLBACKS.get()
}

/// The kind of code that is running on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Runtime,
    Schema,
    /// A step that runs with foreign keys off.
    Rebuild,
    Command,
}

/// The mode of a connection, shared with its hooks.
#[derive(Debug, Default, Clone)]
pub(super) struct Authorizer {
    mode: Arc<AtomicU8>,
    /// The table of the last `DROP TABLE` that was prepared.
    dropped: Arc<Mutex<Option<String>>>,
    is_upgraded: Arc<AtomicBool>,
    pub(super) running: Arc<RunningCommand>,
}

impl Authorizer {
    pub(super) fn enforce(connection: &mut Connection) -> rusqlite::Result<Self> {
        let authorizer = Self {
            running: RunningCommand::of_this_thread(),
            ..Self::default()
        };
        let (statements, commits) = (authorizer.clone(), authorizer.clone());
        connection.authorizer(Some(move |it: AuthContext<'_>| statements.authorize(&it)))?;
        // After a rollback of the whole transaction, each further statement would commit on its own.
        connection.commit_hook(Some(move || !commits.is(Mode::Runtime)))?;
        connection.rollback_hook(Some(|| ROLLBACKS.set(rollbacks() + 1)))?;
        let progress = authorizer.clone();
        connection.progress_handler(INSTRUCTIONS, Some(move || progress.must_interrupt()))?;
        Ok(authorizer)
    }

    /// Switches to the rules of format 2.
    pub(super) fn upgrade(&self) {
        self.is_upgraded.store(true, Relaxed);
    }

    pub(super) fn is_upgraded(&self) -> bool {
        self.is_upgraded.load(Relaxed)
    }

    fn must_interrupt(&self) -> bool {
        self.running.is_interrupted() && self.is(Mode::Command)
    }

    fn authorize(&self, context: &AuthContext<'_>) -> Authorization {
        // This ends a loop of statements that are too short for the progress handler.
        if self.must_interrupt() {
            return Authorization::Deny;
        }
        if self.is_upgraded()
            && !self.is(Mode::Runtime)
            && let Some(decision) = hide_history(context, self.is(Mode::Command))
        {
            return decision;
        }
        match context.action {
            AuthAction::DropTable { table_name } => *lock(&self.dropped) = Some(table_name.into()),
            // SQLite's recipe for a rebuild has these, and the runtime does their work around the step.
            AuthAction::Pragma { pragma_name, .. }
                if self.is(Mode::Rebuild)
                    && ["foreign_keys", "foreign_key_check"]
                        .iter()
                        .any(|it| it.eq_ignore_ascii_case(pragma_name)) =>
            {
                return Authorization::Ignore;
            }
            _ => {}
        }
        match self.is(Mode::Runtime) || allows(context, !self.is(Mode::Command)) {
            true => Authorization::Allow,
            false => Authorization::Deny,
        }
    }

    /// Returns the table of a `DROP TABLE` that was prepared since the last call.
    pub(super) fn take_dropped(&self) -> Option<String> {
        lock(&self.dropped).take()
    }

    fn is(&self, mode: Mode) -> bool {
        self.mode.load(Relaxed) == mode as u8
    }

    /// Runs `work` in this mode. After a panic, the mode stays set, so the connection commits nothing.
    pub(super) fn during<T>(&self, mode: Mode, work: impl FnOnce() -> T) -> T {
        let before = self.mode.swap(mode as u8, Relaxed);
        let result = work();
        self.mode.store(before, Relaxed);
        result
    }
}

/// Returns whether a table or savepoint belongs to the runtime.
pub(super) fn is_reserved(name: &str) -> bool {
    name.get(..8)
        .is_some_and(|it| it.eq_ignore_ascii_case("raftbare"))
}

/// Decides about the actions that format 1 allows, although their results depend on the history of a node.
fn hide_history(context: &AuthContext<'_>, is_command: bool) -> Option<Authorization> {
    use AuthAction::*;
    let is_in =
        |names: &[&str], name: &str| names.iter().any(|listed| listed.eq_ignore_ascii_case(name));
    match context.action {
        Read {
            table_name: name, ..
        }
        | CreateVtable {
            module_name: name, ..
        } if is_in(LOCAL_TABLES, name) => Some(Authorization::Deny),
        Insert { table_name } | Update { table_name, .. } | Delete { table_name }
            if is_command && is_in(STATISTICS, table_name) =>
        {
            Some(Authorization::Deny)
        }
        Read {
            table_name: "sqlite_master",
            column_name: "rootpage",
        } if is_command => Some(Authorization::Ignore),
        // FTS5 uses this pragma to notice other writers, so it must not fail. There are no other writers.
        Pragma {
            pragma_name: "data_version",
            ..
        } => Some(Authorization::Ignore),
        _ => None,
    }
}

fn allows(context: &AuthContext<'_>, is_step: bool) -> bool {
    use AuthAction::*;
    // Nodes batch their commands into different transactions, so the page layout in `dbstat` differs between them.
    let is_shared = |name: &str| !is_reserved(name) && name != "dbstat";
    match context.action {
        Select | Recursive | Function { .. } => true,
        Read { table_name, .. } => is_shared(table_name),
        // ALTER TABLE looks through the temporary schema.
        Update { table_name, .. } => is_shared(table_name),
        Insert { table_name } | Delete { table_name } => {
            is_shared(table_name) && context.database_name != Some("temp")
        }
        Savepoint { savepoint_name, .. } => !is_reserved(savepoint_name),
        // Full-text indexes and R-trees run these, and ALTER TABLE runs the check.
        Pragma {
            pragma_name,
            pragma_value,
        } => {
            (pragma_value.is_none() && ["data_version", "page_size"].contains(&pragma_name))
                || (is_step && pragma_name == "quick_check")
        }
        CreateTable { table_name }
        | CreateIndex { table_name, .. }
        | CreateTrigger { table_name, .. }
        | CreateVtable { table_name, .. }
        | AlterTable { table_name, .. }
        | DropTable { table_name }
        | CreateView {
            view_name: table_name,
        } => is_step && is_shared(table_name),
        DropIndex { .. }
        | DropTrigger { .. }
        | DropView { .. }
        | DropVtable { .. }
        | Reindex { .. }
        | Analyze { .. } => is_step,
        _ => false,
    }
}

/// Returns the text of an error, with the rule if one was broken.
pub(super) fn explain(error: &rusqlite::Error) -> String {
    match error.sqlite_error_code() {
        Some(ErrorCode::AuthorizationForStatementDenied) => format!(
            "{error}. Change the schema only in SCHEMA, and use no BEGIN, COMMIT, PRAGMA, ATTACH, temporary tables, or \
             names that begin with `raftbare`"
        ),
        _ => error.to_string(),
    }
}
