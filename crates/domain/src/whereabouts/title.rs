//! Reads the titles that forges and git give to merges and reverts.

use std::iter::successors;

use super::pull_request_name::number;
use crate::ledger::validation::CommitId;

/// How the titles of merge commits begin at GitHub, Bitbucket Data Center, Azure DevOps, and with bors.
const MERGE_PREFIXES: [&str; 4] = ["Merge pull request #", "Pull request #", "Merged PR ", "Auto merge of #"];

/// The number of a pull request in a title.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mention {
    pub number: u64,
    /// Whether it is written `!7`, as at GitLab.
    pub is_merge_request: bool,
}

/// The pull requests that a commit says it merges, its own first. The backport `Log in (#7) (#9)` has 9 and 7. Other numbers, as in
/// `Fix #7` or `Revert "Log in (#7)"`, do not count.
pub fn mentions(title: &str) -> impl Iterator<Item = Mention> {
    let of_merge = merge_number(title).map(|number| Mention { number, is_merge_request: false });
    let at_the_end = successors(split_mention(title), |(rest, _)| split_mention(rest));
    of_merge.into_iter().chain(at_the_end.map(|(_, mention)| mention))
}

/// Whether a title says that its commit reverts another one.
pub(super) fn reverts(title: &str, target: &str, target_id: &CommitId) -> bool {
    let own_number = || mentions(target).next().map(|own| own.number);
    if let Some(quoted) = quoted_after("Revert ", title) {
        is_title_of(quoted, target)
    } else if let Some(reapplied) = quoted_after("Reapply ", title) {
        quoted_after("Revert ", target)
            .is_some_and(|reverted| is_title_of(reverted, reapplied) || is_title_of(reapplied, reverted))
    } else if let Some(rest) = title.strip_prefix("revert: ") {
        // Conventional Commits have no quotes. The last number may be that of the revert, which is newer than its target.
        let without_own = || split_mention(rest).filter(|(_, last)| Some(last.number) > own_number());
        is_title_of(rest, target) || without_own().is_some_and(|(rest, _)| is_title_of(rest, target))
    } else if let Some(digits) = reverted_digits(title) {
        target_id.as_str().starts_with(digits)
    } else {
        reverted_number(title).is_some_and(|number| own_number() == Some(number))
    }
}

/// A forge may quote the title of a pull request, which lacks the number that its commit got.
fn is_title_of(quoted: &str, title: &str) -> bool {
    shortened(title).any(|title| title == quoted)
}

/// GitLab's button names the branch of a revert after the commit: `Merge branch 'revert-4f1c2e9a' into 'main'`.
fn reverted_digits(title: &str) -> Option<&str> {
    title.strip_prefix("Merge branch 'revert-")?.split(['\'', '-']).next().filter(|digits| digits.len() >= 7)
}

/// GitHub's button names the branch of a revert after the pull request: `Merge pull request #9 from acme/revert-7-login`.
fn reverted_number(title: &str) -> Option<u64> {
    let (_, branch) = title.strip_prefix(MERGE_PREFIXES[0])?.split_once('/')?;
    number(branch.strip_prefix("revert-")?.split_once('-')?.0)
}

fn quoted_after<'a>(word: &str, title: &'a str) -> Option<&'a str> {
    shortened(title.strip_prefix(word)?).last()?.strip_prefix('"')?.strip_suffix('"')
}

/// The title, and what is left of it after each number at its end is removed.
fn shortened(title: &str) -> impl Iterator<Item = &str> {
    successors(Some(title), |rest| Some(split_mention(rest)?.0))
}

/// Splits off `(#7)`, `(!7)` or Bitbucket's `(pull request #7)` at the end.
fn split_mention(title: &str) -> Option<(&str, Mention)> {
    let (rest, inside) = title.strip_suffix(')')?.rsplit_once('(')?;
    let inside = inside.strip_prefix("pull request ").unwrap_or(inside);
    let number = number(inside.strip_prefix(['#', '!'])?)?;
    Some((rest.trim_end(), Mention { number, is_merge_request: inside.starts_with('!') }))
}

fn merge_number(title: &str) -> Option<u64> {
    // Gitea and Forgejo: `Merge pull request 'Log in' (#7) from login into main`.
    let after_quote = || Some(title.strip_prefix("Merge pull request '")?.rsplit_once("' (#")?.1);
    let rest = MERGE_PREFIXES.iter().find_map(|prefix| title.strip_prefix(prefix)).or_else(after_quote)?;
    number(rest.split([' ', ':', ')']).next()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pull_request_numbers_are_read_only_from_the_title_formats_of_forges() {
        for (title, numbers) in [
            ("Log in (#7)", &[7][..]),
            ("Log in (!7)", &[7]),
            ("[1.2] Log in (#7) (#9)", &[9, 7]),
            ("Merge pull request #7 from acme/login", &[7]),
            ("Merge pull request 'Log in (#3)' (#7) from login into main", &[7]),
            ("Merged in login (pull request #7)", &[7]),
            ("Pull request #7: Log in", &[7]),
            ("Merged PR 7: Log in", &[7]),
            ("Revert \"Log in (#7)\" (#9)", &[9]),
            ("Revert \"Merge pull request #7 from acme/login\"", &[]),
            ("Fix #7", &[]),
            ("Follow (#7) up", &[]),
            ("Log in (#7a)", &[]),
        ] {
            assert_eq!(mentions(title).map(|mention| mention.number).collect::<Vec<_>>(), numbers, "{title}");
        }
    }

    #[test]
    fn a_revert_names_one_commit() {
        let [id, other_id] = ["4f", "9a"].map(|digits| CommitId::parse(&digits.repeat(20)).unwrap());
        for (title, target, other) in [
            ("Revert \"Log in (#7)\"", "Log in (#7)", "Log in (#8)"),
            ("Revert \"Log in\" (#9)", "Log in (#7)", "Log in twice (#8)"),
            ("Revert \"Log in (#7)\" (#12)", "Log in (#7) (#9)", "Log in (#8) (#10)"),
            ("Merge branch 'revert-4f4f4f4f' into 'main'", "Log in", "Log in"),
            ("revert: chore: update (#7) (#9)", "chore: update (#7)", "chore: update (#8)"),
            ("revert: chore: update (#7)", "chore: update (#7)", "chore: update (#8)"),
            ("revert: feat: log in (#9)", "feat: log in (#7)", "feat: log out (#8)"),
            ("Revert \"Revert \"Log in\"\" (#11)", "Revert \"Log in\" (#9)", "Log in (#7)"),
            ("Reapply \"Log in (#7)\" (#9)", "Revert \"Log in\" (#9)", "Log in (#7)"),
            ("Merge pull request #9 from acme/revert-7-login", "Merge pull request #7 from acme/login", "Log in (#77)"),
        ] {
            assert!(reverts(title, target, &id), "{title}");
            assert!(!reverts(title, other, &other_id), "{title}");
        }
        assert!(!reverts("Reverts are shown (#9)", "Log in (#7)", &id));
    }
}
