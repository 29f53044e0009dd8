//! Services whose state is a SQLite file.

mod backups;
#[cfg(unix)]
mod check_upgrade;
mod checkpoints;
mod cluster;
mod commands;
mod copies;
#[cfg(unix)]
mod ctl;
mod damage;
mod differential;
mod divergence;
mod files;
mod finalization;
mod imports;
mod interrupts;
mod joins;
mod json_api;
mod reads;
mod rebuilds;
mod rehearsals;
mod scripts;
mod shrinking;
mod simulated;
mod slow_steps;
mod small_disks;
mod steps;
mod wal;
