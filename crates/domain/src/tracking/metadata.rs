//! Brings the title and the URL of an artifact up to date.
//!
//! They have a transition of their own, so the transitions of statuses keep their ids and content. It is posted only where the store differs.

use super::commits::Line;
use super::ids;
use super::links::Links;
use super::plan::{Force, NANOSECOND};
use super::stored::{MetadataTransition, Stored};
use super::timeline::{Revision, Timeline};
use crate::timestamp::UnixNanos;

/// Reads the title or the URL of a transition.
type Value = fn(&MetadataTransition) -> Option<&str>;

const TITLE: Value = |transition| transition.title.as_deref();
const URL: Value = |transition| transition.url.as_deref();

/// The transition to post, if the store has another title or URL that this history may replace.
pub fn metadata_transition(
    timeline: &Timeline,
    stored: &Stored,
    line: &Line,
    links: Option<&Links>,
    force: Force,
) -> Option<MetadataTransition> {
    let file = timeline.file.as_ref().filter(|file| file.has_status && stored.winner().is_some())?;
    let contest = Contest { revision: &file.named_by, stored, line, force };
    let title = file.title.as_ref().and_then(|title| contest.enter(title.to_string(), TITLE));
    let may_replace =
        |links: &&Links| force == Force::Yes || contest.standing(URL).is_none_or(|(url, _)| links.may_replace(url));
    let url = links.filter(may_replace).and_then(|links| contest.enter(links.url_of(&file.path)?.into(), URL));
    let time = title.iter().chain(&url).map(|(_, time)| *time).max()?;
    let (title, url) = (title.map(|(title, _)| title), url.map(|(url, _)| url));
    let id = ids::of_metadata(&timeline.artifact, &file.named_by.commit, [title.as_deref(), url.as_deref()], time);
    Some(MetadataTransition { artifact: timeline.artifact.clone(), id, title, url, time })
}

/// Whether it matters if this visible artifact was retired once: an undelete has repeated something, or a tombstone may hide the place of a
/// title or URL that is missing.
pub fn needs_hidden_history(timeline: &Timeline, stored: &Stored, links: Option<&Links>) -> bool {
    let Some(oldest) = stored.visible.statuses.last() else { return false };
    if stored.visible.statuses.iter().any(|transition| ids::is_of_undelete(&transition.id)) {
        return true;
    }
    let lacks = |value: Value| !stored.visible.metadata.iter().any(|transition| value(transition).is_some());
    timeline.file.as_ref().is_some_and(|file| {
        let is_missing = (file.title.is_some() && lacks(TITLE)) || (links.is_some() && lacks(URL));
        is_missing && file.named_by.time() < oldest.time
    })
}

/// Decides whether a value from git beats the one in the store.
struct Contest<'a> {
    /// The last commit that changed the title or the path.
    revision: &'a Revision,
    stored: &'a Stored,
    line: &'a Line,
    force: Force,
}

impl Contest<'_> {
    fn standing(&self, value: Value) -> Option<(&str, &MetadataTransition)> {
        self.stored.visible.metadata.iter().find_map(|transition| Some((value(transition)?, transition)))
    }

    /// The value with the time that it needs to win, or `None` if the store keeps what it has.
    fn enter(&self, in_git: String, value: Value) -> Option<(String, UnixNanos)> {
        let to_beat = match self.standing(value) {
            None => self.stored.retired.as_ref().map(|retired| retired.at),
            Some((text, standing)) if text != in_git && self.may_override(self.origin(standing, value)) => {
                Some(standing.time)
            }
            Some(_) => return None,
        };
        let own = self.revision.time();
        Some((in_git, to_beat.map_or(own, |time| own.max(time.after(NANOSECOND)))))
    }

    /// An undelete stands for the transition that it has repeated.
    fn origin<'a>(&'a self, standing: &'a MetadataTransition, value: Value) -> &'a MetadataTransition {
        let mut hidden = self.stored.retired.iter().flat_map(|retired| &retired.hidden.metadata);
        let repeated = hidden.find(|transition| value(transition).is_some());
        if ids::is_of_undelete(&standing.id) { repeated.unwrap_or(standing) } else { standing }
    }

    fn may_override(&self, standing: &MetadataTransition) -> bool {
        let is_older = standing.time < self.revision.time();
        match ids::commit_digits(&standing.id) {
            Some(digits) => is_older || self.line.find(digits).is_some() || self.force == Force::Yes,
            // Another writer. The first commit of a shallow clone does not tell when the title was changed.
            None => is_older && !self.revision.is_cut_off,
        }
    }
}
