//! How to use a [`Node`](crate::Node) in a program: one page for each topic.
//!
//! | Page | Topic |
//! |---|---|
//! | [`actions`] | the loop around a node, and the order of its actions |
//! | [`timer`] | heartbeats and election timeouts, also for a `Replica` |
//! | [`storage`] | what must be on the disk before what is sent, and how to restart |
//! | [`commands`] | where commands are kept, when to apply them, and when to answer clients |
//! | [`reads`] | linearizable reads |
//! | [`snapshots`] | log compaction, and followers that are far behind |
//! | [`members`] | how to add and remove nodes |
//!
//! A [`Replica`](crate::replica::Replica) follows these rules for you, except those for the timer.

pub mod actions {
    //! The loop around a node, and the order of its actions.
    //!
    //! Let one thread or task own the node. It passes on a message, a timeout or a proposal, then takes the
    //! [`Actions`](crate::Actions) and executes them in their order. You can pass on several inputs first: their
    //! actions are merged, which saves messages and disk writes.
    //!
    //! The order of the actions is the order that keeps the cluster safe. A message can promise something that an
    //! action before it stores, so execute each action completely before you begin the next one.
    //!
    //! ```
    //! use raftbare::{Action, Node, NodeId};
    //!
    //! fn execute(node: &mut Node) {
    //!     while let Some(action) = node.actions_mut().next() {
    //!         match action {
    //!             Action::SetElectionTimeout => println!("restart the timer of a {}", node.role()),
    //!             Action::SaveCurrentTerm => println!("store and sync {:?}", node.current_term()),
    //!             Action::SaveVotedFor => println!("store and sync {:?}", node.voted_for()),
    //!             Action::AppendLogEntries(entries) => println!("store and sync {entries}"),
    //!             Action::BroadcastMessage(message) => {
    //!                 node.peers().for_each(|to| println!("send {message} to {to}"));
    //!             }
    //!             Action::SendMessage(to, message) => println!("send {message} to {to}"),
    //!             Action::InstallSnapshot(to) => println!("send the newest snapshot to {to}"),
    //!         }
    //!     }
    //! }
    //!
    //! let mut node = Node::start(NodeId::new(1));
    //! node.handle_election_timeout();
    //! execute(&mut node);
    //! assert!(node.actions().is_empty());
    //! ```
    //!
    //! Take the actions with `while let`. A `for` loop would keep the node borrowed, so that its arms could not read the node.
}

pub mod timer {
    //! The rules for the timer of a [`Node`](crate::Node) or a [`Replica`](crate::replica::Replica).
    //!
    //! Each node has one timer. Without it, a leader sends no heartbeats, and a failed leader is never replaced.
    //!
    //! | Layer | Restart the timer on | When it fires, in any role, call |
    //! |---|---|---|
    //! | `Replica` | [`SetTimer`](crate::replica::Output::SetTimer), which names the role | [`handle_timeout`](crate::replica::Replica::handle_timeout) |
    //! | `Node` | [`SetElectionTimeout`](crate::Action::SetElectionTimeout), with the [`role`](crate::Node::role) at that moment | [`handle_election_timeout`](crate::Node::handle_election_timeout) |
    //!
    //! 1. **Choose the duration by the role.** A leader waits for the heartbeat interval, such as 50 ms. A follower or candidate
    //!    waits for the election timeout, which is several times as long, such as 300 to 600 ms. The default options suit these
    //!    durations. Scale both up if a round trip with a disk write can take nearly as long as an election timeout.
    //! 2. **Draw each election timeout at random,** so that nodes rarely campaign at the same time (§5.2, §9.3).
    //! 3. **Check the timer in each round of your loop, after the outputs or actions,** because they can restart it. Pass on a
    //!    limited number of messages in a round, or a stream of requests prevents every election.
    //! 4. **Keep the timer firing:** when it fires, start it again yourself. A replica can hold back `SetTimer` until its batch
    //!    is stored, and it counts timeouts to report [`StoreStalled`](crate::replica::Problem::StoreStalled). A `Node` always
    //!    asks for the next timer at once.
    //! 5. **Back off after failed elections,** or a voter that is slower than the timeout prevents every election. Double the
    //!    election timeout for each of a replica's [`failed_elections`](crate::replica::Replica::failed_elections), up to a
    //!    limit. Read that number before you take the outputs, which borrow the replica.
    //!
    //! A wrong duration costs availability, but never safety. [The example of three replicas](crate::replica#example-three-replicas)
    //! follows these rules.
}

