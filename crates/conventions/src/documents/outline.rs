//! The headings of a text, and the header at its top.

use super::languages::is_status_label;
use super::markup::words;
use super::vocabulary::{has, lower_words};
use super::{fields, wording};

/// How much of a text is near its top: room for a long list of authors, and for a table of contents.
const TOP_BYTES: usize = 8 << 10;

/// Headings above the fields of a document.
const HEADER_NAMES: [&str; 7] =
    ["preamble", "metadata", "meta", "header", "document info", "document information", "document control"];

/// A section with one of these words in its heading is about the software, a part of the work, or other documents.
const OTHER_SUBJECTS: &str = "also alternative alternatives attributes check checks columns dependencies endpoint endpoints entities \
    entity errors example examples fields gate gates links milestone milestones model models option options phase phases prerequisites \
    previous prior questions references related requirement response responses risk risks scenario schema step story supersedes task tasks";

/// Headings that begin a section. So they are no title, even as the first heading.
const SECTION_NAMES: [&str; 22] = [
    "abstract",
    "authors",
    "background",
    "change log",
    "changelog",
    "contents",
    "context",
    "context and problem statement",
    "decision",
    "description",
    "goals",
    "introduction",
    "motivation",
    "overview",
    "problem",
    "problem statement",
    "proposal",
    "purpose",
    "rationale",
    "summary",
    "table of contents",
    "title",
];

/// The lines of a text that count.
pub(super) struct Outline<'a> {
    pub(super) lines: Vec<&'a str>,
    /// Each with the index of its line.
    pub(super) headings: Vec<(usize, Heading<'a>)>,
}

/// A heading of Markdown, AsciiDoc, reStructuredText or HTML.
#[derive(Debug, Clone, Copy)]
pub(super) struct Heading<'a> {
    /// With its markup.
    pub(super) text: &'a str,
    /// 1 for the highest. Of underlined headings, those with `=` have 1, and the others 2.
    pub(super) level: usize,
}

impl<'a> Outline<'a> {
    pub(super) fn of(lines: Vec<&'a str>) -> Self {
        let headings = (0..lines.len()).filter_map(|index| Some((index, Heading::at(&lines[index..])?))).collect();
        Self { lines, headings }
    }

    /// The number in the title.
    pub(super) fn number(&self) -> Option<u32> {
        self.headings.first().and_then(|(_, title)| wording::first_number(title.text))
    }

    pub(super) fn top(&self) -> &[&'a str] {
        let mut bytes = 0;
        let is_near = |line: &&&str| {
            bytes += line.len() + 1;
            bytes <= TOP_BYTES
        };
        &self.lines[..self.lines.iter().take_while(is_near).count()]
    }

    pub(super) fn above_sections(&self) -> &[&'a str] {
        let mut headings = self.headings.iter().filter(|(_, heading)| !heading.introduces_header()).peekable();
        headings.next_if(|(_, first)| !first.begins_section());
        let end = headings.next().map_or(self.lines.len(), |(index, _)| *index);
        &self.lines[..end]
    }

    /// The lines before the first section, and before the first paragraph of prose.
    pub(super) fn header(&self) -> &[&'a str] {
        let mut length = 0;
        for paragraph in self.above_sections().split_inclusive(|line| line.trim().is_empty()) {
            if is_prose(paragraph) {
                break;
            }
            length += paragraph.len();
        }
        &self.lines[..length]
    }

    /// The headings of the sections that a line is in, the innermost first. The title and a heading such as *Metadata* begin no section.
    pub(super) fn sections_around(&self, line: usize) -> Vec<&'a str> {
        let mut sections = Vec::new();
        let mut level = usize::MAX;
        for (number, (index, heading)) in self.headings.iter().enumerate().rev() {
            if *index > line || heading.level >= level {
                continue;
            }
            level = heading.level;
            let is_title = number == 0 && !heading.begins_section();
            if *index < line && !is_title && !heading.introduces_header() {
                sections.push(heading.text);
            }
        }
        sections
    }

    /// Whether a line is in a section such as *Related decisions*, *ADR 3*, *Phase 2* or *Data model*.
    pub(super) fn is_about_something_else(&self, line: usize) -> bool {
        self.sections_around(line).into_iter().map(words).any(|heading| {
            wording::document_number(&heading).is_some()
                || lower_words(&heading).iter().any(|word| has(OTHER_SUBJECTS, word))
        })
    }

    /// The lines after this one, up to the next heading.
    pub(super) fn section_below(&self, line: usize) -> &[&'a str] {
        let next = self.headings.get(self.headings.partition_point(|(index, _)| *index <= line));
        &self.lines[line + 1..next.map_or(self.lines.len(), |(index, _)| *index)]
    }
}

