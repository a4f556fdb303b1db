//! Finds the filters that probably do not mean what was intended, such as `owner!=ann` or `Owner=bob`.
//!
//! Every text is a valid name or value, so none can be refused. Instead, a filter is suspect until some artifact in the prefix is seen to
//! have its name and its value. The rows of the page often show that, and the store is asked about the rest.

use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{AttributeFilter, AttributeName, Conditions};
use plimsoll_storage::projection::{Field, Finding, Probe, Row, Summary};
use plimsoll_wire::http::v1::FilterWarning;

use super::filters::Selected;
use crate::http::app::App;
use crate::http::error::ApiError;

/// The most filters of a request that are checked.
const SUSPECTS_MAX: usize = 32;

/// What other query languages put between alternatives, before a value, and into a pattern.
const SEPARATORS: [char; 2] = [',', '|'];
const OPERATORS: [char; 5] = ['!', '<', '>', '=', '~'];
const WILDCARD: char = '*';

const NO_OPERATORS: &str = "A filter matches whole values, and has no comparisons or patterns.";

/// Checks the filters of one request.
#[derive(Debug, Default)]
pub(super) struct FilterCheck<'a> {
    attributes: Vec<SuspectAttribute<'a>>,
    statuses: Vec<SuspectStatus<'a>>,
}

#[derive(Debug)]
struct SuspectAttribute<'a> {
    /// What stands before the name in a query, such as `attribute=`.
    parameter: &'static str,
    name: &'a AttributeName,
    value: Option<&'a str>,
    of_name: Finding,
    of_value: Finding,
}

/// A status or a group that looks like an expression.
#[derive(Debug)]
struct SuspectStatus<'a> {
    parameter: &'static str,
    text: &'a str,
    /// The group as which it is read, if the filter is for groups.
    group: Option<&'a str>,
}

impl<'a> FilterCheck<'a> {
    pub(super) fn new(conditions: &'a Conditions) -> Self {
        let mut check = Self::default();
        for alternatives in &conditions.attributes {
            check.add_filters(alternatives, if alternatives.len() == 1 { "attribute=" } else { "any_attribute=" });
        }
        check.add_filters(&conditions.except_attributes, "except_attribute=");
        for name in &conditions.without_attributes {
            check.add_name(name, "without_attribute=");
        }
        for (parameter, statuses) in [("status", &conditions.statuses), ("except_status", &conditions.except_statuses)]
        {
            let suspect = |status: &'a Status| SuspectStatus { parameter, text: status.as_str(), group: None };
            check.statuses.extend(statuses.iter().map(suspect));
        }
        for (parameter, groups) in [("group", &conditions.groups), ("except_group", &conditions.except_groups)] {
            for filter in groups {
                check.statuses.push(SuspectStatus { parameter, text: &filter.spelling, group: Some(&filter.group) });
            }
        }
        check.statuses.retain(|suspect| is_expression(suspect.text));
        check.statuses.truncate(SUSPECTS_MAX);
        check.attributes.truncate(SUSPECTS_MAX);
        check
    }

    /// Also checks a name that has no value, such as that of the order. `parameter` is what stands before it in the query.
    pub(super) fn add_name(&mut self, name: &'a AttributeName, parameter: &'static str) {
        self.attributes.push(SuspectAttribute::new(parameter, name, None));
    }

    pub(super) fn look_at_items(&mut self, items: &[impl AsRef<Row>]) {
        let items = || items.iter().map(AsRef::as_ref);
        self.statuses.retain(|suspect| items().all(|item| item.winner.status.as_str() != suspect.text));
        self.attributes.retain(|suspect| !items().any(|item| suspect.is_cleared_by(item)));
    }

    /// Asks the store about the filters that are still suspect, and explains those that remain so.
    pub(super) async fn finish(mut self, app: &App, selected: &Selected) -> Result<Vec<FilterWarning>, ApiError> {
        let of_statuses = self.statuses.iter().map(|suspect| Probe { field: Field::Status, text: suspect.text.into() });
        let of_values = self.attributes.iter().filter_map(SuspectAttribute::probe_of_value);
        let mut findings = probe(app, selected, of_statuses.chain(of_values).collect()).await?.into_iter();
        self.statuses.retain(|_| findings.next().is_some_and(|finding| !finding.is_found));
        for (suspect, finding) in self.attributes.iter_mut().filter(|suspect| suspect.value.is_some()).zip(findings) {
            suspect.of_name.is_found = finding.is_field_used;
            suspect.of_value = finding;
        }
        let unseen = self.attributes.iter().filter(|suspect| !suspect.of_name.is_found);
        let of_names = unseen.map(|suspect| Probe { field: Field::Names, text: suspect.name.to_string() }).collect();
        let findings = probe(app, selected, of_names).await?;
        for (suspect, finding) in self.attributes.iter_mut().filter(|suspect| !suspect.of_name.is_found).zip(findings) {
            suspect.of_name = finding;
        }
        let subject = if selected.filter.prefix.is_empty() { "No artifact" } else { "No artifact with this prefix" };
        let of_statuses = self.statuses.iter().map(|suspect| suspect.warning(subject));
        Ok(of_statuses.chain(self.attributes.iter().filter_map(|suspect| suspect.warning(subject))).collect())
    }

