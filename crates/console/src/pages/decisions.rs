//! The decisions of an open conflict side by side: the one that won and those that are lost, with who made each, where and when.

use maud::{Markup, html};
use plimsoll_wire::http::v1::{HistoryEntry, LostDecision, Projection, Retirement};

use crate::context::{self, Context};
use crate::shell::Command;
use crate::{parts, status};

/// A status or a deletion.
#[derive(Clone, Copy)]
pub(super) struct Decision<'a> {
    /// `None` for a deletion.
    status: Option<&'a str>,
    author: Option<&'a str>,
    /// `None` if its transition is too far back in the history to be read.
    stamp: Option<&'a str>,
    /// Without it, the decision has the time of its stamp.
    occurred_at: Option<&'a str>,
}

impl<'a> Decision<'a> {
    /// The status of an artifact, and the transition that has set it.
    pub(super) fn winning(artifact: &'a Projection, transition: Option<&'a HistoryEntry>) -> Self {
        Self {
            status: Some(&artifact.status),
            author: transition.and_then(|entry| entry.author.as_deref()),
            stamp: transition.map(|entry| entry.stamp.as_str()),
            occurred_at: artifact.occurred_at.as_deref(),
        }
    }

    pub(super) fn time(self) -> Option<String> {
        self.occurred_at.map(str::to_owned).or_else(|| context::time_of(self.stamp?))
    }

    /// The command that makes this decision again, which settles the conflict.
    fn command(self, id: &str) -> Command {
        match self.status {
            Some(status) => Command::new("set").arguments(&[id, status]),
            None => Command::new("artifacts delete").arguments(&[id]),
        }
    }
}

impl<'a> From<&'a LostDecision> for Decision<'a> {
    fn from(LostDecision { status, author, stamp, occurred_at, .. }: &'a LostDecision) -> Self {
        Self {
            status: status.as_deref(),
            author: author.as_deref(),
            stamp: Some(stamp),
            occurred_at: Some(occurred_at),
        }
    }
}

impl<'a> From<&'a Retirement> for Decision<'a> {
    fn from(Retirement { author, stamp, retired_at, .. }: &'a Retirement) -> Self {
        Self { status: None, author: author.as_deref(), stamp: Some(stamp), occurred_at: Some(retired_at) }
    }
}

/// The row on the page of an artifact that has a status, with the commands that settle the conflict.
pub(super) fn row_with_commands(context: &Context, artifact: &Projection, winner: Decision<'_>) -> Markup {
    let command = |decision: Decision<'_>, purpose: &str| {
        let command = decision.command(&artifact.artifact_id);
        html! {
            p.purpose.soft { "To " (purpose) ":" }
            p.command { (parts::command(command.text(), &format!("the command to {purpose}"))) }
        }
    };
    let restoring =
        |lost: Decision<'_>| command(lost, if lost.status.is_some() { "bring it back" } else { "delete it after all" });
    let cards = cards_with(context, (winner, &command(winner, "keep it")), &artifact.lost, restoring);
    row(
        "These decisions were made without knowledge of each other. The latest counts. Any command below settles the conflict.",
        &cards,
    )
}

/// The row on the page of a deleted artifact. A new status would not bring back its title and attributes, so it offers no such command.
pub(super) fn row_of_deleted(context: &Context, retirement: &Retirement, lost: &[LostDecision]) -> Markup {
    row(
        "These decisions were made without knowledge of each other. The deletion counts, because it came later.",
        &cards(context, retirement.into(), lost),
    )
}

fn row(explanation: &str, cards: &Markup) -> Markup {
    html! { li #lost { h2.what.odd { (parts::icon("odd")) " Conflict" } div.contest { p { (explanation) } (cards) } } }
}

pub(super) fn cards(context: &Context, winner: Decision<'_>, lost: &[LostDecision]) -> Markup {
    cards_with(context, (winner, &html! {}), lost, |_| html! {})
}

/// Each card ends with some advice.
fn cards_with(
    context: &Context,
    (winner, advice): (Decision<'_>, &Markup),
    lost: &[LostDecision],
    advice_for_lost: impl Fn(Decision<'_>) -> Markup,
) -> Markup {
    html! {
        ol.decisions {
            li.won data-key="won" { h3 { "Won" } (facts(context, winner)) (advice) }
            @for decision in lost {
                li.lost data-key=(decision.stamp) { h3.odd { "Lost" } (facts(context, decision.into())) (advice_for_lost(decision.into())) }
            }
        }
    }
}

/// The time is exact, because the decisions of a conflict are often seconds apart.
fn facts(context: &Context, decision: Decision<'_>) -> Markup {
    html! {
        p {
            @match decision.status { Some(status) => (status::chip(status)), None => b { "Deleted" } }
            @if let Some(author) = decision.author { " by " b { bdi { (author) } } }
            @if let Some(region) = decision.stamp.and_then(|stamp| context.region_of(stamp)) { " in " (region) }
        }
        @if let Some(time) = decision.time() { p.soft { (context::exact(&time)) } }
    }
}
