//! The released JavaScript programs, on today's packed npm file. The tests of their release run them.

use super::{
    sources::{change, emptied, read},
    versions::{Release, selected},
};
use crate::{
    npm::{copy, find_browser, install_packed, node_tests, pack_all},
    setup::javascript::{NO_NAMESPACES, has_network_namespaces},
    util::{
        console,
        process::{root, run},
        workspace,
    },
};
use anyhow::{Context, Result};
use std::{
    collections::{BTreeSet, HashSet},
    fs,
    path::{Path, PathBuf},
};

const JS: &str = "wasm/js";

/// This test runs the short examples, such as `conversion.mjs`, and checks that each program of the pages is part of an example.
const README_TEST: &str = "readme.test.mjs";

/// The tests in `tests/released/javascript` that run released code beside today's, and the source that a release must have.
const MIXED_TESTS: [(&str, &str); 2] = [
    ("lock.test.mjs", "src/service/lock.ts"),
    ("tabs.test.mjs", "src/service/tabs/tab.ts"),
];

/// A test of versions 0.1.2 to 0.1.4 that runs no example, and compares an error that was reworded.
const PID_LOCK_TEST: &str = "one process at a time";

/// Tests of versions 0.1.5 and 0.1.6 that expect a hot reload to change saved data: the file, the beginning of the name, and
/// the changed data.
#[rustfmt::skip]
const REPLAYS: [(&str, &str, &str); 2] = [
    ("frameworks.test.mjs", "edits of a component", "A1: ME"),
    ("tabs-everyday.test.mjs", "after Vite's hot reload", "\"new a\""),
];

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

/// A released check of the files that Vite makes of a program.
const FILES_OF_VITE: &str =
    "assert.ok(modules.some((name) => name.startsWith(\"raftbare_bg\")), `${modules}`);";

/// Errors that a released test compares word by word, and their new wording.
const TEXTS: [(&str, &str); 2] = [
    (
        "there are bytes behind the value",
        "trailing bytes after the value",
    ),
    (
        "a number or list is not in its one form",
        "non-canonical encoding of a number or list",
    ),
];

/// An error that the released test of WebRTC compares word by word, and its new wording.
const NO_INVITATION: (&str, &str) = (
    "this text is no invitation",
    "this text is not a valid invitation",
);

/// Long tests of version 0.1.0 that today's suite also has: the file, and the beginning of the name.
const LONG: [(&str, &str); 3] = [
    ("errors.test.mjs", "what is too large"),
    ("simulator.test.mjs", "10^7 steps"),
    ("simulator.test.mjs", "mistakes that are made on purpose"),
];

pub(crate) fn test() -> Result<()> {
    let browser = find_browser()?;
    let packed = pack_all()?;
    // `cargo xtask npm` runs today's examples.
    let mut seen = HashSet::new();
    tests_of_new_examples(&root(), &mut seen);
    for &release in selected().iter().rev() {
        let sources = release.sources()?;
        let directory = install(release, &packed)?;
        let mut node = node_tests(&directory, &packed, &browser);
        if sources.join(JS).join("examples").exists() {
            node.arg(README_TEST);
            let mut tests = tests_of_new_examples(&sources, &mut seen);
            if !has_network_namespaces() && tests.remove(WEB_RTC_TEST) {
                console::note(NO_NAMESPACES);
            }
            if tests.contains(CLIENT_TEST) {
                node.env("RAFTBARE_POLL", workspace::example("poll")?);
            }
            node.args(tests);
        } else {
            adapt_first_tests(&directory)?;
        }
        for (test, source) in MIXED_TESTS {
            if sources.join(JS).join(source).exists() {
                let original = root().join("tests/released/javascript").join(test);
                let name = format!("released-{test}");
                fs::copy(original, directory.join(&name))?;
                node.arg(name);
            }
        }
        node.env("RAFTBARE_JS", sources.join(JS))
            .env("RAFTBARE_ROOT", &sources)
            .env("RAFTBARE_TOOLS", root().join(JS));
        run(&mut node)
            .with_context(|| format!("a program of version {} fails", release.version))?;
    }
    Ok(())
}

