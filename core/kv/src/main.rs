//! `raftbare-kv`: a durable replicated key-value server, and its client. `raftbare-kv --help` lists the exit codes.

fn main() -> std::process::ExitCode {
    raftbare_kv::cli::main()
}
