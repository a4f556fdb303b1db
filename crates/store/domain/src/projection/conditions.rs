//! The conditions that a list has for the statuses and the attributes of its artifacts.

use super::attribute::{AttributeFilter, AttributeName};
use super::group::status_group;
use crate::id::Status;

/// An artifact must meet all of these. An empty field sets no condition.
#[derive(Debug, Clone, PartialEq, Eq)]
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
        if !self.statuses.is_empty() && !self.statuses.contains(status) {
            return false;
        }
        if self.except_statuses.contains(status) {
            return false;
        }
        if self.groups.is_empty() && self.except_groups.is_empty() {
            return true;
        }
        let group = status_group(status.as_str());
        let is_among = |filters: &[GroupFilter]| filters.iter().any(|filter| filter.group == group);
        (self.groups.is_empty() || is_among(&self.groups)) && !is_among(&self.except_groups)
    }

    /// `texts` gives the name with each of the [texts](super::AttributeValue::texts) of an artifact's attributes.
    pub fn allow_attributes<'a, Texts>(&self, texts: impl Fn() -> Texts) -> bool
    where
        Texts: Iterator<Item = (&'a str, &'a str)>,
    {
        let has_match = |filters: &[AttributeFilter]| filters.iter().any(|filter| filter.matches(texts()));
        let has_value = |name: &AttributeName| texts().any(|(other, _)| other == name.as_str());
        self.attributes.iter().all(|alternatives| has_match(alternatives))
            && !has_match(&self.except_attributes)
            && !self.without_attributes.iter().any(has_value)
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
