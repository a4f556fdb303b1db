//! Hides the comments and the examples of a text.
//!
//! A block of code before the first prose is no example: some projects put their header into a fence or into `<pre>`, or indent it.

use super::format::Format;
use super::languages::is_status_label;
use super::markup::without_bullets;
use super::outline::{Heading, indent, is_rule};

/// The beginnings and ends of comments in HTML and in MDX.
const COMMENTS: [(&str, &str); 2] = [("<!--", "-->"), ("{/*", "*/}")];

/// How far the reader has come.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    BeforeTitle,
    AfterTitle,
    InProse,
}

/// Lines that do not count, from the current one on.
enum Block {
    Comment(usize),
    /// Between two delimiters, which are counted.
    Delimited(usize),
    Indented(usize),
}

/// The same lines, with an empty one for each that does not count.
pub(super) fn without_examples<'a>(lines: &[&'a str], format: Format) -> Vec<&'a str> {
    let is_status_heading =
        |line: &&str| line.starts_with('#') && is_status_label(&line.trim_matches(['#', ' ']).to_lowercase());
    let has_status_section = lines.iter().any(is_status_heading);
    let mut lines = lines.to_vec();
    let (mut at, mut progress, mut has_heading) = (0, Progress::BeforeTitle, false);
    while at < lines.len() {
        if lines[at].trim_start().is_empty() {
            at += 1;
            continue;
        }
        let Some(block) = block(&lines[..at], &lines[at..], format) else {
            hide_comment(&mut lines[at..]);
            progress = progress.after(&lines[at..]);
            has_heading = has_heading || Heading::at(&lines[at..]).is_some();
            at += 1;
            continue;
        };
        let (Block::Comment(length) | Block::Delimited(length) | Block::Indented(length)) = block;
        // A notice may stand above a header in `<pre>`, in a document that has no title of its own.
        let is_header_after_notice = !has_heading && lines[at].trim_start().starts_with("<pre");
        let is_example_below_title = has_status_section && has_heading && !lines[at].trim_start().starts_with("<pre");
        let block_lines = &mut lines[at..at + length];
        match block {
            Block::Delimited(_) if is_example_below_title => block_lines.fill(""),
            Block::Delimited(_) if progress != Progress::InProse || is_header_after_notice => {
                block_lines[0] = "";
                block_lines[length - 1] = "";
            }
            Block::Indented(_) if progress != Progress::InProse => {}
            _ => block_lines.fill(""),
        }
        at += length;
    }
    lines
}

impl Progress {
    /// After the first of these lines.
    fn after(self, lines: &[&str]) -> Self {
        let line = lines[0].trim();
        if self == Self::InProse || line.is_empty() || line == "::" || is_rule(line) {
            return self;
        }
        match Heading::at(lines) {
            Some(heading) if heading.introduces_header() => Self::AfterTitle,
            Some(_) if self == Self::BeforeTitle => Self::AfterTitle,
            _ => Self::InProse,
        }
    }
}

/// The block that begins with the first of `lines`, if one does.
fn block(above: &[&str], lines: &[&str], format: Format) -> Option<Block> {
    let line = lines[0].trim();
    if format == Format::AsciiDoc
        && let Some(block) = asciidoc_block(above, lines)
    {
        return Some(block);
    }
    if let Some(block) = fence(above, lines) {
        return Some(block);
    }
    if line.starts_with("<pre") && !line.contains("</pre>") {
        return Some(Block::Delimited(up_to(lines, |line| line.contains("</pre>"))));
    }
    if is_link_definition(line) {
        return Some(Block::Comment(1));
    }
    // A comment or a directive of reStructuredText.
    if line == ".." || (line.starts_with(".. ") && !line.contains("table::")) {
        return Some(Block::Comment(1 + deeper_than(indent(lines[0]), &lines[1..])));
    }
    let introduction = introduction_of_code(above, lines[0])?;
    Some(Block::Indented(deeper_than(indent(introduction), lines)))
}

