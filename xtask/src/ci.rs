//! `cargo xtask test`: installs the missing tools, and runs the fixed lists of [`steps`].

mod prepare;
mod runner;
mod steps;

use crate::util::{
    console::{self, Look, paint},
    process,
};
use anyhow::{Result, bail, ensure};
use clap::{
    Args, Command,
    builder::{PossibleValue, PossibleValuesParser},
};
use runner::{Outcome, Runner};
use std::time::Instant;
use steps::Step;
pub(crate) use steps::find as find_step;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Use four to five times the random inputs in the slowest tests, and add the steps that are marked
    #[arg(long)]
    long: bool,
    /// Run the other steps after one has failed
    #[arg(long)]
    keep_going: bool,
    /// List the steps, without running them
    #[arg(long)]
    list: bool,
    /// Run only this step, and show its output
    #[arg(long, value_name = "STEP", value_parser = names(), hide_possible_values = true)]
    only: Option<String>,
    /// Leave out these steps
    #[arg(long, value_name = "STEP,STEP", value_delimiter = ',', value_parser = names(), hide_possible_values = true)]
    skip: Vec<String>,
    /// Deprecated: leave out the steps that are listed before this one
    #[arg(long, hide = true, value_parser = names(), conflicts_with = "only")]
    from: Option<String>,
    /// Deprecated: every run has all steps
    #[arg(long, hide = true)]
    all: bool,
}

fn names() -> PossibleValuesParser {
    let name = |step: &Step| PossibleValue::new(step.name).aliases(step.aliases());
    PossibleValuesParser::new(steps::all().map(name))
}

/// Adds a subcommand for each step. A step with options has its subcommand already.
pub(crate) fn add_steps(cli: Command) -> Command {
    steps::all().fold(cli, |cli, step| match cli.find_subcommand(step.name) {
        Some(_) => cli.mut_subcommand(step.name, |command| command.aliases(step.aliases())),
        None => {
            let about = format!("A step of `cargo xtask test`: {}", step.what);
            cli.subcommand(Command::new(step.name).about(about).aliases(step.aliases()))
        }
    })
}

/// The end of the help text.
pub(crate) fn help() -> String {
    let list = list(steps::all());
    format!("The steps. `cargo xtask STEP` runs one alone:\n\n{list}")
}

/// If `name` is a deprecated name, says which larger step it now stands for.
pub(crate) fn explain_alias(name: &str) {
    if let Some(step) = find_step(name).filter(|step| step.name != name) {
        let Step {
            name: whole, what, ..
        } = step;
        console::note(&format!(
            "`{name}` now stands for the whole step `{whole}`: {what}"
        ));
    }
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let named = options.only.iter().chain(&options.skip);
    named.for_each(|name| explain_alias(name));
    let chosen = options.chosen();
    ensure!(!chosen.is_empty(), "these options leave no step to run");
    if options.list {
        print!("{}", list(chosen));
        return Ok(());
    }
    let start = Instant::now();
    prepare::prepare(&chosen)?;
    if let (Some(_), [step]) = (&options.only, &chosen[..]) {
        return process::run(&mut runner::command(step, options.long)?);
    }
    let directory = tempfile::tempdir()?;
    let runner = Runner {
        directory: directory.path(),
        chosen: &chosen,
        keeps_going: options.keep_going,
        is_long: options.long,
    };
    let outcomes = runner.run()?;
    eprintln!("\n{}", paint(Look::Bold, "=== summary"));
    outcomes.iter().for_each(|it| eprintln!("{}", it.line()));
    let seconds = start.elapsed().as_secs();
    eprintln!("total: {} min {} s", seconds / 60, seconds % 60);
    options.judge(&outcomes)
}

impl Options {
    fn chosen(&self) -> Vec<&'static Step> {
        let is =
            |step: &Step, name: &String| find_step(name).is_some_and(|it| it.name == step.name);
        steps::all()
            .skip_while(|step| self.from.as_ref().is_some_and(|name| !is(step, name)))
            .filter(|step| match &self.only {
                Some(name) => is(step, name),
                None => self.long || !step.is_long_only,
            })
            .filter(|step| !self.skip.iter().any(|name| is(step, name)))
            .collect()
    }

    /// Fails if a step has failed. The error has the commands with which to go on.
    fn judge(&self, outcomes: &[Outcome]) -> Result<()> {
        let names = |is_success| {
            let outcomes = outcomes
                .iter()
                .filter(move |it| it.is_success == is_success);
            outcomes.map(|it| it.step.name)
        };
        let failed: Vec<_> = names(false).collect();
        if failed.is_empty() {
            return Ok(());
        }
        let test = format!("cargo xtask test{}", if self.long { " --long" } else { "" });
        let mut text = format!("step {} failed", failed.join(" and "));
        for name in failed {
            text += &format!("\n  this step alone:  {test} --only {name}");
        }
        let skipped = self.skip.iter().map(String::as_str);
        let done: Vec<_> = names(true).collect();
        let done: Vec<_> = skipped.chain(done).collect();
        if !done.is_empty() {
            text += &format!("\n  all that is left: {test} --skip {}", done.join(","));
        }
        bail!(text)
    }
}

fn list(steps: impl IntoIterator<Item = &'static Step>) -> String {
    let row = |step: &Step| {
        let mark = if step.is_long_only { " (--long)" } else { "" };
        format!("{:<15}  {}{mark}\n", step.name, step.what)
    };
    steps.into_iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::FromArgMatches;
    use std::time::Duration;

    fn options(line: &str) -> Options {
        let command = Options::augment_args(Command::new("test").no_binary_name(true));
        Options::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap()
    }

    fn chosen(line: &str) -> Vec<&'static str> {
        options(line).chosen().iter().map(|it| it.name).collect()
    }

    #[test]
    fn steps_are_chosen_by_name() {
        let all: Vec<_> = steps::all().map(|step| step.name).collect();
        assert_eq!(chosen("--long"), all);
        assert_eq!(chosen("--all"), chosen(""));
        assert!(!chosen("").contains(&"bench-lint"));
        assert_eq!(chosen("--only bench-lint"), ["bench-lint"]);
        assert_eq!(chosen("--only host"), ["rust"]);
        assert_eq!(
            chosen("--long --from released-boards"),
            ["released-boards", "deploy", "incidents", "operator"]
        );
        assert_eq!(chosen("--long --skip docs,kv").len(), all.len() - 2);
    }

    #[test]
    fn a_choice_without_steps_is_an_error() {
        let error = run(&options("--list --only fmt --skip fmt")).unwrap_err();
        assert!(error.to_string().contains("no step"), "{error}");
    }

    #[test]
    fn a_failure_names_the_commands_with_which_to_go_on() {
        let outcome = |name, is_success| Outcome {
            step: find_step(name).unwrap(),
            time: Duration::ZERO,
            is_success,
        };
        let options = options("--long --skip npm");
        let outcomes = [outcome("fmt", true), outcome("rust", false)];
        assert!(options.judge(&outcomes[..1]).is_ok());
        assert_eq!(
            options.judge(&outcomes).unwrap_err().to_string(),
            "step rust failed\n  this step alone:  cargo xtask test --long --only rust\n  \
             all that is left: cargo xtask test --long --skip npm,fmt"
        );
    }
}
