//! The released examples and README programs for this machine, on today's crates.

use super::{
    compiler::{Compiler, Output},
    sources::{code, emptied, read},
    versions::{Release, selected},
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
    collections::HashSet,
    fs::{self, File},
    io::{BufRead, BufReader},
    path::Path,
    process::{Command, Stdio},
};

/// Runs a program, whose command has an empty working directory, and checks the result.
type Check = fn(&mut Command) -> Result<()>;

/// The examples of all releases: name, source and check.
#[rustfmt::skip]
const EXAMPLES: [(&str, &str, Check); 25] = [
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
    ("wasm_trace", "wasm/examples/trace.rs", |command| run(command.args(["basic", "1000", "1"]))),
    ("wasm_traces", "wasm/examples/traces.rs", |command| run(command.args(["basic", "1000", "1"]))),
    ("consumer_sim", "xtask/consumer/sim/src/main.rs", run),
    ("consumer_std", "xtask/consumer/std/src/main.rs", run),
];

const SCENARIO: &str = "tests/released/0.1.0/scenarios/page.txt";

/// The READMEs with programs. Up to 0.1.5, the first README has the example `locks` of the server.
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
    let mut seen = HashSet::new();
    for &release in selected() {
        let mut programs = Programs {
            compiler: &compiler,
            release,
            seen: &mut seen,
        };
        let sources = release.sources()?;
        programs.examples(&sources)?;
        programs.without_std(&sources)?;
        programs.readmes(&sources)?;
        programs.manual(&sources)?;
        programs.tutorials(&sources)?;
    }
    Ok(())
}

/// The programs of one release.
struct Programs<'a> {
    compiler: &'a Compiler,
    release: Release,
    /// The code of every program that has run, so that duplicates are skipped.
    seen: &'a mut HashSet<String>,
}

