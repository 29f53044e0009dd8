//! `recover`: goes on with one stopped server, after a majority or the newest writes are lost.

use std::path::PathBuf;

use raftbare_server::custom::{self, Witnesses};

use crate::server::open;
use crate::store::Form;
use crate::util::failure::Failure;

#[derive(Debug, Clone)]
pub struct Options {
    pub id: u64,
    pub dir: PathBuf,
    /// All other members.
    pub others: Vec<u64>,
    /// The number of a witness, and its device or address.
    pub witness: Option<(u64, String)>,
    pub is_witness_lost: bool,
}

/// Makes this server the only member of its cluster.
pub async fn run(options: Options) -> Result<(), Failure> {
    let id = options.id;
    let path = options.dir.join(format!("node-{id}.store"));
    if !path.is_dir() {
        return Err(Failure::usage(format!(
            "there is no store {}: correct --id or --dir. A store of the form redb cannot be recovered",
            path.display()
        )));
    }
    let witnesses = match options.is_witness_lost {
        true => Witnesses::Lost,
        false => Witnesses::Dismiss(options.witness),
    };
    let store = open(id, &options.dir, Form::Log, true)?;
    Ok(custom::recover(id, store, &options.others, witnesses).await?)
}
