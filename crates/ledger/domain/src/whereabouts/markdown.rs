//! Foreign text in the Markdown that we write.

/// One line that shows as it is, and mentions and links nothing. It is not for a cell of a table.
///
/// A backslash does not stop a forge from notifying `@name`, or from linking `#7`. Only a code span does, so all but plain words get one.
pub fn markdown_text(text: &str) -> String {
    let words: Vec<&str> = text
        .split(|letter: char| letter.is_whitespace() || letter.is_control() || changes_direction(letter))
        .filter(|word| !word.is_empty())
        .collect();
    let line = words.join(" ");
    if line.is_empty() || (line.starts_with(char::is_alphabetic) && words.iter().all(|word| is_plain(word))) {
        return line;
    }
    let longest_run = line.split(|letter| letter != '`').map(str::len).max().unwrap_or_default();
    let fence = "`".repeat(longest_run + 1);
    let padding = if longest_run > 0 { " " } else { "" };
    format!("{fence}{padding}{line}{padding}{fence}")
}

/// Such a character would also reverse our own text after it.
const fn changes_direction(letter: char) -> bool {
    matches!(letter, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Letters with digits could be a commit, or an issue as in `GH-7`.
fn is_plain(word: &str) -> bool {
    let word = word.trim_end_matches(['.', ':', ',']);
    let is_version = word
        .trim_start_matches('v')
        .split('.')
        .all(|part| part.len() < 7 && part.bytes().all(|byte| byte.is_ascii_digit()));
    is_version || word.chars().all(|letter| letter.is_alphabetic() || "-/'\"()?;".contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_words_stay_and_anything_else_becomes_one_code_span() {
        for plain in ["fix(cart): keep it for 7 days, as in v1.4.", "eu-production", ""] {
            assert_eq!(markdown_text(plain), plain);
        }
        for other in [
            "Thanks @all",
            "See #7",
            "See GH-7",
            "<img src=x>",
            "A **bold** [link](x)",
            "See www.example.com",
            "/close",
            "A :tada:",
        ] {
            assert_eq!(markdown_text(other), format!("`{other}`"));
        }
        assert_eq!(markdown_text("Turn\u{202e}around"), "Turn around");
        assert_eq!(markdown_text("`` @all\n# x `"), "``` `` @all # x ` ```");
    }
}
