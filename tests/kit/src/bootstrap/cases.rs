//! Reads the table `tests/bootstrap.txt`, which explains its words. The tests of the boards include this file too.

/// What a peer responds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Response {
    Silent,
    New,
    Blank,
    Other,
    Member,
    Knows,
}

/// What the node does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Bootstrap,
    Wait,
    Refuse,
}

/// A row of the table, for one runtime.
#[derive(Debug, Clone)]
pub struct Case {
    pub row: &'static str,
    pub id: u64,
    pub has_data: bool,
    pub peers: Vec<(u64, Response)>,
    pub outcome: Outcome,
}

impl Case {
    /// Returns all cases, with the outcomes that this runtime must have.
    pub fn all(runtime: &str) -> Vec<Self> {
        let lines = include_str!("../../../bootstrap.txt").lines();
        let rows = lines.filter(|it| !it.is_empty() && !it.starts_with('#'));
        rows.map(|row| Self::parse(row, runtime)).collect()
    }

    /// Returns the node IDs of the initial cluster, ascending.
    pub fn initial_cluster(&self) -> Vec<u64> {
        let mut ids = Vec::from_iter(self.peers.iter().map(|it| it.0).chain([self.id]));
        ids.sort_unstable();
        ids
    }

    fn parse(row: &'static str, runtime: &str) -> Self {
        let columns = Vec::from_iter(row.split('|').map(str::trim));
        let [id, store @ ("empty" | "data"), peers, rule, exceptions] = columns[..] else {
            panic!("invalid row: {row}");
        };
        let pairs = |column: &'static str| {
            let words = column.split_whitespace();
            words.map(|it| it.split_once('=').expect(row))
        };
        let response = |word| match word {
            "silent" => Response::Silent,
            "new" => Response::New,
            "blank" => Response::Blank,
            "other" => Response::Other,
            "member" => Response::Member,
            "knows" => Response::Knows,
            _ => panic!("invalid response: {row}"),
        };
        let exception = pairs(exceptions).find(|it| it.0 == runtime);
        Self {
            row,
            id: id.parse().expect(row),
            has_data: store == "data",
            peers: pairs(peers)
                .map(|(id, word)| (id.parse().expect(row), response(word)))
                .collect(),
            outcome: match exception.map_or(rule, |it| it.1) {
                "bootstrap" => Outcome::Bootstrap,
                "wait" => Outcome::Wait,
                "refuse" => Outcome::Refuse,
                _ => panic!("invalid outcome: {row}"),
            },
        }
    }
}
