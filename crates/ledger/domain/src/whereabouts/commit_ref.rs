//! Commits as subjects of packages and deploy jobs name them: `acme/web@4f1c2e9`.

use std::fmt;
use std::sync::Arc;

use plimsoll_domain::repository_name::RepositoryName;

use crate::validation::CommitId;

/// What precedes the digits in the URL of a commit's page.
const IN_URL: [&str; 2] = ["/commit/", "/commits/"];

/// The digits after these are those of an image or a package.
const DIGEST_PREFIXES: [&str; 2] = ["sha256:", "blake3:"];

/// The first digits of a commit's id, or all of them, and perhaps its repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitRef {
    /// The repository, if the text has `owner/name@` before the digits. A single word there may be the name of anything.
    pub repository: Option<RepositoryName>,
    /// Such a single word.
    word: Option<RepositoryName>,
    /// 7 to 64 lower-case hex digits.
    digits: Arc<str>,
}

impl CommitRef {
    /// Reads the commit that a text ends in. Its digits are the whole text, or follow a character that is no letter or digit.
    pub fn at_end_of(text: &str) -> Option<Self> {
        let text = up_to_commit(text);
        let before = text.trim_end_matches(char::is_alphanumeric);
        let digits = &text[before.len()..];
        if !(7..=64).contains(&digits.len()) || !digits.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return None;
        }
        if ends_in_uuid(text) || DIGEST_PREFIXES.iter().any(|prefix| before.ends_with(prefix)) {
            return None;
        }
        let mut word = before.strip_suffix('@').map(RepositoryName::new).filter(|name| !name.as_str().is_empty());
        let repository = word.take_if(|name| name.as_str().contains('/'));
        Some(Self { repository, word, digits: digits.to_ascii_lowercase().into() })
    }

    /// Reads a text that names nothing but a commit: its digits alone, after `@`, or at the end of a URL.
    pub fn parse(text: &str) -> Option<Self> {
        let commit = Self::at_end_of(text)?;
        let text = up_to_commit(text);
        let before = &text[..text.len() - commit.digits.len()];
        // Other URLs end in the number of a pull request or a run.
        let is_number = commit.digits.len() < 20 && commit.digits.bytes().all(|byte| byte.is_ascii_digit());
        let is_in_url = IN_URL.iter().any(|part| before.ends_with(part))
            || (before.ends_with('/') && before.contains("://") && !is_number);
        (before.is_empty() || before.ends_with('@') || is_in_url).then_some(commit)
    }

    pub fn new(repository: Option<RepositoryName>, commit: &CommitId) -> Self {
        Self { repository, word: None, digits: commit.as_str().into() }
    }

    /// The same with the whole id.
    #[must_use]
    pub fn completed(&self, commit: &CommitId) -> Self {
        Self { digits: commit.as_str().into(), ..self.clone() }
    }

    /// What stands before the `@`, also if it is a single word.
    pub fn named(&self) -> Option<&RepositoryName> {
        self.repository.as_ref().or(self.word.as_ref())
    }

    /// The digits, in lower case.
    pub fn digits(&self) -> &str {
        &self.digits
    }

    /// The first seven digits, for messages.
    pub fn short(&self) -> &str {
        &self.digits[..7]
    }

    /// Whether it can be a commit of this repository: the two do not name different ones.
    pub fn may_be_in(&self, repository: Option<&RepositoryName>) -> bool {
        self.repository.as_ref().zip(repository).is_none_or(|(own, other)| own.may_mean(other) || other.may_mean(own))
    }

    pub fn is_same(&self, other: &Self) -> bool {
        (self.digits.starts_with(&*other.digits) || other.digits.starts_with(&*self.digits))
            && self.may_be_in(other.repository.as_ref())
    }
}

