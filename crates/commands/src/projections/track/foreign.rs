//! Finds the artifacts that another repository has posted under the ids of this one's files.

use std::collections::BTreeMap;

use plimsoll_conventions::tracking::{Line, Ownership, Stored, ownership};

use super::repository::Repository;
use crate::failure::Failure;

/// Each such artifact of `stored`, with the sign of it as the end of a sentence.
pub(super) async fn find(repository: &Repository, stored: &BTreeMap<String, Stored>) -> BTreeMap<String, String> {
    let Repository { timelines, line, links, remote, log } = repository;
    let timelines = BTreeMap::from_iter(timelines.artifacts.iter().map(|timeline| (&timeline.artifact, timeline)));
    let (mut foreign, mut unproven) = (BTreeMap::new(), Vec::new());
    for (id, stored) in stored {
        match ownership(timelines.get(id).copied(), stored, line, remote.as_deref(), links.as_ref()) {
            Ownership::Own => {}
            Ownership::Foreign { link } => drop(foreign.insert(id.clone(), format!("its link is {link}"))),
            Ownership::OtherRemote => drop(foreign.insert(id.clone(), "it was posted from another remote".to_owned())),
            Ownership::Unproven { commits, looks_different } => unproven.push((id, commits, looks_different)),
        }
    }
    if unproven.is_empty() {
        return foreign;
    }
    let in_clone = log.commits_among(unproven.iter().flat_map(|(_, commits, _)| commits)).await;
    let in_clone = Line::new(in_clone.unwrap_or_default());
    unproven.retain(|(_, commits, _)| commits.iter().all(|digits| in_clone.find(digits).is_none()));
    if unproven.is_empty() {
        return foreign;
    }
    let at_remote = log.commits_at_remote().await.map(Line::new);
    for (id, commits, looks_different) in unproven {
        let sign = match &at_remote {
            Some(at_remote) if commits.iter().any(|digits| at_remote.find(digits).is_some()) => continue,
            None if log.is_shallow() && !looks_different => continue,
            None if log.is_shallow() => {
                "its title or link differs, and this shallow clone lacks the commit of its status"
            }
            _ => "this repository lacks the commit of its status",
        };
        foreign.insert(id.clone(), sign.to_owned());
    }
    foreign
}

/// `others` counts the further artifacts of another repository.
pub(super) fn refusal(id: &str, sign: &str, others: usize) -> Failure {
    let others = if others == 0 { String::new() } else { format!(" (and {others} more)") };
    let advice = "Give this repository its own ids with --prefix, such as --prefix api/. \
        If it was renamed, is a fork that takes over, or has a rewritten history, run once with --force";
    Failure::Refused {
        detail: format!("nothing was posted, because {id:?}{others} is from another repository: {sign}. {advice}"),
    }
}
