//! [`NodeOptions`]: optional extensions to the paper's basic algorithm.

/// Optional extensions to the basic algorithm. All are off by default.
///
/// Each node has its own options. They are not stored or sent, and can differ between the nodes of a cluster. Set them
/// after each start and restart, with [`Node::set_options`](crate::Node::set_options).
///
/// ```
/// use raftbare::{Node, NodeId, NodeOptions, StableLeadership};
///
/// let mut options = NodeOptions::default();
/// options.stable_leadership = Some(StableLeadership::default());
/// let mut node = Node::start(NodeId::new(1));
/// node.set_options(options);
/// assert_eq!(*node.options(), options);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct NodeOptions {
    /// Protects a working leader from needless elections and makes an isolated one step down.
    pub stable_leadership: Option<StableLeadership>,
    /// Number of election timeouts that this node sits out before it campaigns, counted since it last knew a leader.
    /// With stable leadership, it sits them out again when a majority returns after an outage. Default 0.
    ///
    /// Use this for slow hardware or a distant site: with a delay of 3 or more, the node usually leads only if no other
    /// node can. It is also an election priority, where a shorter delay goes first. Leave a gap of 2 or more between
    /// priorities, because timeouts are random. The delay only orders elections: a leader stays until it fails or you
    /// [transfer](crate::Node::transfer_leadership) its leadership.
    ///
    /// The node votes without delay. A longer election timeout would not do that: with stable leadership, a node refuses
    /// pre-votes until its own timer fires. There is no delay for the only voter, for the target of a transfer, or in
    /// the first election of [`create_cluster`](crate::Node::create_cluster). Other nodes do not know this option, so
    /// choose the successor yourself before you [remove](crate::replica::Replica::remove_member) a leader.
    ///
    /// ```
    /// # use raftbare::{ClusterConfig, Log, LogEntries, LogPosition, Node, NodeId, NodeOptions, Term};
    /// # let mut config = ClusterConfig::new();
    /// # config.voters.extend([1, 2, 3].map(NodeId::new));
    /// # let log = Log::new(config, LogEntries::new(LogPosition::ZERO));
    /// let mut node = Node::restart(NodeId::new(1), Term::new(1), None, log);
    /// let mut options = NodeOptions::default();
    /// options.campaign_delay = 1;
    /// node.set_options(options);
    /// node.handle_election_timeout();
    /// assert!(node.role().is_follower());
    /// node.handle_election_timeout();
    /// assert!(node.role().is_candidate());
    /// ```
    #[doc(alias = "priority")]
    pub campaign_delay: u8,
    /// This node votes and stores entries, but does not start elections. Prefer
    /// [`campaign_delay`](Self::campaign_delay), unless you would rather have no leader than have this node lead.
    ///
    /// It does become leader if it is the only voter, and in the first election of
    /// [`create_cluster`](crate::Node::create_cluster).
    ///
    /// **The cluster can stay without a leader, even with all nodes up.** This node refuses its vote to a shorter log
    /// (§5.4.1), and one power cut can leave it with the longest, because a leader sends an entry before it has stored
    /// it. If the others need that vote, nobody is elected until you turn this option off. No data is lost.
    ///
    /// ```
    /// use raftbare::{Node, NodeId, NodeOptions};
    ///
    /// let mut node = Node::start(NodeId::new(1));
    /// node.create_cluster(&[NodeId::new(1), NodeId::new(2)]); // the first election is held
    /// let mut options = NodeOptions::default();
    /// options.never_leads = true;
    /// node.set_options(options);
    /// let term = node.current_term();
    /// node.handle_election_timeout();
    /// assert_eq!(node.current_term(), term); // another one was not
    /// ```
    pub never_leads: bool,
    /// Number of heartbeat intervals after which a leader abandons a [transfer](crate::Node::transfer_leadership) and
    /// accepts proposals again. Default 8; 0 is treated as 1.
    pub transfer_timeouts: u8,
    /// As leader, this node excludes a follower that has lost entries which it had acknowledged: it ignores the
    /// follower's replies, and does not repair its log. By default it does repair it, because a node without a disk may
    /// lose its log.
    ///
    /// Use this if your nodes store what they acknowledge. A follower that lost acknowledged entries then has a faulty
    /// disk, and may have lost its vote too (figure 2, "persistent state"), so it is unsafe to count. An operator must
    /// remove it from the configuration; it can return under another node ID, with an empty store. A leader knows
    /// only the acknowledgements that it has received itself, so data that was lost before its election is not
    /// detected. A loss can also go unnoticed if the follower restarts while calls to it are in flight.
    /// See [`Node::has_lost_tail`](crate::Node::has_lost_tail) and [`Event::FollowerLostTail`](crate::Event).
    ///
    /// Such a leader also sends one more probe to a follower that has committed an entry which the leader lacks, so that
    /// the follower can report [`Event::LeaderLacksCommits`](crate::Event).
    #[doc(alias = "data loss")]
    pub refuses_lost_tail: bool,
    /// The node keeps working while its disk writes. Data that you have taken from the actions counts as stored only
    /// when you report it with [`Node::handle_log_persisted`](crate::Node::handle_log_persisted) and
    /// [`Node::handle_hard_state_persisted`](crate::Node::handle_hard_state_persisted). By default you store each
    /// action before you take the next.
    ///
    /// The node holds back everything that depends on a write: acknowledgements, votes, vote requests, and the leader's
    /// own part of a majority. So you can execute the actions at once and in any order, except that writes keep theirs.
    /// Apply entries up to the commit index *and* the [`durable_index`](crate::Node::durable_index). Heartbeats go on
    /// while the disk writes. With stable leadership, a leader steps down if its disk stalls for as many timeouts as a
    /// majority may be silent.
    ///
    /// Once on, this option cannot be turned off until the node restarts. Turn it on right after the start: actions
    /// that are already pending must still be executed in order.
    #[doc(alias = "async_storage")]
    pub asynchronous_storage: bool,
    /// [`Node::next_event`](crate::Node::next_event) reports what happens at this node. By default no events are kept.
    pub events: bool,
}

