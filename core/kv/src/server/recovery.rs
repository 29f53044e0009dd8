//! `recover`: makes one stopped server the only member, after quorum loss or the loss of the newest writes.

use std::path::PathBuf;

use raftbare_server::StopKind;
use raftbare_server::custom::{self, Witnesses};

use crate::server::open_store;
use crate::util::failure::Failure;
use crate::v1::store;

#[derive(Debug, Clone)]
pub struct Options {
    pub id: u64,
    pub dir: PathBuf,
    /// The node IDs of all other members.
    pub others: Vec<u64>,
    /// The node ID of a witness, and its serial device or address.
    pub witness: Option<(u64, String)>,
    /// Whether to recover without fencing the witness.
    pub is_witness_lost: bool,
}

/// Makes this server the only member of its cluster.
pub async fn run(options: Options) -> Result<(), Failure> {
    let id = options.id;
    let (path, redb, _) = store::layout(&options.dir, id);
    let has_last_copy = custom::has_last_copy(id, &options.dir);
    if !(path.is_dir() || redb.exists()) {
        return Err(Failure::usage(format!(
            "there is no store {}: correct --id or --dir",
            path.display()
        )));
    }
    let witnesses = match options.is_witness_lost {
        true => Witnesses::Lost,
        false => Witnesses::Dismiss(options.witness),
    };
    let store = open_store(id, &options.dir, true)?;
    let lacks_others = options.others.is_empty() && has_last_copy;
    match custom::recover_in(id, &options.dir, store, &options.others, witnesses).await {
        Err(stop) if lacks_others && stop.kind() == StopKind::InvalidSettings => {
            Err(needs_others())
        }
        recovered => Ok(recovered?),
    }
}

/// The failure of a command line without `--others`.
pub(crate) fn needs_others() -> Failure {
    Failure::usage("--others is required: list the node IDs of all other members")
}
