//! [`ReadPool`]: the thread pool that reads a database. Each read runs in its own transaction.

use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::{self, JoinHandle, ThreadId};
use std::time::Duration;

use raftbare_service::engine::Error;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use rusqlite::{Connection, InterruptHandle};
use tracing::warn;

use super::database::Database;
use super::functions;
use super::read_gate::ReadGate;
use super::state::Sqlite;
use super::writer::Writer;
use crate::erased::AnyState;
use crate::inbox::read_queue::ReadQueue;
use crate::inbox::{Callback, Completion};
use crate::storage::database::{files, metadata};
use crate::util::deadline::Deadline;
use crate::util::lock::lock;
use crate::util::tasks::{SQL_STACK_BYTES, job};

/// A thread is started when all others are busy, up to this number.
const MAX_THREADS: usize = 16;
/// A read checks its deadline after this many SQLite instructions.
const INSTRUCTIONS: i32 = 2_000;

thread_local! {
    /// Whether a read may have changed the settings of this thread's connection, which later reads must not inherit.
    static IS_CHANGED: Cell<bool> = const { Cell::new(false) };
}

/// Dropping the pool interrupts the running reads, and closes their connections.
pub(super) struct ReadPool<D> {
    shared: Arc<Shared<D>>,
    threads: Vec<JoinHandle<()>>,
}

struct Shared<D> {
    path: PathBuf,
    queue: Mutex<Queue>,
    wakeup: Condvar,
    gate: Arc<ReadGate>,
    is_closed: Arc<AtomicBool>,
    /// The deadline and the connection of each thread.
    readers: Mutex<HashMap<ThreadId, (Deadline, InterruptHandle)>>,
    database: PhantomData<fn() -> D>,
}

struct Queue {
    reads: ReadQueue,
    /// The number of threads that are waiting for a read, or starting.
    idle: usize,
}

impl<D: Database> ReadPool<D> {
    pub(super) fn new(path: &Path, gate: Arc<ReadGate>) -> Self {
        let shared = Shared {
            path: path.to_owned(),
            queue: Mutex::new(Queue {
                reads: ReadQueue::default(),
                idle: 0,
            }),
            wakeup: Condvar::new(),
            gate,
            is_closed: Arc::default(),
            readers: Mutex::default(),
            database: PhantomData,
        };
        Self {
            shared: Arc::new(shared),
            threads: Vec::new(),
        }
    }

    /// Queues a read. It sees the last transaction that is committed when a thread picks it up.
    pub(super) fn read(&mut self, then: Callback) {
        let mut queue = lock(&self.shared.queue);
        queue.reads.push(then);
        if queue.reads.len() > queue.idle && self.threads.len() < MAX_THREADS {
            let shared = self.shared.clone();
            // If the spawn fails, the read waits for an existing thread, or times out.
            let thread = thread::Builder::new()
                .name("raft-read".into())
                .stack_size(SQL_STACK_BYTES)
                .spawn(job(move || shared.run()));
            queue.idle += usize::from(thread.is_ok());
            self.threads.extend(thread);
        }
        drop(queue);
        self.shared.wakeup.notify_one();
    }

    /// Interrupts the overdue reads that their progress handlers miss: `count(*)` scans a table in one instruction.
    pub(super) fn interrupt_overdue(&self) {
        for (deadline, connection) in lock(&self.shared.readers).values() {
            deadline.enforce(|| connection.interrupt());
        }
    }

    /// Closes the pool, and returns the reads that have not started.
    pub(super) fn close(self) -> VecDeque<Callback> {
        lock(&self.shared.queue).reads.take_all()
    }
}

impl<D> Drop for ReadPool<D> {
    fn drop(&mut self) {
        let queue = lock(&self.shared.queue);
        self.shared.is_closed.store(true, Relaxed);
        drop(queue);
        self.shared.wakeup.notify_all();
        self.shared.gate.retire();
        // An interrupt between two statements has no effect.
        while !self.threads.iter().all(JoinHandle::is_finished) {
            lock(&self.shared.readers)
                .values()
                .for_each(|it| it.1.interrupt());
            thread::sleep(Duration::from_millis(1));
        }
        self.threads.drain(..).for_each(|it| drop(it.join()));
    }
}

impl<D: Database> Shared<D> {
    fn run(&self) {
        let mut state = None;
        while let Some(then) = self.next() {
            let pass = self.gate.enter();
            let begun = self
                .begin(&mut state)
                .inspect_err(|error| warn!(%error, "cannot read the database"));
            let end = begun.ok().zip(state.as_ref());
            let end = end.map(|(applied, state)| Completion {
                state: AnyState::new(state),
                applied,
                answer: Vec::new(),
            });
            let last_step = then.run(end.ok_or(Error::Busy));
            Deadline::of_this_thread().clear();
            // A transaction that stays open would keep the WAL from being reused.
            state.take_if(|it| IS_CHANGED.take() || run(it, "ROLLBACK").is_err());
            drop(pass);
            lock(&self.queue).idle += 1;
            last_step.into_iter().for_each(|step| step());
        }
    }

    /// Waits for a read. Returns `None` once the pool is closed.
    fn next(&self) -> Option<Callback> {
        let mut queue = lock(&self.queue);
        while !self.is_closed.load(Relaxed) {
            if let Some(read) = queue.reads.pop() {
                queue.idle -= 1;
                return Some(read);
            }
            queue = self
                .wakeup
                .wait(queue)
                .unwrap_or_else(PoisonError::into_inner);
        }
        None
    }

    /// Begins a read transaction, and returns the applied index that it sees.
    fn begin(&self, state: &mut Option<Sqlite<D>>) -> rusqlite::Result<u64> {
        let state = match state {
            Some(state) => state,
            none => none.insert(Sqlite::new(Writer::of_reader(self.connect()?))),
        };
        run(state, "BEGIN")?;
        metadata::applied(state)
    }

    fn connect(&self) -> rusqlite::Result<Connection> {
        let (mut connection, is_closed) =
            (files::connect_to_read(&self.path)?, self.is_closed.clone());
        connection.execute_batch("PRAGMA cache_size = -1000")?;
        functions::register(&connection, D::prepare)?;
        connection.authorizer(Some(note_changes))?;
        let deadline = Deadline::of_this_thread();
        let reader = (deadline.clone(), connection.get_interrupt_handle());
        lock(&self.readers).insert(thread::current().id(), reader);
        let should_interrupt = move || is_closed.load(Relaxed) || deadline.enforce(|| ());
        connection.progress_handler(INSTRUCTIONS, Some(should_interrupt))?;
        Ok(connection)
    }
}

fn note_changes(context: AuthContext<'_>) -> Authorization {
    let is_change = match context.action {
        AuthAction::Attach { .. } => true,
        // The argument of a pragma such as `table_info` or `index_list` is no setting.
        AuthAction::Pragma {
            pragma_name: name,
            pragma_value: Some(_),
        } => !(name.ends_with("info") || name.ends_with("_list")),
        _ => false,
    };
    IS_CHANGED.set(IS_CHANGED.get() || is_change);
    Authorization::Allow
}

fn run(connection: &Connection, sql: &str) -> rusqlite::Result<usize> {
    connection.prepare_cached(sql)?.execute([])
}
