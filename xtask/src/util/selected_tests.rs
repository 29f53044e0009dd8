//! Runs a `cargo test` that selects some tests. Cargo succeeds if none matches, so a rename would silently turn a step off.

use super::process::{run_and_read, shown};
use anyhow::{Result, ensure};
use std::process::Command;

/// Runs the command. Fails if it fails, or if no test has passed.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let output = run_and_read(command)?;
    ensure!(
        has_passed_a_test(&output),
        "`{}` has run no test: its filter is wrong, or the tests need another platform",
        shown(command)
    );
    Ok(())
}

fn has_passed_a_test(output: &str) -> bool {
    // The word before the count can be colored.
    let mut summaries = output
        .lines()
        .filter(|line| line.starts_with("test result: "));
    summaries.any(|summary| !summary.contains(". 0 passed;"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_the_test_binaries_must_pass_a_test() {
        let none = "test result: ok. 0 passed; 0 failed; 0 ignored; 0 measured; 12 filtered out\n";
        let ten = "test result: ok. 10 passed; 0 failed; 0 ignored; 0 measured; 2 filtered out\n";
        assert!(!has_passed_a_test(""));
        assert!(!has_passed_a_test(&[none, none].concat()));
        assert!(has_passed_a_test(&[none, ten, none].concat()));
    }
}
