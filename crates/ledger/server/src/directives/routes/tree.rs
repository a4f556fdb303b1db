//! `GET /directive-tree`.

use axum::response::Response;
use plimsoll_ledger_domain::directives::DirectiveId;
use plimsoll_ledger_wire::http::v1::{DirectiveFolder, DirectiveLeaf};
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, any_text};
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::parameters;

use crate::ledger::documented_problems::OfTaggedRead;
use crate::ledger::tagged_reads::TaggedReading;

const DIRECTIVE_TREE_LIST: List = List::with_letter(b't');

parameters! {
    pub(super) struct Folder in Query {
        /// The path of the folder, ending in `/`. The default is the root.
        #[param(pattern = "^(.*/)?$")]
        folder: Option<String> = any_text,
    }
}

/// List a folder of directives
///
/// A `/` in the id of a directive ends the name of a folder. Deleted directives are left out. A page can have fewer than `limit` items, or
/// none, and still have a next one.
#[utoipa::path(
    get,
    path = "/directive-tree",
    params(Folder, Paging, TaggedReading),
    responses((status = 200, description = "A page of the folder.", body = DirectiveFolder), OfTaggedRead),
)]
pub(super) async fn list_folder(
    reading: TaggedReading,
    Query((Folder { folder }, paging)): Query<(Folder, Paging)>,
) -> Result<Response, ApiError> {
    let folder = folder.as_deref().unwrap_or_default();
    if !folder.is_empty() && !folder.ends_with('/') {
        return Err(ApiError::bad_request("folder", "must end in /"));
    }
    let from = paging.after(DIRECTIVE_TREE_LIST, |id| DirectiveId::parse(id).ok())?;
    let page = reading.ledger.ledger().directive_folder(&reading.tenant, folder, from.as_ref(), paging.limit())?;
    let mut directives = Vec::new();
    for directive in page.directives {
        let revisions = reading.ledger.ledger().revision_count(&reading.tenant, &directive)?;
        directives.push(DirectiveLeaf { id: directive.id.into(), title: directive.title.map(String::from), revisions });
    }
    let next = page.next.map(|id| page::encode(DIRECTIVE_TREE_LIST, id.as_str()));
    reading.tagged(&DirectiveFolder { folders: page.folders, directives, next })
}
