//! Pull requests as people name them: `acme/web#7`.

use std::fmt;

use plimsoll_domain::repository_name::{RepositoryName, number};

use crate::directives::PullRequestUrl;

/// The part of a URL between repository and number at GitHub, Gitea and Forgejo, GitLab, and Bitbucket.
const BEFORE_NUMBER: [&str; 5] = ["pull", "pulls", "-/merge_requests", "merge_requests", "pull-requests"];

/// The same at Azure DevOps and Gerrit. Their URLs are compared with letter case, so they cannot be rebuilt from a name.
const BEFORE_NUMBER_ELSEWHERE: [&str; 2] = ["pullrequest", "+"];

/// What stands between a repository and a number.
const SIGNS: [char; 2] = ['#', '!'];

/// A pull request by its repository and its number, without its forge.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PullRequestName {
    pub repository: RepositoryName,
    pub number: u64,
}

impl PullRequestName {
    /// Reads `acme/web#7`, or GitLab's `acme/web!7`.
    pub fn parse(text: &str) -> Option<Self> {
        let (repository, _) = text.rsplit_once(SIGNS)?;
        let is_path = !repository.is_empty() && !repository.contains([':', ' ']);
        if is_path { Self::numbered(text) } else { None }
    }

    /// Reads a number after any spelling of a repository. In `#7`, the name of the repository is empty.
    pub fn numbered(text: &str) -> Option<Self> {
        let (repository, digits) = text.rsplit_once(SIGNS)?;
        Some(Self { repository: RepositoryName::new(repository), number: number(digits)? })
    }

    /// Reads `5273`, which a shell does not take for a comment. Seven digits are a commit.
    pub fn bare(text: &str) -> Option<Self> {
        if text.len() >= 7 {
            return None;
        }
        Some(Self { repository: RepositoryName::new(""), number: number(text)? })
    }

    /// Reads all that people type or paste for a pull request: a URL, `acme/web#7`, `#7` or `7`.
    pub fn typed(text: &str) -> Option<Self> {
        match pasted_url(text) {
            Some(url) => Self::of(&url).or_else(|| Self::numbered(text)),
            None => Self::numbered(text).or_else(|| Self::bare(text)),
        }
    }

    /// The name in a URL; `None` for a forge whose URLs are not known.
    pub fn of(url: &PullRequestUrl) -> Option<Self> {
        let (rest, digits) = url.as_str()[url.forge().len()..].rsplit_once('/')?;
        let mut known = BEFORE_NUMBER.iter().chain(&BEFORE_NUMBER_ELSEWHERE);
        let (path, before) = known.find_map(|before| Some((rest.strip_suffix(before)?.strip_suffix('/')?, *before)))?;
        let segments: Vec<&str> = path.split('/').skip(1).collect();
        let repository = match (&segments[..], before) {
            (["projects", project, "repos", name], "pull-requests") => format!("{project}/{name}"),
            ([owner @ .., "_git", name], _) => format!("{}/{name}", owner.join("/")),
            (["c", name @ ..], "+") => name.join("/"),
            _ => segments.join("/"),
        };
        Some(Self { repository: RepositoryName::new(&repository), number: number(digits)? })
    }

    /// The URLs that it could have at a forge, such as `https://github.com`.
    pub fn urls_at(&self, forge: &str) -> Vec<PullRequestUrl> {
        let Self { repository, number } = self;
        let usual = BEFORE_NUMBER.iter().map(|before| format!("{forge}/{repository}/{before}/{number}"));
        let at_bitbucket_server = (repository.as_str().split_once('/'))
            .map(|(project, name)| format!("{forge}/projects/{project}/repos/{name}/pull-requests/{number}"));
        usual.chain(at_bitbucket_server).filter_map(|url| PullRequestUrl::parse(&url).ok()).collect()
    }
}

impl fmt::Display for PullRequestName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}#{}", self.repository, self.number)
    }
}

/// A pull request by its name, its URL, or both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PullRequestId {
    /// `None` for a forge whose URLs are not known.
    pub name: Option<PullRequestName>,
    /// `None` if only a name was given, or the title of a commit has it.
    pub url: Option<PullRequestUrl>,
    /// Whether it was named as at GitLab: `acme/web!7`.
    pub is_merge_request: bool,
}

