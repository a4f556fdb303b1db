//! Writes commits and requests as the caller has written them: Stovepipe's clients compare them as texts.

use std::fmt::Display;

use plimsoll_ledger_domain::validation::{QueueName, RequestNumber};

/// The default is a bare commit id, and `request/<queue>/<number>`.
#[derive(Clone, Copy, Default)]
pub(super) struct Spelling<'a> {
    /// The commit of the call.
    uri: &'a str,
    has_decimal_ids: bool,
}

impl<'a> Spelling<'a> {
    pub(super) const fn of_commit(uri: &'a str) -> Self {
        Self { uri, has_decimal_ids: false }
    }

    pub(super) fn of_request(id: &str) -> Self {
        Self { uri: "", has_decimal_ids: RequestNumber::parse(id).is_some() }
    }

    pub(super) fn commit(self, commit: impl Display) -> String {
        let prefix = self.uri.trim_end_matches(|letter| letter != '/');
        let uri = format!("{prefix}{commit}");
        if uri.eq_ignore_ascii_case(self.uri) { self.uri.to_owned() } else { uri }
    }

    pub(super) fn request(self, queue: &QueueName, number: RequestNumber) -> String {
        if self.has_decimal_ids { number.to_string() } else { number.id(queue) }
    }
}
