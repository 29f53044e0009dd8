//! The released examples and README programs for this machine, on today's crates.

use super::{
    compiler::{Compiler, Output},
    sources::{code, emptied, read},
    versions::NEWEST,
};
use crate::{
    checks::{examples, shop},
    util::{
        process::{program, root, run, run_and_read},
        readme::{self, Node},
    },
};
use anyhow::{Context, Result, ensure};
use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

/// Runs a program, whose command has an empty working directory, and checks the result.
type Check = fn(&mut Command) -> Result<()>;

/// The examples: name, source and check.
#[rustfmt::skip]
const EXAMPLES: [(&str, &str, Check); 24] = [
    ("counter", "core/examples/counter.rs", examples::counter),
    ("three_nodes", "core/examples/three_nodes.rs", examples::three_nodes),
    ("follower_reads", "core/examples/follower_reads/main.rs", run),
    ("many_groups", "core/examples/many_groups/main.rs", run),
    ("preferred_leader", "core/examples/preferred_leader/main.rs", run),
    ("state_on_disk", "core/examples/state_on_disk/main.rs", run),
    ("grow", "core/server/examples/grow.rs", |command| run(command.args(["1", "8"]))),
    ("jobs", "core/server/examples/jobs/main.rs", jobs),
    ("poll", "core/server/examples/poll.rs", readme::start_poll),
    ("shop", "core/server/examples/shop/main.rs", |command| shop::test(command.get_program().as_ref(), working_directory(command)?)),
    ("witness", "core/witness/src/main.rs", witness),
    ("decode", "embedded-example/examples/decode.rs", decode),
    ("durable", "embedded-example/examples/durable/main.rs", run),
    ("junction", "embedded-example/examples/junction/main.rs", run),
    ("locks", "embedded-example/examples/locks/main.rs", run),
    ("minimal", "embedded-example/examples/minimal.rs", run),
    ("power_cuts", "embedded-example/examples/power_cuts.rs", |command| run(command.arg("40"))),
    ("play", "tests/sim/examples/play.rs", |command| run(command.arg(root().join(SCENARIO)))),
    ("simulate", "tests/sim/examples/simulate.rs", |command| run(command.args(["--seeds=0..2", "--steps=1000"]))),
    ("trace", "tests/sim/examples/trace.rs", |command| run(command.args(["1000", "1"]))),
    ("your_integration", "tests/sim/examples/your_integration/main.rs", run),
    ("wasm_traces", "wasm/examples/traces.rs", |command| run(command.args(["basic", "1000", "1"]))),
    ("consumer_sim", "xtask/consumer/sim/src/main.rs", run),
    ("consumer_std", "xtask/consumer/std/src/main.rs", run),
];

const SCENARIO: &str = "tests/released/0.1.0/scenarios/page.txt";

/// The server's example whose state machine the tests in the READMEs use.
const LOCKS: &str = "core/server/examples/locks.rs";

/// The READMEs with programs.
const READMES: [(&str, &str); 4] = [
    ("readme", "README.md"),
    ("core_readme", "core/README.md"),
    ("service_readme", "core/service/README.md"),
    ("sim_readme", "tests/sim/README.md"),
];

/// The job queue that a test in the simulator's README leaves to its reader.
const QUEUE: &str = "
use serde::{Deserialize, Serialize};
#[derive(Default, Serialize, Deserialize)]
struct Queue { jobs: std::collections::BTreeMap<u64, Job>, added: u64 }
#[derive(Serialize, Deserialize)]
struct Job { added_ms: u64 }
#[derive(Debug, Serialize, Deserialize)]
enum Command { Add, Finish(u64) }
#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Answer { Added, Finished(bool) }
impl raftbare_server::StateMachine for Queue {
    type Command = Command;
    type Answer = Answer;
    fn apply(&mut self, command: Command, context: &raftbare_server::Context) -> Answer {
        if let Command::Finish(id) = command {
            return Answer::Finished(self.jobs.remove(&id).is_some());
        }
        self.added += 1;
        self.jobs.insert(self.added, Job { added_ms: context.time_ms });
        Answer::Added
    }
}
";

