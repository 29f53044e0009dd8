//! `cargo xtask release`: the files that users install, in one directory, with their checksums.
//!
//! May import `firmware`, `npm`, `setup` and `util`.

pub(crate) mod crates;

use crate::{
    firmware, npm,
    setup::{
        javascript,
        rustc::host,
        toolchain::{Toolchain, remapped_paths},
    },
    util::{
        checksums::{self, SUMS, sha256},
        console::{self, Look, paint},
        process::{ask, program, run as run_command, target_dir},
    },
};
use anyhow::{Context, Result, ensure};
use std::{
    env::consts::EXE_SUFFIX,
    fs,
    path::{Path, PathBuf},
};

/// A file of the release.
struct File {
    name: String,
    built: PathBuf,
    /// How to install it.
    usage: String,
}

/// A part of the release: its name, what it is, and the function that builds its files.
type Part = (&'static str, &'static str, fn() -> Result<Vec<File>>);

const PARTS: [Part; 3] = [
    (
        "server",
        "the admin tool, the key-value server and the witness for this machine",
        server,
    ),
    ("npm", "the npm package", package),
    ("firmware", "the firmware of each board", images),
];

const PROGRAMS: [&str; 3] = ["raftbare-ctl", "raftbare-kv", "raftbare-witness"];

pub(crate) fn run() -> Result<()> {
    javascript::require_node()?;
    console::note(
        "on two cores this takes about 15 minutes when nothing is built yet, else one or two",
    );
    let mut files = Vec::new();
    for (index, (name, what, build)) in PARTS.into_iter().enumerate() {
        let title = console::title(index + 1, PARTS.len(), name, what);
        eprintln!("\n{}", paint(Look::Bold, &title));
        files.extend(build()?);
    }
    let directory = target_dir().join("release-files");
    collect(&files, &directory)?;
    check(&files, &directory)?;
    print!("\n{}", table(&files, &directory)?);
    Ok(())
}

/// Writes a part of the release into `directory`: the npm package, the images of these boards, and their checksums.
pub(crate) fn write_downloads(boards: &[&str], directory: &Path) -> Result<()> {
    let mut files = package()?;
    files.extend(firmware::images_of(boards)?.into_iter().map(image_file));
    collect(&files, directory)
}

/// Builds the binaries without debug information, and without this machine's paths in their messages.
fn server() -> Result<Vec<File>> {
    let host = host()?;
    run_command(
        Toolchain::for_target(&host)?
            .cargo("build")
            .args(["--locked", "--release"])
            .args(PROGRAMS.iter().flat_map(|it| ["-p", it]))
            .arg("--target-dir")
            .arg(target_dir())
            .env("CARGO_PROFILE_RELEASE_STRIP", "debuginfo")
            .env("CARGO_ENCODED_RUSTFLAGS", remapped_paths().join("\u{1f}")),
    )?;
    let files = PROGRAMS.map(|program| {
        let name = format!("{program}-{host}{EXE_SUFFIX}");
        File {
            built: target_dir().join(format!("{host}/release/{program}{EXE_SUFFIX}")),
            usage: format!("run `./{name} --help`"),
            name,
        }
    });
    Ok(files.into())
}

fn package() -> Result<Vec<File>> {
    let packed = File {
        name: "raftbare.tgz".to_owned(),
        built: npm::pack_all()?,
        usage: "run `npm install ./raftbare.tgz`".to_owned(),
    };
    let script = File {
        name: "raftbare.js".to_owned(),
        built: packed.built.with_file_name("raftbare.js"),
        usage: r#"load it with `<script src="raftbare.js"></script>`"#.to_owned(),
    };
    Ok(vec![packed, script])
}

fn images() -> Result<Vec<File>> {
    Ok(firmware::images()?.into_iter().map(image_file).collect())
}

fn image_file((built, usage): (PathBuf, &str)) -> File {
    let name = built.file_name().unwrap_or_default().to_string_lossy();
    File {
        name: name.into_owned(),
        usage: usage.to_owned(),
        built,
    }
}

/// Copies the files to an empty directory, and writes their checksums.
fn collect(files: &[File], directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    for File { name, built, .. } in files {
        let copy = directory.join(name);
        fs::copy(built, &copy).with_context(|| format!("cannot copy {}", built.display()))?;
    }
    checksums::write(directory, files.iter().map(|file| &file.name))
}

/// Checks the directory as a user would: every file is there and has its checksum, and the server starts.
fn check(files: &[File], directory: &Path) -> Result<()> {
    let sums = fs::read_to_string(directory.join(SUMS))?;
    ensure!(sums.lines().count() == files.len(), "{SUMS} is incomplete");
    for line in sums.lines() {
        let (sum, name) = line.split_once("  ").context("a line without a name")?;
        let bytes =
            fs::read(directory.join(name)).with_context(|| format!("cannot read {name}"))?;
        ensure!(!bytes.is_empty(), "{name} is empty");
        ensure!(sha256(&bytes) == sum, "the checksum of {name} is wrong");
    }
    let server = files
        .iter()
        .find(|file| file.name.starts_with("raftbare-kv"));
    let server = directory.join(&server.context("the server is missing")?.name);
    let help = ask(program(&server).arg("--help")).unwrap_or_default();
    ensure!(
        help.contains("Usage"),
        "{} does not start",
        server.display()
    );
    Ok(())
}

/// The files with their sizes and uses.
fn table(files: &[File], directory: &Path) -> Result<String> {
    let names = files.iter().map(|file| file.name.len());
    let width = names.fold(SUMS.len(), usize::max);
    let mut text = format!("{}\n", directory.display());
    for File { name, usage, .. } in files {
        let size = fs::metadata(directory.join(name))?.len().div_ceil(1000);
        text += &format!("  {name:<width$}  {size:>5} kB  {usage}\n");
    }
    Ok(text + &format!("  {SUMS:<width$}            run `sha256sum -c {SUMS}`\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_and_missing_files_are_noticed() {
        let directory = target_dir().join("release-test");
        let built = directory.join("built");
        fs::create_dir_all(&directory).unwrap();
        fs::write(&built, "abc").unwrap();
        let files = [File {
            name: "file".to_owned(),
            built,
            usage: "read it".to_owned(),
        }];
        let directory = directory.join("files");
        let error = || check(&files, &directory).unwrap_err().to_string();

        collect(&files, &directory).unwrap();
        assert_eq!(
            fs::read_to_string(directory.join(SUMS)).unwrap(),
            "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad  file\n"
        );
        assert_eq!(error(), "the server is missing");
        assert!(
            table(&files, &directory)
                .unwrap()
                .contains("  file            1 kB  read it\n")
        );
        fs::write(directory.join("file"), "abd").unwrap();
        assert_eq!(error(), "the checksum of file is wrong");
        fs::write(directory.join("file"), "").unwrap();
        assert_eq!(error(), "file is empty");
        fs::remove_file(directory.join("file")).unwrap();
        assert_eq!(error(), "cannot read file");
    }
}
