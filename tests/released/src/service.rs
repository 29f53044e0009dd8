//! Describes a store of `raftbare-server`.

use std::collections::VecDeque;
use std::fmt::Debug;
use std::path::Path;

use anyhow::Result;
use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};

/// The sum of all numbers, and the most recent numbers.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Numbers {
    sum: u64,
    last: VecDeque<u64>,
}

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, number: u64, _: &Context) -> u64 {
        self.sum += number;
        self.last.push_back(number);
        if self.last.len() > 9 {
            self.last.pop_front();
        }
        self.sum
    }
}

/// A service with a name and a version. It keeps each number with its version, and panics at 0.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Versioned(Vec<(u64, u32)>);

impl StateMachine for Versioned {
    type Command = u64;
    type Answer = ();
    const SERVICE_NAME: &str = "versioned";
    const VERSION: u32 = 2;

    fn apply(&mut self, number: u64, context: &Context) {
        self.0.push((number, context.version));
        assert_ne!(number, 0, "a planted panic");
    }
}

/// A service with the calendar time. It keeps the time of each number but 1, which [`describe`] writes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Dated(Vec<(u64, Option<u64>)>);

/// A number, with padding that enlarges its log entry.
#[derive(Debug, Serialize, Deserialize)]
pub struct Padded(pub u64, pub String);

impl From<u64> for Padded {
    fn from(number: u64) -> Self {
        Self(number, String::new())
    }
}

impl StateMachine for Dated {
    type Command = Padded;
    type Answer = ();
    const CALENDAR_TIME_SINCE: Option<u32> = Some(0);

    fn apply(&mut self, Padded(number, _): Padded, context: &Context) {
        let time = context.unix_time_ms.filter(|_| number != 1);
        self.0.push((number, time));
    }
}

/// Describes the store in this directory, whose only member was node 1, and checks that the node makes progress.
/// Modifies the store.
pub async fn describe<M: StateMachine<Command: From<u64>> + Debug + Send>(
    directory: &Path,
) -> Result<String> {
    let mut text = String::new();
    for what in ["stored", "after another write, and a restart"] {
        let service = Service::<M>::builder(1, directory).start().await?;
        let metrics = service.metrics().await;
        let snapshot = metrics
            .lines()
            .find(|it| it.starts_with("raftbare_snapshot_index"));
        let state = service.read(|it| format!("{it:?}")).await?;
        text += &format!("{what}\n  {state}\n  {}\n", snapshot.unwrap_or_default());
        service.write(1.into()).await?;
        service.shutdown().await?;
    }
    Ok(text)
}
