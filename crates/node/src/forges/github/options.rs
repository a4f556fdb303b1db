//! The settings for GitHub, and their parsers.

use std::net::IpAddr;
use std::time::Duration;

use http::Uri;
use plimsoll_domain::id::TenantId;
use thiserror::Error;

use super::repository::ListedRepositories;
use super::secret::{self, Secret};
use crate::http::remote_server::{Url, plain_address};

/// The most tokens, and the most secrets of webhooks: each token has a task of its own.
const SECRETS_MAX: usize = 256;

/// The most entries that list repositories.
const REPOSITORIES_MAX: usize = 10_000;

/// The settings `github_…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GithubOptions {
    /// Where its REST API is.
    pub api: ApiAddress,
    /// The token of each tenant whose pull requests are polled.
    pub tokens: Vec<(TenantId, Secret)>,
    /// The repositories to poll.
    pub repositories: Vec<(TenantId, ListedRepositories)>,
    /// What webhooks are signed with. A tenant may have several, while it changes them.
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

    /// A tenant that has a token, and nothing to ask for.
    pub(crate) fn tenant_without_repositories(&self) -> Option<&TenantId> {
        self.tokens.iter().map(|(tenant, _)| tenant).find(|tenant| self.repositories_of(tenant).is_empty())
    }
}

/// Where a REST API of GitHub is. No request goes to another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiAddress {
    is_https: bool,
    /// A name or an address, an IPv6 address in brackets.
    host: String,
    /// The port, where it is said.
    port: Option<u16>,
    /// What comes before `/repos`; empty, or without a slash at its end.
    path: String,
}

/// A text that is no address of an API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotAnApi {
    /// Not an address, or one with more in it.
    #[error("must be an address without user, query and fragment, as https://api.github.com")]
    Form,
    /// Tokens would cross a network in the clear.
    #[error("must begin with https://; http:// is for loopback addresses alone")]
    Unprotected,
}

impl ApiAddress {
    /// Reads an address.
    ///
    /// # Errors
    /// [`NotAnApi`].
    pub fn parse(text: &str) -> Result<Self, NotAnApi> {
        let uri = plain_address(text).ok_or(NotAnApi::Form)?;
        let authority = uri.authority().ok_or(NotAnApi::Form)?;
        let is_https = uri.scheme_str() == Some("https");
        let host = authority.host().to_ascii_lowercase();
        if !is_https && !is_loopback(&host) {
            return Err(NotAnApi::Unprotected);
        }
        let path = uri.path().trim_end_matches('/').to_owned();
        Ok(Self { is_https, host, port: authority.port_u16(), path })
    }

    /// Whether it is over TLS.
    #[must_use]
    pub const fn is_https(&self) -> bool {
        self.is_https
    }

    /// What its paths begin with.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The URL of its server.
    pub(super) fn origin(&self) -> Url {
        let origin = format!("{}://{}", self.scheme(), with_port(&self.host, self.port));
        Url::parse(&origin).expect("the parts come from a valid URL")
    }

    /// The prefix of the web URLs of this API's pull requests.
    pub(super) fn web(&self) -> String {
        // `api.github.com` and `api.<company>.ghe.com` tell of the host behind the dot, an enterprise server of itself.
        let host = self.host.strip_prefix("api.").filter(|_| self.path.is_empty()).unwrap_or(&self.host);
        format!("{}://{}/", self.scheme(), with_port(host, self.port))
    }

    /// The path and query of an address that GitHub gives; `None` where it is of another host.
    pub(crate) fn path_here(&self, address: &str) -> Option<String> {
        let uri: Uri = address.parse().ok()?;
        let is_here = match (uri.scheme_str(), uri.authority()) {
            (None, None) => true,
            (Some(scheme), Some(authority)) => {
                scheme == self.scheme()
                    && authority.host().eq_ignore_ascii_case(&self.host)
                    && self.effective_port(authority.port_u16()) == self.effective_port(self.port)
            }
            _ => false,
        };
        uri.path_and_query().filter(|_| is_here).map(|path| path.as_str().to_owned())
    }

    const fn scheme(&self) -> &'static str {
        if self.is_https { "https" } else { "http" }
    }

    fn effective_port(&self, port: Option<u16>) -> u16 {
        port.unwrap_or(if self.is_https { 443 } else { 80 })
    }
}

fn with_port(host: &str, port: Option<u16>) -> String {
    port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"))
}

