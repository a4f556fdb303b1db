//! Whether an artifact in the store was posted from this repository, or from another one that has a file with the same name.
//!
//! A run changes an artifact only with proof. That is the repository's name, in the artifact's link or its [`RemoteMark`]. Where an artifact
//! has neither, it is the commits that the ids of its transitions name.

use std::collections::BTreeSet;

use plimsoll_domain::timestamp::UnixNanos;

use super::commits::Line;
use super::ids;
use super::links::{Links, is_in_repository};
use super::metadata::{attribute_transitions, metadata_transition};
use super::plan::{Force, transitions};
use super::remote_mark::RemoteMark;
use super::stored::{History, Stored};
use super::timeline::Timeline;

#[derive(Debug)]
pub enum Ownership {
    /// Its link leads to this repository, or `track` has posted nothing for it.
    Own,
    /// This link of it leads to another repository.
    Foreign { link: String },
    /// It was posted from a clone with another remote.
    OtherRemote,
    /// It was posted from a clone with a remote, and this one has none.
    NoRemote,
    /// It depends on which commits this repository has.
    Open(Evidence),
}

/// What the store tells about the repository of an artifact. Each commit is given by its first digits.
#[derive(Debug)]
pub struct Evidence {
    /// All that its transitions name.
    pub commits: BTreeSet<String>,
    /// The commit of its latest status.
    latest: String,
    latest_time: UnixNanos,
    /// Whether its link or its mark has the owner and the name of this repository. Another host may have an unrelated one with those.
    has_same_name: bool,
    /// `None` if the artifact or the run has no link.
    has_same_link: Option<bool>,
    is_document: bool,
    news: News,
}

/// What this run would post for an artifact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum News {
    Nothing,
    EarlierStatuses,
    Change,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The run may post, and may record its repository.
    Proven,
    /// The run may post, but it could be one of a fork.
    Allowed,
    Refused,
}

/// `timeline` is `None` for a file that gives no transitions. `remote` is the address of the repository.
pub fn ownership(
    timeline: Option<&Timeline>,
    stored: &Stored,
    line: &Line,
    remote: Option<&str>,
    links: Option<&Links>,
) -> Ownership {
    let Some(winner) = stored.winner() else { return Ownership::Own };
    let news = || timeline.map_or(News::Change, |timeline| news(timeline, stored, line, links));
    let link = stored.tracked_link();
    let has_same_link = link.zip(links).map(|(link, links)| links.could_give(link));
    let by_link = link.zip(remote).and_then(|(link, remote)| is_in_repository(link, remote));
    let own = remote.and_then(RemoteMark::of);
    let recorded = RemoteMark::recorded(stored);
    // With `--link`, a mirror can stand in for the repository that it links to.
    let other_link = link.filter(|_| recorded.is_none() && has_same_link != Some(true));
    let standing = recorded.or_else(|| RemoteMark::of_link(other_link?)).filter(RemoteMark::has_address);
    let is_same = |standing| own.as_ref().is_some_and(|own| own.matches(standing));
    let has_same_name = standing.as_ref().is_some_and(is_same) && (other_link.is_none() || by_link != Some(false));
    // The link of a deleted file is never replaced, so it keeps the former name of a renamed repository.
    let is_current = timeline.is_none_or(|timeline| timeline.has_status() || timeline.status() != winner.status);
    match (standing, &own, other_link) {
        (Some(_), _, _) if has_same_name || !is_current => {}
        (Some(_), None, _) if news() == News::Change => return Ownership::NoRemote,
        (Some(_), Some(_), Some(link)) => return Ownership::Foreign { link: link.to_owned() },
        (Some(_), Some(_), None) => return Ownership::OtherRemote,
        _ => {}
    }
    let histories = || [&stored.visible].into_iter().chain(stored.retired.iter().map(|retired| &retired.hidden));
    match histories().flat_map(commits_in).next() {
        Some((latest, latest_time)) if by_link != Some(true) => Ownership::Open(Evidence {
            commits: histories().flat_map(commits_in).map(|(digits, _)| digits.to_owned()).collect(),
            latest: latest.to_owned(),
            latest_time,
            has_same_name,
            has_same_link,
            is_document: timeline.is_some(),
            news: news(),
        }),
        _ => Ownership::Own,
    }
}

/// One for each artifact of a run. `has` tells whether the repository has a commit. With `may_have_more`, a no only means that a shallow
/// clone lacks the commit, and that its remote could not be asked.
pub fn verdicts(all: &[Evidence], has: impl Fn(&str) -> bool, may_have_more: bool) -> Vec<Verdict> {
    let unnamed = || all.iter().filter(|evidence| evidence.is_document && !evidence.has_same_name);
    // A fork has the commits of the documents that have not changed since it was made. So it is known by the one that has changed last.
    let newest = unnamed().max_by_key(|evidence| evidence.latest_time).map(|evidence| evidence.latest.as_str());
    let changes_any = unnamed().any(|evidence| evidence.news != News::Nothing);
    let verdict = |evidence: &Evidence| {
        let is_newest = newest == Some(&evidence.latest);
        let differs = evidence.news != News::Nothing || evidence.has_same_link == Some(false);
        let needs_proof = !evidence.has_same_name && (differs || (is_newest && changes_any));
        let is_allowed = if needs_proof {
            may_have_more && evidence.has_same_link == Some(true)
        } else {
            may_have_more || evidence.commits.iter().any(|digits| has(digits))
        };
        match has(&evidence.latest) {
            true if newest.is_none_or(&has) => Verdict::Proven,
            false if !is_allowed => Verdict::Refused,
            _ => Verdict::Allowed,
        }
    };
    all.iter().map(verdict).collect()
}

fn news(timeline: &Timeline, stored: &Stored, line: &Line, links: Option<&Links>) -> News {
    let statuses = transitions(timeline, Some(stored));
    let last_new = statuses.iter().rfind(|transition| stored.find(&transition.id).is_none());
    let is_change = last_new.zip(stored.winner()).is_some_and(|(new, winner)| new.time >= winner.time)
        || metadata_transition(timeline, stored, line, links, Force::No).is_some()
        || !attribute_transitions(timeline, stored, line, Force::No).is_empty();
    match last_new {
        _ if is_change => News::Change,
        Some(_) => News::EarlierStatuses,
        None => News::Nothing,
    }
}

/// Each with the time of its transition. Those of the statuses come first, beginning with the latest.
fn commits_in(history: &History) -> impl Iterator<Item = (&str, UnixNanos)> {
    let statuses = history.statuses.iter().map(|one| (&one.id, one.time));
    let all = statuses.chain(history.metadata.iter().map(|one| (&one.id, one.time)));
    // Any writer can choose an id that begins like those of `track`.
    all.filter_map(|(id, time)| Some((ids::commit_digits(id)?, time)))
        .filter(|(digits, _)| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}
