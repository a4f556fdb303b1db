//! Addresses of pull requests, in the one form they are compared by.
//!
//! People copy an address from wherever they are: from the list of changed files, with another spelling of the owner, with a comment's
//! anchor. All of these are one pull request, and one revision.

use std::sync::Arc;

use plimsoll_domain::text_accessors;
use thiserror::Error;

/// The length that all browsers and proxies accept.
const URL_BYTES_MAX: usize = 2_048;

/// The path segment before the number of a pull request on GitHub, Gitea, GitLab and Bitbucket.
const BEFORE_NUMBER: [&str; 4] = ["pull", "pulls", "merge_requests", "pull-requests"];

/// The normalized URL of a pull request.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PullRequestUrl(Arc<str>);

text_accessors!(PullRequestUrl);

/// A text that is no address of a pull request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotAPullRequest {
    #[error("must have at most {URL_BYTES_MAX} bytes, and has {0}")]
    TooLong(usize),
    /// Not an HTTP or HTTPS URL.
    #[error("must begin with https:// or http://, as https://github.com/acme/web/pull/7")]
    NotWeb,
    /// There is no host, or something that may be a password before it.
    #[error("must have a host after the scheme, and no user name")]
    Host,
    #[error("must have a path that names the pull request, as https://github.com/acme/web/pull/7")]
    NoPath,
    /// Another page of GitHub.
    #[error("must be the page of a pull request, as https://github.com/acme/web/pull/7")]
    OtherPage,
    /// Blanks or control characters.
    #[error("must not contain blanks or control characters")]
    Blank,
}

impl PullRequestUrl {
    pub fn parse(text: &str) -> Result<Self, NotAPullRequest> {
        // Events are decoded by the same rules, and an undecodable event would stop every member. So the result must parse to itself.
        let url = Self::read(text)?;
        let again = Self::read(&url.0)?;
        if again == url { Ok(url) } else { Err(NotAPullRequest::OtherPage) }
    }

    /// Reads what a client has sent. Scripts append to the URL of a clone, so `…/web.git/pull/7` means `…/web/pull/7`.
    ///
    /// [`PullRequestUrl::parse`] cannot do that: it also reads stored events, which may have such a URL.
    pub fn parse_typed(text: &str) -> Result<Self, NotAPullRequest> {
        let url = Self::parse(text)?;
        let is_before_number = |part: &str| part == "-" || BEFORE_NUMBER.contains(&part);
        match url.0[url.forge().len()..].rsplit_once(".git/") {
            Some((path, rest)) if rest.split('/').next().is_some_and(is_before_number) => {
                Self::parse(&format!("{}{path}/{rest}", url.forge()))
            }
            _ => Ok(url),
        }
    }

    /// What the URLs of all pull requests of its repository begin with, as `https://github.com/acme/web/pull/`.
    pub fn before_number(&self) -> &str {
        self.0.trim_end_matches(|letter: char| letter.is_ascii_digit())
    }

    /// Another pull request of its repository, without the cost of parsing. This URL must end with its number.
    #[must_use]
    pub fn with_number(&self, number: u64) -> Self {
        Self(format!("{}{number}", self.before_number()).into())
    }

    fn read(text: &str) -> Result<Self, NotAPullRequest> {
        let text = text.trim();
        if text.len() > URL_BYTES_MAX {
            return Err(NotAPullRequest::TooLong(text.len()));
        }
        if text.contains(|character: char| character.is_control() || character.is_whitespace()) {
            return Err(NotAPullRequest::Blank);
        }
        let (scheme, rest) = text.split_once("://").ok_or(NotAPullRequest::NotWeb)?;
        let scheme = scheme.to_ascii_lowercase();
        if scheme != "https" && scheme != "http" {
            return Err(NotAPullRequest::NotWeb);
        }
        let (rest, _) = rest.split_once('#').unwrap_or((rest, ""));
        let (rest, _) = rest.split_once('?').unwrap_or((rest, ""));
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        if host.is_empty() || host.contains('@') {
            return Err(NotAPullRequest::Host);
        }
        let host = host.to_ascii_lowercase();
        let usual_port = if scheme == "https" { ":443" } else { ":80" };
        let host = host.trim_end_matches(usual_port);
        let path = path.trim_end_matches('/');
        let (host, path) = web_page_of_api_url(host, path).unwrap_or_else(|| (host, path.to_owned()));
        let (scheme, host) = match host {
            "github.com" | "www.github.com" => ("https", "github.com"),
            host => (scheme.as_str(), host),
        };
        if path.is_empty() {
            return Err(NotAPullRequest::NoPath);
        }
        let compared = compared(&path);
        if host == "github.com" && !is_of_github(&compared) {
            return Err(NotAPullRequest::OtherPage);
        }
        let url = format!("{scheme}://{host}/{compared}");
        if url.len() > URL_BYTES_MAX {
            return Err(NotAPullRequest::TooLong(url.len()));
        }
        Ok(Self(url.into()))
    }

