//! `format yes` at the console of a service.

use raftbare_embedded::service::{Config, Error, Stop, View};

use super::{Bare, Cluster, Numbers, new_service};

#[test]
fn only_format_yes_erases() {
    let mut cluster = Cluster::started(3, 60);
    cluster.attach(2);
    for line in ["format", "format 1 2 3", "format yes 1 2 3", "format y"] {
        let output = cluster.enter(2, line, 100);
        assert!(
            output.contains("\nerror ") && output.contains("format yes"),
            "{output}"
        );
    }
    cluster.view(2, View::is_current);
    cluster.assert_says(2, "format yes", "\nok erased");
    assert!(!cluster.view(2, |_| true).is_current());
    assert_eq!(cluster.write(2, 1), Err(Error::Stopped(Stop::Erased)));
    // The erased board still forwards frames.
    cluster.boards.set_cut(1, 3, true);
    assert_eq!(cluster.write(1, 2), Ok(2));
}

#[test]
fn boards_that_run_stop_or_hold_foreign_data_become_a_new_cluster() {
    let mut cluster = Cluster::started(3, 61);
    let image = cluster.boards.image(1);
    cluster.boards.write_image(3, vec![0x55; image.len()]);
    cluster.boards.write_image(2, image);
    (1..=3).for_each(|id| cluster.attach(id));
    for id in [1, 2, 3, 1, 2, 3] {
        cluster.assert_says(id, "format yes", "\nok erased");
    }
    // They stay blank until a restart, so you can flash another application first.
    cluster.boards.run(5_000);
    assert!(
        cluster
            .services
            .iter()
            .all(|it| it.stopped() == Some(Stop::Erased))
    );
    (1..=3).for_each(|id| cluster.power_on(id));
    assert_eq!(cluster.read(3), Ok(vec![]));
}

#[test]
fn a_power_cut_during_an_erase_leaves_the_whole_store_or_none() {
    let mut outcomes = [0; 2];
    for ms in (0..260).step_by(9) {
        let mut cluster = Cluster::started(3, 62);
        cluster.attach(2);
        // The erase meets a flash job of the node.
        assert_eq!(cluster.write(1, 1), Ok(2));
        let output = cluster.enter(2, "format yes", ms);
        cluster.power_on(2);
        let read = cluster.read(2);
        match &read {
            Ok(numbers) => assert!(*numbers == [0, 1] && !output.contains("ok erased")),
            Err(error) => assert!(
                matches!(error, Error::Stopped(Stop::Forgotten(_))),
                "{error}"
            ),
        }
        outcomes[usize::from(read.is_ok())] += 1;
    }
    assert!(outcomes.iter().all(|&count| count > 0), "{outcomes:?}");
}

/// Three new boards. One has lost power in its first erase, which has left this byte all over the sector.
fn with_torn_first_erase(id: usize, byte: u8) -> Cluster {
    let mut cluster = Cluster::new(3, 67);
    (1..=3).for_each(|id| cluster.attach(id));
    cluster.boards.run(30);
    cluster.assert_says(id, "status", "formatting its store");
    let mut image = cluster.boards.image(id);
    image[..4096].fill(byte);
    cluster.swap(id, Some(image));
    cluster
}

#[test]
fn a_first_erase_that_left_zeros_needs_no_operator() {
    for id in 1..=3 {
        assert_eq!(with_torn_first_erase(id, 0).write(id, 1), Ok(1));
    }
}

#[test]
fn after_any_other_torn_first_erase_the_consoles_lead_to_that_board() {
    for torn in 1..=3 {
        let mut cluster = with_torn_first_erase(torn, 0x55);
        cluster.boards.run(4_000);
        cluster.assert_says(torn, "status", "contains unknown data");
        for id in (1..=3).filter(|&id| id != torn) {
            // Node 1 creates the cluster, so the others wait for node 1.
            let awaited = if id == 1 { torn } else { 1 };
            let status = cluster.ask(id, "status");
            assert!(!status.contains("at a member"), "{status}");
            assert!(
                status.contains(&format!("waits for node {awaited}:")),
                "{status}"
            );
        }
        cluster.assert_says(torn, "format yes", "\nok erased");
        cluster.attach(torn);
        assert_eq!(cluster.write(torn, 1), Ok(1));
    }
}

#[test]
fn a_survivor_that_hears_a_used_spare_is_erased_only_without_its_links() {
    let [other_node, used, _] = Cluster::used_spares(0, 2);
    let unknown = vec![0x55; used.len()];
    for spare in [used, other_node, unknown] {
        let mut cluster = Cluster::with_consoles(3, 63);
        cluster.swap(2, Some(spare));
        cluster.assert_says(1, "replace 2", "error that board has other data");
        for id in [1, 3] {
            cluster.assert_says(id, "format yes", "\nerror not erased");
        }
        assert_eq!(cluster.write(1, 21), Ok(2));
        cluster.isolate(1, true);
        cluster.boards.run(3_000);
        cluster.assert_says(1, "format yes", "\nok erased");
    }
}

#[test]
fn format_yes_that_is_typed_during_a_replacement_must_be_typed_again() {
    let mut cluster = Cluster::with_consoles(3, 66);
    cluster.swap(2, None);
    // The console is silent meanwhile, so the user repeats the line.
    let output = cluster.enter(1, "replace 2\nstatus\nformat yes\nformat yes", 6_000);
    assert!(output.contains("\nok node 2 is replaced"), "{output}");
    assert_eq!(output.matches("\nerror not erased").count(), 2, "{output}");
    assert_eq!(cluster.write(1, 21), Ok(2));
    cluster.assert_says(1, "format yes", "\nok erased");
}

#[test]
fn a_working_cluster_can_be_given_up() {
    let mut cluster = Cluster::with_consoles(3, 64);
    for id in 1..=3 {
        cluster.assert_says(id, "format yes", "\nok erased");
        cluster.boards.run(4_000);
    }
}

#[test]
fn a_loose_strap_brings_no_advice_to_erase_a_working_voter() {
    let mut cluster = Cluster::with_consoles(3, 65);
    cluster.boards.power_on(3, |parts| {
        let config = Config::new(1, parts.seed).first_nodes(&[1, 2, 3]);
        let service = new_service::<Numbers>();
        Box::pin(async { service.run(config, parts.ports, parts.store, Bare).await })
    });
    cluster.boards.run(5_000);
    let mut was_refused = false;
    for _ in 0..40 {
        cluster.boards.run(70);
        was_refused |= cluster.services[1].status().members.refused.contains(1);
        let status = cluster.ask(2, "status");
        assert!(!status.contains("format yes"), "{status}");
    }
    assert!(was_refused);
}
