//! `check`: compares recordings with the rules of the Raft paper.

use std::fs;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use raftbare_rules::recording;

use crate::util::failure::Failure;
use crate::util::output::print;

/// Checks the recordings of one cluster, and prints the report. A directory stands for its `.jsonl` files, `-` for standard input.
pub(crate) fn run(paths: &[PathBuf]) -> Result<(), Failure> {
    let mut files = Vec::new();
    for path in paths {
        for file in files_at(path).map_err(|error| unreadable(path, &error))? {
            let bytes = read(&file).map_err(|error| unreadable(&file, &error))?;
            files.push((file.display().to_string(), bytes));
        }
    }
    let report = recording::check(&files);
    // The exit code is the verdict, even if standard output is closed.
    let printed = print(&report);
    match report.broken.first() {
        Some(it) => Err(Failure::failed(format!(
            "{}:{} breaks {}",
            it.file, it.line, it.rule
        ))),
        None if report.has_checked() => printed,
        None => Err(Failure::usage(
            "no rule can be checked: name the recordings of a cluster, such as those of `cluster --record`",
        )),
    }
}

fn files_at(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let files = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
    let mut files = files.collect::<io::Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|it| it == "jsonl"));
    files.sort();
    Ok(files)
}

fn read(file: &Path) -> io::Result<Vec<u8>> {
    if file != Path::new("-") {
        return fs::read(file);
    }
    let mut bytes = Vec::new();
    io::stdin().read_to_end(&mut bytes).map(|_| bytes)
}

fn unreadable(path: &Path, error: &io::Error) -> Failure {
    Failure::usage(format!("cannot read {}: {error}", path.display()))
}
