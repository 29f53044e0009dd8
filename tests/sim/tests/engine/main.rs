//! Long simulations of `Engine`. The short tests of its rules are in `tests/machines`.

mod ballast;
mod incidents;
mod majority;
mod operator;
#[allow(unreachable_pub, reason = "a library exports this file too")]
#[path = "../../../src/seeds.rs"]
mod seeds;
mod service;
mod witness;
