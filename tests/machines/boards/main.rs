//! Short tests of services on simulated boards, with state machine, board or network types of their own.

mod advice;
mod answers;
mod bootstrap_cases;
#[allow(dead_code, reason = "the test `host` uses the rest")]
#[path = "../../../embedded-example/tests/host/service/cluster.rs"]
mod cluster;
mod json_types;
mod lengths;
mod limits;
mod outpaced;
#[allow(dead_code, reason = "the test `host` uses the rest")]
#[path = "../../../embedded-example/tests/host/support/mod.rs"]
mod support;
mod versions;
mod watchdog;
mod wiring;
