//! What was done to a write after it was accepted, in a row of a history or of the activity.

use maud::{Markup, html};
use plimsoll_wire::http::v1::{Amendment, Amendments};

use crate::context::Context;
use crate::{parts, words};

const FIELDS_IN_NOTE_MAX: usize = 6;

pub(super) fn struck_if_undone(content: &Markup, amendments: &Amendments) -> Markup {
    html! { @if amendments.undone.is_some() { s.soft { (content) } } @else { (content) } }
}

/// A line for each amendment, the earliest first.
pub(super) fn notes(context: &Context, amendments: &Amendments) -> Markup {
    let Amendments { undone, redone, undone_earlier, redone_earlier, erased, backdated, resolved } = amendments;
    let mut notes = Vec::new();
    for (amendment, word, rest) in [
        (undone, "undone", ""),
        (redone, "redone", ""),
        (backdated, "backdated", " in a repeat"),
        (resolved, "resolved", " in a repeat"),
    ] {
        notes.extend(amendment.as_ref().map(|amendment| (amendment, html! { span.pill { (word) } (rest) })));
    }
    for (amendments, words) in [(undone_earlier, "earlier undone"), (redone_earlier, "earlier redone")] {
        notes.extend(amendments.iter().map(|amendment| (amendment, html! { (words) })));
    }
    let mut erasures: Vec<(&Amendment, Vec<&str>)> = Vec::new();
    for (field, amendment) in erased {
        match erasures.iter_mut().find(|(other, _)| *other == amendment) {
            Some((_, fields)) => fields.push(field),
            None => erasures.push((amendment, vec![field])),
        }
    }
    notes.extend(erasures.into_iter().map(|(amendment, fields)| (amendment, erasure(&fields))));
    // Times have one fixed form, so their texts sort like them.
    notes.sort_by(|(one, _), (other, _)| one.at.cmp(&other.at));
    html! {
        @for (amendment, what) in notes {
            " " span.note { (what) " " (context.ago(&amendment.at)) (parts::author(amendment.author.as_deref())) }
        }
    }
}

fn erasure(fields: &[&str]) -> Markup {
    html! {
        span.pill { "erased" }
        @for field in fields.iter().take(FIELDS_IN_NOTE_MAX) {
            @match field.strip_prefix("attribute:") {
                Some(name) => { " the attribute " bdi { (name) } },
                None if *field == "url" => " the link to the document",
                None => { " the " (field) },
            }
            ","
        }
        @if fields.len() > FIELDS_IN_NOTE_MAX { " and " (words::count(fields.len() - FIELDS_IN_NOTE_MAX, "other")) "," }
    }
}
