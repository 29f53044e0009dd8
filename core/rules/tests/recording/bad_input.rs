//! Recordings that are cut off, foreign or out of order: the readable part is checked, and the rest is named.

use raftbare_rules::recording::{Report, check};
use raftbare_rules::rule::Rule;

use crate::{broken, tests};

/// Node 3 votes for node 1 in this recording.
const FORGED: &str = r#"{"at":1797546345000000,"node":3,"did":"send","to":2,"message":"3 t1 #1 RequestVoteReply granted"}"#;

/// The recording of three real servers.
fn servers() -> String {
    std::fs::read_to_string(tests().join("released/0.1.0/recordings/server.jsonl")).unwrap()
}

fn check_one(bytes: impl AsRef<[u8]>) -> Report {
    check(&[("a", bytes)])
}

/// The text passes with this remark, and a forged vote in it is still found.
#[track_caller]
fn assert_checked(text: &str, remark: &str) {
    let report = check_one(text);
    assert!(report.has_checked() && report.broken.is_empty(), "{report}");
    assert!(
        report.remarks.iter().any(|it| it.contains(remark)),
        "{report}"
    );
    let report = check_one(format!("{text}\n{FORGED}"));
    assert_eq!(
        Vec::from_iter(report.broken.iter().map(|it| it.rule)),
        [Rule::OneVotePerTerm]
    );
}

#[test]
fn a_recording_can_be_cut_off_anywhere() {
    let text = servers();
    for len in (0..text.len()).step_by(53) {
        for part in [&text[..len], &text[len..]] {
            let report = check_one(part);
            assert_eq!(broken(&report), [], "{len}: {report}");
        }
    }
    assert_checked(&text[..text.len() - 9], "a:126: this event is cut off");
}

#[test]
fn an_event_after_half_an_event_is_read() {
    let report = check_one(servers().replacen('\n', "\n{\"at\":17975\0\0", 1));
    assert_eq!(report.steps, 126);
    assert_eq!(report.remarks, ["a:2: this event is cut off or damaged"]);
}

#[test]
fn events_and_messages_of_another_version_are_named() {
    let text = servers();
    let event = r#"{"at":1797546344999999,"node":1,"did":"sleep","for":3}"#;
    assert_checked(
        &(text.clone() + event),
        "a:127: the event \"sleep\" is unknown",
    );
    assert_checked(
        &text.replace("AppendEntriesReply", "Ack"),
        "lines cannot be read",
    );
    assert_checked(
        &text.replace(" snapshot ", " lease 4 snapshot "),
        "a:1: expected \"snapshot \"",
    );
}

#[test]
fn files_of_other_programs_are_named() {
    for (bytes, remark) in [
        (
            &b"{\"level\":\"info\",\"msg\":\"ready\"}"[..],
            "a:1: this is not an event of raftbare: missing field `node`",
        ),
        (
            b"INFO node starts",
            "a:1: this is not an event: a recording has one JSON object in each line",
        ),
        (
            b"\x1f\x8b\x08\xff",
            "a:1: this is not an event: a recording has one JSON object in each line",
        ),
        (b"", "a: the file is empty"),
    ] {
        let report = check_one(bytes);
        assert!(!report.has_checked());
        assert_eq!(report.remarks, [remark]);
    }
    assert_checked(
        &format!("INFO node starts\n{}", servers()),
        "a:1: this is not an event",
    );
}

#[test]
fn lines_in_the_wrong_order_are_sorted_and_repeated_lines_are_left_out() {
    let text = servers();
    let reversed = Vec::from_iter(text.lines().rev()).join("\n");
    assert_checked(&reversed, "its steps are sorted by time");
    assert_eq!(check_one(&reversed).checks, check_one(&text).checks);
    assert_checked(&text.repeat(2), "its repeated lines are left out");
}

#[test]
fn clocks_can_differ_and_be_set_back() {
    let text = servers();
    let earlier = |line: &str| line.replace(r#""at":179"#, r#""at":100"#) + "\n";
    let shift = |is_shifted: &dyn Fn(usize, &str) -> bool| {
        let lines = text.lines().enumerate();
        String::from_iter(lines.map(|(place, line)| match is_shifted(place, line) {
            true => earlier(line),
            false => format!("{line}\n"),
        }))
    };
    assert_eq!(
        check_one(shift(&|_, line| line.contains(r#""node":2"#))),
        check_one(&text)
    );
    assert_checked(&shift(&|place, _| place > 20), "in the order of the lines");
}

#[test]
fn a_missing_node_is_named() {
    let text = servers();
    let others = text.lines().filter(|line| !line.contains(r#""node":2"#));
    assert_checked(
        &Vec::from_iter(others).join("\n"),
        "node 2: its recording is missing",
    );
}

#[test]
fn files_from_any_editor_give_the_same_report() {
    let text = servers();
    let utf16 = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    for bytes in [
        format!("\u{feff}{}", text.replace('\n', "\r\n")).as_bytes(),
        text.replace('\n', "").as_bytes(),
        text.replace(r#""node":1,"#, r#""node":1.0,"#).as_bytes(),
        format!("[\n{}]", text.replace('\n', ",\n")).as_bytes(),
        &utf16,
        &utf16[..utf16.len() - 1],
    ] {
        assert_eq!(check_one(bytes), check_one(&text));
    }
}
