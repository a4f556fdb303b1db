//! Locations and ref names. A worker gets both from the server, so git must never read them as an option or a command.

use crate::repository::ScmError;

pub(crate) const TOKEN_NEEDS_HTTPS: &str = "a token file needs an https URL";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Transport {
    Path,
    FileUrl,
    Ssh,
    Https,
    /// `http://` and `git://`.
    Unencrypted,
}

impl Transport {
    /// Classifies a location as git does, and refuses remote helpers such as `ext::`.
    pub(crate) fn of(location: &str) -> Result<Self, ScmError> {
        let invalid = || ScmError::failed("the location of the repository must be a path, an ssh URL or an https URL");
        if location.is_empty() || location.starts_with('-') || location.contains(char::is_control) {
            return Err(invalid());
        }
        if without_credentials(location) != location {
            return Err(ScmError::failed("the URL of the repository must not contain credentials: use a token file"));
        }
        let Some((scheme, rest)) = location.split_once(':').filter(|(scheme, _)| !scheme.contains('/')) else {
            return Ok(Self::Path);
        };
        match (scheme, rest.strip_prefix("//")) {
            (_, Some(host)) if host.starts_with('-') => Err(invalid()),
            ("ssh" | "https" | "http" | "git", Some(rest)) if rest.is_empty() || rest.starts_with('/') => {
                Err(invalid())
            }
            ("file", Some(_)) => Ok(Self::FileUrl),
            ("ssh", Some(_)) => Ok(Self::Ssh),
            ("https", Some(_)) => Ok(Self::Https),
            ("http" | "git", Some(_)) => Ok(Self::Unencrypted),
            (host, None) if host.contains('[') || !rest.starts_with([':', '-']) => Ok(Self::Ssh),
            _ => Err(invalid()),
        }
    }
}

/// Fails for a location from which nothing can ever be fetched, such as `htps://…`.
pub fn check_location(location: &str, has_token: bool) -> Result<(), ScmError> {
    match Transport::of(location)? {
        Transport::Unencrypted if has_token => Err(ScmError::failed(TOKEN_NEEDS_HTTPS)),
        _ => Ok(()),
    }
}

/// The host and port of a URL; empty for a path.
pub fn host_of(location: &str) -> &str {
    let authority = match Transport::of(location) {
        Ok(Transport::Path | Transport::FileUrl) | Err(_) => "",
        Ok(_) => match location.split_once("://") {
            Some((_, rest)) => rest.split('/').next().unwrap_or_default(),
            None => location.split(':').next().unwrap_or_default(),
        },
    };
    authority.rsplit('@').next().unwrap_or_default()
}

/// The URL of a clone's remote, with possible secrets removed. The URL is not validated, so a password may contain a slash, and a token
/// may be in the query.
pub(crate) fn without_secrets(location: &str) -> String {
    let (scheme, rest) = location.split_at(location.find("://").map_or(0, |place| place + "://".len()));
    if scheme.is_empty() && rest.split('/').next().is_some_and(|first| !first.contains(':')) {
        return location.to_owned();
    }
    let has_user =
        |user: &str| !user.contains(['/', '?']) || user.split('/').next().is_some_and(|first| first.contains(':'));
    let address = rest.rsplit_once('@').filter(|(user, _)| has_user(user)).map_or(rest, |(_, address)| address);
    format!("{scheme}{}", address.split(['?', '#']).next().unwrap_or_default())
}

/// Removes user and password from a URL. Only an ssh user stays: other user names are often tokens.
pub(crate) fn without_credentials(location: &str) -> String {
    let Some((scheme, rest)) = location.split_once("://") else { return location.to_owned() };
    let authority = rest.split('/').next().unwrap_or(rest);
    match authority.rsplit_once('@') {
        Some((user, _)) if scheme != "ssh" || user.contains(':') => format!("{scheme}://{}", &rest[user.len() + 1..]),
        _ => location.to_owned(),
    }
}

/// Refuses a name that would change the meaning of a refspec. Git checks its other rules itself.
pub(crate) fn check_ref(name: &str) -> Result<(), ScmError> {
    if name.starts_with("refs/") && !name.contains([':', '*']) && !name.contains(char::is_control) {
        return Ok(());
    }
    Err(ScmError::failed(format!("{name:?} must be the full name of a ref, such as refs/heads/main")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations_are_classified_as_git_does() {
        for (location, transport) in [
            ("/srv/web.git", Transport::Path),
            ("./a::b", Transport::Path),
            ("file:///srv/a@b", Transport::FileUrl),
            ("git@example.com:acme/web.git", Transport::Ssh),
            ("git@[::1]:web.git", Transport::Ssh),
            ("ssh://git@example.com:2222/web.git", Transport::Ssh),
            ("https://example.com/a@b", Transport::Https),
            ("http://example.com/web", Transport::Unencrypted),
        ] {
            assert_eq!(Transport::of(location), Ok(transport), "{location}");
        }
    }

    #[test]
    fn options_and_remote_helpers_are_no_locations() {
        for location in ["", "--upload-pack=x", "ext::x", "fd::3", "helper://x", "ssh://-oX/y", "host:-x", "a\nb"] {
            assert!(Transport::of(location).is_err(), "{location}");
        }
    }

    #[test]
    fn credentials_in_a_url_are_refused_and_never_shown() {
        for location in ["https://secret@example.com/a", "https://u:p@secret@example.com", "ssh://u:secret@example.com"]
        {
            assert!(!Transport::of(location).unwrap_err().to_string().contains("secret"));
            assert!(!without_credentials(location).contains("secret"));
        }
    }

    #[test]
    fn no_secret_in_the_url_of_a_remote_is_kept() {
        for (location, kept) in [
            ("https://me:se/cret@git.example/acme/web.git", "https://git.example/acme/web.git"),
            ("https://git.example/acme/web.git?token=secret", "https://git.example/acme/web.git"),
            ("https://secret@git.example/acme/web#secret", "https://git.example/acme/web"),
            ("me:secret@git.example/acme/web", "git.example/acme/web"),
            ("git@git.example:acme/web.git", "git.example:acme/web.git"),
            ("/srv/git/me@home/web", "/srv/git/me@home/web"),
        ] {
            assert_eq!(without_secrets(location), kept);
        }
    }

    #[test]
    fn repositories_at_one_server_have_one_host() {
        let locations = ["https://a.example/x", "ssh://git@a.example/y", "git@a.example:z", "/srv/a:b"];
        assert_eq!(locations.map(host_of), ["a.example", "a.example", "a.example", ""]);
    }

    #[test]
    fn a_refspec_is_no_ref() {
        assert_eq!(check_ref("refs/heads/größe+1"), Ok(()));
        for name in ["main", "--all", "refs/heads/*", "refs/heads/a:refs/heads/b"] {
            assert!(check_ref(name).is_err(), "{name}");
        }
    }
}
