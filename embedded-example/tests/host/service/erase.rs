//! `format yes` at the console of a service, and the messages that advise it.

use embassy_futures::join::join;
use raftbare::NodeId;
use raftbare_embedded::console::MAX_ANSWER;
use raftbare_embedded::service::{Config, Error, Stop, VersionProblem, View};
use raftbare_embedded::store::OpenError;

use super::{Bare, Cluster, new_service};
use crate::support::wire::Wire;

/// The input and the output of a console.
struct Terminal([Wire; 2]);

impl Terminal {
    /// Restarts a board with a console.
    fn attach(cluster: &mut Cluster, id: usize) -> Self {
        let (service, wires) = (new_service(), <[Wire; 2]>::default());
        let [input, output] = wires.clone();
        cluster.services[id - 1] = service;
        cluster.boards.power_off(id);
        cluster.boards.power_on(id, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
            let node = service.run(config, parts.ports, parts.store, Bare);
            Box::pin(async { join(node, service.console(input, output)).await.0 })
        });
        Self(wires)
    }

    /// Types a line, and returns the output of the next `ms` milliseconds.
    fn enter(&self, cluster: &mut Cluster, line: &str, ms: u64) -> String {
        self.0[0].feed(format!("{line}\n").as_bytes());
        let mut output = Vec::new();
        for _ in 0..ms {
            cluster.boards.run(1);
            output.extend(self.0[1].take(64));
        }
        String::from_utf8(output).unwrap()
    }

    fn erase(&self, cluster: &mut Cluster) {
        let output = self.enter(cluster, "format yes", 1_000);
        assert!(output.contains("\nok erased"), "{output}");
    }
}

#[test]
fn only_format_yes_erases() {
    let mut cluster = Cluster::started(3, 60);
    let terminal = Terminal::attach(&mut cluster, 2);
    for line in ["format", "format 1 2 3", "format yes 1 2 3", "format y"] {
        let output = terminal.enter(&mut cluster, line, 100);
        assert!(
            output.contains("\nerror ") && output.contains("format yes"),
            "{output}"
        );
    }
    cluster.view(2, View::is_current);
    terminal.erase(&mut cluster);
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
    let terminals = [1, 2, 3].map(|id| Terminal::attach(&mut cluster, id));
    for terminal in terminals.iter().chain(&terminals) {
        terminal.erase(&mut cluster);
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
        let terminal = Terminal::attach(&mut cluster, 2);
        // The erase meets a flash job of the node.
        assert_eq!(cluster.write(1, 1), Ok(2));
        let output = terminal.enter(&mut cluster, "format yes", ms);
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
    let lines = stops.iter().map(|it| format!("* stopped: {it}"));
    for line in lines.chain(versions.map(|it| format!("* {it}"))) {
        let condition = line.strip_suffix("`format yes` or `cargo xtask firmware erase`");
        assert!(condition.is_some_and(|it| it.contains("remov")), "{line}");
        assert!(line.len() <= MAX_ANSWER, "{}: {line}", line.len());
    }
}