/// The tutorials for this machine: the package that each creates, and its page.
const TUTORIALS: [(&str, &str); 2] = [
    ("counter", "docs/tutorials/runtime.md"),
    ("stock", "docs/tutorials/service.md"),
];

pub(super) fn test(compiler: &Compiler) -> Result<()> {
    let mut compiler = compiler.clone();
    compiler.enable(&["sqlite", "tls"]);
    let sources = NEWEST.sources()?;
    examples(&compiler, &sources)?;
    without_std(&compiler, &sources)?;
    readmes(&compiler, &sources)?;
    server_readme(&compiler, &sources)?;
    tutorials(&compiler, &sources)
}

fn examples(compiler: &Compiler, sources: &Path) -> Result<()> {
    for (name, path, check) in EXAMPLES {
        let (source, today) = (sources.join(path), root().join(path));
        match compiler.libraries.program(&today) {
            Some(built) if code(&source)? == code(&today)? => run_checked(name, built, check)?,
            _ => build_and_run(compiler, name, &source, Output::Program, check)?,
        }
    }
    // This example has fixed ports.
    let locks = readme::with_any_ports(&read(&sources.join(LOCKS))?)?;
    let source = NEWEST.write("server_locks", &locks)?;
    build_and_run(
        compiler,
        "server_locks",
        &source,
        Output::Program,
        three_servers,
    )
}

/// The sample `no_std` library, and the program that calls it.
fn without_std(compiler: &Compiler, sources: &Path) -> Result<()> {
    let package = "xtask/consumer/no_std";
    let mut compiler = compiler.clone();
    compiler.add("consumer", package)?;
    let main = sources.join(package).join("src/main.rs");
    build_and_run(&compiler, "consumer_no_std", &main, Output::Program, run)
}

fn readmes(compiler: &Compiler, sources: &Path) -> Result<()> {
    let locks = read(&sources.join(LOCKS))?;
    for (name, path) in READMES {
        let page = read(&sources.join(path))?;
        for (number, block) in (1..).zip(readme::blocks(&page, "rust")) {
            let (text, output, check): (_, _, Check) = if block.contains("check_store(") {
                // This fragment calls the reader's own functions.
                continue;
            } else if block.contains("simulate::<Queue>") {
                let text = format!("{QUEUE}#[test]\nfn queue() {{\n{block}}}\n");
                (text, Output::Tests, one_seed)
            } else if block.starts_with("#[test]") {
                (format!("{locks}{block}"), Output::Tests, one_seed)
            } else if block.contains("fn main(") {
                (block.to_owned(), Output::Program, run)
            } else {
                (format!("fn main() {{\n{block}}}\n"), Output::Program, run)
            };
            let name = format!("{name}_{number}");
            build_and_run(compiler, &name, &NEWEST.write(&name, &text)?, output, check)?;
        }
    }
    Ok(())
}

/// The program of the server's README names other hosts, so it is only type-checked.
fn server_readme(compiler: &Compiler, sources: &Path) -> Result<()> {
    let page = read(&sources.join("core/server/README.md"))?;
    let text = readme::blocks(&page, "rust").next();
    let source = NEWEST.write("server_readme", text.context("no program")?)?;
    let checked = compiler.build("server_readme", &source, Output::Check);
    checked.map(drop)
}

