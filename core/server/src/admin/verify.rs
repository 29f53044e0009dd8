//! [`verify`]: checks a backup without restoring it.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;

use raftbare_service::StateMachine;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Fault, Replicated, version_in_snapshot};

use crate::storage::backup;
#[cfg(feature = "sqlite")]
use crate::storage::database;
use crate::storage::open::STORE;
use crate::{Stop, StopKind};

#[cfg(not(feature = "sqlite"))]
pub(crate) const NEEDS_SQLITE: &str = "it is a SQLite database, and this binary was built without the feature `sqlite`: use `raftbare-ctl`";

/// What a valid backup contains.
#[derive(Debug)]
pub(crate) struct Summary {
    pub(crate) service: String,
    /// The index of the last log entry in the state.
    pub(crate) index: u64,
    /// The lowest version of a binary that can read the state.
    pub(crate) version: u32,
    /// The length of the file.
    pub(crate) len: u64,
    pub(crate) is_database: bool,
}

/// Verifies the checksum of a backup, or the structure of a database, which has no checksum.
pub(crate) fn verify(file: &Path) -> Result<Summary, Stop> {
    let metadata = fs::metadata(file).map_err(Stop::of_file)?;
    if !metadata.is_file() {
        return Err(Stop::store(StopKind::WrongData, "it is not a file"));
    }
    let mut start = Vec::new();
    let read = File::open(file).and_then(|it| it.take(15).read_to_end(&mut start));
    read.map_err(Stop::of_file)?;
    let is_database = start == b"SQLite format 3";
    let (service, index, version) = if is_database {
        #[cfg(not(feature = "sqlite"))]
        return Err(Stop::store(StopKind::WrongData, NEEDS_SQLITE));
        #[cfg(feature = "sqlite")]
        database::verify_backup(file).map_err(database::error::DatabaseError::into_stop)?
    } else {
        // A large file of another kind is refused by its first bytes.
        let bytes = match start == backup::MAGIC {
            true => fs::read(file).map_err(Stop::of_file)?,
            false => start,
        };
        let (end, state, service) = backup::read(&bytes)?;
        (
            service.to_owned(),
            end.index.get(),
            version_in_snapshot(state).unwrap_or(0),
        )
    };
    Ok(Summary {
        service,
        index,
        version,
        len: metadata.len(),
        is_database,
    })
}

/// [`decode`], for the state machine of this binary.
pub(crate) type Decode = fn(&Path) -> Result<bool, Stop>;

/// Decodes the backup of a state in memory, as a restored node would. Returns `false` if `M` does not support its version.
pub(crate) fn decode<M: StateMachine>(file: &Path) -> Result<bool, Stop> {
    let bytes = fs::read(file).map_err(Stop::of_file)?;
    let (_, state, _) = backup::read(&bytes)?;
    let remedy = match Replicated::<M>::default().load(state) {
        Ok(()) => return Ok(true),
        Err(Fault::Newer(_) | Fault::Retired(_)) => return Ok(false),
        Err(Fault::NoUpgrade { stored, .. }) => &format!("Let `upgrade` read version {stored}"),
        Err(_) => {
            "If the type of the state has changed, raise `VERSION` and implement `upgrade`. Otherwise that type has a serde \
             attribute for JSON, such as `skip_serializing_if` or `tag`: keep the nodes running, because their memory can be the \
             last readable copy"
        }
    };
    let text = format!("its checksum is right, but this binary cannot decode its state. {remedy}");
    Err(Stop::store(StopKind::UnreadableData, text))
}

/// Returns whether a path is inside the store of a node, or could be a file of the database beside that store.
pub(crate) fn belongs_to_node(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_database = ["state.sqlite", "state.new", "state.ready"].map(|it| name.starts_with(it));
    let parent = file.with_file_name(".").canonicalize().unwrap_or_default();
    let is_store = parent.to_string_lossy().ends_with(STORE) && parent.join("lock").exists();
    is_store || (is_database.contains(&true) && parent.join(STORE).exists())
}
