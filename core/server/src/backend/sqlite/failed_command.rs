//! Encodes the failure of a database command as an answer, which the session table stores like any other answer.

/// The prefix of a failure, followed by the reason. A command whose own answer begins with these bytes also fails.
pub(super) const MARK: &[u8] = b"\xff\xff\xff\xff\xff\xff\xff\xffraftbare failure";

/// Returns the answer to a command, or the reason why the command has failed.
pub(super) fn open(answer: Vec<u8>) -> Result<Vec<u8>, String> {
    match answer.strip_prefix(MARK) {
        Some(reason) => Err(String::from_utf8_lossy(reason).into()),
        None => Ok(answer),
    }
}
