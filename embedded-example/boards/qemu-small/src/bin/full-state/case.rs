//! [`Case`]: the arguments of a run, such as `collection=map watcher=true heap=45056`.

use core::str::FromStr;

use semihosting::experimental::env;

use crate::heap::HEAP_LEN;
use crate::shelf::Collection;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Case {
    pub(crate) collection: Collection,
    /// Whether a task of the leader watches the state.
    pub(crate) watcher: bool,
    /// Whether the leader tracks the presence, and node 3 fails once the state is full.
    pub(crate) failure: bool,
    /// The ID of the node that writes.
    pub(crate) writer: u8,
    /// The number of its tasks that overwrite items at the same time, up to 8.
    pub(crate) tasks: usize,
    /// Whether the leader has a spare heap.
    pub(crate) spare: bool,
    /// The number of items that the leader must admit, no more and no fewer.
    pub(crate) limit: Option<usize>,
    /// The number of items at which the state stops growing, if it is not to become full.
    pub(crate) items: Option<usize>,
    /// Whether the leader of the full state restarts as a follower without a spare heap.
    pub(crate) demotion: bool,
    /// The size of the leader's heap in bytes.
    pub(crate) heap: usize,
    /// The bytes of that heap which the leader counts as free, but cannot allocate.
    pub(crate) margin: usize,
    /// The size of the leader's heap while the state grows, if it differs. The cluster then restarts with `heap`.
    pub(crate) earlier_heap: Option<usize>,
}

impl Case {
    pub(crate) fn from_arguments() -> Self {
        let mut case = Self {
            collection: Collection::List,
            watcher: true,
            failure: false,
            writer: 1,
            tasks: 1,
            spare: false,
            limit: None,
            items: None,
            demotion: false,
            heap: HEAP_LEN,
            margin: 0,
            earlier_heap: None,
        };
        let arguments = env::args::<256>().expect("there is a command line");
        for argument in (&arguments).skip(1) {
            let argument = argument.expect("an argument is text");
            match argument.split_once('=') {
                Some(("collection", value)) => case.collection = parse(value),
                Some(("watcher", value)) => case.watcher = parse(value),
                Some(("failure", value)) => case.failure = parse(value),
                Some(("writer", value)) => case.writer = parse(value),
                Some(("tasks", value)) => case.tasks = parse(value),
                Some(("spare", value)) => case.spare = parse(value),
                Some(("limit", value)) => case.limit = Some(parse(value)),
                Some(("items", value)) => case.items = Some(parse(value)),
                Some(("demotion", value)) => case.demotion = parse(value),
                Some(("heap", value)) => case.heap = parse(value),
                Some(("margin", value)) => case.margin = parse(value),
                Some(("earlier_heap", value)) => case.earlier_heap = Some(parse(value)),
                _ => panic!("`{argument}` is not NAME=VALUE for a field of `Case`"),
            }
        }
        case
    }
}

fn parse<T: FromStr>(value: &str) -> T {
    value
        .parse()
        .unwrap_or_else(|_| panic!("`{value}` is not a value of this argument"))
}