    /// The scheme and host of the forge, as `https://github.com`.
    pub fn forge(&self) -> &str {
        let host = self.0.find("://").map_or(0, |scheme| scheme + 3);
        self.0[host..].find('/').map_or(&self.0, |end| &self.0[..host + end])
    }

    /// The address of the repository, as `https://github.com/acme/web`, where the forge has addresses like those of GitHub.
    pub fn repository(&self) -> Option<&str> {
        self.in_repository().map(|(repository, _)| repository)
    }

    /// The pull request with the same number in a repository that has another address.
    #[must_use]
    pub fn moved_to(&self, repository: &str) -> Option<Self> {
        let (_, number) = self.in_repository()?;
        Self::parse(&format!("{repository}/pull/{number}")).ok()
    }

    fn in_repository(&self) -> Option<(&str, &str)> {
        let (repository, number) = self.0.rsplit_once("/pull/")?;
        number.bytes().all(|digit| digit.is_ascii_digit()).then_some((repository, number))
    }
}

/// The page of a pull request that is named by its address in GitHub's API, as programs find it in `pull_request.url`.
fn web_page_of_api_url<'a>(host: &'a str, path: &str) -> Option<(&'a str, String)> {
    let is = |part: &str, expected: &str| part.eq_ignore_ascii_case(expected);
    let parts: Vec<&str> = path.split('/').collect();
    let (host, parts) = match (host.strip_prefix("api."), &parts[..]) {
        (Some(host), [repos, parts @ ..]) if is(repos, "repos") => (host, parts),
        (_, [api, v3, repos, parts @ ..]) if is(api, "api") && is(v3, "v3") && is(repos, "repos") => (host, parts),
        _ => return None,
    };
    match parts {
        [owner, name, pulls, number, ..] if is(pulls, "pulls") => Some((host, format!("{owner}/{name}/pull/{number}"))),
        _ => None,
    }
}

/// Whether a path is that of a pull request on GitHub: `<owner>/<name>/pull/<number>`.
fn is_of_github(path: &str) -> bool {
    let parts: Vec<&str> = path.split('/').collect();
    matches!(parts[..], [_, _, "pull", number] if number.bytes().all(|digit| digit.is_ascii_digit()))
}

