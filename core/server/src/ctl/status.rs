//! `status`: the members of a cluster as a table or as JSON, and the cluster's health.

use std::time::Duration;

use serde::Deserialize as _;
use serde_json::{Value, json};

use super::output::{Failure, Outcome, print};
use super::target::Target;
use crate::admin::protocol::{MemberReport, NodeReport, Request, State};
use crate::cluster::problem_table::Kind;
use crate::doctor::{Health, NodeHealth};
use crate::{FaultTolerance, Finding};

const PATIENCE: Duration = Duration::from_secs(20);

/// The arguments of `status`.
#[derive(Debug, clap::Args)]
pub struct ShowStatus {
    /// Print JSON, with the whole status of each member
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: Target,
}

impl ShowStatus {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let mut session = self.target.connect(service).await?;
        let members: Vec<MemberReport> = session.request(Request::Cluster, PATIENCE).await?;
        let health = Health::of(members.iter().map(node_health));
        let asked = session.node.id;
        let source = leader(&members).or_else(|| members.iter().find(|member| member.id == asked));
        let tolerance = fault_tolerance(source.map(|it| &it.node));
        if self.json {
            let service = session.node.service;
            let all = json!({
                "health": health, "fault_tolerance": tolerance, "service": service, "asked": asked, "members": members
            });
            print(format_args!("{all:#}"));
        } else {
            print(table(&members));
            members.iter().flat_map(remarks).for_each(print);
            if awaits_finalization(&members) {
                print("An upgrade is held until you run `finalize-upgrade`.");
            }
            print(format_args!("Fault tolerance: {tolerance}."));
            print(summary(health));
            if !members
                .iter()
                .all(|it| node_health(it).is_fine() || is_joining(it))
                && let Some(command) = self.target.doctor_command("status")
            {
                print(format_args!("For the steps in order, run: {command}"));
            }
        }
        exit(health)
    }
}

pub(super) fn summary(health: Health) -> &'static str {
    match health {
        Health::Healthy => "The cluster is healthy.",
        Health::Degraded => "The cluster serves, but is degraded.",
        Health::Unavailable => "No member that this node reaches is serving.",
    }
}

pub(super) fn exit(health: Health) -> Outcome {
    match health {
        Health::Healthy => Ok(()),
        Health::Degraded => Err(Failure::silent(4)),
        Health::Unavailable => Err(Failure::silent(5)),
    }
}

fn node_health(member: &MemberReport) -> NodeHealth {
    let serves = match member.node.state {
        State::Ok if member.is_witness => None,
        State::Ok => Some(true),
        State::NotServing | State::Unreachable => Some(false),
    };
    NodeHealth {
        serves,
        has_problems: problems(member).next().is_some(),
    }
}

/// Returns whether a learner responds, but gives no status because it does not know the other members yet.
fn is_joining(member: &MemberReport) -> bool {
    !member.is_voter && member.node.state == State::NotServing && member.node.error.is_some()
}

pub(super) fn leader(members: &[MemberReport]) -> Option<&MemberReport> {
    let leaders = members.iter().filter(|it| field(it, "role") == "leader");
    leaders.max_by_key(|it| field(it, "term").as_u64())
}

pub(super) fn fault_tolerance(node: Option<&NodeReport>) -> FaultTolerance {
    let status = node.and_then(|it| it.status.as_ref());
    let tolerance = status.and_then(|it| FaultTolerance::deserialize(&it["fault_tolerance"]).ok());
    tolerance.unwrap_or_else(|| FaultTolerance::unknown("this node is starting"))
}

/// Returns the problems that a node reports.
pub(super) fn findings(node: &NodeReport) -> Vec<Finding> {
    let problems = node.status.as_ref().map(|it| &it["problems"]);
    let findings = problems.and_then(|it| Vec::deserialize(it).ok());
    findings.unwrap_or_default()
}

