//! The options that select artifacts, for `list`, `artifacts watch` and `artifacts delete`.

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::FilterWarning;
use plimsoll_client::{ListCondition, ListQuery, UnixNanos};
use plimsoll_domain::id::Status;
use plimsoll_domain::projection::{AttributeFilter, AttributeName};
use plimsoll_node::platform::system_time;
use serde_json::json;

use super::times::day_or_time;
use crate::failure::Failure;
use crate::printer::{Printer, shell_option};
use crate::tokens::lifetime_in_seconds;

/// All filters.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct FilterArguments {
    #[command(flatten)]
    pub(crate) fields: FieldFilters,
    /// Only artifacts whose id, title or attribute values contain each word of this text, ignoring case.
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Only artifacts that have had their status for longer than this, such as 30m, 2h or 90d, or since before this day or time.
    #[arg(long, value_name = "AGE", value_parser = Age::parse)]
    older_than: Option<Age>,
    /// Only artifacts that got their status less than this long ago, such as 2h or 90d, or after this day or time.
    #[arg(long, value_name = "AGE", value_parser = Age::parse)]
    newer_than: Option<Age>,
}

/// The filters by prefix, status, group, attribute and conflict. Only a write can change whether an artifact matches them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(crate) struct FieldFilters {
    /// Only artifacts whose id begins with exactly this text, such as `docs/decisions/`.
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// Only artifacts with this status, in any spelling: accepted also finds "Accepted (2024-03-01)". For any of several, separate them
    /// with commas or repeat the option.
    #[arg(long, value_name = "STATUSES")]
    group: Vec<String>,
    /// Leave out the artifacts with this status, in any spelling. For several, separate them with commas or repeat the option.
    #[arg(long, value_name = "STATUSES")]
    except_group: Vec<String>,
    /// Only artifacts with exactly this status. Repeat it for any of several.
    #[arg(long, value_parser = |text: &str| Status::parse(text))]
    pub(crate) status: Vec<Status>,
    /// Leave out the artifacts with exactly this status. You can repeat the option.
    #[arg(long, value_name = "STATUS", value_parser = |text: &str| Status::parse(text))]
    except_status: Vec<Status>,
    /// Only artifacts whose attribute has this value, or is a list that contains it. NAME!=VALUE selects all others. If you repeat the
    /// option, all must match.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    attribute: Vec<AttributeFilter>,
    /// Like --attribute NAME=VALUE, but if you repeat the option with one name, one of the values is enough.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    any_attribute: Vec<AttributeFilter>,
    /// Leave out the artifacts whose attribute has this value. You can repeat the option.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    except_attribute: Vec<AttributeFilter>,
    /// Only artifacts that have no value for this attribute. You can repeat the option.
    #[arg(long, value_name = "NAME", value_parser = AttributeName::parse)]
    without_attribute: Vec<AttributeName>,
    /// Only artifacts with a lost decision that is not settled yet.
    #[arg(long)]
    conflicted: bool,
    /// Give commas and != no special meaning, and apply a filter even if it looks like a mistake, such as owner=Bob where artifacts have
    /// bob.
    #[arg(long)]
    literal: bool,
}

/// The age of a status, or the time at which it began.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Age {
    Duration(Duration),
    Since(UnixNanos),
}

impl FilterArguments {
    /// Ages count back from the time of this call, so use one query for all pages of a list.
    pub(crate) fn query(&self) -> ListQuery {
        self.query_at(system_time())
    }

    /// Ages count back from `now`.
    pub(crate) fn query_at(&self, now: UnixNanos) -> ListQuery {
        let mut query = self.fields.query();
        query.text.clone_from(&self.search);
        query.since_before = self.older_than.map(|age| age.began(now).to_text());
        query.since_after = self.newer_than.map(|age| age.began(now).to_text());
        query
    }
}

impl FieldFilters {
    pub(crate) fn query(&self) -> ListQuery {
        let mut query = ListQuery::default();
        query.prefix.clone_from(&self.prefix);
        let pair = |filter: &AttributeFilter| (filter.name.to_string(), filter.value.clone());
        let conditions = &mut query.conditions;
        conditions.extend(self.status.iter().map(ToString::to_string).map(ListCondition::Status));
        conditions.extend(self.except_status.iter().map(ToString::to_string).map(ListCondition::ExceptStatus));
        conditions.extend(self.groups(&self.group).map(ListCondition::Group));
        conditions.extend(self.groups(&self.except_group).map(ListCondition::ExceptGroup));
        for filter in &self.attribute {
            match negated(filter).filter(|_| !self.literal) {
                Some(condition) => conditions.push(condition),
                None => query.attributes.push(pair(filter)),
            }
        }
        for (name, value) in self.any_attribute.iter().map(pair) {
            conditions.push(ListCondition::AnyAttribute(name, value));
        }
        for (name, value) in self.except_attribute.iter().map(pair) {
            conditions.push(ListCondition::ExceptAttribute(name, value));
        }
        conditions.extend(self.without_attribute.iter().map(|name| ListCondition::WithoutAttribute(name.to_string())));
        conditions.extend(self.conflicted.then_some(ListCondition::Conflicted(true)));
        query
    }

