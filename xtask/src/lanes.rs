//! Runs steps side by side: while one waits for sockets, browsers and emulators, three others compute with a lower priority.
//!
//! Each step is a process of its own, whose output goes to a file. It is shown if the step fails.

use crate::{
    deadline,
    long::LONG,
    once::TOGETHER,
    process::{nice, target_dir},
    say::{self, Look, paint},
    steps::{Priority, Step},
};
use anyhow::{Context, Result, anyhow};
use std::{
    env,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Condvar, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// Steps that run at the same time. One lane is kept for the live steps.
const LANES: usize = 4;
/// The folder for the files of one run.
const RUN: &str = "run";
/// How often the running steps are shown.
const PROGRESS: Duration = Duration::from_secs(30);
/// Minutes after which a live step is taken to hang. The others get twice as long, because they wait for a free core. Long
/// runs have no limit.
const LIMIT_MINUTES: u64 = 30;
/// Lines of output that are shown of a failed step.
const SHOWN: usize = 400;

/// How the steps run.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Manner {
    /// Whether steps start after a failure.
    pub(crate) keeps_going: bool,
    /// Whether tests with random inputs take their full number.
    pub(crate) is_long: bool,
}

/// How a step has ended.
#[derive(Debug)]
pub(crate) struct End<'a> {
    pub(crate) step: &'a Step,
    pub(crate) time: Duration,
    pub(crate) is_success: bool,
}

#[derive(Debug)]
struct State<'a> {
    waiting: Vec<&'a Step>,
    running: Vec<&'a Step>,
    ends: Vec<End<'a>>,
    keeps_going: bool,
}

impl<'a> State<'a> {
    /// Takes the first step that can start now.
    fn next(&mut self) -> Option<&'a Step> {
        let place = self.waiting.iter().position(|step| self.can_start(step))?;
        let step = self.waiting.remove(place);
        self.running.push(step);
        Some(step)
    }

    fn can_start(&self, step: &Step) -> bool {
        let mut unfinished = self.waiting.iter().chain(&self.running);
        let is_ready = !unfinished.any(|other| step.after.contains(&other.name));
        let alike = self
            .running
            .iter()
            .filter(|other| other.is_live == step.is_live);
        let is_alone = |other: &&Step| other.priority == Priority::Full && !other.is_live;
        let is_ready = is_ready && !self.running.iter().any(is_alone);
        is_ready && alike.count() < if step.is_live { 1 } else { LANES - 1 }
    }

    fn is_over(&self) -> bool {
        self.waiting.is_empty()
            || (!self.keeps_going && self.ends.iter().any(|end| !end.is_success))
    }

    fn end(&mut self, end: End<'a>) {
        self.running.retain(|step| step.name != end.step.name);
        self.ends.push(end);
    }
}

/// Runs the steps up to the first failure, or all of them. Calls `ended` with the result of each.
pub(crate) fn run<'a>(
    steps: &[&'a Step],
    Manner {
        keeps_going,
        is_long,
    }: Manner,
    ended: impl Fn(&Step, bool) -> Result<()> + Sync,
) -> Result<Vec<End<'a>>> {
    let folder = target_dir().join("test");
    begin_run(&folder)?;
    let state = Mutex::new(State {
        waiting: steps.to_vec(),
        running: Vec::new(),
        ends: Vec::new(),
        keeps_going,
    });
    let (changed, count) = (Condvar::new(), steps.len());
    let work = || -> Result<()> {
        let mut now = lock(&state);
        while !now.is_over() {
            let Some(step) = now.next() else {
                now = changed.wait(now).unwrap_or_else(PoisonError::into_inner);
                continue;
            };
            drop(now);
            let start = Instant::now();
            let result = run_step(step, &folder, is_long);
            let is_success = *result.as_ref().unwrap_or(&false);
            now = lock(&state);
            now.end(End {
                step,
                time: start.elapsed(),
                is_success,
            });
            show_end(&now, count);
            changed.notify_all();
            result?;
            ended(step, is_success)?;
        }
        Ok(())
    };
    thread::scope(|scope| {
        let lanes: Vec<_> = (0..LANES).map(|_| scope.spawn(work)).collect();
        let mut shown = Instant::now();
        while !lanes.iter().all(thread::ScopedJoinHandle::is_finished) {
            thread::sleep(Duration::from_millis(200));
            if shown.elapsed() > PROGRESS {
                show_running(&lock(&state).running, &folder);
                shown = Instant::now();
            }
        }
        let mut results = lanes.into_iter().map(thread::ScopedJoinHandle::join);
        results.try_for_each(|result| result.map_err(|_| anyhow!("a thread has panicked"))?)
    })?;
    Ok(state
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner)
        .ends)
}

