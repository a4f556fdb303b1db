//! `plimsoll where` for an artifact, such as a spec. It reaches a goal when each of its pull requests does so in the same answer.

use plimsoll_client::wire::http::v1::{RefKind, WhereArtifact, WhereRef, Whereabouts};
use plimsoll_domain::projection::REMOVED;

use super::goal::{Goal, Shortfall};
use crate::printer::table::{table, to_the_second};
use crate::printer::{one_line, shell_word};

/// Everything that keeps an artifact from a goal; `None` if it has reached the goal.
pub(super) fn shortfall(artifact: &WhereArtifact, rows: &[WhereRef], goal: &Goal) -> Option<Shortfall> {
    let mut all = Shortfall::default();
    let mut reasons = Vec::new();
    if artifact.truncated {
        reasons.push(format!("the list is truncated after {} refs: narrow it with --repository", rows.len()));
    } else if !rows.iter().any(|row| row.counts) {
        reasons.push(format!("it needs {}", artifact.waiting_for.as_deref().unwrap_or("a pull request")));
        all.is_withdrawn = rows.iter().any(|row| row.kind() == RefKind::PullRequest);
    }
    for row in rows.iter().filter(|row| row.counts) {
        if row.kind() == RefKind::Pending {
            reasons.push(format!("a pull request in {} is pending", row.repository));
        } else if !row.followed {
            reasons.push(format!("the repository {} is not followed", row.repository));
        } else if let Some(own) = goal.shortfall(&as_change(row)) {
            reasons.push(format!("{}: {}", row.name, own.reason));
            all.is_withdrawn |= own.is_withdrawn;
            all.is_red |= own.is_red;
        }
    }
    reasons.dedup();
    if all.is_withdrawn && rows.iter().any(|row| row.counts) {
        let id = shell_word(&artifact.artifact_id);
        reasons.push(format!("take a reverted pull request out with `plimsoll set {id} --remove-pull-request URL`"));
    }
    (!reasons.is_empty()).then(|| Shortfall { reason: reasons.join("; "), ..all })
}

/// The doubts of the artifact, and of all its pull requests that count.
pub(super) fn doubt(answer: &Whereabouts, goal: &Goal) -> Option<String> {
    let of_row = |row: &WhereRef| goal.doubt(&as_change(row)).map(|doubt| format!("{}: {doubt}", row.name));
    let mut doubts: Vec<_> = answer.refs.iter().filter(|row| row.counts).filter_map(of_row).collect();
    if answer.artifact.as_ref().is_some_and(|artifact| artifact.status == REMOVED) {
        doubts.push("its document was removed or moved, and may have more pull requests under a new name".to_owned());
    }
    (!doubts.is_empty()).then(|| doubts.join("; "))
}

/// The heading and the rows, for people.
pub(super) fn lines(artifact: &WhereArtifact, rows: &[WhereRef]) -> Vec<String> {
    let WhereArtifact { artifact_id, title, status, since, .. } = artifact;
    let name = title.as_ref().map_or_else(|| artifact_id.clone(), |title| format!("{title}  {artifact_id}"));
    let mut lines = vec![one_line(&format!("{name}: {status} since {}", to_the_second(since)))];
    if !rows.is_empty() {
        let cells =
            |row: &WhereRef| [format!("  {}", row.name), row.message.clone(), row.title.clone().unwrap_or_default()];
        lines.push(table(rows.iter().map(cells)));
    }
    lines
}

fn as_change(row: &WhereRef) -> Whereabouts {
    Whereabouts { steps: row.steps.clone(), waiting_for: row.waiting_for.clone(), ..Whereabouts::default() }
}
