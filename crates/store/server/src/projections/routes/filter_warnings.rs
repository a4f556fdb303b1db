//! Finds the filters that probably do not mean what was intended, such as `owner!=ann` or `Owner=bob`.
//!
//! Every text is a valid name or value, so none can be refused. Instead, a filter is suspect until some artifact in the prefix is seen to
//! have its name and its value. That is usually one of the first artifacts.

use parking_lot::{Mutex, MutexGuard};
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{AttributeFilter, AttributeName, Conditions};
use plimsoll_storage::projection::{ListFilter, ScanObserver, Summary};
use plimsoll_wire::http::v1::FilterWarning;
use plimsoll_wire::record::RecordError;
use plimsoll_wire::record::v2::ScannedHead;

use super::filters::Selected;
use crate::http::app::App;
use crate::http::error::ApiError;

/// The most filters of a request that are checked. Each costs time for every artifact.
const SUSPECTS_MAX: usize = 32;

/// Similar names and values are looked for in only this many artifacts. Decoding the attributes of all would double the time of a scan.
const CLOSE_LOOKS_MAX: usize = 10_000;

/// What other query languages put between alternatives, before a value, and into a pattern.
const SEPARATORS: [char; 2] = [',', '|'];
const OPERATORS: [char; 5] = ['!', '<', '>', '=', '~'];
const WILDCARD: char = '*';

const NO_OPERATORS: &str = "A filter matches whole values, and has no comparisons or patterns.";

/// Checks the filters of one request. It looks at the artifacts during the request's own scan, if that has one.
#[derive(Debug)]
pub(super) struct FilterCheck<'a>(Mutex<Suspects<'a>>);

#[derive(Debug, Default)]
struct Suspects<'a> {
    attributes: Vec<SuspectAttribute<'a>>,
    statuses: Vec<SuspectStatus<'a>>,
    /// The number of artifacts that it has looked at.
    looks: usize,
    scanned: Scanned,
}

/// How much of the prefix has been looked at.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Scanned {
    #[default]
    Unfinished,
    UpToLimit,
    Whole,
}

#[derive(Debug)]
struct SuspectAttribute<'a> {
    /// What stands before the name in a query, such as `attribute=`.
    parameter: &'static str,
    name: &'a str,
    value: Option<&'a str>,
    is_name_used: bool,
    /// A name or a value in use that differs only in letter case, in `_` for `-`, or in the spaces around it.
    similar_name: Option<String>,
    similar_value: Option<String>,
    /// A text in use that has the value between commas.
    containing_text: Option<String>,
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
        Self(Mutex::new(Suspects::of(conditions)))
    }

    /// Also checks a name that has no value, such as that of the order. `parameter` is what stands before it in the query.
    pub(super) fn add_name(&self, name: &'a AttributeName, parameter: &'static str) {
        self.suspects().add_name(name, parameter);
    }

    /// The same filter, whose scan shows its artifacts to this check.
    pub(super) fn observe<'b>(&'b self, filter: ListFilter<'b>) -> ListFilter<'b> {
        ListFilter { observer: Some(self), ..filter }
    }

    /// The artifacts of a page often settle all doubts without a scan.
    pub(super) fn look_at_items(&self, items: &[Summary]) {
        let mut suspects = self.suspects();
        for item in items {
            if !suspects.needs_scan() {
                return;
            }
            let values = item.metadata.attributes.iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
            let texts = values.flat_map(|(name, value)| value.texts().map(|text| (name.as_str(), text)));
            suspects.look_at(&item.winner.status, texts);
        }
    }

    /// Scans the prefix if that is still needed, and explains the filters that remain suspect.
    pub(super) async fn finish(&self, app: &App, selected: &Selected) -> Result<Vec<FilterWarning>, ApiError> {
        let caller = &selected.reader.caller;
        let filter = self.observe(selected.filter());
        if self.suspects().needs_scan() {
            let read = || app.projections.survey(&caller.tenant, filter, || self.suspects().is_empty());
            app.requests.turns.run(caller, read).await??;
        }
        Ok(self.suspects().warnings(filter.prefix))
    }

    fn suspects(&self) -> MutexGuard<'_, Suspects<'a>> {
        self.0.lock()
    }
}

impl ScanObserver for FilterCheck<'_> {
    fn look_at(&self, head: &ScannedHead<'_>) -> Result<(), RecordError> {
        self.suspects().look_at_head(head)
    }

    fn scan_ended(&self, is_complete: bool) {
        self.suspects().scanned = if is_complete { Scanned::Whole } else { Scanned::UpToLimit };
    }
}

impl<'a> Suspects<'a> {
    fn of(conditions: &'a Conditions) -> Self {
        let mut suspects = Self::default();
        for alternatives in &conditions.attributes {
            suspects.add_filters(alternatives, if alternatives.len() == 1 { "attribute=" } else { "any_attribute=" });
        }
        suspects.add_filters(&conditions.except_attributes, "except_attribute=");
        for name in &conditions.without_attributes {
            suspects.add_name(name, "without_attribute=");
        }
        for (parameter, statuses) in [("status", &conditions.statuses), ("except_status", &conditions.except_statuses)]
        {
            let suspect = |status: &'a Status| SuspectStatus { parameter, text: status.as_str(), group: None };
            suspects.statuses.extend(statuses.iter().map(suspect));
        }
        for (parameter, groups) in [("group", &conditions.groups), ("except_group", &conditions.except_groups)] {
            for filter in groups {
                suspects.statuses.push(SuspectStatus { parameter, text: &filter.spelling, group: Some(&filter.group) });
            }
        }
        suspects.statuses.retain(|suspect| is_expression(suspect.text));
        suspects.statuses.truncate(SUSPECTS_MAX);
        suspects.attributes.truncate(SUSPECTS_MAX);
        suspects
    }

