//! The tables `[[repositories]]` of the configuration file, and their short form, the setting `repository`.

use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::fields::{Fields, each, tables};
use plimsoll_server::settings::rules::{entries, path};
use toml::Value;

use super::forge_table;
use super::options::RepositoryOptions;
use super::setup::RepositorySettings;
use crate::settings::git::{GitOptions, is_path};
use crate::settings::{Has, REPOSITORY, Setting};
use crate::validation::settings::{DAY_S, git_names};

/// The key of the tables.
pub(crate) const KEY: &str = "repositories";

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
const REPOSITORIES_MAX: usize = 1_000;

/// Each pattern is tried on every branch or tag.
const PATTERNS_MAX: usize = 64;

/// A look at a clone on this machine costs little, and its user expects to see a new commit at once.
const PATH_POLL: Duration = Duration::from_secs(2);

/// The setting `repository`, as it was given.
pub(crate) type Locations = Vec<String>;

pub(crate) const fn rows<Config: Has<Locations>>() -> &'static [Setting<Config>] {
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
pub(crate) fn of_locations(
    locations: &[String],
    tenant: Option<&TenantId>,
) -> Result<Vec<RepositoryOptions>, BrokenRule> {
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
pub(crate) fn of_tables(list: &Value, tenant: Option<&TenantId>) -> Result<Vec<RepositoryOptions>, BrokenRule> {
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, Sources};

    const TOKEN: &str = "tokens = 'acme:secret'";
    const TWO_TENANTS: &str = "tokens = 'acme:one,other:two'";

    fn load(access: &str, rest: &str, flag: Option<&str>) -> Result<Vec<RepositoryOptions>, String> {
        let file = Some(("plimsoll.toml".into(), format!("{access}\n{rest}")));
        let flags = flag.map(|text| (REPOSITORY, text.to_owned())).into_iter().collect();
        let config = Config::load(&Sources { file, flags, ..Sources::default() });
        config.map(|config| config.repositories).map_err(|error| error.to_string())
    }

    fn tenant(name: &str) -> TenantId {
        TenantId::parse(name).unwrap()
    }

    #[test]
    fn an_entry_needs_only_a_location() {
        let loaded = load(TOKEN, "[[repositories]]\ngit = 'web'", None).unwrap();
        let git = GitOptions { location: "web".to_owned(), token_file: None };
        assert_eq!(loaded, [RepositoryOptions { settings: RepositorySettings::new(tenant("acme")), git }]);
        assert!(loaded[0].settings.shows_default_branch && loaded[0].settings.poll.is_some());
    }

    #[test]
    fn every_key_of_an_entry_is_read() {
        let entry = "[[repositories]]\ngit = 'web'\nname = 'tools'\nbranches = ['main', 'release-*']\ntags = ['v*']\n\
                     tenant = 'other'\ngit_token_file = 'token'\npoll_s = 0";
        let settings = RepositorySettings {
            name: Some("tools".to_owned()),
            branches: vec!["main".to_owned(), "release-*".to_owned()],
            shows_default_branch: false,
            tags: vec!["v*".to_owned()],
            poll: None,
            ..RepositorySettings::new(tenant("other"))
        };
        let git = GitOptions { location: "web".to_owned(), token_file: Some("token".into()) };
        assert_eq!(load(TWO_TENANTS, entry, None).unwrap(), [RepositoryOptions { settings, git }]);
    }

    #[test]
    fn an_error_names_the_entry_the_key_and_the_rule() {
        let too_many = format!("[{}]", "'a',".repeat(PATTERNS_MAX + 1));
        for (key, value) in [
            ("branches", "'main'"),
            ("branches", "[]"),
            ("branches", "['refs/heads/main']"),
            ("tags", "['v[0-9]*']"),
            ("tags", "[1]"),
            ("tags", &too_many),
            ("poll_s", "86401"),
            ("tenant", "''"),
            ("git_token_file", "''"),
        ] {
            let entries = format!("repositories = [{{ git = 'a' }}, {{ git = 'b', {key} = {value} }}]");
            let error = load(TOKEN, &entries, None).unwrap_err();
            assert!(error.starts_with(&format!("plimsoll.toml: repositories: repository 2: {key}: ")), "{error}");
        }
        let error = |entries: &str| load(TOKEN, &format!("repositories = {entries}"), None).unwrap_err();
        assert_eq!(error("[{ name = 'a' }]"), "plimsoll.toml: repositories: repository \"a\": git: must be set");
        assert!(error("[{ git = 'a', branch = 'b' }]").contains("the key \"branch\" is unknown"));
        assert!(error("'a'").contains("must be a list of tables"));
        assert!(error(&format!("[{}]", "{ git = 'a' },".repeat(REPOSITORIES_MAX + 1))).contains("at most 1000"));
    }

    #[test]
    fn the_short_form_adds_entries_and_polls_paths_often() {
        let flag = "., https://git.example/acme/web.git,git@git.example:acme/api,./a:b";
        let loaded = load(TOKEN, "[[repositories]]\ngit = 'web'", Some(flag)).unwrap();
        let is_often: Vec<bool> = loaded.iter().map(|entry| entry.settings.poll == Some(PATH_POLL)).collect();
        assert_eq!(is_often, [false, true, false, false, true]);
        assert!(loaded.iter().all(|entry| entry.settings.shows_default_branch));
        assert_eq!(load(TOKEN, "repository = ['a', 'b']", None).unwrap().len(), 2);
    }

    #[test]
    fn a_password_in_the_short_form_is_refused_and_not_shown() {
        let error = load(TOKEN, "", Some("a,https://me:hush@git.example/web")).unwrap_err();
        assert!(error.starts_with("--repository: entry 2: must not contain credentials"), "{error}");
        assert!(!error.contains("hush"), "{error}");
    }

    #[test]
    fn the_default_tenant_is_the_one_with_tokens_or_else_the_anonymous_one() {
        for (access, name) in [
            ("tokens = 'acme:secret'\nanon_read = 'open'", "acme"),
            ("anon_read = 'open'", "open"),
            ("anon_read = true", "default"),
        ] {
            assert_eq!(load(access, "", Some(".")).unwrap()[0].settings.tenant, tenant(name));
        }
        assert!(load(TWO_TENANTS, "", Some(".")).unwrap_err().starts_with("--repository: works only if"));
        assert!(load(TWO_TENANTS, "repository = '.'", None).unwrap_err().starts_with("plimsoll.toml: repository: "));
        assert!(load(TWO_TENANTS, "[[repositories]]\ngit = 'a'", None).unwrap_err().contains("tenant: must be set"));
    }
}