pub mod storage {
    //! Which data must be on the disk before a message is sent, and how to restart.
    //!
    //! A node promises other nodes to remember its term, its vote and its log. So the actions that store them are
    //! finished when the data would survive a power failure, which means after `fsync`. Only then execute the next
    //! action.
    //!
    //! - You can put everything that one round of actions stores into one transaction.
    //! - If the store takes long, let the node go on meanwhile:
    //!   [`asynchronous_storage`](crate::NodeOptions::asynchronous_storage).
    //! - If a sync fails, stop the node, and do not try again: the system may have dropped the data.
    //! - The term and the vote can be stored one after the other. A crash in between does no harm.
    //! - Entries that you append can replace others: first remove all that is stored after
    //!   [`prev_position`](crate::LogEntries::prev_position), then write the new ones.
    //!
    //! # Restart
    //!
    //! Give [`Node::restart`](crate::Node::restart) what was stored:
    //!
    //! ```
    //! use raftbare::{ClusterConfig, Log, LogEntries, LogEntry, LogPosition, Node, NodeId, Term};
    //!
    //! let start = LogPosition::ZERO; // or that of the snapshot, with its configuration
    //! let entries = LogEntries::from_iter(start, [LogEntry::Term(Term::new(4)), LogEntry::Command]);
    //! let log = Log::new(ClusterConfig::new(), entries);
    //! let node = Node::restart(NodeId::new(1), Term::new(4), Some(NodeId::new(2)), log);
    //! assert_eq!(node.log().last_position().index.get(), 2);
    //! ```
    //!
    //! If the stored entries do not contain the position of the snapshot, they do not continue it: restart without
    //! them.
    //!
    //! **Never reuse a node ID without its data.** The node has forgotten its votes, and could vote twice in one term. Add it
    //! as a new node, with a new node ID. If other nodes have lost data, this node can have the last copy of committed entries:
    //! turn on [`events`](crate::NodeOptions::events), and stop at [`LeaderLacksCommits`](crate::Event::LeaderLacksCommits).
}

pub mod commands {
    //! How to store commands, when to apply them, and when to answer clients.
    //!
    //! A node counts commands, and you keep them. [`propose_command`](crate::Node::propose_command) returns the
    //! position under which the command belongs into your table.
    //!
    //! - With the entries of an `AppendEntriesCall`, send the commands of these entries. The receiver keeps them under
    //!   the same positions.
    //! - Use the whole position as the key, and not the index alone: another leader can put another command at the same
    //!   index.
    //! - Keep a command as long as the log or a message that waits has an entry for it.
    //! - A call has all entries that its follower lacks. Shorten it with [`LogEntries::truncate`](crate::LogEntries::truncate)
    //!   to what your link and the receiver's [`Limits`](crate::codec::Limits) allow, or a follower that is far behind never
    //!   catches up. Do the same if a command is missing.
    //!
    //! # Apply
    //!
    //! Apply all entries up to [`commit_index`](crate::Node::commit_index), each once and in order, whatever role the
    //! node has. Never apply an entry before it is [stored](crate::Node::durable_index). Store the index of the last one
    //! together with the state. If you keep the state in memory, build it again after a restart: from the snapshot, and
    //! from the entries after it as they become committed.
    //!
    //! # Answer
    //!
    //! ```
    //! use raftbare::{CommitStatus, Node, NodeId};
    //!
    //! let mut node = Node::start(NodeId::new(1));
    //! node.create_cluster(&[NodeId::new(1)]);
    //! let position = node.propose_command();
    //! while let Some(_action) = node.actions_mut().next() { /* execute it */ }
    //! match node.get_commit_status(position) {
    //!     CommitStatus::Committed => { /* answer the client when the command is applied */ }
    //!     CommitStatus::Rejected => { /* it is never applied: send it to the leader */ }
    //!     CommitStatus::InProgress => { /* ask again after the next message */ }
    //!     CommitStatus::Unknown => { /* tell the client that the command may or may not have been applied */ }
    //! }
    //! # assert!(node.get_commit_status(position).is_committed());
    //! ```
    //!
    //! `Unknown` is final: a snapshot has replaced the entry, whether it was committed or rejected. So answer your clients before
    //! you take a snapshot. After a snapshot from the leader, only the state can tell whether a command was applied.
}

