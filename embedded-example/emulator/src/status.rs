//! [`Status`]: the response of the settings firmware to `status`.

use std::time::Duration;

#[derive(Debug, Clone)]
pub(crate) struct Status {
    pub(crate) id: usize,
    /// The response after the node ID.
    pub(crate) text: String,
}

impl Status {
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let (id, text) = line.strip_prefix("ok node ")?.split_once(' ')?;
        let (id, text) = (id.parse().ok()?, text.to_owned());
        Some(Self { id, text })
    }

    /// The word after `name`.
    fn field(&self, name: &str) -> Option<&str> {
        self.text.split(' ').skip_while(|word| *word != name).nth(1)
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.field(name)?.parse().ok()
    }

    /// The term in which the node leads.
    pub(crate) fn leads(&self) -> Option<u64> {
        self.number("term")
            .filter(|_| self.text.starts_with("leader "))
    }

    pub(crate) fn applied(&self) -> u64 {
        self.number("applied").unwrap_or(0)
    }

    pub(crate) fn uptime(&self) -> Duration {
        Duration::from_millis(self.number("up").unwrap_or(0))
    }

    /// The reset reason, if it is a crash.
    pub(crate) fn crash(&self) -> Option<&str> {
        let kinds = ["panic", "hardfault", "lockup", "watchdog", "stack"];
        self.field("start")
            .filter(|reason| kinds.iter().any(|kind| reason.starts_with(kind)))
    }

    /// Why the node cannot use its store.
    pub(crate) fn store_error(&self) -> Option<&str> {
        match self.text.starts_with("stopped ") {
            true => Some("the node has stopped, because its store has failed"),
            false => Some(self.text.split_once(" ms: ")?.1),
        }
    }

    pub(crate) fn is_opening(&self) -> bool {
        self.store_error() == Some("the store is not open")
    }

    /// Whether the node has a store, with neither a term nor an entry.
    pub(crate) fn is_empty(&self) -> bool {
        self.text.starts_with("follower term 0 ") && self.field("last") == Some("0/0")
    }

    /// Describes what an erase would destroy.
    pub(crate) fn contents(&self) -> String {
        match self.store_error() {
            Some(error) if error.starts_with("there is no store yet") => {
                "no store yet; the test creates one".to_owned()
            }
            Some(error) => format!("MAY HOLD DATA: {error}"),
            None if self.is_empty() => "an empty store".to_owned(),
            None => format!(
                "HOLDS DATA: a log up to entry {}",
                self.field("last").unwrap_or("?")
            ),
        }
    }
}
