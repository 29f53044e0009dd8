//! `doctor`: prints a [diagnosis](crate::doctor), with commands to paste.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::key_value::{self, KeyValue};
use super::output::{Failure, Outcome, print, spinner};
use super::status::{exit, summary};
use super::target::{Target, command_line, program};
use crate::Action;
use crate::admin::protocol::Request;
use crate::admin::socket;
use crate::cluster::problem_table::Kind;
use crate::doctor::{Answer, Cause, Condition, Health, Observation, Step, View, diagnose};
use crate::net::tls_report::HANDSHAKE_FAILS;

const PATIENCE: Duration = Duration::from_secs(60);

/// The arguments of `doctor`.
///
/// With `--json`, each of the `steps` has a typed `remedy`, its condition `only_if`, its `command`, and its `alternatives`.
/// `next_commands` follow on the machine at its `address`.
#[derive(Debug, clap::Args)]
pub struct Doctor {
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl Doctor {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let Survey {
            service,
            observations,
        } = match self.observe(service).await {
            Ok(survey) => survey,
            Err(failure) => {
                let reason = failure.into_transient()?;
                if reason.contains(HANDSHAKE_FAILS) {
                    return Err(Failure::failed(format!(
                        "{reason}\nThe doctor needs no certificate on the machine of a server: run it there, with --data-dir"
                    )));
                }
                return Err(Failure::failed(format!(
                    "{reason}\nThe doctor cannot know the state of the cluster. Run it at another node. If none is running, \
                     start them: a node that stops says why. If no member has usable data, `recover` a removed server that \
                     has, or `restore` a backup. Both can lose writes"
                )));
            }
        };
        let mut diagnosis = diagnose(&observations);
        let is_key_value = service == key_value::NAME;
        if is_key_value {
            for cause in &mut diagnosis.causes {
                cause.fact = key_value::reword(&cause.fact);
            }
        }
        let printer = Printer {
            target: &self.target,
            observations: &observations,
            key_value: is_key_value.then_some(KeyValue {
                observations: &observations,
                clusters: &diagnosis.clusters,
            }),
        };
        if self.json {
            let mut all = json!(diagnosis);
            all["steps"] = diagnosis.steps.iter().map(|it| printer.json(it)).collect();
            print(format_args!("{all:#}"));
            return exit(diagnosis.health);
        }
        print(match diagnosis.health {
            _ if !diagnosis.clusters.is_empty() => "There is more than one cluster.",
            Health::Unavailable => "No member is known to serve.",
            health => summary(health),
        });
        if !diagnosis.causes.is_empty() {
            print("\nWhat is wrong:");
            for cause in &diagnosis.causes {
                print(format_args!("- {}.", cause.fact.replace('\n', "\n  ")));
            }
            print("\nWhat to do, in this order:");
            for (number, step) in (1..).zip(&diagnosis.steps) {
                print(format_args!("{number}. {}", printer.text(step)));
            }
            let is_two_leaders = |cause: &Cause| cause.kind == Kind::TwoLeaders.label();
            // At stopped servers, the doctor would advise a start.
            print(match diagnosis.causes.iter().any(is_two_leaders) {
                true => {
                    "\nThen copy all data directories. Start no server until you have recovered one, as above."
                }
                false => "\nThen run the doctor again. It has changed nothing.",
            });
        }
        exit(diagnosis.health)
    }

    async fn observe(&self, service: &str) -> Outcome<Survey> {
        let mut session = self.target.connect(service).await?;
        let _progress = spinner("asking all nodes");
        Ok(Survey {
            observations: session.request(Request::Observe, PATIENCE).await?,
            service: session.node.service,
        })
    }
}

/// What the connected node has found.
struct Survey {
    service: String,
    observations: Vec<Observation>,
}

struct Printer<'a> {
    target: &'a Target,
    observations: &'a [Observation],
    key_value: Option<KeyValue<'a>>,
}

