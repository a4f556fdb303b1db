//! The panel *Try a partition*.

mod stage;

use maud::{Markup, html};
use plimsoll_server::http::trial::{Choice, SAMPLE_ID, SAMPLE_TITLE, STATUSES, Side, Trial};
use plimsoll_wire::http::v1::Projection;

use self::stage::{Field, Stage, Write};
use crate::context::{self, Context};
use crate::links::{self, Url};
use crate::pages::artifact;
use crate::pages::decisions::{self, Decision};
use crate::{parts, words};

const STEPS: [&str; 3] = ["Cut a region off", "Change the spec on each side", "Reconnect, and see the merge"];

/// Nothing, unless the owner of the node offers a trial. It reads the other regions without the visitor's token, so it is only for visitors with the scope `admin`.
pub(super) async fn panel(context: &Context) -> Markup {
    let Some(trial) = context.api.console.app.requests.trial.get() else { return html! {} };
    let sides = trial.sides().await;
    let conflicted =
        context.api.get::<Projection>(artifact::api_url(SAMPLE_ID)).await.ok().filter(|sample| !sample.lost.is_empty());
    html! {
        section.trial #trial {
            header {
                h2 { "Try a partition" }
                p.soft { "One sample spec, " a href=(sample_page()) { (SAMPLE_TITLE) } ", as each region has it." }
                p.soft.apart { "Only in " code { "plimsoll dev" } }
            }
            @match &sides {
                Ok(sides) => (body(context, trial.as_ref(), sides, conflicted.as_ref())),
                Err(failed) => p.nothing { (words::sentence(&failed.reason)) },
            }
        }
    }
}

fn sample_page() -> Url {
    Url::new(links::ARTIFACT).with("id", SAMPLE_ID)
}

/// `conflicted` is the sample spec at this node, if it has a lost decision.
fn body(context: &Context, trial: &dyn Trial, sides: &[Side], conflicted: Option<&Projection>) -> Markup {
    let choices = trial.attributes();
    let mut fields = vec![Field::Status];
    fields.extend(choices.iter().map(|choice| Field::Attribute(choice.name)));
    let stage = Stage::of(context, sides, &fields, trial.before_cut().as_deref());
    let steps_done = match stage {
        Stage::Connected if conflicted.is_none() => 0,
        Stage::Cut { .. } => 1,
        Stage::Disagreeing { .. } | Stage::Merging => 2,
        Stage::Connected | Stage::Merged(_) => 3,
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
        ol.sides { @for side in sides { (card(context, side, choices, is_any_cut)) } }
        @match (&stage, conflicted) {
            (Stage::Connected | Stage::Merged(_), Some(sample)) => (conflict(context, sample, sides)),
            _ => (outcome(&stage, choices)),
        }
    }
}

fn card(context: &Context, side: &Side, choices: &[Choice], is_any_cut: bool) -> Markup {
    let Side { region, is_cut, .. } = side;
    let winner = Field::Status.writes(context, &side.history).next();
    let current = winner.as_ref().map(|winner| winner.value.as_str());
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
                @for choice in choices { (setting(context, side, *choice)) }
            }
        }
    }
}

fn setting(context: &Context, side: &Side, Choice { name, values, .. }: Choice) -> Markup {
    let current = Field::Attribute(name).writes(context, &side.history).next().map(|winner| winner.value);
    html! {
        div.setting {
            span.soft { (name) }
            div.choices role="group" aria-label={ "Set the " (name) " in " (side.region) } {
                @for value in values {
                    @let is_current = current.as_deref() == Some(*value);
                    button name="attribute" value={ (name) "=" (value) } aria-pressed=[is_current.then_some("true")] { (value) }
                }
            }
        }
    }
}

fn outcome(stage: &Stage<'_>, choices: &[Choice]) -> Markup {
    html! {
        @match stage {
            Stage::Connected => div.outcome {
                p { b { "All regions agree." } " A change that you make in one reaches the others. Cut one off to see them differ." }
            },
            Stage::Cut { region } => form.outcome method="post" action=(links::TRIAL) {
                p {
                    b { (region) " is cut off." }
                    @if let [one, other, ..] = choices {
                        " Change the " (one.name) " on one side and the " (other.name) " on the other, or set a different status on each."
                    } @else {
                        " Set one status in " (region) ", and a different one in another region."
                    }
                }
                button.button.quiet name="reconnect" value=(region) { "Reconnect " (region) }
            },
            Stage::Disagreeing { region } => form.outcome method="post" action=(links::TRIAL) {
                p { b { "The regions disagree." } " Each side took a write, and has not heard of the other." }
                button.button name="reconnect" value=(region) { "Reconnect " (region) }
            },
            Stage::Merging => div.outcome { p { b { "The regions are merging." } " A change is on its way." } },
            Stage::Merged(kept) => (merged(kept)),
        }
    }
}

fn conflict(context: &Context, sample: &Projection, sides: &[Side]) -> Markup {
    let transition =
        sides.iter().flat_map(|side| &side.history).find(|entry| entry.transition_id == sample.transition_id);
    let winner = Decision::winning(sample, transition);
    let gap = sample.lost.first().zip(winner.time()).map(|(lost, won_at)| context::between(&lost.occurred_at, &won_at));
    html! {
        div.outcome.contest {
            p {
                b {
                    "All regions agree: " bdi { (sample.status) } " won"
                    @if let Some(gap) = gap { ", because it was set " (words::gap(gap)) " later" } "."
                }
                " The size of its side does not matter. Every region reports " a href=(sample_page()) { "the conflict" }
                " until you settle it: press the status that should stay, in any region."
            }
            (decisions::cards(context, winner, &sample.lost))
        }
    }
}

fn merged(kept: &[Write<'_>]) -> Markup {
    html! {
        div.outcome {
            p {
                b { "All regions agree: the changes of both sides are merged." }
                " The status and each attribute keep their latest value. All writes stay in " a href=(sample_page()) { "the history" } "."
            }
            ol.kept { @for write in kept { li { (when_and_what(write)) " " b { "kept" } } } }
        }
    }
}

fn when_and_what(Write { field, value, region, time }: &Write<'_>) -> Markup {
    html! {
        span.soft { (time_of_day(time)) " UTC in " (region) } " "
        span.status { @if let Field::Attribute(name) = field { (name) ": " } bdi { (value) } }
    }
}

/// `17:36:33`.
fn time_of_day(time: &str) -> &str {
    time.get(11..19).unwrap_or_default()
}
