//! [`Findings`]: the verdicts so far.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use super::report::{Broken, Report};
use super::step::Step;
use crate::rule::Rule;
use crate::violation::Verdict;

#[derive(Debug)]
struct Finding<'a> {
    step: &'a Step<'a>,
    /// The step that it contradicts.
    other: &'a Step<'a>,
    detail: String,
}

#[derive(Debug, Default)]
pub(super) struct Findings<'a> {
    /// Number of verdicts of each rule.
    checks: [u64; Rule::ALL.len()],
    /// For each rule, the violation in the earliest term. Later violations are mostly its effects.
    broken: BTreeMap<Rule, Finding<'a>>,
}

impl<'a> Findings<'a> {
    /// Notes the verdict about a step, which was compared with `other`.
    pub(super) fn note(
        &mut self,
        rule: Rule,
        step: &'a Step<'a>,
        other: &'a Step<'a>,
        verdict: Verdict,
    ) {
        self.checks[rule as usize] += 1;
        let Err(violation) = verdict else { return };
        if self
            .broken
            .get(&rule)
            .is_none_or(|known| step.term() < known.step.term())
        {
            let detail = violation.detail;
            self.broken.insert(
                rule,
                Finding {
                    step,
                    other,
                    detail,
                },
            );
        }
    }

    pub(super) fn is_clean(&self) -> bool {
        self.broken.is_empty()
    }

    pub(super) fn report(self, nodes: &[&[Step<'_>]], remarks: Vec<String>) -> Report {
        let mut broken = Vec::from_iter(self.broken);
        broken.sort_by_key(|(rule, finding)| (finding.step.term(), *rule));
        let broken = broken.into_iter().map(
            |(
                rule,
                Finding {
                    step,
                    other,
                    detail,
                },
            )| Broken {
                rule,
                node: step.node,
                file: step.place.file.into(),
                line: step.place.line,
                detail,
                evidence: [step, other]
                    .iter()
                    .take(if core::ptr::eq(step, other) { 1 } else { 2 })
                    .map(|it| (it.place.to_string(), it.text.into()))
                    .collect(),
            },
        );
        Report {
            steps: nodes.iter().map(|steps| steps.len()).sum(),
            nodes: nodes.len(),
            checks: Rule::ALL.iter().copied().zip(self.checks).collect(),
            broken: broken.collect(),
            remarks,
        }
    }
}
