//! The API of raftbare 0.2.2, which this crate implements, item by item: names, signatures, meanings and common uses.

mod additive;
mod examples;
mod surface;
mod values;
