//! The artifacts that a job is about.

use std::collections::{BTreeMap, BTreeSet};

use plimsoll_client::wire::http::v1::{Attributes, LostDecision};
use plimsoll_client::{ListCondition, ListQuery};
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{AttributeFilter, AttributeName, AttributeValue, Conditions, GroupFilter};
use serde_json::Value;

use crate::failure::Failure;
use crate::printer::shell_option;

/// The filters of a job. Each condition is about one field, so a write shows by itself whether it keeps its artifact out of the selection.
pub(super) struct Selection {
    pub(super) query: ListQuery,
    /// Whether it has only artifacts with lost decisions.
    pub(super) is_conflicted: bool,
    for_status: Conditions,
    for_attributes: BTreeMap<String, Conditions>,
    /// The filters as options, in one order and one spelling.
    options: BTreeSet<String>,
}

impl Selection {
    pub(super) fn new(query: ListQuery) -> Result<Self, Failure> {
        let mut selection = Self {
            query: query.clone(),
            is_conflicted: false,
            for_status: Conditions::NONE,
            for_attributes: BTreeMap::new(),
            options: BTreeSet::new(),
        };
        if let Some(prefix) = query.prefix.filter(|prefix| !prefix.is_empty()) {
            selection.options.insert(shell_option("prefix", &prefix));
        }
        let mut alternatives = BTreeMap::<String, Vec<AttributeFilter>>::new();
        for (name, value) in &query.attributes {
            let filter = selection.filter("attribute", name, value)?;
            selection.of_attribute(name).attributes.push(vec![filter]);
        }
        for condition in &query.conditions {
            if let ListCondition::AnyAttribute(name, value) = condition {
                alternatives.entry(name.clone()).or_default().push(selection.filter("any-attribute", name, value)?);
            } else {
                selection.add(condition)?;
            }
        }
        for (name, filters) in alternatives {
            selection.of_attribute(&name).require_any(filters);
        }
        Ok(selection)
    }

    pub(super) fn prefix(&self) -> &str {
        self.query.prefix.as_deref().unwrap_or_default()
    }

    /// The same text for the same filters, in whichever order they are given.
    pub(super) fn name(&self) -> String {
        Vec::from_iter(self.options.iter().map(String::as_str)).join(" ")
    }

    /// Whether an artifact under the prefix is selected.
    pub(super) fn contains(&self, status: &str, attributes: &Attributes, lost: &[LostDecision]) -> bool {
        (!self.is_conflicted || !lost.is_empty())
            && self.allows_status(status)
            && self.attribute_names().all(|name| self.allows_value(name, attributes.get(name)))
    }

    pub(super) fn attribute_names(&self) -> impl Iterator<Item = &str> {
        self.for_attributes.keys().map(String::as_str)
    }

    pub(super) fn allows_status(&self, status: &str) -> bool {
        Status::parse(status).is_ok_and(|status| self.for_status.allow_status(&status))
    }

    /// An attribute without a value is `None` or `null`.
    pub(super) fn allows_value(&self, name: &str, value: Option<&Value>) -> bool {
        let value = value.and_then(|value| AttributeValue::parse(value.clone()).ok()).flatten();
        let texts = || value.iter().flat_map(AttributeValue::texts).map(|text| (name, text));
        self.for_attributes.get(name).is_none_or(|conditions| conditions.allow_attributes(texts))
    }

    fn add(&mut self, condition: &ListCondition) -> Result<(), Failure> {
        let (option, value) = match condition {
            ListCondition::Status(status) => {
                self.for_status.statuses.push(Status::parse(status.as_str()).map_err(invalid)?);
                ("status", status.clone())
            }
            ListCondition::ExceptStatus(status) => {
                self.for_status.except_statuses.push(Status::parse(status.as_str()).map_err(invalid)?);
                ("except-status", status.clone())
            }
            ListCondition::Group(spelling) => {
                self.for_status.groups.push(GroupFilter::new(spelling));
                ("group", spelling.to_lowercase())
            }
            ListCondition::ExceptGroup(spelling) => {
                self.for_status.except_groups.push(GroupFilter::new(spelling));
                ("except-group", spelling.to_lowercase())
            }
            ListCondition::ExceptAttribute(name, value) => {
                let filter = self.filter("except-attribute", name, value)?;
                self.of_attribute(name).except_attributes.push(filter);
                return Ok(());
            }
            ListCondition::WithoutAttribute(name) => {
                self.of_attribute(name).without_attributes.push(AttributeName::parse(name).map_err(invalid)?);
                ("without-attribute", name.clone())
            }
            ListCondition::Conflicted(true) => {
                self.is_conflicted = true;
                self.options.insert("--conflicted".to_owned());
                return Ok(());
            }
            other => return Err(Failure::Config { detail: format!("a job cannot select by {other:?}") }),
        };
        self.options.insert(shell_option(option, &value));
        Ok(())
    }

    fn filter(&mut self, option: &str, name: &str, value: &str) -> Result<AttributeFilter, Failure> {
        self.options.insert(shell_option(option, &format!("{name}={value}")));
        Ok(AttributeFilter { name: AttributeName::parse(name).map_err(invalid)?, value: value.to_owned() })
    }

    fn of_attribute(&mut self, name: &str) -> &mut Conditions {
        self.for_attributes.entry(name.to_owned()).or_default()
    }
}

fn invalid(rule: impl std::fmt::Display) -> Failure {
    Failure::Config { detail: format!("a filter is invalid: it {rule}") }
}

#[cfg(test)]
pub(super) mod tests {
    use clap::Parser;
    use serde_json::json;

    use super::*;
    use crate::projections::filters::FieldFilters;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        filters: FieldFilters,
    }

    pub(in crate::projections::watch) fn selection(options: &str) -> Selection {
        Selection::new(Command::parse_from(shlex::split(&format!("watch {options}")).unwrap()).filters.query()).unwrap()
    }

    #[test]
    fn each_filter_means_what_it_means_in_a_list() {
        let attributes = json!({"owner": "ann", "labels": ["api", "ui"], "size": 2, "blocks": []});
        let attributes = serde_json::from_value(attributes).unwrap();
        for (options, expected) in [
            ("", true),
            ("--status approved", false),
            ("--group draft,approved", true),
            ("--except-group approved", false),
            ("--except-status draft", true),
            ("--attribute labels=api --attribute labels=ui --attribute size=2", true),
            ("--attribute labels=api --attribute labels=db", false),
            ("--any-attribute owner=bob --any-attribute owner=ann", true),
            ("--any-attribute owner=ann --any-attribute size=3", false),
            ("--attribute owner!=ann", false),
            ("--attribute team!=web", true),
            ("--without-attribute blocks", true),
            ("--without-attribute owner", false),
            ("--conflicted", false),
        ] {
            assert_eq!(selection(options).contains("Approved (May 1)", &attributes, &[]), expected, "{options}");
        }
    }

    #[test]
    fn the_name_of_a_selection_does_not_depend_on_how_it_is_written() {
        let name = selection("--group b,A --attribute owner!=ann --prefix ''").name();
        assert_eq!(name, selection("--except-attribute owner=ann --group a --group b --group a").name());
        assert_ne!(name, selection("--group a,b --attribute owner=ann").name());
    }
}
