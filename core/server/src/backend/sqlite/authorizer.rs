//! [`Authorizer`]: the SQLite authorizer that limits the statements of commands and migration steps.

use std::sync::atomic::{AtomicU8, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, ErrorCode};

use crate::util::lock::lock;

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
}

impl Authorizer {
    pub(super) fn enforce(connection: &mut Connection) -> rusqlite::Result<Self> {
        let authorizer = Self::default();
        let (statements, commits) = (authorizer.clone(), authorizer.clone());
        connection.authorizer(Some(move |it: AuthContext<'_>| statements.authorize(&it)))?;
        // After a rollback of the whole transaction, each further statement would commit on its own.
        connection.commit_hook(Some(move || !commits.is(Mode::Runtime)))?;
        Ok(authorizer)
    }

    fn authorize(&self, context: &AuthContext<'_>) -> Authorization {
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