impl Programs<'_> {
    fn examples(&mut self, sources: &Path) -> Result<()> {
        for (name, path, check) in EXAMPLES {
            let source = sources.join(path);
            let today = root().join(path);
            if !source.exists() {
                continue;
            }
            let check = match (name, self.release.version) {
                ("jobs", "0.1.4") => jobs_with_node_ids,
                _ => check,
            };
            let released = code(&source)?;
            match self.compiler.libraries.program(&today) {
                Some(built) if released == code(&today)? => {
                    if self.seen.insert(released) {
                        self.run(name, built, check)?;
                    }
                }
                _ => self.test(name, &source, Output::Program, check)?,
            }
        }
        Ok(())
    }

    /// The sample `no_std` library, and the program that calls it.
    fn without_std(&mut self, sources: &Path) -> Result<()> {
        let name = "consumer_no_std";
        let package = "xtask/consumer/no_std";
        let [lib, main] =
            ["src/lib.rs", "src/main.rs"].map(|file| sources.join(package).join(file));
        if !self.seen.insert(code(&lib)? + &code(&main)?) {
            return Ok(());
        }
        let mut compiler = self.compiler.clone();
        compiler.add(self.release, "consumer", package)?;
        let built = compiler.build(self.release, name, &main, Output::Program)?;
        self.run(name, &built, run)
    }

    fn readmes(&mut self, sources: &Path) -> Result<()> {
        // Tests in the READMEs use the state machine of the program with three servers, or else of the example `locks`.
        let locks = sources.join("core/server/examples/locks.rs");
        let mut server = match locks.exists() {
            true => read(&locks)?,
            false => String::new(),
        };
        for (name, path) in READMES {
            if !sources.join(path).exists() {
                continue;
            }
            let page = read(&sources.join(path))?;
            for (number, block) in (1..).zip(readme::blocks(&page, "rust")) {
                let (text, output, check): (_, _, Check) = if block.contains("#[tokio::main]") {
                    server = readme::with_any_ports(block)?;
                    (server.clone(), Output::Program, three_servers)
                } else if block.contains("cli::main") {
                    block.clone_into(&mut server);
                    (server.clone(), Output::Program, three_peers)
                } else if block.contains("check_store(") {
                    // This fragment calls the reader's own functions.
                    continue;
                } else if block.contains("simulate::<Queue>") {
                    let text = format!("{QUEUE}#[test]\nfn queue() {{\n{block}}}\n");
                    (text, Output::Tests, one_seed)
                } else if block.starts_with("#[test]") {
                    (format!("{server}{block}"), Output::Tests, one_seed)
                } else if block.contains("fn main(") {
                    (block.to_owned(), Output::Program, run)
                } else {
                    (format!("fn main() {{\n{block}}}\n"), Output::Program, run)
                };
                let name = format!("{name}_{number}");
                self.test(&name, &self.release.write(&name, &text)?, output, check)?;
            }
        }
        Ok(())
    }

    /// The first program of the server's manual names other hosts, so it is only type-checked.
    fn manual(&self, sources: &Path) -> Result<()> {
        let page = match self.release.version {
            "0.1.0" | "0.1.1" | "0.1.2" | "0.1.3" => return Ok(()),
            "0.1.4" => "core/server/SQLITE.md",
            _ => "core/server/README.md",
        };
        let page = read(&sources.join(page))?;
        let text = readme::blocks(&page, "rust").next();
        let source = self.release.write("manual", text.context("no program")?)?;
        let checked = self
            .compiler
            .build(self.release, "manual", &source, Output::Check);
        checked.map(drop)
    }

    /// Writes the files of each tutorial in their order. Their binaries have fixed ports, so they are only type-checked.
    fn tutorials(&self, sources: &Path) -> Result<()> {
        for (package, page) in TUTORIALS {
            if !sources.join(page).exists() {
                continue;
            }
            let directory = emptied(self.release.directory().join(package))?;
            fs::create_dir_all(directory.join("src/bin"))?;
            fs::create_dir(directory.join("tests"))?;
            let mut compiler = self.compiler.clone();
            for (path, text) in titled_blocks(&read(&sources.join(page))?) {
                let source = directory.join(path);
                fs::write(&source, text)?;
                let build = |output| compiler.build(self.release, package, &source, output);
                match path {
                    "src/lib.rs" => {
                        let library = build(Output::Library)?;
                        compiler.libraries.add(package, library);
                    }
                    "src/main.rs" | "src/bin/add.rs" => drop(build(Output::Check)?),
                    _ if path.starts_with("tests/") => {
                        self.run(package, &build(Output::Tests)?, one_seed)?;
                    }
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Compiles and runs a program, unless an earlier release has the same code.
    fn test(&mut self, name: &str, source: &Path, output: Output, check: Check) -> Result<()> {
        if !self.seen.insert(code(source)?) {
            return Ok(());
        }
        let built = self.compiler.build(self.release, name, source, output)?;
        self.run(name, &built, check)
    }

    fn run(&self, name: &str, built: &Path, check: Check) -> Result<()> {
        let directory = emptied(self.release.directory().join("run"))?;
        check(
            program(built)
                .current_dir(&directory)
                .env("TMPDIR", &directory),
        )
        .with_context(|| format!("`{name}` of version {} fails", self.release.version))
    }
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

/// Three nodes of a binary with `cli::main` become a healthy cluster.
fn three_peers(command: &mut Command) -> Result<()> {
    let _nodes = start_peers(command, &[])?;
    run(&mut again(command, &["wait", "--data-dir", "1"])?)
}

/// Starts three nodes in the data directories 1 to 3, and gives `command` their peer list.
fn start_peers(command: &mut Command, flags: &[&str]) -> Result<[Node; 3]> {
    let peers = [(); 3].map(|()| raftbare_ports::address());
    command.env("RAFTBARE_PEERS", peers.join(","));
    let start = |dir, peer: usize| {
        let mut serve = again(command, &["serve", "--data-dir", dir])?;
        Node::start(serve.args(flags).args(["--address", &peers[peer]]))
    };
    Ok([start("1", 0)?, start("2", 1)?, start("3", 2)?])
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
    run_job(command)
}

/// The same for the example of 0.1.4. It has fixed ports, which no other test uses.
fn jobs_with_node_ids(command: &mut Command) -> Result<()> {
    let start = |id| Node::start(&mut again(command, &["node", id, "--sqlite"])?);
    let _nodes = [start("1")?, start("2")?, start("3")?];
    run_job(command)
}

fn run_job(command: &Command) -> Result<()> {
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
