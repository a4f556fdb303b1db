//! A status in a table row or a field below the header.
//!
//! Most of them belong to something else: a field of the software, a phase of a plan, or another document. So both the value and the
//! place have to fit.

use super::fields::{self, Field};
use super::markup::{is_item, without_bullets};
use super::outline::Outline;
use super::{neighbours, tables, wording};

pub(super) fn status(outline: &Outline<'_>, field: &Field) -> Option<String> {
    let lines = outline.top();
    let in_rows = field.mentions(lines).into_iter().filter(|index| !tables::lists_other_things(lines, *index, field));
    let in_rows = in_rows.filter_map(|index| Some((index, tables::status_at(lines, index, field)?)));
    let in_fields = fields::named(lines, field).into_iter().filter_map(|(index, found)| Some((index, found.status()?)));
    let mut candidates = in_rows.chain(in_fields).filter(|(index, status)| fits(outline, *index, status));
    let first = candidates.next()?;
    let others: Vec<_> = candidates.collect();
    let section = outline.sections_around(first.0);
    // If several sections have a status, each has its own.
    if others.iter().all(|(index, _)| outline.sections_around(*index) == section) {
        return Some(first.1);
    }
    let mut all = [first].into_iter().chain(others);
    all.find(|(index, _)| outline.sections_around(*index).is_empty()).map(|(_, status)| status)
}

fn fits(outline: &Outline<'_>, index: usize, status: &str) -> bool {
    let sections = outline.sections_around(index);
    let is_metadata = neighbours::is_among_document_fields(&outline.lines, index);
    let line = outline.lines[index];
    let label = without_bullets(line).trim_start_matches(['|', '*', '_', ' ']);
    let is_listed_in_lower_case = (is_item(line) || line.contains('|')) && label.starts_with(char::is_lowercase);
    let is_of_a_part = sections.len() > 1 || (is_listed_in_lower_case && !sections.is_empty());
    if label.starts_with(['`', '"']) || outline.is_about_something_else(index) || (is_of_a_part && !is_metadata) {
        return false;
    }
    let is_known = wording::is_known_status(status) && !status.contains(" or ") && !status.contains("default");
    is_known || (is_metadata && sections.is_empty() && wording::is_short_name(status))
}
