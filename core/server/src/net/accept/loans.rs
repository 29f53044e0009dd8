//! [`Loans`]: keeps silent HTTP connections from using up the limit on clients. Each client connection needs a permit, but a
//! connection that has sent nothing yet only borrows it. At the limit, a new client can take the oldest borrowed permit.

#![cfg_attr(
    not(feature = "http"),
    allow(dead_code, reason = "other clients begin with a handshake")
)]

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use super::ConnectionPermit;
use crate::util::lock::lock;

/// Clones share the loans.
#[derive(Debug, Clone, Default)]
pub(super) struct Loans(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    last_id: u64,
    open: BTreeMap<u64, Lent>,
}

#[derive(Debug)]
struct Lent {
    permit: ConnectionPermit,
    since: Instant,
    recalled: Arc<Notify>,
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
        let lent = Lent {
            permit,
            since: Instant::now(),
            recalled,
        };
        table.open.insert(id, lent);
        Loan {
            loans: self.clone(),
            id,
        }
    }

    /// Recalls the oldest loan, unless it is younger than `min_age`.
    pub(super) fn recall_oldest(&self, min_age: Duration) -> Option<ConnectionPermit> {
        let mut table = lock(&self.0);
        let oldest = table.open.first_entry()?;
        if oldest.get().since.elapsed() < min_age {
            return None;
        }
        let lent = oldest.remove();
        lent.recalled.notify_one();
        Some(lent.permit)
    }
}

impl Loan {
    /// Takes the permit for good, unless it was recalled.
    pub(crate) fn keep(&self) -> Option<ConnectionPermit> {
        Some(lock(&self.loans.0).open.remove(&self.id)?.permit)
    }
}

impl Drop for Loan {
    fn drop(&mut self) {
        drop(self.keep());
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Semaphore;

    use super::*;

    #[test]
    fn a_loan_is_recalled_only_at_the_given_age() {
        let permit = Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap();
        let loans = Loans::default();
        let loan = loans.lend(ConnectionPermit(Arc::new(permit)), Arc::default());
        assert!(loans.recall_oldest(Duration::MAX).is_none());
        assert!(loans.recall_oldest(Duration::ZERO).is_some());
        assert!(loan.keep().is_none());
    }
}
