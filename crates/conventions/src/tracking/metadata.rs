//! Brings the title, the URL and the attributes of an artifact up to date.
//!
//! They have transitions of their own, so the transitions of statuses keep their ids and content. Only the last change of each value is posted,
//! and only if the store lacks it.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids;
use plimsoll_domain::projection::{AttributeName, AttributeValue, Field};
use plimsoll_domain::timestamp::UnixNanos;
use serde_json::Value;

use super::commits::Line;
use super::ids;
use super::links::Links;
use super::plan::{Force, NANOSECOND};
use super::stored::{History, MetadataTransition, Stored};
use super::timeline::{Attribute, Edit, Timeline};

/// One of the values that a node merges by itself.
#[derive(Clone, Copy)]
enum Register<'a> {
    Title,
    Url,
    Attribute(&'a str),
}

impl Register<'_> {
    /// The value that the latest transition with one gives, and that transition.
    fn latest(self, history: &History) -> Option<(Value, &MetadataTransition)> {
        history.metadata.iter().find_map(|transition| Some((self.value_in(transition)?, transition)))
    }

    /// The transition that gives the value. A writer who only repeats what `track` has posted does not take it over.
    fn source(self, history: &History) -> Option<&MetadataTransition> {
        let (value, latest) = self.latest(history)?;
        let writes = history.metadata.iter().filter(|transition| self.value_in(transition).is_some());
        let mut same = writes.take_while(|transition| self.value_in(transition).as_ref() == Some(&value));
        Some(
            same.find(|transition| {
                command_ids::is_of_track(&transition.id) || command_ids::is_of_undelete(&transition.id)
            })
            .unwrap_or(latest),
        )
    }

    /// The time of the latest transition of `track` that it was erased from, unless that is before `time`.
    fn erased_since(self, time: UnixNanos, stored: &Stored) -> Option<UnixNanos> {
        let is_own = |field: &Field| match (self, field) {
            (Self::Title, Field::Title) | (Self::Url, Field::Url) => true,
            (Self::Attribute(name), Field::Attribute(erased)) => name == erased.as_str(),
            _ => false,
        };
        let own = stored.erased.iter().filter(|erased| is_own(&erased.field) && command_ids::is_of_track(&erased.id));
        own.map(|erased| erased.time).max().filter(|latest| *latest >= time)
    }

    fn value_in(self, transition: &MetadataTransition) -> Option<Value> {
        match self {
            Self::Title => transition.title.as_deref().map(Value::from),
            Self::Url => transition.url.as_deref().map(Value::from),
            Self::Attribute(name) => transition.attributes.get(name).cloned(),
        }
    }
}

/// The transition to post, if the store lacks the last change of the title or the URL, and this history may replace it.
pub fn metadata_transition(
    timeline: &Timeline,
    stored: &Stored,
    line: &Line,
    links: Option<&Links>,
    force: Force,
) -> Option<MetadataTransition> {
    let file = timeline.file.as_ref().filter(|file| file.has_status && stored.winner().is_some())?;
    let contest = Contest { edit: file.named_by(), stored, line, force };
    let enter = |text: String, register, changed_by| {
        let time = contest.time_to_win(&text.as_str().into(), register, changed_by)?;
        Some((text, time))
    };
    let title = file.title.as_ref().and_then(|title| enter(title.to_string(), Register::Title, &file.title_changed_by));
    let stored_url = stored.visible.metadata.iter().find_map(|transition| transition.url.as_deref());
    let may_replace = |links: &&Links| force == Force::Yes || stored_url.is_none_or(|url| links.may_replace(url));
    let url = links.filter(may_replace).and_then(|links| links.url_of(&file.path));
    let url = url.and_then(|url| enter(url.into(), Register::Url, &file.path_changed_by));
    let time = title.iter().chain(&url).map(|(_, time)| *time).max()?;
    let (title, url) = (title.map(|(title, _)| title), url.map(|(url, _)| url));
    let commit = &file.named_by().revision.commit;
    let id = ids::of_metadata(&timeline.artifact, commit, [title.as_deref(), url.as_deref()], time);
    Some(MetadataTransition { artifact: timeline.artifact.clone(), id, title, url, attributes: BTreeMap::new(), time })
}

/// The transitions for the attributes whose last change the store lacks, and that this history may replace.
///
/// Each attribute stands at the commit that changed it. So a commit to one field does not override what another writer has set for another.
pub fn attribute_transitions(
    timeline: &Timeline,
    stored: &Stored,
    line: &Line,
    force: Force,
) -> Vec<MetadataTransition> {
    let Some(file) = timeline.file.as_ref().filter(|file| file.has_status && stored.winner().is_some()) else {
        return Vec::new();
    };
    let mut by_place: BTreeMap<(UnixNanos, &str), BTreeMap<String, Value>> = BTreeMap::new();
    for (name, Attribute { reading, changed_by, was_present, .. }) in &file.attributes {
        let contest = Contest { edit: changed_by, stored, line, force };
        let register = Register::Attribute(name.as_str());
        // A field that the file has never had, or that cannot be posted, does not remove the value of another writer.
        let is_tracked = contest.origin(register).is_some_and(|origin| command_ids::is_of_track(&origin.id));
        if (!was_present || reading.is_err()) && !is_tracked {
            continue;
        }
        let value = reading.iter().flatten().next().map_or(Value::Null, AttributeValue::to_json);
        if let Some(time) = contest.time_to_win(&value, register, changed_by) {
            by_place.entry((time, &changed_by.revision.commit)).or_default().insert(name.to_string(), value);
        }
    }
    let transition = |((time, commit), attributes)| {
        let id = ids::of_attributes(&timeline.artifact, commit, &attributes, time);
        MetadataTransition { artifact: timeline.artifact.clone(), id, title: None, url: None, attributes, time }
    };
    by_place.into_iter().map(transition).collect()
}

