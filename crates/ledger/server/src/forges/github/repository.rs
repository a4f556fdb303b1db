//! Names of GitHub repositories, and the grouping of pull requests by repository.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use plimsoll_ledger_domain::directives::PullRequestUrl;

/// A repository: `<owner>/<name>` in lower case, of the letters that GitHub allows. It is part of the path of requests.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Repository(String);

impl Repository {
    fn new(owner: &str, name: &str) -> Option<Self> {
        let is_name = |text: &str| {
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
            !matches!(text, "" | "." | "..") && text.bytes().all(is_allowed)
        };
        (is_name(owner) && is_name(name)).then(|| Self(format!("{owner}/{name}")))
    }

    /// Reads `<owner>/<name>` in any letter case.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.to_ascii_lowercase();
        text.split_once('/').and_then(|(owner, name)| Self::new(owner, name))
    }

    /// The URL of one of its pull requests, as the ledger has it.
    pub(super) fn pull_request(&self, web: &str, number: u64) -> Option<PullRequestUrl> {
        PullRequestUrl::parse(&format!("{web}{self}/pull/{number}")).ok()
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// Repositories that an operator has listed: `<owner>/<name>`, or `<owner>/*` for all of an owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedRepositories {
    owner: String,
    /// `None` for all repositories of the owner.
    name: Option<String>,
}

impl ListedRepositories {
    /// Reads an entry of a list; letter case does not count.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (owner, name) = text.split_once('/')?;
        let (owner, name) = (owner.to_ascii_lowercase(), name.to_ascii_lowercase());
        Repository::new(&owner, if name == "*" { "any" } else { &name })?;
        Some(Self { owner, name: Some(name).filter(|name| name != "*") })
    }

    /// Whether the entry lists a repository by its name, without `*`.
    pub(super) fn name(&self, repository: &Repository) -> bool {
        self.name.is_some() && self.contain(repository)
    }

    /// Whether the entry lists a repository.
    pub(super) fn contain(&self, repository: &Repository) -> bool {
        let parts = repository.0.split_once('/');
        parts.is_some_and(|(owner, name)| owner == self.owner && self.name.as_ref().is_none_or(|listed| listed == name))
    }
}

/// The numbers of pull requests, by repository. `web` is the prefix of their URLs; other URLs are left out.
pub(super) fn by_repository(web: &str, urls: &[PullRequestUrl]) -> BTreeMap<Repository, BTreeSet<u64>> {
    let mut repositories: BTreeMap<Repository, BTreeSet<u64>> = BTreeMap::new();
    for url in urls {
        if let Some((repository, number)) = read(web, url.as_str()) {
            repositories.entry(repository).or_default().insert(number);
        }
    }
    repositories
}

fn read(web: &str, url: &str) -> Option<(Repository, u64)> {
    let parts: Vec<&str> = url.strip_prefix(web)?.split('/').collect();
    let [owner, name, "pull", digits] = parts[..] else { return None };
    let number: u64 = digits.parse().ok()?;
    // With leading zeros, the number would be another URL in the ledger.
    (number.to_string() == digits).then_some((Repository::new(owner, name)?, number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_repository_is_one_or_all_of_an_owner() {
        let contain = |listed: &str, owner: &str, name: &str| {
            ListedRepositories::parse(listed).unwrap().contain(&Repository::new(owner, name).unwrap())
        };
        assert!(contain("Acme/Web", "acme", "web") && !contain("acme/web", "acme", "web2"));
        assert!(contain("acme/*", "acme", "web") && !contain("acme/*", "acme2", "web"));
        for broken in ["", "acme", "acme/", "/web", "*/web", "acme/w*", "acme/web/pull", "https://github.com/acme/web"]
        {
            assert_eq!(ListedRepositories::parse(broken), None, "{broken}");
        }
    }

    #[test]
    fn pull_requests_are_grouped_by_repository() {
        let web = "https://github.com/";
        let urls = [
            "https://github.com/Acme/Web/pull/7",
            "https://github.com/acme/web/pull/12/files",
            "https://github.com/acme/api.v2/pull/7",
            "https://forge.example/acme/web/pull/8",
            "https://github.com/acme/web/pull/007",
            "https://github.com/acme/web/issues/7",
            "https://github.com/acme/../pull/7",
            "https://github.com/acme/a%2Fb/pull/7",
            "https://github.com/a/b/c/pull/7",
            "https://github.com/acme/web/pull/99999999999999999999999",
        ];
        let urls: Vec<_> = urls.into_iter().filter_map(|url| PullRequestUrl::parse(url).ok()).collect();
        let grouped = by_repository(web, &urls);
        let shown: Vec<_> =
            grouped.iter().map(|(repository, numbers)| (repository.to_string(), numbers.clone())).collect();
        let expected = [("acme/api.v2", BTreeSet::from([7])), ("acme/web", BTreeSet::from([7, 12]))];
        assert_eq!(shown, expected.map(|(repository, numbers)| (repository.to_owned(), numbers)));
        let repository = grouped.into_keys().nth(1).unwrap();
        assert_eq!(repository.pull_request(web, 7), Some(urls[0].clone()));
    }
}
