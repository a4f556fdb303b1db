//! Whether an artifact in the store was posted from this repository, or from another one that has a file with the same name.
//!
//! An artifact has a link to its file or a [`RemoteMark`], and the ids of its transitions name their commits.

use std::collections::BTreeSet;

use plimsoll_domain::command_ids;

use super::commits::Line;
use super::ids;
use super::links::{Links, is_in_repository};
use super::metadata::{attribute_transitions, metadata_transition};
use super::plan::{Force, transitions};
use super::remote_mark::RemoteMark;
use super::stored::{History, Stored};
use super::timeline::Timeline;

#[derive(Debug, PartialEq, Eq)]
pub enum Ownership {
    /// It is from this repository, or `track` has posted nothing for it.
    Own,
    /// This link of it leads to another repository.
    Foreign { link: String },
    /// It was posted from a clone with another remote.
    OtherRemote,
    /// It is from this repository only if that has one of these commits, which the tracked line lacks.
    Unproven {
        /// The first digits of each.
        commits: BTreeSet<String>,
        /// Whether its title or its link differs from that of the file.
        looks_different: bool,
    },
}

/// `timeline` is `None` for a file that gives no transitions. `remote` is the URL of the clone's remote.
pub fn ownership(
    timeline: Option<&Timeline>,
    stored: &Stored,
    line: &Line,
    remote: Option<&str>,
    links: Option<&Links>,
) -> Ownership {
    let Some(winner) = stored.winner() else { return Ownership::Own };
    let metadata = || stored.visible.metadata.iter();
    let link = metadata().find(|transition| transition.url.is_some()).filter(|one| command_ids::is_of_track(&one.id));
    let link = link.and_then(|transition| transition.url.as_deref());
    let other_link = link.filter(|link| links.is_none_or(|links| !links.could_give(link)));
    // The link and the mark of a deleted file are never replaced, so they keep the former name of a renamed repository.
    let is_link_current = timeline.is_none_or(|timeline| timeline.has_status() || timeline.status() != winner.status);
    match (link.zip(remote).and_then(|(link, remote)| is_in_repository(link, remote)), other_link) {
        (Some(true), _) => return Ownership::Own,
        (Some(false), Some(link)) if is_link_current => return Ownership::Foreign { link: link.to_owned() },
        _ => {}
    }
    let has_same_mark = remote.and_then(RemoteMark::of).and_then(|mark| mark.matches(stored));
    if has_same_mark == Some(false) && is_link_current {
        return Ownership::OtherRemote;
    }
    let hidden = stored.retired.iter().map(|retired| &retired.hidden);
    let has_other_link = links.is_some() && other_link.is_some();
    // A fork has the early commits of its original, so only the commit of the latest status is proof. But an old checkout lacks that too.
    let is_old_checkout = || timeline.is_some_and(|timeline| has_nothing_new(timeline, stored, line, links));
    let counted = if !has_other_link && (has_same_mark == Some(true) || is_old_checkout()) { usize::MAX } else { 1 };
    let commits: BTreeSet<&str> =
        [&stored.visible].into_iter().chain(hidden).flat_map(commits_in).take(counted).collect();
    if commits.is_empty() || commits.iter().any(|digits| line.find(digits).is_some()) {
        return Ownership::Own;
    }
    let title = metadata().filter(|one| command_ids::is_of_track(&one.id)).find_map(|one| one.title.as_deref());
    let title_in_git = timeline.and_then(|timeline| timeline.file.as_ref()?.title.as_ref());
    let has_other_title = title.zip(title_in_git).is_some_and(|(title, in_git)| title != in_git.as_str());
    Ownership::Unproven {
        commits: commits.into_iter().map(str::to_owned).collect(),
        looks_different: has_other_title || has_other_link,
    }
}

fn has_nothing_new(timeline: &Timeline, stored: &Stored, line: &Line, links: Option<&Links>) -> bool {
    transitions(timeline, Some(stored)).iter().all(|transition| stored.find(&transition.id).is_some())
        && metadata_transition(timeline, stored, line, links, Force::No).is_none()
        && attribute_transitions(timeline, stored, line, Force::No).is_empty()
}

/// Those of the statuses come first, beginning with the latest.
fn commits_in(history: &History) -> impl Iterator<Item = &str> {
    let ids = history.statuses.iter().map(|one| &one.id).chain(history.metadata.iter().map(|one| &one.id));
    // Any writer can choose an id that begins like those of `track`.
    ids.filter_map(|id| ids::commit_digits(id)).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}