/// Drops white space, and what a browser has after the digits in the URL of a commit: `?diff=split`, `#r12345678`, `.patch`.
fn up_to_commit(text: &str) -> &str {
    let text = text.trim();
    let end_after = |part: &&str| {
        let start = text.split(['?', '#']).next()?.rfind(part)? + part.len();
        let digits = text[start..].bytes().take_while(u8::is_ascii_hexdigit).count();
        (digits >= 7 && text[start + digits..].starts_with(['/', '?', '#', '.'])).then_some(start + digits)
    };
    IN_URL.iter().find_map(end_after).map_or(text, |end| &text[..end])
}

/// Its last group has 12 hex digits. The logs of builds have such subjects.
fn ends_in_uuid(text: &str) -> bool {
    let hex_digits = |group: &str| group.bytes().rev().take_while(u8::is_ascii_hexdigit).count();
    text.rsplit('-').take(5).map(hex_digits).eq([12, 4, 4, 4, 8])
}

impl fmt::Display for CommitRef {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.repository {
            Some(repository) => write!(formatter, "{repository}@{}", self.digits),
            None => formatter.write_str(&self.digits),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_ends_in_a_commit_or_does_not() {
        let read = |text: &str| CommitRef::at_end_of(text).map(|commit| commit.to_string());
        for (text, commit) in [
            ("Acme/Web@4F1C2E9", "acme/web@4f1c2e9"),
            ("https://github.com/acme/web.git@4f1c2e9", "acme/web@4f1c2e9"),
            ("site@4f1c2e9", "4f1c2e9"),
            ("commit-4f1c2e9a", "4f1c2e9a"),
            ("4f1c2e9", "4f1c2e9"),
            (" github.com/acme/web@4f1c2e9\r\n", "acme/web@4f1c2e9"),
        ] {
            assert_eq!(read(text).as_deref(), Some(commit), "{text}");
        }
        for text in ["acme/web@4f1c2e", "acme/web@main", "v4f1c2e9", "4f1c2e9-dirty", "ä4f1c2e9", &"a".repeat(65)] {
            assert_eq!(read(text), None, "{text}");
        }
        assert_eq!(read("run/0198c0de-7b2a-7c11-9e53-4f1c2e9a0b7c"), None);
        assert_eq!(read(&format!("acme/web@sha256:{}", "a".repeat(64))), None);
    }

    #[test]
    fn an_id_that_ends_in_digits_is_no_commit() {
        for text in ["4f1c2e9", "acme/web@4f1c2e9", "https://github.com/acme/web/commit/4f1c2e9"] {
            assert_eq!(CommitRef::parse(text).unwrap().digits(), "4f1c2e9", "{text}");
        }
        for text in ["spec-1234567", "specs/1234567", "blake3:4f1c2e9"] {
            assert_eq!(CommitRef::parse(text), None, "{text}");
        }
    }

    #[test]
    fn the_url_of_a_commit_is_read_as_a_browser_has_it() {
        for url in
            ["https://forge.example/acme/web/commit", "forge.example/acme/web/-/commit", "forge.example/web/commits"]
        {
            for after in
                ["", "/", "?diff=split", "#diff-abcdef012", "#r12345678", ".patch", "/checks", "?at=/commit/1234567"]
            {
                let text = format!("{url}/4f1c2e9{after}");
                assert_eq!(CommitRef::parse(&text).expect(&text).digits(), "4f1c2e9");
            }
        }
        assert_eq!(CommitRef::parse("https://forge.example/acme/web/actions/runs/12345678"), None);
    }

    #[test]
    fn the_same_digits_in_another_repository_are_another_commit() {
        let same = |one, other| CommitRef::parse(one).unwrap().is_same(&CommitRef::parse(other).unwrap());
        assert!(same("acme/web@4f1c2e9", "4f1c2e9ab") && same("acme/web@4f1c2e9ab", "acme/web@4f1c2e9"));
        assert!(
            same("git.example/acme/web@4f1c2e9", "acme/web@4f1c2e9") && !same("a/acme/web@4f1c2e9", "acme/web@4f1c2e9")
        );
        assert!(!same("acme/web@4f1c2e9", "acme/api@4f1c2e9") && !same("4f1c2e9a", "4f1c2e9b"));
    }
}
