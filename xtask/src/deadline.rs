//! Ends a process that takes too long, together with the processes that it has started.
//!
//! They are found by their parents. In a process group of their own, Ctrl-C would not reach them.

use crate::process::{ask, program};
use std::{
    io,
    process::{Child, ExitStatus},
    thread,
    time::{Duration, Instant},
};

/// Waits for a process. Returns `None` if it was ended at the limit.
pub(crate) fn wait(child: &mut Child, limit: Option<Duration>) -> io::Result<Option<ExitStatus>> {
    let start = Instant::now();
    while child.try_wait()?.is_none() {
        if limit.is_some_and(|limit| start.elapsed() >= limit) {
            end_family(&child.id().to_string());
            // On a system without the programs for that, at least the wait ends.
            child.kill()?;
            return child.wait().map(|_| None);
        }
        thread::sleep(Duration::from_millis(50));
    }
    child.wait().map(Some)
}

fn end_family(id: &str) {
    if cfg!(windows) {
        ask(program("taskkill").args(["/F", "/T", "/PID", id]));
    } else if let Some(table) = ask(program("ps").args(["-A", "-o", "pid=", "-o", "ppid="])) {
        ask(program("kill").arg("-KILL").args(family(id, &table)));
    }
}

/// A process and its descendants. Each line of the table has the ID of a process, then that of its parent.
fn family<'a>(id: &'a str, table: &'a str) -> Vec<&'a str> {
    let rows = table.lines().filter_map(|row| row.trim().split_once(' '));
    let children = rows.filter(|(_, parent)| parent.trim() == id);
    let descendants = children.flat_map(|(child, _)| family(child, table));
    [id].into_iter().chain(descendants).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_family_has_neither_parents_nor_siblings() {
        let table = " 1  0\n 5 30\n20  1\n21  1\n30 20\n31 21\n32 20\n33 200";
        assert_eq!(family("20", table), ["20", "30", "5", "32"]);
    }

    #[cfg(unix)]
    #[test]
    fn the_limit_ends_the_children_of_a_process_too() {
        use std::{io::BufRead, process::Stdio};
        if !crate::process::is_installed("ps") {
            return;
        }
        let mut shell = program("sh");
        shell.args([
            "-c",
            "(sleep 60 & echo started; wait; echo survived) & wait",
        ]);
        let mut child = shell.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = io::BufReader::new(child.stdout.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "started");
        assert_eq!(wait(&mut child, Some(Duration::ZERO)).unwrap(), None);
        assert!(lines.next().is_none());

        let mut child = program("sh").args(["-c", "exit 3"]).spawn().unwrap();
        assert_eq!(wait(&mut child, None).unwrap().unwrap().code(), Some(3));
    }
}
