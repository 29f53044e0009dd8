//! Each case is a cluster, and the outline of its diagnosis: `causes: step; step | condition alternative`.

use raftbare::NodeId;
use raftbare_service::engine::{ConsistencyCheck, RollbackWindow};

use super::*;
use crate::cluster::problem_table::*;
use crate::cluster::status::detailed_trouble;
use crate::{Finding, Problem, Trouble};

/// Node `id` has the address `id`. Node 1 asks.
struct Case(Vec<Observation>);

const fn node(id: u64) -> NodeId {
    NodeId::new(id)
}

/// A healthy cluster, with a letter for each voting server, learner or witness.
fn cluster(roles: &str) -> Case {
    let members = Vec::from_iter((1..).zip(roles.chars()).map(|(id, role)| MemberView {
        id,
        address: id.to_string(),
        store: 10 + id,
        is_voter: role != 'l',
        is_witness: role == 'w',
    }));
    let observe = |member: &MemberView| Observation {
        address: member.address.clone(),
        answer: Answer::Server(View {
            id: member.id,
            store: member.store,
            cluster: Some(11),
            serves: Some(true),
            last_entry: (1, 9),
            members: members.clone(),
            ..View::default()
        }),
    };
    Case(
        members
            .iter()
            .filter(|it| !it.is_witness)
            .map(observe)
            .collect(),
    )
}

impl Case {
    fn with(mut self, id: usize, change: impl FnOnce(&mut View)) -> Self {
        if let Answer::Server(view) = &mut self.0[id - 1].answer {
            change(view);
        }
        self
    }

    fn all(self, change: impl Fn(&mut View)) -> Self {
        (1..=self.0.len()).fold(self, |this, id| this.with(id, &change))
    }

    fn says(self, id: usize, problem: Problem) -> Self {
        self.with(id, |it| it.problems.push(Finding::of(problem)))
    }

    fn troubled(self, by: usize, id: u64, trouble: Trouble) -> Self {
        let node = node(id);
        self.says(by, Problem::Troubled { node, trouble })
    }

    fn down(mut self, id: usize) -> Self {
        if let Some(server) = self.0.get_mut(id - 1) {
            server.answer = Answer::Silent("refused".into());
        }
        self.says(1, Problem::MemberSilent(node(id as u64)))
    }

    fn empty(self, id: usize) -> Self {
        self.with(id, |it| *it = View::default())
    }

    fn leaderless(self) -> Self {
        self.all(|it| it.serves = Some(false))
            .says(1, Problem::NoLeader)
    }

    #[track_caller]
    fn gives(self, expected: &str) {
        let diagnosis = diagnose(&self.0);
        let causes = Vec::from_iter(diagnosis.causes.iter().map(|it| &*it.kind)).join(" ");
        let steps = Vec::from_iter(diagnosis.steps.iter().map(outline)).join("; ");
        assert_eq!(format!("{causes}: {steps}"), expected);
    }
}

fn outline(step: &Step) -> String {
    let mut words = Vec::from_iter(step.only_if.map(|condition| match condition {
        Condition::Unwanted { cluster } => format!("Not{cluster}"),
        _ => format!("{condition:?}"),
    }));
    words.push(format!("{:?}{}", step.remedy.action, step.address));
    words.extend(
        step.run_at
            .iter()
            .filter(|it| **it != step.address)
            .map(|it| format!("via{it}")),
    );
    words.extend(step.without_witness.then(|| "without witness".into()));
    // Every start has this alternative.
    let alternatives = step
        .alternatives
        .iter()
        .filter(|it| it.only_if != Some(Condition::Running));
    words.extend(alternatives.map(|it| format!("| {}", outline(it))));
    words.join(" ")
}

fn corrupt_page() -> Trouble {
    detailed_trouble::new(CORRUPT_PAGE, &[("table", &"orders")])
}

fn long_command() -> Trouble {
    detailed_trouble::new(LONG_COMMAND, &[("index", &8)])
}

