//! The problems that any read of the ledger may answer with.

use plimsoll_server::http::documented_problems::Responses;
use plimsoll_server::problems;
use utoipa::IntoResponses;
use utoipa::openapi::response::Response;

problems! {
    pub OfLedgerRead: InvalidField, NotFound, PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
}

/// A read of the ledger that has an entity tag.
pub(crate) struct OfTaggedRead;

impl IntoResponses for OfTaggedRead {
    fn responses() -> Responses {
        let mut responses = OfLedgerRead::responses();
        responses.insert("304".to_owned(), Response::new("Nothing has changed.").into());
        responses
    }
}
