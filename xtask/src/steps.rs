//! The table of the steps of `cargo xtask test`.

use crate::{
    areas::Area::{self, *},
    bench, chips, compat, examples, failover, firmware, host, kv, lints, npm, package, panics,
    pico, released, targets,
    tools::Tool::{self, *},
    visualizer, windows, workspace,
};
use anyhow::Result;

/// The share of the processor that a step gets, as a number for `nice`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Priority {
    /// For the live steps, which run one after the other, and for the build that they need. No step starts beside that.
    Full = 0,
    /// Other steps wait for it.
    Early = 7,
    /// It gets the time that is left.
    Low = 11,
}

/// One step of the test command, which is also a subcommand of that name.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    pub(crate) run: fn() -> Result<()>,
    /// Steps whose results this one uses, or for whose lock on a folder it would wait.
    pub(crate) after: &'static [&'static str],
    /// Whether its tests wait for real time. Then no other such step runs beside it.
    pub(crate) is_live: bool,
    pub(crate) priority: Priority,
    /// Whether a normal run has it. A long run has all steps.
    pub(crate) is_due: fn() -> bool,
    /// The areas that it reads. `None`: all.
    pub(crate) areas: Option<&'static [Area]>,
    pub(crate) tools: &'static [Tool],
}

impl Step {
    pub(crate) const fn new(
        name: &'static str,
        what: &'static str,
        run: fn() -> Result<()>,
    ) -> Self {
        Self {
            name,
            what,
            run,
            after: &[],
            is_live: false,
            priority: Priority::Low,
            is_due: || true,
            areas: None,
            tools: &[],
        }
    }

    const fn live(self) -> Self {
        Self {
            is_live: true,
            ..self.at(Priority::Full)
        }
    }

    const fn at(self, priority: Priority) -> Self {
        Self { priority, ..self }
    }

    const fn when(self, is_due: fn() -> bool) -> Self {
        Self { is_due, ..self }
    }

    const fn after(self, after: &'static [&'static str]) -> Self {
        Self { after, ..self }
    }

    const fn reads(self, areas: &'static [Area]) -> Self {
        Self {
            areas: Some(areas),
            ..self
        }
    }

    const fn with(self, tools: &'static [Tool]) -> Self {
        Self { tools, ..self }
    }

    /// Whether no other step may start while it runs.
    pub(crate) fn is_alone(&self) -> bool {
        self.priority == Priority::Full && !self.is_live
    }

    /// The name that the step had before. It is still accepted.
    pub(crate) fn earlier_name(&self) -> Option<&'static str> {
        Some(match self.name {
            "rust" => "host",
            "compare" => "peers",
            "limits" => "gates",
            "compat" => "documented",
            "e2e" => "journeys",
            "firmware-test" => "boards",
            _ => return None,
        })
    }
}

