//! [`Jobs`]: a queue in which each job belongs to one worker at a time.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_server::{Context, Queries, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Jobs {
    /// The lease expiry and the text of each job, by job ID.
    pub(crate) jobs: BTreeMap<u64, (u64, String)>,
    /// An index of `jobs` by lease expiry and job ID. The first entry is the next job.
    pub(crate) due: BTreeSet<(u64, u64)>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)] // otherwise, a misspelled field in JSON is ignored
pub(crate) enum Command {
    Add(String),
    Take { lease_ms: u64 },
    Finish(u64),
}

impl StateMachine for Jobs {
    type Command = Command;
    /// The ID of the job, if there is one.
    type Answer = Option<u64>;
    const SERVICE_NAME: &str = "jobs";

    fn apply(&mut self, command: Command, context: &Context) -> Option<u64> {
        let now = context.time_ms;
        let (id, end, text) = match command {
            Command::Add(text) => (context.index, now, text),
            Command::Take { lease_ms } => {
                let &(_, id) = self.due.first().filter(|(expiry, _)| *expiry <= now)?;
                (id, now.saturating_add(lease_ms), self.remove(id)?)
            }
            Command::Finish(id) => return self.remove(id).map(|_| id),
        };
        self.jobs.insert(id, (end, text));
        self.due.insert((end, id));
        Some(id)
    }
}

impl Jobs {
    fn remove(&mut self, id: u64) -> Option<String> {
        let (end, text) = self.jobs.remove(&id)?;
        self.due.remove(&(end, id));
        Some(text)
    }
}

impl Queries for Jobs {
    /// The first job ID of a page, and the page's length.
    type Query = (u64, usize);
    /// How many jobs there are, and the page.
    type Found = (usize, Vec<(u64, String)>);

    fn find(&self, (first, len): (u64, usize)) -> Self::Found {
        let page = self.jobs.range(first..).take(len);
        let page = page.map(|(id, job)| (*id, job.1.clone()));
        (self.jobs.len(), page.collect())
    }
}
