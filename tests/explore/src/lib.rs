//! A model checker: explores and checks every state that a small cluster can reach within given [`Bounds`](bounds::Bounds).
//!
//! The nodes are real: each is a [`raftbare::Node`] in the simulator's [`Server`](raftbare_sim::server::Server), which
//! executes its actions. A state of the cluster consists of the servers' memory and disks, the messages in flight,
//! facts about earlier states ([`History`](history::History)), and the remaining part of the bounds.
//!
//! - A step is one input of one server. The server then executes all of its actions, leaves some pending, or crashes after
//!   some and loses all data that is not durable ([`step`]).
//! - Storage can be asynchronous. Pending writes are then part of the server's state, and writing and reporting them is a
//!   separate step. A crash keeps any prefix of the pending writes, and the last of those can be torn.
//! - Members 3 and 5 can be [`witness`]es. A grant is too many steps away for a search of all orders of all messages. So a
//!   search can start after an [`Opening`](bounds::Opening), and limit the [delayed](bounds::Bounds::delayed) messages.
//! - A message can be lost (it is never delivered) or reordered. Within the bounds, it can also be duplicated or truncated.
//!   Two equal messages in flight at the same time count as one.
//! - Local states, messages and histories are interned, and the steps of a server are memoized ([`explorer`]). A state of
//!   the cluster is a row of numbers. It is stored exactly, not as a fingerprint, with tree compression ([`rows`]): about
//!   30 bytes each, so that 10^8 states fit in a few GiB.
//! - Besides safety, the search checks that each majority could still elect a leader ([`elections`]).
//! - The search is breadth-first, so the first violation has a shortest path. That path is printed as a script of the
//!   simulator ([`trace`]).
//!
//! ```
//! use raftbare_explore::{bounds::Bounds, explorer::Explorer};
//!
//! let bounds = Bounds { timeouts: 1, max_term: 1, ..Bounds::default() };
//! let report = Explorer::new(bounds).run(10_000, |_| {}).expect("nothing is broken");
//! assert!(report.is_complete);
//! ```

pub mod bounds;
pub mod budget;
pub mod elections;
pub mod exception;
pub mod explorer;
pub mod history;
pub mod properties;
pub mod rows;
pub mod step;
pub mod trace;
pub mod witness;
