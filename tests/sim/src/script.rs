//! Scenarios as text: what happens to a cluster, line by line, without a clock and without randomness.
//!
//! Each line begins with a verb. Lines that start with `#` are comments, and blank lines are ignored. Lines that start
//! with two spaces are the output of the line above, and are ignored too. So an indented verb is an error. Values are in the core's notation
//! ([`raftbare::notation`]). Scripts are stored in files and links, so the meaning of a verb never changes; new
//! behavior gets a new verb.
//!
//! | Verb | Effect |
//! |---|---|
//! | `start IDS` | starts new nodes that are in no cluster |
//! | `witness IDS` | starts new [witnesses](raftbare::witness), which all servers know as such. They vote once a configuration names them |
//! | `restart IDS` | restarts nodes from their disks |
//! | `restart IDS tTERM vote VOTE LOG` | restarts nodes with this on their disks: `restart 1,2 t2 vote - snapshot {1,2,3} log 0/0[term(1)]` |
//! | `crash IDS` | stops nodes, which lose everything that is not on their disks |
//! | `create ID SET` | creates a cluster of these voters: `create 1 {1,2,3}`. `found` means the same |
//! | `timeout IDS` | fires the timers of these nodes |
//! | `propose ID [COUNT]` | proposes this number of commands, or one |
//! | `config ID CONFIG` | proposes a configuration: `config 1 {1,2}->{2,3}+{4}` |
//! | `heartbeat ID` | calls [`Node::heartbeat`](raftbare::Node::heartbeat) |
//! | `transfer ID TARGET` | starts a leadership transfer: `transfer 1 3`; `transfer 1 -` aborts it |
//! | `read ID` | starts a read |
//! | `reads ID` | prints the status of the node's reads |
//! | `status ID POSITION` | prints the status of a proposal |
//! | `snapshot ID` | takes a snapshot of all applied entries |
//! | `deliver [MESSAGES]` | delivers messages in flight, oldest first; the replies stay in flight |
//! | `settle [LINKS]` | delivers messages until no message is in flight |
//! | `lose [MESSAGES]` | drops messages |
//! | `duplicate [MESSAGES]` | puts a copy of each message in flight |
//! | `hold [MESSAGES]` | holds messages back until `release` |
//! | `release [MESSAGES]` | puts held messages in flight again |
//! | `truncate COUNT [MESSAGES]` | shortens each call to this number of entries |
//! | `cut LINKS` | drops all messages that are sent over these links from now on |
//! | `mend [LINKS]` | repairs links |
//! | `inject ID MESSAGE` | delivers a late, copied or forged message: `inject 3 1 t2 #5 RequestVoteReply granted` |
//! | `inject ID snapshot POSITION CONFIG` | delivers a snapshot |
//! | `manual IDS` | holds the actions of these nodes until `take`. By default they are executed after each input |
//! | `take ID [COUNT]` | executes this number of pending actions, or all |
//! | `auto IDS` | executes all pending actions, and from now on those of each input |
//! | `tear ID COUNT` | cuts the power during the next pending append, after this number of its entries was stored |
//! | `write IDS [COUNT]` | with `asynchronous` disks: makes this number of pending writes, oldest first, or all |
//! | `report IDS` | reports the latest writes of the hard state and the log, which covers all earlier ones |
//! | `report IDS REPORT` | delivers a late or repeated report: `report 1 t2 vote 3`, `report 1 2/7` |
//! | `flaw IDS FLAW` | gives these nodes a bug: `flaw * VoteNotStored`; `flaw * -` removes it |
//! | `options IDS OPTIONS` | sets options, also for later restarts: `options * stable 8`; `options * default` |
//! | `pending ID` | prints the pending actions |
//! | `show [IDS]` | prints the state of nodes |
//! | `count [LINKS]` | prints the number of messages and entries since the last `count` |
//! | `expect IDS FACTS` | fails unless these facts are true: `expect 2,3 follower t3 like 1` |
//!
//! A witness stores its record and replies at once. It accepts `crash`, `restart` from its own disk, `timeout`, `inject`
//! with a message, `show` and `expect`. `options *` and `flaw *` leave it out.
//!
//! ```text
//! IDS      = "*" | id { "," id }                     1   1,2,3   *   executed in this order; an id can be repeated
//! LINKS    = IDS ( "->" | "<->" ) IDS                1->2   *->3   1<->2,3
//! MESSAGES = LINKS [ " next" | " nth " place | " #" number ]
//!                                                    all messages, the oldest, the second (2), those with this number
//! FLAW     = "-" | a name of flaw::Flaw
//! OPTIONS  = "default" | option { " " option }           options that are not listed have their defaults
//! option   = "stable " silent timeouts | "transfer-timeouts " timeouts | "campaign-delay " timeouts
//!          | "never-leads" | "refuses-lost-tail"
//!          | "asynchronous"               data waits for `write`, and the node for `report`
//!          | "events"                     prints the node's events; for all options see raftbare::NodeOptions
//! REPORT   = position | "t" term " vote " ( id | "-" )
//! FACTS    = fact { " " fact }
//! fact     = role | "pre-candidate" | "down" | "t" term | "vote " ( id | "-" ) | "commit " index | "last " position
//!          | "config " config | "log " entries | "like " id       the same log as that node
//!          | "match " id " " index                                a leader that knows this match index of that node
//!          | "durable " index                                     its log is stored up to here, as far as it knows
//!          | "lost " id                                           a leader that rejects that node: it has lost data
//!          | position " " status | "read " read                   the newest read
//! ```
//!
//! The output is printed under each verb:
//!
//! ```text
//! 2 < 1 t1 #1 RequestVoteCall last 0/1         this message arrives at 2; or is lost, held, duplicated, truncated
//! 2 < 1 t1 #1 RequestVoteCall last 0/1 (down)  the same, but node 2 is not running
//! 2 < snapshot 1/6 {1,2}                       a snapshot arrives; the reply says whether it was accepted
//! 2: SetElectionTimeout; SaveCurrentTerm       2 executes these actions
//! 2 skips: SaveVotedFor                        2 has a bug, and does not execute this action
//! ! Persist before send: …                     a bug has violated this property, but no guarantee of Raft yet
//! 2 pending: SetElectionTimeout                pending actions
//! 2 to write: t2 vote 1; 1/4[cmd]              pending writes, none of them reported to the node
//! 2 wrote: t2 vote 1                           its disk has made these writes
//! 2 is told: t2 vote 1; 1/4                    these writes are reported to the node
//! 3 stores: t2 vote 1 last 2/5                 witness 3 has stored this record
//! 2 tells: follower 3 lost its tail            an event of the node, with the option `events`
//! 2 = 1/4                                      the answer of 2 to a client
//! 2 follower t1 vote 1 commit 0 …              the state of 2, whenever its role, term or commit index changes
//! 1->2 AppendEntriesCall 3, entries 7          numbers of messages and entries that were sent over this link
//! ```
//!
//! After every input and every action, the [`Checker`](crate::checker::Checker) checks the nodes. A script in which a
//! guarantee is violated fails. So does one that would have more than 100,000 messages in flight or held, or duplicate
//! them to more than ten million entries.
//!
//! ```
//! use raftbare_sim::script::Script;
//!
//! let script = Script::parse("start 1\ncreate 1 {1}\nexpect 1 leader commit 2").expect("it is a script");
//! let text = script.play().expect("nothing is broken");
//! assert!(text.ends_with("expect 1 leader commit 2\n"));
//! assert_eq!(Script::parse("fly 1").expect_err("no verb").line, 1);
//! ```

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use raftbare_rules::text;