fn lock<'a, 'b>(state: &'a Mutex<State<'b>>) -> MutexGuard<'a, State<'b>> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Forgets the last run, and copies this program: the build of the workspace replaces its file.
fn begin_run(folder: &Path) -> Result<()> {
    let run = folder.join(RUN);
    if run.exists() {
        fs::remove_dir_all(&run)?;
    }
    fs::create_dir_all(&run)?;
    fs::copy(env::current_exe()?, own_copy(folder))?;
    Ok(())
}

fn own_copy(folder: &Path) -> PathBuf {
    folder
        .join(RUN)
        .join("xtask")
        .with_extension(env::consts::EXE_EXTENSION)
}

/// Runs `cargo xtask STEP`; returns whether it has succeeded.
fn run_step(step: &Step, folder: &Path, is_long: bool) -> Result<bool> {
    let path = log(step, folder);
    let output = File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    let errors = output.try_clone()?;
    let mut command = nice(&own_copy(folder), step.priority as u8);
    command.arg(step.name).env(TOGETHER, folder.join(RUN));
    command.envs(is_long.then_some((LONG, "1")));
    let mut child = command
        .stdin(Stdio::null())
        .stdout(output)
        .stderr(errors)
        .spawn()
        .with_context(|| format!("cannot start step {}", step.name))?;
    let minutes = LIMIT_MINUTES * if step.is_live { 1 } else { 2 };
    let limit = (!is_long).then_some(Duration::from_secs(60 * minutes));
    let status = deadline::wait(&mut child, limit)?;
    let is_success = status.is_some_and(|status| status.success());
    if !is_success {
        let text = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        let skipped = text.lines().count().saturating_sub(SHOWN);
        for line in text.lines().skip(skipped) {
            eprintln!("{line}");
        }
        if status.is_none() {
            let name = step.name;
            say::error(&anyhow!(
                "step {name} was stopped after {minutes} minutes; `cargo xtask {name}` runs it without a limit"
            ));
        }
        say::note(&format!("the whole output is in {}", path.display()));
    }
    Ok(is_success)
}

fn log(step: &Step, folder: &Path) -> PathBuf {
    folder.join(step.name).with_extension("log")
}

fn show_end(state: &State<'_>, count: usize) {
    let Some(End {
        step,
        time,
        is_success,
    }) = state.ends.last()
    else {
        return;
    };
    let result = match is_success {
        true => paint(Look::Good, "ok"),
        false => paint(Look::Bad, "failed"),
    };
    let (number, name, seconds) = (state.ends.len(), step.name, time.as_secs());
    eprintln!("{number:>2} of {count}  {name}: {result} after {seconds} s");
    if !is_success && state.is_over() && !state.running.is_empty() {
        let names: Vec<_> = state.running.iter().map(|step| step.name).collect();
        let names = names.join(" and ");
        say::note(&format!("waiting for {names} to end; Ctrl-C ends it now"));
    }
}

/// Shows the last line of each running step.
fn show_running(steps: &[&Step], folder: &Path) {
    for step in steps {
        let text = fs::read(log(step, folder)).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let last = text
            .lines()
            .rev()
            .map(str::trim)
            .find(|line| !line.is_empty());
        let line: String = last.unwrap_or(step.what).chars().take(100).collect();
        let line = format!("{}: {line}", step.name);
        eprintln!("          {}", paint(Look::Dim, &line));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn step(name: &'static str, is_live: bool, after: &'static [&'static str]) -> Step {
        Step {
            is_live,
            after,
            ..Step::new(name, "", || Ok(()))
        }
    }

    #[test]
    fn no_step_starts_beside_the_first_build() {
        let build = Step {
            priority: Priority::Full,
            ..step("build", false, &[])
        };
        let docs = step("docs", false, &[]);
        let mut state = State {
            waiting: vec![&build, &docs],
            running: Vec::new(),
            ends: Vec::new(),
            keeps_going: false,
        };
        assert_eq!(state.next().map(|step| step.name), Some("build"));
        assert!(state.next().is_none());
        state.running.clear();
        assert_eq!(state.next().map(|step| step.name), Some("docs"));
    }

    #[test]
    fn steps_wait_for_others_and_live_ones_are_alone() {
        let steps = [
            step("page", true, &["package"]),
            step("package", true, &[]),
            step("servers", true, &[]),
            step("docs", false, &[]),
        ];
        let mut state = State {
            waiting: steps.iter().collect(),
            running: Vec::new(),
            ends: Vec::new(),
            keeps_going: false,
        };
        let next = |state: &mut State<'_>| state.next().map(|step| step.name);
        assert_eq!(next(&mut state), Some("package"));
        assert_eq!(next(&mut state), Some("docs"));
        assert_eq!(next(&mut state), None);
        let end = |step, is_success| End {
            step,
            time: Duration::ZERO,
            is_success,
        };
        state.end(end(&steps[1], true));
        assert_eq!(next(&mut state), Some("page"));
        assert!(!state.is_over());
        state.end(end(&steps[0], false));
        assert!(state.is_over());
    }
}
