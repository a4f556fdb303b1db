//! The assertion `ledger_outage below D`.
//!
//! The released `Assertion` gets no new variant. So these lines are kept among the settings of a scenario, and a verdict lists those
//! that fail beside the broken promises.

use std::time::Duration;

use super::{Words, Wrong, check_region, positive};
use crate::impact::{Impact, RegionImpact, shown_or_infinite};
use crate::scenario::Scenario;
use crate::scenario::quantity::{DURATION, shown};
use crate::verdict::Broken;

pub(crate) const NAME: &str = "ledger_outage";

/// The name under which a verdict lists a bound that had nothing to measure. That is no smaller way to exceed the bound.
const UNMEASURED: &str = "unmeasured ledger_outage";

/// In place of a region: all regions except those of the leaders that faults have hit.
const OTHERS: &str = "others";

pub(crate) struct Bound {
    below: Duration,
    region: Option<String>,
}

impl Bound {
    /// `None` if the line is an assertion of another kind.
    pub(crate) fn parse(line: &str, regions: &[&str]) -> Result<Option<Self>, Wrong> {
        let mut words = Words { line, at: 0 };
        if words.next()?.0 != NAME {
            return Ok(None);
        }
        words.expect("below")?;
        let below = words.read(DURATION, positive)?;
        let region = words.region()?;
        words.end()?;
        check_region(line, region.as_deref().filter(|name| *name != OTHERS), regions)?;
        Ok(Some(Self { below, region }))
    }

    pub(crate) fn line(&self) -> String {
        let region = self.region.as_ref().map(|region| format!(" in {region}")).unwrap_or_default();
        format!("{NAME} below {}{region}", shown(self.below))
    }

    fn failure(&self, impact: &Impact, leader_regions: &[String]) -> Option<Broken> {
        let is_meant = |region: &&RegionImpact| match self.region.as_deref() {
            None => true,
            Some(OTHERS) => !leader_regions.contains(&region.name),
            Some(name) => name == region.name,
        };
        let line = self.line();
        match impact
            .regions
            .iter()
            .filter(is_meant)
            .filter_map(|region| Some((region.ledger_outage()?, &region.name)))
            .max()
        {
            Some((outage, _)) if outage < self.below => None,
            Some((outage, region)) => {
                Some(Broken { promise: NAME, what: format!("{line}: is {} in {region}", shown_or_infinite(outage)) })
            }
            None => Some(Broken { promise: UNMEASURED, what: format!("{line}: nothing was measured") }),
        }
    }
}

pub(crate) fn failures(scenario: &Scenario, impact: &Impact, leader_regions: &[String]) -> Vec<Broken> {
    let bounds = scenario.ledger_assertions().filter_map(|line| Bound::parse(line, &[]).ok().flatten());
    bounds.filter_map(|bound| bound.failure(impact, leader_regions)).collect()
}

/// Whether an entry among the broken promises is one of the [`failures`].
pub(crate) fn is_assertion(promise: &str) -> bool {
    [NAME, UNMEASURED].contains(&promise)
}
