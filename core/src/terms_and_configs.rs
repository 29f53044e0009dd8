//! [`TermsAndConfigs`]: which entries of a stretch of the log are not commands.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::{ClusterConfig, LogIndex, Term};

/// The indexes at which terms and configurations begin: two lists in ascending order.
///
/// Most entries in messages have neither. So this is a single pointer, which is null for them.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct TermsAndConfigs(Option<Box<Lists>>);

/// Invariant: at least one list is not empty, so that equal values have the same representation.
#[derive(Debug, Default, Clone, PartialEq, Eq, Hash)]
struct Lists {
    terms: Vec<(LogIndex, Term)>,
    configs: Vec<(LogIndex, ClusterConfig)>,
}

impl TermsAndConfigs {
    /// No terms or configurations: all entries are commands.
    pub(crate) const NONE: Self = Self(None);

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// The indexes of the `Term` entries, with their terms.
    #[inline]
    pub(crate) fn terms(&self) -> &[(LogIndex, Term)] {
        self.0.as_ref().map_or(&[], |lists| &lists.terms)
    }

    /// The indexes of the `ClusterConfig` entries, with their configurations.
    #[inline]
    pub(crate) fn configs(&self) -> &[(LogIndex, ClusterConfig)] {
        self.0.as_ref().map_or(&[], |lists| &lists.configs)
    }

    /// Adds a term that starts after all others.
    pub(crate) fn push_term(&mut self, index: LogIndex, term: Term) {
        push(&mut self.lists().terms, (index, term));
    }

    /// Adds a configuration after all others.
    pub(crate) fn push_config(&mut self, index: LogIndex, config: ClusterConfig) {
        push(&mut self.lists().configs, (index, config));
    }

    /// Drops the terms and configurations above `index`.
    #[cold]
    pub(crate) fn truncate_after(&mut self, index: LogIndex) {
        let Some(lists) = &mut self.0 else { return };
        lists.terms.truncate(count_up_to(&lists.terms, index));
        lists.configs.truncate(count_up_to(&lists.configs, index));
        if lists.terms.is_empty() && lists.configs.is_empty() {
            self.0 = None;
        }
    }

    /// The terms and configurations above `index`.
    pub(crate) fn since(&self, index: LogIndex) -> Self {
        let terms = after(self.terms(), index);
        let configs = after(self.configs(), index);
        if terms.is_empty() && configs.is_empty() {
            return Self::NONE;
        }
        Self(Some(Box::new(Lists {
            terms: terms.to_vec(),
            configs: configs.to_vec(),
        })))
    }

    /// Adds terms and configurations that are after all of these.
    pub(crate) fn extend(&mut self, others: &Self) {
        if let Some(others) = &others.0 {
            self.push_all(others);
        }
    }

    /// Appends the items one by one, because there are few.
    #[cold]
    fn push_all(&mut self, others: &Lists) {
        for &(index, term) in &others.terms {
            self.push_term(index, term);
        }
        for (index, config) in &others.configs {
            self.push_config(*index, config.clone());
        }
    }

    /// Returns the lists for mutation, allocating them if needed.
    fn lists(&mut self) -> &mut Lists {
        self.0.get_or_insert_default()
    }
}

/// Adds to a list. Most lists have a single item, so the first one allocates only its own size.
fn push<T>(list: &mut Vec<T>, item: T) {
    if list.is_empty() {
        list.reserve_exact(1);
    }
    list.push(item);
}

/// The last item of a sorted list at or below `index`.
pub(crate) fn last_at<T>(list: &[(LogIndex, T)], index: LogIndex) -> Option<&(LogIndex, T)> {
    list.get(..count_up_to(list, index))?.last()
}

/// The item of a sorted list at `index`.
pub(crate) fn exactly_at<T>(list: &[(LogIndex, T)], index: LogIndex) -> Option<&(LogIndex, T)> {
    last_at(list, index).filter(|&&(at, _)| at == index)
}

/// The items of a sorted list above `index`.
pub(crate) fn after<T>(list: &[(LogIndex, T)], index: LogIndex) -> &[(LogIndex, T)] {
    list.get(count_up_to(list, index)..).unwrap_or_default()
}

/// Number of items of a sorted list at or below `index`.
pub(crate) fn count_up_to<T>(list: &[(LogIndex, T)], index: LogIndex) -> usize {
    list.partition_point(|&(at, _)| at <= index)
}
