//! [`Loans`]: the client permits of connections that have sent nothing yet. A client that needs a permit can recall one.

#![cfg_attr(
    not(feature = "http"),
    allow(dead_code, reason = "other clients begin with a handshake")
)]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tokio::sync::Notify;

use super::ConnectionPermit;
use crate::util::lock::lock;

/// Clones share the loans.
#[derive(Debug, Clone, Default)]
pub(super) struct Loans(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    last_id: u64,
    open: BTreeMap<u64, (ConnectionPermit, Arc<Notify>)>,
}

/// Returns its permit to the limit when it is dropped.
#[derive(Debug)]
pub(crate) struct Loan {
    loans: Loans,
    id: u64,
}

impl Loans {
    pub(super) fn lend(&self, permit: ConnectionPermit, recalled: Arc<Notify>) -> Loan {
        let mut table = lock(&self.0);
        table.last_id += 1;
        let id = table.last_id;
        table.open.insert(id, (permit, recalled));
        Loan {
            loans: self.clone(),
            id,
        }
    }

    pub(super) fn recall_oldest(&self) -> Option<ConnectionPermit> {
        let (_, (permit, recalled)) = lock(&self.0).open.pop_first()?;
        recalled.notify_one();
        Some(permit)
    }
}

impl Loan {
    /// Takes the permit for good, unless it was recalled.
    pub(crate) fn keep(&self) -> Option<ConnectionPermit> {
        Some(lock(&self.loans.0).open.remove(&self.id)?.0)
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        drop(self.keep());
    }
}
