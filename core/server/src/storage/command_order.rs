//! [`CommandOrder`]: the variants of the command type with which a log was written.
//!
//! The log identifies a variant only by its index. So the store's file `commands` has the names of each variant, as a JSON
//! array of arrays. At a start, the node compares them with the binary's names. A name that is gone counts as renamed, which is
//! allowed. A name at another index would misread the log, so the start fails, unless `accept_command_order` allows the change.
//!
//! [`type_record`](super::type_record) checks the types within the variants. `commands` is a separate file because release
//! 0.1.7 reads and writes it too.

use std::io::ErrorKind;
use std::path::Path;
use std::{fmt, fs};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tracing::warn;

use crate::storage::atomic_file::replace;
use crate::util::shapes::changes::moved_variant;
use crate::util::text::fold;
use crate::{Stop, StopKind};

const FILE: &str = "commands";

/// The name and the aliases of each top-level variant, by index. It is empty if the command is not an enum.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct CommandOrder {
    pub(crate) variants: Vec<Vec<String>>,
}

impl CommandOrder {
    /// Fails if this order would misread the log of a store, unless it is the `accepted` one. Returns the record to
    /// [`write`](Self::write), if it has changed. This changes nothing itself.
    pub(crate) fn check(
        mut self,
        store: &Path,
        accepted: Option<&str>,
    ) -> Result<Option<Self>, Stop> {
        let stored = read_record::<Self>(&store.join(FILE))?;
        match stored.moved_in(&self) {
            // After a rollback, the log can still have the newer variants.
            None => self.variants.extend_from_slice(
                stored
                    .variants
                    .get(self.variants.len()..)
                    .unwrap_or_default(),
            ),
            Some(_) if is_accepted(&self.to_string(), accepted) => {
                warn!(old = %stored, new = %self, "accepting another order of the command's variants");
            }
            Some(name) => {
                let text = format!(
                    "this binary would misread the log in {}, because the variant `{name}` of its command has moved. The log has \
                     the order {stored}, and this binary has {self}. Nothing was changed. Restore the old order, and append new \
                     variants at the end. Do not start this binary with an empty data directory: it would misread the log of its \
                     peers. Only if each old position has kept its meaning, as after renaming `Add` to `OldAdd` and appending a \
                     new `Add`, set `accept_command_order` to {self}",
                    store.display()
                );
                return Err(Stop::store(StopKind::UnreadableData, text));
            }
        }
        Ok((self != stored).then_some(self))
    }

    /// The caller must hold the store's lock.
    pub(crate) fn write(&self, store: &Path) -> Result<(), Stop> {
        write_record(&store.join(FILE), self)
    }

    /// Returns the name of the first variant that `new` has only at another index.
    pub(crate) fn moved_in<'a>(&'a self, new: &'a Self) -> Option<&'a String> {
        moved_variant(&self.variants, &new.variants)
    }
}

/// Returns whether the value of `accept_command_order` names this change. A `+` separates several changes.
pub(crate) fn is_accepted(change: &str, accepted: Option<&str>) -> bool {
    let mut names = accepted
        .into_iter()
        .flat_map(|list| list.split('+'))
        .chain(accepted);
    names.any(|name| fold(name) == fold(change))
}

/// Reads a JSON file. A missing file is an empty record.
pub(super) fn read_record<T: DeserializeOwned + Default>(path: &Path) -> Result<T, Stop> {
    let read = match fs::read(path) {
        Ok(bytes) => serde_json::from_slice(&bytes).map_err(|error| {
            let text = format!("it is damaged ({error}). Delete only this file, and start the binary that ran here last");
            Stop::store(StopKind::Damaged, text)
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(T::default()),
        Err(error) => Err(Stop::of_file(error)),
    };
    read.map_err(|stop| cannot_use(path, stop))
}

pub(super) fn write_record(path: &Path, record: &impl Serialize) -> Result<(), Stop> {
    let text = serde_json::json!(record).to_string();
    replace(path, &[text.as_bytes()]).map_err(|error| cannot_use(path, Stop::of_file(error)))
}

fn cannot_use(path: &Path, stop: Stop) -> Stop {
    stop.map_text(|it| format!("cannot use the file {}: {it}", path.display()))
}

impl fmt::Display for CommandOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let variants = Vec::from_iter(self.variants.iter().map(|names| names.join("/")));
        f.write_str(&variants.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a binary with each order in turn. Returns whether all are admitted.
    fn admits(orders: &str) -> bool {
        let store = tempfile::tempdir().unwrap();
        orders.split(' ').all(|order| {
            let names = |variant: &str| variant.split('/').map(String::from).collect();
            let order = CommandOrder {
                variants: order.split_terminator(',').map(names).collect(),
            };
            let record = order.check(store.path(), None);
            record
                .map(|record| record.map(|changed| changed.write(store.path()).unwrap()))
                .is_ok()
        })
    }

    #[test]
    fn only_a_name_at_another_index_is_refused() {
        for orders in [
            "A,B A,B,C A,B",
            "A,B A,X A,B",
            "A/X,B A,B,X",
            "A,B,C A,B A,B,D",
            "A,B  A,B",
            "A,B AV1,B,A A,B A,B AV1,B,A AV1,B,AV2,A",
        ] {
            assert!(admits(orders), "{orders}");
        }
        for orders in [
            "A,B B,A",
            "A,B,C A,C",
            "A,B A,X,B",
            "A,B A,X,B/C",
            "A,SetB a,x,set_b",
            "A,B,C A,B A,B,X,C",
            "A,B  B,A",
            "A,B AV2,A,B",
            "A,AV2 AV2,A",
            "AV1,AV2 AV2,AV1",
        ] {
            assert!(!admits(orders), "{orders}");
        }
    }

    #[test]
    fn a_damaged_record_does_not_switch_the_check_off() {
        let store = tempfile::tempdir().unwrap();
        fs::write(store.path().join(FILE), "[[\"A").unwrap();
        let stop = CommandOrder::default()
            .check(store.path(), None)
            .unwrap_err();
        assert_eq!(stop.kind(), StopKind::Damaged);
    }
}
