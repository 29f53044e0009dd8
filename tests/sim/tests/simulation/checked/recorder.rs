//! [`Recorder`]: a simulated machine that writes a recording, as a real server does.

use std::cell::RefCell;
use std::fmt::Write as _;
use std::rc::Rc;

use raftbare::{
    ClusterConfig, CommitStatus, Event, LogIndex, LogPosition, Node, NodeId, NodeOptions,
    ReadStatus,
};
use raftbare_sim::integration::{Answer, Content, DiskWork, Durable, Effect, Integration, Read};
use raftbare_sim::random::Random;
use raftbare_sim::state::State;

/// The recordings of all machines.
pub(crate) type Files = Rc<RefCell<Vec<(String, String)>>>;

pub(crate) struct Recorder<I> {
    inner: I,
    id: NodeId,
    files: Files,
    file: usize,
    shown: String,
}

impl<I: Integration> Recorder<I> {
    pub(crate) fn new(id: NodeId, inner: I, files: &Files) -> Self {
        let file = files.borrow().len();
        files
            .borrow_mut()
            .push((format!("node-{id}.jsonl"), String::new()));
        let (files, shown) = (files.clone(), String::new());
        let mut this = Self {
            inner,
            id,
            files,
            file,
            shown,
        };
        this.write(r#""start""#);
        this
    }

    /// The state of the node. A planted bug stands for a bug in the node, so it can raise the commit index.
    fn state_text(&self) -> String {
        let Some(node) = self.inner.node() else {
            return String::new();
        };
        let commit = |index| format!(" commit {index} ");
        let (own, believed) = (
            commit(node.commit_index()),
            commit(node.commit_index().max(self.inner.commit_index())),
        );
        node.to_string().replace(&own, &believed)
    }

    fn write(&mut self, event: &str) {
        let (id, now) = (self.id, self.state_text());
        let text = &mut self.files.borrow_mut()[self.file].1;
        write!(text, r#"{{"at":{},"node":{id},"did":{event}"#, text.len()).unwrap();
        if now != self.shown {
            write!(text, r#","now":"{now}""#).unwrap();
            self.shown = now;
        }
        text.push_str("}\n");
    }

    fn note_change(&mut self) {
        if self.inner.node().is_some() && self.state_text() != self.shown {
            self.write(r#""note""#);
        }
    }

    fn note_sent(&mut self, to: NodeId, packet: &I::Packet) {
        if let Content::Message(message) = I::content(packet) {
            self.write(&format!(r#""send","to":{to},"message":"{message}""#));
        }
    }
}

/// Passes methods on to the machine inside.
macro_rules! pass_on {
    ($(fn $name:ident(&$($mutable:ident)? $(, $argument:ident: $type:ty)*) -> $result:ty;)*) => {
        $(fn $name(&$($mutable)? self $(, $argument: $type)*) -> $result {
            self.inner.$name($($argument),*)
        })*
    };
}

impl<I: Integration> Integration for Recorder<I> {
    type Packet = I::Packet;

    const CATCH_UP_US: u64 = I::CATCH_UP_US;

    fn receive(&mut self, packet: Self::Packet) {
        self.note_change();
        let event = match I::content(&packet) {
            Content::Message(message) => format!(r#""receive","message":"{message}""#),
            // Servers do not record snapshots either.
            Content::Snapshot(_) | Content::Part(_) => r#""note""#.into(),
        };
        self.inner.receive(packet);
        self.write(&event);
    }

    fn next_effect(&mut self) -> Option<Effect<Self::Packet>> {
        let effect = self.inner.next_effect();
        // A node with synchronous storage already counts an append that is still being written.
        if !matches!(effect, Some(Effect::Append(_))) {
            self.note_change();
        }
        match &effect {
            Some(Effect::Send(to, packet)) => self.note_sent(*to, packet),
            Some(Effect::Broadcast(packet)) => {
                let peers = Vec::from_iter(self.node().into_iter().flat_map(Node::peers));
                peers.into_iter().for_each(|to| self.note_sent(to, packet));
            }
            _ => {}
        }
        effect
    }

    /// A server that is killed writes no line.
    fn lose_power(&mut self, random: &mut Random) {
        self.inner.lose_power(random);
        self.shown.clear();
    }

    fn restart(&mut self) {
        self.inner.restart();
        self.write(r#""start""#);
    }

    fn content(packet: &Self::Packet) -> Content<'_> {
        I::content(packet)
    }

    fn commands(packet: &Self::Packet) -> Vec<(LogPosition, u64)> {
        I::commands(packet)
    }

    pass_on! {
        fn node(&) -> Option<&Node>;
        fn create_cluster(&mut, voters: &[NodeId]) -> ();
        fn handle_timeout(&mut) -> ();
        fn propose_config(&mut, config: ClusterConfig) -> LogPosition;
        fn begin_read(&mut, bound: LogIndex) -> Option<Read>;
        fn transfer_leadership(&mut, to: Option<NodeId>) -> bool;
        fn next_event(&mut) -> Option<Event>;
        fn set_node_options(&mut, options: NodeOptions) -> ();
        fn propose(&mut, command: u64) -> LogPosition;
        fn apply_next(&mut) -> Result<bool, &'static str>;
        fn durable(&) -> Durable<'_>;
        fn command(&, position: LogPosition) -> Option<u64>;
        fn state(&) -> State;
        fn take_snapshot(&mut) -> ();
        fn cut(&, packet: &mut Self::Packet, len: usize) -> ();
        fn disk_work(&mut) -> DiskWork;
        fn finish_disk_work(&mut) -> ();
        fn has_ended(&) -> bool;
        fn next_answer(&mut) -> Option<Answer>;
        fn commit_status(&, position: LogPosition) -> Option<CommitStatus>;
        fn commit_index(&) -> LogIndex;
        fn read_status(&, read: &Read) -> ReadStatus;
    }
}
