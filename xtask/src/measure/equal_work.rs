//! Counts the instructions of `Replica` and `Engine`, and of other libraries for the same work.

use crate::{
    measure::callgrind,
    util::process::{cargo, run, target_dir},
};
use anyhow::{Context, Result};

/// The workspace of the benchmark.
pub(crate) const MANIFEST: [&str; 2] = ["--manifest-path", "tests/bench/replica/Cargo.toml"];

/// The most instructions that a request may take.
struct Limit {
    workload: &'static str,
    replica: u32,
    engine: u32,
}

/// 5 % above the last release on x86-64. Writes of 10 KiB have no limit, because they mostly count the C library's `memcpy`.
#[rustfmt::skip]
const LIMITS: [Limit; 5] = [
    Limit { workload: "write 100 B",              replica: 13_400, engine: 24_700 },
    Limit { workload: "write 100 B, batch of 64", replica: 2_800,  engine: 7_900 },
    Limit { workload: "read",                     replica: 10_700, engine: 13_200 },
    Limit { workload: "read, 64 with tickets",    replica: 845,    engine: 360 },
    Limit { workload: "round of heartbeats",      replica: 10_000, engine: 12_200 },
];

/// A workload on one library.
struct Case {
    library: String,
    workload: String,
    per_request: f64,
}

/// Prints the table of all libraries.
pub(crate) fn compare() -> Result<()> {
    print_table(&count(&[])?);
    Ok(())
}

/// Prints the table without the peers. Returns a message for each count that exceeds `scale` times its limit.
pub(crate) fn check_limits(scale: f64) -> Result<Vec<String>> {
    let cases = count(&["--no-default-features"])?;
    print_table(&cases);
    Ok(exceeded(&cases, scale))
}

fn count(features: &[&str]) -> Result<Vec<Case>> {
    let directory = target_dir().join("bench");
    run(cargo()
        .args(["build", "--locked", "--release"])
        .args(MANIFEST)
        .args(features)
        .arg("--target-dir")
        .arg(&directory))?;
    let program = directory.join("release/raftbare-bench-replica");
    let calls = callgrind::count_calls(&program, "raftbare_bench_replica::workload::measured")?;
    let case = |call| parse(call).with_context(|| format!("`{}` names no case", call.line));
    calls.iter().map(case).collect()
}

fn parse(call: &callgrind::Call) -> Option<Case> {
    let mut words = call.line.split('\t');
    Some(Case {
        library: words.next()?.to_owned(),
        workload: words.next()?.to_owned(),
        per_request: call.instructions as f64 / words.next()?.parse::<f64>().ok()?,
    })
}

/// Returns the count of the cheapest way in which the library has run the workload. Without any, that is infinite.
fn best(cases: &[Case], library: &str, workload: &str) -> f64 {
    let ways = cases
        .iter()
        .filter(|it| it.library == library && it.workload == workload);
    ways.map(|it| it.per_request).fold(f64::INFINITY, f64::min)
}

fn exceeded(cases: &[Case], scale: f64) -> Vec<String> {
    let mut messages = Vec::new();
    for Limit {
        workload,
        replica,
        engine,
    } in LIMITS
    {
        for (library, limit) in [("Replica", replica), ("Engine", engine)] {
            let count = best(cases, library, workload);
            let limit = f64::from(limit) * scale;
            if count > limit {
                messages.push(format!(
                    "{library}, {workload}: {count:.0}, limit {limit:.0}"
                ));
            }
        }
    }
    messages
}

/// Prints Markdown, as the performance page has it.
fn print_table(cases: &[Case]) {
    let libraries = distinct(cases.iter().map(|it| &*it.library));
    let header: String = libraries.iter().map(|it| format!(" {it:>15} |")).collect();
    println!("| {:<25} |{header}", "Instructions per request");
    println!(
        "|{:-<27}|{}",
        "",
        "----------------:|".repeat(libraries.len())
    );
    for workload in distinct(cases.iter().map(|it| &*it.workload)) {
        print!("| {workload:<25} |");
        for library in &libraries {
            let count = match best(cases, library, workload).round() as u64 {
                u64::MAX => String::new(), // The library has not run this workload.
                count @ ..1_000 => count.to_string(),
                count => format!("{},{:03}", count / 1_000, count % 1_000),
            };
            print!(" {count:>15} |");
        }
        println!();
    }
}

fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut distinct = Vec::new();
    for name in names {
        if !distinct.contains(&name) {
            distinct.push(name);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_over_its_limit_fails_and_so_does_a_missing_one() {
        let at_limits = LIMITS.iter().flat_map(|limit| {
            [("Replica", limit.replica), ("Engine", limit.engine)].map(|(library, count)| Case {
                library: library.to_owned(),
                workload: limit.workload.to_owned(),
                per_request: count.into(),
            })
        });
        let cases: Vec<_> = at_limits.collect();
        assert_eq!(exceeded(&cases, 1.0).len(), 0);
        assert_eq!(exceeded(&cases, 0.99).len(), cases.len());
        assert_eq!(exceeded(&cases[1..], 1.0).len(), 1);
    }
}
