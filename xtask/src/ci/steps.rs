//! The steps of `cargo xtask test`. Each is also a subcommand.

use crate::{
    checks::{deploy, engines, examples, host, lint, targets, tutorials, windows},
    compat::{released, rusqlite, upstream},
    firmware::{self, chips, pico},
    measure::{bench, failover, panics},
    npm,
    setup::tools::Tool::{self, *},
    visualizer,
};
use anyhow::Result;

/// Steps for this machine. They run in order, beside [`CROSS`].
#[rustfmt::skip]
pub(super) const HOST: &[Step] = &[
    step("fmt", "formatting of the Rust code", lint::format, &[Rustfmt]),
    step("clippy", "lints of the workspace, with and without features", lint::workspace, &[Clippy]),
    step("docs", "`cargo doc`, without warnings", host::docs, &[]),
    step("resolve", "the feature `sqlite` resolves beside sqlx and diesel", rusqlite::resolve, &[]),
    step("rust", "plain `cargo test`", host::test, &[Namespaces]),
    step("rusqlite", "the server compiles with the lowest rusqlite", rusqlite::check_lowest, &[]).long_only(),
    step("compare", "the same scenarios on other Raft crates", host::compare, &[Clippy]).long_only(),
    step("windows", "the servers compile for Windows", windows::check, &[Cross]).long_only(),
    step("bench-lint", "lints of the benchmarks against other servers", lint::benchmarks, &[Clippy]).long_only(),
];

/// Steps for WebAssembly and microcontrollers. They run in order, beside [`HOST`].
#[rustfmt::skip]
pub(super) const CROSS: &[Step] = &[
    step("js-lint", "lints and formatting of TypeScript and JavaScript", lint::javascript, &[Node]),
    step("links", "links between the pages of the manual", lint::links, &[Node]),
    step("page", "packs the npm package; types and unit tests of the visualizer", visualizer::test_units, &[Cross, Node]),
    step("package", "the packaged crates: their links, and applications that use them", lint::packages, &[Cross, Node]),
    step("images", "firmware for QEMU and the Pico, within its size limits", firmware::build_emulated, &[Cross]).low_priority(),
    step("pico", "Pico firmware on emulated chips", pico::tests, &[Cross, Node]).low_priority(),
];

/// Steps whose results no other step needs. They follow [`CROSS`], and use the time that real-time tests spend waiting.
#[rustfmt::skip]
pub(super) const BACKGROUND: &[Step] = &[
    step("chip-images", "firmware of the other boards, within its size limits", chips::build_all, &[Cross]).low_priority(),
    step("cross-lint", "lints of the firmware and of each WebAssembly module", lint::cross, &[Cross, Clippy]).low_priority(),
    step("chips", "firmware of the other boards on models of their chips", chips::tests, &[Cross, Python]).low_priority(),
    step("targets", "the core with defmt, and the simulator, for a Cortex-M0", targets::strictest, &[Cross]).low_priority(),
    step("panics", "panics, code size and stack of the core on a microcontroller", panics::run_all, &[Cross]).low_priority(),
    step("limits", "limits for instruction counts", bench::check_limits, &[Valgrind]).low_priority(),
    step("compat", "the test suite of raftbare 0.2.2", upstream::run, &[]).low_priority(),
];

/// Steps that run in real time on the results of [`HOST`] and [`CROSS`]. They run last, in order.
///
/// Those that build firmware come late, when [`BACKGROUND`] no longer holds cargo's lock on that directory.
#[rustfmt::skip]
pub(super) const REAL_TIME: &[Step] = &[
    step("examples", "the examples, and the README's first command", examples::run, &[Sqlite]),
    step("npm", "the npm package in Node.js and Chromium, also as a client of servers", npm::test, &[Cross, Node, Browser, Namespaces]),
    step("engines", "the npm package and the visualizer in Firefox and WebKit", engines::test, &[Cross, Node, Browser, Engines]),
    step("released", "released Rust programs, and clusters of mixed versions", released::run, &[History, Sqlite]),
    step("released-npm", "released JavaScript programs", released::npm, &[History, Cross, Node, Browser, Namespaces]),
    step("e2e", "the visualizer in Chromium, also on servers and boards", visualizer::test, &[Cross, Node, Browser]),
    step("tutorials", "the commands of the tutorials", tutorials::run, &[Cross, Node]),
    step("firmware-test", "firmware in QEMU", firmware::tests, &[Cross, Qemu]),
    step("kv-board", "two servers with a witness in QEMU", failover::test, &[Cross, Qemu]),
    step("released-boards", "released firmware", released::boards, &[History, Cross, Qemu, Node]).long_only(),
    step("deploy", "the files for systemd, Kubernetes and Prometheus", deploy::check, &[Deploy]).long_only(),
    step("incidents", "the reported causes of 100 provoked elections", host::incidents, &[]).long_only(),
    step("operator", "an operator follows the remedies of real nodes, for ten minutes", host::operator, &[]).long_only(),
];

/// Deprecated names that are still accepted, and the step that includes each.
pub(super) const ALIASES: [(&str, &str); 13] = [
    ("boards", "firmware-test"),
    ("build", "rust"),
    ("documented", "compat"),
    ("e2e-live", "e2e"),
    ("embedded", "rust"),
    ("gates", "limits"),
    ("host", "rust"),
    ("journeys", "e2e"),
    ("kv", "rust"),
    ("npm-clients", "npm"),
    ("pack", "page"),
    ("peers", "compare"),
    ("worlds", "rust"),
];

#[derive(Debug)]
pub(crate) struct Step {
    pub(super) name: &'static str,
    pub(super) what: &'static str,
    pub(crate) run: fn() -> Result<()>,
    /// The tools that the step needs besides Rust and a C compiler.
    pub(super) tools: &'static [Tool],
    pub(super) is_long_only: bool,
    /// Whether the step gets only the CPU time that other steps leave. Such a step must have no timeouts.
    pub(super) has_low_priority: bool,
}

const fn step(
    name: &'static str,
    what: &'static str,
    run: fn() -> Result<()>,
    tools: &'static [Tool],
) -> Step {
    Step {
        name,
        what,
        run,
        tools,
        is_long_only: false,
        has_low_priority: false,
    }
}

impl Step {
    const fn long_only(self) -> Self {
        Self {
            is_long_only: true,
            ..self
        }
    }

    const fn low_priority(self) -> Self {
        Self {
            has_low_priority: true,
            ..self
        }
    }

    pub(super) fn aliases(&self) -> impl Iterator<Item = &'static str> {
        let own = ALIASES.iter().filter(|(_, step)| *step == self.name);
        own.map(|(alias, _)| *alias)
    }
}

pub(super) fn all() -> impl Iterator<Item = &'static Step> {
    [HOST, CROSS, BACKGROUND, REAL_TIME].into_iter().flatten()
}

/// The step with this name or alias.
pub(crate) fn find(name: &str) -> Option<&'static Step> {
    all().find(|step| step.name == name || step.aliases().any(|alias| alias == name))
}
