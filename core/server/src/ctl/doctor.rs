//! `doctor`: prints a [diagnosis](crate::doctor), with commands to paste.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use super::output::{Failure, Outcome, print, spinner};
use super::status::{exit, summary};
use super::target::{Target, command_line, program};
use crate::Action;
use crate::admin::protocol::Request;
use crate::cluster::problem_table::Kind;
use crate::doctor::{Answer, Cause, Condition, Health, Observation, Step, View, diagnose};
use crate::net::tls_report::HANDSHAKE_FAILS;

const PATIENCE: Duration = Duration::from_secs(60);

/// The arguments of `doctor`.
///
/// With `--json`, each of the `steps` has a typed `remedy`, its condition `only_if`, its `command`, and its `alternatives`.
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
        let observations = match self.observe(service).await {
            Ok(observations) => observations,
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
        let diagnosis = diagnose(&observations);
        let printer = Printer {
            target: &self.target,
            observations: &observations,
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

    async fn observe(&self, service: &str) -> Outcome<Vec<Observation>> {
        let mut session = self.target.connect(service).await?;
        let _progress = spinner("asking all nodes");
        Ok(session.request(Request::Observe, PATIENCE).await?)
    }
}

struct Printer<'a> {
    target: &'a Target,
    observations: &'a [Observation],
}

impl Printer<'_> {
    fn json(&self, step: &Step) -> Value {
        let mut value = json!(step);
        value["can_lose_data"] = step.remedy.can_lose_data().into();
        value["text"] = sentence(step).into();
        value["command"] = self.command(step).map(|it| it.0).into();
        value["alternatives"] = step.alternatives.iter().map(|it| self.json(it)).collect();
        value
    }

    fn text(&self, step: &Step) -> String {
        let mut text = sentence(step);
        if let Some((command, machine)) = self.command(step) {
            text.extend(
                machine
                    .filter(|it| !it.is_empty())
                    .map(|it| format!(" On the machine of {it}:")),
            );
            text += &format!("\n       {command}");
        }
        text.extend(
            step.alternatives
                .iter()
                .map(|it| format!("\n   {}", self.text(it))),
        );
        text
    }

    /// Returns the command line of a step, and the address of the node on whose machine it must run, if that matters.
    fn command<'a>(&self, step: &'a Step) -> Option<(String, Option<&'a str>)> {
        let (address, action) = (step.run_at.as_deref()?, step.remedy.action);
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

    fn data_dir(&self, address: &str) -> Option<&str> {
        let socket = Path::new(self.view(address)?.socket.as_ref()?);
        socket.parent()?.to_str()
    }
}

fn sentence(step: &Step) -> String {
    let node = match (step.remedy.node, step.address.as_str()) {
        _ if step.only_if == Some(Condition::OnlyRemoved) => "that server".into(),
        (None, "") => "this node".into(),
        (None, address) => format!("the node at {address}"),
        (Some(id), "") => format!("node {id}"),
        (Some(id), address) => format!("node {id} ({address})"),
    };
    let mut text = step.remedy.action.sentence(&node);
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
