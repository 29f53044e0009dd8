//! Commands for a cluster, from a script or the keyboard.

use anyhow::{Context, Result, bail};

/// Selects nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Target {
    Node(usize),
    Leader,
    /// Some node that has power and does not lead.
    Other,
    /// The node that was stranded last.
    Stranded,
    All,
}

/// A line of a script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Command {
    /// Type a line at a node's console.
    Type(Target, String),
    /// Wait until a node prints a line that contains this text, after the last line that was matched.
    Expect(Target, String),
    /// Fail if a node has ever printed a line that contains this text.
    Never(Target, String),
    /// Skip all lines that were printed so far.
    Forget,
    /// Wait until one node leads all that have power and can be reached.
    Elect,
    /// Set a key at the current leader, and wait for the response.
    Put(String),
    /// Cut all wires of the leader, let it try to set a key, and wait until another node leads.
    Strand(String),
    /// Wait until the leader returns this value for the key.
    Get(String, String),
    Kill(Target),
    Start(Target),
    /// Power-cycle the nodes, all at the same time.
    Cycle(Target),
    /// Append a torn item to the flash, as a power cut does. The node must be off.
    Tear(usize),
    /// Cut the wire between two nodes, or all wires of one node.
    Cut(Target, Option<usize>),
    Mend(Target, Option<usize>),
    Wait(u64),
    /// Measure a number of commits, one after the other.
    Bench(usize),
    /// Measure idle nodes for this number of milliseconds.
    Idle(u64),
    Help,
    Quit,
}

/// The list of commands.
pub(crate) const HELP: &str = "\
NODE LINE            type a line at a node's console: 1 put colour green
                     (NODE is a node ID, leader, other, stranded or all)
put KEY VALUE        set a key at the leader; get KEY VALUE: wait until it is so
elect                wait for a leader
kill NODE            cut its power; start NODE restores it; cycle NODE does both
tear NODE            leave an item half written in the flash of a node that is off
cut NODE [NODE]      cut a wire, or all of a node; mend NODE [NODE]
strand KEY VALUE     cut the leader off, with a command that only it has, until another leads
expect NODE TEXT     wait until the node prints a line with TEXT; forget: skip the output so far
never NODE TEXT      fail if the node has ever printed a line with TEXT
wait MS, bench N, idle MS, help, quit";

impl Command {
    /// Parses a line. Returns `None` if it is empty or a comment.
    pub(crate) fn parse(line: &str) -> Result<Option<Self>> {
        let line = line.split('#').next().unwrap_or_default().trim();
        if line.is_empty() {
            return Ok(None);
        }
        Self::parse_some(line)
            .with_context(|| format!("`{line}` is not a valid command: see `help`"))
            .map(Some)
    }

    fn parse_some(line: &str) -> Result<Self> {
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let rest = rest.trim();
        let two = || {
            let (one, other) = rest.split_once(' ').context("arguments are missing")?;
            Ok::<_, anyhow::Error>((one, other.trim().to_owned()))
        };
        Ok(match word {
            "expect" => {
                let (target, text) = two()?;
                Self::Expect(Target::parse(target)?, text)
            }
            "never" => {
                let (target, text) = two()?;
                Self::Never(Target::parse(target)?, text)
            }
            "forget" => Self::Forget,
            "elect" => Self::Elect,
            "put" => {
                two()?;
                Self::Put(rest.to_owned())
            }
            "strand" => {
                two()?;
                Self::Strand(rest.to_owned())
            }
            "get" => {
                let (key, value) = two()?;
                Self::Get(key.to_owned(), value)
            }
            "kill" => Self::Kill(Target::parse(rest)?),
            "start" => Self::Start(Target::parse(rest)?),
            "cycle" => Self::Cycle(Target::parse(rest)?),
            "tear" => Self::Tear(rest.parse()?),
            "cut" | "mend" => {
                let (target, peer) = match two() {
                    Ok((one, other)) => (Target::parse(one)?, Some(other.parse()?)),
                    Err(_) => (Target::parse(rest)?, None),
                };
                match word {
                    "cut" => Self::Cut(target, peer),
                    _ => Self::Mend(target, peer),
                }
            }
            "wait" => Self::Wait(rest.parse()?),
            "bench" => Self::Bench(rest.parse()?),
            "idle" => Self::Idle(rest.parse()?),
            "help" => Self::Help,
            "quit" => Self::Quit,
            target if rest.is_empty() => bail!("there is no command {target}"),
            target => Self::Type(Target::parse(target)?, rest.to_owned()),
        })
    }
}

impl Target {
    fn parse(word: &str) -> Result<Self> {
        Ok(match word {
            "leader" => Self::Leader,
            "other" => Self::Other,
            "stranded" => Self::Stranded,
            "all" => Self::All,
            number => Self::Node(
                number
                    .parse()
                    .context("NODE must be a node ID, leader, other, stranded or all")?,
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_commands() {
        let parse = |line| Command::parse(line).unwrap();
        assert_eq!(parse("  # nothing"), None);
        assert_eq!(
            parse("1 put a b # at 1"),
            Some(Command::Type(Target::Node(1), "put a b".to_owned()))
        );
        assert_eq!(
            parse("expect all put a b"),
            Some(Command::Expect(Target::All, "put a b".to_owned()))
        );
        assert_eq!(
            parse("never stranded put a b"),
            Some(Command::Never(Target::Stranded, "put a b".to_owned()))
        );
        assert_eq!(parse("strand a b"), Some(Command::Strand("a b".to_owned())));
        assert_eq!(
            parse("cut 1 2"),
            Some(Command::Cut(Target::Node(1), Some(2)))
        );
        assert_eq!(
            parse("mend leader"),
            Some(Command::Mend(Target::Leader, None))
        );
        assert_eq!(
            parse("get a b c"),
            Some(Command::Get("a".to_owned(), "b c".to_owned()))
        );
        for line in ["put a", "expect 1", "one status", "wait long", "dance"] {
            let error = Command::parse(line).unwrap_err().to_string();
            assert!(error.contains("`help`"), "{error}");
        }
    }
}
