//! [`Target`]: the node to which a subcommand connects, and why it cannot.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use super::output::{Failure, Outcome};
use super::service_flag::ServiceFlag;
use super::tls_flags::TlsFlags;
use crate::admin::protocol::{self, Session};
use crate::admin::socket;
use crate::net::address::Address;
use crate::net::stream::Stream;
use crate::net::tls_report::{HANDSHAKE_FAILS, TlsFailure};

#[derive(Debug, clap::Args)]
pub(super) struct Target {
    /// The data directory of a running server or witness on this machine, or its admin socket
    #[arg(
        long,
        short,
        alias = "dir",
        env = "RAFTBARE_DATA_DIR",
        value_name = "DIR",
        required_unless_present = "node"
    )]
    data_dir: Option<PathBuf>,
    /// Connect to this server instead. It must allow remote administration, which needs TLS
    #[arg(long, value_name = "HOST:PORT")]
    node: Option<String>,
    #[command(flatten)]
    pub(super) service: ServiceFlag,
    #[command(flatten)]
    pub(super) tls: TlsFlags,
}

impl Target {
    /// `service` is the name of the service that this binary was built for, if any.
    pub(super) async fn connect(&self, service: &str) -> Outcome<Session> {
        let stream = match (&self.node, &self.data_dir) {
            (Some(address), _) => self.connect_to_port(address).await?,
            (None, dir) => connect_to_socket(dir.as_deref().unwrap_or(Path::new("."))).await?,
        };
        let session = Session::begin(stream).await?;
        self.service
            .check(service, "this node", &session.node.service)?;
        Ok(session)
    }

    /// Returns the option that reaches this target, or in the same way the node at the address `other`, if that is possible.
    pub(super) fn arguments(&self, other: Option<&str>) -> Option<[String; 2]> {
        match (&self.node, other) {
            (Some(own), _) => Some(["--node".into(), other.unwrap_or(own).into()]),
            (None, None) => Some([
                "--data-dir".into(),
                std::path::absolute(self.data_dir.as_ref()?)
                    .ok()?
                    .to_str()?
                    .into(),
            ]),
            (None, Some(_)) => None,
        }
    }

    /// Returns the command line that runs the doctor at this target, in place of the subcommand `current`.
    pub(super) fn doctor_command(&self, current: &str) -> Option<String> {
        let mut words = program(current);
        words.push("doctor".into());
        words.extend(self.arguments(None)?);
        words.extend(self.service.arguments());
        words.extend(self.tls.arguments());
        command_line(&words)
    }

    async fn connect_to_port(&self, address: &str) -> Outcome<Stream> {
        let address = Address::parse(address).map_err(Failure::usage)?.text;
        let Some(tls) = self.tls.tls() else {
            return Err(Failure::usage(
                "--node needs TLS: give --tls-ca, --tls-certificate and --tls-key, or use --data-dir on the node's machine"
                    .into(),
            ));
        };
        tls.check().map_err(Failure::usage)?;
        let stream = protocol::connect(address, None, Some(&tls)).await;
        stream.map_err(|error| {
            Failure::failed(match error.kind() {
                ErrorKind::UnexpectedEof => {
                    format!(
                        "{address} has closed the connection: check that the node uses TLS. If the node has no store yet, \
                         as before `init`, use --data-dir on its machine"
                    )
                }
                _ if TlsFailure::of(&error).is_some() => {
                    format!("cannot connect to {address}, because {HANDSHAKE_FAILS}: {error}")
                }
                _ => format!("cannot connect to {address}: {error}"),
            })
        })
    }
}

/// Quotes and joins words for a shell.
pub(super) fn command_line(words: &[String]) -> Option<String> {
    shlex::try_join(words.iter().map(String::as_str)).ok()
}

/// Returns the words before this subcommand on the command line. An application can nest the subcommands.
pub(super) fn program(subcommand: &str) -> Vec<String> {
    let words = Vec::from_iter(std::env::args_os().map(|it| it.to_string_lossy().into_owned()));
    match words.iter().skip(1).position(|it| it == subcommand) {
        Some(last) => words[..=last].to_vec(),
        None => vec!["raftbare-ctl".into()],
    }
}

async fn connect_to_socket(path: &Path) -> Outcome<Stream> {
    // Without Unix, the attempt to connect says what to do instead.
    let is_dir = cfg!(unix) && path.is_dir();
    let socket = match is_dir {
        true => path.join(socket::NAME),
        false => path.to_owned(),
    };
    let connected = socket::connect(&socket).await;
    connected.map_err(|error| match error.kind() {
        ErrorKind::NotFound if is_dir => Failure::failed(format!(
            "{} has no admin socket: check the path, and that the node is running",
            path.display()
        ))
        .starting_if(true),
        ErrorKind::PermissionDenied => explain(path, &error),
        _ => explain(&socket, &error),
    })
}

/// Returns whether a node listens at the admin socket of this directory. A node that still waits for a store does not count.
pub(super) async fn is_running(data_dir: &Path) -> bool {
    match socket::connect(&data_dir.join(socket::NAME)).await {
        Ok(stream) => !Session::begin(stream).await.is_ok_and(|it| it.node.id == 0),
        Err(_) => false,
    }
}

fn explain(path: &Path, error: &io::Error) -> Failure {
    let shown = path.display();
    let is_absent = matches!(
        error.kind(),
        ErrorKind::NotFound | ErrorKind::ConnectionRefused
    );
    Failure::failed(match error.kind() {
        ErrorKind::NotFound => {
            format!(
                "{shown} does not exist: give the data directory of a running node. If that directory was deleted while its node \
                 runs, create it empty, as the user of the node, and repeat this command after a few seconds"
            )
        }
        ErrorKind::PermissionDenied => {
            format!(
                "{shown} belongs to another user: run this command as the user of the node, for example with `sudo -u`"
            )
        }
        // Linux and macOS have different errors for this.
        _ if path.is_file() => {
            format!("{shown} is a file: give the data directory of a running node")
        }
        ErrorKind::ConnectionRefused => {
            format!(
                "no node answers at {shown}, because its process has ended: start the node, or use another member"
            )
        }
        _ => format!("cannot connect to {shown}: {error}"),
    })
    .starting_if(is_absent && !path.is_file())
}
