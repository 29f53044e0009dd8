//! Runs an emulated cluster from a script, or interactively.

use anyhow::{Context, Result};
use std::{
    io::{self, BufRead, IsTerminal},
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, Receiver, TryRecvError},
    },
    thread,
    time::{Duration, Instant},
};

use crate::cluster::{Cluster, Event, Show};
use crate::command::{Command, HELP, Target};
use crate::execute::perform;
use crate::qemu::Qemu;
use crate::script::Script;
use crate::terminal::{Terminal, lock};
use crate::view::View;
use crate::wires::Wires;

/// Starts a number of nodes with new flashes. Waiting ends early if `is_over` is set.
fn boot(
    firmware: &Path,
    count: usize,
    wires: Option<&Path>,
    is_over: Arc<AtomicBool>,
    mut show: Show,
) -> Result<(Cluster, Qemu)> {
    let wires = wires.map_or_else(|| Ok(Wires::default()), Wires::tapped)?;
    let mut qemu = Qemu::new(firmware, count, wires.clone())?;
    let record_and_show = move |event: Event<'_>| {
        if let Event::Output { node, line, .. } = event {
            wires.record(&format!("said {node} {line}"));
        }
        show(event);
    };
    let mut cluster = Cluster::new(count, Box::new(record_and_show));
    cluster.is_over = is_over;
    perform(&mut cluster, &mut qemu, &Command::Start(Target::All))?;
    Ok((cluster, qemu))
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

/// Runs a script. It fails if a node restarts or stops by itself.
pub(crate) fn script(firmware: &Path, path: &Path, wires: Option<&Path>) -> Result<()> {
    let Script {
        name,
        nodes: count,
        steps,
    } = Script::read(path)?;
    let start = Instant::now();
    let (mut cluster, mut qemu) = boot(firmware, count, wires, Arc::default(), Box::new(print))?;
    for step in steps {
        let output = perform(&mut cluster, &mut qemu, &step.command)
            .with_context(|| format!("{}:{}: {}", path.display(), step.line, step.text))?;
        if !output.is_empty() {
            println!("{output}");
        }
    }
    cluster
        .check_nodes()
        .with_context(|| format!("at the end of {}", path.display()))?;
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
    let ended =
        boot(firmware, count, wires, is_over.clone(), show).and_then(|(mut cluster, mut qemu)| {
            let ended = serve(&mut cluster, &mut qemu, &lines, |text| terminal.say(text));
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
    let (mut cluster, mut qemu) = boot(firmware, count, wires, Arc::default(), Box::new(print))?;
    println!("{HELP}");
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        for line in io::stdin().lock().lines().map_while(Result::ok) {
            if sender.send(line).is_err() {
                return;
            }
        }
    });
    serve(&mut cluster, &mut qemu, &lines, |text| {
        if !text.is_empty() {
            println!("{text}");
        }
    })
}

/// Bootstraps a cluster of all nodes, and executes commands until the input ends.
fn serve(
    cluster: &mut Cluster,
    qemu: &mut Qemu,
    lines: &Receiver<String>,
    mut say: impl FnMut(String),
) -> Result<()> {
    // The user sees a restart at the console, and may want to continue.
    cluster.is_strict = false;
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
                perform(cluster, qemu, &command)
            }
            Err(error) => Err(error),
        };
        say(output.unwrap_or_else(|error| format!("error: {error:#}")));
    }
}