fn panics(view: &mut View) {
    (view.serves, view.halted_at) = (Some(false), Some(8));
    view.problems
        .push(Finding::of(Problem::CommandPanicked { index: 8 }));
}

fn restored(view: &mut View) {
    view.members.retain(|it| it.id == view.id);
    view.store += 10;
    (view.members[0].store, view.cluster) = (view.store, Some(view.store));
}

fn recovered(view: &mut View) {
    view.removed = view
        .members
        .extract_if(.., |it| it.id != view.id)
        .map(|it| it.id)
        .collect();
}

#[test]
#[rustfmt::skip]
fn two_leaders_in_one_term_get_no_advice_but_to_stop() {
    let leads = |term| move |view: &mut View| (view.leader, view.term) = (Some(view.id), term);
    let two_leaders = |term| cluster("sss").with(1, leads(4)).with(3, leads(term));
    two_leaders(4).gives("two_leaders: Stop1; Stop2; Stop3");
    two_leaders(4).says(3, Problem::MemberTakesNothing(node(1))).troubled(1, 2, ConsistencyCheck::DIVERGED)
        .gives("two_leaders: Stop1; Stop2; Stop3");
    two_leaders(4).down(2).gives("two_leaders: Stop1; Stop3");
    let ahead = || cluster("sss").with(3, leads(4)).all(|view| view.last_entry = (4, 9)).with(1, |view| view.last_entry = (4, 20));
    ahead().says(3, Problem::MemberTakesNothing(node(1))).gives("two_leaders: Stop1; Stop2; Stop3");
    ahead().says(3, Problem::MemberTakesNothing(node(2))).gives("member_rejects_entries: CorrectSettings2");
    let both = ahead().with(2, |view| view.last_entry = (4, 30));
    let both = both.says(3, Problem::MemberTakesNothing(node(1))).says(3, Problem::MemberTakesNothing(node(2)));
    assert!(diagnose(&both.0).causes[0].fact.starts_with("node 2 has entries"), "the newest log is named");
    // A deposed leader has yet to hear of the next term.
    two_leaders(5).gives(": ");
    // Separate clusters count their own terms.
    let separate = diagnose(&two_leaders(4).with(3, recovered).0);
    assert_eq!(separate.causes[0].kind, "two_clusters");
}

#[test]
fn a_node_with_invalid_tls_files_does_not_give_up_silent_peers() {
    let invalid = detailed_trouble::new(CERTIFICATE_INVALID, &[("defect", &"expired")]);
    let case = cluster("sss").leaderless().down(2).down(3);
    case.troubled(1, 1, invalid).gives(
        "certificate_invalid member_silent member_silent: RenewCertificate1; Start2; Start3",
    );
}