fn asciidoc_block(above: &[&str], lines: &[&str]) -> Option<Block> {
    let line = lines[0].trim_end();
    let is_delimiter = |mark: char| line.len() >= 4 && line.trim_start_matches(mark).is_empty();
    let length = || up_to(lines, |other| other.trim_end() == line);
    // An old kind of heading has a line of its own length below it.
    let is_underline =
        above.last().is_some_and(|text| !text.is_empty() && text.trim_end().len().abs_diff(line.len()) <= 2);
    if is_delimiter('/') {
        Some(Block::Comment(length()))
    } else if (is_delimiter('-') || is_delimiter('.')) && !is_underline {
        Some(Block::Delimited(length()))
    } else {
        let is_attribute_list = line.starts_with('[') && line.ends_with(']');
        (line.starts_with("//") || is_attribute_list).then_some(Block::Comment(1))
    }
}

/// A code fence of Markdown, also in a quotation.
fn fence(above: &[&str], lines: &[&str]) -> Option<Block> {
    let line = without_bullets(lines[0]);
    let mark = line.chars().next().filter(|mark| matches!(mark, '`' | '~'))?;
    let language = line.trim_start_matches(mark);
    let fence = &line[..line.len() - language.len()];
    if fence.len() < 3 || language.contains(mark) {
        return None;
    }
    // reStructuredText has such lines below and above its headings.
    let text_above = above.last().map_or("", |text| text.trim());
    let is_long = fence.len() > 4;
    let is_underline = !text_above.is_empty() && (is_long || text_above.len() <= fence.len());
    if language.is_empty() && (is_underline || (is_long && mark == '~')) {
        return None;
    }
    let closes = |line: &str| line.starts_with(fence) && line.trim_start_matches(mark).is_empty();
    Some(Block::Delimited(up_to(lines, |line| closes(without_bullets(line)))))
}

/// `[next]: 0009.md`, and the comment `[//]: # (One of Proposed, Accepted)`.
fn is_link_definition(line: &str) -> bool {
    let Some((_, target)) = line.strip_prefix('[').and_then(|rest| rest.split_once("]:")) else { return false };
    let target = target.split_whitespace().next().unwrap_or_default();
    target.contains(['#', '/', '.', '<'])
}

/// If a line begins indented code, the line that introduces it: prose before an empty line, or a key with a text block in YAML.
fn introduction_of_code<'a>(above: &[&'a str], line: &str) -> Option<&'a str> {
    if indent(line) == 0 {
        return None;
    }
    let before = *above.iter().rev().find(|line| !line.trim().is_empty())?;
    let depth = indent(line).checked_sub(indent(before)).filter(|depth| *depth > 0)?;
    let text = before.trim();
    let follows_empty_line = above.last()?.trim().is_empty();
    let is_prose = without_bullets(text) == text && !text.starts_with(['#', '=', '.', ':', '<']) && !is_rule(text);
    let is_literal =
        (text.ends_with("::") && !text.starts_with(".. ")) || (depth >= 4 && is_prose && text.contains(' '));
    ((follows_empty_line && is_literal) || text.ends_with(": |")).then_some(before)
}

/// Hides a comment that begins in the first line and fills its start, or goes on in the next line. `words` drops the others.
fn hide_comment(lines: &mut [&str]) {
    for (open, close) in COMMENTS {
        let Some((before, inside)) = lines[0].split_once(open) else { continue };
        let is_in_code = before.matches('`').count() % 2 == 1;
        match inside.split_once(close) {
            _ if is_in_code => {}
            Some((_, after)) if before.trim().is_empty() => lines[0] = after.trim_start(),
            Some(_) => {}
            None => {
                let last = up_to(lines, |line| line.contains(close)) - 1;
                let after = lines[last].split_once(close).map_or("", |(_, after)| after.trim_start());
                lines[..last].fill("");
                lines[last] = after;
                lines[0] = before;
            }
        }
    }
}

/// How many lines there are from the first up to and with the next that closes it, or else to the end.
fn up_to(lines: &[&str], closes: impl Fn(&str) -> bool) -> usize {
    lines[1..].iter().position(|line| closes(line)).map_or(lines.len(), |index| index + 2)
}

/// How many of the first lines are empty, or indented further.
fn deeper_than(depth: usize, lines: &[&str]) -> usize {
    lines.iter().take_while(|line| line.trim().is_empty() || indent(line) > depth).count()
}
