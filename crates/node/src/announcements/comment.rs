//! The text of the comment on a pull request.
//!
//! It is edited only when the change arrives in an environment or leaves one. So it must say nothing that another deployment would make
//! untrue, such as the version that runs.

use plimsoll_domain::history::{Containment, History, Presence};
use plimsoll_domain::ledger::environments::EnvironmentName;
use plimsoll_domain::whereabouts::markdown_text;

use crate::whereabouts::explanation::doubt;
use crate::whereabouts::sides::DeployedCommit;

/// An environment with its latest deployments, newest first.
pub(super) type Listed = (EnvironmentName, Vec<DeployedCommit>);

pub(super) fn text(history: &History, reach: &Containment, environments: &[Listed]) -> String {
    let line = |(name, deployments): &Listed| {
        Some(format!("- {}: {}", markdown_text(name.as_str()), state(history, reach, deployments)?))
    };
    let lines: Vec<String> = environments.iter().filter_map(line).collect();
    format!(
        "Where this change runs:\n\n{}\n\n<sub>Plimsoll edits this comment when that changes.</sub>",
        lines.join("\n")
    )
}

fn state(history: &History, reach: &Containment, deployments: &[DeployedCommit]) -> Option<String> {
    let has_change = |deployment: &DeployedCommit| reach.at(deployment.commit).presence == Presence::Present;
    let mut periods = deployments.chunk_by(|newer, older| has_change(newer) == has_change(older));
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
    Some(match doubt(history, reach.at(deployments[0].commit)) {
        Some(doubt) => format!("{state} ({})", markdown_text(&doubt)),
        None => state,
    })
}
