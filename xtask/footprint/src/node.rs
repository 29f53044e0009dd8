//! A program with the whole API of `Node`, but without the codec, the notation and `Replica`.
#![no_std]
#![no_main]

#[macro_use]
mod outside;
mod node_api;

use node_api::call_all;