use crate::violation::Violation;

mod drain;
mod event;
mod expect;
mod inputs;
mod network;
mod parse;
mod record;
mod recorded;
mod suggest;
mod verb;
mod witness_state;
mod witnesses;
mod world;
mod writes;

pub use event::Event;
pub use network::{Flying, Sent};
pub use raftbare_rules::text::{Error, read};
pub use recorded::{Did, Recorded};
pub use verb::{Fact, Ids, Links, Messages, Stored, Verb, Which};
pub use world::World;

/// A verb that cannot be executed, or a violated guarantee or expectation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The number of the line, from 1.
    pub line: usize,
    /// The violated property.
    pub violation: Violation,
    /// The output up to there.
    pub text: String,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.violation)
    }
}

/// A line of a script as it was written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// Its number, from 1.
    pub number: usize,
    /// Its text.
    pub text: String,
    /// The verb; `None` for comments and blank lines.
    pub verb: Option<Verb>,
}

/// A scenario.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Script {
    lines: Vec<Line>,
}

/// Returns whether a line is output, or a comment amid it. Each line of output begins with a node ID or with `!`.
fn is_output(line: &str) -> bool {
    let text = line.trim_start();
    let is_comment = text.starts_with('#') && !text.starts_with("#:");
    let is_event = text.starts_with(|first: char| first.is_ascii_digit() || first == '!');
    line.starts_with("  ") && (is_event || is_comment)
}

impl Script {
    /// Parses a script, with or without its output. [`read`] returns the text of a file.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let mut lines = Vec::new();
        for (index, text) in text::lines(text).enumerate() {
            let number = index + 1;
            if is_output(&text) {
                continue;
            }
            let verb = if text.is_empty() || text.starts_with('#') {
                None
            } else {
                Some(Verb::parse(&text).map_err(|what| Error { line: number, what })?)
            };
            let text = text.into_owned();
            lines.push(Line { number, text, verb });
        }
        Ok(Self { lines })
    }

    /// The lines, without the output.
    #[must_use]
    pub fn lines(&self) -> &[Line] {
        &self.lines
    }

    /// Runs the script in a new cluster, and returns it with the output under each verb.
    pub fn play(&self) -> Result<String, Failure> {
        let mut world = World::default();
        let mut output = String::new();
        for line in &self.lines {
            output.push_str(&line.text);
            output.push('\n');
            let Some(verb) = &line.verb else { continue };
            let verdict = world.step(verb);
            for event in world.take_events() {
                output.push_str(&format!("  {event}\n"));
            }
            if let Err(violation) = verdict {
                return Err(Failure {
                    line: line.number,
                    violation,
                    text: output,
                });
            }
        }
        Ok(output)
    }
}