    fn add_filters(&mut self, filters: &'a [AttributeFilter], parameter: &'static str) {
        let suspect = |filter: &'a AttributeFilter| SuspectAttribute::new(parameter, &filter.name, Some(&filter.value));
        self.attributes.extend(filters.iter().map(suspect));
    }
}

async fn probe(
    app: &App,
    Selected { caller, filter }: &Selected,
    probes: Vec<Probe>,
) -> Result<Vec<Finding>, ApiError> {
    if probes.is_empty() {
        return Ok(Vec::new());
    }
    Ok(app.projections.probe(&caller.tenant, filter, probes).await?)
}

impl<'a> SuspectAttribute<'a> {
    fn new(parameter: &'static str, name: &'a AttributeName, value: Option<&'a str>) -> Self {
        Self { parameter, name, value, of_name: Finding::default(), of_value: Finding::default() }
    }

    fn is_cleared_by(&self, item: &Summary) -> bool {
        let value = item.metadata.attributes.get(self.name).and_then(Option::as_ref);
        value.is_some_and(|value| value.texts().any(|text| self.value.is_none_or(|wanted| wanted == text)))
    }

    fn probe_of_value(&self) -> Option<Probe> {
        Some(Probe { field: Field::Attribute(self.name.clone()), text: self.value?.to_owned() })
    }

    /// `None` for an ordinary value that no artifact has at present.
    fn warning(&self, subject: &str) -> Option<FilterWarning> {
        let (parameter, name) = (&self.parameter, self.name.as_str());
        if !self.of_name.is_found {
            return Some(self.about_name(format!("{subject} has an attribute named {name:?}.")));
        }
        let value = self.value.filter(|_| !self.of_value.is_found)?;
        let mut detail = format!("{subject} has the value {value:?} for {name:?}.");
        let mut suggestion = Vec::new();
        if let Some(similar) = &self.of_value.similar {
            suggestion.push(format!("{parameter}{name}={similar}"));
        } else if let Some(text) = &self.of_value.containing {
            detail += &format!(
                " It is a part of {text:?}, which is one text and not a list. `plimsoll track --split` stores lists."
            );
        } else if let Some(negated) = value.strip_prefix('!').filter(|_| *parameter == "attribute=") {
            suggestion.push(format!("except_attribute={name}={negated}"));
        } else if value.contains(SEPARATORS) {
            let parameter = if *parameter == "attribute=" { "any_attribute=" } else { parameter };
            suggestion.extend(alternatives(value).map(|value| format!("{parameter}{name}={value}")));
        } else if value.is_empty() && *parameter == "attribute=" {
            suggestion.push(format!("without_attribute={name}"));
        } else if is_expression(value) {
            detail += &format!(" {NO_OPERATORS}");
        } else {
            return None;
        }
        Some(FilterWarning { detail, suggestion, mistake: true })
    }

    fn about_name(&self, mut detail: String) -> FilterWarning {
        let (parameter, name) = (&self.parameter, self.name.as_str());
        let value = self.value.map(|value| format!("={value}")).unwrap_or_default();
        let mut suggestion = Vec::new();
        if let Some(similar) = &self.of_name.similar {
            suggestion.push(format!("{parameter}{similar}{value}"));
        } else if let Some(negated) = name.strip_suffix('!').filter(|_| *parameter == "attribute=") {
            suggestion.push(format!(
                "except_attribute={}={}",
                negated.trim_end(),
                self.value.unwrap_or_default().trim_start()
            ));
        } else if name.ends_with(OPERATORS) || name.contains(WILDCARD) {
            detail += &format!(" {NO_OPERATORS}");
        } else {
            return FilterWarning { detail, suggestion, mistake: false };
        }
        FilterWarning { detail, suggestion, mistake: true }
    }
}

impl SuspectStatus<'_> {
    fn warning(&self, subject: &str) -> FilterWarning {
        let Self { parameter, text, group } = self;
        let mut detail = match group {
            Some(group) => format!("{text:?} is read as the one group {group:?}."),
            None => format!("{subject} has the status {text:?}."),
        };
        let mut suggestion = Vec::new();
        if let Some(negated) = text.strip_prefix('!').filter(|_| !parameter.starts_with("except_")) {
            suggestion.extend(alternatives(negated).map(|status| format!("except_{parameter}={status}")));
        } else if text.contains(SEPARATORS) {
            suggestion.extend(alternatives(text).map(|status| format!("{parameter}={status}")));
        } else {
            detail += &format!(" {NO_OPERATORS}");
        }
        FilterWarning { detail, suggestion, mistake: true }
    }
}

fn is_expression(text: &str) -> bool {
    text.starts_with(OPERATORS) || text.contains(SEPARATORS) || text.contains(WILDCARD)
}

fn alternatives(text: &str) -> impl Iterator<Item = &str> {
    text.split(SEPARATORS).map(str::trim).filter(|part| !part.is_empty())
}
