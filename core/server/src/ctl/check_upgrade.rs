//! `check-upgrade`: runs the checks of a start on a data directory, and changes nothing.
//!
//! The store is read without its lock, so its node may be running. That node then sends the state that it would leave at a
//! shutdown. It can also change its files while they are read, so a result that this can cause is tried again.

use std::path::{Path, PathBuf};
use std::time::Duration;

use raftbare::replica::{Replica, ReplicaOptions};
use tokio::time::sleep;

use super::application::Application;
use super::backup::{PATIENCE, receive};
use super::output::{Failure, Outcome, print, spinner};
use crate::admin::protocol::{Request, ResultsHeader, Session};
use crate::admin::socket;
use crate::backend::upgrade_check::{self, Coverage, Inspected};
use crate::machine_type::MachineType;
use crate::storage::log::LogStore;
use crate::storage::open::{STORE, inspect};
use crate::{Stop, StopKind};

const ATTEMPTS: u32 = 5;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The arguments of `check-upgrade`.
#[derive(Debug, clap::Args)]
pub struct CheckUpgrade {
    /// The data directory of a server, or a copy of it. The server may be running
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR"
    )]
    data_dir: PathBuf,
    /// Accept this change of types, as `serve` would with the same flag
    #[arg(long, env = "RAFTBARE_ACCEPT_COMMAND_ORDER", value_name = "CHANGE")]
    accept_command_order: Option<String>,
}

impl CheckUpgrade {
    pub(super) async fn run(self, application: Application) -> Outcome {
        let Some((machine, check)) = application.machine else {
            let text = "`check-upgrade` checks the binary that runs it: run it with the new binary of your service";
            return Err(Failure::usage(text.into()));
        };
        let dir = self.data_dir.display();
        if matches!(LogStore::exists(&self.data_dir.join(STORE)), Ok(false)) {
            return Err(Failure::unusable(format!(
                "{dir} has no store: give the data directory of a server, or a copy of it"
            )));
        }
        let coverage = self.check_until_settled(machine, check).await;
        let coverage = coverage.map_err(|stop| {
            let flag = "--accept-command-order";
            Failure::unusable(stop.to_string().replace("`accept_command_order`", flag))
        })?;
        print(format_args!("This binary would start on {dir}."));
        let types = "The name of the service, and the order of the fields and variants in the stored types.";
        print(format_args!("\nChecked:\n- {types}"));
        for sentence in &coverage.checked {
            print(format_args!("- {sentence}"));
        }
        print("\nNot checked:");
        for sentence in &coverage.unchecked {
            print(format_args!("- {sentence}"));
        }
        Ok(())
    }

    async fn check_until_settled(
        &self,
        machine: MachineType,
        check: upgrade_check::CheckUpgrade,
    ) -> Result<Coverage, Stop> {
        for _ in 1..ATTEMPTS {
            let outcome = self.check_once(machine, check).await;
            let may_be_outdated = match &outcome {
                Ok(coverage) => coverage.may_be_outdated,
                Err(stop) => matches!(
                    stop.kind(),
                    StopKind::Damaged | StopKind::MissingData | StopKind::Io
                ),
            };
            if !may_be_outdated {
                return outcome;
            }
            sleep(RETRY_DELAY).await;
        }
        self.check_once(machine, check).await
    }

    async fn check_once(
        &self,
        machine: MachineType,
        check: upgrade_check::CheckUpgrade,
    ) -> Result<Coverage, Stop> {
        // The results come first, so that the store has their commands.
        let results = ask_node(&self.data_dir).await;
        let _progress = spinner("checking");
        let store_dir = self.data_dir.join(STORE);
        let (id, opened) = inspect(&self.data_dir)?;
        let accepted = self.accept_command_order.as_deref().map(str::trim);
        drop(machine.check_store(store_dir.clone(), &opened, accepted)?);
        let (store, stored) = opened;
        let start = stored.fitting_start();
        let replica = Replica::restart(id, ReplicaOptions::default(), stored, start);
        let replica = replica.map_err(|error| {
            let text = format!("the store of node {id} cannot be used: {error}");
            Stop::store(StopKind::Damaged, text)
        })?;
        check(&Inspected {
            store_dir: &store_dir,
            store: &store,
            replica: &replica,
            results: (results.as_ref()).map(|(record, state)| (&record[..], &state[..])),
        })
    }
}

/// Returns the record and the state of the node in this directory, if it runs and has them. Otherwise its files must do.
async fn ask_node(data_dir: &Path) -> Option<(Vec<u8>, Vec<u8>)> {
    let stream = socket::connect(&data_dir.join(socket::NAME)).await.ok()?;
    let mut session = Session::begin(stream).await.ok()?;
    let progress = spinner("the node copies its state");
    let header: ResultsHeader = session.request(Request::Results, PATIENCE).await.ok()?;
    drop(progress);
    let mut state = Vec::new();
    let append = |part: &[u8]| {
        state.extend_from_slice(part);
        Ok(())
    };
    let received = receive(&mut session.stream, header.len, append).await;
    received.ok().map(|()| (header.record, state))
}
