//! The conditions that a list has for the statuses and the attributes of its artifacts.

use super::attribute::{AttributeFilter, AttributeName};
use super::group::status_group;
use crate::id::Status;

/// An artifact must meet all of these. An empty field sets no condition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conditions {
    /// Its status is one of these.
    pub statuses: Vec<Status>,
    pub except_statuses: Vec<Status>,
    /// Its status is in one of these groups.
    pub groups: Vec<GroupFilter>,
    pub except_groups: Vec<GroupFilter>,
    /// Of each inner list, at least one filter matches.
    pub attributes: Vec<Vec<AttributeFilter>>,
    /// None of these matches. An artifact that lacks the attribute meets this condition.
    pub except_attributes: Vec<AttributeFilter>,
    /// These attributes are absent, or are empty lists.
    pub without_attributes: Vec<AttributeName>,
}

/// A group of statuses, in the spelling of the user who asks for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupFilter {
    pub spelling: String,
    pub group: String,
}

/// One of the conditions for attributes. A scan tests it for each artifact, and an index looks up the artifacts of each value.
#[derive(Debug, Clone, Copy)]
pub enum AttributeCondition<'a> {
    /// At least one of these matches.
    AnyOf(&'a [AttributeFilter]),
    Not(&'a AttributeFilter),
    /// The attribute has no text.
    Without(&'a AttributeName),
}

impl GroupFilter {
    pub fn new(spelling: &str) -> Self {
        Self { spelling: spelling.to_owned(), group: status_group(spelling) }
    }
}

impl Conditions {
    pub const NONE: Self = Self {
        statuses: Vec::new(),
        except_statuses: Vec::new(),
        groups: Vec::new(),
        except_groups: Vec::new(),
        attributes: Vec::new(),
        except_attributes: Vec::new(),
        without_attributes: Vec::new(),
    };

    /// Adds one condition for each name: the attribute has one of the values that are given for that name.
    pub fn require_any(&mut self, mut filters: Vec<AttributeFilter>) {
        filters.sort_by(|one, other| one.name.cmp(&other.name));
        self.attributes.extend(filters.chunk_by(|one, next| one.name == next.name).map(<[_]>::to_vec));
    }

    pub const fn has_any_for_status(&self) -> bool {
        !(self.statuses.is_empty()
            && self.except_statuses.is_empty()
            && self.groups.is_empty()
            && self.except_groups.is_empty())
    }

    pub const fn has_any_for_attributes(&self) -> bool {
        !(self.attributes.is_empty() && self.except_attributes.is_empty() && self.without_attributes.is_empty())
    }

    pub fn allow_status(&self, status: &Status) -> bool {
        self.allow_status_in(status.as_str().as_bytes(), status_group(status.as_str()).as_bytes())
    }

    /// The same for a caller that knows the group of the status.
    pub fn allow_status_in(&self, status: &[u8], group: &[u8]) -> bool {
        let is_one_of = |statuses: &[Status]| statuses.iter().any(|other| other.as_str().as_bytes() == status);
        let is_in = |filters: &[GroupFilter]| filters.iter().any(|filter| filter.group.as_bytes() == group);
        (self.statuses.is_empty() || is_one_of(&self.statuses))
            && !is_one_of(&self.except_statuses)
            && (self.groups.is_empty() || is_in(&self.groups))
            && !is_in(&self.except_groups)
    }

    /// The conditions for attributes, which must all hold.
    pub fn for_attributes(&self) -> impl Iterator<Item = AttributeCondition<'_>> {
        let wanted = self.attributes.iter().map(|alternatives| AttributeCondition::AnyOf(alternatives));
        let unwanted = self.except_attributes.iter().map(AttributeCondition::Not);
        wanted.chain(unwanted).chain(self.without_attributes.iter().map(AttributeCondition::Without))
    }

    /// The names in those conditions, with repetitions.
    pub fn attribute_names(&self) -> impl Iterator<Item = &AttributeName> {
        let filters = self.attributes.iter().flatten().chain(&self.except_attributes);
        filters.map(|filter| &filter.name).chain(&self.without_attributes)
    }

    /// `texts` gives the name with each of the [texts](super::AttributeValue::texts) of an artifact's attributes.
    pub fn allow_attributes<'a, Texts>(&self, texts: impl Fn() -> Texts) -> bool
    where
        Texts: Iterator<Item = (&'a str, &'a str)>,
    {
        self.for_attributes().all(|condition| match condition {
            AttributeCondition::AnyOf(filters) => filters.iter().any(|filter| filter.matches(texts())),
            AttributeCondition::Not(filter) => !filter.matches(texts()),
            AttributeCondition::Without(name) => texts().all(|(other, _)| other != name.as_str()),
        })
    }
}

impl Default for &Conditions {
    fn default() -> Self {
        const { &Conditions::NONE }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn filters(texts: &[&str]) -> Vec<AttributeFilter> {
        texts.iter().map(|text| AttributeFilter::parse(text).unwrap()).collect()
    }

    #[test]
    fn one_value_of_each_name_is_enough() {
        let mut conditions = Conditions::NONE;
        conditions.require_any(filters(&["owner=ann", "team=web", "owner=bob"]));
        let allows = |texts: &[(&str, &str)]| conditions.allow_attributes(|| texts.iter().copied());
        assert!(allows(&[("owner", "bob"), ("team", "web")]));
        assert!(!allows(&[("owner", "ann"), ("owner", "bob")]));
        assert!(!allows(&[("owner", "eve"), ("team", "web")]));
    }

    proptest! {
        #[test]
        fn a_filter_and_its_negation_divide_the_artifacts(
            texts in prop::collection::vec(("[ab]", "[xyz]"), 0..4),
            values in prop::collection::vec("a=[xyz]", 1..3),
        ) {
            let values = filters(&Vec::from_iter(values.iter().map(String::as_str)));
            let mut any = Conditions::NONE;
            any.require_any(values.clone());
            let none = Conditions { except_attributes: values, ..Conditions::NONE };
            let texts = || texts.iter().map(|(name, text)| (name.as_str(), text.as_str()));
            prop_assert_ne!(any.allow_attributes(texts), none.allow_attributes(texts));
        }
    }
}