fn is_loopback(host: &str) -> bool {
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    host == "localhost" || bare.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The entries of a comma-separated list.
fn entries(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

/// Reads `tenant:secret`, separated by commas. No error repeats a secret.
pub(crate) fn secrets(text: &str) -> Result<Vec<(TenantId, Secret)>, String> {
    let read =
        (1..).zip(entries(text)).map(|(place, given)| one(given).map_err(|rule| format!("number {place}: {rule}")));
    let secrets = read.collect::<Result<Vec<_>, String>>()?;
    match secrets.len() {
        0..=SECRETS_MAX => Ok(secrets),
        count => Err(format!("must be at most {SECRETS_MAX}, and is {count}")),
    }
}

/// The same, with one for each tenant.
pub(crate) fn tokens(text: &str) -> Result<Vec<(TenantId, Secret)>, String> {
    let tokens = secrets(text)?;
    for (place, (tenant, _)) in tokens.iter().enumerate() {
        if tokens[..place].iter().any(|(other, _)| other == tenant) {
            return Err(format!("the tenant {tenant} must have one token, and has several"));
        }
    }
    Ok(tokens)
}

/// Reads `tenant:owner/name`, separated by commas.
pub(crate) fn repositories(text: &str) -> Result<Vec<(TenantId, ListedRepositories)>, String> {
    let read = entries(text).map(|given| {
        let rule =
            || format!("must be <tenant>:<owner>/<name>, or <tenant>:<owner>/* for all of an owner, and has {given:?}");
        let (tenant, listed) = given.split_once(':').ok_or_else(rule)?;
        let tenant = TenantId::parse(tenant).map_err(|_| rule())?;
        Ok((tenant, ListedRepositories::parse(listed).ok_or_else(rule)?))
    });
    let repositories = read.collect::<Result<Vec<_>, String>>()?;
    match repositories.len() {
        0..=REPOSITORIES_MAX => Ok(repositories),
        count => Err(format!("must be at most {REPOSITORIES_MAX}, and is {count}")),
    }
}

fn one(given: &str) -> Result<(TenantId, Secret), String> {
    let (tenant, secret) = given.split_once(':').ok_or("must be <tenant>:<secret>")?;
    let tenant = TenantId::parse(tenant).map_err(|rule| format!("its tenant {rule}"))?;
    let rule = || format!("its secret must be 1 to {} printable ASCII characters", secret::BYTES_MAX);
    Ok((tenant, Secret::parse(secret).ok_or_else(rule)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_api_address_gives_its_server_and_web_url_or_is_refused() {
        for (api, server, web) in [
            ("https://api.github.com", ("api.github.com", 443), "https://github.com/"),
            ("https://API.acme.ghe.com/", ("api.acme.ghe.com", 443), "https://acme.ghe.com/"),
            ("https://git.example:8443/api/v3/", ("git.example", 8443), "https://git.example:8443/"),
            ("http://127.0.0.1:9000", ("127.0.0.1", 9000), "http://127.0.0.1:9000/"),
            ("http://[::1]", ("[::1]", 80), "http://[::1]/"),
        ] {
            let read = ApiAddress::parse(api).unwrap();
            assert_eq!((read.origin().server(), read.web()), (server, web.to_owned()), "{api}");
        }
        for form in [
            "",
            "api.github.com",
            "ftp://a",
            "https://",
            "https://:80",
            "https://u:p@a",
            "https://a?b",
            "https://a#b",
            "/a",
        ] {
            assert_eq!(ApiAddress::parse(form), Err(NotAnApi::Form), "{form}");
        }
        for open in ["http://api.github.com", "http://10.0.0.1", "http://127.0.0.1.example"] {
            assert_eq!(ApiAddress::parse(open), Err(NotAnApi::Unprotected), "{open}");
        }
    }

    #[test]
    fn an_address_of_another_host_is_not_followed() {
        let api = ApiAddress::parse("https://api.github.com").unwrap();
        let here = Some("/repositories/7/pulls?page=2".to_owned());
        assert_eq!(api.path_here("https://api.github.com/repositories/7/pulls?page=2"), here);
        assert_eq!(api.path_here("https://API.github.com:443/repositories/7/pulls?page=2"), here);
        assert_eq!(api.path_here("/repositories/7/pulls?page=2"), here);
        for elsewhere in [
            "http://api.github.com/a",
            "https://github.com/a",
            "https://api.github.com:444/a",
            "https://api.github.com.evil.example/a",
            "https://api.github.com@evil.example/a",
            "evil.example:443",
            "not an address",
        ] {
            assert_eq!(api.path_here(elsewhere), None, "{elsewhere}");
        }
    }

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
            assert!(repositories(broken).unwrap_err().starts_with("must be <tenant>:<owner>/<name>"), "{broken}");
        }
        assert!(repositories(&vec!["a:b/c"; REPOSITORIES_MAX + 1].join(",")).is_err());
    }

    #[test]
    fn secrets_are_per_tenant_and_redacted() {
        let read = secrets(" a:hush:hush , b:two,").unwrap();
        assert_eq!((read[0].1.reveal(), read[1].0.as_str(), read.len()), ("hush:hush", "b", 2));
        assert!(!format!("{read:?}").contains("hush"));
        for broken in ["hush", "A:hush", "a:hush\u{1}", "b:x,a:hush\u{e9}"] {
            let error = secrets(broken).unwrap_err();
            assert!(!error.contains("hush"), "{error}");
        }
        assert!(secrets("a:one,a:two").is_ok(), "while one is changed");
        assert_eq!(tokens("a:one,a:two").unwrap_err(), "the tenant a must have one token, and has several");
        assert!(secrets(&vec!["a:b"; SECRETS_MAX + 1].join(",")).is_err());
    }
}