/// Whether the first words of a paragraph are no field, table row or heading.
fn is_prose(paragraph: &[&str]) -> bool {
    let has_words = |line: &&str| !line.starts_with('<') && words(line).contains(char::is_alphanumeric);
    let Some(first) = paragraph.iter().position(has_words) else { return false };
    let line = paragraph[first];
    !fields::is_field(line) && !line.contains('|') && Heading::at(&paragraph[first..]).is_none()
}

impl<'a> Heading<'a> {
    /// The heading that the first of these lines is.
    pub(super) fn at(lines: &[&'a str]) -> Option<Self> {
        let line = lines.first()?.trim();
        if line.is_empty() || is_rule(line) {
            return None;
        }
        Self::marked(line).or_else(|| Self::in_html(line)).or_else(|| Self::underlined(line, lines.get(1)?.trim()))
    }

    /// `## Status`, or `== Status`. `#12` is a reference.
    fn marked(line: &'a str) -> Option<Self> {
        let mark = line.chars().next().filter(|mark| matches!(mark, '#' | '='))?;
        let text = line.trim_start_matches(mark);
        if text.starts_with(char::is_numeric) || text.starts_with(['>', '.']) {
            return None;
        }
        // `C#` keeps its sign, and `## Status ##` does not.
        let unclosed = text.trim_end_matches(mark);
        let is_closed = unclosed.ends_with(' ') || mark == '=';
        Some(Self { text: if is_closed { unclosed } else { text }.trim(), level: line.len() - text.len() })
    }

    fn in_html(line: &'a str) -> Option<Self> {
        let level = line.strip_prefix("<h")?.chars().next()?.to_digit(7)?;
        let (_, inside) = line.split_once('>')?;
        Some(Self { text: inside.rsplit_once("</h")?.0, level: level as usize })
    }

    fn underlined(line: &'a str, below: &str) -> Option<Self> {
        if !is_rule(below) {
            return None;
        }
        let level = if below.starts_with(['=', '#']) { 1 } else { 2 };
        // A short rule below a field ends a header.
        let ends_header = level == 2 && below.len() < line.len() && line.trim_end_matches(':').contains([':', '=']);
        (!ends_header).then_some(Self { text: line, level })
    }

    /// Its words in lower case, without a number, a symbol or an anchor: `status` for `2. 🚦 Status: {#status}`.
    pub(super) fn name(&self) -> String {
        let text = words(self.text.split("{#").next().unwrap_or_default()).to_lowercase();
        text.trim_matches(|character: char| !character.is_alphabetic()).to_owned()
    }

    pub(super) fn introduces_header(&self) -> bool {
        HEADER_NAMES.contains(&self.name().as_str())
    }

    /// `12. Changelog` is the title of a record, and `1. Summary` a section.
    pub(super) fn begins_section(&self) -> bool {
        let number: String = self.text.chars().filter(char::is_ascii_digit).collect();
        let name = self.name();
        matches!(number.as_str(), "" | "1") && (SECTION_NAMES.contains(&name.as_str()) || is_status_label(&name))
    }
}

/// Whether a line repeats one mark: it is a rule, or underlines a heading.
pub(super) fn is_rule(line: &str) -> bool {
    let Some(mark) = line.chars().next().filter(|mark| "-=~^*#+_".contains(*mark)) else { return false };
    line.len() >= 3 && line.trim_start_matches(mark).is_empty()
}

/// The width of a line's indentation. A tab counts as four spaces.
pub(super) fn indent(line: &str) -> usize {
    let blanks = line.bytes().take_while(|byte| matches!(byte, b' ' | b'\t'));
    blanks.map(|byte| if byte == b'\t' { 4 } else { 1 }).sum()
}