/// Returns a field of a member's status, or null.
fn field<'a>(member: &'a MemberReport, name: &str) -> &'a Value {
    member
        .node
        .status
        .as_ref()
        .map_or(&Value::Null, |it| &it[name])
}

fn problems(member: &MemberReport) -> impl Iterator<Item = &str> {
    let problems = field(member, "problems").as_array().into_iter().flatten();
    problems.filter_map(|it| it["message"].as_str())
}

/// `finalize-upgrade` does not end the hold of a faulty binary.
fn awaits_finalization(members: &[MemberReport]) -> bool {
    let mut problems = members.iter().flat_map(|it| findings(&it.node));
    let is_held = |it| field(it, "is_upgrade_held") == true;
    members.iter().any(is_held) && problems.all(|it| it.known_kind() != Kind::ReplayFailed)
}

/// The lines below the table that concern this member.
fn remarks(member: &MemberReport) -> Vec<String> {
    let name = match member.id {
        0 => "this node".to_owned(),
        id => format!("node {id}"),
    };
    let error = member.node.error.iter();
    let state = match member.node.state {
        _ if is_joining(member) => "is joining",
        State::NotServing => "does not serve",
        _ => "is unreachable",
    };
    let error = error.map(|it| format!("{name} {state}: {it}"));
    let problems = problems(member).map(|it| format!("{name} reports: {it}"));
    error.chain(problems).collect()
}

fn table(members: &[MemberReport]) -> String {
    let leader = leader(members);
    let header = [
        "NODE", "ADDRESS", "ROLE", "STATE", "TERM", "APPLIED", "LAG", "VERSION", "BINARY",
    ];
    let rows = members.iter().map(|it| row(it, leader));
    let rows = Vec::from_iter([header.map(String::from)].into_iter().chain(rows));
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max();
    let lines = rows.iter().map(|row| {
        let cells = row.iter().enumerate();
        let cells = cells.map(|(column, cell)| format!("{cell:0$}  ", width(column).unwrap_or(0)));
        format!("{}\n", String::from_iter(cells).trim_end())
    });
    lines.collect()
}

fn row(member: &MemberReport, leader: Option<&MemberReport>) -> [String; 9] {
    let role = match field(member, "role").as_str() {
        _ if member.is_witness => "witness",
        _ if member.id == 0 => "",
        _ if !member.is_voter => "learner",
        role => role.unwrap_or_default(),
    };
    let state = match member.node.state {
        State::Ok => "ok",
        State::NotServing => "not serving",
        State::Unreachable => "unreachable",
    };
    let number = |value: &Value| {
        value
            .as_u64()
            .map(|number| number.to_string())
            .unwrap_or_default()
    };
    let led = leader.and_then(|it| field(it, "members").as_array());
    let led = led.into_iter().flatten().find(|it| it["id"] == member.id);
    let cells = [
        number(&json!((member.id != 0).then_some(member.id))),
        member.address.clone(),
        role.to_owned(),
        state.to_owned(),
        number(field(member, "term")),
        number(field(member, "applied")),
        led.map(|it| number(&it["lag"])).unwrap_or_default(),
        number(field(member, "version")),
        number(field(member, "binary_version")),
    ];
    cells.map(|it| if it.is_empty() { "-".into() } else { it })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holding(problems: &Value) -> MemberReport {
        let status = Some(json!({ "is_upgrade_held": true, "problems": problems }));
        let node = NodeReport {
            status,
            ..NodeReport::OK
        };
        MemberReport::unlisted(1, String::new(), node)
    }

    #[test]
    fn a_faulty_binary_is_not_offered_for_finalization() {
        let failed = json!([{ "kind": "replay_failed", "fact": "", "remedy": null }]);
        assert!(awaits_finalization(&[holding(&json!([]))]));
        assert!(!awaits_finalization(&[
            holding(&json!([])),
            holding(&failed)
        ]));
    }
}
