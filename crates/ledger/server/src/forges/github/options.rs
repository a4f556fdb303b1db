//! The settings for GitHub, and their parsers.

use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_server::http::secret::{self, Secret};
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::entries;

use super::repository::{ListedRepositories, Repository};
use crate::forge_api::address::ApiAddress;
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;

/// The most tokens, and the most secrets of webhooks: each token has a task of its own.
const SECRETS_MAX: usize = 256;

/// The most entries that list repositories.
const REPOSITORIES_MAX: usize = 10_000;

/// The settings `github_…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GithubOptions {
    /// The address of GitHub's REST API.
    pub api: ApiAddress,
    /// The token of each tenant whose pull requests are polled.
    pub tokens: Vec<(TenantId, Secret)>,
    /// The repositories to poll.
    pub repositories: Vec<(TenantId, ListedRepositories)>,
    /// The secrets that sign webhooks. A tenant may have several while it rotates them.
    pub secrets: Vec<(TenantId, Secret)>,
    /// The polling interval of each repository.
    pub poll: Duration,
}

impl Default for GithubOptions {
    fn default() -> Self {
        let api = ApiAddress::parse("https://api.github.com").expect("it is an address over TLS");
        Self { api, tokens: Vec::new(), repositories: Vec::new(), secrets: Vec::new(), poll: Duration::from_secs(60) }
    }
}

impl GithubOptions {
    pub(crate) fn repositories_of(&self, tenant: &TenantId) -> Vec<ListedRepositories> {
        let of_tenant = self.repositories.iter().filter(|(of, _)| of == tenant);
        of_tenant.map(|(_, listed)| listed.clone()).collect()
    }

    /// Whether the pull requests of a connected repository are polled with `github_tokens`, and so not with the repository's token.
    pub(crate) fn covers(&self, tenant: &TenantId, connected: &ForgeOptions) -> bool {
        let is_listed = |repository| self.repositories_of(tenant).iter().any(|listed| listed.contain(&repository));
        connected.account.forge == Forge::Github
            && connected.account.api == self.api
            && self.tokens.iter().any(|(owner, _)| owner == tenant)
            && Repository::parse(connected.path.as_str()).is_some_and(is_listed)
    }

    /// A tenant that has a token, but no repository to poll.
    pub fn tenant_without_repositories(&self) -> Option<&TenantId> {
        self.tokens.iter().map(|(tenant, _)| tenant).find(|tenant| self.repositories_of(tenant).is_empty())
    }
}

/// Reads `tenant:secret`, separated by commas. No error repeats a secret.
pub(crate) fn secrets(text: &str) -> Result<Vec<(TenantId, Secret)>, BrokenRule> {
    let read =
        (1..).zip(entries(text)).map(|(place, given)| one(given).map_err(|rule| rule.at(format!("number {place}"))));
    let secrets = read.collect::<Result<Vec<_>, BrokenRule>>()?;
    match secrets.len() {
        0..=SECRETS_MAX => Ok(secrets),
        count => Err(format!("must be at most {SECRETS_MAX}, and is {count}").into()),
    }
}

/// Like [`secrets`], but a tenant may have only one token.
pub(crate) fn tokens(text: &str) -> Result<Vec<(TenantId, Secret)>, BrokenRule> {
    let tokens = secrets(text)?;
    for (place, (tenant, _)) in tokens.iter().enumerate() {
        if tokens[..place].iter().any(|(other, _)| other == tenant) {
            return Err(format!("the tenant {tenant} must have one token, and has several").into());
        }
    }
    Ok(tokens)
}

/// Reads `tenant:owner/name`, separated by commas.
pub(crate) fn repositories(text: &str) -> Result<Vec<(TenantId, ListedRepositories)>, BrokenRule> {
    let read = entries(text).map(|given| {
        let rule =
            || format!("must be <tenant>:<owner>/<name>, or <tenant>:<owner>/* for all of an owner, and has {given:?}");
        let (tenant, listed) = given.split_once(':').ok_or_else(rule)?;
        let tenant = TenantId::parse(tenant).map_err(|_| rule())?;
        Ok((tenant, ListedRepositories::parse(listed).ok_or_else(rule)?))
    });
    let repositories = read.collect::<Result<Vec<_>, BrokenRule>>()?;
    match repositories.len() {
        0..=REPOSITORIES_MAX => Ok(repositories),
        count => Err(format!("must be at most {REPOSITORIES_MAX}, and is {count}").into()),
    }
}

fn one(given: &str) -> Result<(TenantId, Secret), BrokenRule> {
    let (tenant, secret) = given.split_once(':').ok_or("must be <tenant>:<secret>")?;
    let tenant = TenantId::parse(tenant).map_err(|rule| format!("its tenant {rule}"))?;
    let rule = || format!("its secret must be 1 to {} printable ASCII characters", secret::BYTES_MAX);
    Ok((tenant, Secret::parse(secret).ok_or_else(rule)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repositories_are_configured_per_tenant() {
        let options = GithubOptions {
            tokens: tokens("a:hush,b:hush").unwrap(),
            repositories: repositories(" a:acme/web, a:Acme/* ,c:acme/api,").unwrap(),
            ..GithubOptions::default()
        };
        let (a, b, c) = (options.tokens[0].0.clone(), options.tokens[1].0.clone(), options.repositories[2].0.clone());
        assert_eq!([&a, &b, &c].map(|tenant| options.repositories_of(tenant).len()), [2, 0, 1]);
        assert_eq!(options.tenant_without_repositories(), Some(&b));
        for broken in ["acme/web", "A:acme/web", "a:acme", "a:acme/web,b:https://github.com/acme/web"] {
            assert!(
                repositories(broken).unwrap_err().to_string().starts_with("must be <tenant>:<owner>/<name>"),
                "{broken}"
            );
        }
        assert!(repositories(&vec!["a:b/c"; REPOSITORIES_MAX + 1].join(",")).is_err());
    }

    #[test]
    fn secrets_are_per_tenant_and_redacted() {
        let read = secrets(" a:hush:hush , b:two,").unwrap();
        assert_eq!((read[0].1.reveal(), read[1].0.as_str(), read.len()), ("hush:hush", "b", 2));
        assert!(!format!("{read:?}").contains("hush"));
        for broken in ["hush", "A:hush", "a:hush\u{1}", "b:x,a:hush\u{e9}"] {
            let error = secrets(broken).unwrap_err().to_string();
            assert!(!error.contains("hush"), "{error}");
        }
        assert!(secrets("a:one,a:two").is_ok(), "while one is changed");
        assert_eq!(tokens("a:one,a:two").unwrap_err().to_string(), "the tenant a must have one token, and has several");
        assert!(secrets(&vec!["a:b"; SECRETS_MAX + 1].join(",")).is_err());
    }
}
