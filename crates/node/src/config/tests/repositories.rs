//! Tests of the list `repositories`.

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_server::git_options::GitOptions;
use plimsoll_ledger_server::repositories::options::RepositoryOptions;
use plimsoll_ledger_server::repositories::settings::{PATH_POLL, PATTERNS_MAX, REPOSITORIES_MAX};
use plimsoll_ledger_server::repositories::setup::RepositorySettings;
use plimsoll_server::settings::table::REPOSITORY;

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
    let mut settings = RepositorySettings::new(tenant("other"));
    settings.name = Some("tools".to_owned());
    settings.branches = vec!["main".to_owned(), "release-*".to_owned()];
    settings.shows_default_branch = false;
    settings.tags = vec!["v*".to_owned()];
    settings.poll = None;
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
