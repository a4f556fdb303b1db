//! What the tag of an image, or the version that a service shows, can stand for in git.

/// Git abbreviates a commit to at least 7 digits, and one of SHA-256 has 64.
const COMMIT_DIGITS: std::ops::RangeInclusive<usize> = 7..=64;

/// The parts of a version that look like a commit, in lower case: as in `main-4f1c2e9`, `sha-4f1c2e9` or `v1.4.2-3-g4f1c2e9`.
pub fn commit_digits_in(version: &str) -> impl Iterator<Item = String> {
    let parts = version.split(|letter: char| !letter.is_ascii_alphanumeric());
    let parts = parts.map(|part| ["git", "g"].iter().find_map(|prefix| part.strip_prefix(prefix)).unwrap_or(part));
    parts
        .filter(|part| COMMIT_DIGITS.contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_hexdigit()))
        .map(str::to_ascii_lowercase)
}

/// The tags that a version can be. Builds often drop the `v` of `v1.4.2`.
pub fn tags_for(version: &str) -> impl Iterator<Item = String> {
    let is_bare = version.starts_with(|first: char| first.is_ascii_digit()) && version.contains('.');
    [version.to_owned()].into_iter().chain(is_bare.then(|| format!("v{version}")))
}

/// A container image, such as `registry.example:5000/acme/web:v1.4.2@sha256:…`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImageRef<'a> {
    /// With its registry.
    pub name: &'a str,
    pub tag: Option<&'a str>,
}

impl<'a> ImageRef<'a> {
    pub fn parse(text: &'a str) -> Option<Self> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
        let named = text.split_once("@sha").map_or(text, |(named, _digest)| named);
        let (name, tag) = match named.rsplit_once(':') {
            Some((name, tag)) if !tag.contains('/') => (name, Some(tag)),
            _ => (named, None),
        };
        let is_valid = named.bytes().all(is_allowed) && !named.contains("//") && tag != Some("");
        (is_valid && !matches!(name, "" | "sha256")).then_some(Self { name, tag })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_found_in_the_tags_that_build_tools_write() {
        for version in ["4f1c2e9", "sha-4F1C2E9", "main_4f1c2e9-amd64", "v1.4.2-3-g4f1c2e9", "1.4.2+git4f1c2e9"] {
            assert_eq!(commit_digits_in(version).collect::<Vec<_>>(), ["4f1c2e9"], "{version}");
        }
        assert_eq!(commit_digits_in("release-4f1c2e").count(), 0);
    }

    #[test]
    fn neither_the_port_of_a_registry_nor_a_digest_is_taken_for_the_tag() {
        let tag = |text| ImageRef::parse(text).map(|image| image.tag);
        assert_eq!(tag("registry.example:5000/acme/web:v1@sha256:4f1c2e9"), Some(Some("v1")));
        assert_eq!([tag("registry.example:5000/web"), tag("web@sha256:4f1c2e9")], [Some(None); 2]);
        assert_eq!(
            ["web:", "sha256:4f1c2e9", "https://git.example/web", "git@git.example:web", ""].map(tag),
            [None; 5]
        );
    }
}
