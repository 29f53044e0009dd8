//! Scenarios as editors save them: in any line ends and marked encodings they are read as the clean ones.

use std::fs;
use std::path::Path;

use raftbare_sim::script::{self, Script};

#[path = "../examples/play.rs"]
#[expect(dead_code, reason = "`main` belongs to the example")]
mod player;

/// Forged votes make a second leader of one term.
const BROKEN: &str = "start 1,2,3
create 1 {1,2,3}
settle
restart 4 t0 vote - snapshot {1,2,3,4} log 0/0[]
timeout 4
inject 4 2 t1 #1 RequestVoteReply granted
inject 4 3 t1 #1 RequestVoteReply granted";

fn clean(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(file);
    fs::read_to_string(path).expect("the file is there")
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

/// The text as other programs save it.
fn texts(text: &str) -> Vec<(&'static str, String)> {
    vec![
        ("mark", format!("\u{feff}{text}")),
        ("Windows", text.replace('\n', "\r\n")),
        ("Windows, twice", text.replace('\n', "\r\r\n")),
        ("old Mac", text.replace('\n', "\r")),
        ("no last line end", text.trim_end().into()),
        ("blank lines at the end", format!("{text}\n \n")),
        ("spaces and tabs", text.replace('\n', " \t\n")),
        (
            "no-break spaces at the ends",
            text.replace('\n', "\u{a0}\n"),
        ),
        ("no-break indentation", text.replace("\n  ", "\n\u{a0} ")),
    ]
}

/// The bytes of such files.
fn files(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let texts = texts(text).into_iter();
    let texts = texts.map(|(name, text)| (name, text.into_bytes()));
    texts
        .chain([
            ("UTF-16, little end first", utf16(&marked, u16::to_le_bytes)),
            ("UTF-16, big end first", utf16(&marked, u16::to_be_bytes)),
            ("UTF-16 without a mark", utf16(text, u16::to_le_bytes)),
            ("UTF-16, big, no mark", utf16(text, u16::to_be_bytes)),
        ])
        .collect()
}

#[test]
fn a_scenario_is_read_however_it_was_saved() {
    let text = clean("scenarios/a-stale-vote-is-checked-again.txt");
    for (name, bytes) in files(&text) {
        let read = script::read(&bytes).expect(name);
        assert_eq!(read.trim_end(), text.trim_end(), "{name}");
        assert_eq!(player::check(&read), Ok("as it says".into()), "{name}");
    }
}

/// Programs that have a text give it to the parser as it is.
#[test]
fn a_text_plays_the_same_without_being_cleaned_before() {
    let text = clean("scenarios/a-stale-vote-is-checked-again.txt");
    for (name, saved) in texts(&text) {
        let played = Script::parse(&saved).expect(name).play().expect(name);
        assert_eq!(played.trim_end(), text.trim_end(), "{name}");
    }
}

#[test]
fn a_guarantee_breaks_as_the_last_line_says_however_it_was_saved() {
    let played = Script::parse(BROKEN).expect("it is a script").play();
    let text = played.expect_err("two leaders").text + "# broken: Election Safety\n";
    for (name, bytes) in files(&text) {
        let read = script::read(&bytes).expect(name);
        let what = player::check(&read).expect(name);
        assert!(what.starts_with("broken as it says"), "{name}: {what}");
    }
}

#[test]
fn a_recording_is_read_however_it_was_saved() {
    let text = clean("recordings/by-hand.jsonl");
    for (name, bytes) in files(&text) {
        let read = script::read(&bytes).expect(name);
        assert_eq!(read.trim_end(), text.trim_end(), "{name}");
    }
}

#[test]
fn another_encoding_is_named_with_its_line() {
    let latin = b"start 1\n# Gr\xf6\xdfe\n";
    let joined = [
        utf16("\u{feff}start 1\n", u16::to_le_bytes),
        b"show\n".into(),
    ]
    .concat();
    for (bytes, what) in [
        (
            &latin[..],
            "line 2: byte 0xF6 is not UTF-8: save the file as UTF-8",
        ),
        (
            &latin.map(|byte| if byte == b'\n' { b'\r' } else { byte }),
            "line 2: byte 0xF6 ",
        ),
        (
            &joined,
            "line 2: the last character is cut off: save the file as UTF-8",
        ),
    ] {
        let error = script::read(bytes).expect_err(what).to_string();
        assert!(error.starts_with(what), "{error}");
    }
    for text in ["\u{fffd}\u{fffd}s\0t\0a\0r\0t\0", "\n\0s\0h\0o\0w\0"] {
        let error = Script::parse(text).expect_err("it was read in a wrong encoding");
        assert!(error.what.ends_with("save the file as UTF-8"), "{error}");
    }
}

/// The number of the line that cannot be read, and what could be there.
#[test]
fn a_typo_is_reported_with_the_valid_alternatives() {
    for (line, what) in [
        (
            "timout 1",
            r#""timout" is not a verb; possible here: timeout, transfer, truncate, take, tear"#,
        ),
        (
            "Start 1",
            r#""Start" is not a verb; possible here: start, "#,
        ),
        (
            "xyz",
            r#""xyz" is not a verb; possible here: start, restart, crash, "#,
        ),
        (" start 1", "remove the space before the verb"),
        ("  expect 1 leader", "remove the space before the verb"),
        ("    Expect 1 leader", "remove the space before the verb"),
        ("  #: at 5", "remove the space before the verb"),
        ("\tstart 1", "remove the space before the verb"),
        (
            "propose",
            r#"expected " " at column 8 of "propose"; for example: propose 1 2"#,
        ),
        (
            "start 1, 2",
            r#"expected a number at column 9 of "start 1, 2""#,
        ),
        (
            "create 1 1,2",
            r#"expected "{" at column 10 of "create 1 1,2""#,
        ),
        ("cut 1→2", r#"expected "->" at column 6 of "cut 1→2""#),
        (
            "deliver 1->2 first",
            "expected next, nth 2 or #7 at column 14 ",
        ),
        (
            "propose 1 2000",
            "expected a number up to 1000 at column 11 ",
        ),
        (
            "expect 1 lead",
            "expected leader, follower, candidate, pre-candidate, down, t3, vote 1, ",
        ),
        ("expect 1 term 3", "expected leader, follower, "),
        (
            "expect 1 1/3 done",
            "expected in-progress or committed or rejected or unknown at column 14 ",
        ),
        ("options 1 quick", "expected default, or some of stable 8, "),
        (
            "flaw 1 votenotstored",
            "expected - or one of [VoteNotStored, ",
        ),
    ] {
        let error = Script::parse(&format!("show\n{line}\n")).expect_err(line);
        assert_eq!(error.line, 2);
        assert!(error.what.starts_with(what), "{error}");
    }
}

/// The errors above give examples: every verb has one, and each can be read.
#[test]
fn the_examples_in_errors_can_be_read() {
    let possible = Script::parse("xyz").expect_err("no verb").what;
    let (_, verbs) = possible.split_once("here: ").expect("a list of verbs");
    assert!(verbs.split(", ").count() > 30, "{verbs}");
    for verb in verbs.split(", ") {
        let error = Script::parse(&format!("{verb} ?")).expect_err(verb);
        let (_, example) = error.what.split_once("; for example: ").expect(verb);
        assert!(example.starts_with(verb), "{error}");
        assert!(Script::parse(example).is_ok(), "{example}");
    }
}
