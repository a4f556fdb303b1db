//! The rules for the names of repositories, refs and workflows. They become arguments of git, and parts of URLs.

use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_scm::check_location;
use plimsoll_server::settings::BrokenRule;

/// Git stores a ref as a file, and file names have this limit.
const REF_BYTES_MAX: usize = 255;

/// `PATH_MAX` of Linux.
const LOCATION_BYTES_MAX: usize = 4_096;

/// A URL, `user@host:path`, or a path.
pub(crate) fn location(text: &str) -> Result<String, BrokenRule> {
    if !(1..=LOCATION_BYTES_MAX).contains(&text.len()) || text.contains(char::is_control) {
        return Err(
            format!("must be a URL or a path of 1 to {LOCATION_BYTES_MAX} bytes without control characters").into()
        );
    }
    if text.starts_with('-') {
        return Err("must not begin with -".into());
    }
    if text != text.trim() {
        return Err("must not begin or end with white space".into());
    }
    if has_credentials(text) {
        let rule = "must not contain credentials: remove the user name and the @, and put a password or token into git_token_file";
        return Err(rule.to_owned().into());
    }
    let rule =
        "must be a path, `user@host:path`, or a URL with a host that begins with https://, ssh://, http:// or git://";
    check_location(text, false).map(|()| text.to_owned()).map_err(|_| rule.into())
}

/// Only ssh may have a user name, because other user names are often tokens.
fn has_credentials(location: &str) -> bool {
    let Some((scheme, rest)) = location.split_once("://") else { return false };
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    if let Some((user, _)) = authority.rsplit_once('@') {
        return scheme != "ssh" || user.contains(':');
    }
    // The start of a password that has a slash looks like an invalid port.
    path.contains('@') && authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_err())
}

/// A repository at a forge. If that may have a host before it or a page after it, the `location` has to confirm the name.
pub fn repository(text: &str, location: &str) -> Result<String, &'static str> {
    let name = RepositoryName::new(text);
    let of_location = RepositoryName::new(location);
    let is_confirmed = name.may_mean(&of_location);
    let parts: Vec<&str> = name.as_str().split('/').collect();
    let is_plain = text.trim().trim_matches('/').eq_ignore_ascii_case(name.as_str());
    let may_have_host = parts[0].contains('.') && !text.starts_with('/');
    if parts.len() > 2 && !is_confirmed && (!is_plain || may_have_host) {
        return Err(
            "must be the path of the repository alone, such as acme/web. If a group has a dot in its name, begin with a /",
        );
    }
    let name = if is_confirmed { &of_location } else { &name }.as_str();
    let name = if text.eq_ignore_ascii_case(name) { text } else { name };
    // Azure DevOps allows spaces, which its URLs have as `%20`.
    let is_valid = name.split('/').all(|part| is_url_segment(&part.replace("%20", "-")));
    is_valid.then(|| name.to_owned()).ok_or("must be <name> or <owner>/<name>, with any subgroups between them")
}

/// A repository at GitHub. A URL is refused, as its host may not be that of the API.
pub fn github_repository(text: &str) -> Result<String, &'static str> {
    match text.split_once('/') {
        Some((owner, name)) if is_url_segment(owner) && is_url_segment(name) => Ok(text.to_owned()),
        _ => Err("must be <owner>/<name>"),
    }
}

pub(super) fn workflow(text: &str) -> Result<String, &'static str> {
    is_url_segment(text)
        .then(|| text.to_owned())
        .ok_or("must be a file name without its folder, such as trunk.yml, or an id")
}

fn is_url_segment(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    (1..=255).contains(&name.len()) && name.bytes().all(is_allowed) && !matches!(name, "." | "..")
}

pub(super) fn branch(text: &str) -> Result<String, BrokenRule> {
    if text.starts_with("refs/") || text == "HEAD" {
        return Err("must be the name of a branch without refs/heads/, such as main".into());
    }
    ref_name(text)
}

pub(super) fn full_ref(text: &str) -> Result<String, BrokenRule> {
    // Servers refuse a push to a ref directly below `refs/`.
    if !text.strip_prefix("refs/").is_some_and(|rest| rest.contains('/')) {
        return Err("must be the full name of a ref, such as refs/heads/green".into());
    }
    ref_name(text)
}

/// A short or a full name.
pub(crate) fn ref_name(text: &str) -> Result<String, BrokenRule> {
    let is_component = |part: &str| !part.is_empty() && !part.starts_with('.') && part.strip_suffix(".lock").is_none();
    let is_valid = text.len() <= REF_BYTES_MAX
        && text.split('/').all(is_component)
        && !text.contains(|letter: char| letter.is_control() || " ~^:?*[\\".contains(letter))
        && !text.contains("..")
        && !text.contains("@{")
        && !text.starts_with('-')
        && !text.ends_with('.')
        && text != "@";
    let rule = || {
        format!("must be a valid ref name (see `git help check-ref-format`) of at most {REF_BYTES_MAX} bytes").into()
    };
    is_valid.then(|| text.to_owned()).ok_or_else(rule)
}
