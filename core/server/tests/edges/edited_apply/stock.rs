//! A stock in several editions. To a node, each edition is another binary, because its type has another name.

use std::collections::HashMap;

use raftbare_server::{Context, StateMachine, decode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize, Serializer};

pub(crate) type Old = Stock<0, NO_EDIT, ()>;
/// Has the same state, but a corrected response, and no poison command.
pub(crate) type Rebuilt = Stock<0, CORRECTED, ()>;
pub(crate) type Limited = Stock<0, LIMIT, ()>;
pub(super) type LimitedV1 = Stock<1, LIMIT, ()>;
pub(super) type DoubledV1 = Stock<1, DOUBLE, ()>;
pub(super) type GramsV1 = Stock<1, GRAMS, ()>;
pub(super) type LimitedWithField = Stock<1, LIMIT, u64>;
pub(super) type GatedWithField = Stock<1, GATED_LIMIT, u64>;

const NO_EDIT: u8 = 0;
const CORRECTED: u8 = 1;
/// A mistake: old deliveries of more than 100 items are refused too.
const LIMIT: u8 = 2;
const GATED_LIMIT: u8 = 3;
/// A mistake that changes no response.
const DOUBLE: u8 = 4;
/// Stores grams instead of kilograms.
const GRAMS: u8 = 5;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Add(u64),
    /// Changes nothing but the length of the log.
    Pad(String),
    Tag(u32),
    Label(u32),
    Poison,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Response {
    Accepted,
    Refused,
    Text(String),
    Tags(HashMap<u32, u32>),
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Stock<const VERSION: u32, const EDIT: u8, Field> {
    pub(crate) count: u64,
    tags: HashMap<u32, u32>,
    #[serde(serialize_with = "as_list")]
    labels: HashMap<u32, u32>,
    field: Field,
}

/// Hides from the digest that the order is arbitrary.
fn as_list<S: Serializer>(map: &HashMap<u32, u32>, to: S) -> Result<S::Ok, S::Error> {
    Vec::from_iter(map).serialize(to)
}

pub(super) trait Edition: StateMachine<Command = Command, Answer = Response> + Send {
    fn count(&self) -> u64;
}

pub(crate) trait Field: Default + Serialize + DeserializeOwned + Send + 'static {}

impl Field for () {}
impl Field for u64 {}

impl<const VERSION: u32, const EDIT: u8, F: Field> Edition for Stock<VERSION, EDIT, F> {
    fn count(&self) -> u64 {
        self.count
    }
}

impl<const VERSION: u32, const EDIT: u8, F: Field> StateMachine for Stock<VERSION, EDIT, F> {
    type Command = Command;
    type Answer = Response;
    const VERSION: u32 = VERSION;

    fn apply(&mut self, command: Command, context: &Context) -> Response {
        let has_limit = EDIT == LIMIT || (EDIT == GATED_LIMIT && context.version >= 1);
        let entries = |count| (0..count).map(|key| (key, key));
        match command {
            Command::Add(101..) if has_limit => return Response::Refused,
            Command::Add(items) if EDIT == DOUBLE => self.count += 2 * items,
            Command::Add(items) if EDIT == GRAMS => self.count += 1_000 * items,
            Command::Add(items) => self.count += items,
            Command::Pad(_) if EDIT == CORRECTED => return Response::Text("ignored".into()),
            Command::Pad(_) => return Response::Text("ingored!".into()),
            Command::Tag(count) => {
                self.tags.extend(entries(count));
                return Response::Tags(self.tags.clone());
            }
            Command::Label(count) => self.labels.extend(entries(count)),
            Command::Poison => assert!(EDIT == CORRECTED, "a planted panic"),
        }
        Response::Accepted
    }

    fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
        let old: Old = decode(state)?;
        Some(Self {
            count: old.count * if EDIT == GRAMS { 1_000 } else { 1 },
            tags: old.tags,
            labels: old.labels,
            field: F::default(),
        })
    }
}
