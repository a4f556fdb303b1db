//! The results that a team's own CI has reported for a commit, and the verdict that they add up to.

use plimsoll_domain::timestamp::UnixNanos;

use super::commit::Colour;
use super::names::Label;

/// The most checks that a queue requires. Each event of a report has the results of all.
pub const CHECKS_MAX: usize = 64;

/// The result of a finished run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CheckResult {
    /// The workflow, status or pipeline, or else the empty name of [`CheckResult::whole_verdict`].
    pub check: Label,
    pub colour: Colour,
    /// When the run has ended, by the sender's clock.
    pub at: UnixNanos,
    /// The sender's number of the run, which breaks ties.
    pub id: u64,
    /// The page of the run.
    pub link: Option<Label>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checks {
    /// The checks that must all pass.
    pub required: Vec<Label>,
    /// The newest result of each, by name.
    pub results: Vec<CheckResult>,
}

impl CheckResult {
    /// A job's verdict on a whole commit. It is stored as the result of a check with the empty name.
    pub fn whole_verdict(colour: Colour, at: UnixNanos, id: u64, link: Option<Label>) -> Self {
        Self { check: Label::default(), colour, at, id, link }
    }

    pub fn is_whole_verdict(&self) -> bool {
        self.check.as_str().is_empty()
    }

    /// If nothing else tells which of two results is newer, red counts.
    pub fn order(&self) -> (UnixNanos, u64, bool) {
        (self.at, self.id, self.colour == Colour::Red)
    }
}

impl Checks {
    /// Adds a result, unless its check has a newer one or is not required.
    #[must_use]
    pub(super) fn with(mut self, result: CheckResult, required: Vec<Label>) -> Self {
        // A check that is added to the configuration never runs for the commits that are green already.
        if !self.is_green() {
            self.required = required;
        } else if required.contains(&result.check) {
            // This check has run after all.
            self = self.requiring(result.check.clone());
        }
        match self.results.binary_search_by(|known| known.check.cmp(&result.check)) {
            Ok(index) if self.results[index].order() < result.order() => self.results[index] = result,
            Ok(_) => {}
            Err(index) => self.results.insert(index, result),
        }
        self.results.retain(|result| result.is_whole_verdict() || self.required.contains(&result.check));
        self
    }

    /// Requires a check, also of a commit that is green without it.
    #[must_use]
    pub(super) fn requiring(mut self, check: Label) -> Self {
        if !self.required.contains(&check) && self.required.len() < CHECKS_MAX {
            self.required.push(check);
        }
        self
    }

    pub fn is_green(&self) -> bool {
        self.decisive().is_some_and(|decisive| decisive.colour == Colour::Green)
    }

    /// The result whose colour is the verdict: a red check, or the last one once all are green. A job's verdict overrides the checks,
    /// unless one of them fails after it.
    pub fn decisive(&self) -> Option<&CheckResult> {
        let (whole, checks): (Vec<_>, Vec<_>) = self.results.iter().partition(|result| result.is_whole_verdict());
        let of_checks = checks.into_iter().max_by_key(|result| (result.colour == Colour::Red, result.order()));
        let may_be_green = whole.is_empty() && self.missing().next().is_none();
        let of_checks = of_checks.filter(|result| result.colour == Colour::Red || may_be_green);
        of_checks.into_iter().chain(whole).max_by_key(|result| result.order())
    }

    /// The required checks that have no result.
    pub fn missing(&self) -> impl Iterator<Item = &Label> {
        self.required.iter().filter(|check| self.results.iter().all(|result| result.check != **check))
    }

    /// Whether a commit has lost its verdict: its red check has passed after all and another has not finished, or a check is required again.
    pub(super) fn withdraw_verdict_of(&self, before: &Self) -> bool {
        before.decisive().is_some() && self.decisive().is_none()
    }
}