    fn groups(&self, options: &[String]) -> impl Iterator<Item = String> {
        options.iter().flat_map(|text| if self.literal { vec![&**text] } else { alternatives(text) }).map(str::to_owned)
    }

    /// Refuses a filter that was meant otherwise, because a script would take its empty list for the truth. An attribute that no artifact
    /// has at present is no mistake.
    pub(crate) fn refuse_mistakes(&self, warnings: &[FilterWarning]) -> Result<(), Failure> {
        let is_mistake = |warning: &&FilterWarning| warning.mistake || !warning.suggestion.is_empty();
        let mistakes = Vec::from_iter(warnings.iter().filter(is_mistake).map(warning_text));
        if mistakes.is_empty() || self.literal {
            return Ok(());
        }
        let mistakes = mistakes.join(" ");
        Err(Failure::Refused {
            detail: format!("a filter looks like a mistake. {mistakes} To apply it as it is written, add --literal"),
        })
    }
}

impl Age {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let duration = || lifetime_in_seconds(text).map(Duration::from_secs).map(Self::Duration);
        day_or_time(text).map(Self::Since).or_else(|_| duration()).map_err(|_| {
            "must be a duration, a day, or an RFC 3339 time with its zone, such as 90m, 2h, 7d, 2026-12-24 or 2026-12-24T18:00:00Z"
        })
    }

    fn began(self, now: UnixNanos) -> UnixNanos {
        match self {
            Self::Duration(duration) => now.before(duration),
            Self::Since(time) => time,
        }
    }
}

/// Reads `owner!=ann`. Without a value it is left to the node's warning, because an unset shell variable would select everything.
fn negated(filter: &AttributeFilter) -> Option<ListCondition> {
    let (name, value) = (filter.name.as_str().strip_suffix('!')?.trim_end(), filter.value.trim_start());
    (!name.is_empty() && !value.is_empty()).then(|| ListCondition::ExceptAttribute(name.to_owned(), value.to_owned()))
}

/// Splits `draft,review`, but not `Accepted (May 1, 2024)`. The result is never empty, which would mean no filter.
fn alternatives(text: &str) -> Vec<&str> {
    let mut depth = 0_usize;
    let is_separator = |character| {
        match character {
            '(' | '[' => depth += 1,
            ')' | ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        character == ',' && depth == 0
    };
    let parts = Vec::from_iter(text.split(is_separator).map(str::trim).filter(|part| !part.is_empty()));
    if parts.is_empty() { vec![text] } else { parts }
}

pub(crate) fn print_warnings(warnings: &[FilterWarning], printer: &mut Printer) -> Result<(), Failure> {
    for warning in warnings {
        printer.flush()?;
        printer.remark_or(&json!({"warning": warning}), || format!("plimsoll: warning: {}", warning_text(warning)));
    }
    Ok(())
}

/// A node's warning, with its suggestion as options.
pub(crate) fn warning_text(FilterWarning { detail, suggestion, .. }: &FilterWarning) -> String {
    let options = Vec::from_iter(suggestion.iter().map(|parameter| option_for(parameter)));
    if options.is_empty() { detail.clone() } else { format!("{detail} Did you mean {}?", options.join(" ")) }
}

/// `--except-attribute owner=ann` for `except_attribute=owner=ann`.
fn option_for(parameter: &str) -> String {
    match parameter.split_once('=').unwrap_or((parameter, "")) {
        ("order", value) => shell_option("sort", value),
        ("name", value) => shell_option("count-by", value),
        (name, value) => shell_option(&name.replace('_', "-"), value),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        filters: FilterArguments,
    }

    fn query(options: &str) -> ListQuery {
        let words = shlex::split(&format!("list {options}")).unwrap();
        Command::parse_from(words).filters.query_at(day_or_time("2026-03-10").unwrap())
    }

    #[test]
    fn a_short_form_means_the_same_as_its_long_form() {
        for (short, long) in [
            ("--attribute owner!=ann", "--except-attribute owner=ann"),
            ("--attribute 'owner != ann'", "--except-attribute owner=ann"),
            ("--attribute formula!=a=b", "--except-attribute formula=a=b"),
            ("--group draft,review", "--group draft --group review"),
            ("--group 'draft, in review,' --group done", "--group draft --group 'in review' --group done"),
            ("--except-group 'Done (May 1, 2024),x'", "--literal --except-group 'Done (May 1, 2024)' --except-group x"),
            ("--older-than 2d --newer-than 9d", "--older-than 2026-03-08 --newer-than 2026-03-01T02:00:00+02:00"),
        ] {
            assert_eq!(query(short), query(long), "{short}");
        }
    }

    #[test]
    fn a_filter_without_a_special_meaning_is_sent_as_it_is_written() {
        for (options, name, value) in [
            ("--literal --attribute owner!=ann", "owner!", "ann"),
            ("--attribute owner!=", "owner!", ""),
            ("--attribute formula=a!=b", "formula", "a!=b"),
        ] {
            assert_eq!(query(options), ListQuery::default().with_attribute(name, value), "{options}");
        }
        for (options, group) in [("--literal --group a,b", "a,b"), ("--group ,", ","), ("--group ''", "")] {
            assert_eq!(query(options).conditions, [ListCondition::Group(group.to_owned())], "{options}");
        }
    }
}
