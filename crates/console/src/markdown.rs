//! Renders the text of a directive. `pulldown-cmark` parses and escapes; this module decides which of its events are safe.
//!
//! HTML in a text is shown as text. Links lead to the web, to a mail address, or to another directive. Images become links, as nothing is
//! loaded from elsewhere.

use std::fmt;

use maud::{Markup, PreEscaped};
use percent_encoding::percent_decode_str;
use pulldown_cmark::{Alignment, CowStr, Event, HeadingLevel, LinkType, Options, Parser, Tag, TagEnd, html};

use crate::links;

const OPTIONS: Options = Options::ENABLE_TABLES.union(Options::ENABLE_STRIKETHROUGH).union(Options::ENABLE_TASKLISTS);

/// The budget for the cells of all tables. The parser fills short rows up, so a small text can ask for millions.
const CELLS_MAX: usize = 200_000;

/// The budget for the depth of quotes and lists, times the number of lines. The parser looks at each open one on each line.
const NESTING_MAX: usize = 10_000_000;

/// The budget for the HTML: four times the largest text.
const HTML_BYTES_MAX: usize = 4 << 20;

/// The text as HTML with one `h1`: its own if it begins with one, or else `title`. Relative links start from `directive`.
///
/// A text that exceeds a budget is shown as it was written.
pub(crate) fn render(text: &str, title: &str, directive: &str) -> Markup {
    formatted(text, title, directive).unwrap_or_else(|| {
        maud::html! {
            h1 { (title) }
            p.soft { "This text is too large to format, so it is shown as it was written." }
            pre tabindex="0" { code { (text) } }
        }
    })
}

fn formatted(text: &str, title: &str, directive: &str) -> Option<Markup> {
    let (front_matter, body) = split_front_matter(text);
    if cells_at_most(body) > CELLS_MAX || nesting_at_most(body) > NESTING_MAX {
        return None;
    }
    let mut events = Parser::new_ext(body, OPTIONS).peekable();
    let has_title = matches!(events.peek(), Some(Event::Start(Tag::Heading { level: HeadingLevel::H1, .. })));
    let head = maud::html! {
        @if !has_title { h1 { (title) } }
        @if let Some(front_matter) = front_matter { pre tabindex="0" { code { (front_matter) } } }
    };
    let mut output = Bounded(head.into_string());
    let mut filter = Filter { directive, expects_title: has_title, headings: Vec::new(), links: Vec::new(), tables: 0 };
    html::write_html_fmt(&mut output, events.flat_map(|event| filter.replace(event))).ok()?;
    Some(PreEscaped(output.0))
}

/// The YAML between two lines of `---` at the very start, and the rest. The parser's own option would find it anywhere.
fn split_front_matter(text: &str) -> (Option<&str>, &str) {
    let mut lines = text.split_inclusive('\n');
    let Some(opening) = lines.next().filter(|line| line.trim_end() == "---") else { return (None, text) };
    let (rest, mut length) = (&text[opening.len()..], 0);
    let mut has_key = false;
    for line in lines {
        if matches!(line.trim_end(), "---" | "...") {
            return if has_key { (Some(&rest[..length]), &rest[length + line.len()..]) } else { (None, text) };
        }
        has_key |= line.split_once(':').is_some_and(|(key, _)| !key.contains([' ', '[']));
        length += line.len();
    }
    (None, text)
}

/// A bound on the cells of all tables. Each line from a row of dashes to the next blank line may be a row of that width.
fn cells_at_most(text: &str) -> usize {
    let (mut cells, mut columns) = (0_usize, 0);
    for line in text.lines() {
        if line.bytes().all(|byte| b" \t".contains(&byte)) {
            columns = 0;
        }
        // A carriage return alone ends a line, too.
        for line in line.split('\r') {
            if line.contains('-') && line.bytes().all(|byte| b"|-:>".contains(&byte) || byte <= b' ') {
                columns = columns.max(line.matches('|').count() + 1);
            }
            cells = cells.saturating_add(columns);
        }
    }
    cells
}

/// A bound on that product. Each level needs a marker or an indentation at the start of some line.
fn nesting_at_most(text: &str) -> usize {
    let markers = |line: &str| line.bytes().take_while(|byte| b"> \t-+*.)0123456789".contains(byte)).count();
    let lines = text.split(['\n', '\r']);
    lines.clone().map(markers).max().unwrap_or(0).saturating_mul(lines.count())
}

/// Fails when it would exceed [`HTML_BYTES_MAX`].
struct Bounded(String);

impl fmt::Write for Bounded {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        if self.0.len() + text.len() > HTML_BYTES_MAX {
            return Err(fmt::Error);
        }
        self.0.push_str(text);
        Ok(())
    }
}