#[test]
#[rustfmt::skip]
fn a_member_is_taken_out_only_if_a_quorum_and_a_copy_remain() {
    cluster("sss").gives(": ");
    cluster("sss").down(3).gives("member_silent: Start3 | Lost Replace3 via1");
    cluster("sl").down(2).gives("member_silent: Start2 | Lost Replace2 via1");
    cluster("sss").empty(3).gives("volume_missing: MountVolume3 | Lost Remove3 via1");
    cluster("sss").says(1, Problem::LostData).gives("member_lost_data: Replace1 via2");
    cluster("ssw").down(2).says(1, Problem::WitnessInUse { witness: node(3) })
        .gives("member_silent: Start2 | Lost Replace2 via1");
    cluster("ssw").down(2).troubled(1, 3, STORAGE_FAILED)
        .gives("member_silent witness_storage_failed: CheckDisk3; Start2");
    cluster("sss").troubled(2, 2, corrupt_page()).gives("database_corrupt: CheckDisk2; ReplaceDatabase2");
    cluster("sss").down(3).troubled(2, 2, corrupt_page())
        .gives("member_silent database_corrupt: CheckDisk2; Start3 | Lost Replace3 via1");
    cluster("ssw").down(2).troubled(1, 1, corrupt_page())
        .gives("member_silent database_corrupt: CheckDisk1 | AllLost Restore1; Start2");
    let quarantined = |case: Case, id: usize| {
        let case = case.troubled(id, id as u64, corrupt_page()).with(id, |it| it.serves = Some(false));
        [1, 2].into_iter().fold(case, |case, by| case.troubled(by, id as u64, ConsistencyCheck::DIVERGED))
    };
    quarantined(cluster("sss"), 2).gives("database_corrupt: CheckDisk2; ReplaceDatabase2");
    quarantined(quarantined(cluster("sss"), 1), 2).down(3).gives("member_silent database_corrupt database_corrupt: \
        CheckDisk1 | NoneIntact KeepState1 | AllLost Restore1; CheckDisk2 | NoneIntact KeepState2; Start3");
    cluster("sss").troubled(1, 1, STORE_MISSING).gives("store_missing: Backup1; Replace1 via2");
    cluster("ss").troubled(1, 1, STORE_MISSING).troubled(2, 2, STORE_MISSING)
        .gives("store_missing store_missing: Backup1; Backup2; MountVolume1 | AllLost Restore1; MountVolume2");
    cluster("s").troubled(1, 1, STORE_MISSING).gives("store_missing: Backup1; MountVolume1 | AllLost Restore1");
    cluster("sss").down(3).troubled(2, 2, STORE_MISSING)
        .gives("member_silent store_missing: Backup2; Start3 | Lost Replace3 via1; MountVolume2");
}

#[test]
#[rustfmt::skip]
fn waiting_is_not_the_only_advice_for_what_can_last() {
    cluster("sss").troubled(2, 2, long_command()).gives("long_command: Wait2 | Persists Restart2");
    cluster("ss").says(1, Problem::Unreachable { node: node(3) }).gives("unreachable: Start | Lost Rejoin");
}

#[test]
#[rustfmt::skip]
fn recovery_is_the_last_resort_at_the_most_advanced_survivor() {
    cluster("sss").leaderless().down(3).gives("member_silent: Start3");
    cluster("sss").leaderless().down(2).down(3)
        .gives("member_silent member_silent unknown: Start2; Start3 | MajorityLost Recover1");
    cluster("sls").leaderless().down(3).with(2, |it| it.last_entry = (2, 5))
        .gives("member_silent unknown: Start3 | MajorityLost Recover2");
    cluster("sls").leaderless().down(3).with(2, |it| it.serves = None).gives("member_silent unknown: Start3");
    cluster("ssw").leaderless().down(2).gives("member_silent: Start2");
    cluster("ssw").leaderless().down(2).says(1, Problem::WitnessAhead { node: node(2) })
        .gives("member_silent unknown: Start2 | MajorityLost Recover1");
    cluster("ssw").leaderless().down(2).down(3)
        .gives("member_silent member_silent unknown: Start3; Start2 | MajorityLost Recover1 without witness");
    cluster("ssw").leaderless().down(2).troubled(1, 3, RECOVERED_ELSEWHERE).gives("recovered_elsewhere: Stop1");
}

#[test]
#[rustfmt::skip]
fn the_data_of_a_removed_server_is_offered_before_a_backup() {
    let damaged = || cluster("sw").troubled(1, 1, NO_DONOR).leaderless();
    damaged().gives("no_donor: MountVolume1 | AllLost Restore1");
    damaged().all(|it| it.removed = vec![3]).gives("no_donor: MountVolume1 | OnlyRemoved Recover | AllLost Restore1");
}

#[test]
#[rustfmt::skip]
fn a_displaced_member_moves_to_a_vacant_peer() {
    let shares = |it: &mut View| (it.members[1].address, it.peers) = ("1".into(), vec!["1".into(), "2".into()]);
    cluster("ssw").leaderless().all(shares).empty(2).gives("member_displaced not_joined: MountVolume2");
}

