//! Shows that a write was undone, erased or repeated.

use plimsoll_client::wire::http::v1::{Amendment, Amendments};

use crate::printer::table::to_the_second;

/// What was done to a write later, for the end of its line: `  (undone at 2026-12-24T18:30:00Z by ann)`.
pub(super) fn amendment_notes(amendments: &Amendments) -> String {
    let note = |what: &str, Amendment { at, author }: &Amendment| {
        let by = author.as_ref().map(|author| format!(" by {author}")).unwrap_or_default();
        format!("  ({what} at {}{by})", to_the_second(at))
    };
    let Amendments { undone, redone, undone_earlier, redone_earlier, erased, backdated, resolved } = amendments;
    let undos = undone_earlier.iter().map(|undo| ("earlier undone", undo));
    let mut earlier = Vec::from_iter(undos.chain(redone_earlier.iter().map(|redo| ("earlier redone", redo))));
    earlier.sort_by_key(|(_, amendment)| &amendment.at);
    let marks = [("undone", undone), ("redone", redone), ("backdated", backdated), ("refs resolved", resolved)];
    let marks = marks.into_iter().filter_map(|(what, amendment)| Some((what, amendment.as_ref()?)));
    let marks = earlier.into_iter().chain(marks).map(|(what, amendment)| note(what, amendment));
    marks.chain(erased.iter().map(|(field, amendment)| note(&format!("{field} erased"), amendment))).collect()
}
