//! `GET /directive-tree`.

use axum::extract::State;
use axum::response::Response;
use http::request::Parts;
use plimsoll_domain::ledger::directives::DirectiveId;
use plimsoll_wire::http::v1::{DirectiveFolder, DirectiveLeaf};

use crate::app::App;
use crate::http::error::ApiError;
use crate::http::extract::Query;
use crate::http::ledger::Reading;
use crate::http::page::{self, List};
use crate::http::problems::OfLedgerRead;
use crate::http::tagged_reads::{PageParameters, ReadHeaders, tagged};

/// List a folder of directives
///
/// A `/` in the id of a directive ends the name of a folder. Retired directives are left out. A page can have fewer than `limit` items, or
/// none, and still have a next one.
#[utoipa::path(
    get,
    path = "/directive-tree",
    tag = "directives",
    params(
        ("folder" = Option<String>, Query, pattern = "^(.*/)?$", description = "The path of the folder, ending in `/`. The default is the root."),
        PageParameters,
        ReadHeaders,
    ),
    responses(
        (status = 200, description = "A page of the folder.", body = DirectiveFolder),
        (status = 304, description = "Nothing has changed."),
        OfLedgerRead,
    ),
)]
pub(super) async fn list_folder(State(app): State<App>, head: Parts) -> Result<Response, ApiError> {
    let reading = Reading::begin(&app, &head.headers).await?;
    let query = Query::parse(&head.uri, &["folder", "limit", "page"])?;
    let folder = query.get("folder").unwrap_or_default();
    if !folder.is_empty() && !folder.ends_with('/') {
        return Err(ApiError::bad_request("folder", "must end in /"));
    }
    let from = page::page(&query, List::DirectiveTree, |id| DirectiveId::parse(id).ok())?;
    let page =
        reading.ledger.ledger().directive_folder(&reading.tenant, folder, from.as_ref(), page::limit(&query)?)?;
    let mut directives = Vec::new();
    for directive in page.directives {
        let revisions = reading.ledger.ledger().revision_count(&reading.tenant, &directive)?;
        directives.push(DirectiveLeaf { id: directive.id.into(), title: directive.title.map(String::from), revisions });
    }
    let next = page.next.map(|id| page::encode(List::DirectiveTree, id.as_str()));
    tagged(&reading, &head, &DirectiveFolder { folders: page.folders, directives, next })
}
