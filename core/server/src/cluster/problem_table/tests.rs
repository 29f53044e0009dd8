//! What every edit of the table must keep: the released labels, and one row for each trouble.

use super::*;

/// A label may be added here, but never changed or removed.
const RELEASED: &str = "\
    busy command_not_skipped command_panicked command_unreadable connectivity_check_fails database_corrupt diverged \
    divergence_undecided downgrade_failed duplicate_node fetching_database hung keeps_state lagging link_lost \
    listed_elsewhere long_command long_work lost_data member_displaced member_halted member_lost_data \
    member_rejects_entries member_rejects_snapshot member_silent never_a_member never_joined no_donor no_leader \
    not_bootstrapped not_joined not_upgraded other outdated paused peer_absent quarantined recovered_elsewhere \
    recovery_unfinished refused_by removed replay_failed rollback_closed rollback_closing server_missing skip_blocked \
    slow_disk snapshot_damaged snapshot_withheld sqlite_versions_differ stalled_disk starved states_differ step_differs \
    step_failed step_held_back store_missing store_stalled table_differs two_clusters unknown \
    unreachable volume_missing witness_ahead witness_foreign witness_id_used witness_in_use witness_storage_failed \
    witness_storage_slow witness_superseded witness_surplus witness_waits wrong_peer";

#[test]
fn released_labels_are_unchanged() {
    for label in RELEASED.split(' ') {
        assert_eq!(Kind::of_label(label).label(), label);
    }
    assert_eq!(Kind::of_label("of_a_newer_release"), Kind::Other);
}

/// Troubles are equal if their texts are, so a repeated text would hide a row.
#[test]
fn each_trouble_has_its_own_row() {
    let mut troubles = std::collections::HashSet::new();
    for row in ROWS {
        if let Source::Trouble(trouble) = row.source {
            assert!(troubles.insert(trouble), "{}", row.fact);
        }
    }
}