struct Filter<'a> {
    directive: &'a str,
    expects_title: bool,
    /// The levels of the sections around the current place, as they were written. Screen readers need levels without gaps.
    headings: Vec<HeadingLevel>,
    /// For each open link or image, whether it has become a link.
    links: Vec<bool>,
    tables: usize,
}

impl Filter<'_> {
    fn replace<'text>(&mut self, event: Event<'text>) -> Vec<Event<'text>> {
        let markup = |html: &str| Event::Html(html.to_owned().into());
        match event {
            Event::Html(text) | Event::InlineHtml(text) => vec![Event::Text(text)],
            // A box that scrolls has to be reachable by keyboard.
            Event::Start(Tag::CodeBlock(_) | Tag::HtmlBlock) => {
                vec![markup("<pre tabindex=\"0\"><code>")]
            }
            Event::End(TagEnd::CodeBlock | TagEnd::HtmlBlock) => {
                vec![markup("</code></pre>")]
            }
            Event::Start(Tag::Table(columns)) => {
                self.tables += 1;
                let region =
                    format!("<div class=\"wide\" tabindex=\"0\" role=\"region\" aria-label=\"Table {}\">", self.tables);
                // The library aligns with inline styles, which the Content-Security-Policy forbids.
                vec![markup(&region), Event::Start(Tag::Table(vec![Alignment::None; columns.len()]))]
            }
            Event::End(TagEnd::Table) => vec![event, markup("</div>")],
            Event::Start(Tag::Heading { level, .. }) => {
                if !std::mem::take(&mut self.expects_title) {
                    self.headings.retain(|outer| *outer < level);
                    self.headings.push(level);
                }
                vec![markup(&format!("<h{}>", self.level()))]
            }
            Event::End(TagEnd::Heading(_)) => vec![markup(&format!("</h{}>", self.level()))],
            Event::Start(Tag::Link { link_type, dest_url, .. }) => {
                self.open_link(link_type, &dest_url).into_iter().collect()
            }
            Event::Start(Tag::Image { link_type, dest_url, .. }) => {
                // A relative image is a file that the ledger does not have.
                let target = if links::is_web(&dest_url) { &*dest_url } else { "" };
                self.open_link(link_type, target).into_iter().chain([Event::Text("Image: ".into())]).collect()
            }
            Event::End(TagEnd::Link | TagEnd::Image) if self.links.pop() == Some(true) => {
                vec![Event::End(TagEnd::Link)]
            }
            Event::End(TagEnd::Link | TagEnd::Image) => Vec::new(),
            Event::TaskListMarker(is_done) => vec![Event::Text(if is_done { "☑ " } else { "☐ " }.into())],
            event => vec![event],
        }
    }

    fn level(&self) -> usize {
        (self.headings.len() + 1).min(6)
    }

    fn open_link<'text>(&mut self, link_type: LinkType, target: &str) -> Option<Event<'text>> {
        let is_mail = target.get(..7).is_some_and(|scheme| scheme.eq_ignore_ascii_case("mailto:"));
        let url = match link_type {
            // Only the outermost one can be a link.
            _ if !self.links.is_empty() => None,
            LinkType::Email => Some(format!("mailto:{target}")),
            _ if is_mail || links::is_web(target) => Some(target.to_owned()),
            _ => relative(self.directive, target).map(|id| links::directive(&id).to_string()),
        };
        self.links.push(url.is_some());
        let empty = || CowStr::Borrowed("");
        Some(Event::Start(Tag::Link {
            link_type: LinkType::Inline,
            dest_url: url?.into(),
            title: empty(),
            id: empty(),
        }))
    }
}

