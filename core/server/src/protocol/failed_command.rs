//! The answer to a command that has failed in a database. The ledger keeps it like any other answer.

use raftbare_service::StateMachine;

/// The reason follows. A command whose own answer begins with these bytes fails, too.
pub(crate) const MARK: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xffraftbare failure";

/// Returns the answer to a command, or the reason why the command has failed.
pub(crate) fn open<M: StateMachine>(answer: Vec<u8>) -> Result<Vec<u8>, String> {
    match answer.strip_prefix(MARK) {
        Some(reason) if M::EXTERNAL.is_some() => Err(String::from_utf8_lossy(reason).into()),
        _ => Ok(answer),
    }
}
