//! The addresses at which people read the files of a repository.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use plimsoll_domain::id::DocumentUrl;

/// What stands for the path of a file in a template.
const PATH: &str = "{path}";

const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// Forges by a part of their host's name, with what stands between a repository and a branch in the address of a file.
const FORGES: [(&str, &str); 7] = [
    ("github", "blob"),
    (".ghe.com", "blob"),
    ("gitlab", "-/blob"),
    ("codeberg", "src/branch"),
    ("gitea", "src/branch"),
    ("forgejo", "src/branch"),
    ("bitbucket.org", "src"),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Links {
    template: String,
    replaces: Replaces,
}

/// Which stored URLs give way.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Replaces {
    All,
    /// Those that begin with this text, such as the address of the same repository. So a clone of a fork changes none.
    Below(String),
    /// The branch is not known, and a stored URL may well have it.
    Nothing,
}

impl Links {
    /// Reads a template such as `https://git.example/web/src/{path}`.
    ///
    /// # Errors
    /// The rule that it breaks.
    pub fn parse(template: &str) -> Result<Self, String> {
        if !template.contains(PATH) {
            return Err(format!("must contain {PATH}, as in https://git.example/web/src/{PATH}"));
        }
        DocumentUrl::parse(template).map_err(|rule| rule.to_string())?;
        Ok(Self { template: template.to_owned(), replaces: Replaces::All })
    }

    /// For the remote of a clone, without its credentials. `None` if its host does not tell the kind of forge.
    pub fn at_forge(remote: &str, branch: Option<&str>) -> Option<Self> {
        let (origin, path) = web_address(remote)?;
        let pages = pages_at(&origin)?;
        let repository = format!("{origin}/{path}/");
        Some(match branch {
            Some(branch) => Self {
                template: format!("{repository}{pages}/{}/{PATH}", percent_encode(branch.as_bytes(), ENCODED)),
                replaces: Replaces::Below(repository),
            },
            None => Self {
                template: format!("{repository}{}/HEAD/{PATH}", pages.trim_end_matches("/branch")),
                replaces: Replaces::Nothing,
            },
        })
    }

    /// `None` if it would be too long.
    pub(super) fn url_of(&self, path: &[u8]) -> Option<DocumentUrl> {
        DocumentUrl::parse(self.template.replace(PATH, &percent_encode(path, ENCODED).to_string())).ok()
    }

    /// Whether the template gives such URLs.
    pub(super) fn could_give(&self, url: &str) -> bool {
        self.template.split(PATH).next().is_some_and(|start| url.starts_with(start))
    }

    pub(super) fn may_replace(&self, url: &str) -> bool {
        match &self.replaces {
            Replaces::All => true,
            Replaces::Below(start) => url.starts_with(start),
            Replaces::Nothing => false,
        }
    }
}

fn pages_at(origin: &str) -> Option<&'static str> {
    FORGES.iter().find(|(name, _)| origin.contains(name)).map(|(_, pages)| *pages)
}

/// The path of a remote's repository on its host. `None` for a folder on this machine.
pub(super) fn path_of_remote(remote: &str) -> Option<&str> {
    parts_of(remote).map(|(_, _, path)| path)
}

/// Scheme and host of a link to a file at a known forge, and the path of the repository there.
pub(super) fn repository_of_link(link: &str) -> Option<(String, &str)> {
    let (origin, file) = web_address(link)?;
    let pages = format!("/{}/", pages_at(&origin)?.trim_end_matches("/branch"));
    // The first two folders are the owner and the name, whatever they are called.
    let (end, _) = file.match_indices('/').skip(1).find(|(at, _)| file[*at..].starts_with(&pages))?;
    Some((origin, &file[..end]))
}

/// Whether a link leads to a file in the repository of a remote. `None` unless both are at the same known forge.
pub(super) fn is_in_repository(link: &str, remote: &str) -> Option<bool> {
    let (link, remote) = (link.to_lowercase(), remote.to_lowercase());
    let ((link_origin, linked), (origin, repository)) = (repository_of_link(&link)?, web_address(&remote)?);
    // The pages of a forge can be below a folder that its ssh addresses lack.
    let is_below_a_folder = linked.ends_with(&format!("/{repository}"));
    (link_origin.split(':').nth(1) == origin.split(':').nth(1) && !is_below_a_folder).then_some(linked == repository)
}