#[test]
#[rustfmt::skip]
fn a_learner_does_not_displace_a_member() {
    let mut case = cluster("sl").leaderless().troubled(1, 1, NO_DONOR).all(|it| it.members[1].address = "1".into());
    case.0.pop();
    case.gives("member_displaced no_donor: MountVolume1 | AllLost Restore1");
}

#[test]
#[rustfmt::skip]
fn a_copied_data_directory_is_named() {
    cluster("sss").with(3, |it| (it.id, it.store) = (1, 11)).gives("duplicate_node: MountVolume3 | Lost Replace3 via1");
}

#[test]
#[rustfmt::skip]
fn the_doctor_never_chooses_between_two_copies_of_a_node() {
    let twice = detailed_trouble::new(RUNS_TWICE, &[("first", &"3"), ("second", &"4")]);
    let copied = || cluster("sss").troubled(1, 3, twice).troubled(3, 3, twice);
    copied().gives("duplicate_node: Replace via1");
    copied().down(2).gives("duplicate_node member_silent: Start2; KnowsOlderCopy Stop");
    copied().leaderless().down(2).says(3, Problem::LostData)
        .gives("duplicate_node member_silent member_lost_data: Start2; KnowsOlderCopy Stop");
    copied().troubled(1, 2, twice).gives("duplicate_node duplicate_node: KnowsOlderCopy Stop; KnowsOlderCopy Stop");
    cluster("s").troubled(1, 1, twice).gives("duplicate_node: KnowsOlderCopy Stop");
}

#[test]
#[rustfmt::skip]
fn the_operator_chooses_between_clusters() {
    let either = "two_clusters: Not0 Stop1; Not1 Stop2; Not0 Rejoin1; Not1 Rejoin2";
    cluster("ss").all(restored).gives(either);
    cluster("ss").leaderless().all(recovered).gives(either);
    cluster("ssw").with(2, recovered).gives(either);
    cluster("sss").leaderless().down(3).with(1, recovered).gives(either);
    cluster("ss").leaderless().with(1, |it| it.cluster = None).with(2, restored)
        .gives("two_clusters: Not0 Stop1; Not1 Stop2; Not0 Rejoin1; Not1 MountVolume2 | Lost Rejoin2");
    let removes = |it: &mut View| it.removed = vec![it.members.remove(0).id];
    cluster("sss").leaderless().with(2, removes).gives("removed: Stop1; RunDoctor2");
    cluster("s").says(1, Problem::WitnessForeign { witness: node(3) })
        .gives("witness_foreign: VolumeMissing MountVolume1; Retired Rejoin");
}

#[test]
#[rustfmt::skip]
fn symptoms_are_merged_into_their_cause() {
    let copying = || cluster("sss").troubled(1, 3, NEEDS_COPY).troubled(1, 3, Trouble::LAGGING);
    copying().troubled(3, 3, RECEIVER_LACKS_ROOM).gives("no_room_for_copy: FreeDiskSpace3");
    copying().with(3, |it| it.serves = None).gives("needs_copy: RunDoctor3");
    let silent = Problem::MemberSilent(node(2));
    let old = Problem::NotUpgraded { node: node(2), version: 3 };
    cluster("sss").says(1, silent).gives("member_silent: CheckNetwork2");
    cluster("sss").says(1, silent).troubled(2, 2, HUNG).troubled(2, 3, Trouble::LAGGING)
        .gives("hung: Overdue Restart2 | Persists CorrectBinary2");
    cluster("sss").with(2, |it| it.serves = None).gives(": ");
    cluster("sss").with(2, |it| it.serves = Some(false)).gives("unknown: Wait");
    cluster("sss").says(1, old).says(3, old).gives("not_upgraded: InstallVersion { version: 3 }2");
    cluster("sss").says(1, old).with(3, panics).says(1, Problem::MemberStalled { node: node(3) })
        .gives("command_panicked: CorrectBinary3");
    cluster("sss").says(1, Problem::MemberStalled { node: node(3) }).gives("member_halted: HasPanicked CorrectBinary3; Wait");
    cluster("s").all(panics).gives("command_panicked: CorrectBinary1 | NoCorrectBinary Skip { index: 8 }1");
}

