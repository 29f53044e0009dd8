//! Today's servers on the data directories that released servers have left. These tests run no released binary.

mod databases;
mod each_release;
mod init;
mod key_value;
mod old_format;
mod running;
