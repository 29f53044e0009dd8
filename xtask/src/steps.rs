//! The table of the steps of `cargo xtask test`.

use crate::{
    bench, compat, examples, firmware, host, kv, npm, package, panics, pico, released, targets,
    tools::Tool, visualizer,
};
use anyhow::Result;

/// One step of the test command, which is also a subcommand of that name.
#[derive(Debug)]
pub(crate) struct Step {
    pub(crate) name: &'static str,
    pub(crate) what: &'static str,
    pub(crate) run: fn() -> Result<()>,
    /// Steps whose results this one uses.
    pub(crate) after: &'static [&'static str],
    /// Whether its tests wait for real time. Then no other such step runs beside it.
    pub(crate) is_live: bool,
    /// Files and folders that it does not read. It runs again when any other file has changed.
    pub(crate) unused: &'static [&'static str],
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
            unused: &[],
            tools: &[],
        }
    }

    const fn live(self) -> Self {
        Self {
            is_live: true,
            ..self
        }
    }

    const fn after(self, after: &'static [&'static str]) -> Self {
        Self { after, ..self }
    }

    const fn without(self, unused: &'static [&'static str]) -> Self {
        Self { unused, ..self }
    }

    const fn with(self, tools: &'static [Tool]) -> Self {
        Self { tools, ..self }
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
    Step::new("rust", "tests on this machine, without the servers", host::tests)
        .without(&["core/examples/kv/tests", "core/server/tests", "embedded-example/boards", "tests/bench", "tests/pico", "wasm/js/src", "wasm/visualizer/src"]),
    Step::new("firmware-test", "firmware, in QEMU", firmware::tests)
        .live().with(&[Tool::Cross, Tool::Qemu])
        .without(&["README.md", "core/examples", "core/server", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "wasm"]),
    Step::new("npm", "npm package, in Node.js and Chromium", npm::run_all)
        .live().with(&[Tool::Cross, Tool::Node, Tool::Browser])
        .without(&["core/examples", "embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/replica", "wasm/visualizer"]),
    Step::new("kv", "servers, with faults", kv::run)
        .live()
        .without(&["embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "wasm"]),
    Step::new("e2e", "the visualizer, in a browser", visualizer::test)
        .live().after(&["npm", "firmware-test"]).with(&[Tool::Cross, Tool::Node, Tool::Browser])
        .without(&["tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/replica"]),
    Step::new("pico", "Pico firmware, on emulated chips", pico::tests)
        .live().after(&["firmware-test", "e2e"]).with(&[Tool::Cross, Tool::Node])
        .without(&["README.md", "core/examples", "core/server", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/released", "tests/replica", "wasm"]),
    Step::new("released", "released programs, mixed clusters", released::run)
        .live().with(&[Tool::History])
        .without(&["tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/replica", "wasm/js", "wasm/visualizer"]),
    Step::new("released-boards", "released firmware, in emulators", released::boards)
        .live().after(&["firmware-test"]).with(&[Tool::History, Tool::Cross, Tool::Qemu, Tool::Node])
        .without(&["README.md", "core/examples", "core/server", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/replica", "wasm"]),
    Step::new("released-npm", "released JavaScript programs", released::npm)
        .live().after(&["npm"]).with(&[Tool::History, Tool::Cross, Tool::Node, Tool::Browser])
        .without(&["README.md", "core/examples", "embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/replica", "wasm/visualizer"]),
    Step::new("examples", "example programs", examples::run)
        .live()
        .without(&["embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "wasm"]),
    Step::new("clippy", "lints, with and without features", host::clippy)
        .without(&["embedded-example/boards", "tests/pico", "wasm/js", "wasm/visualizer"]),
    Step::new("docs", "documentation, without warnings", host::docs)
        .without(&["core/examples", "embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "wasm"]),
    Step::new("limits", "limits for instructions", bench::check_limits)
        .with(&[Tool::Valgrind])
        .without(&["README.md", "core/examples", "core/server", "core/service", "embedded-example", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "tests/sim", "wasm"]),
    Step::new("compare", "the same scenarios on other crates", host::compare)
        .without(&["README.md", "core/examples", "core/server", "core/service", "embedded-example", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "tests/sim", "wasm"]),
    Step::new("targets", "core for the smallest microcontrollers", targets::strictest)
        .with(&[Tool::Cross])
        .without(&["README.md", "core/examples", "core/server", "embedded-example", "tests/bench", "tests/explore", "tests/fuzz", "tests/paper", "tests/pico", "tests/released", "tests/replica", "wasm"]),
    Step::new("panics", "panics, code and stack on a microcontroller", panics::run_all)
        .with(&[Tool::Cross])
        .without(&["README.md", "core/examples", "core/server", "core/service", "embedded-example", "tests", "wasm"]),
    Step::new("package", "programs with the packaged crates", package::run)
        .with(&[Tool::Cross])
        .without(&["core/examples", "embedded-example", "tests", "wasm"]),
    Step::new("compat", "test suite of raftbare 0.2.2", compat::run)
        .without(&["README.md", "core/examples", "core/server", "core/service", "embedded-example", "tests", "wasm"]),
];

#[cfg(test)]
mod tests {
    use super::STEPS;
    use crate::process::root;

    #[test]
    fn names_of_files_and_steps_are_right() {
        for (place, step) in STEPS.iter().enumerate() {
            for path in step.unused {
                assert!(root().join(path).exists(), "{path} of {}", step.name);
            }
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
