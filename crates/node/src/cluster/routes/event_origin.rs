//! `GET /events/origin`.

use axum::response::Response;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_server::ledger::documented_problems::OfLedgerRead;
use plimsoll_ledger_server::ledger::requests::Reading;
use plimsoll_ledger_wire::http::v1::EventOrigin;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, any_text, time};
use plimsoll_server::parameters;

parameters! {
    pub(super) struct EventOfSubject in Query {
        /// The directive, the URL of the pull request, the package, the queue or the environment.
        #[param(example = "login")]
        subject_id: String = any_text,
        /// The time, with all digits that the API gave.
        #[param(value_type = String, format = DateTime)]
        at: UnixNanos = time,
    }
}

/// Find out who made a change, and in which region
///
/// A time in the ledger, such as the `frozen_at` of a revision, is that of an event. This finds the event.
#[utoipa::path(
    get,
    path = "/events/origin",
    tag = "events",
    params(EventOfSubject),
    responses((status = 200, description = "The origin of the first such event.", body = EventOrigin), OfLedgerRead),
)]
pub(super) async fn get_origin(
    reading: Reading,
    Query(EventOfSubject { subject_id, at }): Query<EventOfSubject>,
) -> Result<Response, ApiError> {
    let subject = subject_id.as_str();
    let event =
        reading.ledger.ledger().event_at(&reading.tenant, at, subject)?.ok_or_else(|| reading.not_found("event"))?;
    let region = event.region().map(String::from);
    Ok(reading.answer(&EventOrigin { sequence: event.sequence.number(), actor: event.origin.actor.into(), region }))
}