impl Printer<'_> {
    fn json(&self, step: &Step) -> Value {
        let mut value = json!(step);
        value["can_lose_data"] = step.remedy.can_lose_data().into();
        value["text"] = sentence(step, self.key_value.as_ref()).into();
        value["command"] = self.command(step).map(|it| it.0).into();
        value["next_commands"] = self.next_commands(step).into();
        value["alternatives"] = step.alternatives.iter().map(|it| self.json(it)).collect();
        value
    }

    fn text(&self, step: &Step) -> String {
        let mut text = sentence(step, self.key_value.as_ref());
        if let Some((command, machine)) = self.command(step) {
            text.extend(
                machine
                    .filter(|it| !it.is_empty())
                    .map(|it| format!(" On the machine of {it}:")),
            );
            text += &format!("\n       {command}");
        }
        let next = self.next_commands(step).join("\n       ");
        if !next.is_empty() {
            text += &format!(
                "\n   Then on the machine to add, each in its own terminal:\n       {next}"
            );
        }
        text.extend(
            step.alternatives
                .iter()
                .map(|it| format!("\n   {}", self.text(it))),
        );
        text
    }

    fn next_commands(&self, step: &Step) -> Vec<String> {
        let commands = self.key_value.iter().flat_map(|it| it.join_commands(step));
        commands.filter_map(|it| command_line(&it)).collect()
    }

    /// Returns the command line of a step, and the address of the node on whose machine it must run, if that matters.
    fn command<'a>(&self, step: &'a Step) -> Option<(String, Option<&'a str>)> {
        let (address, action) = (step.run_at.as_deref()?, step.remedy.action);
        if let Some(words) = self
            .key_value
            .as_ref()
            .and_then(|it| it.offline_command(step))
        {
            return Some((command_line(&words)?, Some(address)));
        }
        let is_connected = self
            .observations
            .first()
            .is_some_and(|it| it.address == address);
        let reachable = match action {
            Action::Recover | Action::Restore => None,
            _ => self.target.arguments((!is_connected).then_some(address)),
        };
        let machine = reachable.is_none().then_some(address);
        let mut words = program("doctor");
        words.extend(step.remedy.command()?.split(' ').map(String::from));
        words.extend(reachable.unwrap_or_else(|| {
            let dir = match action {
                Action::Restore => "NEW_DATA_DIR",
                _ => self.data_dir(address).unwrap_or("DATA_DIR"),
            };
            ["--data-dir".into(), dir.into()]
        }));
        words.extend(step.without_witness.then(|| "--without-witness".into()));
        words.extend(self.target.service.arguments());
        if action == Action::Recover {
            words.extend(self.tls_arguments(address));
        } else if machine.is_none() {
            words.extend(self.target.tls.arguments());
        }
        Some((command_line(&words)?, machine))
    }

    /// Returns the TLS options for the machine of the node at `address`. The files of this tool can be on another machine.
    fn tls_arguments(&self, address: &str) -> Vec<String> {
        let files = self.view(address).and_then(|it| it.tls_files.as_ref());
        let has_tls = |observation: &Observation| {
            self.view(&observation.address)
                .is_some_and(|view| view.tls_files.is_some())
        };
        let [ca, certificate, key] = match files {
            Some(it) => [&*it.ca, &it.certificate, &it.key],
            None if self.observations.iter().any(has_tls) => {
                ["CA_FILE", "CERTIFICATE_FILE", "KEY_FILE"]
            }
            None => return self.target.tls.arguments(),
        };
        let words = [
            "--tls-ca",
            ca,
            "--tls-certificate",
            certificate,
            "--tls-key",
            key,
        ];
        words.map(String::from).into()
    }

    fn view(&self, address: &str) -> Option<&View> {
        let observation = self.observations.iter().find(|it| it.address == address)?;
        match &observation.answer {
            Answer::Server(view) => Some(view),
            _ => None,
        }
    }

    /// Nodes that share a directory are told apart by their sockets.
    fn data_dir(&self, address: &str) -> Option<&str> {
        let path = Path::new(self.view(address)?.socket.as_ref()?);
        path.parent()
            .filter(|_| path.ends_with(socket::NAME))
            .unwrap_or(path)
            .to_str()
    }
}

fn sentence(step: &Step, key_value: Option<&KeyValue<'_>>) -> String {
    let node = match (step.remedy.node, step.address.as_str()) {
        _ if step.only_if == Some(Condition::OnlyRemoved) => "that server".into(),
        (None, "") => "this node".into(),
        (None, address) => format!("the node at {address}"),
        (Some(id), "") => format!("node {id}"),
        (Some(id), address) => format!("node {id} ({address})"),
    };
    let special = key_value.and_then(|it| it.sentence(step, &node));
    let mut text = special.unwrap_or_else(|| step.remedy.action.sentence(&node));
    match step.only_if {
        Some(condition) if step.remedy.can_lose_data() => {
            format!("CAN LOSE WRITES. Only if {condition}: {text}.")
        }
        Some(condition) => format!("If {condition}: {text}."),
        None => {
            text[..1].make_ascii_uppercase();
            text + "."
        }
    }
}
