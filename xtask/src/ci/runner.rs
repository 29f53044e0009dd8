//! Runs the steps. Each step is a child process whose output goes to a log file, so that two steps can run at once.

use super::steps::{BACKGROUND, CROSS, HOST, REAL_TIME, Step};
use crate::util::{
    built_page,
    console::{self, Look, paint},
    long::LONG,
    process::target_dir,
};
use anyhow::{Context, Result};
use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// The interval at which the last line of a running step is shown.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);
/// The number of lines that are shown from the log of a failed step.
const SHOWN_LINES: usize = 400;
const SHOWN_PANICS: usize = 4;
const PANIC_LINES: usize = 25;

#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) step: &'static Step,
    pub(super) time: Duration,
    pub(super) is_success: bool,
}

impl Outcome {
    pub(super) fn line(&self) -> String {
        let result = match self.is_success {
            true => paint(Look::Good, "ok"),
            false => paint(Look::Bad, "failed"),
        };
        let (name, seconds) = (self.step.name, self.time.as_secs());
        format!("{name:<15} {seconds:>5} s  {result}")
    }
}

#[derive(Debug)]
pub(super) struct Runner<'a> {
    /// The steps to run. The lists give their order.
    pub(super) chosen: &'a [&'static Step],
    /// Whether further steps start after a failure.
    pub(super) keeps_going: bool,
    pub(super) mode: Mode,
}

/// The options that steps and their tests read from the environment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Mode {
    pub(super) is_long: bool,
    /// Whether a test that cannot run on this machine fails.
    pub(super) is_strict: bool,
}

type Outcomes = Mutex<Vec<Outcome>>;

impl Runner<'_> {
    /// Returns the outcome of each step that has run.
    pub(super) fn run(&self) -> Result<Vec<Outcome>> {
        fs::create_dir_all(logs())?;
        let outcomes = Outcomes::default();
        thread::scope(|scope| {
            let host = scope.spawn(|| self.run_list(HOST, &outcomes));
            self.run_list(CROSS, &outcomes)?;
            let background = scope.spawn(|| self.run_list(BACKGROUND, &outcomes));
            host.join().expect("the runner does not panic")?;
            self.run_list(REAL_TIME, &outcomes)?;
            background.join().expect("the runner does not panic")
        })?;
        Ok(lock(&outcomes).drain(..).collect())
    }

    fn run_list(&self, list: &'static [Step], outcomes: &Outcomes) -> Result<()> {
        let is_chosen = |step: &&Step| self.chosen.iter().any(|it| it.name == step.name);
        for step in list.iter().filter(is_chosen) {
            if !self.keeps_going && lock(outcomes).iter().any(|it| !it.is_success) {
                break;
            }
            let passed: Vec<_> = lock(outcomes)
                .iter()
                .filter_map(|outcome| outcome.is_success.then_some(outcome.step))
                .collect();
            let outcome = self.run_step(step, &passed)?;
            let mut outcomes = lock(outcomes);
            let (done, count) = (outcomes.len() + 1, self.chosen.len());
            eprintln!("{done:>2} of {count}  {}", outcome.line());
            outcomes.push(outcome);
        }
        Ok(())
    }

    fn run_step(&self, step: &'static Step, passed: &[&Step]) -> Result<Outcome> {
        let log = logs().join(step.name).with_extension("log");
        let file = File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        let mut command = command(step, passed, self.mode)?;
        command.stdout(file.try_clone()?).stderr(file);
        let mut child = command.spawn().context("cannot start xtask again")?;
        let (start, mut shown) = (Instant::now(), Instant::now());
        show_progress(step, step.what);
        while child.try_wait()?.is_none() {
            thread::sleep(Duration::from_millis(100));
            if shown.elapsed() > PROGRESS_INTERVAL {
                show_progress(step, &last_lines(&log, 1)?);
                shown = Instant::now();
            }
        }
        let is_success = child.wait()?.success();
        if !is_success {
            eprintln!("{}", last_lines(&log, SHOWN_LINES)?);
            eprint!("{}", panics(&String::from_utf8_lossy(&fs::read(&log)?)));
            console::note(&format!("the whole output is in {}", log.display()));
        }
        Ok(Outcome {
            step,
            time: start.elapsed(),
            is_success,
        })
    }
}

/// The command `cargo xtask STEP`, in a run in which the steps `passed` have succeeded.
pub(super) fn command(step: &Step, passed: &[&Step], mode: Mode) -> Result<Command> {
    let xtask = env::current_exe()?;
    let mut command = Command::new(&xtask);
    if step.has_low_priority && cfg!(unix) {
        command = Command::new("nice");
        command.args(["-n", "19"]).arg(xtask);
    }
    command.arg(step.name).stdin(Stdio::null());
    command.envs(mode.is_long.then_some((LONG, "1")));
    command.envs(mode.is_strict.then_some(("XTASK_STRICT", "1")));
    if passed.iter().any(|step| step.name == built_page::STEP) {
        built_page::announce(&mut command);
    }
    Ok(command)
}

/// The directory with the log of each step.
pub(super) fn logs() -> PathBuf {
    target_dir().join("test")
}

fn lock(outcomes: &Outcomes) -> MutexGuard<'_, Vec<Outcome>> {
    outcomes.lock().unwrap_or_else(PoisonError::into_inner)
}

fn last_lines(log: &Path, count: usize) -> Result<String> {
    let bytes = fs::read(log)?;
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<_> = text.trim_end().lines().collect();
    Ok(lines[lines.len().saturating_sub(count)..].join("\n"))
}

/// Returns the beginning of each panic in a log. The tests after a failed one push its output out of the last lines.
fn panics(log: &str) -> String {
    // Panics before the first report of failures are those that passing tests expect.
    let lines: Vec<_> = log
        .lines()
        .skip_while(|line| *line != "failures:")
        .collect();
    let starts = (0..lines.len()).filter(|&at| lines[at].contains(" panicked at "));
    let shown = starts.flat_map(|at| lines[at..].iter().take(PANIC_LINES));
    let shown = shown.take(SHOWN_PANICS * PANIC_LINES);
    shown.flat_map(|line| [line, "\n"]).collect()
}

fn show_progress(step: &Step, text: &str) {
    let text: String = text.trim().chars().take(100).collect();
    let line = paint(Look::Dim, &format!("{}: {text}", step.name));
    eprintln!("          {line}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_panic_of_a_failed_test_is_found_before_many_later_lines() {
        let failure = "thread 'b' panicked at b.rs:2:\nthe reason\n";
        let later = "ok\n".repeat(1_000);
        let log = format!("thread 'a' panicked at a.rs:1:\nfailures:\n{failure}{later}");
        assert!(panics(&log).starts_with(failure));
        assert_eq!(panics(&log).lines().count(), PANIC_LINES);
    }
}
