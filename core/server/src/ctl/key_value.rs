//! The steps that differ for `raftbare-kv`, which has its own store layout, takes node IDs from the operator, and never joins
//! by itself. Its nodes can share a data directory, so no step moves one aside.

use std::fs;
use std::path::Path;

use super::output::{Failure, Outcome};
use crate::Action;
use crate::doctor::{Answer, MemberView, Observation, Step, View};
use crate::net::address::Address;
use crate::net::resolve::is_loopback;

/// The name of the service, and of its binary.
pub(super) const NAME: &str = "raftbare-kv";

/// Fails if this is a data directory of the key-value server, or one of its admin sockets.
pub(super) fn refuse_recovery(path: &Path) -> Outcome {
    let is_socket = path.extension().is_some_and(|it| it == "sock");
    let dir = path.parent().filter(|_| is_socket).unwrap_or(path);
    let is_store = |name: &str| name.starts_with("node-") && name.ends_with(".redb");
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    match entries.any(|it| it.file_name().to_str().is_some_and(is_store)) {
        true => Err(Failure::unusable(format!(
            "{} has the data of the key-value server: use `{NAME} recover`",
            dir.display()
        ))),
        false => Ok(()),
    }
}

/// Returns the description of a cause in the words of the key-value server.
pub(super) fn reword(fact: &str) -> String {
    fact.replace(
        "`join` with the address of a member",
        "`raftbare-kv add-node`. If it has had data, check its volume and --data-dir. Only nodes that have never had any data \
         need `raftbare-kv init`, once, at a stopped node",
    )
}

/// What the doctor has found in a cluster of key-value servers.
pub(super) struct KeyValue<'a> {
    pub(super) observations: &'a [Observation],
    /// The addresses of each cluster, if there are several.
    pub(super) clusters: &'a [Vec<String>],
}

impl KeyValue<'_> {
    /// Returns the instruction for the node with this name, if it is not the usual one.
    pub(super) fn sentence(&self, step: &Step, node: &str) -> Option<String> {
        let add =
            "Keep its data directory, and add its machine again with a NEW_ID that was never used";
        let action = step.remedy.action;
        Some(match action {
            Action::Replace | Action::Rejoin if self.is_witness(step) => format!(
                "{} {node}, and name an empty witness in `--witness` of both servers, with a node ID that was never used",
                if action == Action::Replace {
                    "remove"
                } else {
                    "stop"
                }
            ),
            Action::Replace => format!("remove {node}, and stop it. {add}"),
            Action::Rejoin => format!("stop {node}. {add}"),
            _ => return None,
        })
    }

    /// Returns the words of a command that replaces that of the admin tool.
    pub(super) fn offline_command(&self, step: &Step) -> Option<Vec<String>> {
        let id = step.remedy.node.map_or("ID".into(), |it| it.to_string());
        match step.remedy.action {
            Action::Restore => Some(command(&[
                "restore",
                "BACKUP_FILE",
                "--id",
                &id,
                "--data-dir",
                "NEW_DATA_DIR",
            ])),
            Action::Recover => {
                let view = self
                    .views(|it| it == step.address)
                    .find(|it| Some(it.id) == step.remedy.node);
                let others = view.map_or("OTHER_IDS".into(), |view| {
                    let others = view.members.iter().filter(|member| member.id != view.id);
                    Vec::from_iter(others.map(|member| member.id.to_string())).join(",")
                });
                let dir = view.and_then(|it| Path::new(it.socket.as_ref()?).parent()?.to_str());
                let dir = dir.unwrap_or("DATA_DIR");
                let mut words = command(&[
                    "recover",
                    "--id",
                    &id,
                    "--others",
                    &others,
                    "--data-dir",
                    dir,
                ]);
                words.extend(step.without_witness.then(|| "--without-witness".into()));
                Some(words)
            }
            _ => None,
        }
    }

    /// Returns the commands that make the machine of a step a new server, if the step asks for that.
    pub(super) fn join_commands(&self, step: &Step) -> Vec<Vec<String>> {
        if !matches!(step.remedy.action, Action::Replace | Action::Rejoin) || self.is_witness(step)
        {
            return Vec::new();
        }
        let entry = |member: &MemberView| format!("{}={}", member.id, member.address);
        let members = self.wanted_members(step);
        let servers = members
            .iter()
            .filter(|it| !it.is_witness && it.address != step.address);
        let peers = match Vec::from_iter(servers.map(entry)).join(",") {
            unknown if unknown.is_empty() => "PEERS".into(),
            peers => peers,
        };
        let new = format!(
            "NEW_ID={}",
            Address::parse(&step.address).map_or("HOST:PORT", |it| it.text)
        );
        let all = format!("{peers},{new}");
        let mut serve = command(&[
            "serve",
            "--id",
            "NEW_ID",
            "--peers",
            &all,
            "--data-dir",
            "NEW_DATA_DIR",
        ]);
        // A server at this address was running, so its operator has declared the network trusted.
        if !is_loopback(&step.address) {
            serve.push("--trusted-network".into());
        }
        if let Some(witness) = members.iter().find(|it| it.is_witness) {
            serve.extend(["--witness".into(), entry(witness)]);
        }
        vec![serve, command(&["add-node", &new, "--peers", &peers])]
    }

    /// Returns the members of the cluster that the node of a step is to join, or none if only the operator knows which.
    fn wanted_members(&self, step: &Step) -> &[MemberView] {
        let is_wanted = |address: &str| match self.clusters {
            [] => address != step.address,
            [first, _] => {
                first.iter().any(|listed| listed == address) != first.contains(&step.address)
            }
            _ => false,
        };
        let best = self
            .views(is_wanted)
            .max_by_key(|it| (it.serves(), it.has_data()));
        best.map_or(&[], |it| &it.members)
    }

    /// A witness of another cluster is not a member, so its step has a node ID but no address.
    fn is_witness(&self, step: &Step) -> bool {
        let is_node = |id| step.remedy.node == Some(id);
        let mut members = self.views(|_| true).flat_map(|it| &it.members);
        match members.find(|it| is_node(it.id)) {
            Some(member) => member.is_witness,
            None => step.address.is_empty() && !self.views(|_| true).any(|it| is_node(it.id)),
        }
    }

    /// Returns the views of the servers at the selected addresses.
    fn views(&self, select: impl Fn(&str) -> bool) -> impl Iterator<Item = &View> {
        self.observations
            .iter()
            .filter_map(move |observation| match &observation.answer {
                Answer::Server(view) if select(&observation.address) => Some(view),
                _ => None,
            })
    }
}

fn command(arguments: &[&str]) -> Vec<String> {
    [NAME]
        .iter()
        .chain(arguments)
        .map(|&it| it.into())
        .collect()
}
