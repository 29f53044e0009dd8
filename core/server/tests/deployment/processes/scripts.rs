//! The manual's calls of the JSON API, with curl and Python.

use std::process::{Command, exit};
use std::{fs, iter};

use clap::Parser;
use raftbare_kit::process::{Process, child_settings, stdin_lines, this_test};
use raftbare_kit::{Processes, http, ports, wait};
use raftbare_server::{Builder, cli};

use super::cli::binary;

const GUIDE: &str = "docs/guides/json-api.md";
/// The address of the API in the manual.
const SHOWN: &str = "127.0.0.1:7110";

/// Eight writers call the guide's function, and print each number with its place.
const WRITERS: &str = "
import sys
from concurrent.futures import ThreadPoolExecutor

numbers = range(100, 500)
places = ThreadPoolExecutor(8).map(lambda number: write(sys.argv[1:], number), numbers)
for number, place in zip(numbers, places):
    print(number, place, flush=True)
";

#[derive(Parser)]
struct Flags {
    #[command(flatten)]
    node: cli::Serve,
}

/// The README has the state machine of this example.
#[allow(dead_code, reason = "the README has another `main`")]
mod locks {
    include!("../../../examples/locks.rs");

    pub(super) fn serve(flags: super::Flags) {
        let _ = flags.node.run(
            |it: super::Builder<Locks>| it,
            async |_, _| {
                println!("started");
                super::stdin_lines().recv().await;
                Err("the test has ended".into())
            },
        );
    }
}

/// Returns the rest of a page's code block, from these words on.
fn code(page: &str, start: &str) -> String {
    let page = fs::read_to_string(format!("{}/../../{page}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let rest = &page[page.find(start).unwrap()..];
    rest.split_once("```").unwrap().0.to_owned()
}

#[test]
#[ignore = "needs curl: run `cargo xtask json-api`"]
fn the_readme_takes_a_lock_with_curl() {
    if let Some(line) = child_settings::<String>() {
        locks::serve(Flags::parse_from(line.split_whitespace().skip(1)));
        exit(0);
    }
    let hosts = Processes::new(1);
    let api = ports::address();
    let serve = code("README.md", "locks serve")
        .replace("/var/lib/locks", "data")
        .replace("alpha:7100,beta:7100,gamma:7100", &hosts.addresses[&1])
        .replace(SHOWN, &api);
    let mut command = this_test(
        "processes::scripts::the_readme_takes_a_lock_with_curl",
        &serve,
    );
    let mut node = Process::start(command.current_dir(hosts.dir()));
    assert_eq!(node.read_line(), "started");
    let paste = |page| {
        let lines = code(page, "curl http").replace(SHOWN, &api);
        let output = Command::new("sh")
            .args(["-c", &lines])
            .env("no_proxy", "*")
            .output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    assert_eq!(paste("README.md"), "true\n");
    assert_eq!(paste(GUIDE), "true\n{\"printer\":\"alice\"}\n");
}

#[tokio::test]
#[ignore = "needs Python: run `cargo xtask json-api`"]
async fn python_writes_once_through_a_crash_of_the_leader() {
    let hosts = Processes::new(3);
    let mut apis = [(); 3].map(|()| ports::address());
    let probes = [(); 3].map(|()| ports::address());
    let mut nodes = [0, 1, 2].map(|at| {
        let flags = format!("serve --json-api {} --http {}", apis[at], probes[at]);
        Process::start(&mut binary(&hosts, at as u64 + 1, &flags))
    });
    for node in &mut nodes {
        assert!(super::cli::ask(node, "write").starts_with("Ok"));
    }
    let find_leader = async || {
        for (at, address) in probes.iter().enumerate() {
            if http::get(address, "/status")
                .await
                .ok()
                .contains(r#""role": "leader""#)
            {
                return Some(at);
            }
        }
        None
    };
    let leader = wait::until_some("a node leads", find_leader).await;
    apis.swap(0, leader);
    // Each call first tries the dead node, so the guide's pause would add up.
    let script = code(GUIDE, "import json").replace("sleep(0.2)", "sleep(0.01)") + WRITERS;
    let mut python = Command::new("python3");
    python
        .args(["-c", &script])
        .args(&apis)
        .env("no_proxy", "*");
    let mut python = Process::start(&mut python);
    let mut lines = Vec::from_iter(iter::repeat_with(|| python.read_line()).take(50));
    nodes[leader].kill();
    lines.extend(iter::repeat_with(|| python.read_line()).take(350));
    let state = http::post(&apis[1], "/read", "").await.ok();
    let state: Vec<u64> = serde_json::from_str(&state).unwrap();
    assert_eq!(state.len(), nodes.len() + lines.len());
    for (number, place) in lines.iter().map(|it| it.split_once(' ').unwrap()) {
        assert_eq!(state[place.parse::<usize>().unwrap()].to_string(), number);
    }
}
