//! [`SharedRuntime`]: the tokio runtime of a node's connections, which two threads drive in turns.
//!
//! Waking a thread costs more than handling a request. So the node thread drives the runtime itself while it waits for an
//! input, and a request passes from the socket to the engine and back without a handoff.
//!
//! The network thread stands by. It takes over when the node thread has not been idle for a whole [`TICK`]: that thread is
//! then blocked, as in a slow `apply`, or has more work than one core can do. So the connections work while the node hangs, and
//! a flood of requests does not keep the node from its heartbeats.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::watch;
use tokio::task::yield_now;
use tokio::time::{self, Sleep};

use crate::inbox::LastStep;
use crate::inbox::channel::Receiver;
use crate::util::lock::lock;
use crate::util::tasks::task;

/// How often the network thread checks on the node thread. It takes over after one or two ticks.
const TICK: Duration = Duration::from_millis(10);
/// How long the network thread keeps the runtime, at least.
const TAKEOVER: Duration = Duration::from_secs(1);

/// The thread that drives the runtime. Only the node thread ends a takeover, so that no waiting node is left without a driver.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Driver {
    Node,
    Network {
        until: Instant,
    },
    /// The node has stopped.
    Nobody,
}

#[derive(Debug)]
pub(super) struct SharedRuntime {
    runtime: Runtime,
    driver: watch::Sender<Driver>,
    /// Counts how often the runtime has begun or ceased to be idle. The number is odd while the runtime is idle.
    idle_changes: Arc<AtomicU64>,
    /// Ends the wait of the node thread. Moving this timer to a later time is cheap, whereas a new timer can cost a system call.
    wake_up: Mutex<Pin<Box<Sleep>>>,
}

impl SharedRuntime {
    /// Creates a runtime that the network thread drives until the node first waits for an input.
    pub(super) fn new() -> io::Result<Self> {
        let idle_changes = Arc::new(AtomicU64::new(0));
        let counter = idle_changes.clone();
        let count = move || _ = counter.fetch_add(1, Relaxed);
        let runtime = Builder::new_current_thread()
            .enable_all()
            .on_thread_park(count.clone())
            .on_thread_unpark(count)
            .build()?;
        let wake_up = {
            let _context = runtime.enter();
            Mutex::new(Box::pin(time::sleep(Duration::ZERO)))
        };
        let until = Instant::now();
        Ok(Self {
            wake_up,
            runtime,
            driver: watch::Sender::new(Driver::Network { until }),
            idle_changes,
        })
    }

    pub(super) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Runs a future on the network thread, before [`stand_by`](Self::stand_by).
    pub(super) fn block_on<T>(&self, future: impl Future<Output = T>) -> T {
        self.runtime.block_on(future)
    }

    /// The loop of the network thread. It returns after [`stop`](Self::stop), once that thread is unparked.
    pub(super) fn stand_by(&self) {
        let mut changes = self.driver.subscribe();
        loop {
            let driver = *changes.borrow_and_update();
            match driver {
                Driver::Nobody => return,
                Driver::Network { .. } => drop(self.runtime.block_on(changes.changed())),
                Driver::Node => {
                    let before = self.idle_changes.load(Relaxed);
                    thread::park_timeout(TICK);
                    if before.is_multiple_of(2) && self.idle_changes.load(Relaxed) == before {
                        self.hand_over();
                    }
                }
            }
        }
    }

    /// Lets the network thread drive the runtime.
    fn hand_over(&self) {
        let until = Instant::now() + TAKEOVER;
        self.driver.send_if_modified(|driver| {
            let is_needed = *driver == Driver::Node;
            if is_needed {
                *driver = Driver::Network { until };
            }
            is_needed
        });
    }

