//! Selects the backend of a state machine. This is the only place in the server that reads `StateMachine::HOOKS`, which says
//! whether the state is a database.

use std::any::Any;

use raftbare_service::StateMachine;
use raftbare_service::engine::Hooks;

use super::BackendType;
use super::memory::MemoryBackend;

/// Returns the type of backend that runs `M`.
///
/// # Panics
///
/// Panics if `M` has the hooks of a database, but is not this crate's `Sqlite`.
pub(crate) fn of<M: StateMachine + Send>() -> &'static BackendType<M> {
    // A `match` at run time would compile the memory backend for each database, too.
    let backend: &'static dyn Any = const {
        match M::HOOKS {
            Hooks::None | Hooks::Predecessor(_) => &MemoryBackend::<M>::TYPE,
            Hooks::Database { backend, .. } => backend,
        }
    };
    backend
        .downcast_ref()
        .expect("this state machine has no backend: remove its `HOOKS`")
}
