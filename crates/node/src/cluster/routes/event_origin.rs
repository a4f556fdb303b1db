//! `GET /events/origin`.

use axum::extract::State;
use axum::response::Response;
use http::request::Parts;
use plimsoll_wire::http::v1::EventOrigin;

use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::{Query, time};
use crate::http::ledger::Reading;
use crate::http::problems::OfLedgerRead;

/// Find out who made a change, and in which region
///
/// A time in the ledger, such as the `frozen_at` of a revision, is that of an event. This finds the event.
#[utoipa::path(
    get,
    path = "/events/origin",
    tag = "events",
    params(
        ("subject_id" = String, Query, description = "The directive, the URL of the pull request, the package, the queue or the environment.",
            example = "login"),
        ("at" = String, Query, format = DateTime, description = "The time, with all digits that the API gave."),
    ),
    responses((status = 200, description = "The origin of the first such event.", body = EventOrigin), OfLedgerRead),
)]
pub(super) async fn get_origin(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let reading = Reading::begin(&app, &head.headers).await?;
    let query = Query::parse(&head.uri, &["subject_id", "at"])?;
    let (subject, at) = (query.required("subject_id")?, query.required_as("at", time)?);
    let event =
        reading.ledger.ledger().event_at(&reading.tenant, at, subject)?.ok_or_else(|| reading.not_found("event"))?;
    let region = event.region().map(String::from);
    Ok(reading.answer(&EventOrigin { sequence: event.sequence.number(), actor: event.origin.actor.into(), region }))
}
