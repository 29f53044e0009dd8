//! [`encode_command`]: the bytes of a command, as they enter the log.

use raftbare_service::StateMachine;
use raftbare_service::engine;
use raftbare_service::engine::round_trip::{Defect, check_command, check_encoding};

use crate::Error;

/// Encodes a command. Only its sender can tell that the bytes would decode as another command.
pub(crate) fn encode_command<M: StateMachine>(command: &M::Command) -> Result<Vec<u8>, Error> {
    let explain = |defect: Defect| {
        Error::Invalid(format!(
            "the command cannot be serialized, because {defect}"
        ))
    };
    let bytes = engine::encode_command::<M>(command);
    let bytes =
        bytes.map_err(|error| check_encoding(command).err().map_or(error.into(), explain))?;
    check_command(command, &bytes, M::MAX_COMMAND_DEPTH).map_err(explain)?;
    Ok(bytes)
}
