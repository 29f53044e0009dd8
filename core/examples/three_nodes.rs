//! A complete cluster in one thread: the smallest program that shows how the crate works.
//!
//! `cargo run -p raftbare --example three_nodes`
//!
//! Three nodes elect a leader, replicate commands and serve a read. Then the leader crashes, and a new node replaces it.
//! There is no clock, network or disk. The program itself delivers the messages and fires the timers, so every run
//! prints the same. The example `counter` uses a real clock, network and disk.

use std::collections::{BTreeMap, VecDeque};

use raftbare::{Action, LogIndex, LogPosition, Message, Node, NodeId, ReadStatus};

const LEGEND: &str = "\
Each line with an arrow is an RPC. The response follows the colon.
  1 -> 2      from node 1 to node 2
  1/5         a position in the log: term 1, index 5
  1/2[cmd*3]  the entries after position 1/2, here three commands
  term(2)     the entry with which the leader of term 2 begins
  config(..)  an entry that lists the voters; `->` joins the old and the new voters
A follower responds with the end of its log. If it lacks entries, the leader sends them next.";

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
    /// The servers that are running.
    servers: BTreeMap<NodeId, Server>,
    /// The crate only knows the positions of commands, so the program stores the commands. A position belongs to the
    /// same command on every node, so one map is enough for this process.
    commands: BTreeMap<LogPosition, Command>,
}

fn main() {
    let [one, two, three, four] = [1, 2, 3, 4].map(NodeId::new);
    let mut cluster = Cluster::new(&[one, two, three, four]);
    println!("{LEGEND}");

    println!(
        "\nNode 1 bootstraps the cluster, wins the election, and copies its log to the others."
    );
    let bootstrap = cluster.node(one).create_cluster(&[one, two, three]);
    cluster.run(one);
    let status = cluster.node(one).get_commit_status(bootstrap);
    assert!(status.is_committed());

    println!(
        "\nThree commands reach the leader: +5, *3, +1. It applies them once a majority has them."
    );
    for command in [Command::Add(5), Command::Multiply(3), Command::Add(1)] {
        cluster.propose(one, command);
    }
    cluster.run(one);

    println!("\nThe leader's next heartbeat tells the followers that the commands are committed.");
    cluster.fire_timer(one);

    println!(
        "\nA client reads. Before it responds, the leader checks that it is still the leader."
    );
    let token = cluster.node(one).read_index().expect("node 1 leads");
    cluster.run(one);
    let Server {
        node,
        applied,
        value,
    } = cluster.server(one);
    assert!(matches!(node.read_status(token), ReadStatus::Ready(index) if index <= *applied));
    assert_eq!(*value, 16);
    println!("  The client reads {value}.");

    println!(
        "\nThe leader crashes. Node 2 times out first, and wins term 2 with the vote of node 3."
    );
    cluster.servers.remove(&one);
    cluster.fire_timer(two);
    assert!(cluster.node(two).role().is_leader());

    println!("\nThe empty node 4 replaces node 1, with joint consensus.");
    let config = cluster.node(two).config();
    let joint = config.to_joint_consensus(&[four], &[one]);
    assert!(!cluster.node(two).propose_config(joint).is_invalid());
    cluster.run(two);

    println!("\nThe new leader gets one more command, *2, and then sends a heartbeat.");
    cluster.propose(two, Command::Multiply(2));
    cluster.run(two);
    cluster.fire_timer(two);

    println!(
        "\nIn the end, all members have the same term (t2), commit index, log and value, and no snapshot."
    );
    for id in [two, three, four] {
        let Server { node, value, .. } = cluster.server(id);
        println!("  {node}, value {value}");
        assert_eq!(*value, 32);
    }
}

impl Cluster {
    fn new(ids: &[NodeId]) -> Self {
        let server = |id| Server {
            node: Node::start(id),
            applied: LogIndex::ZERO,
            value: 0,
        };
        Self {
            servers: ids.iter().map(|&id| (id, server(id))).collect(),
            commands: BTreeMap::new(),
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
        let mut network = VecDeque::from(self.execute_actions(id));
        while let Some((to, message)) = network.pop_front() {
            if !self.servers.contains_key(&to) {
                print_rpc(to, &message, None);
                continue;
            }
            self.node(to).handle_message(message.clone());
            let sent = self.execute_actions(to);
            print_rpc(to, &message, sent.first().map(|(_, response)| response));
            network.extend(sent);
            self.apply_commands(to);
        }
    }

    /// Executes the actions of a node in order. Returns the messages that it sends, each with its destination.
    fn execute_actions(&mut self, id: NodeId) -> Vec<(NodeId, Message)> {
        let node = self.node(id);
        let mut sent = Vec::new();
        while let Some(action) = node.actions_mut().next() {
            match action {
                Action::BroadcastMessage(message) => {
                    sent.extend(node.peers().map(|to| (to, message.clone())));
                }
                Action::SendMessage(to, message) => sent.push((to, message)),
                // `main` fires the timers.
                Action::SetElectionTimeout => {}
                // A real program stores and syncs here. No node of this example restarts, so it needs no disk.
                Action::SaveCurrentTerm | Action::SaveVotedFor | Action::AppendLogEntries(_) => {}
                Action::InstallSnapshot(_) => panic!("this example cannot send snapshots"),
            }
        }
        sent
    }

    /// Applies all entries that the node knows to be committed.
    fn apply_commands(&mut self, id: NodeId) {
        let commands = &self.commands;
        let Server {
            node,
            applied,
            value,
        } = self.servers.get_mut(&id).expect("a running node");
        let before = *value;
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
        if *value != before {
            println!(
                "  Node {id} applies the log up to index {applied}, and has the value {value}."
            );
        }
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        &mut self.server(id).node
    }

    fn server(&mut self, id: NodeId) -> &mut Server {
        self.servers.get_mut(&id).expect("a running node")
    }
}

/// If `message` is a request, prints it in one line with its response.
fn print_rpc(to: NodeId, message: &Message, response: Option<&Message>) {
    let request = match message {
        Message::RequestVoteCall { header, .. } => format!("RequestVote in term {}", header.term),
        Message::AppendEntriesCall {
            commit_index,
            entries,
            ..
        } => format!("AppendEntries {entries}, commit index {commit_index}"),
        Message::RequestVoteReply { .. } | Message::AppendEntriesReply { .. } => return,
    };
    let response = match response {
        Some(Message::RequestVoteReply { vote_granted, .. }) if *vote_granted => "granted".into(),
        Some(Message::RequestVoteReply { .. }) => "refused".into(),
        Some(Message::AppendEntriesReply { last_position, .. }) => {
            format!("my log ends at {last_position}")
        }
        _ => "no response".into(),
    };
    println!("  {} -> {to}  {request}: {response}", message.from());
}
