//! The tables `[[repositories]]` of the configuration file, and their short form, the setting `repository`.

use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::fields::{Fields, each, tables};
use plimsoll_server::settings::rules::{entries, path};
use plimsoll_server::settings::table::{Has, REPOSITORY, Setting};
use toml::Value;

use super::forge_table;
use super::options::RepositoryOptions;
use super::setup::RepositorySettings;
use crate::git_options::{GitOptions, is_path};
use crate::validation::settings::{DAY_S, git_names};

/// The key of the tables.
pub const KEY: &str = "repositories";

const KEYS: &[&str] = &[
    "git",
    "name",
    "branches",
    "tags",
    "tenant",
    "git_token_file",
    "poll_s",
    "forge",
    "forge_api",
    "forge_token_file",
    "deployments",
    "deployed_by",
    "deploys_run_commit",
    "comment",
];

/// Each repository has a task, a mirror and a graph at every node.
pub const REPOSITORIES_MAX: usize = 1_000;

/// Each pattern is tried on every branch or tag.
pub const PATTERNS_MAX: usize = 64;

/// A look at a clone on this machine costs little, and its user expects to see a new commit at once.
pub const PATH_POLL: Duration = Duration::from_secs(2);

/// The setting `repository`, as it was given.
pub type Locations = Vec<String>;

pub const fn rows<Config: Has<Locations>>() -> &'static [Setting<Config>] {
    &[Setting {
        key: REPOSITORY,
        value: "URL|PATH",
        default: "",
        meaning: "Git repositories to follow for `plimsoll where`. Separate up to 1000 with commas, or repeat the flag. A path is \
                  checked for new commits every 2 seconds. This is the short form of `[[repositories]]` in the configuration file, which \
                  can also set the name, tenant, token, branches and tags. Use the same value on every node.",
        has_flag: true,
        set: |config, text| locations(text).map(|locations| *config.options() = locations),
    }]
}

/// An error has the position and not the text, which may have a password.
fn locations(text: &str) -> Result<Vec<String>, BrokenRule> {
    let texts: Vec<&str> = entries(text).collect();
    if texts.len() > REPOSITORIES_MAX {
        return Err(format!("must have at most {REPOSITORIES_MAX} entries, and has {}", texts.len()).into());
    }
    let location = |(position, text)| git_names::location(text).map_err(|rule| rule.at(format!("entry {position}")));
    (1_usize..).zip(texts).map(location).collect()
}

/// The entries that the short form stands for. `tenant` is the default tenant, if there is one.
pub fn of_locations(locations: &[String], tenant: Option<&TenantId>) -> Result<Vec<RepositoryOptions>, BrokenRule> {
    let entry = |location: &String| {
        let rule = "works only if all API tokens belong to one tenant: set `default_tenant`, or use [[repositories]] with `tenant` in the configuration file";
        let defaults = RepositorySettings::new(tenant.ok_or(rule)?.clone());
        let poll = if is_path(location) { Some(PATH_POLL) } else { defaults.poll };
        let git = GitOptions { location: location.clone(), token_file: None };
        Ok(RepositoryOptions { settings: RepositorySettings { poll, ..defaults }, git })
    };
    locations.iter().map(entry).collect()
}

/// Reads `[[repositories]]`. `tenant` is the default tenant, if there is one.
pub fn of_tables(list: &Value, tenant: Option<&TenantId>) -> Result<Vec<RepositoryOptions>, BrokenRule> {
    each("repository", tables(list, REPOSITORIES_MAX)?, |table| entry(table, tenant))
}

fn entry(table: &Value, default_tenant: Option<&TenantId>) -> Result<RepositoryOptions, BrokenRule> {
    let fields = Fields::new(table, KEYS)?;
    let tenant = fields.text("tenant", TenantId::parse)?.or_else(|| default_tenant.cloned());
    let defaults = RepositorySettings::new(
        tenant.ok_or("tenant: must be set, unless all API tokens belong to one tenant, or default_tenant is set")?,
    );
    let git = GitOptions {
        location: fields.required_text("git", git_names::location)?,
        token_file: fields.text("git_token_file", path)?,
    }
    .checked()?;
    let branches = fields.value("branches", |list| patterns(list, r#"["main", "release-*"]"#))?;
    let settings = RepositorySettings {
        name: fields.text("name", |text| git_names::repository(text, &git.location))?,
        shows_default_branch: branches.is_none(),
        branches: branches.unwrap_or_default(),
        tags: fields.value("tags", |list| patterns(list, r#"["v*"]"#))?.unwrap_or_default(),
        poll: fields.seconds("poll_s", 0..=DAY_S)?.or(defaults.poll).filter(|interval| !interval.is_zero()),
        ..defaults
    };
    let forge = forge_table::of_repository(&fields, &settings, &git)?;
    Ok(RepositoryOptions { settings: RepositorySettings { forge, ..settings }, git })
}

fn patterns(list: &Value, example: &str) -> Result<Vec<String>, BrokenRule> {
    let rule = || format!("must be a list of 1 to {PATTERNS_MAX} texts, such as {example}");
    let values = list.as_array().filter(|values| (1..=PATTERNS_MAX).contains(&values.len())).ok_or_else(rule)?;
    values.iter().map(|value| pattern(value.as_str().ok_or_else(rule)?)).collect()
}

fn pattern(text: &str) -> Result<String, BrokenRule> {
    if text.starts_with("refs/") || git_names::ref_name(&text.replace('*', "x")).is_err() {
        return Err(format!(
            "{text:?} must be a valid name without refs/heads/ or refs/tags/, in which only * stands for other text"
        )
        .into());
    }
    Ok(text.to_owned())
}
