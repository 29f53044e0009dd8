//! Restores the order of the steps of one node. Only its own clock is used.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::audit::audit;
use super::step::Step;

/// Puts the steps into their true order, as far as that is known. Returns a remark if their times go back.
pub(super) fn restore(steps: &mut Vec<Step<'_>>) -> Option<String> {
    let step = first_late(steps)?;
    let problem = format!("{}: the time of node {} goes back", step.place, step.node);
    // A file can be named twice, or together with a file that it was joined into.
    let mut seen = BTreeSet::new();
    let is_first = Vec::from_iter(steps.iter().map(|step| seen.insert(step.text)));
    let mut is_kept = is_first.into_iter();
    steps.retain(|_| is_kept.next().unwrap_or(true));
    if first_late(steps).is_none() {
        return Some(format!("{problem}; its repeated lines are left out"));
    }
    // The clock can have been set back.
    if audit(&[steps]).is_clean() {
        return Some(format!(
            "{problem}; its steps are taken in the order of the lines"
        ));
    }
    let time = |step: &Step<'_>| step.at.unwrap_or_default();
    // A gap before a line can be anywhere in time.
    let has_gap = steps.iter().skip(1).any(|step| step.follows_gap);
    steps.sort_by(|one, other| time(one).total_cmp(&time(other)));
    let mut unknown = 0;
    for place in 0..steps.len() {
        let near = &steps[place.saturating_sub(2)..steps.len().min(place + 2)];
        let is_tied = near.windows(2).any(|it| time(&it[0]) == time(&it[1]));
        steps[place].follows_gap = has_gap || is_tied;
        unknown += usize::from(has_gap || is_tied);
    }
    let remark = format!("{problem}; its steps are sorted by time");
    Some(match unknown {
        0 => remark,
        _ => format!("{remark}, and the rules that need their order skip {unknown} of them"),
    })
}

/// The first step with an earlier time than the step before it.
fn first_late<'s, 'a>(steps: &'s [Step<'a>]) -> Option<&'s Step<'a>> {
    let timed = || steps.iter().filter(|step| step.at.is_some());
    let mut pairs = timed().zip(timed().skip(1));
    Some(pairs.find(|(before, step)| step.at < before.at)?.1)
}
