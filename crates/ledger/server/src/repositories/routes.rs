//! `GET /repositories`.

use std::sync::Arc;

use axum::extract::State;
use axum::response::Response;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_wire::http::v1;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::extract::{Query, TenantReader};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::response::json;
use plimsoll_server::problems;
use tokio::time::Instant;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::all::Repositories;
use super::followed::{Followed, Status};

const REPOSITORIES_LIST: List = List::with_letter(b'g');

const MISSING_DIFFS_MAX: usize = 20;

pub fn router() -> OpenApiRouter<Mounted<Repositories>> {
    OpenApiRouter::new().routes(routes!(list_repositories))
}

problems! {
    OfRepositoryList: ProductUnavailable;
}

/// List the repositories
///
/// The repositories that this node follows, and how far it has read them. Each node fetches by itself, so another may answer differently.
#[utoipa::path(
    get,
    path = "/repositories",
    tag = "where",
    params(Paging),
    responses((status = 200, description = "A page of the list.", body = v1::RepositoryPage), OfRepositoryList),
)]
async fn list_repositories(
    State(repositories): State<Arc<Repositories>>,
    TenantReader(tenant): TenantReader,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let after = paging.after(REPOSITORIES_LIST, |label| Some(label.to_owned()))?;
    let all = repositories.of(&tenant);
    let rest = &all[after.map_or(0, |after| all.partition_point(|followed| followed.label <= after))..];
    let (shown, later) = rest.split_at(paging.limit().min(rest.len()));
    let mut items = Vec::new();
    for followed in shown {
        items.push(describe(followed).await?);
    }
    let next = shown.last().filter(|_| !later.is_empty()).map(|last| page::encode(REPOSITORIES_LIST, &last.label));
    Ok(json(&v1::RepositoryPage { items, next }))
}

async fn describe(followed: &Followed) -> Result<v1::Repository, ApiError> {
    let Status { state, error, fetched_at, .. } = followed.status();
    let history = match followed.upstream {
        Some(_) => followed.history(),
        // No task keeps it up to date.
        None => followed.view(Instant::now()).await?.history,
    };
    let missing = followed.missing_diffs().into_iter().take(MISSING_DIFFS_MAX);
    Ok(v1::Repository {
        name: followed.name.as_ref().map(|name| name.as_str().to_owned()),
        state: state.name().to_owned(),
        error,
        commits: history.commit_count() as u64,
        tags: history.tag_count() as u64,
        fetched_at: fetched_at.map(UnixNanos::to_text),
        missing_diffs: missing.map(|(commit, error)| v1::MissingDiff { commit: commit.to_string(), error }).collect(),
    })
}
