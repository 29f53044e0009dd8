//! [`Fields`]: the JSON form of a step.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;

use raftbare::NodeId;
use serde::Deserialize;
use serde_json::Number;

use super::outline::Outline;
use super::step::{Did, Place, State, Step};
use crate::notation::{parse_message, whole};

/// The number of a node. Some programs write `2` as `2.0`.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "Number")]
struct Id(NodeId);

impl TryFrom<Number> for Id {
    type Error = String;

    fn try_from(number: Number) -> Result<Self, String> {
        let whole = || number.as_f64().filter(|&it| it as u32 as f64 == it);
        let id = number.as_u64().or_else(|| whole().map(|it| it as u64));
        let id = id.ok_or_else(|| format!("{number} is not the number of a node"))?;
        Ok(Self(NodeId::new(id)))
    }
}

/// The fields of a line that the rules need.
#[derive(Debug, Deserialize)]
pub(super) struct Fields<'a> {
    at: Option<f64>,
    node: Id,
    #[serde(borrow)]
    did: Cow<'a, str>,
    to: Option<Id>,
    message: Option<String>,
    now: Option<String>,
    alone: Option<Id>,
}

impl Fields<'_> {
    /// Returns the step with all parts that can be read, and the error of another part.
    pub(super) fn step<'a>(&self, place: Place<'a>, text: &'a str) -> (Step<'a>, Option<String>) {
        let (did, now) = (self.did(), self.state());
        let error = did.as_ref().err().or(now.as_ref().err()).cloned();
        let step = Step {
            place,
            text,
            at: self.at,
            node: self.node.0,
            // A state that cannot be read is like a state that is written late.
            follows_gap: did.is_err(),
            did: did.unwrap_or(Did::Other),
            now: now.unwrap_or(None),
            alone: self.alone.map(|id| id.0),
        };
        (step, error)
    }

    fn did(&self) -> Result<Did, String> {
        let is_send = match &*self.did {
            "start" | "crash" => return Ok(Did::Restart),
            "send" => true,
            "receive" => false,
            "timeout" | "propose" | "drop" | "note" => return Ok(Did::Other),
            other => return Err(format!("the event {other:?} is unknown")),
        };
        let text = self.message.as_deref().ok_or("\"message\" is missing")?;
        if let Some(snapshot) = text.strip_prefix("snapshot ") {
            let position = whole(snapshot, |parser| {
                let position = parser.position()?;
                parser.expect(" ")?;
                parser.config().map(|_| position)
            })?;
            return Ok(if is_send {
                Did::Other
            } else {
                Did::Install(position)
            });
        }
        let message = parse_message(text)?;
        if !is_send {
            return Ok(Did::Receive(message));
        }
        self.expect_own(message.from(), "message")?;
        let to = self.to.ok_or("\"to\" is missing")?;
        Ok(Did::Send(to.0, message))
    }

    fn state(&self) -> Result<Option<Box<State>>, String> {
        let Some(text) = &self.now else {
            return Ok(None);
        };
        let state = whole(text, |parser| parser.node_with(Outline::parse))?;
        self.expect_own(state.id, "state")?;
        Ok(Some(Box::new(state)))
    }

    fn expect_own(&self, id: NodeId, what: &str) -> Result<(), String> {
        match id == self.node.0 {
            true => Ok(()),
            false => Err(format!("node {} has a {what} of node {id}", self.node.0)),
        }
    }
}
