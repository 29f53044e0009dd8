//! `cargo xtask test`: all steps, side by side. A step whose files have not changed since it last succeeded is skipped.

use crate::{
    lanes::{self, Manner},
    prepare::prepare,
    say::{self, Look, paint},
    schedule::End,
    stamps::Stamps,
    steps::{STEPS, Step},
};
use anyhow::{Result, bail};
use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser},
};
use std::time::{Duration, Instant};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Also run the steps whose files have not changed
    #[arg(long)]
    all: bool,
    /// Run all steps, with four to five times the random inputs in the slowest tests
    #[arg(long, conflicts_with = "only")]
    long: bool,
    /// Run the other steps after one has failed
    #[arg(long)]
    keep_going: bool,
    /// List the steps, without running them
    #[arg(long)]
    list: bool,
    /// Start at this step
    #[arg(long, value_name = "STEP", value_parser = names(), hide_possible_values = true, conflicts_with = "only")]
    from: Option<String>,
    /// Run only this step
    #[arg(long, value_name = "STEP", value_parser = names(), hide_possible_values = true)]
    only: Option<String>,
    /// Leave out these steps
    #[arg(long, value_name = "STEP,STEP", value_delimiter = ',', value_parser = names(), hide_possible_values = true)]
    skip: Vec<String>,
}

fn names() -> PossibleValuesParser {
    let name = |step: &Step| PossibleValue::new(step.name).aliases(step.earlier_name());
    PossibleValuesParser::new(STEPS.iter().map(name))
}

pub(crate) fn run(options: &Options) -> Result<()> {
    let chosen = options.chosen();
    if options.list {
        print!("{}", list(&chosen));
        return Ok(());
    }
    if let (Some(_), [step]) = (&options.only, &chosen[..]) {
        return (step.run)();
    }
    let start = Instant::now();
    prepare(&chosen)?;
    let stamps = Stamps::read()?;
    let (waiting, unchanged): (Vec<_>, Vec<_>) = chosen
        .into_iter()
        .partition(|step| options.all || options.long || stamps.is_changed(step));
    if !unchanged.is_empty() {
        let names: Vec<_> = unchanged.iter().map(|step| step.name).collect();
        say::note(&format!(
            "nothing has changed for {}; `--all` runs them, too",
            names.join(", ")
        ));
    }
    let manner = Manner {
        keeps_going: options.keep_going,
        is_long: options.long,
    };
    let ends = lanes::run(&waiting, manner, |step, is_success| {
        stamps.note(step, is_success)
    })?;
    eprint!("{}", summary(&ends, unchanged.len(), start.elapsed()));
    let failed = ends.iter().filter(|end| !end.is_success);
    let failed: Vec<_> = failed.map(|end| end.step.name).collect();
    if !failed.is_empty() {
        bail!("{}", failure(&failed));
    }
    Ok(())
}

impl Options {
    fn chosen(&self) -> Vec<&'static Step> {
        let is = |step: &Step, name: &str| step.name == name || step.earlier_name() == Some(name);
        let from = self.from.as_deref();
        let from = from.and_then(|name| STEPS.iter().position(|step| is(step, name)));
        let steps = STEPS.iter().skip(from.unwrap_or_default());
        steps
            .filter(|step| self.only.as_deref().is_none_or(|name| is(step, name)))
            .filter(|step| self.long || self.only.is_some() || (step.is_due)())
            .filter(|step| !self.skip.iter().any(|name| is(step, name)))
            .collect()
    }
}

/// The end of the help: all steps.
pub(crate) fn steps() -> String {
    let list = list(&STEPS.iter().collect::<Vec<_>>());
    format!("The steps. `cargo xtask STEP` runs one alone:\n\n{list}")
}

fn list(steps: &[&Step]) -> String {
    let row = |step: &&Step| format!("{:<15}  {}\n", step.name, step.what);
    steps.iter().map(row).collect()
}

fn failure(names: &[&str]) -> String {
    let mut text = format!("step {} failed", names.join(" and "));
    for name in names {
        text += &format!("\n  this step alone:  cargo xtask {name}");
    }
    text + "\n  all that is left: cargo xtask test"
}

fn summary(ends: &[End<'_>], unchanged: usize, all: Duration) -> String {
    let mut text = format!("\n{}\n", paint(Look::Bold, "=== summary"));
    for End {
        step,
        time,
        is_success,
    } in ends
    {
        let result = match is_success {
            true => paint(Look::Good, "ok"),
            false => paint(Look::Bad, "failed"),
        };
        let (name, seconds) = (step.name, time.as_secs());
        text += &format!("{name:<15} {seconds:>5} s  {result}\n");
    }
    if unchanged > 0 {
        text += &format!("{unchanged} unchanged\n");
    }
    let seconds = all.as_secs();
    text + &format!(
        "all together  {:>2} min {:>2} s\n",
        seconds / 60,
        seconds % 60
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(from: Option<&str>, only: Option<&str>, skip: &[&str]) -> Vec<&'static str> {
        let options = Options {
            all: false,
            long: false,
            keep_going: false,
            list: false,
            from: from.map(str::to_owned),
            only: only.map(str::to_owned),
            skip: skip.iter().map(|&name| name.to_owned()).collect(),
        };
        options.chosen().iter().map(|step| step.name).collect()
    }

    #[test]
    fn steps_are_chosen_by_name() {
        let usual = STEPS.iter().filter(|step| (step.is_due)());
        let all: Vec<_> = usual.map(|step| step.name).collect();
        assert_eq!(chosen(None, Some("bench-lint"), &[]), ["bench-lint"]);
        assert_eq!(chosen(None, None, &[]), all);
        assert_eq!(chosen(None, Some("docs"), &[]), ["docs"]);
        assert_eq!(chosen(None, Some("host"), &[]), ["rust"]);
        assert_eq!(chosen(Some(all[all.len() - 1]), None, &[]).len(), 1);
        assert_eq!(chosen(None, None, &["docs", "host"]).len(), all.len() - 2);
    }

    #[test]
    fn summary_names_what_failed_and_the_whole_time() {
        let end = |step, seconds, is_success| End {
            step,
            time: Duration::from_secs(seconds),
            is_success,
        };
        let ends = [end(&STEPS[0], 2, true), end(&STEPS[1], 61, false)];
        let text = summary(&ends, 3, Duration::from_secs(62));
        assert!(text.contains("fmt                 2 s  ok\n"), "{text}");
        assert!(text.contains(" 61 s  failed\n3 unchanged\n"), "{text}");
        assert!(text.ends_with("all together   1 min  2 s\n"), "{text}");
    }
}
