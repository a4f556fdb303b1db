//! `GET /projections/{artifact_id}/explanation`: why an artifact is what it is.

use axum::response::Response;
use plimsoll_cluster::projection::tokens_elsewhere::TokenThere;
use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::projection::{DecidedRef, Decider, Explanation, RefMark, Token, Why, explain};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_storage::projection::PAGE_ROWS_MAX;
use plimsoll_wire::http::v1::{ExplainedRef, Explanation as Explained, MemberToken, ProducedRef, RefReason, Said};

use super::artifact_path::{ArtifactPath, ArtifactReader};
use crate::http::access::Caller;
use crate::http::app::App;
use crate::http::brief_reads::is_brief;
use crate::http::error::ApiError;
use crate::http::extract::NoQuery;
use crate::http::prefix_access::Reader;
use crate::http::response::cacheable_json;
use crate::problems;
use crate::projections::lost::{self, Authors};

problems! {
    pub(super) OfArtifact: NoSuchRoute, NotProjected, InvalidField;
}

/// Explain the status and refs of an artifact
///
/// Shows the transition that decided each field on this node, and why, the decisions that are or were lost, and the members
/// that have another version at this moment.
#[utoipa::path(
    get,
    path = "/projections/{artifact_id}/explanation",
    tag = "projections",
    params(ArtifactPath),
    responses((status = 200, description = "The explanation.", body = Explained), OfArtifact),
)]
pub(super) async fn get_explanation(
    app: App,
    ArtifactReader(Reader { caller, .. }, artifact): ArtifactReader,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let tenant = &caller.tenant;
    app.projections.cursor(tenant, &artifact).await?.ok_or_else(ApiError::not_projected)?;
    // The members are asked first, so that no explanation is in memory while they answer.
    let members = match &app.cluster {
        None => Vec::new(),
        Some(cluster) => {
            let _permit = app.requests.limits.questions.acquire_as(&caller)?;
            cluster.tokens(tenant, &artifact).await
        }
    };
    let rows_max = if is_brief() { 1 } else { PAGE_ROWS_MAX };
    let explained = app.requests.turns.run(&caller, || explanation(&app, tenant, &artifact, rows_max)).await??;
    let (token, explanation) = explained.ok_or_else(ApiError::not_projected)?;
    let open = app.projections.lost(tenant, &artifact).await?;
    let settled = app.requests.turns.run(&caller, || app.projections.settled(tenant, &artifact)).await??;
    let marks = explanation.deciding_marks();
    let (status, by) = explanation.status.ok_or_else(ApiError::not_projected)?;
    let attributes = explanation.attributes.iter();
    let explained = |decided: &DecidedRef| {
        let removal = marks.get(&decided.key).filter(|(mark, _)| *mark == RefMark::Removed);
        explained_ref(decided, removal.map(|(_, by)| by), &caller)
    };
    Ok(cacheable_json(&Explained {
        artifact_id: artifact.to_string(),
        committed_version: token.to_text(),
        status: status.to_string(),
        status_by: said(&by, &caller),
        lost: lost::decisions(&open.decisions, Authors::for_caller(&caller)),
        settled: lost::decisions(&settled, Authors::for_caller(&caller)),
        title: explanation.title.as_ref().map(|(title, _)| title.to_string()),
        title_by: explanation.title.as_ref().map(|(_, by)| said(by, &caller)),
        url: explanation.url.as_ref().map(|(url, _)| url.to_string()),
        url_by: explanation.url.as_ref().map(|(_, by)| said(by, &caller)),
        attributes: attributes
            .clone()
            .filter_map(|(name, (value, _))| Some((name.to_string(), value.as_ref()?.to_json())))
            .collect(),
        attributes_by: attributes.map(|(name, (_, by))| (name.to_string(), said(by, &caller))).collect(),
        produced_refs: explanation.refs.iter().map(explained).collect(),
        members: members.iter().map(|there| member(there, token)).collect(),
    }))
}

/// The token of an artifact, and why it is what it is; `None` where it is not projected here. The two are of one moment
/// unless a write came between, and then the explanation is the newer one.
pub(super) async fn explanation(
    app: &App,
    tenant: &TenantId,
    artifact: &ArtifactId,
    rows_max: usize,
) -> Result<Option<(Token, Explanation)>, ApiError> {
    let Some(cursor) = app.projections.cursor(tenant, artifact).await? else { return Ok(None) };
    let facts = app.projections.visible_facts(tenant, artifact, rows_max, |_| true).await?;
    let mut explanation = explain(&facts);
    // A long history is read only in part, but a status or an attribute from before that part may still stand.
    if let Some(oldest) = facts.last() {
        let older = app.projections.deciding_facts_before(tenant, artifact, oldest.place()).await?;
        if !older.is_empty() {
            explanation = Explanation { refs: explanation.refs, ..explain(facts.iter().chain(&older)) };
        }
    }
    Ok(Some((cursor.token, explanation)))
}

/// A transition as a caller may see it: authors are for callers with an API token.
pub(super) fn said(by: &Decider, caller: &Caller) -> Said {
    Said {
        transition_id: by.transition.to_string(),
        stamp: by.place.stamp().to_string(),
        occurred_at: by.place.occurred_at().map(UnixNanos::to_text),
        author: if caller.has_token { by.author.as_ref().map(ToString::to_string) } else { None },
    }
}

fn explained_ref(decided: &DecidedRef, removed_by: Option<&Decider>, caller: &Caller) -> ExplainedRef {
    let why = match decided.why {
        Why::Alone => RefReason::Alone,
        Why::Resolved => RefReason::Resolved,
        Why::Later => RefReason::Later,
    };
    ExplainedRef {
        stands: stands(decided),
        by: said(&decided.by, caller),
        why: why.to_string(),
        removed_by: removed_by.map(|by| said(by, caller)),
    }
}

pub(super) fn stands(decided: &DecidedRef) -> ProducedRef {
    ProducedRef::from_parts(&decided.key, decided.resolution.as_ref())
}

fn member(there: &TokenThere, here: Token) -> MemberToken {
    MemberToken {
        node_id: there.node.to_string(),
        region: there.region.to_string(),
        committed_version: there.token.flatten().map(|token| token.to_text()),
        same: there.token.map(|token| token == Some(here)),
    }
}
