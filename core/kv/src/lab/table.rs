//! [`Table`]: the status table of `cluster`, with one row per node.

use std::collections::BTreeMap;

use crate::client::findings;
use crate::client::witness::{self, WitnessRecord};
use crate::lab::processes::Processes;
use crate::protocol::Status;
use crate::protocol::witnesses::State;

#[derive(Debug, Default)]
pub(crate) struct Table {
    /// The status of each server. `None` if it did not respond.
    pub(crate) statuses: BTreeMap<u64, Option<Status>>,
    /// The witness's node ID, and its record if it responded.
    witness: Option<(u64, Option<WitnessRecord>)>,
    /// The state of the witness, from the best-informed server.
    state: Option<State>,
    /// The leader's explanations of recent leader changes, with their terms.
    pub(crate) leader_changes: Vec<(u64, String)>,
}

impl Table {
    /// Queries all nodes.
    pub(crate) async fn fetch(processes: &Processes) -> Self {
        let mut table = Self::default();
        for (&id, address) in &processes.peers {
            let (status, found) = findings(address).await.ok().unzip();
            let found = found.unwrap_or_default();
            let leads = status.as_ref().is_some_and(|it| it.role == "leader");
            if leads || table.state.is_none_or(|it| it == State::Votes) {
                let witness = found.witnesses.all.first();
                table.state = witness.map(|it| it.state).or(table.state);
            }
            if leads {
                table.leader_changes = found.leader_changes;
            }
            table.statuses.insert(id, status);
        }
        if let Some((id, address)) = &processes.witness {
            table.witness = Some((*id, witness::fetch_record(address).await));
        }
        table
    }

    pub(crate) fn text(
        &self,
        process_id: impl Fn(u64) -> Option<u32>,
        elapsed: u64,
        news: &str,
    ) -> String {
        let newest = self.statuses.values().flatten().map(|it| it.commit).max();
        let mut text = format!(
            "\n{elapsed:>4} s  node  process  role       term    commit   lag  snapshot  {news}"
        );
        text.truncate(text.trim_end().len());
        let servers = self.statuses.iter().map(|(id, status)| {
            (
                *id,
                status
                    .as_ref()
                    .map(|it| server_row(it, newest.unwrap_or_default())),
            )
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
        match self.state {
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
                let state = self.state.unwrap_or(State::Votes);
                format!("witness    {term:>4}  no commands; {state}")
            }
            WitnessRecord::Nothing => format!("witness       -  no commands; {}", State::NotAdded),
        }
    }
}

fn server_row(status: &Status, newest: u64) -> String {
    let mut row = format!(
        "{:<9}  {:>4}  {:>8}  {:>4}  {:>8}",
        status.role,
        status.term,
        status.commit,
        newest - status.commit,
        status.snapshot
    );
    if let Some((received, all)) = status.receiving {
        row += &format!("  takes a snapshot: {} %", 100 * received / all.max(1));
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(id: u64, role: &str, commit: u64) -> (u64, Option<Status>) {
        let status = Status {
            id,
            role: role.into(),
            term: 7,
            commit,
            ..Status::default()
        };
        (id, Some(status))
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
            statuses: [
                status(1, "leader", 40),
                status(2, "follower", 38),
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
        let rows = |state| {
            rows(&Table {
                witness: Some((3, Some(WitnessRecord::Position { term: 7, index: 9 }))),
                state: Some(state),
                ..Table::default()
            })
        };
        assert_eq!(rows(State::Rests), ["3 - witness 7 no commands; rests"]);
        assert!(rows(State::StandsIn)[1].starts_with("New writes are on one disk"));
        assert!(rows(State::WaitsFor(2))[1].starts_with("Only node 2 has the newest writes"));
    }
}