/// Scheme and host of a remote's pages, and the path of the repository there.
fn web_address(remote: &str) -> Option<(String, &str)> {
    let (scheme, host, path) = parts_of(remote)?;
    let host = host.to_ascii_lowercase();
    let origin = match scheme {
        "http" | "https" => format!("{scheme}://{host}"),
        "ssh" | "git" | "scp" if host.contains('.') => format!("https://{}", web_host(&host)),
        _ => return None,
    };
    Some((origin, path))
}

/// The scheme, the host and the path of an address, without credentials and `.git`. `None` for a folder on this machine.
fn parts_of(remote: &str) -> Option<(&str, &str, &str)> {
    let (scheme, address) = remote.trim().split_once("://").unwrap_or(("scp", remote.trim()));
    // A password may contain a slash, and a token may be in the query.
    let address = address.rsplit('@').next()?.split(['?', '#']).next()?;
    let (host, path) = address.split_once(if scheme == "scp" { ':' } else { '/' })?;
    let path = path.trim_matches('/');
    (scheme != "file" && !host.contains('/')).then_some((scheme, host, path.strip_suffix(".git").unwrap_or(path)))
}

/// Without the port of ssh. Some forges have a host of their own for ssh, and people give `github.com` aliases such as `github.com-work`.
fn web_host(host: &str) -> &str {
    let host = host.split(':').next().unwrap_or(host).trim_start_matches("ssh.").trim_start_matches("altssh.");
    ["github.com", "gitlab.com"].into_iter().find(|public| host.starts_with(&format!("{public}-"))).unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(remote: &str, branch: Option<&str>) -> Option<String> {
        Links::at_forge(remote, branch)?.url_of("adr/größe #1.md".as_bytes()).map(String::from)
    }

    #[test]
    fn all_spellings_of_a_remote_give_one_address_without_credentials() {
        for remote in [
            "https://github.com/Acme/web",
            "https://x-access-token:a/b@c@GitHub.com/Acme/web.git/?token=d",
            "git@github.com:Acme/web.git",
            "git@github.com-work:Acme/web.git",
            "ssh://git@ssh.github.com:443/Acme/web.git",
        ] {
            let expected = "https://github.com/Acme/web/blob/release/1/adr/gr%C3%B6%C3%9Fe%20%231.md";
            assert_eq!(url(remote, Some("release/1")).as_deref(), Some(expected), "{remote}");
        }
    }

    #[test]
    fn each_forge_has_its_own_pages_and_other_hosts_have_none() {
        let start = |remote, branch| url(remote, branch).unwrap().split("adr/").next().unwrap().to_owned();
        assert_eq!(start("git@gitlab.example:a/b/c.git", Some("main")), "https://gitlab.example/a/b/c/-/blob/main/");
        assert_eq!(
            start("http://gitea.example:3000/a/b", Some("main")),
            "http://gitea.example:3000/a/b/src/branch/main/"
        );
        assert_eq!(start("https://github.com/a/b", None), "https://github.com/a/b/blob/HEAD/");
        for remote in
            ["https://git.example/github/b", "/srv/github.com/a:b", "file:///github.com/a", "github:a/b", "../a"]
        {
            assert_eq!(url(remote, None), None, "{remote}");
        }
    }

    #[test]
    fn a_link_names_one_repository_however_its_remote_is_spelled() {
        let link = "https://github.com/Acme/web/blob/main/adr/1.md";
        for (remote, expected) in [
            ("git@github.com:acme/Web.git", Some(true)),
            ("ssh://git@ssh.github.com:443/acme/web", Some(true)),
            ("http://ci:secret@github.com/acme/web.git/", Some(true)),
            ("https://github.com/acme/web-shop", Some(false)),
            ("https://github.com/fork/web", Some(false)),
            ("https://github.com/my-acme/web", Some(false)),
            ("https://gitlab.com/acme/api", None),
            ("https://github.internal/acme/web", None),
            ("https://cache.example/mirrors/17", None),
            ("/srv/web", None),
        ] {
            assert_eq!(is_in_repository(link, remote), expected, "{remote}");
        }
        let below_a_folder = "https://gitlab.example/git/acme/web/-/blob/main/1.md";
        assert_eq!(is_in_repository(below_a_folder, "git@gitlab.example:acme/web"), None);
        assert_eq!(is_in_repository(below_a_folder, "git@gitlab.example:other/acme/web"), Some(false));
        assert_eq!(is_in_repository("https://acme.github.io/web/1.md", "git@github.com:acme/web"), None);
    }

    #[test]
    fn a_template_needs_a_path_and_the_web() {
        assert!(Links::parse("https://git.example/src/{path}?plain=1").is_ok());
        assert!(Links::parse("https://git.example/src/").is_err());
        assert!(Links::parse("javascript:{path}").is_err());
    }
}
