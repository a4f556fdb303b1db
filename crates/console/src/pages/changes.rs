//! What has changed in a text of a directive since the last merged revision.

use maud::{Markup, html};
use plimsoll_ledger_wire::http::v1::{DirectiveComparison, HunkLine};

use crate::words;

/// The lines of a difference that are shown. A browser is slow with many more.
const LINES_MAX: usize = 2_000;

/// `15 lines added and 1 removed since revision 1`.
pub(super) fn summary(comparison: &DirectiveComparison) -> String {
    // The first two lines name the texts.
    let lines = |sign| comparison.unified.split('\n').skip(2).filter(|line| line.starts_with(sign)).count();
    let changes = match (lines('+'), lines('-')) {
        (0, 0) => "No change".to_owned(),
        (added, 0) => format!("{} added", words::count(added, "line")),
        (0, removed) => format!("{} removed", words::count(removed, "line")),
        (added, removed) => {
            format!("{} added and {} removed", words::count(added, "line"), words::number(removed as u64))
        }
    };
    format!("{changes} since revision {}", comparison.from)
}

pub(super) fn section(comparison: &DirectiveComparison) -> Markup {
    let lines = comparison.hunks.iter().flat_map(|hunk| hunk.lines.iter().enumerate());
    html! {
        section #changes {
            h2 { "Changes since revision " (comparison.from) ", the last one that was merged" }
            div.diff {
                @for (count, (place, one)) in lines.clone().take(LINES_MAX).enumerate() {
                    @if place == 0 && count > 0 { hr; }
                    (line(one))
                }
            }
            @if lines.count() > LINES_MAX {
                p.soft { "These are the first " (words::count(LINES_MAX, "line")) ". " code { "plimsoll directives diff" } " shows all." }
            }
        }
    }
}

fn line(line: &HunkLine) -> Markup {
    let text = html! { @for part in &line.parts { @if part.changed { mark { (part.text) } } @else { (part.text) } } };
    html! {
        @match line.change.as_str() {
            "added" => p.added { ins { (text) } },
            "removed" => p.removed { del { (text) } },
            _ => p { (text) },
        }
    }
}
