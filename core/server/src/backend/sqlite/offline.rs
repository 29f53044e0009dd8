//! Operations on a file that no running node uses: [`import`], [`rehearse`] and [`vacuum`].

pub(crate) mod importer;
mod source;

use std::fs;
use std::path::Path;

use self::source::{explain, open_copy};
use super::database::Database;
use super::open;
use super::rehearsal::trial::Trial;
use super::schema::{self, Schema};
use super::validation::DryRun;
use crate::storage::atomic_file::temporary;
use crate::storage::database::error::{DatabaseError, Result};
use crate::storage::database::files::{self, Files};
use crate::storage::database::{self, metadata};
use crate::storage::log::{DiskDirectory, StoreError};
use crate::storage::markers;
use crate::storage::open::STORE;
use crate::{Stop, StopKind};

/// Creates the data directory of node `id` from an ordinary SQLite file, as the only member of a new cluster.
///
/// The file takes the place of the first `steps` steps of [`SCHEMA`](Database::SCHEMA), and must have the schema that they
/// create. The cluster runs only the later steps. Close the file before the call, which copies it together with its WAL, and
/// does not change it. Afterwards, start the node, and add others with [`Builder::join`](crate::Builder::join).
///
/// Rowids, page size, text encoding and statistics are kept.
///
/// The node starts only if those steps create the same tables, indexes, views and triggers as the file has. Layout, comments,
/// and the case and quoting of names can differ, and the file can have a migration tool's table, such as `_sqlx_migrations`.
/// Those steps may use `BEGIN`, pragmas and temporary tables, but then no cluster can start without the file, and neither can
/// `check` or a simulation.
///
/// | The import refuses | What to do in a copy of the file |
/// |---|---|
/// | an object that a step could not create, such as a deferred foreign key or a name that begins with `raftbare` | rebuild or rename the table that the error names |
/// | a row that violates a foreign key | correct the rows that `PRAGMA foreign_key_check` lists |
/// | a file that fails `PRAGMA integrity_check` | correct the rows, or use `REINDEX` or `.recover` in `sqlite3` |
/// | the rowid 2^63 − 1 | give that row another ID |
pub fn import<D: Database>(
    file: impl AsRef<Path>,
    id: u64,
    data_dir: impl AsRef<Path>,
    steps: u32,
) -> Result<(), Stop> {
    importer::run(
        Schema::of::<D>(),
        file.as_ref(),
        id,
        data_dir.as_ref(),
        steps,
    )
}

/// Tries the steps of [`SCHEMA`](Database::SCHEMA) that a [backup](crate::Service::backup) lacks, and returns their number.
///
/// The error names the step that fails, with its SQL error. The backup is not changed: the steps run on a copy in
/// [`std::env::temp_dir`].
#[doc(alias("dry_run", "try_migrations"))]
pub fn rehearse<D: Database>(backup: impl AsRef<Path>) -> Result<u32, Stop> {
    let (backup, copy) = (backup.as_ref(), temporary(&std::env::temp_dir()));
    let schema = Schema::of::<D>();
    let dry_run = DryRun::of(schema)?;
    dry_run.log_warnings();
    let result = open_copy(backup, &copy).and_then(|connection| {
        open::check(schema, &connection)?;
        let version = schema::version(&connection)?;
        Ok((version, Trial::begin(connection, schema)?.run()?))
    });
    let _ = files::remove(&copy);
    let (backup, copy, len) = (backup.display(), copy.display(), schema.steps.len() as u32);
    match result.map_err(|it| explain(&it, &format!("rehearse on {copy}, a copy of {backup}")))? {
        (version, Some(it)) => {
            // No rows can cure a statement that steps may not use.
            dry_run.check_pending(|| version)?;
            Err(Stop::usage(format!(
                "step {} of SCHEMA fails on {backup}: {}. Correct the step, or the rows",
                it.step, it.error
            )))
        }
        (version, None) => len.checked_sub(version).ok_or_else(|| {
            let text = format!(
                "{backup} has run {version} steps, but SCHEMA has {len}: use a newer binary"
            );
            Stop::store(StopKind::WrongData, text)
        }),
    }
}

/// Rewrites the database of a stopped node without its free pages. Rows and rowids do not change, so the other members can
/// keep running.
///
/// Afterwards, the file shrinks by itself, even if it did not before. The data directory needs space for a second copy of the
/// rows. A crash leaves either the old or the new file.
#[doc(alias("shrink", "compact", "defrag"))]
pub fn vacuum<D: Database>(data_dir: impl AsRef<Path>) -> Result<(), Stop> {
    vacuum_with(Schema::of::<D>(), data_dir.as_ref()).map(drop)
}

/// As [`vacuum`]. Returns the new length of the file.
pub(crate) fn vacuum_with(schema: Schema, data_dir: &Path) -> Result<u64, Stop> {
    let (store, files) = (data_dir.join(STORE), Files::of(data_dir));
    let run = || {
        if !(markers::has_database(&store) && files.exist()?) {
            let text =
                "it has no database: give the data directory of a node whose state is in SQLite";
            return Err(DatabaseError::new(StopKind::MissingData, text));
        }
        let lock = DiskDirectory::open(&store, true).map_err(StoreError::into_stop);
        let _lock = lock.map_err(DatabaseError::Other)?;
        files.finish_replacing()?;
        let copied = copy_vacuumed(schema, &files);
        copied.inspect_err(|_| drop(files::remove(&files.staged())))?;
        files.replace()?;
        Ok(fs::metadata(files.database())?.len())
    };
    run().map_err(|it| explain(&it, &format!("vacuum {}", data_dir.display())))
}

fn copy_vacuumed(schema: Schema, files: &Files) -> Result<()> {
    let was_sealed = !files::is_unsealed(&files.database())?;
    files::verify(&files.database(), || false)?;
    let connection = schema.prepared(files::connect(&files.database())?)?;
    metadata::service(&connection)?;
    database::vacuum::copy(&connection, &files.staged())?;
    // `restore` must still recognize the file of a crashed node.
    Ok(files::set_sealed(&files.staged(), was_sealed)?)
}
