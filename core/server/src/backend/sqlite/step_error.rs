//! [`StepError`]: why a migration step has failed, with the statement and with advice that applies to steps.

use std::fmt;

use rusqlite::{Error, ErrorCode};

use super::functions::IN_COMMAND;
use crate::storage::database::catalog;

/// The most characters of a statement in a message.
const EXCERPT_CHARS: usize = 60;
/// Replaces the advice for a nondeterministic function, because a step has no command.
const IN_STEP: &str = "compute the value from the row, such as from its rowid. Or add the column in this step, fill it with \
     commands, and add its constraints in a later release";
const TIME_IN_COMMAND: &str = "put the time into the command, or ";

#[derive(Debug, PartialEq)]
pub(super) struct StepError {
    pub(super) error: Error,
    /// `None` if a check after the last statement has failed.
    statement: Option<Statement>,
}

#[derive(Debug, PartialEq)]
struct Statement {
    /// The line of the step in which the statement begins, counted from 1.
    line: usize,
    excerpt: String,
}

impl StepError {
    /// `rest` is the end of `step` that follows the last successful statement, if that is known.
    pub(super) fn new(error: Error, step: &str, rest: Option<&str>) -> Self {
        let rest = rest.map(skip_comments).filter(|it| !it.is_empty());
        let statement = rest.map(|rest| Statement {
            line: 1 + step[..step.len() - rest.len()].matches('\n').count(),
            excerpt: excerpt(rest),
        });
        Self { error, statement }
    }
}

impl fmt::Display for StepError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let code = self.error.sqlite_error_code();
        let is_refused = code == Some(ErrorCode::AuthorizationForStatementDenied);
        let reason = match is_refused {
            true => "a step may not use this statement".to_owned(),
            false => message_of(&self.error),
        };
        let reason = reason.replace(IN_COMMAND, IN_STEP);
        f.write_str(&reason.replace(TIME_IN_COMMAND, ""))?;
        if let Some(Statement { line, excerpt }) = &self.statement {
            write!(f, " (line {line}: `{excerpt}`)")?;
            if is_refused {
                write!(f, ". {}", alternative(excerpt))?;
            }
        }
        let missing = reason.strip_prefix("no such table: ");
        if missing.is_some_and(catalog::is_tool_table) {
            f.write_str(". Only an imported file has the table of a migration tool, so drop it with `IF EXISTS`")?;
        }
        Ok(())
    }
}

/// Returns SQLite's message. The whole error would repeat the rest of the SQL.
pub(super) fn message_of(error: &Error) -> String {
    match error {
        Error::SqlInputError { msg, .. } => msg.clone(),
        error => error.to_string(),
    }
}

/// Returns what to do instead of a statement that the authorizer has refused.
fn alternative(statement: &str) -> &'static str {
    let statement = statement.to_ascii_lowercase();
    let begins = |words: &[&str]| words.iter().any(|word| statement.starts_with(word));
    if begins(&["begin", "commit", "end", "rollback"]) {
        "Remove it: the node runs all new steps in one transaction"
    } else if begins(&["pragma"]) {
        "Remove it. Only `PRAGMA foreign_keys=OFF` is allowed as the first statement of a step"
    } else if begins(&["create temp"]) {
        "Create it without TEMP, and drop it at the end of the step"
    } else {
        "Use no ATTACH, temporary tables, `dbstat`, functions such as `pragma_table_info`, or names that begin with \
         `raftbare`. `sqlite_schema` has the definitions of the tables"
    }
}

/// Skips the white space, comments and empty statements at the beginning.
fn skip_comments(mut sql: &str) -> &str {
    loop {
        sql = sql.trim_start_matches(|it: char| it.is_whitespace() || ";\u{feff}".contains(it));
        let mut comments = [("--", "\n"), ("/*", "*/")].into_iter();
        match comments.find_map(|(start, end)| Some((sql.strip_prefix(start)?, end))) {
            Some((comment, end)) => sql = comment.split_once(end).map_or("", |it| it.1),
            None => return sql,
        }
    }
}

/// Returns the beginning of the first statement, in one line.
fn excerpt(sql: &str) -> String {
    let statement = sql.split(';').next().unwrap_or_default();
    let line = Vec::from_iter(statement.split_whitespace()).join(" ");
    match line.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}...", &line[..end]),
        None => line,
    }
}
