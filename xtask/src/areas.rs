//! The areas of the repository. A step runs again when a file has changed in one of its areas, or outside of all areas.

/// A part of the repository that only some steps read. The core, the rules, the tasks and the lock file are in no area.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Area {
    Bench,
    Boards,
    Embedded,
    /// Tests of the library for microcontrollers.
    EmbeddedTests,
    Kv,
    /// Texts that are part of a crate's documentation.
    Manuals,
    Npm,
    /// Tests of the npm package.
    NpmTests,
    Page,
    Readme,
    Released,
    Searches,
    Server,
    Service,
    Simulator,
    /// Tests of the servers.
    ServerTests,
    /// Tests of the core, and files that no other test reads.
    Tests,
}

/// The first folder or file that matches decides.
const AREAS: &[(Area, &[&str])] = &[
    (
        Area::Tests,
        &[
            "core/ARCHITECTURE.md",
            "core/CHANGELOG.md",
            "core/examples/kv/README.md",
            "core/rules/tests",
            "core/witness/README.md",
            "embedded-example/boards/chips.sha256",
            "embedded-example/CONSOLE.md",
            "embedded-example/DESIGN.md",
            "embedded-example/EMULATOR.md",
            "embedded-example/HARDWARE.md",
            "tests/bench/README.md",
            "tests/pico/README.md",
            "tests/recordings/README.md",
            "tests/released/README.md",
            "wasm/visualizer/README.md",
        ],
    ),
    (
        Area::Manuals,
        &[
            "core/server/README.md",
            "core/server/SQLITE.md",
            "core/service/README.md",
            "tests/sim/README.md",
        ],
    ),
    (Area::EmbeddedTests, &["embedded-example/tests"]),
    (Area::NpmTests, &["wasm/js/test"]),
    (
        Area::ServerTests,
        &["core/examples/kv/tests", "core/server/tests"],
    ),
    (Area::Bench, &["tests/bench"]),
    (Area::Boards, &["embedded-example/boards", "tests/pico"]),
    (Area::Embedded, &["embedded-example"]),
    (Area::Kv, &["core/examples/kv"]),
    (Area::Page, &["wasm/visualizer"]),
    (Area::Npm, &["wasm"]),
    (Area::Readme, &["README.md", "core/README.md"]),
    (Area::Released, &["tests/released"]),
    (
        Area::Searches,
        &[
            "tests/Cargo.toml",
            "tests/explore",
            "tests/fuzz",
            "tests/sim/tests",
            "tests/src",
        ],
    ),
    (Area::Server, &["core/server", "core/witness"]),
    (Area::Service, &["core/service"]),
    (
        Area::Simulator,
        &["tests/recordings", "tests/scenarios", "tests/sim"],
    ),
    (Area::Tests, &["tests"]),
];

impl Area {
    pub(crate) fn of(file: &str) -> Option<Self> {
        let contains = |path: &&str| std::path::Path::new(file).starts_with(path);
        AREAS
            .iter()
            .find(|it| it.1.iter().any(contains))
            .map(|it| it.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_path_exists_and_is_not_hidden_by_an_earlier_one() {
        for (area, paths) in AREAS {
            for path in *paths {
                assert!(crate::process::root().join(path).exists(), "{path}");
                assert_eq!(Area::of(path), Some(*area), "{path}");
            }
        }
    }
}
