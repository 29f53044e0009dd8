//! Today's servers on the data directories that released servers have left. Only `cluster` also runs a released binary.

#[cfg(unix)]
mod cluster;
mod databases;
mod each_release;
mod init;
mod key_value;
mod lone_stores;
mod old_format;
mod running;
