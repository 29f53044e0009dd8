//! Names that public items had before, so that existing programs compile.

use alloc::collections::BTreeSet;

use raftbare::{NodeId, NodeOptions};

use crate::async_storage::AsyncStorageFlaw;
use crate::integration::Integration;
use crate::options::Options;
use crate::random::Random;
use crate::script::Verb;
use crate::server::Server;
use crate::simulation::Simulation;

pub mod late {
    pub use crate::async_storage::{
        AsyncStorageFlaw as LateFlaw, AsyncStorageServer as LateServer, mixed_world, world,
    };
}

pub mod medium {
    pub use crate::crash_file::CrashFile as Medium;
}

impl Options {
    #[doc(hidden)]
    #[must_use]
    pub fn rough(random: &mut Random) -> Self {
        Self::with_random_faults(random)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn rough_with_nodes(random: &mut Random) -> (Self, NodeOptions) {
        Self::with_random_faults_and_nodes(random)
    }
}

impl Simulation {
    #[doc(hidden)]
    #[must_use]
    pub fn rough(seed: u64) -> Self {
        Self::with_random_faults(seed)
    }
}

impl<I: Integration> Simulation<I> {
    #[doc(hidden)]
    #[must_use]
    pub fn rough_with_integration(seed: u64, start: impl FnMut(NodeId) -> I) -> Self {
        Self::with_integration_and_random_faults(seed, start)
    }
}

impl Server {
    #[doc(hidden)]
    #[must_use]
    pub fn with_late_flaw(self, flaw: Option<AsyncStorageFlaw>) -> Self {
        self.with_async_storage_flaw(flaw)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn is_late(&self) -> bool {
        self.has_async_storage()
    }
}

impl Verb {
    /// Constructs [`Verb::Create`]. A pattern must name that variant.
    // A second variant would break the exhaustive matches of programs that know only `Create`.
    #[deprecated = "renamed to `Create`"]
    #[doc(hidden)]
    #[expect(non_snake_case, reason = "it stands in for a variant")]
    #[must_use]
    pub const fn Found(id: NodeId, voters: BTreeSet<NodeId>) -> Self {
        Self::Create(id, voters)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::script::Script;
    use crate::server::LateFlaw::{self, WritesOutOfOrder};

    #[test]
    #[expect(deprecated, reason = "programs for 0.1.0 use these names")]
    fn the_names_of_0_1_0_keep_their_meaning() {
        let id = NodeId::new(1);
        let script = Script::parse("found 1 {1}").expect("it is a script");
        assert_eq!(script.lines()[0].verb, Some(Verb::Found(id, [id].into())));

        let flaw: Option<LateFlaw> = Some(WritesOutOfOrder);
        assert_eq!(
            Server::new(id, None).with_late_flaw(flaw),
            Server::new(id, None).with_async_storage_flaw(flaw)
        );
    }
}
