//! [`Rule`]: the names of the rules, and their places in the paper.

use alloc::string::String;
use core::fmt;

use crate::violation::{Verdict, Violation};

/// Defines the rules: identifier, name, and section of the paper.
macro_rules! rules {
    ($($rule:ident: $name:literal, $section:literal;)*) => {
        /// A rule of the paper. Causes come before their effects.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Rule {
            $(#[doc = concat!($name, " (", $section, ").")] $rule,)*
        }

        impl Rule {
            /// All rules.
            pub const ALL: &[Self] = &[$(Self::$rule),*];

            /// The name under which a violation is reported.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$rule => $name,)*
                }
            }

            /// The section or figure of the paper.
            #[must_use]
            pub const fn section(self) -> &'static str {
                match self {
                    $(Self::$rule => $section,)*
                }
            }
        }
    };
}

rules! {
    PersistBeforeSend: "Persist before send", "figure 2";
    TermNeverGoesBack: "Term never goes back", "§5.1";
    OneVotePerTerm: "One vote per term", "§5.2";
    ElectionRestriction: "Election Restriction", "§5.4.1";
    ElectedByMajority: "A majority elects", "§5.2";
    CommittedByMajority: "A majority commits", "§5.3";
    CommitsOwnTerm: "A leader commits by its own term", "§5.4.2";
    CommitNeverGoesBack: "Commit index never goes back", "figure 2";
    ElectionSafety: "Election Safety", "§5.2";
    LeaderAppendOnly: "Leader Append-Only", "§5.3";
    LogMatching: "Log Matching", "§5.3";
    LeaderCompleteness: "Leader Completeness", "§5.4";
    StateMachineSafety: "State Machine Safety", "§5.4.3";
}

impl Rule {
    /// Returns a violation of this rule, with its description, unless the rule holds.
    #[inline]
    pub(crate) fn demands(self, holds: bool, detail: impl FnOnce() -> String) -> Verdict {
        match holds {
            true => Ok(()),
            false => Err(Violation {
                property: self.name(),
                detail: detail(),
            }),
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name(), self.section())
    }
}