#[test]
#[rustfmt::skip]
fn a_diverged_node_is_named_as_the_cause_of_a_halt() {
    cluster("sss").troubled(1, 1, ConsistencyCheck::WITHHOLDS).says(1, Problem::MemberTakesNothing(node(3)))
        .gives("snapshot_withheld: Wait");
    cluster("ss").with(1, |it| it.serves = Some(false)).troubled(1, 1, ConsistencyCheck::QUARANTINED).with(2, panics)
        .gives("command_panicked: CorrectBinary2");
}

#[test]
#[rustfmt::skip]
fn the_right_state_leads_before_a_wrong_state_is_replaced() {
    let differs = Problem::StatesDiffer { node: node(2), after: 1, at: 9 };
    cluster("sss").says(3, differs)
        .gives("states_differ: Backup3; CorrectAllBinaries; RightState Transfer3; WrongState Replace2 via1");
    cluster("ssw").says(1, differs).gives("states_differ: Backup1; CorrectAllBinaries; WrongState Replace2 via1");
}

#[test]
#[rustfmt::skip]
fn a_node_without_data_does_not_guess() {
    cluster("ss").empty(1).with(2, |it| it.serves = None).gives("unknown: RunDoctor2");
    cluster("ss").down(2).empty(1)
        .gives("member_silent unknown: VolumeMissing MountVolume1; Start2 | OnlyRemoved Recover | AllLost Restore1");
    cluster("ss").empty(1).empty(2).troubled(1, 0, BOOTSTRAP_FORBIDDEN)
        .gives("not_bootstrapped unknown: MountVolume1; MountVolume2 | OnlyRemoved Recover | AllLost Restore1; NewCluster Init1");
}

#[test]
fn the_action_of_a_newer_node_does_not_hide_its_problem() {
    let json =
        r#"{"kind": "hot", "node": 2, "fact": "node 2 is hot", "remedy": {"action": "cool"}}"#;
    let finding = serde_json::from_str(json).unwrap();
    cluster("sss")
        .with(2, |it| it.problems.push(finding))
        .gives("hot: Wait");
}

#[test]
#[rustfmt::skip]
fn each_listed_peer_is_meant_to_be_a_member() {
    let alone = || cluster("ss").with(1, recovered);
    let listing = || alone().with(1, |view| view.peers = vec!["1".into(), "2".into()]);
    listing().down(2).gives("peer_absent: Decommissioned Unlist2; Needed Start2 | Refused Rejoin2");
    listing().empty(2).with(2, |it| it.id = 3).gives("not_joined: Wait");
    alone().empty(2).with(2, |it| it.id = 3).gives("not_joined: Rejoin2");
}

#[test]
#[rustfmt::skip]
fn a_lost_quorum_is_not_a_dead_end() {
    cluster("sl").all(|it| it.new_voters = vec![1, 2]).down(2).leaderless()
        .gives("member_silent unknown: Start2 | MajorityLost Recover1");
    cluster("ss").down(2).leaderless().troubled(1, 1, ConsistencyCheck::DIVERGED)
        .gives("member_silent diverged unknown: Start2 | MajorityLost Recover1; Resync1");
}

#[test]
#[rustfmt::skip]
fn a_divergence_during_a_hold_needs_another_binary_first() {
    cluster("sss").all(|it| it.is_upgrade_held = true).troubled(1, 2, ConsistencyCheck::DIVERGED)
        .gives("diverged: CorrectBinary2; Resync2 | Persists Replace2 via1");
}

