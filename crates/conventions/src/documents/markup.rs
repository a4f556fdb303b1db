//! Drops the markup around words: quotes, emphasis, link targets, images, HTML tags and comments, and text that is struck out.

/// Tags that people put around a status. Other text in angle brackets is a placeholder, and stays.
const TAGS: [&str; 19] = [
    "a", "b", "br", "code", "div", "em", "font", "i", "img", "ins", "kbd", "mark", "p", "span", "strong", "sub", "sup",
    "tt", "u",
];

/// The beginnings and ends of what does not count: comments, and a status that was replaced by the one beside it.
const DROPPED: [(&str, &str); 10] = [
    ("<!--", "-->"),
    ("{/*", "*/}"),
    ("~~", "~~"),
    ("<del>", "</del>"),
    ("<s>", "</s>"),
    ("<strike>", "</strike>"),
    ("[.line-through]#", "#"),
    ("[line-through]#", "#"),
    (":strike:`", "`"),
    (":del:`", "`"),
];

const ENTITIES: [(&str, char); 6] =
    [("&#39;", '\''), ("&amp;", '&'), ("&lt;", '<'), ("&gt;", '>'), ("&quot;", '"'), ("&nbsp;", ' ')];

/// Opening and closing.
const QUOTES: [(char, char); 5] = [('"', '"'), ('\'', '\''), ('“', '”'), ('‘', '’'), ('„', '“')];

/// No status or title is longer. It bounds the search for the end of markup.
pub(super) const LINE_BYTES_MAX: usize = 2_048;

/// The words of a line of Markdown, reStructuredText or AsciiDoc, with single spaces between them.
pub(super) fn words(line: &str) -> String {
    let mut text = String::with_capacity(line.len().min(LINE_BYTES_MAX));
    let mut rest = &line[..line.floor_char_boundary(LINE_BYTES_MAX)];
    while let Some(character) = rest.chars().next() {
        if let Some(after) = dropped(rest, &text) {
            if rest.starts_with("<br") {
                text.push(' ');
            }
            rest = after;
            continue;
        }
        if let Some(after) = push_code(rest, &mut text)
            .or_else(|| push_entity(rest, &mut text))
            .or_else(|| push_autolink(rest, &mut text))
        {
            rest = after;
            continue;
        }
        rest = &rest[character.len_utf8()..];
        match character {
            '*' | '`' | '[' | ']' | '\\' => {}
            // Within a word it is no emphasis: `in_review`.
            '_' if !(text.ends_with(char::is_alphanumeric) && rest.starts_with(char::is_alphanumeric)) => {}
            _ => text.push(character),
        }
    }
    let text = single_spaced(&text);
    quoted(&text).filter(|(_, after)| after.is_empty()).map_or(text.as_str(), |(inside, _)| inside.trim()).to_owned()
}

/// The words of a field that has no markup but code. So `__init__` and `*args` stay.
pub(super) fn words_of_plain_text(line: &str) -> String {
    let mut text = String::new();
    let mut rest = &line[..line.floor_char_boundary(LINE_BYTES_MAX)];
    while let Some(character) = rest.chars().next() {
        rest = push_code(rest, &mut text).unwrap_or_else(|| {
            text.push(character);
            &rest[character.len_utf8()..]
        });
    }
    single_spaced(&text)
}

fn single_spaced(text: &str) -> String {
    let text = text.replace(['\u{feff}', '\u{200b}'], "");
    let words = text.split(|character: char| character.is_whitespace() || character.is_control());
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

/// If `rest` begins with code, pushes what is inside, and returns what follows. reStructuredText writes links and roles in the same way.
fn push_code<'a>(rest: &'a str, text: &mut String) -> Option<&'a str> {
    let (role, code) = match rest.strip_prefix(':') {
        Some(named) => named.split_once(":`").map(|(role, _)| (role, &named[role.len() + 1..]))?,
        None => ("", rest),
    };
    let inside = code.trim_start_matches('`');
    let fence = &code[..code.len() - inside.len()];
    if fence.is_empty() || !role.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b':') {
        return None;
    }
    let (inside, after) = inside.split_once(fence)?;
    let is_link = !role.is_empty() || (after.starts_with('_') && inside.ends_with('>'));
    if matches!(role, "pep" | "rfc") && inside.starts_with(char::is_numeric) {
        text.push_str(&format!("{} ", role.to_uppercase()));
    }
    match inside.rsplit_once(" <") {
        Some((name, _)) if is_link => text.push_str(name),
        _ => text.push_str(inside),
    }
    Some(after)
}

