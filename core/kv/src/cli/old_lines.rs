//! Refuses a command line of 0.1.13 that has changed, before it can touch anything, and prints the new line.

use std::path::{Path, PathBuf};

use crate::util::failure::Failure;
use crate::v1::adoption::node_ids_in;

const OLD_DATA_DIR: &str = "raftbare-kv-data";
const OLD_PEERS: &str = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003";

/// `words` begin with the name of the program.
pub(super) fn refuse(words: &[String]) -> Result<(), Failure> {
    match OldLine::parse(words).and_then(OldLine::advice) {
        Some(advice) => Err(Failure::usage(format!(
            "this command line is for raftbare-kv 0.1.13, so nothing has changed. {advice}"
        ))),
        None => Ok(()),
    }
}

#[derive(Debug, Default)]
struct OldLine {
    program: String,
    subcommand: String,
    id: Option<String>,
    /// The elements of `--peers`.
    peers: Vec<String>,
    data_dir: Option<String>,
    has_old_flag: bool,
    /// The arguments that stay.
    rest: Vec<String>,
}

impl OldLine {
    fn parse(words: &[String]) -> Option<Self> {
        let mut words = words.iter();
        let mut line = Self {
            program: words.next()?.clone(),
            ..Self::default()
        };
        while let Some(word) = words.next() {
            let (flag, attached) = word.split_once('=').unzip();
            let mut value = || {
                attached
                    .map(str::to_owned)
                    .or_else(|| words.next().cloned())
            };
            let is_node = matches!(&*line.subcommand, "serve" | "init" | "recover");
            match flag.unwrap_or(word) {
                "--id" if is_node => line.id = value(),
                "--data-dir" | "--dir" if is_node => line.data_dir = value(),
                "--others" => line.has_old_flag |= value().is_some(),
                "--no-sync" => line.has_old_flag = true,
                flag @ ("--log" | "--log-level") => {
                    line.has_old_flag |= flag == "--log";
                    line.rest.extend(["--log-level".to_owned(), value()?]);
                }
                "--peers" => {
                    let list = value()?;
                    let peers = list
                        .split(',')
                        .map(str::trim)
                        .filter(|peer| !peer.is_empty());
                    line.peers.extend(peers.map(str::to_owned));
                }
                "--" => line
                    .rest
                    .extend([word].into_iter().chain(&mut words).cloned()),
                // The arguments of the watched program are its own.
                "watch" if line.subcommand.is_empty() => return None,
                _ if line.subcommand.is_empty() => line.subcommand.clone_from(word),
                _ => line.rest.push(word.clone()),
            }
        }
        Some(line)
    }

    /// Returns what to do instead, if the line is an old one.
    fn advice(mut self) -> Option<String> {
        let is_admin = matches!(&*self.subcommand, "status" | "transfer" | "init");
        let is_old = self.has_old_flag
            || self.id.is_some()
            || self.peers.iter().any(|peer| peer.contains('='))
            || (is_admin && !self.peers.is_empty())
            || matches!(&*self.subcommand, "add-node" | "remove-node");
        if !is_old {
            return None;
        }
        if self.subcommand == "serve" && self.peers.is_empty() {
            self.peers = OLD_PEERS.split(',').map(str::to_owned).collect();
        }
        let data_dir = ["--data-dir".to_owned(), self.new_data_dir()];
        let (text, subcommand, flags) = match &*self.subcommand {
            "add-node" => {
                return Some("A node joins by itself: start it with an empty data directory, and add it to --peers".into());
            }
            "serve" => (
                "Stop all nodes, and then start each of them like this",
                "serve",
                [&data_dir[..], &self.own_address(), &self.new_peers()].concat(),
            ),
            "init" => (
                "Start all nodes with `serve`, and then run this at the first peer",
                "init",
                data_dir.into(),
            ),
            "recover" => ("Stop all nodes, and then run", "recover", data_dir.into()),
            "remove-node" => (
                "With the data directory of a running node, run",
                "remove",
                data_dir.into(),
            ),
            name @ ("status" | "transfer") => (
                "With the data directory of a running node, run",
                name,
                data_dir.into(),
            ),
            name => ("Run", name, self.new_peers()),
        };
        let words = [&self.program, subcommand].into_iter();
        let words = words.chain(flags.iter().chain(&self.rest).map(String::as_str));
        Some(format!(
            "{text}:\n  {}",
            shlex::try_join(words).unwrap_or_default()
        ))
    }

