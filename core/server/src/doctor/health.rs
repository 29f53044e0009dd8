//! [`Health`]: the verdict on a cluster. `status` and `doctor` both get it from [`Health::of`].

use serde::Serialize;

/// The state of a cluster as a whole.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// Nothing is wrong.
    Healthy,
    /// A server serves, but something is wrong.
    Degraded,
    /// No server is known to serve.
    #[default]
    Unavailable,
}

/// What the verdict needs to know about one node.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NodeHealth {
    /// Whether the node has just completed a linearizable read. `None` for a witness.
    pub(crate) serves: Option<bool>,
    pub(crate) has_problems: bool,
}

impl Health {
    /// A cluster is healthy if a node serves, none fails to serve, and none has a problem.
    pub(crate) fn of(nodes: impl IntoIterator<Item = NodeHealth>) -> Self {
        let mut is_available = false;
        let mut is_flawless = true;
        for node in nodes {
            is_available |= node.serves == Some(true);
            is_flawless &= node.is_fine();
        }
        match (is_available, is_flawless) {
            (false, _) => Self::Unavailable,
            (true, false) => Self::Degraded,
            (true, true) => Self::Healthy,
        }
    }
}

impl NodeHealth {
    pub(crate) fn is_fine(self) -> bool {
        self.serves != Some(false) && !self.has_problems
    }
}
