//! Finds the latest selected writes, by their stamps.
//!
//! The API lists writes in the order of one node's log, and its pages are valid only at that node. Behind a load balancer, the next page
//! and even the stream of the same page come from other nodes. So the console sorts by stamps, which all nodes have in common, and a page
//! begins before a stamp.
//!
//! A write that arrived late or was amended is near the end of the log, whatever its stamp. So the search goes on when it has enough
//! writes, but only for later ones than those. The node knows where the log has none of them any more.

use std::collections::BTreeMap;

use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_wire::http::v1::{Amendments, LoggedWrite, WritePage};

use super::selection::Selection;
use crate::api::{Api, Read};
use crate::form::Form;
use crate::links::Url;

const ROWS: usize = 50;

/// One write more tells that there is a next page.
const WANTED: usize = ROWS + 1;

const READS_MAX: usize = 40;
const READ_WRITES_MAX: usize = 1_000;

/// How far back a search goes. The log has no index, so the page reads much of it only if the visitor asks for that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Depth {
    Recent,
    Further,
}

impl Depth {
    pub(super) fn of(query: &Form) -> Self {
        if query.get("further").is_some() { Self::Further } else { Self::Recent }
    }

    pub(super) fn added_to(self, address: Url) -> Url {
        address.with_some("further", (self == Self::Further).then_some(true))
    }

    /// A page of the API that is not full has covered 50,000 writes of the node, so these cover 100,000 and two million.
    const fn short_reads_max(self) -> usize {
        match self {
            Self::Recent => 2,
            Self::Further => READS_MAX,
        }
    }
}

pub(super) struct Latest {
    /// The latest first.
    pub(super) writes: Vec<LoggedWrite>,
    /// The next page begins before this stamp.
    pub(super) next: Option<Timestamp>,
    /// `false` if the search has stopped at its limit.
    pub(super) is_complete: bool,
}

pub(super) async fn read(
    api: &Api,
    selection: &Selection<'_>,
    before: Option<Timestamp>,
    depth: Depth,
) -> Read<Latest> {
    let until = selection.until.into_iter().chain(before.map(|stamp| stamp.time)).min();
    let mut rest = Selection { until, ..*selection };
    let mut found = BTreeMap::new();
    let mut start = None;
    // The write at which the previous page has ended comes again.
    let mut limit = WANTED + 1;
    let mut short_reads = 0;
    for _ in 0..READS_MAX {
        let url = rest.api_url().with("order", "newest").with("limit", limit).with_some("page", start);
        let page: WritePage = api.get(url).await?;
        short_reads += usize::from(page.items.len() < limit);
        let stamped = page.items.into_iter().filter_map(|write| Some((selected_at(&write, selection)?, write)));
        found.extend(stamped.filter(|(stamp, _)| before.is_none_or(|before| *stamp < before)));
        while found.len() > WANTED {
            found.pop_first();
        }
        if found.len() == WANTED {
            rest.since = rest.since.max(found.first_key_value().map(|(stamp, _)| stamp.time));
        }
        limit = READ_WRITES_MAX;
        start = page.next;
        if start.is_none() || short_reads == depth.short_reads_max() {
            break;
        }
    }
    let mut next = None;
    if found.len() == WANTED {
        found.pop_first();
        next = found.first_key_value().map(|(stamp, _)| *stamp);
    }
    Ok(Latest { writes: found.into_values().rev().collect(), next, is_complete: start.is_none() })
}

/// The stamp of a write. If it is listed only because a selected repeat or repair has changed it, the stamp has the time of that change.
fn selected_at(write: &LoggedWrite, selection: &Selection<'_>) -> Option<Timestamp> {
    let stamp = Timestamp::parse(&write.stamp).ok()?;
    if selection.includes(write.author.as_deref(), stamp.time) {
        return Some(stamp);
    }
    let Amendments { undone, redone, undone_earlier, redone_earlier, erased, backdated, resolved } = &write.amendments;
    let marks = undone.iter().chain(redone).chain(undone_earlier).chain(redone_earlier);
    let repairs = marks.chain(erased.values()).filter(|_| selection.author.is_some());
    backdated.iter().chain(resolved).chain(repairs).find_map(|change| {
        let time = UnixNanos::from_rfc3339(&change.at)?;
        selection.includes(change.author.as_deref(), time).then_some(Timestamp { time, ..stamp })
    })
}
