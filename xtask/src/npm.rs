//! `cargo xtask npm`: compiles the WebAssembly modules, builds the npm package, and tests the packed file.
//!
//! `wasm/js/package-lock.json` lists everything that is installed from the npm registry. The result is
//! `target/npm/raftbare.tgz`.

use crate::{
    javascript::{browser, require_node},
    long::share_of,
    once::make_once,
    process::{ask, npm, program, root, run, run_and_read, target_dir},
    say,
    toolchain::{Toolchain, remapped_paths},
    tools::Tool,
    workspace,
};
use anyhow::{Context, Result};
use clap::Args;
use std::{fs, panic::resume_unwind, path::Path, path::PathBuf, process::Command, thread};

const TARGET: &str = "wasm32-unknown-unknown";

/// A module of the package.
struct Module {
    name: &'static str,
    /// Settings for the packages in [`OWN`]. The modules of a profile share everything else.
    settings: &'static [&'static str],
    features: &'static str,
}

impl Module {
    fn has_messages(&self) -> bool {
        self.features.contains("messages")
    }

    /// The result of the compiler.
    fn file(&self) -> PathBuf {
        folder().join(format!("build/{}.wasm", self.name))
    }
}

const OWN: [&str; 4] = [
    "raftbare",
    "raftbare-rules",
    "raftbare-sim",
    "raftbare-wasm",
];

const MODULES: [Module; 4] = [
    Module {
        name: "raftbare",
        settings: &[],
        features: "wasm-bindgen",
    },
    Module {
        name: "raftbare_dev",
        settings: &["debug-assertions=true", "overflow-checks=true"],
        features: "wasm-bindgen,messages",
    },
    Module {
        name: "service",
        settings: &[],
        features: "service",
    },
    Module {
        name: "simulator",
        // Level 3 runs a tenth faster, but is a third larger and takes much longer to compile.
        settings: &["opt-level=\"s\""],
        features: "simulator,messages",
    },
];

/// Flags of the compiler for the module with `Node`.
const SMALL: [&str; 4] = [
    "-Zunstable-options",
    "-Cpanic=immediate-abort",
    "-Zinline-mir=yes",
    "-Zinline-mir-threshold=25",
];

/// How many steps of how many worlds must have the same hash in both builds of the simulator: 10^7 basic ones, and of
/// each other kind some. Only a long run takes all worlds, and other runs a fifth.
const TRACES: [(&str, u64, u64); 4] = [
    ("basic", 100_000, 100),
    ("options", 20_000, 30),
    ("async-storage", 20_000, 30),
    ("options+async-storage", 20_000, 30),
];

/// The tests that start the examples of `raftbare-server`.
const CLIENT_TESTS: [&str; 2] = ["client.test.mjs", "shop.test.mjs"];

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Build the package and show how to install it, without testing it
    #[arg(long)]
    pack: bool,
}

pub(crate) fn run_with(options: &Options) -> Result<()> {
    if !options.pack {
        return run_all();
    }
    let packed = pack_all()?;
    say::note(&format!(
        "install the package with `npm install {}`",
        packed.display()
    ));
    Ok(())
}

/// Runs the tests that need no server in Rust.
pub(crate) fn run_all() -> Result<()> {
    let (consumer, mut node) = consumer("consumer")?;
    for file in CLIENT_TESTS {
        fs::remove_file(consumer.join(file))?;
    }
    if !has_network_namespaces() {
        say::note(
            "WebRTC is not tested: that needs Linux with user namespaces, `unshare` (util-linux) and `ip` (iproute2)",
        );
        fs::remove_file(consumer.join("ways-web-rtc.test.mjs"))?;
    }
    let mut trace = program(workspace::example("raftbare-wasm", "traces")?);
    for (kind, steps, worlds) in TRACES {
        let worlds = share_of(worlds);
        trace.args([kind.to_owned(), steps.to_string(), worlds.to_string()]);
    }
    fs::write(consumer.join("trace.txt"), run_and_read(&mut trace)?)?;
    run(node.env("RAFTBARE_MOST_GZIP", most_gzip()?.to_string()))
}

/// Runs the other tests.
pub(crate) fn test_clients() -> Result<()> {
    let (_, mut node) = consumer("clients")?;
    let server = |name| workspace::example("raftbare-server", name);
    run(node
        .args(CLIENT_TESTS)
        .env("RAFTBARE_POLL", server("poll")?)
        .env("RAFTBARE_SHOP", server("shop")?))
}

/// The most bytes of the module with `Node`, compressed with gzip, of which 3,000 are what goes beyond the document:
/// where the library of the toolchain is used as it is, it brings the messages of panics along, and is not made for
/// size.
fn most_gzip() -> Result<u32> {
    let command = Toolchain::for_target(TARGET)?.cargo("build");
    Ok(if builds_library(&command) {
        25_000
    } else {
        31_400
    })
}

/// Whether the command builds the standard library, too.
fn builds_library(command: &Command) -> bool {
    command
        .get_args()
        .any(|argument| argument.to_string_lossy().starts_with("-Zbuild-std"))
}

fn js() -> PathBuf {
    root().join("wasm/js")
}

fn folder() -> PathBuf {
    target_dir().join("npm")
}

