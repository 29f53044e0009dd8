//! [`Report`]: the result of a check, and its text.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use raftbare::NodeId;

use crate::rule::Rule;

/// Number of characters that are shown of a line.
const MOST_SHOWN: usize = 240;

/// A step that breaks a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Broken {
    /// The rule.
    pub rule: Rule,
    /// The node that has taken the step.
    pub node: NodeId,
    /// The file with the step.
    pub file: String,
    /// The line of the step, from 1.
    pub line: usize,
    /// Description of the violation.
    pub detail: String,
    /// The place and the text of the step, and of the step that it contradicts.
    pub evidence: Vec<(String, String)>,
}

/// The result of a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Number of steps that were read.
    pub steps: usize,
    /// Number of nodes with steps.
    pub nodes: usize,
    /// Each rule, with the number of times that it was checked.
    pub checks: Vec<(Rule, u64)>,
    /// The first violation of each rule, in the order of the terms.
    pub broken: Vec<Broken>,
    /// Lines and nodes that could not be checked completely.
    pub remarks: Vec<String>,
}

impl Report {
    /// Returns whether any rule was checked.
    #[must_use]
    pub fn has_checked(&self) -> bool {
        self.checks.iter().any(|&(_, count)| count > 0)
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            rule,
            node,
            file,
            line,
            detail,
            ..
        } = self;
        writeln!(f, "{file}:{line}: node {node} breaks {rule}: {detail}")?;
        for (place, text) in &self.evidence {
            writeln!(f, "  {place}: {}", Short(text))?;
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.broken.iter().try_for_each(|it| it.fmt(f))?;
        if self.has_checked() {
            let verdict = match self.broken.len() {
                0 => "no rule is",
                1 => "1 rule is",
                _ => "several rules are",
            };
            let (steps, nodes) = (self.steps, self.nodes);
            let plural = |count| if count == 1 { "" } else { "s" };
            let (s, t) = (plural(steps), plural(nodes));
            writeln!(
                f,
                "{verdict} broken in {steps} step{s} of {nodes} node{t}. Checks of each rule:"
            )?;
            for (rule, count) in &self.checks {
                let none = if *count == 0 {
                    ": no step shows it"
                } else {
                    ""
                };
                writeln!(f, "{count:>9}  {rule}{none}")?;
            }
        }
        let mut remarks = self.remarks.iter();
        remarks.try_for_each(|remark| writeln!(f, "warning: {}", Short(remark)))
    }
}

/// The beginning of a text from a file, without control characters.
struct Short<'a>(&'a str);

impl fmt::Display for Short<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0.chars().filter(|it| !it.is_control());
        let shown = String::from_iter(rest.by_ref().take(MOST_SHOWN));
        write!(f, "{shown}{}", rest.next().map_or("", |_| "…"))
    }
}