    /// Passes the responses to their connections, and then waits at most `wait` for an input. Call this on the node thread.
    pub(super) fn receive<T>(
        &self,
        responses: Vec<LastStep>,
        inbox: &Receiver<T>,
        wait: Duration,
    ) -> Option<T> {
        let has_responses = !responses.is_empty();
        let respond = || responses.into_iter().for_each(|step| step());
        if !self.claim() {
            if has_responses {
                self.runtime.spawn(task(async { respond() }));
            }
            return inbox.recv_timeout(wait);
        }
        let mut wake_up = lock(&self.wake_up);
        self.runtime.block_on(async {
            respond();
            let queued = inbox.try_recv();
            if queued.is_none() && !wait.is_zero() {
                wake_up.as_mut().reset(time::Instant::now() + wait);
                tokio::select! {
                    biased;
                    input = inbox.recv() => return Some(input),
                    () = wake_up.as_mut() => {}
                }
            }
            // The sockets can hold the heartbeat that resets the election timer. One pass polls them, and the next reads them.
            yield_now().await;
            yield_now().await;
            queued.or_else(|| inbox.try_recv())
        })
    }

    /// Ends a takeover if its time is up. Returns whether the node thread drives the runtime.
    fn claim(&self) -> bool {
        let driver = *self.driver.borrow();
        match driver {
            Driver::Network { until } if until <= Instant::now() => {
                self.driver.send_replace(Driver::Node);
                true
            }
            _ => driver == Driver::Node,
        }
    }

    /// Ends the loop of the network thread.
    pub(super) fn stop(&self) {
        self.driver.send_replace(Driver::Nobody);
    }

    /// Drops all tasks. Threads that are blocked in a DNS lookup do not delay that.
    pub(super) fn shut_down(self) {
        self.runtime.shutdown_background();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::thread::ThreadId;

    use super::*;
    use crate::inbox::channel::{Sender, channel};

    const LONG: Duration = Duration::from_secs(60);

    /// Runs `node` on this thread, beside a network thread.
    fn run(node: impl FnOnce(&SharedRuntime, Sender<ThreadId>, Receiver<ThreadId>)) {
        let (runtime, (sender, inbox)) = (Arc::new(SharedRuntime::new().unwrap()), channel());
        let driven = runtime.clone();
        let network = thread::spawn(move || driven.stand_by());
        node(&runtime, sender, inbox);
        runtime.stop();
        network.join().unwrap();
    }

    fn this_thread() -> ThreadId {
        thread::current().id()
    }

    /// Waits until a task runs on this thread.
    fn take_back(runtime: &SharedRuntime, sender: &Sender<ThreadId>, inbox: &Receiver<ThreadId>) {
        let end = Instant::now() + LONG;
        loop {
            let sender = sender.clone();
            runtime
                .handle()
                .spawn(async move { sender.send(this_thread()) });
            if runtime.receive(Vec::new(), inbox, LONG).unwrap() == this_thread() {
                return;
            }
            assert!(Instant::now() < end, "the node thread never runs a task");
        }
    }

    #[test]
    fn tasks_run_while_the_node_is_blocked_and_then_return_to_its_thread() {
        run(|runtime, sender, inbox| {
            for _ in 0..2 {
                take_back(runtime, &sender, &inbox);
                let (ran, has_run) = mpsc::channel();
                runtime.handle().spawn(async move { ran.send(()) });
                has_run.recv_timeout(LONG).unwrap();
            }
        });
    }

    #[test]
    fn a_node_that_never_waits_still_reads_its_sockets() {
        // No network thread can take over here.
        let (runtime, (sender, inbox)) = (SharedRuntime::new().unwrap(), channel());
        let socket = runtime.block_on(tokio::net::UdpSocket::bind("127.0.0.1:0"));
        let socket = socket.unwrap();
        let peer = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
        peer.connect(socket.local_addr().unwrap()).unwrap();
        runtime.handle().spawn(async move {
            socket.recv(&mut [0]).await.unwrap();
            sender.send(())
        });
        let receive = || runtime.receive(Vec::new(), &inbox, Duration::ZERO);
        assert_eq!(receive(), None);
        peer.send(&[0]).unwrap();
        let end = Instant::now() + LONG;
        while receive().is_none() {
            assert!(Instant::now() < end, "the socket is never read");
        }
    }

    #[test]
    fn responses_leave_before_the_wait_with_either_driver() {
        run(|runtime, sender, inbox| {
            for is_taken_over in [false, true] {
                take_back(runtime, &sender, &inbox);
                if is_taken_over {
                    runtime.hand_over();
                }
                let sender = sender.clone();
                let respond = Box::new(move || sender.send(this_thread()).unwrap());
                assert!(runtime.receive(vec![respond], &inbox, LONG).is_some());
            }
        });
    }
}
