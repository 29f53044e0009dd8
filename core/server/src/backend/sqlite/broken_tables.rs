//! Finds the tables that no command can change. SQLite checks a foreign key or a trigger only when a statement needs it.

use rusqlite::Connection;

use super::rows::{self, quote};
use super::step_error::message_of;

/// Returns a sentence for each table whose foreign keys or triggers name something that does not exist.
pub(super) fn find(connection: &Connection) -> rusqlite::Result<Vec<String>> {
    let mut columns = connection.prepare("SELECT name FROM pragma_table_info(?)")?;
    let mut shadows =
        connection.prepare("SELECT 1 FROM pragma_table_list(?) WHERE type = 'shadow'")?;
    let mut sentences = Vec::new();
    for name in rows::names(connection)? {
        // Only its virtual table may change a shadow table.
        if shadows.exists([&name])? {
            continue;
        }
        let table = quote(&name);
        let assign = |column: String| format!("{0} = {0}", quote(&column));
        let assignments = columns.query_map([&name], |row| row.get(0).map(assign))?;
        let assignments = assignments.collect::<Result<Vec<_>, _>>()?.join(", ");
        let statements = [
            format!("DELETE FROM {table}"),
            format!("INSERT INTO {table} DEFAULT VALUES"),
            format!("UPDATE {table} SET {assignments}"),
        ];
        let mut errors = statements
            .iter()
            .filter_map(|it| connection.prepare(it).err());
        sentences.extend(errors.next().map(|error| {
            format!(
                "commands cannot change the table `{name}` ({}): add a step that corrects the foreign key or the trigger",
                message_of(&error)
            )
        }));
    }
    Ok(sentences)
}

#[cfg(test)]
mod tests {
    use rusqlite::config::DbConfig;

    use super::*;

    #[test]
    fn only_tables_with_a_broken_foreign_key_or_trigger_are_found() -> rusqlite::Result<()> {
        let intact = r#"PRAGMA foreign_keys = ON;
            CREATE TABLE a (id INTEGER PRIMARY KEY AUTOINCREMENT, url NOT NULL, twice AS (id * 2));
            CREATE TABLE "b""" ("i d" REFERENCES a, PRIMARY KEY ("i d")) WITHOUT ROWID;
            CREATE VIRTUAL TABLE words USING fts5(text);"#;
        for (mistake, count) in [
            ("", 0),
            ("CREATE TABLE c (x REFERENCES missing)", 1),
            ("CREATE TABLE c (x REFERENCES a (url))", 2),
            (
                "CREATE TRIGGER t AFTER UPDATE OF url ON a BEGIN INSERT INTO a (missing) VALUES (1); END",
                1,
            ),
        ] {
            let connection = Connection::open_in_memory()?;
            connection.execute_batch(&format!("{intact} {mistake}"))?;
            connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true)?;
            let found = find(&connection)?;
            assert_eq!(found.len(), count, "{mistake}: {found:?}");
        }
        Ok(())
    }
}
