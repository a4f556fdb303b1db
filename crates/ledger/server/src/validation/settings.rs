//! The table `validation` of the configuration file. It has no variables and no flags.

mod conflicts;
pub mod git_names;

use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::{CHECKS_MAX, Label, QueueName, SLOTS_MAX};
use plimsoll_server::http::remote_server::Url;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::fields::{Fields, each, texts};
use plimsoll_server::settings::rules::path;
use toml::Value;

use super::QueueSettings;
use super::leader::webhooks::{DEPLOYED, VALIDATION_EVENTS, WebhookOptions};
use super::options::{QueueOptions, RunnerOptions};
use super::runners::github_actions::ActionsOptions;
use crate::forge_api::address::ApiAddress;
use crate::git_options::GitOptions;

/// The key of the table.
pub const KEY: &str = "validation";

/// Each queue has its own tasks at the leader, and its own series of metrics.
const QUEUES_MAX: usize = 10_000;

/// Each webhook has a task and a cursor for each of its queues.
const WEBHOOKS_MAX: usize = 64;

pub(crate) const DAY_S: u32 = 86_400;

const QUEUE_KEYS: &[&str] = &[
    "name",
    "tenant",
    "git",
    "git_token_file",
    "repository",
    "branch",
    "runner",
    "checks",
    "checks_if_run",
    "max_concurrent",
    "deadline_s",
    "lease_s",
    "promote",
    "poll_s",
    "open_ingest",
];

/// The defaults that follow from other settings.
pub struct Inherited<'a> {
    /// The tenant of all API tokens, if they have the same one.
    pub tenant: Option<&'a TenantId>,
    pub github_api: &'a ApiAddress,
}

/// Reads the table.
pub fn parse(table: &Value, inherited: &Inherited<'_>) -> Result<(Vec<QueueOptions>, Vec<WebhookOptions>), BrokenRule> {
    let fields = Fields::new(table, &["queues", "webhooks"])?;
    let queues = each("queue", fields.tables("queues", QUEUES_MAX)?, |table| queue(table, inherited))?;
    let webhooks = each("webhook", fields.tables("webhooks", WEBHOOKS_MAX)?, webhook)?;
    conflicts::check(&queues, &webhooks)?;
    Ok((queues, webhooks))
}

