//! The one-byte codes that only the simulator has.
#![allow(missing_docs, reason = "each variant is named after what it encodes")]

use crate::codes::mirror;
use raftbare_sim::async_storage::AsyncStorageFlaw;
use raftbare_sim::flaw::Flaw;
use raftbare_sim::script::Did;
use wasm_bindgen::prelude::wasm_bindgen;

/// The kind of an event of a script. `Printed` stands for all events that only print known state.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum ScriptEventKind {
    Message,
    Executed,
    Skipped,
    Wrote,
    Reported,
    NodeEvent,
    /// An injected bug has violated an obligation of a runtime, but no safety property yet.
    Noted,
    Answered,
    WitnessStored,
    Printed,
}

/// What a command of a script does to a message. The variants are the public `type`s of such events.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum MessageOutcome {
    Received,
    Lost,
    Held,
    Released,
    Duplicated,
    Truncated,
    /// Dropped, because the receiver is down.
    Unheard,
}

/// The kind of a pending write.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum WriteKind {
    HardState,
    Entries,
    Snapshot,
}

/// The kind of a finished write that is reported to a node.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum ReportKind {
    HardState,
    Log,
}

/// The content of a message in flight, if there is one.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum PayloadKind {
    None,
    Message,
    Snapshot,
}

mirror! {
    RecordedKind for Did {
        Start,
        Crash,
        Timeout,
        Propose,
        Send,
        Receive,
        Drop,
        Note,
    }
}

// The flaws have explicit numbers, because their tables are the package's public lists `FLAWS` and `LATE_FLAWS`.
mirror! {
    FlawCode for Flaw {
        VoteNotStored = 0,
        TermNotStored = 1,
        SendsBeforeStoring = 2,
        AppendKeepsTail = 3,
        AppendNotSynced = 4,
        ComesBackEmpty = 5,
        RestartForgetsConfig = 6,
        ComparesOnlyIndexes = 7,
        CommitsOldTerms = 8,
        OneVoteShort = 9,
        ElectsByOldVotersOnly = 10,
        CountsStaleReplies = 11,
        AppliesUncommitted = 12,
        CountsUnstored = 13,
        TakesOlderSnapshots = 14,
        SnapshotWithLatestConfig = 15,
        CommandsByIndex = 16,
        CutsTheWrongCommands = 17,
        ReadsAtOnce = 18,
        ReadsBeforeOwnTerm = 19,
        FollowersSleep = 20,
        NeverSendsSnapshots = 21,
    }
}

mirror! {
    AsyncStorageFlawCode for AsyncStorageFlaw {
        LogReportedEarly = 0,
        HardStateReportedEarly = 1,
        WritesOutOfOrder = 2,
        ReportedByIndex = 3,
    }
}
