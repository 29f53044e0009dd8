//! The checker of recordings, for the visualizer.

use alloc::string::{String, ToString};
use alloc::vec::Vec;

use raftbare_rules::recording::{self, Broken};
use wasm_bindgen::prelude::wasm_bindgen;

/// The result for one rule.
#[wasm_bindgen(getter_with_clone)]
#[derive(Debug, Clone)]
pub struct RuleResult {
    /// The name of the rule.
    #[wasm_bindgen(readonly)]
    pub name: String,
    /// Its section of the paper.
    #[wasm_bindgen(readonly)]
    pub section: String,
    /// Whether any step shows the rule.
    #[wasm_bindgen(readonly, js_name = isChecked)]
    pub is_checked: bool,
    /// The description of its first violation.
    #[wasm_bindgen(readonly)]
    pub violation: Option<String>,
    /// The lines of the violation, from 1: the step, and the step that it contradicts.
    #[wasm_bindgen(readonly)]
    pub lines: Vec<u32>,
}

/// The result of a check.
#[wasm_bindgen(getter_with_clone)]
#[derive(Debug)]
pub struct Report {
    /// All rules. Causes come before their effects.
    #[wasm_bindgen(readonly)]
    pub rules: Vec<RuleResult>,
    /// Lines and nodes that could not be checked completely.
    #[wasm_bindgen(readonly)]
    pub remarks: Vec<String>,
}

/// Checks the JSON lines of one cluster. Remarks name a line as `event:12`.
#[wasm_bindgen]
#[must_use]
pub fn check(text: &str) -> Report {
    let report = recording::check(&[("event", text)]);
    let rules = report.checks.iter().map(|&(rule, count)| {
        let broken = report.broken.iter().find(|broken| broken.rule == rule);
        RuleResult {
            name: rule.name().to_string(),
            section: rule.section().to_string(),
            is_checked: count > 0,
            violation: broken.map(|broken| broken.detail.clone()),
            lines: broken.map(lines_of).unwrap_or_default(),
        }
    });
    Report {
        rules: rules.collect(),
        remarks: report.remarks,
    }
}

fn lines_of(broken: &Broken) -> Vec<u32> {
    let places = broken.evidence.iter().map(|(place, _)| place);
    places
        .filter_map(|place| place.strip_prefix("event:")?.parse().ok())
        .collect()
}
