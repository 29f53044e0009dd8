//! [`Wiring`]: what a board has found out about its links.

use core::fmt;

/// Maximum number of links that a [`Wiring`] lists.
pub const MAX_LINKS: usize = 8;

/// What has arrived on the serial links of a board in the last seconds. It is updated once a second.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Wiring {
    /// The state of each link, in the order of the ports.
    pub links: heapless::Vec<LinkState, MAX_LINKS>,
    /// Whether another board has this board's node ID. If the two also have the same seed, they cannot tell.
    pub has_duplicate_id: bool,
}

impl Wiring {
    pub(crate) const NONE: Self = Self {
        links: heapless::Vec::new(),
        has_duplicate_id: false,
    };
}

/// What arrives on a link. The text says what to check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum LinkState {
    /// The board has not listened for long enough.
    Starting,
    /// Valid frames arrive. Contains the node ID of the neighbour, if it is known; on a bus, that of the last sender.
    Up(Option<u8>),
    /// Valid frames arrive from the neighbour with this node ID, but it gets none from this board.
    OneWay(u8),
    /// More than about one frame in six is damaged. With a single port, which may be a bus: all frames are.
    Damaged,
    /// Only the board's own frames arrive.
    Loopback,
    /// Nothing arrives any more.
    Lost,
    /// Nothing has arrived since the boot, which is normal for an unused link.
    Silent,
}

impl LinkState {
    /// Returns whether the link is in use, and does not work.
    #[must_use]
    pub const fn is_faulty(self) -> bool {
        !matches!(self, Self::Starting | Self::Up(_) | Self::Silent)
    }
}

impl fmt::Display for LinkState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Starting => "not known yet",
            Self::Up(None) => "ok",
            Self::Up(Some(id)) => return write!(f, "ok, hears node {id}"),
            Self::OneWay(id) => {
                return write!(
                    f,
                    "node {id} does not hear this board: check the wire from this TX to its RX"
                );
            }
            Self::Damaged => "damaged frames arrive: check the ground wire, the contacts and both baud rates",
            Self::Loopback => "only its own frames arrive: unless this is a bus, its RX is wired to its own TX",
            Self::Lost => "nothing arrives any more: check the neighbour's power and the wire to this RX",
            Self::Silent => {
                "nothing arrives: if this link is in use, check the neighbour's power, and that each TX goes to an RX"
            }
        })
    }
}