impl PullRequestId {
    pub fn at(url: PullRequestUrl) -> Self {
        Self { name: PullRequestName::of(&url), url: Some(url), is_merge_request: false }
    }

    /// A pull request whose URL is not known.
    pub const fn named(name: PullRequestName, is_merge_request: bool) -> Self {
        Self { name: Some(name), url: None, is_merge_request }
    }

    /// Whether it is known to be at GitLab, where `#7` is an issue.
    pub fn is_at_gitlab(&self) -> bool {
        self.is_merge_request || self.url.as_ref().is_some_and(|url| url.as_str().contains("/merge_requests/"))
    }
}

/// Whether the URL of a produced ref is that of an issue.
pub fn is_issue_url(url: &str) -> bool {
    matches!(url.trim_end_matches('/').rsplit('/').nth(1), Some("issues" | "work_items"))
}

/// Reads the URL of a pull request, also without the scheme, which browsers hide.
pub fn pasted_url(text: &str) -> Option<PullRequestUrl> {
    PullRequestUrl::parse_typed(text).ok().or_else(|| {
        let url = PullRequestUrl::parse_typed(&format!("https://{text}")).ok()?;
        (url.forge().contains('.') && PullRequestName::of(&url).is_some()).then_some(url)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> PullRequestUrl {
        PullRequestUrl::parse(text).unwrap()
    }

    #[test]
    fn the_url_of_each_forge_has_a_name_that_leads_back_to_it() {
        for (text, name) in [
            ("https://github.com/Acme/Web/pull/7/files", "acme/web#7"),
            ("https://codeberg.example/acme/web/pulls/7", "acme/web#7"),
            ("https://gitlab.example/acme/team/web/-/merge_requests/7", "acme/team/web#7"),
            ("https://bitbucket.example/acme/web/pull-requests/7/diff", "acme/web#7"),
            ("https://git.example:8443/projects/ACME/repos/web/pull-requests/7/overview", "acme/web#7"),
        ] {
            let (url, name) = (url(text), PullRequestName::parse(name).unwrap());
            assert_eq!(PullRequestName::of(&url).as_ref(), Some(&name), "{text}");
            assert!(name.urls_at(url.forge()).contains(&url), "{text}");
            let first = PullRequestName { number: 1, ..name.clone() }.urls_at(url.forge());
            let renumbered = Vec::from_iter(first.iter().map(|url| url.with_number(name.number)));
            assert_eq!(renumbered, name.urls_at(url.forge()), "{text}");
        }
    }

    #[test]
    fn other_urls_have_a_name_or_none() {
        let name = |text| PullRequestName::of(&url(text)).map(|name| name.to_string());
        assert_eq!(name("https://azure.example/Acme/Shop/_git/Web/pullrequest/7").unwrap(), "acme/shop/web#7");
        assert_eq!(name("https://review.example/c/acme/Web/+/4711").unwrap(), "acme/web#4711");
        assert_eq!(name("https://phabricator.example/D7"), None);
        assert_eq!(name("https://forge.example/acme/web/issues/7"), None);
    }

    #[test]
    fn a_repository_has_one_name() {
        for text in ["Acme/Web", "https://github.com/acme/web.git", "git@github.com:acme/web.git", "acme/web/"] {
            assert_eq!(RepositoryName::new(text).as_str(), "acme/web", "{text}");
        }
        for text in [
            " acme/web\r\n",
            "GitHub.com/acme/web",
            "localhost:3000/acme/web",
            "www.github.com/acme/web.git",
            "dev.azure.com/acme/_git/web",
        ] {
            assert_eq!(RepositoryName::new(text).as_str(), "acme/web", "{text}");
        }
        assert_eq!(RepositoryName::new("acme.io/team/web").as_str(), "acme.io/team/web");
        assert_eq!(PullRequestName::parse("Acme/Web!7"), PullRequestName::parse("acme/web#7"));
        for text in ["#7", "acme/web#", "acme/web#+7", "acme/web#7a", "https://github.com/acme/web#7"] {
            assert_eq!(PullRequestName::parse(text), None, "{text}");
        }
    }
}
