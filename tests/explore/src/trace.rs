//! Prints the path to a state as a script of the simulator, which you can read, or play like `tests/scenarios/*.txt`.

use raftbare::{Message, NodeId, NodeOptions};
use raftbare_sim::disk::Disk;
use raftbare_sim::server::{Payload, Server};
use raftbare_sim::write::Report;

use crate::bounds::Bounds;
use crate::explorer::Move;
use crate::step::{After, Input, Local};

/// Returns the script of a path from the initial state. Each message is delivered with `inject`.
#[must_use]
pub fn script(bounds: &Bounds, path: &[Move]) -> String {
    let mut lines = Vec::new();
    if bounds.has_witness {
        lines.push(
            "# Node IDs 3 and 5 are witnesses: read this script, but do not play it.".to_string(),
        );
    }
    for (disk, id) in bounds.disks.iter().zip(1..) {
        lines.push(match *disk == Disk::default() {
            true => format!("start {id}"),
            false => restart(NodeId::new(id), disk),
        });
    }
    lines.extend(options(bounds, "*", bounds.node_options()));
    for id in (1..=bounds.disks.len() as u64).map(NodeId::new) {
        if bounds.options_of(id) != bounds.node_options() {
            lines.extend(options(bounds, &id.to_string(), bounds.options_of(id)));
        }
    }
    // From here on, actions are executed only where the script says so.
    lines.push("manual *".to_string());
    for step in path {
        lines.extend(input(step));
        lines.extend(end(step));
    }
    lines.join("\n") + "\n"
}

/// The final state of a server, as a line of a script.
#[must_use]
pub fn expectation(local: &Local) -> String {
    let node = local.node();
    let (id, role, term) = (node.id(), node.role(), node.current_term());
    let vote = vote(node.voted_for());
    let (commit, log) = (node.commit_index(), node.log().entries());
    format!("expect {id} {role} t{term} vote {vote} commit {commit} log {log}")
}

fn vote(vote: Option<NodeId>) -> String {
    vote.map_or("-".to_string(), |id| id.to_string())
}

fn restart(id: NodeId, disk: &Disk) -> String {
    let (term, vote) = (disk.current_term, vote(disk.voted_for));
    format!("restart {id} t{term} vote {vote} {}", disk.log())
}

fn input(step: &Move) -> Vec<String> {
    let id = step.before.server.id;
    if let Input::Write(count) = step.input {
        return write(&step.before.server, count);
    }
    let line = match &step.input {
        Input::Timeout => format!("timeout {id}"),
        Input::Stall => format!("# many timeouts at {id}"),
        Input::StepDown => format!("# {id} steps down"),
        Input::ResetWitnesses => format!("# {id} sets its witnesses again"),
        Input::Limit(Some(index)) => format!("# {id} limits its witnesses to index {index}"),
        Input::Limit(None) => format!("# {id} lifts the limit of its witnesses"),
        Input::Dismiss(server) => format!("# {server} stops, and dismisses {id}"),
        Input::Propose => format!("propose {id}"),
        Input::Config(config) => format!("config {id} {config}"),
        Input::Snapshot => format!("snapshot {id}"),
        Input::Transfer(Some(to)) => format!("transfer {id} {to}"),
        Input::Transfer(None) => format!("transfer {id} -"),
        Input::Read(_) => format!("read {id}"),
        Input::Receive(Payload::Snapshot(snapshot), _) => {
            let (position, config) = (snapshot.position, &snapshot.config);
            format!("inject {id} snapshot {position} {config}")
        }
        Input::Receive(Payload::Raft(message, _), cut) => {
            format!("inject {id} {}", shortened(message, *cut))
        }
        Input::Report => format!("report {id}"),
        Input::Write(_) | Input::Take => return Vec::new(),
    };
    vec![line]
}

/// The line that sets these options for these nodes.
fn options(bounds: &Bounds, ids: &str, options: NodeOptions) -> Option<String> {
    let stable = options.stable_leadership;
    let stable = stable.map(|it| format!(" stable {}", it.silent_timeouts));
    let transfer =
        (bounds.transfers > 0).then(|| format!(" transfer-timeouts {}", options.transfer_timeouts));
    let delay =
        (options.campaign_delay > 0).then(|| format!(" campaign-delay {}", options.campaign_delay));
    let switches = [
        (options.never_leads, " never-leads"),
        (options.refuses_lost_tail, " refuses-lost-tail"),
        (options.asynchronous_storage, " asynchronous"),
    ];
    let on = switches.into_iter().filter(|it| it.0).map(|it| it.1);
    let numbers = stable
        .iter()
        .chain(&transfer)
        .chain(&delay)
        .map(String::as_str);
    let words: String = numbers.chain(on).collect();
    (!words.is_empty()).then(|| format!("options {ids}{words}"))
}

/// The writes of a disk, and the newest report of each kind.
fn write(server: &Server, count: usize) -> Vec<String> {
    let id = server.id;
    let (mut hard_state, mut log) = (None, None);
    for write in server.waiting_writes().take(count) {
        match write.report() {
            Some(report @ Report::HardState(..)) => hard_state = Some(report),
            Some(report @ Report::Log(_)) => log = Some(report),
            None => {}
        }
    }
    let reports = [hard_state, log].into_iter().flatten();
    let reports = reports.map(|report| format!("report {id} {report}"));
    [format!("write {id} {count}")]
        .into_iter()
        .chain(reports)
        .collect()
}

/// Truncates a call to this number of entries.
fn shortened(message: &Message, cut: Option<usize>) -> Message {
    let mut message = message.clone();
    if let (Message::AppendEntriesCall { entries, .. }, Some(len)) = (&mut message, cut) {
        entries.truncate(len);
    }
    message
}

fn end(step: &Move) -> Vec<String> {
    let id = step.before.server.id;
    let take = |count: u8| (count > 0).then(|| format!("take {id} {count}"));
    match step.after {
        After::Taken => vec![format!("take {id}")],
        After::Waits(count) => take(count).into_iter().collect(),
        // The script spells out the whole disk, because the crash can have torn a write.
        After::Crashed(count) => {
            let crash = [
                format!("crash {id}"),
                restart(id, &step.local.server.disk),
                format!("take {id}"),
            ];
            take(count).into_iter().chain(crash).collect()
        }
    }
}
