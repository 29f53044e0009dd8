//! Generates the manual's reference of problems from the table, and tests that the page is current.

use std::collections::BTreeMap;
use std::path::Path;
use std::{env, fs};

use super::{Kind, ROWS, Row, Source, Target};
use crate::{Action, Remedy};

const PAGE: &str = "../../docs/reference/problems.md";
/// With this variable, the test writes the page.
const UPDATE: &str = "RAFTBARE_UPDATE_PAGE";
const COMMAND: &str = "RAFTBARE_UPDATE_PAGE=1 cargo test --lib problem_table::page";

const INTRODUCTION: &str = "\
# Problems

Look up the `kind` of a problem here. You find that label in a server's `/status`, in the metric `raftbare_problems_by_kind`, and in
the JSON of `raftbare-ctl`. Labels never change, so alerts and scripts can rely on them. The wording can change.

Each entry has the messages of one kind, and remedies that are safe whatever data the other nodes have. \"This node\" is the node that
reports the problem, and `N` is the node ID in the message. **If a message has no remedy here, keep all data directories, and run
[the doctor](../guides/administration.md#the-doctor) at a running node,** because the right step depends on the other nodes:

```sh
raftbare-ctl doctor --data-dir DIR
```

A start or a restart causes problems such as [`no_leader`](#no_leader) and [`member_silent`](#member_silent), which end by themselves.
The times in the messages hold for the [default settings](settings.md).

A *step of SCHEMA* is a migration of a [SQLite database](../guides/sqlite.md), and a *rehearsal* is a trial run of new steps. A node
*holds* an upgrade when it keeps the cluster from finalizing the new version. The [glossary](glossary.md) explains other terms.
";

fn page() -> String {
    let mut kinds: BTreeMap<&str, Vec<&Row>> = BTreeMap::new();
    for row in ROWS {
        kinds.entry(row.kind.label()).or_default().push(row);
    }
    let mut page =
        format!("<!-- Generated from the table of problems: {COMMAND} -->\n\n{INTRODUCTION}");
    for (label, rows) in kinds {
        page += &format!("\n## `{label}`\n\n{}", entry(&rows));
    }
    page
}

/// Describes the rows of one kind. A remedy that they share appears once. The introduction has the advice to run the doctor.
fn entry(rows: &[&Row]) -> String {
    let is_other = rows[0].kind == Kind::Other;
    let is_of_tool = !is_other && rows.iter().all(|row| matches!(row.source, Source::Named));
    let has_remedy = |row: &Row| row.advice.action != Action::RunDoctor;
    let first_remedy = remedy(rows[0]);
    let is_shared = rows.iter().all(|row| remedy(row) == first_remedy);
    let bullet = if rows.len() > 1 { "- " } else { "" };
    let mut text = String::new();
    for row in rows {
        text += &format!("{bullet}{}.\n", fact(row));
        if !is_shared && has_remedy(row) {
            text += &format!("  **Remedy:** {}.\n", remedy(row));
        }
    }
    if is_of_tool {
        text += "\nOnly the doctor reports this kind, so it appears in no metric.\n";
    } else if is_shared && has_remedy(rows[0]) {
        text += &format!("\n**Remedy:** {first_remedy}.\n");
    }
    text
}

/// Returns the fact as a sentence, with its details as placeholders.
fn fact(row: &Row) -> String {
    let mut fact = match row.source {
        _ if row.kind == Kind::Other => {
            "a problem that the application defines, or a kind of a newer release. The message describes it".to_owned()
        }
        Source::Trouble(_) | Source::Detailed => format!("node {{node}} {}", row.fact),
        Source::Problem(_) | Source::Named => row.fact.to_owned(),
    };
    fact[..1].make_ascii_uppercase();
    // Every second part is the name of a detail.
    let parts = fact.split(['{', '}']).enumerate();
    let parts = parts.map(|(position, part)| match part {
        _ if position % 2 == 0 => part.to_owned(),
        "node" => "`N`".to_owned(),
        "to" | "other" => "`M`".to_owned(),
        name => format!("`{}`", name.to_uppercase()),
    });
    parts.collect()
}

/// Returns the remedy in the words of a status.
fn remedy(row: &Row) -> String {
    // A remedy takes only numbers, so these two stand for the placeholders.
    let (node, receiver) = (1_000_001, 1_000_002);
    let remedy = Remedy {
        action: row.advice.action,
        node: match row.advice.target {
            Target::Reporter => None,
            Target::Node => Some(node),
            Target::Receiver => Some(receiver),
        },
    };
    let mut text = remedy.after("").trim_start_matches(". ").to_owned();
    if let Action::InstallVersion { version } = remedy.action {
        text = text.replace(&format!("version {version}"), "the cluster's new version");
    }
    text.replace(&format!("node {node}"), "node `N`")
        .replace(&format!("node {receiver}"), "node `M`")
        .replace(&node.to_string(), "N")
}

#[test]
fn the_reference_of_problems_is_current() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(PAGE);
    if env::var_os(UPDATE).is_some() {
        fs::write(&file, page()).unwrap();
    }
    assert!(
        fs::read_to_string(&file).is_ok_and(|text| text == page()),
        "docs/reference/problems.md differs from the table of problems. To regenerate it, run: {COMMAND}"
    );
}
