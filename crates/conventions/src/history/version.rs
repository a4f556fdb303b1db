//! The versions in the names of tags, and their order.

/// A suffix that begins with one of these words marks no pre-release, as in `4.1.9.Final`.
const FINAL_WORDS: [&str; 8] = ["final", "release", "ga", "post", "patch", "lts", "ee", "ce"];

/// As the last word before the numbers, these mark a pre-release: `rc-8_22_0-1`, `shop-beta-1.2`.
const PRE_RELEASE_WORDS: [&str; 7] = ["alpha", "beta", "rc", "pre", "preview", "nightly", "snapshot"];

/// Versions of one prefix are ordered from old to new.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Version {
    /// What stands before the numbers, without a `v`: `tokio-util-`.
    pub(super) prefix: String,
    /// The numbers without zeros at the end, so that `1.2` equals `1.2.0`.
    numbers: Vec<u64>,
    pub(super) is_final: bool,
    /// Its words and numbers, so that `rc10` follows `rc9`.
    suffix: Vec<(String, u64)>,
    /// How many numbers it is written with.
    pub(super) precision: usize,
}

/// Whether a name has two numbers or more in a row, as `v1.2` and `REL_16_1` do.
pub fn has_version(name: &str) -> bool {
    start_of_version(name).is_some()
}

/// Whether a branch is named like those that teams release from: `1.2.x`, `release-2`, `develop`.
pub fn is_release_branch(name: &str) -> bool {
    has_version(name) || ["release", "stable", "maint", "develop", "lts"].iter().any(|word| name.contains(word))
}

impl Version {
    /// A name without a version is ordered by the numbers that it has, as `deploy-2026-01-31`.
    pub(super) fn of(name: &str) -> Self {
        let name = name.split('+').next().unwrap_or(name);
        let dotted = start_of_version(name);
        let (prefix, mut rest) = name.split_at(dotted.or_else(|| name.find(is_digit)).unwrap_or(name.len()));
        let separators: &[char] = if dotted.is_some() { &['.', '_'] } else { &['.', '_', '-'] };
        let mut numbers = Vec::new();
        while rest.starts_with(is_digit) {
            let after = rest.trim_start_matches(is_digit);
            numbers.push(rest[..rest.len() - after.len()].parse().unwrap_or(u64::MAX));
            rest = after.strip_prefix(separators).unwrap_or(after);
            if rest.len() == after.len() {
                break;
            }
        }
        let precision = numbers.len();
        while numbers.pop_if(|last| *last == 0).is_some() {}
        let suffix = words_and_numbers(rest);
        let is_final = suffix.first().is_none_or(|(word, _)| word.is_empty() || FINAL_WORDS.contains(&word.as_str()));
        let bare = prefix.strip_suffix("v.").or_else(|| prefix.strip_suffix(['v', 'V']));
        let prefix = bare.filter(|bare| !bare.ends_with(char::is_alphabetic)).unwrap_or(prefix);
        let last_word = prefix.trim_end_matches(['-', '_']).rsplit(['-', '_', '/']).next().unwrap_or_default();
        let is_final = is_final && !PRE_RELEASE_WORDS.iter().any(|word| word.eq_ignore_ascii_case(last_word));
        Self { prefix: prefix.to_owned(), numbers, is_final, suffix, precision }
    }

    /// Its release line: prefix, major and minor.
    pub(super) fn line(&self) -> (&str, [u64; 2]) {
        (&self.prefix, [0, 1].map(|place| self.numbers.get(place).copied().unwrap_or(0)))
    }
}

const fn is_digit(letter: char) -> bool {
    letter.is_ascii_digit()
}

/// Looks after the last `/` or `@` only: `client/v2.1/v2.305.0`.
fn start_of_version(name: &str) -> Option<usize> {
    let from = name.rfind(['/', '@']).map_or(0, |place| place + 1);
    let is_separated = |separator: u8| {
        let is_it = |three: &[u8]| three[0].is_ascii_digit() && three[1] == separator && three[2].is_ascii_digit();
        name.as_bytes()[from..].windows(3).position(is_it)
    };
    let last_digit = from + is_separated(b'.').or_else(|| is_separated(b'_'))?;
    Some(name[..last_digit].trim_end_matches(is_digit).len())
}

fn words_and_numbers(suffix: &str) -> Vec<(String, u64)> {
    let parts = suffix.split(['.', '-', '_']).filter(|part| !part.is_empty());
    let split = |part: &str| {
        let word = part.trim_end_matches(is_digit);
        (word.to_ascii_lowercase(), part[word.len()..].parse().unwrap_or(0))
    };
    parts.map(split).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_ordered_as_people_order_them() {
        for names in [
            &["v0.9.0", "0.10.0", "v1.0.0-alpha", "v1.0-rc9", "v1.0-rc10", "v1.0.0+build.5", "v.1.1.0"][..],
            &["go1.21rc1", "go1.21.0", "go1.21.10"],
            &["REL_9_6_1", "REL_16_0", "REL_16_1"],
            &["21.04.1", "21.10.0", "2026.0123.0"],
            &["deploy-2026-01-31", "deploy-2026-02-01"],
        ] {
            assert!(names.iter().map(|name| Version::of(name)).is_sorted_by(|old, new| old < new), "{names:?}");
        }
    }

    #[test]
    fn each_package_has_its_own_line() {
        for (name, prefix) in [
            ("@one/base@1.2.3", "@one/base@"),
            ("s3-client-v1.2.0", "s3-client-"),
            ("client/v3/v1.2.9", "client/v3/"),
            ("dev1.2", "dev"),
        ] {
            assert_eq!(Version::of(name).line(), (prefix, [1, 2]), "{name}");
        }
    }

    #[test]
    fn only_some_suffixes_mark_a_pre_release() {
        let is_final = |name| Version::of(name).is_final;
        assert_eq!(["v1.0.0+abc", "4.1.9.Final", "1.2.3-1", "1.2.post1"].map(is_final), [true; 4]);
        assert_eq!(["v1.0.0-rc.1", "0.0.2a", "v0.15.2-pre.2", "v2.0.0-rc0002"].map(is_final), [false; 4]);
        assert_eq!(
            ["rc-8_22_0-1", "shop-beta-v1.2", "rc-table@1.2.0", "beta/v1.2"].map(is_final),
            [false, false, true, true]
        );
        assert_eq!(["v1", "latest", "build-7"].map(has_version), [false; 3]);
    }
}
