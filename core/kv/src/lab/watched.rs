//! `watch`: runs the processes of any service, and shows them on the page of `cluster --watch`.

use std::collections::BTreeMap;
use std::io;
use std::process::{ExitStatus, Stdio};
use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};
use tokio::sync::mpsc::{Receiver, channel};
use tokio::time::{sleep, timeout};
use tracing::warn;

use crate::lab::watch::{self, Act, Feed, Tap, Verb};
use crate::util::failure::Failure;
use crate::util::output::print_line;
use crate::util::signals::StopSignals;

/// Starts `program` once per node, and shows the nodes until a signal arrives.
pub(crate) async fn run(count: u64, program: Vec<String>) -> Result<(), Failure> {
    if count > 1 && !program.iter().any(|it| it.contains("{id}")) {
        return Err(Failure::usage(
            "all nodes would have the same arguments: write {id} where the node ID belongs",
        ));
    }
    let feed = Arc::new(Feed::default());
    let (address, mut pressed) = watch::serve(feed.clone()).await?;
    let (mut signals, mut nodes) = (StopSignals::new()?, BTreeMap::new());
    for id in 1..=count {
        let words: Vec<_> = program
            .iter()
            .map(|it| it.replace("{id}", &id.to_string()))
            .collect();
        let cannot =
            |error| Failure::failed(format!("cannot start `{}`: {error}", words.join(" ")));
        nodes.insert(
            id,
            Node::start(id, &words, feed.clone())
                .await
                .map_err(cannot)?,
        );
    }
    print_line(format_args!(
        "The lines that you type go to the first node that runs. Ctrl-C stops all. In the browser:\n  {address}"
    ))?;
    let mut typed = stdin_lines();
    loop {
        tokio::select! {
            Some(Act { act, node: id }) = pressed.recv() => {
                if let Some(node) = nodes.get_mut(&id) && let Err(error) = node.act(act).await {
                    warn!(id, %error, "the button has failed");
                }
            }
            Some(line) = typed.recv() => {
                let mut inputs = nodes.values_mut().filter_map(|it| it.child.as_mut()?.stdin.as_mut());
                if let Some(input) = inputs.next() {
                    // The application may never read its standard input.
                    let _ = timeout(Duration::from_secs(1), input.write_all(line.as_bytes())).await;
                }
            }
            () = sleep(Duration::from_millis(200)) => {}
            // This drops the processes, which kills them.
            () = signals.next() => return Ok(()),
        }
        for node in nodes.values_mut() {
            if let Some(status) = node.ended() {
                return Err(Failure::failed(format!(
                    "node {} has ended on its own ({status})",
                    node.id
                )));
            }
        }
    }
}

fn stdin_lines() -> Receiver<String> {
    let (sender, lines) = channel(1);
    std::thread::spawn(move || {
        io::stdin()
            .lines()
            .map_while(Result::ok)
            .try_for_each(|it| sender.blocking_send(it + "\n"))
    });
    lines
}

struct Node {
    id: u64,
    command: Command,
    child: Option<Child>,
    tap: Tap,
}

impl Node {
    async fn start(id: u64, words: &[String], feed: Arc<Feed>) -> io::Result<Self> {
        let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
        let mut command = Command::new(program);
        let tap = Tap::open(id, feed).await?;
        tap.attach(command.args(arguments));
        command.stdin(Stdio::piped()).kill_on_drop(true);
        // Only this process must receive Ctrl-C, so that it can stop the children itself.
        #[cfg(unix)]
        command.process_group(0);
        Ok(Self {
            id,
            child: Some(command.spawn()?),
            command,
            tap,
        })
    }

    async fn act(&mut self, verb: Verb) -> io::Result<()> {
        match (verb, &mut self.child) {
            (Verb::Cut | Verb::Mend, _) => self.tap.set_cut(verb == Verb::Cut),
            (Verb::Start, None) => self.child = Some(self.command.spawn()?),
            (Verb::Kill | Verb::Stop, Some(child)) => {
                // `wait` closes the child's standard input, which many applications treat as a request to shut down.
                if verb == Verb::Kill
                    || timeout(Duration::from_secs(2), child.wait()).await.is_err()
                {
                    child.kill().await?;
                }
                self.child = None;
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the status if the process has exited on its own. A process that a signal killed can be restarted.
    fn ended(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        status.code().map(|_| status)
    }
}
