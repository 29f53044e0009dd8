//! [`ServiceFlag`]: guards against administering the wrong service.

use super::output::{Failure, Outcome};

#[derive(Debug, clap::Args)]
pub(super) struct ServiceFlag {
    /// Refuse the nodes, data and backups of a service with another SERVICE_NAME
    #[arg(
        long,
        env = "RAFTBARE_SERVICE",
        value_name = "NAME",
        display_order = 900
    )]
    service: Option<String>,
}

impl ServiceFlag {
    /// Returns this option as it was given.
    pub(super) fn arguments(&self) -> impl Iterator<Item = String> {
        self.service
            .iter()
            .flat_map(|it| ["--service".into(), it.clone()])
    }

    /// Fails if `what` belongs to another service than the flag or the binary names. Unnamed data matches any service.
    pub(super) fn check(&self, of_binary: &str, what: &str, found: &str) -> Outcome {
        let mut expected = [of_binary, self.service.as_deref().unwrap_or_default()].into_iter();
        match expected.find(|it| !it.is_empty() && !found.is_empty() && *it != found) {
            None => Ok(()),
            Some(expected) => Err(Failure::unusable(format!(
                "{what} belongs to the service {found:?}, not to {expected:?}: check the path or the address"
            ))),
        }
    }
}
