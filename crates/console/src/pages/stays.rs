//! The picture of an artifact's time in each status: a lane for each group, and a bar for each stay.

use std::time::Duration;

use maud::{Markup, html};
use plimsoll_domain::projection::status_group;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::http::v1::HistoryPage;

use super::history::statuses_and_links;
use crate::context::Context;
use crate::words;

/// The axis has a label at the start of each part, and one at its end.
const AXIS_PARTS: u32 = 4;

/// A time without a change of the group.
struct Stay<'a> {
    group: String,
    /// Its latest spelling.
    status: &'a str,
    from: UnixNanos,
    /// `None` for the current one.
    until: Option<UnixNanos>,
}

/// One stay alone gets no picture.
pub(super) fn picture(context: &Context, history: &HistoryPage) -> Markup {
    let stays = stays(history);
    let [first, _, ..] = &stays[..] else { return html! {} };
    let axis = Axis { start: first.from, now: context.now };
    let mut groups: Vec<&str> = Vec::new();
    for stay in &stays {
        if !groups.contains(&stay.group.as_str()) {
            groups.push(&stay.group);
        }
    }
    html! {
        section.stays {
            h2 { "Time in each status" @if history.next.is_some() { " since " (words::date(axis.start)) } }
            ol { @for group in groups { (lane(&axis, &stays.iter().filter(|stay| stay.group == group).collect::<Vec<_>>())) } }
            p.axis { @for part in 0..AXIS_PARTS { span { (axis.label(part)) } " " } span { "now" } }
        }
    }
}

/// The oldest first.
fn stays(history: &HistoryPage) -> Vec<Stay<'_>> {
    let mut stays: Vec<Stay<'_>> = Vec::new();
    for change in statuses_and_links(&history.items).iter().rev() {
        let Some(status) = change.status else { continue };
        // A `since` can be earlier than the status that it replaces.
        let earliest = stays.last().map(|last| last.from).unwrap_or_default();
        let from = change.since.unwrap_or(change.happened_at).max(earliest);
        let group = status_group(status);
        match stays.last_mut() {
            Some(last) if last.group == group => last.status = status,
            last => {
                if let Some(last) = last {
                    last.until = Some(from);
                }
                stays.push(Stay { group, status, from, until: None });
            }
        }
    }
    stays
}

fn lane(axis: &Axis, stays: &[&Stay<'_>]) -> Markup {
    let Some(latest) = stays.last() else { return html! {} };
    let length = |stay: &Stay<'_>| stay.until.unwrap_or(axis.now).since(stay.from);
    let total: Duration = stays.iter().map(|stay| length(stay)).sum();
    let date = |time| words::short_date(time, axis.now);
    html! {
        li aria-current=[latest.until.is_none().then_some("true")] data-key=(latest.group) {
            bdi { (latest.status) } " "
            span { (words::age(total)) @if latest.until.is_none() { " so far" } } " "
            svg aria-hidden="true" {
                @for stay in stays {
                    rect.now[stay.until.is_none()] x=(axis.percent(stay.from.since(axis.start))) width=(axis.percent(length(stay))) height="100%" rx="3" {
                        title { (date(stay.from)) " to " (stay.until.map_or_else(|| "now".to_owned(), date)) ": " (words::age(length(stay))) }
                    }
                }
            }
        }
    }
}

struct Axis {
    start: UnixNanos,
    now: UnixNanos,
}

impl Axis {
    fn length(&self) -> Duration {
        self.now.since(self.start).max(Duration::from_secs(1))
    }

    fn percent(&self, time: Duration) -> String {
        format!("{:.1}%", 100.0 * time.div_duration_f64(self.length()).min(1.0))
    }

    /// A date, or an age if the whole is shorter than a week.
    fn label(&self, part: u32) -> String {
        let time = self.start.after(self.length() * part / AXIS_PARTS);
        if self.length() < words::WEEK {
            format!("{} ago", words::age(self.now.since(time)))
        } else {
            words::short_date(time, self.now)
        }
    }
}
