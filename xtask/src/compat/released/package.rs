//! The JavaScript programs of the last release, on today's packed npm file. The tests of that release run them. Further
//! tests run its `Service` beside today's.

use super::{
    sources::{change, emptied, read},
    versions::NEWEST,
};
use crate::{
    npm::{
        compile_service_of, concurrency, copy, find_browser, install_packed, node_tests, pack_all,
    },
    setup::javascript::{NO_NAMESPACES, has_network_namespaces},
    util::{
        console,
        long::LONG,
        process::{program, root, run},
        workspace,
    },
};
use anyhow::{Context, Result};
use std::{
    collections::BTreeSet,
    env, fs,
    path::{Path, PathBuf},
};

const JS: &str = "wasm/js";

/// This test runs the short examples, such as `conversion.mjs`, and checks that each program of the pages is part of an example.
const README_TEST: &str = "readme.test.mjs";

/// The directory with the tests that run released code beside today's.
const MIXED: &str = "tests/released/javascript";

const MIXED_TESTS: [&str; 5] = [
    "lock.test.mjs",
    "records.test.mjs",
    "tabs.test.mjs",
    "upgrade.test.mjs",
    "verdicts.test.mjs",
];

/// Today's helpers that these tests use beside the released helpers.
const HELPERS: [&str; 3] = ["deployments.mjs", "task-board.mjs", "verdict-runs.mjs"];

/// The tests for the other examples, most of which need servers or a browser, and the files of these examples.
#[rustfmt::skip]
const EXAMPLES: [(&str, &[&str]); 19] = [
    ("booking.test.mjs", &["booking.html", "booking.mjs", "seats.js"]),
    ("catch-up.test.mjs", &["envelope.js"]),
    ("classroom-browser.test.mjs", &["classroom.html"]),
    (CLIENT_TEST, &["poll.html"]),
    ("frameworks.test.mjs", &["frameworks/seats.ts", "frameworks/react/App.tsx", "frameworks/svelte/App.svelte", "frameworks/vue/App.vue"]),
    ("frameworks.test.mjs", &["frameworks/react/App.test.tsx", "frameworks/svelte/Seats.svelte"]),
    ("loops.test.mjs", &["loop.js"]),
    ("members-example.test.mjs", &["members.mjs"]),
    ("recipes.test.mjs", &["server.mjs"]),
    ("recipes-browser.test.mjs", &["tabs.html", "tabs.js"]),
    ("recipes-browser.test.mjs", &["visualizer.html", "visualizer.js"]),
    ("ring-browser.test.mjs", &["ring/Ring.jsx", "ring/Ring.svelte", "ring/Ring.vue", "ring/places.js", "ring/ring.css"]),
    ("script-file.test.mjs", &["script-file.html"]),
    ("service-browser.test.mjs", &["list.html"]),
    ("service-browser.test.mjs", &["shared-list.html"]),
    ("service-node.test.mjs", &["relay.mjs"]),
    ("tabs-everyday.test.mjs", &["private-list.html", "private-relay.mjs"]),
    ("ways-servers.test.mjs", &["client.mjs", "servers.mjs"]),
    (WEB_RTC_TEST, &["direct.html", "invite.html", "signal.mjs"]),
];

/// This test needs a server in Rust, which takes long to build.
const CLIENT_TEST: &str = "client.test.mjs";

/// This test needs a network namespace.
const WEB_RTC_TEST: &str = "ways-web-rtc.test.mjs";

pub(crate) fn test() -> Result<()> {
    let browser = find_browser()?;
    let packed = pack_all()?;
    let sources = NEWEST.sources()?;
    let directory = install(&sources, &packed)?;
    add_mixed_tests(&sources, &directory)?;
    let mut tests = tests_of_changed_examples(&sources, &root())?;
    if !has_network_namespaces() && tests.remove(WEB_RTC_TEST) {
        console::note(NO_NAMESPACES);
    }
    let mut node = node_tests(&directory, &packed, &browser);
    if tests.contains(CLIENT_TEST) {
        node.env("RAFTBARE_POLL", workspace::example("poll")?);
    }
    node.args([concurrency(), README_TEST.into()])
        .args(tests)
        .args(MIXED_TESTS.map(|test| format!("mixed/{test}")))
        .env("RAFTBARE_JS", sources.join(JS))
        .env("RAFTBARE_ROOT", &sources)
        .env("RAFTBARE_TOOLS", root().join(JS));
    run(&mut node).with_context(|| format!("a program of version {} fails", NEWEST.version))
}

