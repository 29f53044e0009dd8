//! `restore` and `recover`: the subcommands for a node that is not running.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::application::Application;
use super::backup::{describe, is_readable, restorable};
use super::output::{Failure, Outcome, print, spinner};
use super::service_flag::ServiceFlag;
use super::target;
use super::tls_flags::TlsFlags;
use crate::admin::recover::Recovery;
use crate::admin::restore::{check_no_store, restore_into};
use crate::cluster::witness_links::WitnessEndpoint;
use crate::storage::markers;
use crate::storage::open::STORE;
use crate::{Stop, StopKind};

/// The arguments of `restore`.
#[derive(Debug, clap::Args)]
pub struct Restore {
    /// The backup
    file: PathBuf,
    /// A data directory without data
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR"
    )]
    data_dir: PathBuf,
    /// The node ID of the restored node
    #[arg(long, default_value_t = 1)]
    id: u64,
    /// Restore the backup. Without this flag, only verify it, and show what is lost
    #[arg(long)]
    accept_data_loss: bool,
    #[command(flatten)]
    service: ServiceFlag,
}

impl Restore {
    pub(super) async fn run(self, application: Application) -> Outcome {
        let Application {
            service, versions, ..
        } = application;
        check_stopped(&self.data_dir).await?;
        let (shown, id) = (self.file.display(), self.id);
        let cannot = |stop: Stop| {
            stop.map_text(|cause| format!("cannot restore the backup {shown}: {cause}"))
        };
        check_user(&self.data_dir)?;
        check_no_store(&self.data_dir.join(STORE)).map_err(cannot)?;
        let summary = restorable(&self.file).map_err(cannot)?;
        self.service
            .check(service, &format!("the backup {shown}"), &summary.service)?;
        if let Some((oldest, own)) = versions.filter(|it| !(it.0..=it.1).contains(&summary.version))
        {
            let text = format!(
                "it needs version {}, and this binary reads the versions {oldest} to {own}: restore it with a binary of its version",
                summary.version
            );
            return Err(cannot(Stop::store(StopKind::UnreadableData, text)).into());
        }
        is_readable(&self.file, &summary, application).map_err(cannot)?;
        let content = describe(&summary);
        if !self.accept_data_loss {
            return Err(Failure::unconfirmed(&format!(
                "{shown} has {content}. The new cluster lacks all later writes, and refuses the nodes of the old cluster. \
                 Stop those nodes first. If one still has its data, `recover` there loses less."
            )));
        }
        let progress = spinner("restoring");
        restore_into(&self.file, &self.data_dir, id).map_err(cannot)?;
        drop(progress);
        print(format_args!(
            "Restored {content}. Node {id} is the only member of a new cluster.\n\
             Start it, and let the others join with empty data directories. Do not restore the backup on them."
        ));
        Ok(())
    }
}

/// The arguments of `recover`.
///
/// The command refuses while another server answers with its data. It also refuses on a node that has learned of its removal,
/// until you move its file `store/removed` aside.
#[derive(Debug, clap::Args)]
pub struct Recover {
    /// The data directory of the stopped server that continues
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR"
    )]
    data_dir: PathBuf,
    /// Recover. Without this flag, only show this node's last log entry, and what is lost
    #[arg(long)]
    accept_data_loss: bool,
    /// The node ID and the serial device of a witness on a board, or the new address of a witness
    #[arg(long, env = "RAFTBARE_WITNESS", value_name = "ID=ENDPOINT", value_parser = parse_witness)]
    witness: Option<(u64, String)>,
    /// The witness is lost, too. Make sure that it and the other servers stay off, or you have a split brain
    #[arg(long)]
    without_witness: bool,
    #[command(flatten)]
    service: ServiceFlag,
    #[command(flatten)]
    tls: TlsFlags,
}

