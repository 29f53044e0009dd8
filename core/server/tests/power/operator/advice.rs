//! [`Advice`]: what the doctor, the status of one node, or a stopped process tells the operator.

use std::fmt;

use raftbare_server::Remedy;
use serde::Deserialize;
use serde_json::{Value, from_value, json};

use super::certificates;
use super::site::{Site, WITNESS};

/// The output of `doctor --json`. The other sources are brought into the same form.
#[derive(Default, Deserialize)]
pub(super) struct Advice {
    health: String,
    pub(super) causes: Vec<Cause>,
    pub(super) clusters: Vec<Vec<String>>,
    pub(super) steps: Vec<Step>,
}

#[derive(Deserialize)]
pub(super) struct Cause {
    kind: String,
    node: Option<u64>,
    fact: String,
}

#[derive(Deserialize)]
pub(super) struct Step {
    pub(super) remedy: Remedy,
    pub(super) address: String,
    pub(super) run_at: Option<String>,
    pub(super) command: Option<String>,
    pub(super) only_if: Option<Condition>,
    pub(super) alternatives: Vec<Step>,
}

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Condition {
    Running,
    Overdue,
    Lost,
    Persists,
    MajorityLost,
    AllLost,
    NoneIntact,
    OnlyRemoved,
    HasPanicked,
    NoCorrectBinary,
    VolumeMissing,
    Retired,
    Decommissioned,
    NewCluster,
    Needed,
    Refused,
    WrongState,
    RightState,
    Unwanted { cluster: usize },
}

impl Advice {
    pub(super) fn of_doctor(site: &mut Site, host: u64) -> Option<Self> {
        let output = site.run(host, "raftbare-ctl doctor --json").ok()?;
        Some(serde_json::from_str(&output).expect(&output))
    }

    /// Returns the problems that this host's node reports, and ignores those of the other members.
    pub(super) fn of_status(site: &mut Site, host: u64) -> Option<Self> {
        let output = site.run(host, "raftbare-ctl status --json").ok()?;
        let all: Value = serde_json::from_str(&output).unwrap();
        let member = |id: &Value| {
            all["members"]
                .as_array()
                .unwrap()
                .iter()
                .find(|it| it["id"] == *id)
        };
        let mut advice = Self::default();
        for problem in member(&all["asked"])?["status"]["problems"]
            .as_array()
            .unwrap()
        {
            let mut step = Step::new(&problem["remedy"], &site.address(host));
            if let Some(node) = step.remedy.node.filter(|it| all["asked"] != *it) {
                step.address = member(&node.into())
                    .and_then(|it| it["address"].as_str())
                    .unwrap_or_default()
                    .into();
            }
            step.command = problem["command"]
                .as_str()
                .map(|it| format!("raftbare-ctl {it}"));
            advice.steps.push(step);
            advice.causes.push(from_value(problem.clone()).unwrap());
        }
        Some(advice)
    }

    pub(super) fn of_stop(log: &str, address: &str) -> Result<Self, String> {
        let action = log
            .rsplit_once("remedy=")
            .and_then(|it| it.1.split_whitespace().next());
        let action = action.ok_or(format!("the node at {address} has exited without a remedy"))?;
        let (kind, fact) = ("stop".into(), log.lines().last().unwrap().into());
        Ok(Self {
            causes: vec![Cause {
                kind,
                node: None,
                fact,
            }],
            steps: vec![Step::new(&json!({ "action": action }), address)],
            ..Self::default()
        })
    }

    /// Returns what the doctor says if no node is running.
    pub(super) fn start_all(site: &Site) -> Self {
        let start = |host| Step::new(&json!({ "action": "start" }), &site.address(host));
        let mut steps = Vec::from_iter(site.servers().map(start));
        steps.last_mut().unwrap().alternatives.push(Step {
            command: Some(format!(
                "raftbare-ctl recover{}",
                certificates::options(site)
            )),
            only_if: Some(Condition::OnlyRemoved),
            ..Step::new(&json!({ "action": "recover" }), "")
        });
        Self {
            steps,
            ..Self::default()
        }
    }

    /// Ignores what an overloaded test machine causes, because this operator cannot repair that.
    pub(super) fn is_healthy(&self) -> bool {
        let is_load = |it: &Cause| ["starved", "busy", "slow_disk"].contains(&&*it.kind);
        self.health != "unavailable" && self.causes.iter().all(is_load)
    }

    pub(super) fn names_node(&self, kind: &str, node: u64) -> bool {
        self.causes
            .iter()
            .any(|it| it.kind == kind && it.node == Some(node))
    }

    pub(super) fn mentions(&self, file: &str) -> bool {
        self.causes.iter().any(|it| it.fact.contains(file))
    }

    pub(super) fn names(&self, kind: &str) -> bool {
        self.causes.iter().any(|it| it.kind == kind)
    }
}

impl Step {
    /// Returns the host to act on. A witness that is not a member yet is named only by the node ID in the servers' flags.
    pub(super) fn host(&self, site: &Site) -> Option<u64> {
        let witness = (self.remedy.node == Some(site.witness_id)).then_some(WITNESS);
        site.host_at(&self.address).or(witness)
    }

    fn new(remedy: &Value, address: &str) -> Self {
        from_value(
            json!({ "remedy": remedy, "address": address, "run_at": address, "alternatives": [] }),
        )
        .unwrap()
    }
}

impl fmt::Display for Advice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.health)?;
        for Cause { kind, fact, .. } in &self.causes {
            write!(f, "\n          - {kind}: {fact}")?;
        }
        self.steps
            .iter()
            .try_for_each(|it| write!(f, "\n          > {it}"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.only_if
            .iter()
            .try_for_each(|it| write!(f, "if {it:?}: "))?;
        write!(f, "{:?} {}", self.remedy.action, self.address)?;
        self.alternatives
            .iter()
            .try_for_each(|it| write!(f, " ({it})"))
    }
}
