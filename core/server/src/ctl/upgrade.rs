//! `finalize-upgrade`: ends the hold of an upgrade.

use super::changes::PATIENCE;
use super::output::{Outcome, print, spinner};
use super::target::Target;
use crate::admin::protocol::Request;

/// The arguments of `finalize-upgrade`.
#[derive(Debug, clap::Args)]
pub struct FinalizeUpgrade {
    #[command(flatten)]
    target: Target,
}

impl FinalizeUpgrade {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let mut session = self.target.connect(service).await?;
        let progress = spinner("waiting until all members have applied the log");
        let version: u32 = session.request(Request::FinalizeUpgrade, PATIENCE).await?;
        drop(progress);
        print(format_args!("Version {version} is finalized."));
        Ok(())
    }
}