fn queue(table: &Value, inherited: &Inherited<'_>) -> Result<QueueOptions, BrokenRule> {
    let fields = Fields::new(table, QUEUE_KEYS)?;
    let tenant = fields.text("tenant", TenantId::parse)?.or_else(|| inherited.tenant.cloned());
    let tenant =
        tenant.ok_or("tenant: must be set, unless all API tokens belong to one tenant, or default_tenant is set")?;
    let defaults = QueueSettings::new(tenant, fields.required_text("name", QueueName::parse)?);
    let git = GitOptions {
        location: fields.required_text("git", git_names::location)?,
        token_file: fields.text("git_token_file", path)?,
    }
    .checked()?;
    let checks_if_run = fields.value("checks_if_run", workflows)?.unwrap_or_default();
    let always = fields.value("checks", checks)?.unwrap_or_default();
    if always.len() + checks_if_run.len() > CHECKS_MAX || checks_if_run.iter().any(|name| always.contains(name)) {
        return Err(format!(
            "checks_if_run: must repeat no name of `checks`, and both may have {CHECKS_MAX} names together"
        )
        .into());
    }
    let settings = QueueSettings {
        repository: fields.text("repository", |text| git_names::repository(text, &git.location))?,
        branch: fields.text("branch", git_names::branch)?.unwrap_or(defaults.branch),
        max_concurrent: fields.number("max_concurrent", 1..=SLOTS_MAX)?.unwrap_or(defaults.max_concurrent),
        deadline: fields.seconds("deadline_s", 1..=7 * DAY_S)?.unwrap_or(defaults.deadline),
        lease: fields.seconds("lease_s", 1..=600)?.unwrap_or(defaults.lease),
        promote: fields.text("promote", git_names::full_ref)?,
        poll: fields.seconds("poll_s", 0..=DAY_S)?.or(defaults.poll).filter(|interval| !interval.is_zero()),
        checks: [always, checks_if_run.clone()].concat(),
        checks_if_run,
        open_ingest: fields.boolean("open_ingest")?.unwrap_or(defaults.open_ingest),
        ..defaults
    };
    let runner = fields.value("runner", |value| runner(value, &settings.branch, inherited.github_api))?;
    let has_checks = !settings.checks.is_empty();
    let runner = runner.unwrap_or(if has_checks { RunnerOptions::External } else { RunnerOptions::Worker });
    let is_external = runner == RunnerOptions::External;
    if has_checks && !is_external {
        return Err(r#"checks: needs runner = "external""#.to_owned().into());
    }
    Ok(QueueOptions { settings: QueueSettings { is_external, ..settings }, git, runner })
}

fn checks(list: &Value) -> Result<Vec<Label>, BrokenRule> {
    let name = |text: &str| Some(Label::new(text)).filter(|name| (1..=255).contains(&name.as_str().len()));
    texts(list, 1..=CHECKS_MAX, name).ok_or_else(|| {
        format!(r#"must be a list of 1 to {CHECKS_MAX} names of up to 255 bytes, such as ["ci.yml"]"#).into()
    })
}

/// Only a workflow is known not to have run: a job or a status may still come.
fn workflows(list: &Value) -> Result<Vec<Label>, BrokenRule> {
    let names = checks(list)?;
    let rule = r#"must have only files of workflows of GitHub Actions, such as ["api.yml"]"#;
    if names.iter().all(|name| is_workflow(name.as_str())) { Ok(names) } else { Err(rule.to_owned().into()) }
}

/// Whether a name in `checks` is the file of a workflow.
pub(crate) fn is_workflow(name: &str) -> bool {
    matches!(name.rsplit_once('.'), Some((_, "yml" | "yaml")))
}

fn runner(value: &Value, branch: &str, github_api: &ApiAddress) -> Result<RunnerOptions, BrokenRule> {
    match value.as_str() {
        Some("worker") => Ok(RunnerOptions::Worker),
        Some("external") => Ok(RunnerOptions::External),
        Some("fake") => Ok(RunnerOptions::Fake),
        None if value.is_table() => github_actions(value, branch, github_api).map(RunnerOptions::GithubActions),
        _ => Err(r#"must be "worker", "external", "fake", or a table with github_actions, workflow and token_file"#
            .to_owned()
            .into()),
    }
}

fn github_actions(table: &Value, branch: &str, github_api: &ApiAddress) -> Result<ActionsOptions, BrokenRule> {
    let fields = Fields::new(table, &["github_actions", "workflow", "api", "token_file", "ref", "poll_s"])?;
    Ok(ActionsOptions {
        repository: fields.required_text("github_actions", git_names::github_repository)?,
        workflow: fields.required_text("workflow", git_names::workflow)?,
        api: fields.text("api", ApiAddress::parse)?.unwrap_or_else(|| github_api.clone()),
        token_file: fields.required_text("token_file", path)?,
        reference: fields.text("ref", git_names::ref_name)?.unwrap_or_else(|| branch.to_owned()),
        poll: fields.seconds("poll_s", 1..=600)?.unwrap_or(Duration::from_secs(5)),
    })
}

fn webhook(table: &Value) -> Result<WebhookOptions, BrokenRule> {
    let fields = Fields::new(table, &["name", "url", "secret_file", "tenant", "queues", "events"])?;
    Ok(WebhookOptions {
        name: fields.required_text("name", webhook_name)?,
        url: fields.required_text("url", Url::parse)?,
        secret_file: fields.required_text("secret_file", path)?,
        tenant: fields.text("tenant", TenantId::parse)?,
        queues: fields.value("queues", queue_names)?,
        events: fields.value("events", event_types)?.unwrap_or_else(|| VALIDATION_EVENTS.into()),
    })
}

fn webhook_name(text: &str) -> Result<Label, &'static str> {
    let name = Label::new(text);
    let is_valid = (1..=64).contains(&text.len()) && name.as_str() == text;
    is_valid.then_some(name).ok_or("must have 1 to 64 bytes, without control characters or surrounding spaces")
}

fn event_types(list: &Value) -> Result<Vec<&'static str>, BrokenRule> {
    let all = [&VALIDATION_EVENTS[..], &[DEPLOYED]].concat();
    texts(list, 1.., |text| all.iter().copied().find(|kind| *kind == text))
        .ok_or_else(|| format!("must be a list of one or more of {all:?}").into())
}

fn queue_names(list: &Value) -> Result<Vec<QueueName>, &'static str> {
    texts(list, 1.., |name| QueueName::parse(name).ok()).ok_or("must be a list of one or more names of queues")
}
