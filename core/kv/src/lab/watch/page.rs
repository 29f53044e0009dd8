//! The visualizer as one file. `cargo xtask visualizer` builds it.

use std::path::{Path, PathBuf};

use tokio::process::Command;

use crate::util::failure::Failure;
use crate::util::output::print_line;

const BUILD: [&str; 3] = ["xtask", "visualizer", "--no-serve"];

/// Returns the page, which is built if it is missing.
pub(super) async fn read_or_build() -> Result<String, Failure> {
    let file = file()?;
    if !file.exists() {
        build(&file).await?;
    }
    let page = std::fs::read_to_string(&file);
    page.map_err(|error| Failure::failed(format!("cannot read {}: {error}", file.display())))
}

/// Returns the path of the page, which is in cargo's target directory, like this binary.
fn file() -> Result<PathBuf, Failure> {
    let program = std::env::current_exe();
    let program = program.map_err(|error| Failure::failed(error.to_string()))?;
    let target = program.ancestors().nth(2).unwrap_or(&program);
    Ok(target.join("visualizer").join("raft.html"))
}

async fn build(file: &Path) -> Result<(), Failure> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2);
    let Some(root) = root.filter(|it| it.join("xtask").is_dir()) else {
        let message = format!(
            "the visualizer is not there: build it in the sources with `cargo {}`, and copy raft.html to {}",
            BUILD.join(" "),
            file.display()
        );
        return Err(Failure::failed(message));
    };
    print_line("Building the visualizer. This takes some minutes, but only once.")?;
    let built = Command::new("cargo").args(BUILD).current_dir(root).status();
    match built.await {
        Ok(status) if status.success() => Ok(()),
        _ => Err(Failure::failed(
            "the visualizer cannot be built: see above, or leave out --watch",
        )),
    }
}