/// Writes the files of each tutorial in their order. Their binaries have fixed ports, so they are only type-checked.
fn tutorials(compiler: &Compiler, sources: &Path) -> Result<()> {
    for (package, page) in TUTORIALS {
        let directory = emptied(NEWEST.directory().join(package))?;
        fs::create_dir_all(directory.join("src/bin"))?;
        fs::create_dir(directory.join("tests"))?;
        let mut compiler = compiler.clone();
        for (path, text) in titled_blocks(&read(&sources.join(page))?) {
            let source = directory.join(path);
            fs::write(&source, text)?;
            let build = |output| compiler.build(package, &source, output);
            match path {
                "src/lib.rs" => {
                    let library = build(Output::Library)?;
                    compiler.libraries.add(package, library);
                }
                "src/main.rs" | "src/bin/add.rs" => drop(build(Output::Check)?),
                _ if path.starts_with("tests/") => {
                    run_checked(package, &build(Output::Tests)?, one_seed)?;
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn build_and_run(
    compiler: &Compiler,
    name: &str,
    source: &Path,
    output: Output,
    check: Check,
) -> Result<()> {
    run_checked(name, &compiler.build(name, source, output)?, check)
}

fn run_checked(name: &str, built: &Path, check: Check) -> Result<()> {
    let directory = emptied(NEWEST.directory().join("run"))?;
    check(program(built).current_dir(&directory))
        .with_context(|| format!("`{name}` of version {} fails", NEWEST.version))
}

/// The path and the code of each block of Rust that names its file.
pub(super) fn titled_blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = page.split("```rust title=\"").skip(1);
    blocks.filter_map(|block| block.split_once("```")?.0.split_once("\"\n"))
}

fn working_directory(command: &Command) -> Result<&Path> {
    command.get_current_dir().context("no working directory")
}

fn three_servers(command: &mut Command) -> Result<()> {
    readme::run(command.get_program().as_ref(), working_directory(command)?)
}

/// Starts three nodes in the data directories 1 to 3, creates their cluster, and gives `command` their peer list.
fn start_peers(command: &mut Command, flags: &[&str]) -> Result<[Node; 3]> {
    let mut peers = [(); 3].map(|()| raftbare_ports::address());
    peers.sort();
    command.env("RAFTBARE_PEERS", peers.join(","));
    let start = |dir, peer: usize| {
        let mut serve = again(command, &["serve", "--data-dir", dir])?;
        Node::start(serve.args(flags).args(["--address", &peers[peer]]))
    };
    let nodes = [start("1", 0)?, start("2", 1)?, start("3", 2)?];
    run(&mut again(command, &["init", "--data-dir", "1"])?)?;
    Ok(nodes)
}

/// Simulations are slow without optimisation.
fn one_seed(command: &mut Command) -> Result<()> {
    run(command.env("RAFTBARE_SEED", "1"))
}

fn decode(command: &mut Command) -> Result<()> {
    let wires = working_directory(command)?.join("wires.txt");
    fs::write(&wires, "10 power 1 on\n20 wire 1 2 00\n30 power 1 off\n")?;
    let events = run_and_read(command.stdin(File::open(wires)?))?;
    ensure!(!events.is_empty(), "no event was decoded");
    Ok(())
}

/// Another command for the same program, with the same working directory and environment.
fn again(command: &Command, arguments: &[&str]) -> Result<Command> {
    let mut again = program(command.get_program());
    again
        .args(arguments)
        .envs(
            command
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        )
        .current_dir(working_directory(command)?);
    Ok(again)
}

/// Three nodes with SQLite take a job, and a worker gets it.
fn jobs(command: &mut Command) -> Result<()> {
    let _nodes = start_peers(command, &["--sqlite"])?;
    run(&mut again(command, &["add", "sweep"])?)?;
    let done = run_and_read(&mut again(command, &["work"])?)?;
    ensure!(done.trim().ends_with(": sweep"), "the worker says {done:?}");
    Ok(())
}

/// The witness listens, and locks its data directory. The test `upgrade` runs it with servers.
fn witness(command: &mut Command) -> Result<()> {
    let address = raftbare_ports::address();
    let arguments = ["--address", &address, "--dir", "data"];
    let mut first = Node::start(again(command, &arguments)?.stderr(Stdio::piped()))?;
    let log = first.process.stderr.take().context("no log")?;
    let mut lines = BufReader::new(log).lines().map_while(Result::ok);
    ensure!(
        lines.any(|line| line.contains(&address)),
        "the witness does not listen"
    );
    let status = again(command, &arguments)?.output()?.status;
    ensure!(
        status.code() == Some(3),
        "a second witness ends with {status}"
    );
    Ok(())
}