impl Recover {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let (dir, tls) = (&self.data_dir, self.tls.tls());
        check_user(dir)?;
        check_stopped(dir).await?;
        if let Some(tls) = &tls {
            tls.check().map_err(Failure::usage)?;
        }
        let progress = spinner("reading the log, and looking for running members");
        let (recovery, last) = Recovery::of_all_others(dir)?;
        let found = markers::service(&dir.join(STORE)).map_err(Stop::of_file)?;
        self.service.check(service, "this data directory", &found)?;
        let (id, others) = (recovery.id(), recovery.removed_ids());
        if others.is_empty() && recovery.last_copy.is_none() {
            drop(progress);
            print(format_args!(
                "Node {id} is already the only member: start it."
            ));
            return Ok(());
        }
        recovery.check_membership(tls.as_ref()).await?;
        recovery.check_others_stopped(tls.as_ref()).await?;
        // This comes last, so that nobody creates its marker for a recovery that the other checks refuse.
        recovery.check_all_registered(dir)?;
        drop(progress);
        if markers::diverged_at(&dir.join(STORE)).is_some() {
            print(format_args!(
                "Warning: node {id} has diverged from the majority. If another node still has its data, recover that node."
            ));
        }
        if !self.accept_data_loss {
            let choice = match recovery.last_copy.is_some() {
                true => {
                    "This node may have the only copy of other writes, even if its log is older. If several nodes have stopped \
                     for that reason, recover only the one with the highest term, and then the highest index"
                }
                false => {
                    "If you can repair a majority, do that instead. If several nodes have their data, recover only the one \
                     with the highest term, and then the highest index"
                }
            };
            return Err(Failure::unconfirmed(&format!(
                "the log of node {id} ends at term {}, index {}. Recovery removes the members {others:?} for good, and \
                 loses all writes that only they have, even acknowledged writes. {choice}. A server that this node cannot \
                 reach may still be serving, also with only a witness: check it on its own host first.",
                last.term, last.index
            )));
        }
        if !self.without_witness {
            let configured = self.witness.iter();
            let endpoints = configured.map(|(id, at)| Ok((*id, WitnessEndpoint::parse(at)?)));
            let endpoints: BTreeMap<_, _> = endpoints
                .collect::<Result<_, _>>()
                .map_err(Failure::usage)?;
            recovery
                .dismiss_witnesses(&endpoints, tls.as_ref(), "add --without-witness")
                .await?;
        }
        recovery.finish()?;
        print(format_args!(
            "Node {id} is the only member. Start it, and let the others join with empty data directories.\n\
             Keep the old directories of {others:?}: they can have writes that node {id} lacks."
        ));
        Ok(())
    }
}

/// Parses `ID=ENDPOINT`.
pub(crate) fn parse_witness(text: &str) -> Result<(u64, String), String> {
    let parts = text.split_once('=');
    let parts = parts.and_then(|(id, at)| Some((id.trim().parse().ok()?, at.trim())));
    let (id, endpoint) = parts.ok_or("write it as ID=HOST:PORT, or as ID=/dev/ttyACM0")?;
    WitnessEndpoint::parse(endpoint).map(|_| (id, endpoint.to_owned()))
}

pub(super) async fn check_stopped(data_dir: &Path) -> Result<(), Stop> {
    match target::is_running(data_dir).await {
        false => Ok(()),
        true => Err(Stop::store(
            StopKind::Locked,
            format!("a node is running in {}: stop it first", data_dir.display()),
        )),
    }
}

/// Keeps root from creating files that the user of the node cannot open.
pub(super) fn check_user(data_dir: &Path) -> Outcome {
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt as _;
        let owner = data_dir
            .join(STORE)
            .metadata()
            .or_else(|_| data_dir.metadata());
        let owner = owner.map_or(0, |it| it.uid());
        if rustix::process::geteuid().is_root() && owner != 0 {
            return Err(Failure::unusable(format!(
                "{} belongs to the user {owner}, whose node could not open the files of root: run this command with \
                 `sudo -u '#{owner}'`",
                data_dir.display()
            )));
        }
    }
    let _ = data_dir;
    Ok(())
}
