//! Collects the input of the product's advice: the problems of a server, and the doctor's observations.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_server::Finding;
use raftbare_server::doctor::{Answer, Diagnosis, Observation, View, diagnose};
use raftbare_sim::service::cluster::WITNESS;

use super::world::{BOARD, World, address};

impl World {
    fn problems(&self, machine: usize) -> Vec<Problem> {
        let (process, links) = (
            self.cluster.running(self.id(machine)).expect("it runs"),
            self.links(machine),
        );
        let replica = process.engine.replica();
        let hears_witness =
            replica.node().config().contains(NodeId::new(WITNESS)) && self.reaches(machine, BOARD);
        let record = hears_witness.then(|| self.cluster.board.record());
        let mut problems =
            links
                .peer
                .problems(replica, &links.discovered(self.cluster.now_ms), record);
        problems.extend(process.problems());
        problems
    }

    pub(super) fn findings(&self, machine: usize) -> Vec<Finding> {
        self.problems(machine)
            .into_iter()
            .map(Finding::of)
            .collect()
    }

    /// Runs the doctor at a server whose settings list all machines. Returns `None` if that server is down.
    pub(super) fn doctor(&mut self, at: usize) -> Option<Diagnosis> {
        let reads = Vec::from_iter(self.servers().map(|it| self.begin_read(it)));
        let serves = self.finish(&reads, 1_000);
        if !self.is_up(at) {
            return None;
        }
        let observe = |machine| {
            let answer = match self.engine(machine).filter(|_| self.reaches(at, machine)) {
                None => Answer::Silent("timed out".into()),
                Some(engine) => {
                    let links = self.links(machine);
                    let view = View::of_engine(
                        engine,
                        &links.membership,
                        &self.problems(machine),
                        serves[machine],
                    );
                    Answer::Server(self.links(at).peer.ask(&links.peer, view))
                }
            };
            Observation {
                address: address(machine),
                answer,
            }
        };
        let machines = [at]
            .into_iter()
            .chain(self.servers().filter(|it| *it != at));
        let observations = Vec::from_iter(machines.map(observe));
        let mut diagnosis = diagnose(&observations);
        self.plant_in_diagnosis(&mut diagnosis);
        let causes = Vec::from_iter(diagnosis.causes.iter().map(|it| label(&it.kind, it.node)));
        self.tell(format_args!(
            "the doctor at m{at}: {:?}: {}",
            diagnosis.health,
            causes.join(", ")
        ));
        self.check_split(&observations, &serves, &diagnosis);
        Some(diagnosis)
    }

    pub(super) fn summary(&self, machine: usize) -> String {
        Vec::from_iter(
            self.findings(machine)
                .iter()
                .map(|it| label(&it.kind, it.node)),
        )
        .join(", ")
    }

    pub(super) fn describe(&self, machine: usize) -> String {
        let name = format!(
            "m{machine} is node {} of history {:?}",
            self.id(machine),
            self.history(machine)
        );
        let Some(engine) = self.engine(machine) else {
            return format!("{name}, and down");
        };
        let node = engine.replica().node();
        format!(
            "{name}: {} of {:?}, log {} to {}, applied {}, version {}, {:?}: {}",
            node.role(),
            Vec::from_iter(node.config().unique_nodes().map(NodeId::get)),
            node.log().snapshot_position(),
            node.log().last_position(),
            engine.applied(),
            engine.replicated().version(),
            engine.stall(),
            self.summary(machine)
        )
    }
}

fn label(kind: &str, node: Option<u64>) -> String {
    node.map_or_else(|| kind.into(), |id| format!("{kind} {id}"))
}
