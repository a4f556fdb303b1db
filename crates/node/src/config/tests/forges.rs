//! Tests of the keys that connect a repository to its forge.

use plimsoll_ledger_server::forge_api::account::Token;
use plimsoll_ledger_server::forge_api::address::ApiAddress;
use plimsoll_ledger_server::forge_api::forge::Forge;
use plimsoll_ledger_server::forge_api::options::ForgeOptions;
use plimsoll_ledger_server::repositories::forge_table::of_queue;

use crate::config::{Config, Sources};

fn load(text: &str) -> Result<Config, String> {
    let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\n{text}")));
    Config::load(&Sources { file, ..Sources::default() }).map_err(|error| error.to_string())
}

fn connection(keys: &str) -> Result<Option<ForgeOptions>, String> {
    Ok(load(&format!("repositories = [{{ {keys} }}]"))?.repositories.remove(0).settings.forge)
}

#[test]
fn a_forge_is_connected_only_on_request() {
    let git = "git = 'https://github.com/acme/web', git_token_file = 'token'";
    assert_eq!(connection(git), Ok(None));
    let connected =
        connection(&format!("{git}, deployments = ['production'], deployed_by = 'guess'")).unwrap().unwrap();
    assert_eq!((connected.account.forge, connected.account.token), (Forge::Github, Token::File("token".into())));
    for (checks, is_connected) in [("", false), (", checks = ['ci.yml']", true)] {
        let text = format!("validation.queues = [{{ name = 'a', runner = 'external', {git}{checks} }}]");
        let queue = load(&text).unwrap().queues.remove(0);
        assert_eq!(of_queue(&queue.settings, &queue.git).is_some(), is_connected);
    }
}

#[test]
fn the_api_follows_from_the_git_url() {
    for (forge, git, api) in [
        ("github", "git@github.com:Acme/Web.git", "https://api.github.com"),
        ("github", "https://acme.ghe.com/acme/web", "https://api.acme.ghe.com"),
        ("github", "https://git.example:8443/acme/web", "https://git.example:8443/api/v3"),
        ("gitlab", "ssh://git@git.example:2222/acme/web.git", "https://git.example/api/v4"),
        ("github", "ssh://git@ssh.github.com:443/acme/web.git", "https://api.github.com"),
        ("gitlab", "ssh://git@altssh.gitlab.com:443/acme/web.git", "https://gitlab.com/api/v4"),
        ("gitea", "http://127.0.0.1:3000/acme/web.git", "http://127.0.0.1:3000/api/v1"),
    ] {
        let connected = connection(&format!("forge = '{forge}', git = '{git}'")).unwrap().unwrap();
        assert_eq!((connected.account.api, connected.path.as_str()), (ApiAddress::parse(api).unwrap(), "acme/web"));
    }
}

/// <https://github.com/runatlantis/atlantis/issues/1450>, <https://github.com/runatlantis/atlantis/pull/212>
#[test]
fn a_project_in_a_subgroup_is_found_at_a_gitlab_below_a_path() {
    let keys =
        "forge = 'gitlab', git = 'https://a.example/lab/acme/shop/web.git', forge_api = 'https://a.example/lab/api/v4'";
    assert_eq!(Forge::Gitlab.path_of(connection(keys).unwrap().unwrap().path.as_str()), "/projects/acme%2Fshop%2Fweb");
}

#[test]
fn an_error_names_the_key_to_change() {
    for (keys, key) in [
        ("git = 'https://github.com.example/a/b', deployments = ['a']", "forge"),
        ("git = 'https://a.example/a/b', forge = 'bitbucket'", "forge"),
        ("git = 'http://a.example/a/b', forge = 'gitea'", "forge_api"),
        ("git = 'web', forge = 'gitea', forge_api = 'https://a.example'", "name"),
        ("git = 'https://a.example/a/b', forge = 'gitea', deployments = ['a']", "deployments"),
        ("git = 'https://github.com/a/b', deployments = 'a'", "deployments"),
        ("git = 'https://github.com/a/b', deployed_by = ['a']", "deployed_by"),
        ("git = 'https://github.com/a/b', deployments = ['a']", "deployed_by"),
        ("git = 'https://github.com/a/b', deployments = ['a'], deployed_by = []", "deployed_by"),
        ("git = 'https://gitlab.com/a/b', deployments = ['a'], deploys_run_commit = ['a']", "deployed_by"),
        ("git = 'https://gitlab.com/a/b', deploys_run_commit = ['a']", "deploys_run_commit"),
        ("git = 'https://gitlab.com/a/b', deployments = ['a'], deploys_run_commit = true", "deploys_run_commit"),
        ("git = 'https://github.com/a/b', comment = ['eu-*']", "comment"),
        ("git = 'https://github.com/a/b', comment = ['a']", "forge_token_file"),
    ] {
        let error = connection(keys).unwrap_err();
        assert!(error.contains(&format!("repository 1: {key}: ")), "{error}");
    }
}
