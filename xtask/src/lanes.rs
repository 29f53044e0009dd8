//! Runs steps side by side: while one waits for sockets, browsers and emulators, others compute with a lower priority.
//!
//! Each step is a process of its own, whose output goes to a file. It is shown if the step fails.

use crate::{
    deadline,
    long::LONG,
    once::TOGETHER,
    process::{JOBS, cores, nice, target_dir},
    say::{self, Look, paint},
    schedule::{End, MOST_COMPUTING, Schedule},
    steps::Step,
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
    let schedule = Mutex::new(Schedule::new(steps, keeps_going, cores()));
    let (changed, count) = (Condvar::new(), steps.len());
    let work = || -> Result<()> {
        let mut now = lock(&schedule);
        while !now.is_over() {
            let Some(step) = now.next() else {
                now = changed.wait(now).unwrap_or_else(PoisonError::into_inner);
                continue;
            };
            let share = now.share_of(step);
            drop(now);
            let start = Instant::now();
            let result = run_step(step, &folder, is_long, share);
            let is_success = *result.as_ref().unwrap_or(&false);
            now = lock(&schedule);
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
        let lanes: Vec<_> = (0..=MOST_COMPUTING).map(|_| scope.spawn(work)).collect();
        let mut shown = Instant::now();
        while !lanes.iter().all(thread::ScopedJoinHandle::is_finished) {
            thread::sleep(Duration::from_millis(200));
            if shown.elapsed() > PROGRESS {
                show_running(&lock(&schedule).running, &folder);
                shown = Instant::now();
            }
        }
        let mut results = lanes.into_iter().map(thread::ScopedJoinHandle::join);
        results.try_for_each(|result| result.map_err(|_| anyhow!("a thread has panicked"))?)
    })?;
    Ok(schedule
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner)
        .ends)
}

fn lock<'a, 'b>(schedule: &'a Mutex<Schedule<'b>>) -> MutexGuard<'a, Schedule<'b>> {
    schedule.lock().unwrap_or_else(PoisonError::into_inner)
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

/// Runs `cargo xtask STEP` with its share of the cores; returns whether it has succeeded.
fn run_step(step: &Step, folder: &Path, is_long: bool, share: Option<usize>) -> Result<bool> {
    let path = log(step, folder);
    let output = File::create(&path).with_context(|| format!("cannot write {}", path.display()))?;
    let errors = output.try_clone()?;
    let mut command = nice(&own_copy(folder), step.priority as u8);
    command.arg(step.name).env(TOGETHER, folder.join(RUN));
    command.envs(is_long.then_some((LONG, "1")));
    if let Some(cores) = share {
        command.envs([JOBS, "RUST_TEST_THREADS"].map(|name| (name, cores.to_string())));
    }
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

fn show_end(schedule: &Schedule<'_>, count: usize) {
    let Some(End {
        step,
        time,
        is_success,
    }) = schedule.ends.last()
    else {
        return;
    };
    let result = match is_success {
        true => paint(Look::Good, "ok"),
        false => paint(Look::Bad, "failed"),
    };
    let (number, name, seconds) = (schedule.ends.len(), step.name, time.as_secs());
    eprintln!("{number:>2} of {count}  {name}: {result} after {seconds} s");
    if !is_success && schedule.is_over() && !schedule.running.is_empty() {
        let names: Vec<_> = schedule.running.iter().map(|step| step.name).collect();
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
