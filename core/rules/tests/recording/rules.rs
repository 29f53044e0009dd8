//! For each rule, steps that keep it, and the same steps with one change that breaks it.

use raftbare_rules::rule::Rule;

use crate::{broken, check_steps};

/// The steps keep all rules. With the text `wrong` for `right` in the last step, that step breaks this rule and no other.
#[track_caller]
fn assert_rule(rule: Rule, steps: &[&str], (right, wrong): (&str, &str)) {
    let report = check_steps(steps);
    assert_eq!(broken(&report), [], "{report}");
    let (last, others) = steps.split_last().unwrap();
    let report = check_steps(&[others, &[&last.replace(right, wrong)]].concat());
    assert_eq!(broken(&report), [(rule, steps.len())], "{report}");
}

/// Node 1 wins term 2, with an entry of term 1 that is not committed.
const ELECTION: [&str; 3] = [
    "1 start | follower t1 vote - commit 0 log 0/0[term(1)]",
    "1 > 2 t2 #1 RequestVoteCall last 1/1 | candidate t2 vote 1 commit 0 log 0/0[term(1)]",
    "1 < 2 t2 #1 RequestVoteReply granted | leader t2 vote 1 commit 0 log 0/0[term(1) term(2)]",
];
const COMMIT: &str =
    "1 < 2 t2 #2 AppendEntriesReply last 2/2 | leader t2 vote 1 commit 2 log 0/0[term(1) term(2)]";

fn after_election<'a>(steps: &[&'a str]) -> Vec<&'a str> {
    [&ELECTION, steps].concat()
}

#[test]
fn figure_2_a_restart_finds_the_term_vote_and_entries_that_were_promised() {
    let restart = "3 start | follower t2 vote 1 commit 0 log 0/0[term(2)]";
    let vote = ["3 > 1 t2 #1 RequestVoteReply granted", restart];
    assert_rule(Rule::PersistBeforeSend, &vote, ("vote 1", "vote -"));
    let refusal = ["3 > 1 t2 #1 RequestVoteReply refused", restart];
    assert_rule(Rule::PersistBeforeSend, &refusal, ("t2", "t1"));
    let entries = ["3 > 1 t2 #2 AppendEntriesReply last 2/1", restart];
    assert_rule(Rule::PersistBeforeSend, &entries, ("term(2)", ""));
}

#[test]
fn figure_2_the_commit_index_goes_back_only_at_a_restart() {
    let steps = [
        "3 start | follower t2 vote - commit 1 log 0/0[term(2)]",
        "3 start | follower t2 vote - commit 0 log 0/0[term(2)]",
    ];
    assert_rule(Rule::CommitNeverGoesBack, &steps, ("start", "note"));
}

#[test]
fn section_5_1_a_term_that_was_never_sent_goes_back_only_at_a_restart() {
    let steps = [
        "3 start | follower t2 vote - commit 0 log 0/0[]",
        "3 start | follower t1 vote - commit 0 log 0/0[]",
    ];
    assert_rule(Rule::TermNeverGoesBack, &steps, ("start", "note"));
}

#[test]
fn section_5_2_a_node_has_one_vote_in_a_term() {
    let first = "3 > 1 t2 #1 RequestVoteReply granted | follower t2 vote 1 commit 0 log 0/0[]";
    let again = [first, "3 start", "3 > 2 t3 #1 RequestVoteReply granted"];
    assert_rule(Rule::OneVotePerTerm, &again, ("t3", "t2"));
    let pre_vote = [first, "3 > 2 t2 #1 PreVoteReply granted"];
    assert_rule(Rule::OneVotePerTerm, &pre_vote, ("PreVote", "RequestVote"));
    let follows =
        "3 < 2 t2 #2 AppendEntriesCall commit 0 prev 0/0[] | follower t2 vote 2 commit 0 log 0/0[]";
    assert_rule(
        Rule::OneVotePerTerm,
        &[first, follows],
        ("vote 2", "vote 3"),
    );
}

#[test]
fn section_5_2_a_vote_that_arrives_counts_as_a_vote_of_its_sender() {
    let steps = after_election(&["2 > 1 t2 #1 RequestVoteReply granted"]);
    assert_rule(Rule::OneVotePerTerm, &steps, ("> 1", "> 3"));
}

#[test]
fn section_5_2_a_leader_has_the_votes_of_a_majority() {
    assert_rule(Rule::ElectedByMajority, &ELECTION, ("granted", "refused"));
}

