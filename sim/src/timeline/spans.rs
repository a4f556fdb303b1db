//! The faults of a recording, each from its start to its repair.

use std::collections::BTreeMap;
use std::time::Duration;

pub(super) use crate::faults::spans::Span;
use crate::faults::{Event, Fault, spans};
use crate::plan::ResolvedPlan;
use crate::record::Happening;

/// All that the world may say of faults in a run of a plan, by how it is displayed: what was planned, and what mends.
fn said(plan: &ResolvedPlan) -> BTreeMap<String, Fault> {
    let nodes = plan.scenario.nodes();
    let mut all: Vec<Fault> = plan.faults.iter().map(|event| event.fault.clone()).collect();
    for one in 1..=nodes {
        all.extend([
            Fault::Crash { host: one, kept: 0 },
            Fault::Restart(one),
            Fault::DiskRoom(one),
            Fault::DiskLow { host: one, is_low: false },
            Fault::Disk { host: one, sync_ms: 1 },
            Fault::Clock { host: one, ahead_ms: 0 },
            Fault::Resume(one),
            Fault::Version { host: one, newest: None },
        ]);
        for other in (1..=nodes).filter(|other| *other != one) {
            all.extend([Fault::Mend(one, other), Fault::Link { one, other, link: None }]);
        }
    }
    all.into_iter().map(|fault| (fault.to_string(), fault)).collect()
}

/// All faults of a run, in the order they began. What mends something that is broken shows as its end alone.
pub(super) fn of(plan: &ResolvedPlan, happenings: &[Happening], lasted: Duration) -> Vec<Span> {
    let said = said(plan);
    let mut events = Vec::new();
    let mut all = Vec::new();
    for Happening { at, text } in happenings {
        match said.get(text) {
            Some(fault) => events.push(Event { at: *at, fault: fault.clone() }),
            None => all.push(Span::point(*at, Vec::new(), text.clone())),
        }
    }
    all.extend(spans::of(&events, plan.scenario.lasting, lasted));
    all.sort_by_key(|span| span.from);
    all
}