/// The fields of the file that the artifact lacks because they were erased.
pub fn erased_fields(timeline: &Timeline, stored: &Stored) -> Vec<Field> {
    let Some(file) = timeline.file.as_ref().filter(|file| file.has_status) else { return Vec::new() };
    let is_erased = |register: Register<'_>, changed_by: &Edit| {
        register.erased_since(changed_by.time, stored).is_some() && register.latest(&stored.visible).is_none()
    };
    let title = is_erased(Register::Title, &file.title_changed_by).then_some(Field::Title);
    let attributes =
        file.attributes.iter().filter(|(name, field)| is_erased(Register::Attribute(name.as_str()), &field.changed_by));
    title.into_iter().chain(attributes.map(|(name, _)| Field::Attribute(name.clone()))).collect()
}

/// Whether it matters if this visible artifact was retired once: an undelete has repeated something, or a tombstone may hide the place of a
/// title, URL or attribute that is missing.
pub fn needs_hidden_history(timeline: &Timeline, stored: &Stored, links: Option<&Links>) -> bool {
    let Some(oldest) = stored.visible.statuses.last() else { return false };
    if stored.is_undeleted() {
        return true;
    }
    let lacks = |register: Register<'_>| register.latest(&stored.visible).is_none();
    let may_be_hidden = |(name, attribute): (&AttributeName, &Attribute)| {
        let is_to_post = attribute.was_present && attribute.reading.is_ok();
        let is_missing = is_to_post && lacks(Register::Attribute(name.as_str()));
        is_missing && attribute.changed_by.time < oldest.time
    };
    timeline.file.as_ref().is_some_and(|file| {
        let is_missing = (file.title.is_some() && lacks(Register::Title)) || (links.is_some() && lacks(Register::Url));
        (is_missing && file.named_by().time < oldest.time) || file.attributes.iter().any(may_be_hidden)
    })
}

/// Decides whether a value from git beats the one in the store.
struct Contest<'a> {
    /// The last commit that changed the value or the path.
    edit: &'a Edit,
    stored: &'a Stored,
    line: &'a Line,
    force: Force,
}

impl Contest<'_> {
    /// `None` if the store keeps what it has. `changed_by` is the last commit that changed the value itself.
    fn time_to_win(&self, in_git: &Value, register: Register<'_>, changed_by: &Edit) -> Option<UnixNanos> {
        // The transition could get another id this time, so the node would store the erased value again. But a link does not come from
        // the document, so no commit could correct it.
        let erased_at = register.erased_since(changed_by.time, self.stored);
        if erased_at.is_some() && !(self.force == Force::Yes && matches!(register, Register::Url)) {
            return None;
        }
        let to_beat = match register.latest(&self.stored.visible) {
            None => self.stored.retired.as_ref().map(|retired| retired.at),
            // A value that was changed and changed back is posted again, or a late run for the commit between would win.
            Some((value, _)) if value == *in_git => {
                let has_come_back = self.origin(register)?.time < changed_by.time && !changed_by.revision.is_cut_off;
                return has_come_back.then_some(self.edit.time);
            }
            Some((_, standing)) if self.may_override(self.origin(register)?) => Some(standing.time),
            Some(_) => return None,
        };
        let own = self.edit.time;
        Some(to_beat.max(erased_at).map_or(own, |time| own.max(time.after(NANOSECOND))))
    }

    /// The transition that gives the stored value. An undelete stands for the one that it has repeated.
    fn origin(&self, register: Register<'_>) -> Option<&MetadataTransition> {
        let standing = register.source(&self.stored.visible)?;
        let retired = self.stored.retired.as_ref().filter(|_| command_ids::is_of_undelete(&standing.id));
        Some(retired.and_then(|retired| register.source(&retired.hidden)).unwrap_or(standing))
    }

    fn may_override(&self, standing: &MetadataTransition) -> bool {
        // Not the time of the edit: a shallow clone or an earlier release posts a newer commit at the start of its second.
        let is_older = standing.time < self.edit.revision.time();
        match ids::commit_digits(&standing.id) {
            Some(digits) => is_older || self.line.find(digits).is_some() || self.force == Force::Yes,
            // Another writer. The first commit of a shallow clone does not tell when the value was changed.
            None => is_older && !self.edit.revision.is_cut_off,
        }
    }
}
