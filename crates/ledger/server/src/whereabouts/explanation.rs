//! Puts into words why a commit has a change, or has not.

use plimsoll_conventions::history::{ChangeStatus, Containment, Doubt, Finding, History, Presence, Vertex};
use plimsoll_ledger_domain::environments::{Objection, Objections};
use plimsoll_ledger_wire::http::v1::{Evidence, EvidenceKind};

use crate::repositories::followed::View;

/// The copy or revert that decides a status; `None` if `origin`, the commit of the change, does so itself.
pub(crate) fn evidence(history: &History, origin: Vertex, status: ChangeStatus) -> Option<Evidence> {
    let cause = status.cause.filter(|cause| history.with_merges(*cause).all(|one| one != origin))?;
    let (kind, words) = match (status.presence, status.has_original) {
        (Presence::Absent, _) => return None,
        (Presence::Reverted, _) => (EvidenceKind::Revert, "reverted by"),
        // A partial revert is the cause, but has not brought the change.
        (Presence::Present, _) if status.doubt == Some(Doubt::PartlyReverted(cause)) => return None,
        (Presence::Present, false) if !history.is_in_default_branch(cause) => (EvidenceKind::Backport, "as backport"),
        (Presence::Present, false) => (EvidenceKind::Copy, "as"),
        (Presence::Present, true) if history.is_ancestor(origin, cause) && status.doubt.is_none() => {
            (EvidenceKind::Copy, "reapplied by")
        }
        (Presence::Present, true) => return None,
    };
    Some(Evidence {
        kind: kind.to_string(),
        commit: history.id(cause).to_string(),
        pull_request: pull_request(history, cause),
        message: format!("{words} {}", name(history, cause)),
    })
}

/// The revert that the old side of a comparison has, if the new side has the change without having applied it again.
pub(super) fn undone_revert(history: &History, origin: Vertex, [old, new]: [ChangeStatus; 2]) -> Option<Evidence> {
    let revert = old.cause.filter(|_| old.presence == Presence::Reverted)?;
    let is_reapplied =
        history.is_ancestor(revert, new.cause?) || (new.has_original && evidence(history, origin, new).is_some());
    let message = format!("its revert {} is missing", name(history, revert));
    evidence(history, origin, old).filter(|_| !is_reapplied).map(|revert| Evidence { message, ..revert })
}

pub(crate) fn doubt(history: &History, status: ChangeStatus) -> Option<String> {
    status.doubt.map(|doubt| match doubt {
        Doubt::MayBeReverted(by) => format!("may be reverted by {}", name(history, by)),
        Doubt::PartlyReverted(by) => format!("partly reverted by {}", name(history, by)),
        Doubt::PartlyCopied(by) => format!("partly copied by {}", name(history, by)),
        Doubt::OnlySameTitle(copy) => format!("only its title makes {} a backport", name(history, copy)),
        Doubt::MayBeBackAs(second) => format!("may be back as {}, which has the same title", name(history, second)),
        Doubt::HasOnlySource(source) => format!("it was picked from {}, which is there", name(history, source)),
        Doubt::MayBeMissingFrom(by) => format!("{} may lack it: git no longer has its branch", name(history, by)),
        Doubt::SharesNumber(other) => format!("{} has the same number", history.id(other).short()),
        Doubt::NumberOfFormerProject => "its number is from before the repository began again at #1".to_owned(),
        Doubt::ClosedWithoutMerge => "its forge says that it was closed without a merge".to_owned(),
        Doubt::MergeNotReported => "its forge has reported no merge".to_owned(),
    })
}

/// The doubt of a change while these later reverts are not examined.
pub(super) fn pending_diff(history: &History, reverts: &[Vertex]) -> Option<String> {
    reverts.first().map(|revert| format!("the diff of the revert {} is being fetched", name(history, *revert)))
}

/// The doubt of a change while the diff of one of these later reverts cannot be fetched, and nothing else says what it undoes.
pub(super) fn missing_diff(view: &View, reverts: impl IntoIterator<Item = Vertex>) -> Option<String> {
    let View { history, findings, .. } = view;
    reverts.into_iter().find_map(|revert| match findings.get(&history.id(revert))? {
        Finding::Unavailable(cause) if history.lacks_target(revert) => {
            Some(format!("may be reverted by {}, whose diff cannot be fetched: {cause}", name(history, revert)))
        }
        _ => None,
    })
}

/// Why an environment may not be as its commit `running` says. A record that may be a deployment matters only if it differs in the change.
pub(crate) fn objection(
    history: &History,
    Objections { withdrawn, unclear, .. }: &Objections,
    containment: &Containment,
    running: Vertex,
) -> Option<String> {
    let has_it = |commit| containment.at(commit).presence == Presence::Present;
    let differs = |one: &&Objection| history.find(one.commit.as_str()).is_some_and(has_it) != has_it(running);
    let withdrawn = withdrawn.as_ref().filter(|one| one.is_to_any_commit() || has_it(running));
    withdrawn.or(unclear.as_ref().filter(differs)).map(|one| one.reason.to_string())
}

/// The pull request of a commit or of its merge. A merge further out would be the merge of a whole release.
fn pull_request(history: &History, commit: Vertex) -> Option<String> {
    history.with_merges(commit).take(2).find_map(|one| history.merged_with(one)).map(|number| number.to_string())
}

fn name(history: &History, commit: Vertex) -> String {
    pull_request(history, commit).unwrap_or_else(|| history.id(commit).short().to_owned())
}