    /// A node keeps a directory that has only its own store. Any other directory can be shared, so it gets one inside.
    fn new_data_dir(&self) -> String {
        let Some(id) = self.id.as_deref().and_then(|id| id.parse::<u64>().ok()) else {
            return self.data_dir.clone().unwrap_or("DATA_DIR".into());
        };
        let old = Path::new(self.data_dir.as_deref().unwrap_or(OLD_DATA_DIR));
        let inside = old.join(format!("node-{id}"));
        let is_own = match node_ids_in(old).unwrap_or_default() {
            ids if ids.is_empty() => old.join("store").exists(),
            ids => ids.into_iter().eq([id]) && !inside.exists(),
        };
        let new: PathBuf = if is_own { old.into() } else { inside };
        new.display().to_string()
    }

    fn own_address(&self) -> Vec<String> {
        let mut peers = self.peers.iter().filter_map(|peer| peer.split_once('='));
        let own = peers.find(|(id, _)| Some(id.trim()) == self.id.as_deref());
        own.map_or_else(Vec::new, |(_, address)| {
            vec!["--address".into(), address.trim().into()]
        })
    }

    fn new_peers(&self) -> Vec<String> {
        let addresses = self.peers.iter().filter_map(|peer| peer.rsplit('=').next());
        match Vec::from_iter(addresses.map(str::trim)).join(",") {
            list if list.is_empty() => Vec::new(),
            list => vec!["--peers".into(), list],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::words::with_whole_lists;

    /// Returns the last line of the refusal, without quotes.
    fn new_line(old: &str) -> Option<String> {
        let words = with_whole_lists(["kv"].into_iter().chain(old.split(' ')).map(Into::into));
        let words = Vec::from_iter(words.into_iter().map(|it| it.into_string().unwrap()));
        let failure = refuse(&words).err()?;
        assert_eq!(failure.code, Failure::USAGE);
        let last = failure.message.lines().last()?;
        Some(last.trim().replace("\\\\", "/").replace(['\'', '"'], ""))
    }

    #[test]
    fn an_old_line_gets_its_new_form() {
        for (old, new) in [
            (
                "serve --id 2 --peers 1=a:1,2=b:2 --trusted-network",
                "serve --data-dir raftbare-kv-data/node-2 --address b:2 --peers a:1,b:2 --trusted-network",
            ),
            (
                "--log warn serve --id=1 --dir=d --peers 1=a:1, 2=b:2 --witness 3=c:3",
                "serve --data-dir d/node-1 --address a:1 --peers a:1,b:2 --log-level warn --witness 3=c:3",
            ),
            (
                "serve --data-dir d --peers 1=a:1",
                "serve --data-dir d --peers a:1",
            ),
            (
                "init --id 1 --peers 1=a:1 --data-dir d",
                "init --data-dir d/node-1",
            ),
            (
                "recover --id 2 --others 1,3 --accept-data-loss",
                "recover --data-dir raftbare-kv-data/node-2 --accept-data-loss",
            ),
            (
                "remove-node 3 --peers 1=a:1",
                "remove --data-dir DATA_DIR 3",
            ),
            ("status --peers a:1", "status --data-dir DATA_DIR"),
            ("put a=b c --peers 1=a:1,2=b:2", "put --peers a:1,b:2 a=b c"),
        ] {
            assert_eq!(new_line(old), Some(format!("kv {new}")), "{old}");
        }
        assert!(
            new_line("add-node 4=d:4")
                .unwrap()
                .contains("joins by itself")
        );
    }

    #[test]
    fn a_node_keeps_a_directory_that_has_only_its_own_store() {
        let dir = tempfile::tempdir().unwrap();
        let line = OldLine {
            id: Some("2".into()),
            data_dir: Some(dir.path().display().to_string()),
            ..OldLine::default()
        };
        std::fs::write(dir.path().join("node-2.redb"), "").unwrap();
        assert_eq!(Path::new(&line.new_data_dir()), dir.path());
        std::fs::write(dir.path().join("node-1.redb"), "").unwrap();
        assert_eq!(Path::new(&line.new_data_dir()), dir.path().join("node-2"));
    }

    #[test]
    fn other_lines_pass() {
        for line in [
            "status",
            "serve --data-dir d --peers a:1,b:2 --witness 3=c:3 --log-level warn",
            "restore file --data-dir d --id 4",
            "witness --address a:1 --id 4 --join b:2",
            "put add-node 1=a:1",
            "put -- --log --others",
            "watch app --id {id} --peers 1=a:1",
        ] {
            assert_eq!(new_line(line), None, "{line}");
        }
    }
}
