//! The text of the comment on a pull request.
//!
//! It is edited only when the change arrives in an environment or leaves one. So it must say nothing that another deployment would make
//! untrue, such as the version that runs.

use plimsoll_conventions::history::{Containment, History, Presence};
use plimsoll_ledger_domain::environments::{EnvironmentName, Objections};
use plimsoll_ledger_domain::whereabouts::markdown_text;

use crate::whereabouts::explanation::{doubt, objection};
use crate::whereabouts::sides::DeployedCommit;

/// An environment that a comment lists.
pub(super) struct Listed {
    pub(super) name: EnvironmentName,
    /// Its latest deployments, newest first.
    pub(super) deployments: Vec<DeployedCommit>,
    pub(super) objections: Option<Objections>,
}

/// Whether the change runs in one of the environments beyond doubt. Only then is its author notified by a new comment.
pub(super) fn is_certain(history: &History, reach: &Containment, environments: &[Listed]) -> bool {
    environments.iter().any(|listed| {
        listed.deployments.first().is_some_and(|running| reach.at(running.commit).presence == Presence::Present)
            && doubt_in(history, reach, listed).is_none()
    })
}

/// What git or the forge says against the state of the change in an environment.
fn doubt_in(history: &History, reach: &Containment, listed: &Listed) -> Option<String> {
    let running = listed.deployments.first()?.commit;
    doubt(history, reach.at(running)).or_else(|| objection(history, listed.objections.as_ref()?, reach, running))
}

pub(super) fn text(history: &History, reach: &Containment, environments: &[Listed]) -> String {
    let line = |listed: &Listed| {
        Some(format!("- {}: {}", markdown_text(listed.name.as_str()), state(history, reach, listed)?))
    };
    let lines: Vec<String> = environments.iter().filter_map(line).collect();
    format!(
        "Where this change runs:\n\n{}\n\n<sub>Plimsoll edits this comment when that changes.</sub>",
        lines.join("\n")
    )
}

fn state(history: &History, reach: &Containment, listed: &Listed) -> Option<String> {
    let has_change = |deployment: &DeployedCommit| reach.at(deployment.commit).presence == Presence::Present;
    let mut periods = listed.deployments.chunk_by(|newer, older| has_change(newer) == has_change(older));
    let turn = periods.next()?.last()?;
    let finding = reach.at(turn.commit);
    let time = periods.next().map(|_| format!("{:.16}", turn.at.to_text()).replace('T', " at ") + " UTC");
    let state = match (finding.presence, time) {
        (Presence::Present, Some(time)) => format!("**running**, deployed on {time}"),
        (Presence::Present, None) => "**running**".to_owned(),
        (Presence::Reverted, Some(time)) => format!("**no longer running**, reverted on {time}"),
        (Presence::Absent, Some(time)) => format!("**no longer running**, rolled back on {time}"),
        (Presence::Reverted | Presence::Absent, None) => "not running".to_owned(),
    };
    Some(match doubt_in(history, reach, listed) {
        Some(doubt) => format!("{state} ({})", markdown_text(&doubt)),
        None => state,
    })
}
