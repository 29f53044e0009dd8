//! The help text of `cargo xtask`, with the commands in groups. `test --help` lists the steps of `test`.

use clap::Command;

/// The groups, and the names of their commands.
pub(crate) const GROUPS: [(&str, &[&str]); 5] = [
    ("Try it", &["visualizer", "firmware"]),
    (
        "Test",
        &[
            "paper",
            "test",
            "proof",
            "tutorials",
            "windows",
            "bundlers",
            "coverage",
            "mutants",
        ],
    ),
    (
        "Search for rare bugs as long as you like",
        &["simulate", "explore", "chaos", "faults", "fuzz"],
    ),
    ("Measure", &["bench", "counts", "failover"]),
    ("Build", &["npm", "site", "release"]),
];

/// Replaces the list of all commands by the groups.
pub(crate) fn grouped(cli: Command) -> Command {
    let style = cli.get_styles().get_header();
    let mut text = String::new();
    for (title, names) in GROUPS {
        text += &format!("{style}{title}:{style:#}\n");
        for command in names.iter().filter_map(|name| cli.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string);
            let (name, about) = (command.get_name(), about.unwrap_or_default());
            text += &format!("  {name:<10}  {about}\n");
        }
        text.push('\n');
    }
    text += "\
`cargo xtask COMMAND --help` shows the options of a command. `cargo xtask test --help` also lists
the steps of the tests, which are commands too.";
    cli.help_template("{about-with-newline}\n{usage-heading} {usage}{after-help}")
        .after_help(text)
}
