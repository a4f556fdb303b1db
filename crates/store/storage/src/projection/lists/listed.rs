//! An artifact as filters, orders and counts see it. Both the index and the scans read heads through this.

use std::borrow::Cow;

use plimsoll_domain::projection::{AttributeName, SortDirection, SortKey, Sortable};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::ScannedHead;
use plimsoll_wire::record::v5::HeadV5;

/// Something of which an artifact has any number of texts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Field {
    Status,
    /// The names of the attributes that have a text.
    Names,
    Attribute(AttributeName),
}

pub(super) struct Listed<'a> {
    pub(super) id: &'a str,
    /// The sequence of its head.
    pub(super) sequence: u64,
    pub(super) is_conflicted: bool,
    status: &'a str,
    since: UnixNanos,
    title: Option<&'a str>,
    pub(super) attributes: HeadV5<'a>,
}

impl<'a> Listed<'a> {
    /// `None` if the artifact is not projected.
    pub(super) fn of(id: &'a str, head: &'a ScannedHead<'_>) -> Result<Option<Self>, RecordError> {
        let projection = &head.base.projection;
        let Some(winner) = &projection.winner else { return Ok(None) };
        let title = projection.registers.title.as_ref().map(|title| title.value.as_str());
        let (sequence, attributes) = (head.base.sequence, head.attributes()?);
        let is_conflicted = !projection.decisions.lost().is_empty();
        let status = winner.status.as_str();
        Ok(Some(Self { id, sequence, is_conflicted, status, since: winner.since(), title, attributes }))
    }

    /// A list may have a text twice.
    pub(super) fn texts_of(&self, field: &Field) -> Cow<'_, [&str]> {
        match field {
            Field::Status => std::slice::from_ref(&self.status).into(),
            Field::Attribute(name) => self.attributes.texts_of(name).into(),
            Field::Names => {
                let mut names = Vec::from_iter(self.attributes.texts().map(|(name, _)| name));
                names.dedup();
                names.into()
            }
        }
    }

    /// What a search looks at besides the id. There is always one text, because a missing title counts as empty.
    pub(super) fn searched_texts(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.title.unwrap_or_default()).chain(self.attributes.texts().map(|(_, text)| text))
    }
}

impl Sortable for Listed<'_> {
    fn status(&self) -> &str {
        self.status
    }

    fn since(&self) -> UnixNanos {
        self.since
    }

    fn title(&self) -> Option<&str> {
        self.title
    }

    fn attribute_key(&self, name: &AttributeName, direction: SortDirection) -> SortKey {
        self.attributes.sort_key(name, direction)
    }
}
