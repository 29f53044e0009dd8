//! Suggestions for a script line that does not parse. The verb is the first word of a line.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Each verb as it can be written, for errors.
const EXAMPLES: [&str; 36] = [
    "start 1,2,3",
    "restart 1",
    "crash 1",
    "create 1 {1,2,3}",
    "timeout 1",
    "propose 1 2",
    "config 1 {1,2}->{2,3}",
    "heartbeat 1",
    "transfer 1 2",
    "read 1",
    "reads 1",
    "status 1 1/3",
    "snapshot 1",
    "deliver 1->2",
    "settle",
    "lose 1->2",
    "duplicate 1->2 next",
    "hold 1->2",
    "release 1->2",
    "truncate 1 1->2",
    "cut 1<->2",
    "mend 1<->2",
    "inject 1 2 t1 #1 RequestVoteReply granted",
    "manual 1",
    "take 1 2",
    "auto 1",
    "tear 1 2",
    "write 1",
    "witness 3",
    "report 1",
    "flaw 1 VoteNotStored",
    "options 1 stable 8",
    "pending 1",
    "show 1",
    "count 1->2",
    "expect 1 leader",
];

/// How the verb of this line can be written.
pub(super) fn example(text: &str) -> Option<&'static str> {
    let verb = match first_word(text) {
        "found" => "create",
        verb => verb,
    };
    EXAMPLES.into_iter().find(|it| first_word(it) == verb)
}

fn first_word(text: &str) -> &str {
    text.split(' ').next().unwrap_or_default()
}

/// Suggests the verbs that begin with the same letter, or all.
pub(super) fn unknown_verb(word: &str) -> String {
    let initial = word.chars().next().unwrap_or(' ').to_ascii_lowercase();
    if initial.is_whitespace() {
        return "remove the space before the verb".into();
    }
    let verbs = EXAMPLES.map(first_word);
    let near: Vec<_> = verbs
        .into_iter()
        .filter(|it| it.starts_with(initial))
        .collect();
    let possible = if near.is_empty() { &verbs[..] } else { &near };
    format!(
        "{word:?} is not a verb; possible here: {}",
        possible.join(", ")
    )
}
