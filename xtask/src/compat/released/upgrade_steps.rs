//! The changelog's upgrade steps, as edits of the released programs. No other edit is allowed.

use super::{sources::change, versions::NEWEST};
use anyhow::Result;
use std::path::{Path, PathBuf};

/// A file, a text in it, and its replacement. `Replica::restart` needs the kind of start.
const EDITS: [(&str, &str, &str); 10] = [
    (
        "core/examples/counter.rs",
        "load(&database)?)?",
        "load(&database)?, raftbare::replica::Start::First)?",
    ),
    (
        "core/examples/many_groups/group.rs",
        "restart(host, options, stored)",
        "restart(host, options, stored, raftbare::replica::Start::Later)",
    ),
    (
        "core/examples/simulation/counter.rs",
        "restart(id, options, stored)",
        "restart(id, options, stored, if table.is_empty() { raftbare::replica::Start::First } else { raftbare::replica::Start::Later })",
    ),
    (
        "core/examples/state_on_disk/recipe.rs",
        "state: State,\n    ) ->",
        "state: State, start: raftbare::replica::Start) ->",
    ),
    (
        "core/examples/state_on_disk/recipe.rs",
        "restart(id, options, stored)",
        "restart(id, options, stored, start)",
    ),
    (
        "core/examples/state_on_disk/demo.rs",
        "Log::create(log)?, state)",
        "Log::create(log)?, state, raftbare::replica::Start::First)",
    ),
    (
        "core/examples/state_on_disk/demo.rs",
        "Log::open(log)?, State::new(state)?)",
        "Log::open(log)?, State::new(state)?, raftbare::replica::Start::Later)",
    ),
    (
        "docs/tutorials/runtime.md",
        "store::load(&database)?)?",
        "store::load(&database)?, if is_new { raftbare::replica::Start::First } else { raftbare::replica::Start::Later })?",
    ),
    (
        "embedded-example/examples/durable/node.rs",
        "restart(id, OPTIONS, stored)",
        "restart(id, OPTIONS, stored, if start == Start::Bootstrap { raftbare::replica::Start::First } else { raftbare::replica::Start::Later })",
    ),
    // The example `power_cuts` includes this file, and cuts the power of first starts too.
    (
        "embedded-example/tests/host/store/power/cut.rs",
        "Replica::restart(id, options(), stored)",
        "let start = stored.fitting_start();\n    Replica::restart(id, options(), stored, start)",
    ),
];

/// The same for the JavaScript programs, relative to the directory of their tests. `connect` needs the request, and `allow` for
/// a program that checks its connections itself.
const JAVASCRIPT_EDITS: [(&str, &str, &str); 5] = [
    (
        "node_modules/raftbare/examples/private-relay.mjs",
        "relay();",
        "relay({ allow: () => true });",
    ),
    (
        "node_modules/raftbare/examples/servers.mjs",
        "connect(socket)",
        "connect(socket, request)",
    ),
    (
        "frameworks.test.mjs",
        "(socket) => (reachable ? reachable.connect(socket)",
        "(socket, request) => (reachable ? reachable.connect(socket, request)",
    ),
    (
        "tabs-everyday.test.mjs",
        "relay();",
        "relay({ allow: () => true });",
    ),
    (
        "ways-servers.test.mjs",
        "clients(service)",
        "clients(service, { allow: () => true })",
    ),
];

/// Applies the upgrade steps to the released tests and examples in this directory.
pub(super) fn upgrade_javascript(directory: &Path) -> Result<()> {
    for (file, from, to) in JAVASCRIPT_EDITS {
        change(&directory.join(file), from, to)?;
    }
    Ok(())
}

/// Returns the root of a released tree whose programs have had the upgrade steps.
pub(super) fn upgraded_sources() -> Result<PathBuf> {
    let tree = NEWEST.directory().join("upgraded");
    NEWEST.unpack(&tree)?;
    for (file, from, to) in EDITS {
        change(&tree.join(file), from, to)?;
    }
    Ok(tree)
}