/// Installs what the lock file in a folder says, unless that is there already.
pub(crate) fn install_packages(folder: &Path) -> Result<()> {
    let wanted = fs::read_to_string(folder.join("package-lock.json"))?;
    let done = folder.join("node_modules/.raftbare-installed");
    if fs::read_to_string(&done).ok().as_deref() == Some(wanted.as_str()) {
        return Ok(());
    }
    run(npm()
        .current_dir(folder)
        .args(["ci", "--no-audit", "--no-fund"]))?;
    fs::write(done, wanted).context("cannot note that the packages are installed")
}

/// Finds Chromium; on Debian, root gets it from packages.
pub(crate) fn find_browser() -> Result<PathBuf> {
    Tool::Browser.require()?;
    browser().context("there is no browser")
}

/// Installs the development dependencies and makes the package. Returns the packed file, which is always
/// `npm/raftbare.tgz` in the folder of builds.
pub(crate) fn pack_all() -> Result<PathBuf> {
    require_node()?;
    make_once("npm package", pack)?;
    Ok(folder().join("raftbare.tgz"))
}

/// Compiles the modules and makes the package.
fn pack() -> Result<()> {
    let toolchain = Toolchain::for_target(TARGET)?;
    // Most of a module is compiled on one core. The two profiles have a folder each, so cargo builds them side by side.
    let compile_all = |has_messages| {
        let mut modules = MODULES
            .iter()
            .filter(|module| module.has_messages() == has_messages);
        modules.try_for_each(|module| compile(&toolchain, module))
    };
    let bindgen = thread::scope(|scope| {
        let longest = scope.spawn(|| compile_all(true));
        install_packages(&js())?;
        compile_all(false)?;
        let bindgen = workspace::program("raftbare-bindgen")?;
        longest.join().unwrap_or_else(|it| resume_unwind(it))?;
        anyhow::Ok(bindgen)
    })?;
    let modules = js().join("src/wasm");
    fs::create_dir_all(&modules)?;
    for module in &MODULES {
        run(program(&bindgen)
            .arg(module.file())
            .arg(&modules)
            .arg(module.name))?;
    }
    fs::create_dir_all(folder())?;
    run(program("node")
        .arg(js().join("scripts/pack.mjs"))
        .arg(folder()))
}

/// Compiles one module to [`Module::file`].
fn compile(toolchain: &Toolchain, module: &Module) -> Result<()> {
    let build = folder().join("build");
    let mut command = toolchain.cargo("build");
    let has_messages = module.has_messages();
    let profile = if has_messages {
        "wasm-messages"
    } else {
        "wasm"
    };
    let builds_library = builds_library(&command);
    command
        .args(["--locked", "-p", "raftbare-wasm", "--lib"])
        .args(["--profile", profile])
        .args(["--no-default-features", "--features", module.features])
        .arg("--target-dir")
        .arg(&build);
    for setting in module.settings {
        command.args(
            OWN.map(|package| format!("--config=profile.{profile}.package.{package}.{setting}")),
        );
    }
    let mut flags = remapped_paths();
    if builds_library && !has_messages {
        // Nobody reads the messages of this module, so the library is compiled without them, and for size: small
        // functions go into their callers before there is code for each, which LLVM leaves alone at this level.
        command.arg("-Zbuild-std-features=optimize_for_size");
        flags.extend(SMALL.map(str::to_owned));
    }
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\u{1f}"));
    run(&mut command)?;
    // The next module is built to the same place.
    fs::copy(
        build.join(TARGET).join(profile).join("raftbare_wasm.wasm"),
        module.file(),
    )?;
    Ok(())
}

/// Installs the packed file beside a copy of the tests. Returns their folder, and the command that runs them.
fn consumer(name: &str) -> Result<(PathBuf, Command)> {
    require_node()?;
    let (browser, packed) = (find_browser()?, pack_all()?);
    let consumer = folder().join(name);
    if consumer.exists() {
        fs::remove_dir_all(&consumer)?;
    }
    copy(&js().join("test"), &consumer)?;
    fs::write(
        consumer.join(".npmrc"),
        "omit-lockfile-registry-resolved=true\n",
    )?;
    install_packed(&packed, &consumer)?;
    let node = node_tests(&consumer, &packed, &browser);
    Ok((consumer, node))
}

/// Whether a test can get a network of its own. Elsewhere, WebRTC would use the real networks of this machine.
pub(crate) fn has_network_namespaces() -> bool {
    let start = "PATH=\"$PATH:/usr/sbin:/sbin\" ip link set lo up && echo up";
    ask(program("unshare").args(["--map-root-user", "--net", "sh", "-c", start])).is_some()
}

/// Installs the packed file in a folder with a program that uses it.
pub(crate) fn install_packed(packed: &Path, folder: &Path) -> Result<()> {
    run(npm()
        .current_dir(folder)
        .args(["install", "--no-audit", "--no-fund", "--no-save"])
        .arg(packed))
}

/// The command that runs the tests of a folder in which the packed file is installed.
pub(crate) fn node_tests(folder: &Path, packed: &Path, browser: &Path) -> Command {
    let mut command = program("node");
    command
        .current_dir(folder)
        .args(["--test", "--test-reporter=spec"])
        .env("RAFTBARE_JS", js())
        .env("RAFTBARE_PACKED", packed)
        .env("RAFTBARE_ROOT", root())
        .env("CHROMIUM", browser);
    command
}

pub(crate) fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        match entry.file_type()?.is_dir() {
            true => copy(&entry.path(), &target)?,
            false => {
                fs::copy(entry.path(), target)?;
            }
        }
    }
    Ok(())
}
