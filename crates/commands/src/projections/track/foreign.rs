//! Finds the artifacts that another repository has posted under the ids of this one's files.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_conventions::tracking::{Evidence, Line, Ownership, Stored, Verdict, ownership, verdicts};

use super::repository::Repository;
use crate::failure::Failure;

/// The artifacts that are not proven to be from this repository.
#[derive(Default)]
pub(super) struct Findings {
    /// Each with the sign of it, as the end of a sentence.
    pub(super) foreign: BTreeMap<String, String>,
    /// The run may go on with these, but must not record them as its own.
    pub(super) unproven: BTreeSet<String>,
}

pub(super) async fn find(repository: &Repository, stored: &BTreeMap<String, Stored>) -> Findings {
    let Repository { timelines, line, links, remote, .. } = repository;
    let timelines = BTreeMap::from_iter(timelines.artifacts.iter().map(|timeline| (&timeline.artifact, timeline)));
    let (mut findings, mut open_ids, mut open) = (Findings::default(), Vec::new(), Vec::new());
    for (id, stored) in stored {
        let sign = match ownership(timelines.get(id).copied(), stored, line, remote.as_deref(), links.as_ref()) {
            Ownership::Own => continue,
            Ownership::Open(evidence) => {
                open_ids.push(id.clone());
                open.push(evidence);
                continue;
            }
            Ownership::Foreign { link } => format!("its link is {link}"),
            Ownership::OtherRemote => "it was posted from another remote".to_owned(),
            Ownership::NoRemote => "it was posted from a clone with a remote, and this one has none".to_owned(),
        };
        findings.foreign.insert(id.clone(), sign);
    }
    let (verdicts, sign) = judge_by_commits(repository, &open).await;
    for (id, verdict) in open_ids.into_iter().zip(verdicts) {
        match verdict {
            Verdict::Proven => {}
            Verdict::Allowed => drop(findings.unproven.insert(id)),
            Verdict::Refused => drop(findings.foreign.insert(id, sign.to_owned())),
        }
    }
    findings
}

/// Looks for the commits in the tracked line, then in the whole clone, and then at the remote, until nothing is refused.
/// Also returns the sign for those that are.
async fn judge_by_commits(
    Repository { line, log, .. }: &Repository,
    open: &[Evidence],
) -> (Vec<Verdict>, &'static str) {
    let judge = |others: &[&Line], may_have_more| {
        verdicts(open, |digits| others.iter().chain([&line]).any(|known| known.find(digits).is_some()), may_have_more)
    };
    let lacking = "this repository lacks the commit of its status";
    let by_line = judge(&[], false);
    if !by_line.contains(&Verdict::Refused) {
        return (by_line, lacking);
    }
    let in_clone = log.commits_among(open.iter().flat_map(|evidence| &evidence.commits)).await;
    let in_clone = Line::new([in_clone.unwrap_or_default(), log.parents_cut_off().await].concat());
    let by_clone = judge(&[&in_clone], false);
    if !by_clone.contains(&Verdict::Refused) {
        return (by_clone, lacking);
    }
    match log.commits_at_remote().await {
        Some(at_remote) => (judge(&[&in_clone, &Line::new(at_remote)], false), lacking),
        None if log.is_shallow() => (
            judge(&[&in_clone], true),
            "this shallow clone lacks the commit of its status, and cannot ask its remote. \
            If it is the same repository, run track once in a full clone",
        ),
        None => (by_clone, lacking),
    }
}

/// `others` counts the further artifacts of another repository.
pub(super) fn refusal(id: &str, sign: &str, others: usize) -> Failure {
    let others = if others == 0 { String::new() } else { format!(" (and {others} more)") };
    let advice = "Give this repository its own ids with --prefix, such as --prefix api/. \
        If it was renamed, is a fork that takes over, or has a rewritten history, run once with --force";
    Failure::Refused {
        detail: format!(
            "nothing was posted, because {id:?}{others} seems to be from another repository: {sign}. {advice}"
        ),
    }
}
