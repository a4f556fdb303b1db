//! The table `validation` of the configuration file. It has no variables and no flags.

mod conflicts;
mod git_names;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::validation::{QueueName, SLOTS_MAX};
use toml::Value;

use super::fields::Fields;
use super::rules::path;
use crate::validation::options::{GitOptions, QueueOptions, RunnerOptions};
use crate::validation::{QueueSettings, ValidationOptions};

/// The key of the table.
pub(super) const KEY: &str = "validation";

/// Each queue has its own tasks at the leader, and its own series of metrics.
const QUEUES_MAX: usize = 10_000;

const DAY_S: u32 = 86_400;

const QUEUE_KEYS: &[&str] = &[
    "name",
    "tenant",
    "git",
    "git_token_file",
    "repository",
    "branch",
    "runner",
    "max_concurrent",
    "deadline_s",
    "lease_s",
    "promote",
    "poll_s",
    "open_ingest",
];

/// Reads the table into `options`. `only_tenant` is the tenant of all API tokens, if they have the same one.
pub(super) fn apply(
    table: &Value,
    only_tenant: Option<&TenantId>,
    options: &mut ValidationOptions,
) -> Result<(), String> {
    let fields = Fields::new(table, &["queues"])?;
    options.queues = each("queue", fields.tables("queues", QUEUES_MAX)?, |table| queue(table, only_tenant))?;
    conflicts::check_queues(&options.queues)
}

/// Reads a list of tables. An error has the name of its table, or else its position.
fn each<Parsed>(
    noun: &str,
    tables: &[Value],
    parse: impl Fn(&Value) -> Result<Parsed, String>,
) -> Result<Vec<Parsed>, String> {
    let parsed = (1..).zip(tables).map(|(position, table)| {
        parse(table).map_err(|rule| match table.get("name").and_then(Value::as_str) {
            Some(name) => format!("{noun} {name:?}: {rule}"),
            None => format!("{noun} {position}: {rule}"),
        })
    });
    parsed.collect()
}

fn queue(table: &Value, only_tenant: Option<&TenantId>) -> Result<QueueOptions, String> {
    let fields = Fields::new(table, QUEUE_KEYS)?;
    let defaults = QueueSettings::new(tenant(&fields, only_tenant)?, fields.required_text("name", QueueName::parse)?);
    let settings = QueueSettings {
        repository: fields.text("repository", git_names::repository)?,
        branch: fields.text("branch", git_names::branch)?.unwrap_or(defaults.branch),
        max_concurrent: fields.number("max_concurrent", 1..=SLOTS_MAX)?.unwrap_or(defaults.max_concurrent),
        deadline: fields.seconds("deadline_s", 1..=7 * DAY_S)?.unwrap_or(defaults.deadline),
        lease: fields.seconds("lease_s", 1..=600)?.unwrap_or(defaults.lease),
        promote: fields.text("promote", git_names::full_ref)?,
        poll: fields.seconds("poll_s", 0..=DAY_S)?.or(defaults.poll).filter(|interval| !interval.is_zero()),
        open_ingest: fields.boolean("open_ingest")?.unwrap_or(defaults.open_ingest),
        ..defaults
    };
    let git = GitOptions {
        location: fields.required_text("git", git_names::location)?,
        token_file: fields.text("git_token_file", path)?,
    };
    let runner = fields.value("runner", runner)?.unwrap_or(RunnerOptions::Worker);
    Ok(QueueOptions { settings, git, runner })
}

fn tenant(fields: &Fields<'_>, only_tenant: Option<&TenantId>) -> Result<TenantId, String> {
    let tenant = fields.text("tenant", TenantId::parse)?.or_else(|| only_tenant.cloned());
    tenant.ok_or_else(|| "tenant: must be set, unless all API tokens belong to one tenant".to_owned())
}

fn runner(value: &Value) -> Result<RunnerOptions, String> {
    match value.as_str() {
        Some("worker") => Ok(RunnerOptions::Worker),
        Some("fake") => Ok(RunnerOptions::Fake),
        _ => Err(r#"must be "worker" or "fake""#.to_owned()),
    }
}
