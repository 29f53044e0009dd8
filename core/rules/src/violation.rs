//! [`Violation`]: a guarantee that does not hold.

use alloc::string::String;
use core::fmt;

/// A property that does not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The name of the property, where the paper has one, the paper's.
    pub property: &'static str,
    /// Description of the violation.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.property, self.detail)
    }
}

/// The verdict of one check.
pub type Verdict = Result<(), Violation>;