/// Returns the tests for the released examples that today's tree has changed or removed. `cargo xtask npm` runs the others.
fn tests_of_changed_examples(released: &Path, today: &Path) -> Result<BTreeSet<&'static str>> {
    let mut tests = BTreeSet::new();
    for (test, files) in EXAMPLES {
        // Node.js ignores a test file that does not exist, if it gets other files too.
        read(&released.join(JS).join("test").join(test))?;
        for file in files {
            let read_in = |tree: &Path| read(&tree.join(JS).join("examples").join(file));
            if Some(read_in(released)?) != read_in(today).ok() {
                tests.insert(test);
            }
        }
    }
    Ok(tests)
}

/// Returns a directory with the released tests and today's package, whose README and examples are the released ones.
fn install(sources: &Path, packed: &Path) -> Result<PathBuf> {
    let js = sources.join(JS);
    let directory = emptied(NEWEST.directory().join("npm"))?;
    copy(&js.join("test"), &directory)?;
    read(&directory.join(README_TEST))?;
    // Only today's tree has the development dependencies.
    change(
        &directory.join("tools.mjs"),
        "RAFTBARE_JS",
        "RAFTBARE_TOOLS",
    )?;
    install_packed(packed, &directory)?;
    let installed = directory.join("node_modules/raftbare");
    fs::copy(js.join("README.md"), installed.join("README.md"))?;
    copy(&js.join("examples"), &emptied(installed.join("examples"))?)?;
    Ok(directory)
}

/// Creates the subdirectory `mixed`, with [`MIXED_TESTS`] and the released `Service` and lock that they import.
fn add_mixed_tests(sources: &Path, directory: &Path) -> Result<()> {
    let mixed = directory.join("mixed");
    copy(&root().join(MIXED), &mixed)?;
    for test in MIXED_TESTS {
        read(&mixed.join(test))?;
    }
    for helper in HELPERS {
        fs::copy(
            root().join(JS).join("test").join(helper),
            directory.join(helper),
        )?;
    }
    copy(&sources.join(JS).join("src"), &mixed.join("src"))?;
    let modules = mixed.join("src/wasm");
    // The released module needs its own build of the standard library, so other runs take today's module.
    match env::var_os(LONG) {
        Some(_) => compile_service_of(sources, &NEWEST.directory().join("wasm"), &modules)?,
        None => copy(&directory.join("node_modules/raftbare/dist/wasm"), &modules)?,
    }
    run(program("node")
        .current_dir(&mixed)
        .arg("bundle.mjs")
        .env("RAFTBARE_JS", sources.join(JS))
        .env("RAFTBARE_ROOT", sources)
        .env("RAFTBARE_TOOLS", root().join(JS)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process;

    #[test]
    fn a_changed_example_is_tested_and_a_missing_released_source_is_an_error() {
        let tree = env::temp_dir().join(format!("raftbare-examples-{}", process::id()));
        for part in ["examples", "test"] {
            copy(&root().join(JS).join(part), &tree.join(JS).join(part)).unwrap();
        }
        let tests = |released, today| tests_of_changed_examples(released, today);
        let (root, example) = (root(), tree.join(JS).join("examples/loop.js"));
        assert_eq!(tests(&tree, &root).unwrap(), [].into());

        fs::write(&example, "").unwrap();
        assert_eq!(tests(&tree, &root).unwrap(), ["loops.test.mjs"].into());

        fs::remove_file(example).unwrap();
        assert_eq!(tests(&root, &tree).unwrap(), ["loops.test.mjs"].into());
        let error = tests(&tree, &root).unwrap_err().to_string();
        assert!(error.ends_with("loop.js"), "{error}");
        fs::remove_dir_all(&tree).unwrap();
    }
}