pub mod reads {
    //! Linearizable reads.
    //!
    //! The state of a node can be stale, even if it believes that it leads: another leader may have been elected. So let
    //! the leader ask a majority first. This needs no log entry, and many reads can share one round of heartbeats.
    //!
    //! ```
    //! use raftbare::{Node, NodeId, ReadStatus};
    //!
    //! let mut leader = Node::start(NodeId::new(1));
    //! leader.create_cluster(&[NodeId::new(1)]);
    //! let token = leader.read_index().expect("this node leads");
    //! while let Some(_action) = leader.actions_mut().next() { /* execute it */ }
    //! match leader.read_status(token) {
    //!     ReadStatus::Ready(_index) => { /* read the state when all entries up to this index are applied */ }
    //!     ReadStatus::Pending => { /* ask again after the next message */ }
    //!     ReadStatus::Lost => { /* this node is no longer the leader: start again at the new one */ }
    //! }
    //! # assert!(matches!(leader.read_status(token), ReadStatus::Ready(_)));
    //! ```
}

pub mod snapshots {
    //! How to compact the log, and to help followers that are far behind.
    //!
    //! 1. Take the state, and the index up to which it has all commands.
    //! 2. Ask [`get_position_and_config`](crate::Log::get_position_and_config) for the position and the configuration
    //!    there.
    //! 3. Store all three durably.
    //! 4. Call [`handle_snapshot_installed`](crate::Node::handle_snapshot_installed). The log now begins there.
    //! 5. Drop the commands up to there.
    //!
    //! ```
    //! use raftbare::{Node, NodeId};
    //!
    //! let mut node = Node::start(NodeId::new(1));
    //! node.create_cluster(&[NodeId::new(1)]);
    //! while let Some(_action) = node.actions_mut().next() { /* execute it */ }
    //! let applied = node.commit_index();
    //! let (position, config) = node.log().get_position_and_config(applied).expect("it is in the log");
    //! let config = config.clone();
    //! // Store the state, the position and the configuration, and sync.
    //! assert!(node.handle_snapshot_installed(position, config));
    //! ```
    //!
    //! When a follower needs entries that are gone, the leader gives you
    //! [`InstallSnapshot`](crate::Action::InstallSnapshot). Send your newest snapshot, in whatever way suits you. The
    //! follower stores it, and makes the same call. If the call returns `true` and the snapshot is ahead of the state,
    //! the follower replaces its state.
    //!
    //! A snapshot may arrive late, more than once, and at a node in any role and term. So a transfer need not end with
    //! its sender's term, although ending it saves traffic. But **never store a snapshot in place of a newer one**: the
    //! entries between the two are gone, and the node has acknowledged them. With asynchronous storage, an append that you took
    //! before the snapshot may continue the replaced log: skip that write, but report it.
}

pub mod members {
    //! How to add and remove nodes.
    //!
    //! Voters change in two steps (§6). First you propose a joint configuration, in which both the old and the new
    //! voters must agree. When it is committed, the leader automatically proposes the final one.
    //!
    //! ```
    //! use raftbare::{Node, NodeId};
    //!
    //! let mut leader = Node::start(NodeId::new(1));
    //! leader.create_cluster(&[NodeId::new(1)]);
    //! while let Some(_action) = leader.actions_mut().next() { /* execute it */ }
    //!
    //! // Node 2 gets the log first, without a vote, so that it holds up nothing.
    //! let mut config = leader.config().clone();
    //! config.non_voters.insert(NodeId::new(2));
    //! assert!(!leader.propose_config(config).is_invalid());
    //! while let Some(_action) = leader.actions_mut().next() { /* execute it */ }
    //!
    //! // When `match_index` shows that it has caught up, it becomes a voter.
    //! let config = leader.config().to_joint_consensus(&[NodeId::new(2)], &[]);
    //! assert!(!leader.propose_config(config).is_invalid());
    //! ```
    //!
    //! Each new node needs a node ID that was never used in the cluster. Stop a removed node only after the final
    //! configuration is committed, because its vote can be needed until then.
    //! [`Replica::add_member`](crate::replica::Replica::add_member) takes these steps for you, and removes a new node
    //! that never responds.
}
