//! `plimsoll artifacts conflicts`, and the words with which the other commands name a lost decision.

use plimsoll_client::wire::http::v1::{ArtifactConflicts, Conflict, LostDecision};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, PageQuery};
use plimsoll_domain::shell::shell_arguments;

use super::retired::command_for;
use super::staleness;
use crate::failure::Failure;
use crate::options::PageArguments;
use crate::printer::pagination::{Layout, print_pages};
use crate::printer::table::to_the_second;
use crate::printer::{Printer, shell_option};

/// Ends the line of a write that is a lost decision, or was one until it was settled.
pub(super) const LOST_MARK: &str = "  (lost in a conflict)";

pub(crate) async fn conflicts(client: &Client, pages: &PageArguments, printer: &mut Printer) -> Result<(), Failure> {
    let fetch =
        async |page: &PageQuery| client.list_conflicts(page).await.map_err(Failure::request("list the conflicts"));
    print_pages(pages, fetch, |page| (&mut page.items, &page.next), Layout::Rows(row), printer).await?;
    staleness::warn_if_stale(client.freshness().await.unwrap_or_default(), printer)
}

fn row(artifact: &ArtifactConflicts) -> [String; 2] {
    let label = if artifact.deleted { "lost to a deletion" } else { "lost" };
    let lost = (!artifact.lost.is_empty()).then(|| format!("{label}: {}", names(&artifact.lost)));
    let others = artifact.conflicts.iter().map(|conflict| match conflict {
        Conflict::ResolvedTwice { .. } => "a ref was resolved twice".to_owned(),
        Conflict::IdUsedTwice { lost, .. } => format!("the id {} was used twice", lost.transition_id),
    });
    [artifact.artifact_id.clone(), Vec::from_iter(lost.into_iter().chain(others)).join("; ")]
}

/// The statuses over which a deletion has won. The artifact has no projection that could list them.
pub(super) async fn lost_to_deletion(client: &Client, artifact_id: &str) -> Result<Vec<LostDecision>, Error> {
    match client.conflicts(artifact_id).await {
        Err(error) if error.kind() == Some(Kind::NotProjected) => Ok(Vec::new()),
        conflicts => Ok(conflicts?.lost),
    }
}

/// `approved by ann, a deletion by bob`.
pub(crate) fn names(lost: &[LostDecision]) -> String {
    Vec::from_iter(lost.iter().map(name)).join(", ")
}

fn name(decision: &LostDecision) -> String {
    let by = decision.author.as_ref().map(|author| format!(" by {author}")).unwrap_or_default();
    format!("{}{by}", decision.status.as_deref().unwrap_or("a deletion"))
}

/// `approved by ann at 2026-12-24T18:30:00Z  T-1`.
pub(super) fn details(decision: &LostDecision) -> String {
    let id = decision.transition_id.as_ref().map(|id| format!("  {id}")).unwrap_or_default();
    format!("{} at {}{id}", name(decision), to_the_second(&decision.occurred_at))
}

/// Ends the line of an artifact with its lost decisions, if it has any.
pub(super) fn with_lost(line: String, lost: &[LostDecision]) -> String {
    match lost {
        [] => line,
        _ if line.is_empty() => format!("(lost: {})", names(lost)),
        _ => format!("{line}  (lost: {})", names(lost)),
    }
}

/// The commands of which each settles the conflict: one keeps the status, and the others bring back what was lost. Empty without a conflict.
pub(super) fn settling_advice(artifact_id: &str, status: &str, lost: &[LostDecision]) -> Vec<String> {
    if lost.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![format!("To keep the status, run: {}", set_command(artifact_id, status))];
    for decision in lost {
        let line = match &decision.status {
            Some(status) => format!("To bring back the lost status, run: {}", set_command(artifact_id, status)),
            None => format!("To delete it after all, run: {}", command_for("artifacts delete", artifact_id)),
        };
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    if let Some(oldest) = lost.iter().rfind(|decision| decision.deleted) {
        let selection = [shell_option("artifact", artifact_id), shell_option("since", &oldest.occurred_at)].join(" ");
        lines.push(format!(
            "To bring back what the deletion hides, run: plimsoll artifacts undo {selection} --deletions"
        ));
    }
    lines
}

fn set_command(artifact_id: &str, status: &str) -> String {
    format!("plimsoll set {}", shell_arguments(&[artifact_id, status]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decision(status: Option<&str>, author: Option<&str>) -> LostDecision {
        LostDecision {
            transition_id: status.map(|status| format!("t-{status}")),
            status: status.map(str::to_owned),
            deleted: status.is_none(),
            author: author.map(str::to_owned),
            occurred_at: "2026-12-24T18:30:00.000000000+00:00".to_owned(),
            stamp: String::new(),
        }
    }

    #[test]
    fn each_different_lost_decision_gets_one_command() {
        let lost = [decision(Some("-1"), Some("ann")), decision(None, None), decision(Some("-1"), Some("bob"))];
        assert_eq!(names(&lost), "-1 by ann, a deletion, -1 by bob");
        assert_eq!(
            settling_advice("my spec", "in review", &lost),
            [
                "To keep the status, run: plimsoll set 'my spec' 'in review'",
                "To bring back the lost status, run: plimsoll set -- 'my spec' -1",
                "To delete it after all, run: plimsoll artifacts delete 'my spec'",
                "To bring back what the deletion hides, run: plimsoll artifacts undo --artifact 'my spec' \
                 --since 2026-12-24T18:30:00.000000000+00:00 --deletions",
            ]
        );
    }
}
