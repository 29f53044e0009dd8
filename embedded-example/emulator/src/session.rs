//! Runs a cluster from a script, or interactively.

use anyhow::{Context, Result, ensure};
use std::{
    env, fs,
    io::{self, BufRead, IsTerminal},
    path::Path,
    process,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, TryRecvError},
    },
    thread,
    time::{Duration, Instant},
};

use crate::cluster::{Cluster, Event, Show};
use crate::command::{Command, HELP};
use crate::execute::perform;
use crate::terminal::{Terminal, lock};
use crate::view::View;
use crate::wires::Wires;

/// Starts a number of nodes with new flashes. Waiting ends early if `is_over` is set.
fn boot(
    firmware: &Path,
    count: usize,
    wires: Option<&Path>,
    is_over: Arc<AtomicBool>,
    show: Show,
) -> Result<Cluster> {
    let wires = wires.map_or_else(|| Ok(Wires::default()), Wires::tapped)?;
    // The path of a Unix socket must be short, and that of a directory in the workspace may be long.
    let dir = env::temp_dir().join(format!("raftbare-{}", process::id()));
    Cluster::start(dir, firmware.to_owned(), count, wires, is_over, show)
}

/// Prints a line of console output. On a terminal, each node has its own colour.
fn print(event: Event<'_>) {
    let Event::Output { time, node, line } = event else {
        return;
    };
    let colour = ["36", "33", "35", "32", "34"].get(node - 1).unwrap_or(&"0");
    match io::stdout().is_terminal() {
        true => println!("\x1b[2m{time:8.3}\x1b[0m \x1b[{colour}m{node}>\x1b[0m {line}"),
        false => println!("{time:8.3} {node}> {line}"),
    }
}

/// Runs a script. Its first command sets the number of nodes: `nodes 3`.
pub(crate) fn script(firmware: &Path, path: &Path, wires: Option<&Path>) -> Result<()> {
    let name = path
        .file_stem()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned();
    let text =
        fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let (count, commands) = read(&text).with_context(|| format!("in {}", path.display()))?;
    let start = Instant::now();
    let mut cluster = boot(firmware, count, wires, Arc::default(), Box::new(print))?;
    for (line, command) in commands {
        let output = perform(&mut cluster, &command)
            .with_context(|| format!("{}:{line}: {command:?}", path.display()))?;
        if !output.is_empty() {
            println!("{output}");
        }
    }
    let seconds = start.elapsed().as_secs_f64();
    eprintln!("script {name}: {count} nodes, {seconds:.1} s");
    Ok(())
}

/// Runs a cluster interactively: full-screen on a terminal, otherwise line by line.
pub(crate) fn interactive(firmware: &Path, count: usize, wires: Option<&Path>) -> Result<()> {
    match io::stdin().is_terminal() && io::stdout().is_terminal() {
        true => on_screen(firmware, count, wires),
        false => on_lines(firmware, count, wires),
    }
}

fn on_screen(firmware: &Path, count: usize, wires: Option<&Path>) -> Result<()> {
    let view = Arc::new(Mutex::new(View::new(count)));
    let is_over = Arc::new(AtomicBool::new(false));
    let (terminal, lines) = Terminal::open(view.clone(), is_over.clone());
    let show = Box::new(move |event: Event<'_>| lock(&view).apply(&event));
    let ended = boot(firmware, count, wires, is_over.clone(), show).and_then(|mut cluster| {
        let ended = serve(&mut cluster, &lines, |text| terminal.say(text));
        match is_over.load(Ordering::Relaxed) {
            // The user has quit, which aborts any wait.
            true => Ok(()),
            false => ended,
        }
    });
    terminal.close()?;
    ended
}

fn on_lines(firmware: &Path, count: usize, wires: Option<&Path>) -> Result<()> {
    let mut cluster = boot(firmware, count, wires, Arc::default(), Box::new(print))?;
    println!("{HELP}");
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    serve(&mut cluster, &lines, |text| {
        if !text.is_empty() {
            println!("{text}");
        }
    })
}

/// Bootstraps a cluster of all nodes, and executes commands until the input ends.
fn serve(
    cluster: &mut Cluster,
    lines: &Receiver<String>,
    mut say: impl FnMut(String),
) -> Result<()> {
    let ids: Vec<String> = cluster.ids().map(|id| id.to_string()).collect();
    for id in cluster.ids().skip(1) {
        cluster.ask(id, "format")?;
    }
    cluster.ask(1, &format!("format {}", ids.join(" ")))?;
    loop {
        cluster.listen(Duration::from_millis(20))?;
        let line = match lines.try_recv() {
            Ok(line) => line,
            Err(TryRecvError::Empty) => continue,
            Err(TryRecvError::Disconnected) => return Ok(()),
        };
        let output = match Command::parse(&line) {
            Ok(Some(Command::Quit)) => return Ok(()),
            Ok(None) => continue,
            Ok(Some(command)) => {
                say(format!("{line} ..."));
                perform(cluster, &command)
            }
            Err(error) => Err(error),
        };
        say(output.unwrap_or_else(|error| format!("error: {error:#}")));
    }
}

/// Parses a script. Returns the number of nodes, and the commands with their line numbers.
fn read(text: &str) -> Result<(usize, Vec<(usize, Command)>)> {
    let mut count = None;
    let mut commands = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        match line.strip_prefix("nodes ") {
            Some(nodes) => count = Some(nodes.trim().parse()?),
            None => commands.extend(Command::parse(line)?.map(|command| (number, command))),
        }
    }
    let count = count.context("`nodes N` is missing")?;
    ensure!((2..=5).contains(&count), "there can be 2 to 5 nodes");
    Ok((count, commands))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_script_can_be_read() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts");
        let mut seen = 0;
        for file in fs::read_dir(dir).unwrap() {
            let path = file.unwrap().path();
            let text = fs::read_to_string(&path).unwrap();
            let (_, commands) = read(&text).unwrap();
            assert!(!commands.is_empty(), "{}", path.display());
            seen += 1;
        }
        assert!(seen >= 4, "{seen} scripts");
    }
}
