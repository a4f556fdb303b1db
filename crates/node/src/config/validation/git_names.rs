//! The rules for the locations of repositories and the names of refs. Both become arguments of git.

/// Git stores a ref as a file, and file names have this limit.
const REF_BYTES_MAX: usize = 255;

/// `PATH_MAX` of Linux.
const LOCATION_BYTES_MAX: usize = 4_096;

/// A URL, `user@host:path`, or a path.
pub(super) fn location(text: &str) -> Result<String, String> {
    if !(1..=LOCATION_BYTES_MAX).contains(&text.len()) || text.contains(char::is_control) {
        return Err(format!("must be a URL or a path of 1 to {LOCATION_BYTES_MAX} bytes without control characters"));
    }
    if text.starts_with('-') {
        return Err("must not begin with -".to_owned());
    }
    if has_password(text) {
        return Err("must not contain a password: put it into a file, and set git_token_file".to_owned());
    }
    Ok(text.to_owned())
}

/// The search does not end at the first slash, because a pasted password may have one.
fn has_password(location: &str) -> bool {
    let user = location.split_once("://").and_then(|(_, rest)| rest.rsplit_once('@'));
    user.is_some_and(|(user, _)| user.split('/').next().is_some_and(|user| user.contains(':')))
}

/// A repository at a forge.
pub(super) fn repository(text: &str) -> Result<String, &'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_name =
        |name: &str| (1..=100).contains(&name.len()) && name.bytes().all(is_allowed) && !matches!(name, "." | "..");
    match text.split_once('/') {
        Some((owner, name)) if is_name(owner) && is_name(name) => Ok(text.to_owned()),
        _ => Err("must be <owner>/<name>"),
    }
}

pub(super) fn branch(text: &str) -> Result<String, String> {
    if text.starts_with("refs/") || text == "HEAD" {
        return Err("must be the name of a branch without refs/heads/, such as main".to_owned());
    }
    ref_name(text)
}

pub(super) fn full_ref(text: &str) -> Result<String, String> {
    // Servers refuse a push to a ref directly below `refs/`.
    if !text.strip_prefix("refs/").is_some_and(|rest| rest.contains('/')) {
        return Err("must be the full name of a ref, such as refs/heads/green".to_owned());
    }
    ref_name(text)
}

/// A short or a full name.
pub(super) fn ref_name(text: &str) -> Result<String, String> {
    let is_component = |part: &str| !part.is_empty() && !part.starts_with('.') && part.strip_suffix(".lock").is_none();
    let is_valid = text.len() <= REF_BYTES_MAX
        && text.split('/').all(is_component)
        && !text.contains(|letter: char| letter.is_control() || " ~^:?*[\\".contains(letter))
        && !text.contains("..")
        && !text.contains("@{")
        && !text.starts_with('-')
        && !text.ends_with('.')
        && text != "@";
    let rule =
        || format!("must be a valid ref name (see `git help check-ref-format`) of at most {REF_BYTES_MAX} bytes");
    is_valid.then(|| text.to_owned()).ok_or_else(rule)
}
