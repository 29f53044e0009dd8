//! [`encode_command`]: the bytes of a command, as they enter the log.

use raftbare_service::StateMachine;
use raftbare_service::engine;
use raftbare_service::engine::round_trip::{Defect, check_encoding};

use crate::Error;

/// Encodes a command. A command with an omitted field is refused here, because its bytes can decode as another command.
pub(crate) fn encode_command<M: StateMachine>(command: &M::Command) -> Result<Vec<u8>, Error> {
    let explain = |defect: Defect| {
        Error::Invalid(format!(
            "the command cannot be serialized, because {defect}"
        ))
    };
    check_encoding(command).map_err(explain)?;
    Ok(engine::encode_command::<M>(command)?)
}
