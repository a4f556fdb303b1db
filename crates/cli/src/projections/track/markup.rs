//! Drops the markup around words: quotes, emphasis, link targets, HTML tags and comments.

/// Tags that people put around a status. Other text in angle brackets is a placeholder, and stays.
const TAGS: [&str; 16] =
    ["a", "b", "br", "code", "em", "font", "i", "img", "kbd", "mark", "p", "span", "strong", "sub", "sup", "u"];

/// Opening and closing.
const QUOTES: [(char, char); 5] = [('"', '"'), ('\'', '\''), ('“', '”'), ('‘', '’'), ('„', '“')];

/// The words of a line of Markdown or reStructuredText, with single spaces between them.
pub(super) fn words(line: &str) -> String {
    let mut text = String::with_capacity(line.len());
    let mut rest = line;
    while let Some(character) = rest.chars().next() {
        if let Some(after) = dropped(rest) {
            if rest.starts_with("<br") {
                text.push(' ');
            }
            rest = after;
            continue;
        }
        rest = &rest[character.len_utf8()..];
        match character {
            '*' | '`' | '[' | ']' | '\\' | '\u{feff}' | '\u{200b}' => {}
            '!' if rest.starts_with('[') => {}
            // Within a word it is no emphasis: `in_review`.
            '_' if !(text.ends_with(char::is_alphanumeric) && rest.starts_with(char::is_alphanumeric)) => {}
            _ if character.is_control() => text.push(' '),
            _ => text.push(character),
        }
    }
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    quoted(&text).filter(|(_, after)| after.is_empty()).map_or(text.as_str(), |(inside, _)| inside.trim()).to_owned()
}

/// If `text` begins with something that is dropped as a whole, what follows that.
fn dropped(text: &str) -> Option<&str> {
    let after = |start: &str, end: &str| Some(text.strip_prefix(start)?.split_once(end)?.1);
    match text.as_bytes().first()? {
        b']' => text.strip_prefix("](").map(after_target).or_else(|| after("][", "]")),
        // A status that is struck out was replaced by the one beside it.
        b'~' => after("~~", "~~"),
        b'<' if text.starts_with("<!--") => after("<!--", "-->").or(Some("")),
        b'<' => {
            let (inside, rest) = text[1..].split_once('>')?;
            let name = inside.trim_start_matches('/').split([' ', '/']).next()?;
            let is_target = inside.contains("://") || rest.starts_with('`');
            (is_target || TAGS.iter().any(|tag| tag.eq_ignore_ascii_case(name))).then_some(rest)
        }
        _ => None,
    }
}

/// What follows the parenthesis that closes the target of a link.
fn after_target(text: &str) -> &str {
    let mut depth = 1_usize;
    let rest = text.split_once(|character| {
        depth = depth + usize::from(character == '(') - usize::from(character == ')');
        depth == 0
    });
    rest.map_or("", |(_, rest)| rest)
}

/// If `text` begins with a quotation: what is inside, and what follows.
pub(super) fn quoted(text: &str) -> Option<(&str, &str)> {
    let (open, close) = QUOTES.into_iter().find(|(open, _)| text.starts_with(*open))?;
    let text = &text[open.len_utf8()..];
    // Escaped quotes and apostrophes close nothing.
    let closes = |(at, mark): &(usize, &str)| {
        let after = &text[at + mark.len()..];
        !text[..*at].ends_with('\\') && !after.starts_with(|next: char| next.is_alphanumeric() || next == close)
    };
    let (at, mark) = text.match_indices(close).find(closes)?;
    Some((&text[..at], &text[at + mark.len()..]))
}

/// A line without the marks of quotations and lists that it begins with.
pub(super) fn without_bullets(line: &str) -> &str {
    let mut line = line.trim();
    while let Some(rest) = line.strip_prefix('>').or_else(|| after_bullet(line)) {
        line = rest.trim_start();
    }
    line
}

fn after_bullet(line: &str) -> Option<&str> {
    let after_number = line.trim_start_matches(|character: char| character.is_ascii_digit());
    let rest = if after_number.len() < line.len() {
        after_number.strip_prefix(['.', ')'])
    } else {
        line.strip_prefix(['-', '*', '+', '•'])
    };
    rest.filter(|rest| rest.starts_with([' ', '\t']))
}