fn push_entity<'a>(rest: &'a str, text: &mut String) -> Option<&'a str> {
    let (after, character) =
        ENTITIES.iter().find_map(|(name, character)| Some((rest.strip_prefix(name)?, character)))?;
    text.push(*character);
    Some(after)
}

/// `<https://forge.example/7>` is shown as its address.
fn push_autolink<'a>(rest: &'a str, text: &mut String) -> Option<&'a str> {
    let (address, after) = rest.strip_prefix('<').filter(|rest| rest.starts_with("http"))?.split_once('>')?;
    text.push_str(address);
    Some(after)
}

/// If `rest` begins with something that is dropped as a whole, what follows that. `before` are the words so far.
fn dropped<'a>(rest: &'a str, before: &str) -> Option<&'a str> {
    if rest.starts_with(char::is_alphanumeric) {
        return after_asciidoc_target(rest).filter(|_| !before.ends_with(char::is_alphanumeric));
    }
    let after = |start: &str, end: &str| Some(rest.strip_prefix(start)?.split_once(end)?.1);
    if let Some(after) = DROPPED.iter().find_map(|(start, end)| after(start, end)) {
        return Some(after);
    }
    match rest.as_bytes().first()? {
        b']' => rest.strip_prefix("](").map(after_target).or_else(|| after("][", "]")),
        // A badge shows a status at best as it was when the badge was made.
        b'!' => {
            after("![", "](").map(after_target).or_else(|| after("![", "][")?.split_once(']').map(|(_, after)| after))
        }
        // `~Proposed~`, but not `~5 % to ~8 %`.
        b'~' => {
            let (inside, after) = rest[1..].split_once('~')?;
            (inside.starts_with(char::is_alphabetic) && !inside.ends_with(' ')).then_some(after)
        }
        b'<' if rest.starts_with("<!--") => Some(""),
        b'<' => {
            let (inside, after) = rest[1..].split_once('>')?;
            let name = inside.trim_start_matches('/').split([' ', '/']).next()?;
            // In `Array<U>`, it is a type.
            let is_tag = TAGS.contains(&name) || (name.len() > 1 && TAGS.contains(&name.to_lowercase().as_str()));
            is_tag.then_some(after)
        }
        _ => None,
    }
}

/// What follows the target in `xref:0009.adoc[ADR 9]`, or a whole image.
fn after_asciidoc_target(rest: &str) -> Option<&str> {
    let start = ["xref:", "link:", "image:"].into_iter().find(|start| rest.starts_with(start))?;
    let (target, after) = rest.split_once('[')?;
    match start {
        _ if target.contains(' ') || after.starts_with(']') && start != "image:" => None,
        "image:" => Some(after.split_once(']')?.1),
        _ => Some(after),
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

/// Whether a line begins an item of a list.
pub(super) fn is_item(line: &str) -> bool {
    after_bullet(line.trim_start_matches(|character: char| character == '>' || character.is_whitespace())).is_some()
}

fn after_bullet(line: &str) -> Option<&str> {
    let after_number = line.trim_start_matches(|character: char| character.is_ascii_digit());
    let rest = if after_number.len() < line.len() {
        after_number.strip_prefix(['.', ')'])
    } else {
        line.strip_prefix(['-', '*', '+', '•'])
    };
    rest.filter(|rest| rest.starts_with(char::is_whitespace))
}
