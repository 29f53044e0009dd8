//! Opens files written by released versions, and checks that nodes restarted from them make progress.
//!
//! | Module | What |
//! |---|---|
//! | [`marker`] | a store of a `Replica` with its state on disk |
//! | [`server`] | a store of the key-value server |
//! | [`service`] | a store of `raftbare-server` |
//! | [`sqlite`] | the same with a database |
//! | [`tokens`] | the same with tokens of the JSON API |
//! | [`types`] | the same with a record of its types |
//! | [`servers`] | three such stores |
//! | [`witness`] | two such stores and their witness |
//! | [`transfer`] | a database on its way to a new member |
//! | [`boards`] | a flash image of the firmware with the table of settings |
//! | [`applications`] | a flash image of an application on a board |
//! | [`replaced`] | three such images, after a board was replaced |
//! | [`degraded`] | the same amid a replacement |
//! | [`small_store`] | a flash image of a full store with seven sectors |
//! | [`moved_store`] | a flash image of a store that has moved |
//! | [`witness_board`] | a flash image of a witness |
//! | [`stock`] | a state machine whose `apply` can be edited, and its board |
//! | [`cluster`] | restarts a replica together with the other voters of its cluster |
//! | [`text`] | describes a replica as text |
//! | [`files`] | finds and unpacks the files |
//!
//! [`server::describe`] and [`boards::describe`] return all that a file holds as text. The example `write` saves that text
//! beside each file that it makes. The tests compare it with the text that today's code returns for the same file.

pub mod applications;
pub mod boards;
pub mod cluster;
pub mod degraded;
pub mod files;
pub mod marker;
pub mod moved_store;
pub mod replaced;
pub mod server;
pub mod servers;
pub mod service;
pub mod small_store;
pub mod sqlite;
pub mod stock;
pub mod text;
pub mod tokens;
pub mod transfer;
pub mod types;
pub mod witness;
pub mod witness_board;