#[test]
#[rustfmt::skip]
fn a_suspect_binary_is_not_advised_for_a_node_that_was_rolled_back() {
    let rolled_back = || cluster("sss").says(2, Problem::NotUpgraded { node: node(1), version: 1 });
    rolled_back().troubled(2, 2, RollbackWindow::DOWNGRADE_FAILED).gives("downgrade_failed: CorrectBinary2");
    rolled_back().troubled(3, 3, RollbackWindow::DOWNGRADE_FAILED).gives("downgrade_failed: CorrectBinary3");
    rolled_back().troubled(2, 1, ConsistencyCheck::DIVERGED).gives("diverged: Resync1 | Persists Replace1 via2");
}

#[test]
fn clusters_have_the_same_numbers_at_every_node() {
    let mut case = cluster("sss").all(restored);
    let first = diagnose(&case.0).clusters;
    let fact = &diagnose(&case.0).causes[0].fact;
    // Without a log index, by which an operator would prefer a restored backup to newer data.
    assert!(fact.contains("Cluster 2: node 2 at 2.\n"), "{fact}");
    case.0.rotate_right(1);
    assert_eq!(diagnose(&case.0).clusters, first);
}

#[test]
fn a_removal_that_can_finalize_an_upgrade_is_announced() {
    let warns = |case: Case| diagnose(&case.0).causes[0].fact.contains("rollback");
    let (node, version) = (node(3), 1);
    let waits = Problem::NotUpgraded { node, version };
    assert!(warns(cluster("sss").down(3).says(1, waits)));
    assert!(warns(
        cluster("sss").down(3).all(|it| it.is_upgrade_held = true)
    ));
    assert!(!warns(cluster("sss").down(3)));
}

#[test]
fn a_member_without_a_status_is_healthy_only_if_its_release_has_none() {
    let older = || cluster("ssl").with(3, |view| view.serves = None);
    let joining = || older().with(3, |view| view.add_missing_status("it has no state"));
    assert_eq!(diagnose(&older().0).health, Health::Healthy);
    assert_eq!(diagnose(&joining().0).health, Health::Degraded);
    joining().gives("unknown: Wait");
    joining().down(2).gives("member_silent: Start2");
}

#[test]
#[rustfmt::skip]
fn a_node_that_has_joined_the_members_left_by_a_recovery_is_another_cluster() {
    let case = || {
        let mut case = cluster("sssl").with(1, |view| drop(view.members.pop())).with(1, recovered).with(4, |view| view.serves = Some(false));
        case.0.drain(1..3);
        case
    };
    case().gives("two_clusters: Not0 Stop1; Not1 Stop4; Not0 Rejoin1; Not1 Rejoin4");
    case().with(2, |it| drop(it.members.pop())).gives("not_joined: Wait");
}

#[test]
#[rustfmt::skip]
fn a_diverged_node_gets_the_binary_that_can_read_the_state_of_the_majority() {
    cluster("sss").says(1, Problem::NotUpgraded { node: node(2), version: 1 })
        .troubled(1, 2, ConsistencyCheck::DIVERGED).troubled(1, 1, RollbackWindow::CLOSED)
        .gives("not_upgraded diverged rollback_closed: InstallVersion { version: 1 }2; Resync2 | Persists Replace2 via1");
}

#[test]
#[rustfmt::skip]
fn a_withheld_snapshot_is_not_a_dead_end_after_the_loss_of_a_member() {
    let withholding = || cluster("sss").leaderless().down(3).with(1, |view| view.last_entry = (2, 50))
        .troubled(1, 1, ConsistencyCheck::DIVERGED).troubled(1, 1, ConsistencyCheck::WITHHOLDS);
    withholding().gives("member_silent diverged snapshot_withheld: Start3; Resync1");
    withholding().says(1, Problem::MemberTakesNothing(node(2)))
        .gives("member_silent diverged snapshot_withheld unknown: Start3 | MajorityLost Recover2; Resync1");
}

#[test]
fn a_member_of_an_old_release_needs_another_binary_and_no_removal() {
    let mut case = cluster("sss").down(3);
    case.0[2].answer = Answer::Stranger(crate::net::handshake::Refusal::TooOld.to_string());
    case.gives("wrong_peer: CorrectBinary3");
}
