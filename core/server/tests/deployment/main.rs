//! Nodes as they are deployed: in processes of their own, and with TLS.
//!
//! Both modules have tests that wait half a minute. Cargo runs one binary at a time, so in one binary those waits overlap.

mod exposure;
mod processes;
mod tls;
