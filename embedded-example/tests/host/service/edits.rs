//! An edited firmware does not change confirmed data, and a correct firmware is never refused.

use std::any::type_name;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use raftbare_embedded::service::{Error, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::{Cluster, Image};

/// Defines a state machine with one field. The second closure is an `upgrade` from an `i64`.
macro_rules! machine {
    ($name:ident($state:ty), $command:ty, $version:expr, |$it:ident, $n:ident| $apply:expr $(, |$old:ident| $upgrade:expr)?) => {
        #[derive(Default, Clone, serde::Serialize, serde::Deserialize)]
        struct $name($state);

        impl raftbare_embedded::StateMachine for $name {
            type Command = $command;
            type Answer = ();
            const VERSION: u32 = $version;

            fn apply(&mut self, $n: $command, _: &raftbare_embedded::Context) {
                let Self($it) = self;
                $apply;
            }

            $(fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
                raftbare_embedded::decode(state).map(|$old: i64| Self($upgrade))
            })?
        }
    };
}

mod apply;
mod correct;
mod divergence;
mod timers;
mod types;
mod variants;

/// Adds each command times `FACTOR`, which stands for an edit of `apply`.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Sum<const FACTOR: i64 = 1> {
    total: i64,
}

impl<const FACTOR: i64> StateMachine for Sum<FACTOR> {
    type Command = i64;
    type Answer = ();

    fn apply(&mut self, amount: i64, _: &Context) {
        self.total += amount * FACTOR;
    }
}

/// Boards on which each state machine is an image of its own.
struct Bench {
    cluster: Cluster,
    /// Stands for the rest of the program. `None` is a port without an image ID.
    build: Option<u32>,
}

impl Bench {
    fn new(count: usize, seed: u64) -> Self {
        Self {
            cluster: Cluster::new(count, seed),
            build: Some(0),
        }
    }

    /// Makes the next firmware another image, as any edit of its source does.
    fn rebuild(&mut self) -> &mut Self {
        self.build = self.build.map(|build| build + 1);
        self
    }

    fn image<M>(&self) -> Image {
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let id = |build| hasher.hash_one((type_name::<M>(), build)) as u32;
        Image(self.build.map(id))
    }

    fn flash<M: StateMachine>(&mut self, id: usize) -> &'static Service<M> {
        self.cluster.install_on(id, self.image::<M>())
    }

    fn flash_all<M: StateMachine>(&mut self) -> Vec<&'static Service<M>> {
        let ids = 1..=self.cluster.boards.len();
        ids.map(|id| self.flash(id)).collect()
    }

    fn run(&mut self, ms: u64) {
        self.cluster.boards.run(ms);
    }

    fn below(&mut self, bound: usize) -> usize {
        self.cluster.boards.random.below(bound)
    }

    /// Lets a random time pass. Short times are likely, because they end within a boot.
    fn run_a_while(&mut self) {
        let bound = [10, 70, 400, 1_500][self.below(4)];
        let ms = self.below(bound);
        self.run(ms as u64);
    }

    #[track_caller]
    fn write<M: StateMachine>(
        &mut self,
        service: &Service<M>,
        commands: impl IntoIterator<Item = M::Command>,
    ) {
        for command in commands {
            self.cluster.wait(service.write(command)).unwrap();
        }
    }

    fn read<M: StateMachine, T: Send + 'static>(
        &mut self,
        service: &Service<M>,
        read: fn(&M) -> T,
    ) -> Result<T, Error> {
        self.cluster.wait(service.read(read))
    }

    /// Flashes all boards, writes, and pauses until they have stored their commit marks.
    #[track_caller]
    fn fill<M: StateMachine>(
        &mut self,
        commands: impl IntoIterator<Item = M::Command>,
    ) -> Vec<&'static Service<M>> {
        let all = self.flash_all();
        self.write(all[0], commands);
        self.run(1_200);
        all
    }

    /// Flashes all boards, and returns what each of them reads.
    #[track_caller]
    fn boot<M: StateMachine, T: Send + PartialEq + std::fmt::Debug + 'static>(
        &mut self,
        read: fn(&M) -> T,
    ) -> Result<T, Error> {
        let all = self.flash_all();
        let first = self.read(all[0], read);
        for other in &all[1..] {
            assert_eq!(self.read(other, read), first);
        }
        first
    }

    #[track_caller]
    fn total<const FACTOR: i64>(&mut self) -> Result<i64, Error> {
        self.boot(|sum: &Sum<FACTOR>| sum.total)
    }
}
