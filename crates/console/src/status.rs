//! Draws the status of an artifact. It is its users' own word, so only words with a common meaning get a colour.

use maud::{Markup, html};
use plimsoll_domain::projection::status_group;

use crate::parts;

/// Classes of the stylesheet, each with its groups of statuses.
const TONES: [(&str, &[&str]); 5] = [
    (
        "tone-open",
        &[
            "discussion",
            "draft",
            "in progress",
            "in review",
            "open",
            "proposed",
            "provisional",
            "review",
            "under review",
            "wip",
            "work in progress",
        ],
    ),
    (
        "tone-done",
        &[
            "accepted",
            "active",
            "adopted",
            "approved",
            "complete",
            "completed",
            "done",
            "final",
            "implemented",
            "merged",
            "published",
            "released",
            "shipped",
        ],
    ),
    ("tone-held", &["blocked", "deferred", "on hold", "paused", "postponed", "stagnant"]),
    ("tone-refused", &["declined", "failed", "rejected"]),
    (
        "tone-ended",
        &[
            "abandoned",
            "archived",
            "canceled",
            "cancelled",
            "deprecated",
            "obsolete",
            "removed",
            "replaced",
            "superseded",
            "withdrawn",
        ],
    ),
];

/// The class that gives a group its colour. `failed 137` has that of `failed`.
pub(crate) fn tone(group: &str) -> Option<&'static str> {
    let words = group.split(|letter: char| letter.is_ascii_digit()).next()?.trim_end_matches([' ', '+', '-']);
    TONES.iter().find(|(_, groups)| groups.contains(&words)).map(|(class, _)| *class)
}

/// The status as it was written.
pub(crate) fn chip(status: &str) -> Markup {
    html! { bdi class={ "status" @if let Some(tone) = tone(&status_group(status)) { " " (tone) } } { (status) } }
}

/// The bar for a status such as `In progress (7/12)`, and nothing for any other.
pub(crate) fn progress(status: &str) -> Markup {
    let group = status_group(status);
    let Some(tasks) = Tasks::of(status).filter(|tasks| tasks.agrees_with(&group)) else { return html! {} };
    html! {
        span class={ "progress" @if let Some(tone) = tone(&group) { " " (tone) } } title={ (tasks.done) " of " (tasks.all) " done" } {
            (parts::share(tasks.done.into(), tasks.all.into()))
        }
    }
}

struct Tasks {
    done: u32,
    all: u32,
}

impl Tasks {
    fn of(status: &str) -> Option<Self> {
        let (_, counts) = status.strip_suffix(')')?.rsplit_once('(')?;
        let (done, all) = counts.split_once('/')?;
        let tasks = Self { done: done.trim().parse().ok()?, all: all.trim().parse().ok()? };
        (tasks.all > 0).then_some(tasks)
    }

    /// In `Accepted (7/12)` and `Done (3/2024)`, the numbers are a date.
    fn agrees_with(&self, group: &str) -> bool {
        match group {
            "not started" => self.done == 0,
            "in progress" => self.done <= self.all,
            "done" => self.done == self.all,
            _ => false,
        }
    }
}
