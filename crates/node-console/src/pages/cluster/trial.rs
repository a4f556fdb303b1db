//! The panel *Try a partition*. Its stage follows from the cut, and from the history of the sample spec.

use maud::{Markup, html};
use plimsoll_node_kernel::http::trial::{SAMPLE_ID, SAMPLE_TITLE, STATUSES, Side};
use plimsoll_wire::http::v1::HistoryEntry;

use crate::context::{self, Context};
use crate::links::{self, Url};
use crate::{parts, words};

const STEPS: [&str; 3] = ["Cut a region off", "Set a different status on each side", "Reconnect, and see which wins"];

/// The transition that gives a status, as people see it.
#[derive(Debug, PartialEq, Eq)]
struct Write<'a> {
    status: &'a str,
    region: &'a str,
    time: String,
}

enum Stage<'a> {
    Connected,
    Cut { region: &'a str },
    Disagreeing { region: &'a str },
    Merging,
    Merged { winner: Write<'a>, loser: Write<'a> },
}

/// Nothing, unless the owner of the node offers a trial.
pub(super) async fn panel(context: &Context) -> Markup {
    let Some(trial) = context.api.console.app.requests.trial.get() else { return html! {} };
    let sides = trial.sides().await;
    html! {
        section.trial #trial {
            header {
                h2 { "Try a partition" }
                p.soft { "One sample spec, " a href=(sample_page()) { (SAMPLE_TITLE) } ", as each region has it." }
                p.soft.apart { "Only in " code { "plimsoll dev" } }
            }
            @match &sides {
                Ok(sides) => (body(context, sides)),
                Err(failed) => p.nothing { (words::sentence(&failed.reason)) },
            }
        }
    }
}

fn sample_page() -> Url {
    Url::new(links::ARTIFACT).with("id", SAMPLE_ID)
}

fn body(context: &Context, sides: &[Side]) -> Markup {
    let stage = stage(context, sides);
    let steps_done = match stage {
        Stage::Connected => 0,
        Stage::Cut { .. } => 1,
        Stage::Disagreeing { .. } | Stage::Merging => 2,
        Stage::Merged { .. } => 3,
    };
    let is_any_cut = sides.iter().any(|side| side.is_cut);
    html! {
        ol.stages {
            @for (index, step) in STEPS.iter().enumerate() {
                li aria-current=[(index == steps_done).then_some("step")] {
                    (parts::icon(if index < steps_done { "green" } else { "waiting" })) " " (step)
                }
            }
        }
        ol.sides { @for side in sides { (card(context, side, is_any_cut)) } }
        (outcome(&stage))
    }
}

/// The statuses of a side, the winner first.
fn writes<'a>(context: &'a Context, side: &'a Side) -> impl Iterator<Item = Write<'a>> {
    let write = |entry: &'a HistoryEntry| Write {
        status: &entry.status,
        region: context.region_of(&entry.stamp).unwrap_or_default(),
        time: context::happened_at(entry).unwrap_or_default(),
    };
    side.history.iter().filter(|entry| !entry.callback).map(write)
}

