//! [`Operator`]: asks for advice and follows it, until the cluster is healthy.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use raftbare_kit::wait::TIMEOUT;
use raftbare_server::Remedy;
use raftbare_server::remedy::Action;

use super::actions::{Outcome, perform};
use super::advice::{Advice, Condition, Step};
use super::site::{HOSTS, Site};
use super::{checks, knowledge};

/// The most steps that one round may need. Waiting is limited by [`TIMEOUT`] instead.
const MAX_STEPS: usize = 25;
/// A step has not helped if it is still advised after this time.
const PATIENCE: Duration = Duration::from_secs(8);

pub(super) struct Operator<'a> {
    site: &'a mut Site,
    /// Plants a fault in the doctor's advice.
    tamper: fn(&mut Advice),
    followed: Vec<Remedy>,
    first_tried: HashMap<Remedy, Instant>,
    /// Where the doctor runs next.
    next_host: u64,
}

impl<'a> Operator<'a> {
    pub(super) fn new(site: &'a mut Site, tamper: fn(&mut Advice)) -> Self {
        let next_host = site.setup.adviser.unwrap_or(1);
        Self {
            site,
            tamper,
            followed: Vec::new(),
            first_tried: HashMap::new(),
            next_host,
        }
    }

    /// Returns the remedies that have changed something.
    pub(super) fn heal(mut self) -> Result<Vec<Remedy>, String> {
        let mut last_step = Instant::now();
        while self.followed.len() <= MAX_STEPS && last_step.elapsed() < TIMEOUT {
            let steps = self.followed.len();
            self.site.pass(700, |_| false);
            if !self.follow_stops()?
                && !self.follow_status()?
                && self.follow_doctor()?
                && checks::is_healed(self.site)?
            {
                return Ok(self.followed);
            }
            if self.followed.len() > steps {
                last_step = Instant::now();
            }
        }
        Err(format!(
            "the cluster is not healthy after {} steps",
            self.followed.len()
        ))
    }

    /// Returns whether the operator has done something.
    fn follow_stops(&mut self) -> Result<bool, String> {
        let mut has_acted = false;
        for host in HOSTS {
            if let Some(log) = self.site[host].last_words.take() {
                let advice = Advice::of_stop(&log, &self.site.address(host))?;
                self.site
                    .note(format_args!("host {host} has exited{advice}"));
                let is_done = self.follow(&advice)?;
                self.site[host].refusals += u32::from(!is_done);
                has_acted |= is_done;
            }
        }
        Ok(has_acted)
    }

    /// Returns whether the operator has done something. A remedy that has not helped is a case for the doctor.
    fn follow_status(&mut self) -> Result<bool, String> {
        let host = self.site.setup.adviser.filter(|it| self.site.is_awake(*it));
        let Some(mut advice) = host.and_then(|it| Advice::of_status(self.site, it)) else {
            return Ok(false);
        };
        self.site.note(format_args!("status{advice}"));
        advice
            .steps
            .retain(|it| !self.followed.contains(&it.remedy));
        self.follow(&advice)
    }

    /// Returns whether the doctor finds the cluster healthy.
    fn follow_doctor(&mut self) -> Result<bool, String> {
        let site = &mut *self.site;
        let mut hosts = site
            .servers()
            .skip(self.next_host as usize - 1)
            .chain(site.servers());
        let Some(host) = hosts.find(|it| site.is_awake(*it)) else {
            site.note("no server runs");
            return self.follow(&Advice::start_all(self.site)).map(|_| false);
        };
        self.next_host = host + 1;
        let before = checks::lineages(site);
        let Some(mut advice) = Advice::of_doctor(site, host) else {
            return Ok(false);
        };
        (self.tamper)(&mut advice);
        site.note(format_args!("doctor on host {host}: {advice}"));
        checks::check_clusters(site, &before, &advice)?;
        self.follow(&advice)?;
        Ok(advice.is_healthy())
    }

    /// Takes the steps in order, up to the first alternative. Returns whether the operator has done something.
    fn follow(&mut self, advice: &Advice) -> Result<bool, String> {
        let before = self.followed.len();
        // The operator chooses before acting, because the steps change what the conditions are about.
        let chosen = Vec::from_iter(
            advice
                .steps
                .iter()
                .filter(|it| knowledge::holds(self.site, advice, it)),
        );
        for step in chosen {
            let persists = self
                .first_tried
                .entry(step.remedy)
                .or_insert_with(Instant::now)
                .elapsed()
                > PATIENCE;
            let outcome = self.take(advice, step)?;
            let alternative = step.alternatives.iter().find(|it| match it.only_if {
                Some(Condition::Lost | Condition::Refused) => outcome == Outcome::Impossible,
                Some(Condition::Persists) => persists,
                _ => outcome != Outcome::Done && knowledge::holds(self.site, advice, it),
            });
            let instead = alternative.map(|it| self.take(advice, it)).transpose()?;
            if instead == Some(Outcome::Done) {
                self.first_tried.clear();
                break;
            }
        }
        Ok(self.followed.len() > before)
    }

    fn take(&mut self, advice: &Advice, step: &Step) -> Result<Outcome, String> {
        checks::check_loss(self.site, step)?;
        let had_copy = knowledge::has_copy(self.site);
        let outcome = match step.remedy.action {
            Action::Backup if self.followed.contains(&step.remedy) => Outcome::Needless,
            _ => perform(self.site, advice, step),
        };
        if outcome == Outcome::Done {
            self.site
                .note(format_args!("STEP {}: {step}", self.followed.len() + 1));
            self.followed.push(step.remedy);
        }
        if had_copy && !checks::has_any_copy(self.site) {
            return Err(format!("the advice wipes the last copy: {step}"));
        }
        Ok(outcome)
    }
}