impl NodeOptions {
    /// The default, for constants.
    pub(crate) const DEFAULT: Self = Self {
        stable_leadership: None,
        campaign_delay: 0,
        never_leads: false,
        transfer_timeouts: 8,
        refuses_lost_tail: false,
        asynchronous_storage: false,
        events: false,
    };
}

impl Default for NodeOptions {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// Pre-vote, leader stickiness and check-quorum together (thesis §9.6, §4.2.3, §6.2), without a clock. They are one
/// option, because one without the others can leave a cluster without a leader.
///
/// - Before a node starts an election, it asks whether it could win. This does not raise the term. All nodes answer,
///   whatever their own options are.
/// - A node that is the leader, or has recently heard from it, ignores vote requests even from a higher term.
/// - A leader steps down after [`silent_timeouts`](Self::silent_timeouts) of its timeouts without contact to a
///   majority.
///
/// ```
/// use raftbare::StableLeadership;
///
/// assert_eq!(StableLeadership::default().silent_timeouts, 8);
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct StableLeadership {
    /// Number of heartbeat intervals without contact to a majority after which a leader steps down. Multiplied by the
    /// heartbeat interval, this should be about the election timeout of a follower, and longer than the slowest write
    /// of a disk. Default 8, which suits intervals of 50 ms and election timeouts of 300 ms; 0 and 1 are treated as 2.
    pub silent_timeouts: u8,
}

impl StableLeadership {
    /// Number of timeouts without contact to a majority after which a leader steps down.
    pub(crate) fn most_silent_timeouts(self) -> u8 {
        self.silent_timeouts.max(2)
    }
}

impl Default for StableLeadership {
    fn default() -> Self {
        Self { silent_timeouts: 8 }
    }
}
