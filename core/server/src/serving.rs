//! Answers the questions of clients.

use raftbare_service::engine::{ClientWrite, Error};
use raftbare_service::{RawMachine as _, StateMachine};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::connection::Connections;
use crate::input::{Call, End, LastStep};
use crate::problems::exclusion;
use crate::protocol::{Question, Reply, WATCH};

/// Writes a state. After an error, it says why this is impossible.
type Encode<M> = fn(&M, &mut Vec<u8>) -> Result<(), String>;

impl<M: StateMachine + Send> Connections<M> {
    pub(crate) async fn answer(&self, question: Question) -> Reply {
        let encode =
            |state: &M, bytes: &mut Vec<u8>| state.save(bytes).map_err(|it| it.to_string());
        self.answer_as(question, encode).await
    }

    /// Answers a question, with the state in another form.
    pub(crate) async fn answer_as(&self, question: Question, encode: Encode<M>) -> Reply {
        if let Some(problem) = exclusion(&self.status.borrow()) {
            return Reply::Excluded(problem.to_string());
        }
        match question {
            Question::Write {
                session,
                number,
                open_from,
                command,
            } => {
                let write = ClientWrite {
                    session,
                    number,
                    open_from,
                    command,
                };
                self.reply(Call::ClientWrite(write), |end| Reply::Written(end.answer))
                    .await
            }
            Question::Read { known } => self.state(Call::Read, known, encode).await,
            Question::Watch { known } => self.next_state(known, encode).await,
        }
    }

    async fn next_state(&self, known: u64, encode: Encode<M>) -> Reply {
        let mut status = self.status.clone();
        // Either this node lags, or the client has a state from before a restore. A fresh read is right for both.
        if status.borrow().applied < known {
            return self.state(Call::Read, known, encode).await;
        }
        let is_new = async { status.wait_for(|it| it.applied > known).await.is_ok() };
        match timeout(WATCH, is_new).await {
            Ok(true) => self.state(Call::Peek, known, encode).await,
            // Without a leader, this node would not hear of changes.
            Err(_) if self.status.borrow().leader.is_some() => Reply::Known,
            _ => Reply::Failed,
        }
    }

    async fn state(&self, call: Call, known: u64, encode: Encode<M>) -> Reply {
        let max = self.max_frame;
        let read = move |end: End<'_, M>| {
            if end.applied == known {
                return Reply::Known;
            }
            let (index, mut bytes) = (end.applied, Vec::new());
            match encode(end.state, &mut bytes) {
                Ok(()) if bytes.len() < max - 64 => Reply::State { index, bytes },
                Ok(()) => Reply::Invalid(format!(
                    "the state has {} bytes, which is too long for a client: write a command that returns a part of it",
                    bytes.len()
                )),
                Err(error) => Reply::Invalid(error),
            }
        };
        self.reply(call, read).await
    }

    async fn reply(
        &self,
        call: Call,
        then: impl FnOnce(End<'_, M>) -> Reply + Send + 'static,
    ) -> Reply {
        let end = self.call(call, then).await;
        end.map_or(Reply::Failed, |it| it.unwrap_or_else(Reply::from))
    }

    /// Makes a call of this node, and returns what `then` makes of its end. `None`: the node has stopped.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        call: Call,
        then: impl FnOnce(End<'_, M>) -> T + Send + 'static,
    ) -> Option<Result<T, Error>> {
        let place = self.questions.take(0).await;
        let (sender, answer) = oneshot::channel();
        let then = move |end: Result<End<'_, M>, Error>| {
            let end = end.map(then);
            let last_step = move || {
                // The client can be gone.
                let _ = sender.send(end);
                drop(place);
            };
            Some(Box::new(last_step) as LastStep)
        };
        self.calls.push((call, Box::new(then)));
        answer.await.ok()
    }
}
