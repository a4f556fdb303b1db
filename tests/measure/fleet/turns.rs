//! Sixty nodes write one artifact in turn. Its cost must not grow with its history.

use std::ops::Range;
use std::time::Duration;

use plimsoll_tests::trace::transition;

use super::machines::Fleet;
use super::{REGIONS, call_init};
use crate::process;
use crate::table::{Table, digits};

const WRITES: usize = 1_060;

/// Two turns of all nodes, around the hundredth write and around the thousandth.
const EARLY: Range<usize> = 60..180;
const LATE: Range<usize> = 940..WRITES;

const RATIO_MAX: f64 = 1.1;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let mut fleet = Fleet::new(REGIONS, 3)?;
    fleet.start_all()?;
    call_init(&fleet)?;
    fleet.until_all_current();
    let [_, early, _, late] =
        [0..EARLY.start, EARLY, EARLY.end..LATE.start, LATE].map(|writes| cost_of(&fleet, writes));
    for (at, what) in ["stored bytes for a write", "ms of all nodes for a write"].into_iter().enumerate() {
        table.row(&format!("{what}: early, late"), [early[at], late[at]].map(digits).join(", "));
        table.at_most(&format!("{what}: the ratio"), RATIO_MAX, late[at] / early[at], "");
    }
    let conflicts = fleet.node(0).get("/conflicts").json()["items"].as_array().map_or(usize::MAX, Vec::len);
    table.at_most("conflicts", 0.0, conflicts as f64, "");
    Ok(())
}

/// Each write waits until its node has the one before. Returns the bytes and the milliseconds of processor time for one.
fn cost_of(fleet: &Fleet, writes: Range<usize>) -> [f64; 2] {
    let totals = || {
        let processor = (0..fleet.size()).map(|number| process::processor_of_threads(fleet.node(number).process_id()));
        let bytes = fleet.node(0).metric("plimsoll_tenant_bytes");
        [bytes, 1e3 * processor.sum::<Duration>().as_secs_f64()]
    };
    let before = totals();
    for write in writes.clone() {
        let mut post = transition("busy", &format!("t-{write:04}"), &format!("s-{}", write % 7), &[]);
        post["by_person"] = true.into();
        assert_eq!(fleet.node(write % fleet.size()).post(&post).status, 201);
        let arrival = format!("/projections/busy/cursor?contains=t-{write:04}");
        for next in [(write + 1) % fleet.size(), 0] {
            assert_eq!(fleet.node(next).send("GET", &arrival, &[("prefer", "wait=30")], &[]).status, 200);
        }
    }
    let after = totals();
    [0, 1].map(|at| (after[at] - before[at]) / writes.len() as f64)
}