/// The path up to the number, without regard to the letter case of a to z, as forges read it. The whole path where no number is found.
///
/// This is idempotent. Events store the result, so it must not depend on tables that change, such as Unicode's.
fn compared(path: &str) -> String {
    let parts: Vec<&str> = path.split('/').collect();
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|digit| digit.is_ascii_digit());
    let is_before = |part: &str| BEFORE_NUMBER.iter().any(|before| before.eq_ignore_ascii_case(part));
    let number = parts.windows(2).position(|pair| is_before(pair[0]) && is_number(pair[1]));
    number.map_or_else(|| path.to_owned(), |before| parts[..=before + 1].join("/").to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        /// Events are read with the same rules as requests.
        #[test]
        fn parsing_a_normalised_url_is_idempotent(
            host in "(www\\.|api\\.){0,2}(github\\.com|[a-zA-Z0-9.]{0,9})(:80|:443){0,2}",
            path in "(/(pull|PULL|pulls|repos|api|v3|merge_requests|[0-9]{1,3}|[^#?@\\s\\p{C}]{1,20}|)){1,9}",
            padding in prop_oneof![Just(0), 1..2_100_usize],
        ) {
            let padding = if padding == 0 { String::new() } else { format!("/{}", "Ⱥ".repeat(padding / 2)) };
            if let Ok(url) = PullRequestUrl::parse(&format!("http://{host}{padding}{path}")) {
                prop_assert_eq!(PullRequestUrl::parse(url.as_str()), Ok(url));
            }
        }
    }

    #[test]
    fn one_pull_request_has_one_form_however_it_is_copied() {
        for text in [
            "https://github.com/acme/web/pull/7",
            " https://github.com/Acme/Web/pull/7/files#diff-1\n",
            "http://www.github.com/acme/web/pull/7/?w=1",
            "HTTPS://GitHub.com/acme/web/pull/7/commits/0c0ffee",
            "https://github.com:443/acme/web/pull/7",
            "https://api.github.com/repos/acme/web/pulls/7",
        ] {
            assert_eq!(PullRequestUrl::parse(text).unwrap().as_str(), "https://github.com/acme/web/pull/7", "{text}");
        }
    }

    #[test]
    fn other_forges_are_read_too() {
        let read = |text| PullRequestUrl::parse(text).unwrap().to_string();
        assert_eq!(
            read("https://git.example/Group/Sub/app/-/merge_requests/12/diffs"),
            "https://git.example/group/sub/app/-/merge_requests/12"
        );
        assert_eq!(read("https://git.example/api/v3/repos/A/b/pulls/3"), "https://git.example/a/b/pull/3");
        assert_eq!(read("https://api.a.ghe.com/repos/a/b/pulls/3/files"), "https://a.ghe.com/a/b/pull/3");
        assert_eq!(read("http://forge.example:3000/a/b/pulls/3"), "http://forge.example:3000/a/b/pulls/3");
        assert_eq!(read("https://review.example/c/Web/+/4711/"), "https://review.example/c/Web/+/4711");
    }

    #[test]
    fn a_pull_request_keeps_its_number_when_its_repository_moves() {
        let url = PullRequestUrl::parse("https://github.com/acme/old/pull/8").unwrap();
        assert_eq!((url.forge(), url.repository()), ("https://github.com", Some("https://github.com/acme/old")));
        let moved = url.moved_to("https://github.com/acme/new").unwrap();
        assert_eq!(moved.as_str(), "https://github.com/acme/new/pull/8");
        for other in ["https://git.example/a/-/merge_requests/12", "https://review.example/c/Web/+/4711"] {
            assert_eq!(PullRequestUrl::parse(other).unwrap().repository(), None);
        }
    }

    #[test]
    fn each_invalid_url_gets_its_specific_error() {
        let refused = |text: &str| PullRequestUrl::parse(text).unwrap_err();
        assert_eq!(refused("github.com/acme/web/pull/7"), NotAPullRequest::NotWeb);
        assert_eq!(refused("ftp://github.com/a"), NotAPullRequest::NotWeb);
        assert_eq!(refused("https://user:secret@github.com/acme/web/pull/7"), NotAPullRequest::Host);
        assert_eq!(refused("https:///acme"), NotAPullRequest::Host);
        assert_eq!(refused("https://:443/acme/web/pull/7"), NotAPullRequest::Host);
        assert_eq!(refused("https://api.github.com/repos/acme/web/pulls//files"), NotAPullRequest::OtherPage);
        assert_eq!(refused("https://github.com/"), NotAPullRequest::NoPath);
        assert_eq!(refused("https://github.com/acme/the web/pull/7"), NotAPullRequest::Blank);
        assert_eq!(refused("https://github.com/acme/web/compare/main...x"), NotAPullRequest::OtherPage);
        assert_eq!(refused(&format!("https://a/{}", "b".repeat(2_048))), NotAPullRequest::TooLong(2_058));
    }

    #[test]
    fn the_suffix_of_a_clone_is_dropped_from_what_a_client_sends_and_kept_in_stored_events() {
        for page in ["pull/7", "-/merge_requests/7"] {
            let text = format!("https://git.example/acme/web.git/{page}");
            assert_eq!(PullRequestUrl::parse_typed(&text).unwrap().as_str(), text.replace(".git/", "/"));
            assert_eq!(PullRequestUrl::parse(&text).unwrap().as_str(), text);
        }
        for text in ["https://acme.git/pull/7", "https://git.example/acme.git/web/pull/7"] {
            assert_eq!(PullRequestUrl::parse_typed(text).unwrap().as_str(), text);
        }
    }
}
