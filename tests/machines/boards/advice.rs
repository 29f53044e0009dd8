//! A console truncates long lines, which must not cost any advice its command.

use raftbare::NodeId;
use raftbare_embedded::console::MAX_ANSWER;
use raftbare_embedded::node::{self, Config, Timing};
use raftbare_embedded::service::{BackgroundError, Error, Stop, VersionProblem};
use raftbare_embedded::store::OpenError;

use crate::cluster::Bare;
use crate::support::boards::Boards;
use crate::support::wire::Wire;

/// Starts the settings firmware with this node ID. Returns the lines that follow the request.
fn ask_as(boards: &mut Boards, id: u64, request: &str) -> Vec<String> {
    let [input, output] = <[Wire; 2]>::default();
    boards.power_on(1, |parts| {
        let config = Config {
            id: NodeId::new(id),
            seed: parts.seed,
            timing: Timing::default(),
        };
        let console = (input.clone(), output.clone());
        Box::pin(node::run(config, parts.ports, console, parts.store, Bare))
    });
    let mut listen = || {
        let bytes = (0..2_000).flat_map(|_| {
            boards.run(1);
            output.take(64)
        });
        String::from_utf8(bytes.collect()).unwrap()
    };
    listen();
    input.feed(request.as_bytes());
    listen().lines().map(String::from).collect()
}

#[test]
fn the_status_of_a_board_with_a_loose_strap_has_the_whole_advice() {
    let mut boards = Boards::new(1, 1);
    ask_as(&mut boards, 2, "format\n");
    let lines = ask_as(&mut boards, 1, "status\n");
    let advice = OpenError::OtherNode(NodeId::new(2)).to_string();
    assert!(
        lines.iter().any(|line| line.ends_with(&advice)),
        "{lines:?}"
    );
    // The self-test reads the cause from the response.
    let response = lines.iter().find(|line| line.starts_with("ok ")).unwrap();
    assert!(
        response.ends_with(" ms: this is the store of node 2"),
        "{response}"
    );
}

#[test]
fn advice_for_a_full_snapshot_fits_a_line() {
    let line = format!("* {}", BackgroundError::Presence(Error::StateTooLong));
    assert!(line.len() <= MAX_ANSWER, "{}: {line}", line.len());
}

#[test]
fn advice_after_an_edit_fits_a_line_and_begins_with_the_previous_firmware() {
    for stop in [Stop::Reordered("SetTheNightTemperature"), Stop::Changed] {
        let line = format!("error {}", Error::Stopped(stop));
        let (first, _) = line.split_once("accept_changed_data").unwrap();
        assert!(first.contains("install the previous firmware"), "{line}");
        assert!(line.len() <= MAX_ANSWER, "{}: {line}", line.len());
    }
}

#[test]
fn advice_to_erase_fits_a_line_and_first_asks_for_the_removal() {
    let stops = [
        Stop::Forgotten(15),
        Stop::Command(u64::MAX),
        Stop::Snapshot,
        Stop::Retired(u32::MAX),
        Stop::NoUpgrade {
            stored: u32::MAX,
            program: u32::MAX,
        },
        OpenError::Foreign.into(),
        OpenError::OtherNode(NodeId::new(15)).into(),
        OpenError::OtherLayout.into(),
        OpenError::Damaged.into(),
        OpenError::Snapshot.into(),
    ];
    let versions = [
        VersionProblem::Outdated(u32::MAX),
        VersionProblem::Command(u32::MAX.into()),
    ];
    // A response has the longest prefix.
    let lines = stops
        .iter()
        .map(|&stop| format!("error {}", Error::Stopped(stop)));
    for line in lines.chain(versions.map(|problem| format!("* {problem}"))) {
        let condition = line.strip_suffix("`format yes` or `cargo xtask firmware erase`");
        assert!(
            condition.is_some_and(|text| text.contains("remov")),
            "{line}"
        );
        assert!(line.len() <= MAX_ANSWER, "{}: {line}", line.len());
    }
}