fn stage<'a>(context: &'a Context, sides: &'a [Side]) -> Stage<'a> {
    let winners: Vec<Option<Write<'_>>> = sides.iter().map(|side| writes(context, side).next()).collect();
    if let Some(cut) = sides.iter().find(|side| side.is_cut) {
        // Each side has taken a write if each has a winner that another side lacks.
        let knows = |side, winner: &Write<'_>| writes(context, side).any(|known| known == *winner);
        let is_news = |winner: &Write<'_>| !sides.iter().all(|side| knows(side, winner));
        let region = &cut.region;
        let has_each_written = winners.iter().all(|winner| winner.as_ref().is_some_and(is_news));
        let status_of = |index: usize| winners[index].as_ref().map(|winner| winner.status);
        let differ = (1..winners.len()).any(|index| status_of(index) != status_of(0));
        return if has_each_written && differ { Stage::Disagreeing { region } } else { Stage::Cut { region } };
    }
    if winners.windows(2).any(|pair| pair[0] != pair[1]) {
        return Stage::Merging;
    }
    let Some(was_cut) = sides.iter().find(|side| side.was_cut) else { return Stage::Connected };
    let mut history: Vec<Write<'_>> = writes(context, was_cut).collect();
    // The oldest is the status that the spec began with.
    history.pop();
    let mut history = history.into_iter();
    let Some(winner) = history.next() else { return Stage::Connected };
    let is_of_cut_side = |write: &Write<'_>| write.region == was_cut.region;
    match history.find(|write| is_of_cut_side(write) != is_of_cut_side(&winner)) {
        Some(loser) if loser.status != winner.status => Stage::Merged { winner, loser },
        _ => Stage::Connected,
    }
}

fn card(context: &Context, side: &Side, is_any_cut: bool) -> Markup {
    let Side { region, is_cut, .. } = side;
    let winner = writes(context, side).next();
    let current = winner.as_ref().map(|winner| winner.status);
    html! {
        li.lost[*is_cut] data-key=(region) {
            form method="post" action=(links::TRIAL) {
                input type="hidden" name="region" value=(region);
                header {
                    h3 { (region) } " "
                    @if *is_cut {
                        p.odd { (parts::icon("broken")) " Cut off" }
                    } @else if is_any_cut {
                        p.soft { "Connected" }
                    } @else {
                        button.button.quiet name="cut" value=(region) aria-label={ "Cut off " (region) } { "Cut off" }
                    }
                }
                p.answer { bdi { (current.unwrap_or("No status")) } }
                p.soft {
                    @if let Some(winner) = &winner {
                        @if winner.region == region { "Set here at " } @else { "From " (winner.region) ", set at " }
                        (time_of_day(&winner.time))
                    }
                }
                div.choices role="group" aria-label={ "Set the status in " (region) } {
                    @for status in STATUSES {
                        button name="status" value=(status) aria-pressed=[(current == Some(status)).then_some("true")] { (status) }
                    }
                }
            }
        }
    }
}

fn outcome(stage: &Stage<'_>) -> Markup {
    html! {
        @match stage {
            Stage::Connected => div.outcome {
                p { b { "All regions agree." } " A status that you set in one reaches the others. Cut one off to see them differ." }
            },
            Stage::Cut { region } => form.outcome method="post" action=(links::TRIAL) {
                p { b { (region) " is cut off." } " Set one status in " (region) ", and a different one in another region." }
                button.button.quiet name="reconnect" value=(region) { "Reconnect " (region) }
            },
            Stage::Disagreeing { region } => form.outcome method="post" action=(links::TRIAL) {
                p { b { "The regions disagree." } " Each side took a write, and has not heard of the other." }
                button.button name="reconnect" value=(region) { "Reconnect " (region) }
            },
            Stage::Merging => div.outcome { p { b { "The regions are merging." } " A change is on its way." } },
            Stage::Merged { winner, loser } => div.outcome {
                p {
                    b {
                        "All regions agree: " bdi { (winner.status) } " won, because it was set "
                        (words::gap(context::between(&loser.time, &winner.time))) " later."
                    }
                    " The size of its side does not matter. Both writes stay in " a href=(sample_page()) { "the history" } "."
                }
                ol {
                    li { (when_and_what(winner)) " " b { "won" } }
                    li { (when_and_what(loser)) " replaced" }
                }
            },
        }
    }
}

fn when_and_what(Write { status, region, time }: &Write<'_>) -> Markup {
    html! { span.soft { (time_of_day(time)) " UTC in " (region) } " " bdi.status { (status) } }
}

/// `17:36:33`.
fn time_of_day(time: &str) -> &str {
    time.get(11..19).unwrap_or_default()
}