/// The steps, in the order in which they start: long ones and those that others wait for come first.
#[rustfmt::skip]
pub(crate) const STEPS: &[Step] = &[
    Step::new("fmt", "formatting", host::fmt),
    Step::new("build", "compiles the tests for this machine", workspace::build)
        .at(Priority::Full),
    Step::new("images", "compiles the firmware that runs in emulators", firmware::emulated)
        .at(Priority::Early).with(&[Cross]).reads(&[Boards, Embedded, Service, Simulator]),
    Step::new("pack", "compiles the npm package", || npm::pack_all().map(drop))
        .at(Priority::Early).after(&["build"]).with(&[Cross, Node]).reads(&[Npm, Service, Simulator]),
    Step::new("chips", "firmware for the chips without an emulator; if their own files have changed, or with --long", chips::run)
        .when(chips::have_changed).at(Priority::Early).after(&["images"]).with(&[History, Cross]),
    Step::new("kv", "servers, with faults", kv::run)
        .live().after(&["build"]).reads(&[Kv, Server, ServerTests, Service, Simulator]),
    Step::new("released", "released programs, mixed clusters", released::run)
        .live().after(&["build"]).with(&[History]).reads(&[Embedded, EmbeddedTests, Kv, Npm, Readme, Released, Server, Service, Simulator]),
    Step::new("examples", "example programs", examples::run)
        .live().after(&["build"]).with(&[Sqlite]).reads(&[Kv, Readme, Server, Service, Simulator]),
    Step::new("npm", "npm package, in Node.js and Chromium", npm::run_all)
        .live().after(&["pack"]).with(&[Cross, Node, Browser]).reads(&[Npm, NpmTests, Released, Service, Simulator]),
    Step::new("e2e", "the visualizer, in a browser", visualizer::test)
        .live().after(&["pack"]).with(&[Cross, Node, Browser]).reads(&[Npm, Page, Released, Service, Simulator]),
    Step::new("npm-clients", "npm package, as a client of running servers", npm::test_clients)
        .live().after(&["pack"]).with(&[Cross, Node, Browser]).reads(&[Npm, NpmTests, Server, Service]),
    Step::new("e2e-live", "the visualizer, on running servers and boards", visualizer::test_live)
        .live().after(&["pack", "images"]).with(&[Cross, Node, Browser])
        .reads(&[Boards, Embedded, Kv, Npm, Page, Server, Service, Simulator]),
    Step::new("released-npm", "released JavaScript programs", released::npm)
        .live().after(&["pack"]).with(&[History, Cross, Node, Browser]).reads(&[Npm, Released, Server, Service, Simulator]),
    Step::new("firmware-test", "firmware, in QEMU", firmware::tests)
        .live().after(&["build", "images"]).with(&[Cross, Qemu]).reads(&[Boards, Embedded, Service, Simulator]),
    Step::new("kv-board", "two servers and a witness in QEMU", failover::test)
        .live().after(&["build", "images"]).with(&[Cross, Qemu])
        .reads(&[Boards, Embedded, Kv, Server, ServerTests, Service]),
    Step::new("released-boards", "released firmware, in emulators", released::boards)
        .live().after(&["build", "images", "chips"]).with(&[History, Cross, Qemu, Node]).reads(&[Boards, Embedded, Released, Service]),
    Step::new("page", "the visualizer's types and functions", visualizer::test_units)
        .after(&["pack"]).with(&[Cross, Node]).reads(&[Npm, Page, Released, Service, Simulator]),
    Step::new("rust", "the core, the tools, and all doc-tests", host::tests)
        .after(&["build"]),
    Step::new("clippy", "lints, with and without features", lints::check)
        .after(&["build", "rust"]),
    Step::new("worlds", "simulations, searches and fuzz targets", host::worlds)
        .after(&["build"]).reads(&[Searches, Service, Simulator]),
    Step::new("embedded", "the library for microcontrollers", host::embedded)
        .after(&["build"]).reads(&[Boards, Embedded, EmbeddedTests, Released, Service, Simulator]),
    Step::new("pico", "Pico firmware, on emulated chips", pico::tests)
        .after(&["images"]).with(&[Cross, Node]).reads(&[Boards, Embedded, Service]),
    Step::new("package", "programs with the packaged crates", package::run)
        .after(&["images", "chips"]).with(&[Cross]).reads(&[Readme, Server, Service]),
    Step::new("bench-lint", "lints of the comparisons with other servers; only with --long", host::bench_lint)
        .when(|| false).reads(&[Bench, Kv, Server, Service]),
    Step::new("limits", "limits for instructions", bench::check_limits)
        .with(&[Valgrind]).reads(&[Bench]),
    Step::new("panics", "panics, code and stack on a microcontroller", panics::run_all)
        .with(&[Cross]).reads(&[]),
    Step::new("docs", "documentation, without warnings", host::docs)
        .after(&["clippy"]).reads(&[Manuals, Server, Service, Simulator]),
    Step::new("compare", "the same scenarios on other crates", host::compare)
        .reads(&[Bench]),
    Step::new("windows", "the servers compile for Windows", windows::check)
        .after(&["released", "clippy", "docs"]).with(&[Cross]).reads(&[Kv, Server, Service]),
    Step::new("targets", "the core with defmt, and the simulator, for a Cortex-M0; only with --long", targets::strictest)
        .when(|| false).with(&[Cross]).reads(&[Service, Simulator]),
    Step::new("compat", "test suite of raftbare 0.2.2", compat::run)
        .reads(&[]),
];

#[cfg(test)]
mod tests {
    use super::STEPS;

    #[test]
    fn steps_only_wait_for_earlier_ones() {
        for (place, step) in STEPS.iter().enumerate() {
            for name in step.after {
                let is_it = |earlier: &super::Step| earlier.name == *name;
                assert!(
                    STEPS[..place].iter().any(is_it),
                    "{name} is not before {}",
                    step.name
                );
            }
        }
    }
}
