//! [`Tally`]: what has become of the commands of a test, and which refusals are mistakes.

use alloc::format;
use alloc::string::{String, ToString};

use raftbare_service::StateMachine;
use raftbare_service::engine::round_trip::{check_decoding, check_encoding};
use raftbare_service::engine::{Error, describe, encode_command};

/// Counts commands over all seeds of a test.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Tally {
    pub(super) applied: u64,
    drawn: u64,
    too_long: u64,
    /// The limit that those commands have exceeded.
    max_bytes: usize,
}

impl Tally {
    /// Counts a command that a client has sent. Fails if the command shows a mistake in the state machine.
    pub(super) fn record<M: StateMachine>(
        &mut self,
        command: &M::Command,
        refusal: Option<Error>,
    ) -> Result<(), String> {
        self.drawn += 1;
        match refusal {
            Some(error @ (Error::Unwritable | Error::Unreadable)) => {
                let cause = cause::<M>(command, error);
                let command = describe(command);
                return Err(format!("nodes refuse the command {command}: {cause}"));
            }
            Some(Error::TooLong(max_bytes)) => {
                self.too_long += 1;
                self.max_bytes = max_bytes;
            }
            // Other refusals, such as backpressure, depend on the moment and not on the command.
            _ => {}
        }
        let needed = M::needs_version(command);
        if needed > M::VERSION {
            return Err(format!(
                "`needs_version` returns {needed} for the command {}, but `VERSION` is {}: raise `VERSION`, or real \
                 nodes accept the command before all of them know it",
                describe(command),
                M::VERSION
            ));
        }
        Ok(())
    }

    /// Says how many commands were too long, if any were.
    pub(super) fn too_long_notice(&self) -> Option<String> {
        (self.too_long > 0).then(|| {
            format!(
                "{} of {} commands were not tested, because simulated nodes accept at most {} bytes: draw shorter commands",
                self.too_long, self.drawn, self.max_bytes
            )
        })
    }
}

/// Names the serde attribute behind a refusal, if there is one.
fn cause<M: StateMachine>(command: &M::Command, error: Error) -> String {
    let defect = match encode_command::<M>(command) {
        Ok(bytes) => check_encoding(command).and_then(|()| check_decoding(command, &bytes)),
        Err(_) => check_encoding(command),
    };
    defect.map_or_else(|defect| defect.to_string(), |()| error.to_string())
}
