//! Services whose state is a SQLite file.

mod cluster;
mod commands;
mod copies;
mod damage;
mod differential;
mod files;
mod finalization;
mod interrupts;
mod reads;
mod rebuilds;
mod scripts;
mod simulated;
mod steps;
