//! What stands around the words of a title: a tag such as `[1.2]` before them, and groups such as `(#7)` after them.

use std::iter::successors;

use super::clue::{Key, Target};
use super::forms::{Form, forms};
use super::references::{digits, number, strip};

/// The most groups, such as `(#7)`, that are read at the end of a title.
const GROUPS_MAX: usize = 16;

/// The title without `[1.2] ` before it and `(#7)` after it.
pub(super) fn plain_title(title: &str) -> &str {
    without_tag(without_groups(title))
}

pub(super) fn speaks_of_backport(title: &str) -> bool {
    let title = title.to_ascii_lowercase();
    forms().any(|form| matches!(form, Form::BackportWord(word) if title.contains(word)))
}

/// The key that a commit shares with its copies: a cherry-pick keeps the author, the author date and the title.
pub(super) fn authorship_key(authorship: &str, title: &str) -> Key {
    Key::of([authorship, plain_title(title)])
}

pub(super) fn without_tag(title: &str) -> &str {
    title.strip_prefix('[').and_then(|rest| rest.split_once("] ")).map_or(title, |(_, rest)| rest.trim_start())
}

pub(super) fn without_groups(title: &str) -> &str {
    groups(title).last().map_or(title, |(rest, _)| rest)
}

/// The groups in parentheses at the end of a title, last first: the text before each group, and its number.
///
/// `Log in (#7) (#9)` gives `Log in (#7)` with #9, and then `Log in` with #7. The group `(cherry-pick #7 for 1.2)` has no number.
pub(super) fn groups(title: &str) -> impl Iterator<Item = (&str, Option<Target>)> {
    successors(split_group(title), |(rest, _)| split_group(rest)).take(GROUPS_MAX)
}

fn split_group(title: &str) -> Option<(&str, Option<Target>)> {
    let (rest, inside) = title.strip_suffix(')')?.rsplit_once('(')?;
    let number = forms().find_map(|form| match form {
        Form::Group(start, sign) => match digits(strip(inside, start)?)? {
            (value, "") => Some(Some(number(value, sign))),
            _ => None,
        },
        Form::BackportWord(word) => strip(inside, word).map(|_| None),
        _ => None,
    })?;
    Some((rest.trim_end(), number))
}
