//! The environment as people write it: misspelt variables, and values with a line end.

use std::env;
use std::ffi::OsStr;

use clap::builder::TypedValueParser;
use clap::{Arg, Command};
use tracing::warn;

use crate::Stop;
use crate::telemetry::watch_feed::WATCH_PORT;

const PREFIX: &str = "RAFTBARE_";
/// The variables of the visualizer, the simulator and the test suite, which a node can inherit.
const OF_TOOLS: [&str; 5] = [
    WATCH_PORT,
    "RAFTBARE_SEED",
    "RAFTBARE_SEEDS",
    "RAFTBARE_LONG",
    "RAFTBARE_KIT_CHILD",
];

/// Warns of each variable with this crate's prefix that neither `command` nor its subcommands read. The values stay out of
/// the log, because they can be secrets.
pub(super) fn warn_of_unknown(command: &Command) {
    let commands = command.get_subcommands().chain([command]);
    let arguments = commands.flat_map(Command::get_arguments);
    let known = Vec::from_iter(arguments.filter_map(|it| it.get_env()?.to_str()));
    for (name, value) in env::vars_os() {
        let name = name.to_string_lossy();
        let uppercase = name.to_ascii_uppercase();
        // Only Windows ignores the case of a name.
        let read_as = if cfg!(windows) { &*uppercase } else { &*name };
        if !uppercase.trim_start_matches('\u{feff}').starts_with(PREFIX)
            || known.contains(&read_as)
            || OF_TOOLS.contains(&read_as)
            || is_service_link(&name, &value)
        {
            continue;
        }
        let distance = |it: &&&str| strsim::damerau_levenshtein(it, &uppercase);
        if let Some(nearest) = known.iter().min_by_key(distance) {
            warn!(
                "raftbare ignores the unknown variable {name:?}. The nearest known variable is {nearest}"
            );
        }
    }
}

/// Fails if the environment asks for TLS, and this binary would serve in plain text.
pub(super) fn check_tls(has_tls: bool, is_set: impl Fn(&str) -> bool) -> Result<(), Stop> {
    const NAMES: [&str; 3] = [
        "RAFTBARE_TLS_CA",
        "RAFTBARE_TLS_CERTIFICATE",
        "RAFTBARE_TLS_KEY",
    ];
    match NAMES.into_iter().find(|name| !has_tls && is_set(name)) {
        Some(name) => Err(Stop::usage(format!(
            "{name} is set, but this binary has no TLS: build it with the feature \"tls\" of raftbare-server"
        ))),
        None => Ok(()),
    }
}

/// Returns whether this is one of the variables that Kubernetes sets for each Service, whose name can begin with `raftbare`.
fn is_service_link(name: &str, value: &OsStr) -> bool {
    let has_port_number = |rest: &str| rest.starts_with(|first: char| first.is_ascii_digit());
    name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
        || name.split("_PORT_").skip(1).any(has_port_number)
        || (name.ends_with("_PORT") && value.to_string_lossy().contains("://"))
}

/// Parses a value without the white space around it, such as the carriage return of a file from Windows.
#[derive(Debug, Clone)]
pub(super) struct Trimmed<P>(pub(super) P);

impl<P: TypedValueParser> TypedValueParser for Trimmed<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        argument: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        let value = value.to_str().map_or(value, |it| it.trim().as_ref());
        self.0.parse_ref(command, argument, value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_without_tls_refuses_each_tls_variable() {
        for file in ["CA", "CERTIFICATE", "KEY"] {
            let variable = format!("RAFTBARE_TLS_{file}");
            let stop = check_tls(false, |name| name == variable).unwrap_err();
            assert!(stop.exit_code() == 2 && stop.to_string().contains(&variable));
            assert_eq!(check_tls(true, |name| name == variable), Ok(()));
        }
        assert_eq!(check_tls(false, |_| false), Ok(()));
    }
}
