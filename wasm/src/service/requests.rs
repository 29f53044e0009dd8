//! The requests of a [`Member`], and their outcomes for JavaScript.

use alloc::vec::Vec;

use raftbare_service::engine::{Engine, Error, RequestId};

use super::disk::Payload;
use super::items::{Items, Kind, Outcome};
use super::machine::Machine;
use super::member::{Member, Request};

impl Member {
    /// Writes the outcome of a request. Returns the index that must be applied before the request resolves.
    pub(super) fn put_response(
        &mut self,
        id: RequestId,
        response: &Result<Vec<u8>, Error>,
        items: &mut Vec<u8>,
    ) -> u64 {
        let Some(position) = self
            .requests
            .iter()
            .position(|request| request.engine_id == id)
        else {
            return 0;
        };
        let request = self.requests.remove(position);
        let javascript_id = request.map_or(0, |request| request.javascript_id);
        let (outcome, index) = match response {
            Ok(bytes) => {
                let index = bytes.as_slice().try_into().map(u64::from_le_bytes);
                // A read has an empty response, and the state is already up to date.
                (Outcome::Done, index.unwrap_or(self.engine.applied()))
            }
            Err(error) => (outcome(error), 0),
        };
        items.kind(Kind::Answer);
        items.number(javascript_id);
        items.number(outcome as u64);
        items.number(index);
        index
    }

    /// Starts a request. Returns the ID by which JavaScript knows it.
    pub(super) fn request(
        &mut self,
        start_request: impl FnOnce(&mut Engine<Machine, Payload>) -> Result<RequestId, Error>,
    ) -> Result<u64, Error> {
        let id = match self.fault() {
            Some(_) => Err(Error::Outdated),
            None => start_request(&mut self.engine),
        };
        self.last_javascript_id = self.last_javascript_id.saturating_add(1);
        let request = Request {
            engine_id: id?,
            javascript_id: self.last_javascript_id,
        };
        self.requests.push_back(request);
        Ok(self.last_javascript_id)
    }
}

/// Returns the outcome that JavaScript sees for an error.
pub(super) fn outcome(error: &Error) -> Outcome {
    match error {
        Error::TooLong(_) => Outcome::TooLong,
        Error::Busy => Outcome::Busy,
        Error::NeedsVersion(_) => Outcome::NeedsVersion,
        Error::Outdated => Outcome::Outdated,
        Error::UnknownSession => Outcome::UnknownSession,
        _ => Outcome::TimedOut,
    }
}