/// Adds the examples of a tree to `seen`. Returns the tests for the examples that were not in it.
fn tests_of_new_examples(tree: &Path, seen: &mut HashSet<Vec<Vec<u8>>>) -> BTreeSet<&'static str> {
    let read = |name: &&str| fs::read(tree.join(JS).join("examples").join(name)).ok();
    let if_new = |(test, files): (_, &[&str])| {
        let contents = files.iter().map(read).collect::<Option<_>>()?;
        seen.insert(contents).then_some(test)
    };
    EXAMPLES.into_iter().filter_map(if_new).collect()
}

/// Returns a directory with the released tests and today's package, whose pages and examples are the released ones.
fn install(release: Release, packed: &Path) -> Result<PathBuf> {
    let js = release.sources()?.join(JS);
    let directory = emptied(release.directory().join("npm"))?;
    copy(&js.join("test"), &directory)?;
    // Only today's tree has the development dependencies.
    change(
        &directory.join("tools.mjs"),
        "RAFTBARE_JS",
        "RAFTBARE_TOOLS",
    )?;
    let service = directory.join("service-node.test.mjs");
    if service.exists() && read(&service)?.contains(PID_LOCK_TEST) {
        remove_test(&service, PID_LOCK_TEST)?;
    }
    for (file, name, changed) in REPLAYS {
        let file = directory.join(file);
        if file.exists() && read(&file)?.contains(changed) {
            remove_test(&file, name)?;
        }
    }
    let web_rtc = directory.join("ways-namespace.mjs");
    let (old, new) = NO_INVITATION;
    if web_rtc.exists() && read(&web_rtc)?.contains(old) {
        change(&web_rtc, old, new)?;
    }
    install_packed(packed, &directory)?;
    let installed = directory.join("node_modules/raftbare");
    fs::copy(js.join("README.md"), installed.join("README.md"))?;
    if js.join("examples").exists() {
        // Versions up to 0.1.4 pack their guides. Later tests read the manual below `RAFTBARE_ROOT`.
        for page in ["MEMBERS.md", "NETWORK.md", "STORAGE.md"] {
            if js.join(page).exists() {
                fs::copy(js.join(page), installed.join(page))?;
            }
        }
        copy(&js.join("examples"), &emptied(installed.join("examples"))?)?;
    }
    Ok(directory)
}

/// Version 0.1.0 has no examples, so its test suite runs. This removes long tests, and checks of details that can change.
fn adapt_first_tests(tests: &Path) -> Result<()> {
    // It looks at the files in the package, and at their sizes.
    fs::remove_file(tests.join("package.test.mjs"))?;
    change(&tests.join("browser.test.mjs"), FILES_OF_VITE, "")?;
    for (old, new) in TEXTS {
        change(&tests.join("codec.test.mjs"), old, new)?;
    }
    for (file, name) in LONG {
        remove_test(&tests.join(file), name)?;
    }
    Ok(())
}

fn remove_test(file: &Path, name: &str) -> Result<()> {
    let rest = without_test(&read(file)?, name).with_context(|| format!("no test `{name}`"))?;
    fs::write(file, rest).context("cannot write the changed file")
}

fn without_test(text: &str, name: &str) -> Option<String> {
    let (before, test) = text.split_once(&format!("test(\"{name}"))?;
    let (before, indent) = before.rsplit_once('\n')?;
    let (_, after) = test.split_once(&format!("\n{indent}}});"))?;
    Some([before, after].concat())
}

#[cfg(test)]
mod tests {
    use super::without_test;

    #[test]
    fn only_the_named_test_is_removed() {
        let text = "a\n  test(\"b c\", () => {\n    });\n  });\n  d\n});\n";
        assert_eq!(without_test(text, "b").unwrap(), "a\n  d\n});\n");
        assert_eq!(without_test(text, "d"), None);
    }
}
