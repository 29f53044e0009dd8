//! A service in everyday use. These tests are one program, because most of what each must compile is the same.

mod backup;
mod client;
mod cluster;
mod json_api;
mod json_fields;
mod json_floats;
mod members;
mod metrics;
mod probes;
mod restarts;
mod web;
