//! A complete cluster in one thread: the smallest program that shows how the crate works.
//!
//! `cargo run --example three_nodes`
//!
//! There is no clock, network or disk. The program itself delivers the messages and fires the timers, so every run
//! prints the same. Messages are printed in the crate's notation: `1 -> 2: 1 t1 #1 RequestVoteCall last 0/1` is a
//! message from node 1 to node 2 in term 1. The example `counter` uses a real clock, network and disk.

use std::collections::{BTreeMap, VecDeque};

use raftbare::{Action, LogIndex, LogPosition, Message, Node, NodeId, ReadStatus};

/// The commands of clients. Their order matters: without Raft, the values could differ.
enum Command {
    Add(i64),
    Multiply(i64),
}

/// A node with its state machine.
struct Server {
    node: Node,
    applied: LogIndex,
    value: i64,
}

struct Cluster {
    servers: BTreeMap<NodeId, Server>,
    /// The crate only knows the positions of commands, so the program stores the commands. A position belongs to the
    /// same command on every node, so one map is enough for this process.
    commands: BTreeMap<LogPosition, Command>,
    network: VecDeque<(NodeId, Message)>,
}

fn main() {
    let [one, two, three, four] = [1, 2, 3, 4].map(NodeId::new);
    let mut cluster = Cluster::new(&[one, two, three, four]);

    println!("Node 1 creates the cluster. The others elect it as the leader.");
    let founded = cluster.node(one).create_cluster(&[one, two, three]);
    cluster.run(one);
    assert!(cluster.node(one).get_commit_status(founded).is_committed());

    println!("\nThree commands reach the leader: +5, *3, +1. They travel together.");
    for command in [Command::Add(5), Command::Multiply(3), Command::Add(1)] {
        cluster.propose(one, command);
    }
    cluster.run(one);

    println!("\nThe leader's timer fires. Its heartbeat contains the commit index.");
    cluster.fire_timer(one);

    println!("\nA client reads. Before it answers, the leader checks that it is still the leader.");
    let token = cluster.node(one).read_index().expect("node 1 leads");
    cluster.run(one);
    let Server {
        node,
        applied,
        value,
    } = cluster.server(one);
    assert!(matches!(node.read_status(token), ReadStatus::Ready(index) if index <= *applied));
    assert_eq!(*value, 16);
    println!("  The value is {value}.");

    println!("\nNode 4 replaces node 1, with joint consensus.");
    let joint = cluster
        .node(one)
        .config()
        .to_joint_consensus(&[four], &[one]);
    assert!(!cluster.node(one).propose_config(joint).is_invalid());
    cluster.run(one);
    assert!(cluster.node(one).role().is_follower());

    println!("\nNode 1 was removed, and has stepped down. The timer of node 2 fires first.");
    cluster.fire_timer(two);
    assert!(cluster.node(two).role().is_leader());

    println!("\nThe new leader gets one more command: *2.");
    cluster.propose(two, Command::Multiply(2));
    cluster.run(two);
    cluster.fire_timer(two);

    println!("\nIn the end the members have the same log and the same value.");
    for id in [two, three, four] {
        let Server { node, value, .. } = cluster.server(id);
        println!("  {node}, value {value}");
        assert_eq!(*value, 32);
    }
}

impl Cluster {
    fn new(ids: &[NodeId]) -> Self {
        let server = |&id| {
            (
                id,
                Server {
                    node: Node::start(id),
                    applied: LogIndex::ZERO,
                    value: 0,
                },
            )
        };
        Self {
            servers: ids.iter().map(server).collect(),
            commands: BTreeMap::new(),
            network: VecDeque::new(),
        }
    }

    fn propose(&mut self, leader: NodeId, command: Command) {
        let position = self.node(leader).propose_command();
        assert!(!position.is_invalid(), "node {leader} does not lead");
        self.commands.insert(position, command);
    }

    fn fire_timer(&mut self, id: NodeId) {
        self.node(id).handle_election_timeout();
        self.run(id);
    }

    /// Executes the actions of a node and everything that follows from them, until no message is left.
    fn run(&mut self, id: NodeId) {
        self.execute_actions(id);
        while let Some((to, message)) = self.network.pop_front() {
            println!("  {} -> {to}: {message}", message.from());
            self.node(to).handle_message(message);
            self.execute_actions(to);
        }
    }

    /// Executes the actions of a node in order.
    fn execute_actions(&mut self, id: NodeId) {
        while let Some(action) = self.node(id).actions_mut().next() {
            match action {
                Action::BroadcastMessage(message) => {
                    let peers: Vec<_> = self.node(id).peers().collect();
                    self.network
                        .extend(peers.into_iter().map(|to| (to, message.clone())));
                }
                Action::SendMessage(to, message) => self.network.push_back((to, message)),
                // `main` fires the timers. No node fails, so memory can replace the disk.
                Action::SetElectionTimeout
                | Action::SaveCurrentTerm
                | Action::SaveVotedFor
                | Action::AppendLogEntries(_) => println!("  {id}: {action}"),
                Action::InstallSnapshot(_) => panic!("this example cannot send snapshots"),
            }
        }
        self.apply_commands(id);
    }

    /// Applies all entries that the node knows to be committed.
    fn apply_commands(&mut self, id: NodeId) {
        let commands = &self.commands;
        let Server {
            node,
            applied,
            value,
        } = self.servers.get_mut(&id).expect("a known node");
        while *applied < node.commit_index() {
            *applied += LogIndex::new(1);
            let (position, _) = node
                .log()
                .get_position_and_config(*applied)
                .expect("in the log");
            match commands.get(&position) {
                Some(Command::Add(number)) => *value += number,
                Some(Command::Multiply(number)) => *value *= number,
                None => {} // An entry of Raft itself: the start of a term, or a configuration.
            }
        }
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        &mut self.server(id).node
    }

    fn server(&mut self, id: NodeId) -> &mut Server {
        self.servers.get_mut(&id).expect("a known node")
    }
}