    fn add_filters(&mut self, filters: &'a [AttributeFilter], parameter: &'static str) {
        let suspect = |filter: &'a AttributeFilter| SuspectAttribute::new(parameter, &filter.name, Some(&filter.value));
        self.attributes.extend(filters.iter().map(suspect));
    }

    fn add_name(&mut self, name: &'a AttributeName, parameter: &'static str) {
        self.attributes.push(SuspectAttribute::new(parameter, name, None));
    }

    fn look_at_head(&mut self, head: &ScannedHead<'_>) -> Result<(), RecordError> {
        let Some(winner) = &head.base.projection.winner else { return Ok(()) };
        let is_close_look = self.looks < CLOSE_LOOKS_MAX;
        let needs_attributes =
            |suspect: &SuspectAttribute<'_>| is_close_look || head.may_have_attribute_text(suspect.missing_text());
        if self.attributes.iter().any(needs_attributes) {
            self.look_at(&winner.status, head.attributes()?.texts());
        } else {
            self.look_at(&winner.status, std::iter::empty());
        }
        Ok(())
    }

    fn look_at<'b>(&mut self, status: &Status, texts: impl Iterator<Item = (&'b str, &'b str)>) {
        self.statuses.retain(|suspect| suspect.text != status.as_str());
        for (name, text) in texts {
            self.attributes.retain_mut(|suspect| !suspect.is_cleared_by(name, text));
        }
        self.looks += 1;
        if self.looks.is_multiple_of(CLOSE_LOOKS_MAX) {
            self.attributes.retain(|suspect| suspect.warning("").is_some());
        }
    }

    const fn is_empty(&self) -> bool {
        self.statuses.is_empty() && self.attributes.is_empty()
    }

    const fn needs_scan(&self) -> bool {
        !self.is_empty() && matches!(self.scanned, Scanned::Unfinished)
    }

    fn warnings(&self, prefix: &str) -> Vec<FilterWarning> {
        let subject = match (self.scanned, prefix) {
            (Scanned::Whole, "") => "No artifact",
            (Scanned::Whole, _) => "No artifact with this prefix",
            (Scanned::UpToLimit | Scanned::Unfinished, _) => "None of the first 250,000 artifacts",
        };
        let of_statuses = self.statuses.iter().map(|suspect| suspect.warning(subject));
        of_statuses.chain(self.attributes.iter().filter_map(|suspect| suspect.warning(subject))).collect()
    }
}

impl<'a> SuspectAttribute<'a> {
    fn new(parameter: &'static str, name: &'a AttributeName, value: Option<&'a str>) -> Self {
        let name = name.as_str();
        Self {
            parameter,
            name,
            value,
            is_name_used: false,
            similar_name: None,
            similar_value: None,
            containing_text: None,
        }
    }

    /// The name, or else the value, that no artifact has had so far.
    fn missing_text(&self) -> &'a str {
        self.value.filter(|_| self.is_name_used).unwrap_or(self.name)
    }

    /// Takes one text of an artifact's attribute, and notes it if it comes close.
    fn is_cleared_by(&mut self, name: &str, text: &str) -> bool {
        if name != self.name {
            if is_similar(name, self.name) {
                self.similar_name.get_or_insert_with(|| name.to_owned());
            }
            return false;
        }
        self.is_name_used = true;
        let Some(value) = self.value.filter(|value| *value != text) else { return true };
        if is_similar(text, value) {
            self.similar_value.get_or_insert_with(|| text.to_owned());
        } else if text.split(',').any(|part| part.trim() == value) {
            self.containing_text.get_or_insert_with(|| text.to_owned());
        }
        false
    }

    /// `None` for an ordinary value that no artifact has at present.
    fn warning(&self, subject: &str) -> Option<FilterWarning> {
        let Self { parameter, name, .. } = self;
        if !self.is_name_used {
            return Some(self.about_name(format!("{subject} has an attribute named {name:?}.")));
        }
        let value = self.value?;
        let mut detail = format!("{subject} has the value {value:?} for {name:?}.");
        let mut suggestion = Vec::new();
        if let Some(similar) = &self.similar_value {
            suggestion.push(format!("{parameter}{name}={similar}"));
        } else if let Some(text) = &self.containing_text {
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
        let Self { parameter, name, .. } = self;
        let value = self.value.map(|value| format!("={value}")).unwrap_or_default();
        let mut suggestion = Vec::new();
        if let Some(similar) = &self.similar_name {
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

fn is_similar(one: &str, other: &str) -> bool {
    let folded =
        |character: char| if character == '_' { '-' } else { character.to_lowercase().next().unwrap_or(character) };
    one.trim().chars().map(folded).eq(other.trim().chars().map(folded))
}

fn alternatives(text: &str) -> impl Iterator<Item = &str> {
    text.split(SEPARATORS).map(str::trim).filter(|part| !part.is_empty())
}
