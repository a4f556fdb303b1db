//! The keys of `[[repositories]]` that connect a forge, and their defaults.
//!
//! A URL of github.com alone connects nothing: a node calls an API only if the configuration has one of these keys, or `checks`.

use plimsoll_ledger_domain::environments::EnvironmentName;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::fields::{Fields, texts};
use plimsoll_server::settings::rules::path;
use toml::Value;

use super::RepositorySettings;
use crate::forge_api::account::{Account, Token};
use crate::forge_api::address::ApiAddress;
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::git_options::{GitOptions, is_path};
use crate::validation::QueueSettings;

/// Each pattern can cost a request in every poll.
const PATTERNS_MAX: usize = 64;

/// Each environment is a line of a comment.
const COMMENTED_MAX: usize = 64;

const NO_DEPLOYERS: &str = "deployed_by: must be set with `deployments`, because a forge records a deployment for every job that names an \
    environment, such as `terraform plan`. List the workflows or jobs that deploy, as in [\"deploy.yml\"], or set it to \"guess\" to \
    count every job of a push";

/// The connection that an entry of `[[repositories]]` asks for.
pub(crate) fn of_repository(
    fields: &Fields<'_>,
    settings: &RepositorySettings,
    git: &GitOptions,
) -> Result<Option<ForgeOptions>, BrokenRule> {
    let forge = fields.text("forge", Forge::parse)?;
    let api = fields.text("forge_api", ApiAddress::parse)?;
    let token_file = fields.text("forge_token_file", path)?;
    let deployments = fields.value("deployments", patterns)?.unwrap_or_default();
    let deployers = |key: &str, parse: fn(&Value) -> Result<Vec<String>, BrokenRule>| match fields.value(key, parse)? {
        Some(_) if deployments.is_empty() => Err(format!("{key}: needs `deployments`")),
        names => Ok(names),
    };
    let deployed_by = deployers("deployed_by", named_or_guessed)?;
    let deploys_run_commit = deployers("deploys_run_commit", jobs_and_tasks)?.unwrap_or_default();
    let comment = fields.value("comment", names)?.unwrap_or_default();
    if forge.is_none() && api.is_none() && token_file.is_none() && deployments.is_empty() && comment.is_empty() {
        return Ok(None);
    }
    let origin = origin(&git.location);
    let forge = forge.or_else(|| Forge::at(origin.as_deref()?));
    let forge = forge.ok_or("forge: must be set, unless git is at github.com or gitlab.com")?;
    if forge == Forge::Gitea && !deployments.is_empty() {
        return Err("deployments: Gitea has none, so report them with `plimsoll deployed`".into());
    }
    let deployed_by = deployed_by.or_else(|| deployments.is_empty().then(Vec::new)).ok_or(NO_DEPLOYERS)?;
    let api = api.or_else(|| ApiAddress::parse(&forge.api_at(&origin?)).ok());
    let api = api.ok_or("forge_api: must be set, unless git is a URL of HTTPS or ssh")?;
    let path = path_at(&api, settings.name.as_deref(), &git.location);
    let path = path.ok_or("name: must be the path of the repository at its forge, such as acme/web")?;
    let token_file = token_file.or_else(|| git.token_file.clone());
    if token_file.is_none() && !comment.is_empty() {
        return Err("forge_token_file: must be set, as `comment` writes to the forge".into());
    }
    let account = Account { forge, api, token: token_file.map_or(Token::Anonymous, Token::File) };
    Ok(Some(ForgeOptions { account, path, deployments, deployed_by, deploys_run_commit, comment, poll: settings.poll }))
}

/// The connection that a queue with `checks` implies at a public service.
pub fn of_queue(queue: &QueueSettings, git: &GitOptions) -> Option<ForgeOptions> {
    let origin = origin(&git.location).filter(|_| !queue.checks.is_empty())?;
    let forge = Forge::at(&origin)?;
    let api = ApiAddress::parse(&forge.api_at(&origin)).ok()?;
    let path = path_at(&api, queue.repository.as_deref(), &git.location)?;
    let account = Account { forge, api, token: git.token_file.clone().map_or(Token::Anonymous, Token::File) };
    Some(ForgeOptions {
        account,
        path,
        deployments: Vec::new(),
        deployed_by: Vec::new(),
        deploys_run_commit: Vec::new(),
        comment: Vec::new(),
        poll: queue.poll,
    })
}

fn patterns(list: &Value) -> Result<Vec<String>, BrokenRule> {
    texts(list, ..=PATTERNS_MAX, |text| EnvironmentName::parse(text).ok().map(String::from)).ok_or_else(|| {
        format!(
            r#"must be a list of at most {PATTERNS_MAX} names of environments, such as ["staging", "production-*"]"#
        )
        .into()
    })
}

/// Without names, each record is judged by its event and its branch.
fn named_or_guessed(value: &Value) -> Result<Vec<String>, BrokenRule> {
    if value.as_str() == Some("guess") { Ok(Vec::new()) } else { jobs_and_tasks(value) }
}

/// A workflow is named by its file, with or without its folder.
fn jobs_and_tasks(list: &Value) -> Result<Vec<String>, BrokenRule> {
    let name = |text: &str| {
        let name = text.trim().trim_start_matches(".github/workflows/");
        (!name.is_empty()).then(|| name.to_owned())
    };
    texts(list, 1..=PATTERNS_MAX, name).ok_or_else(|| {
        format!(r#"must be a list of 1 to {PATTERNS_MAX} files of workflows, or names of jobs or tasks, such as ["deploy.yml"]"#).into()
    })
}

fn names(list: &Value) -> Result<Vec<EnvironmentName>, BrokenRule> {
    texts(list, ..=COMMENTED_MAX, |text| EnvironmentName::parse(text).ok().filter(|_| !text.contains('*'))).ok_or_else(
        || {
            format!(
                r#"must be a list of at most {COMMENTED_MAX} names without patterns, such as ["staging", "production"]"#
            )
            .into()
        },
    )
}

/// The scheme, host and port of the web server that a git URL suggests.
fn origin(location: &str) -> Option<String> {
    if is_path(location) {
        return None;
    }
    let location = location.to_ascii_lowercase();
    let (scheme, rest) = location.split_once("://").unwrap_or(("ssh", &location));
    let authority = rest.split('/').next()?.rsplit('@').next()?;
    match scheme {
        "http" | "https" => Some(format!("{scheme}://{authority}")),
        // These two hosts serve ssh on port 443, and no API.
        _ => Some(match authority.split(':').next()? {
            "ssh.github.com" => "https://github.com".to_owned(),
            "altssh.gitlab.com" => "https://gitlab.com".to_owned(),
            host => format!("https://{host}"),
        }),
    }
}

/// The forge's name for a repository. A forge that is served below a path has that path in its URLs, but not in its names.
fn path_at(api: &ApiAddress, name: Option<&str>, location: &str) -> Option<RepositoryName> {
    let url = Some(location).filter(|location| !is_path(location));
    let name = RepositoryName::new(name.filter(|name| name.contains('/')).or(url)?);
    let root = api.path().rsplit_once("api/").map_or("", |(root, _)| root.trim_start_matches('/'));
    let below_root = name.as_str().strip_prefix(&root.to_ascii_lowercase());
    below_root.into_iter().chain([name.as_str()]).find(|path| path.contains('/')).map(RepositoryName::new)
}