#[test]
fn section_6_a_joint_configuration_needs_both_majorities() {
    let log = "commit 0 log 0/0[term(1) config({1,2,3}->{1,3,4})";
    let steps = [
        &format!("1 start | candidate t2 vote 1 {log}]"),
        "1 > 2 t2 #1 RequestVoteCall last 1/2",
        &format!("1 < 3 t2 #1 RequestVoteReply granted | leader t2 vote 1 {log} term(2)]"),
    ];
    assert_rule(Rule::ElectedByMajority, &steps, ("< 3", "< 2"));
}

#[test]
fn section_5_2_a_term_has_one_leader() {
    let steps = after_election(&["3 > 2 t3 #2 AppendEntriesCall commit 0 prev 0/0[]"]);
    assert_rule(Rule::ElectionSafety, &steps, ("t3", "t2"));
}

#[test]
fn section_5_3_a_leader_commits_only_with_a_majority() {
    let steps = after_election(&[COMMIT]);
    assert_rule(Rule::CommittedByMajority, &steps, ("last 2/2", "last 1/1"));
}

#[test]
fn section_5_3_a_leader_only_appends() {
    let steps = [
        "1 note | leader t2 vote 1 commit 0 log 0/0[term(2) cmd*5]",
        "1 note | leader t2 vote 1 commit 0 log 0/0[term(2) cmd*6]",
    ];
    assert_rule(Rule::LeaderAppendOnly, &steps, ("cmd*6", "cmd*4"));
}

#[test]
fn section_5_3_logs_with_the_same_position_match() {
    let first = "2 start | follower t2 vote - commit 0 log 0/0[term(1) cmd*5 term(2) cmd*3]";
    let other = "3 start | follower t2 vote - commit 0 log 1/2[cmd*4 term(2) cmd*9]";
    for change in [
        ("cmd*9", "cmd config({1,2})"),
        ("1/2", "0/2"),
        ("cmd*4", "cmd*5"),
    ] {
        assert_rule(Rule::LogMatching, &[first, other], change);
    }
}

#[test]
fn section_5_4_a_leader_has_the_commits_of_earlier_terms() {
    let leader = "3 note | leader t3 vote 3 commit 0 log 0/0[term(1) term(2) term(3)]";
    let steps = after_election(&[COMMIT, leader]);
    assert_rule(Rule::LeaderCompleteness, &steps, ("term(2) ", ""));
}

#[test]
fn section_5_4_1_a_vote_goes_to_a_log_that_is_up_to_date() {
    let steps = [
        "3 start | follower t2 vote - commit 0 log 0/0[term(2)]",
        "3 < 1 t3 #1 RequestVoteCall last 1/9",
        "3 < 2 t3 #1 RequestVoteCall last 2/1",
        "3 > 2 t3 #1 RequestVoteReply granted",
    ];
    assert_rule(Rule::ElectionRestriction, &steps, ("> 2", "> 1"));
    // On a wire, an acknowledgement shows the log.
    let wire = [&["3 > 2 t2 #5 AppendEntriesReply last 2/1"], &steps[1..]].concat();
    assert_rule(Rule::ElectionRestriction, &wire, ("> 2", "> 1"));
}

#[test]
fn section_5_4_1_a_witness_votes_only_for_the_leader_that_has_gone_on_alone() {
    let witness = r#"3 start | follower t2 vote 1 commit 0 log 2/4[]","alone":1,"text":""#;
    let steps = [
        witness,
        "3 < 1 t3 #1 RequestVoteCall last 2/9",
        "3 < 2 t3 #1 RequestVoteCall last 2/9",
        "3 > 1 t3 #1 RequestVoteReply granted",
    ];
    assert_rule(Rule::ElectionRestriction, &steps, ("> 1", "> 2"));
}

#[test]
fn section_5_4_2_a_leader_commits_only_by_an_entry_of_its_term() {
    let steps = after_election(&[COMMIT]);
    assert_rule(Rule::CommitsOwnTerm, &steps, ("commit 2", "commit 1"));
}

#[test]
fn section_5_4_3_one_entry_is_committed_at_an_index() {
    let steps = [
        "2 start | follower t2 vote - commit 4 log 0/0[term(1) cmd*3]",
        "3 start | follower t2 vote - commit 2 log 0/0[term(1) cmd term(2) cmd*5]",
    ];
    for wrong in ["commit 3", "commit 8", "commit 9"] {
        assert_rule(Rule::StateMachineSafety, &steps, ("commit 2", wrong));
    }
}
