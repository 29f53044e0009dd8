//! [`Table`]: the status table of `cluster`, with one row per node.

use std::collections::BTreeMap;
use std::fmt;

use crate::lab::probe::{Report, WitnessRecord};
use crate::lab::processes::Processes;

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// The report of each server. `None` if it did not respond.
    pub(crate) reports: BTreeMap<u64, Option<Report>>,
    /// The witness's node ID, and its record if it responded.
    witness: Option<(u64, Option<WitnessRecord>)>,
}

/// What a witness does, as a server sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    /// A follower knows no more than this.
    Votes,
    /// Both servers keep up.
    Rests,
    StandsIn,
    /// Only this server has the newest writes.
    WaitsFor(u64),
    Unusable,
    NotAdded,
}

impl State {
    fn of(witness: u64, report: &Report) -> Self {
        let found =
            report
                .problems
                .iter()
                .filter_map(|problem| match (&*problem.kind, problem.node) {
                    ("witness_in_use", _) => Some(Self::StandsIn),
                    ("witness_ahead", Some(server)) => Some(Self::WaitsFor(server)),
                    ("witness_storage_slow" | "witness_surplus", _) => None,
                    (_, node) => (node == Some(witness)).then_some(Self::Unusable),
                });
        match found.max_by_key(|&state| state == Self::Unusable) {
            _ if report.members.iter().all(|member| !member.is_witness) => Self::NotAdded,
            Some(state) => state,
            None if report.leads() => Self::Rests,
            None => Self::Votes,
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Votes => f.write_str("votes"),
            Self::Rests => f.write_str("rests"),
            Self::StandsIn => f.write_str("stands in for a server"),
            Self::WaitsFor(id) => write!(f, "waits for node {id}"),
            Self::Unusable => f.write_str("cannot be used"),
            Self::NotAdded => f.write_str("is not a member"),
        }
    }
}

impl Table {
    /// Queries all nodes.
    pub(crate) async fn fetch(processes: &Processes) -> Self {
        let reports = processes.reports().await;
        let witness = match &processes.witness {
            Some((id, address)) => Some((*id, WitnessRecord::fetch(address).await)),
            None => None,
        };
        Self { reports, witness }
    }

    /// Returns the place and the report of the leader. A paused leader that has just returned has an older term.
    pub(crate) fn leader(&self) -> Option<(u64, &Report)> {
        let reports = self
            .reports
            .iter()
            .filter_map(|(&id, report)| Some((id, report.as_ref()?)));
        reports
            .filter(|(_, report)| report.leads())
            .max_by_key(|(_, report)| report.term)
    }

    /// Returns the state of the witness, from the best-informed server.
    fn state(&self) -> Option<State> {
        let (witness, _) = self.witness?;
        let leader = self.leader().map(|(_, report)| State::of(witness, report));
        let mut all = self
            .reports
            .values()
            .flatten()
            .map(|report| State::of(witness, report));
        leader.or_else(|| all.find(|&state| state != State::Votes))
    }

    pub(crate) fn text(
        &self,
        process_id: impl Fn(u64) -> Option<u32>,
        elapsed: u64,
        news: &str,
    ) -> String {
        let newest = self
            .reports
            .values()
            .flatten()
            .map(Report::commit_index)
            .max();
        let mut text = format!(
            "\n{elapsed:>4} s  node  process  role       term    commit   lag  snapshot  {news}"
        );
        text.truncate(text.trim_end().len());
        let servers = self.reports.iter().map(|(id, report)| {
            let row = |report| server_row(report, newest.unwrap_or_default());
            (*id, report.as_ref().map(row))
        });
        let witness = self
            .witness
            .map(|(id, record)| (id, record.map(|it| self.witness_row(it))));
        for (id, row) in servers.chain(witness) {
            let process = process_id(id).map_or_else(|| "-".to_owned(), |it| it.to_string());
            let row = row.as_deref().unwrap_or("does not answer");
            text += &format!("\n{id:>12}  {process:>7}  {row}");
        }
        // These lines must not wrap: the next table is written over them.
        match self.state() {
            Some(State::StandsIn) => {
                text +=
                    "\n        New writes are on one disk, so the other server cannot take over.";
            }
            Some(State::WaitsFor(id)) => {
                text += &format!(
                    "\n        Only node {id} has the newest writes: the cluster waits for it."
                );
            }
            _ => {}
        }
        text + "\n"
    }

    fn witness_row(&self, record: WitnessRecord) -> String {
        match record {
            WitnessRecord::Position { term, .. } => {
                let state = self.state().unwrap_or(State::Votes);
                format!("witness    {term:>4}  no commands; {state}")
            }
            WitnessRecord::Nothing => format!("witness       -  no commands; {}", State::NotAdded),
        }
    }
}

fn server_row(report: &Report, newest: u64) -> String {
    let commit = report.commit_index();
    format!(
        "{:<9}  {:>4}  {commit:>8}  {:>4}  {:>8}",
        report.role,
        report.term,
        newest - commit,
        report.snapshot_index()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::probe::{Member, Problem};

    fn report(id: u64, role: &str, commit: u64) -> Report {
        Report {
            id,
            role: role.into(),
            term: 7,
            members: vec![Member { is_witness: true }],
            metrics: format!("# HELP raftbare_commit_index 1\nraftbare_commit_index {commit}\n"),
            ..Report::default()
        }
    }

    /// Returns the lines after the header, with single spaces.
    fn rows(table: &Table) -> Vec<String> {
        let text = table.text(|id| (id < 3).then_some(70), 5, "");
        assert!(text.lines().all(|it| it.len() < 80), "{text}");
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        text.lines().skip(2).map(words).collect()
    }

    #[test]
    fn the_table_tells_role_term_commit_and_lag() {
        let table = Table {
            reports: [
                (1, Some(report(1, "leader", 40))),
                (2, Some(report(2, "follower", 38))),
                (3, None),
            ]
            .into(),
            ..Table::default()
        };
        assert_eq!(
            rows(&table),
            [
                "1 70 leader 7 40 0 0",
                "2 70 follower 7 38 2 0",
                "3 - does not answer"
            ]
        );
    }

    #[test]
    fn the_table_tells_when_the_cluster_depends_on_one_server() {
        let rows = |role, problem: Option<(&str, u64)>| {
            let mut report = report(1, role, 9);
            report.problems.extend(problem.map(|(kind, node)| Problem {
                kind: kind.into(),
                node: Some(node),
                message: String::new(),
            }));
            rows(&Table {
                reports: [(1, Some(report))].into(),
                witness: Some((3, Some(WitnessRecord::Position { term: 7, index: 9 }))),
            })
        };
        assert_eq!(
            rows("leader", None)[1..],
            ["3 - witness 7 no commands; rests"]
        );
        assert!(rows("leader", Some(("unreachable", 3)))[1].ends_with("cannot be used"));
        assert!(
            rows("leader", Some(("witness_in_use", 3)))[2]
                .starts_with("New writes are on one disk")
        );
        assert!(
            rows("follower", Some(("witness_ahead", 2)))[2]
                .starts_with("Only node 2 has the newest writes")
        );
    }
}
