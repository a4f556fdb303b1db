//! Recognises a name that is probably a typing error for another.

/// Almost all shorter names are one edit apart.
const LETTERS_MIN: usize = 3;

/// Whether two different names are the same but for their punctuation, or for one missing, added, wrong or swapped character.
/// Names in a series, such as `team1` and `team2` or `team-a` and `team-b`, differ on purpose.
pub fn is_typo_of(written: &str, known: &str) -> bool {
    if stem_of_lettered(written).is_some_and(|stem| stem_of_lettered(known) == Some(stem)) {
        return false;
    }
    let only =
        |is_kept: fn(&char) -> bool| [written, known].map(|name| String::from_iter(name.chars().filter(is_kept)));
    let [written_letters, known_letters] = only(|character| character.is_alphabetic());
    let [written_digits, known_digits] = only(char::is_ascii_digit);
    if written_letters == known_letters && !written_digits.is_empty() && !known_digits.is_empty() {
        return written != known && written_digits == known_digits;
    }
    let [written_plain, known_plain] = only(|character| character.is_alphanumeric());
    written != known && known_letters.len() >= LETTERS_MIN && strsim::osa_distance(&written_plain, &known_plain) <= 1
}

/// `team-` for `team-a`.
fn stem_of_lettered(name: &str) -> Option<&str> {
    name.strip_suffix(char::is_alphabetic).filter(|stem| stem.ends_with(['-', '_', '.']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_edit_is_a_typo_and_another_number_is_not() {
        for written in ["intech", "initechh", "initceh", "inotech", "ini-tech", "initech2", "1nitech"] {
            assert!(is_typo_of(written, "initech"), "{written}");
        }
        assert!(is_typo_of("team_1", "team-1"));
        let others = [
            ("acme", "acme"),
            ("acme-eu", "acme-us"),
            ("acme-eu", "acme"),
            ("team2", "team1"),
            ("team-b", "team-a"),
            ("b", "a"),
        ];
        for (written, known) in others {
            assert!(!is_typo_of(written, known), "{written}");
        }
    }
}