/// The directive that a relative link names, as if directives were files.
fn relative(from: &str, target: &str) -> Option<String> {
    let path = target
        .split(['#', '?'])
        .next()
        .filter(|path| !path.is_empty() && !path.contains(':') && !path.starts_with("//"))?;
    let path = percent_decode_str(path).decode_utf8().ok()?;
    let mut segments: Vec<&str> = from.split('/').collect();
    segments.truncate(if path.starts_with('/') { 0 } else { segments.len() - 1 });
    for segment in path.trim_start_matches('/').split('/') {
        match segment {
            "." => {}
            ".." => drop(segments.pop()?),
            name => segments.push(name),
        }
    }
    Some(segments.join("/"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn body(text: &str) -> String {
        render(text, "T", "queues/budget").into_string().replace("<h1>T</h1>", "").replace('\n', "")
    }

    #[test]
    fn links_lead_to_the_web_to_mail_or_to_a_directive() {
        for (text, html) in [
            ("[a](HTTPS://forge.example/?a=\"b\")", "<a href=\"HTTPS://forge.example/?a=%22b%22\">a</a>"),
            ("<ops@acme.example>", "<a href=\"mailto:ops@acme.example\">ops@acme.example</a>"),
            ("[a](lending.md#why)", "<a href=\"/console/directive?id=queues/lending.md\">a</a>"),
            ("[a](/auth/sessions) ![b](b.png)", "<a href=\"/console/directive?id=auth/sessions\">a</a> Image: b"),
            ("[a](../log%20in)", "<a href=\"/console/directive?id=log%20in\">a</a>"),
            ("![a](https://forge.example/a.png)", "<a href=\"https://forge.example/a.png\">Image: a</a>"),
            ("[![a](https://a.example)](https://b.example)", "<a href=\"https://b.example\">Image: a</a>"),
            ("[a](javascript:alert(1)) [b](//forge.example) [c](data:text/html,x) [d](../../x)", "a b c d"),
            ("a <b onclick=\"x\">", "a &lt;b onclick=\"x\"&gt;"),
        ] {
            assert_eq!(body(text), format!("<p>{html}</p>"));
        }
    }

    #[test]
    fn there_is_one_title_and_no_gap_between_levels() {
        assert_eq!(body("# A\n### B\n##### C\n# D"), "<h1>A</h1><h2>B</h2><h3>C</h3><h2>D</h2>");
        assert_eq!(render("---\na: b\n---\n# A", "T", "").into_string().matches("<h1>").count(), 1);
        assert!(body("---\na: b\n---\n# A").ends_with("<h1>A</h1>"));
        assert_eq!(render("## A", "<T>", "").into_string(), "<h1>&lt;T&gt;</h1><h2>A</h2>");
    }

    #[test]
    fn front_matter_is_only_at_the_start() {
        let code = "<pre tabindex=\"0\"><code>owner: web</code></pre><p>A</p>";
        assert_eq!(body("---\nowner: web\n---\nA"), code);
        assert_eq!(body("---\r\nowner: web\r\n...\r\nA").replace('\r', ""), code);
        assert_eq!(
            body("A\n\n---\n## B\nowner: web\n\n---\nC"),
            "<p>A</p><hr /><h2>B</h2><p>owner: web</p><hr /><p>C</p>"
        );
        assert_eq!(body("---\n## B\n\n---\nC"), "<hr /><h2>B</h2><hr /><p>C</p>");
    }

    #[test]
    fn a_text_beyond_the_budget_is_shown_as_it_was_written() {
        let table = |prefix: &str, line_end: &str| {
            let lines = ["|a".repeat(500), "|-".repeat(500)].into_iter().chain(vec!["a".to_owned(); 500]);
            lines.map(|line| [prefix, &line, line_end].concat()).collect::<String>() + line_end
        };
        let tables = [table("", "\n"), table("> ", "\n"), table("", "\r\n")].map(|table| table.repeat(200));
        for text in tables.into_iter().chain([
            "[a](b)".repeat(170_000),
            "> ".repeat(500_000),
            ">".repeat(50_000) + &"a\n".repeat(50_000),
        ]) {
            let html = render(&text, "T", "queues/budget").into_string();
            assert!(html.contains("too large to format") && html.len() < 3 * text.len(), "{}", &text[..20]);
        }
        let report = "|a|b|c|\n|-|-|-|\n".to_owned() + &"|1|2|3|\n".repeat(20_000);
        assert_eq!(body(&report).matches("<td>").count(), 60_000);
    }

    proptest! {
        #[test]
        fn any_text_gives_only_known_tags_and_attributes(parts in prop::collection::vec(prop::sample::select(vec![
            "<script>", "</pre>", "<img src=x onerror=x>", "<!--", "-->", "\n", "\n\n", "---\n", "```", "x\" y=\"", "[", "](", ")", "![",
            "javascript:x", "https://a.example", "# ", "|a|b|\n|:-:|-:|\n", "- [x] ", "> ", "1. ", "*", "~~", "&lt;", " ", "<", ">",
        ]), 0..24)) {
            let html = body(&parts.concat());
            for tag in html.split('<').skip(1).map(|rest| rest.split_once('>').unwrap().0) {
                let href = tag.strip_prefix("a href=\"").and_then(|rest| rest.strip_suffix('"')).filter(|href| !href.contains('"'));
                let plain = "p h1 h2 h3 h4 h5 h6 a pre code div table thead tbody tr th td ul ol li blockquote em strong del hr br";
                let is_known = plain.split(' ').any(|name| name == tag.trim_matches(['/', ' ']))
                    || tag == "pre tabindex=\"0\""
                    || tag.starts_with("div class=\"wide\"")
                    || href.is_some_and(|href| ["https://", "mailto:", links::DIRECTIVE].iter().any(|start| href.starts_with(start)));
                prop_assert!(is_known, "<{tag}> in {html}");
            }
        }
    }
}
