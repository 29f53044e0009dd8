//! Three boards with the flashes of three different chips, in fast motion: messages and flashes take no time.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use embassy_futures::join::join;
use embassy_time::{Duration, MockDriver};
use raftbare_embedded::link::{Kind, MAX_PAYLOAD, Network};
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::{Layout, Store};
use raftbare_embedded::{Board, StateMachine};

use super::{new_service, pump};
use crate::support::boards::{Boards, Program};
use crate::support::nor::{Memory, Nor};
use crate::support::task::Task;

/// A board as the board crates make it: with an image ID, and with the watchdog period of the pump and the junction.
struct Controller;

impl Board for Controller {
    fn image_id(&self) -> Option<u32> {
        Some(1)
    }

    fn watchdog_ms(&self) -> Option<u32> {
        Some(pump::WATCHDOG_MS)
    }
}

/// The store of a type of board.
pub(crate) struct Chip {
    pub(crate) name: &'static str,
    /// The board of a site whose flash has the same words and sectors.
    pub(crate) board: usize,
    pub(crate) sectors: u32,
    pub(crate) cycles: u32,
    /// The file with its flash area, and the line that sets the size.
    pub(crate) source: (&'static str, &'static str),
}

#[rustfmt::skip]
pub(crate) const CHIPS: [Chip; 5] = [
    Chip { name: "Pico", board: 1, sectors: (44 + 1024) / 4, cycles: 100_000, source: ("pico/memory.x", "_store_before = 1024K;") },
    Chip { name: "nRF52840", board: 2, sectors: (44 + 384) / 4, cycles: 10_000, source: ("nrf52840-dk/memory.x", "_store_before = 384K;") },
    Chip { name: "Nucleo", board: 3, sectors: (44 + 212) / 2, cycles: 10_000, source: ("nucleo-g474re/memory.x", "_store_after = 212K;") },
    Chip { name: "Pico 2", board: 1, sectors: (44 + 1536) / 4, cycles: 100_000, source: ("pico2/memory.x", "_store_before = 1536K;") },
    Chip { name: "ESP32-C3", board: 2, sectors: 0xb + 0xe5, cycles: 100_000, source: ("esp32-c3/partitions.csv", "0x11b000, 0xe5000") },
];

type Payload = heapless::Vec<u8, MAX_PAYLOAD>;

#[derive(Default)]
struct Inbox {
    messages: RefCell<VecDeque<(u8, Payload)>>,
    waker: Cell<Option<Waker>>,
}

struct Post(u8, Rc<[Inbox; 3]>);

impl Network for Post {
    fn send(&self, to: u8, _kind: Kind, payload: Payload) {
        let inbox = &self.1[usize::from(to) - 1];
        inbox.messages.borrow_mut().push_back((self.0, payload));
        inbox.waker.take().into_iter().for_each(Waker::wake);
    }

    async fn receive(&self) -> (u8, Payload) {
        let inbox = &self.1[usize::from(self.0) - 1];
        poll_fn(|context| {
            inbox.waker.set(Some(context.waker().clone()));
            inbox
                .messages
                .borrow_mut()
                .pop_front()
                .map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

pub(crate) struct Site {
    pub(crate) programs: [Option<Task<'static, ()>>; 3],
    pub(crate) flashes: [Rc<RefCell<Memory>>; 3],
    inboxes: Rc<[Inbox; 3]>,
    /// For the clock and for random numbers.
    pub(crate) boards: Boards,
}

impl Site {
    pub(crate) const STEP_MS: u64 = 25;

    pub(crate) fn new() -> Self {
        let [one, two, three, ..] = CHIPS.map(|it| it.sectors);
        Self {
            programs: [None, None, None],
            flashes: [
                Nor::<1, 4096>::erased(one).0,
                Nor::<4, 4096>::erased(two).0,
                Nor::<8, 2048>::erased(three).0,
            ],
            inboxes: Rc::default(),
            boards: Boards::new(0, 1),
        }
    }

    pub(crate) fn store<const WORD: usize, const SECTOR: usize>(
        &self,
        id: usize,
    ) -> Store<Nor<WORD, SECTOR>> {
        let sector_len = SECTOR as u32;
        let layout = Layout {
            start: 0,
            sector_len,
            log_sectors: 16_384 / sector_len,
            snapshot_sectors: 4_096 / sector_len,
        };
        Store::new(Nor(self.flashes[id - 1].clone()), layout)
            .spread_over(0..CHIPS[id - 1].sectors * sector_len)
    }

    /// Starts a board, or restarts it.
    pub(crate) fn start<M: StateMachine>(
        &mut self,
        id: usize,
        task: impl FnOnce(&'static Service<M>) -> Program,
    ) {
        let (service, post) = (new_service(), Post(id as u8, self.inboxes.clone()));
        let config = Config::new(post.0, self.boards.random.next()).first_nodes(&[1, 2, 3]);
        let stores = (
            self.store::<1, 4096>(1),
            self.store::<4, 4096>(2),
            self.store::<8, 2048>(3),
        );
        let node = Task::new(async move {
            match id {
                1 => service.run_on(config, &post, stores.0, Controller).await,
                2 => service.run_on(config, &post, stores.1, Controller).await,
                _ => service.run_on(config, &post, stores.2, Controller).await,
            }
        });
        let both = join(node, Task::new(task(service)));
        self.inboxes[id - 1].messages.take();
        self.programs[id - 1] = Some(Task::new(async { both.await.1 }));
    }

    pub(crate) fn run(&mut self, ms: u64) {
        for _ in 0..ms / Self::STEP_MS {
            MockDriver::get().advance(Duration::from_millis(Self::STEP_MS));
            while let Some(program) = self.programs.iter_mut().flatten().find(|it| it.is_woken()) {
                let _ = Pin::new(program).poll(&mut Context::from_waker(Waker::noop()));
            }
        }
    }
}
