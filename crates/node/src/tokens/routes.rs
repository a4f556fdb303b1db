//! The routes below `/tokens`, and `/whoami`. They need no quorum and no ledger, so they work at a node that is cut off.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::response::{IntoResponse as _, Response};
use futures_util::future::join;
use http::request::Parts;
use http::{StatusCode, header};
use plimsoll_domain::id::{Actor, NotHex, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{ManagedToken, TokenEntry, TokenId, VALID_TOKENS_MAX};
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{NoQuery, Query, any_text, from_json, read_whole};
use plimsoll_server::http::managed_token::{self, NewSecret};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::namesakes;
use plimsoll_server::http::page::{self, List, Paging};
use plimsoll_server::http::prefix_access::PrefixLists;
use plimsoll_server::http::response::json;
use plimsoll_server::http::scopes::{Need, SCOPE_NAMES, Scopes};
use plimsoll_server::{parameters, problems};
use plimsoll_storage::error::Fence;
use plimsoll_wire::http::v1::{CreatedToken, MemberName, NewToken, RevokedToken, Rights, TokenPage};
use plimsoll_wire::problem::Kind;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::view;
use crate::platform::entropy::Entropy;
use crate::typo::is_typo_of;

const TOKENS: List = List::with_letter(b'z');

/// A hundred years.
const LIFETIME_MAX_S: u64 = 36_500 * 86_400;

pub(crate) fn router() -> OpenApiRouter<Mounted<Entropy>> {
    OpenApiRouter::new()
        .routes(routes!(create_token, list_tokens))
        .routes(routes!(revoke_token))
        .routes(routes!(get_rights))
}

problems! {
    OfCreation with JSON_BODY: QuotaExceeded, DiskFull;
    OfList;
    OfRights;
    OfRevocation: NotFound, InvalidField, DiskFull;
}

/// A caller with the scope `tokens`. No rate limit applies, because a leaked token may have used up that of its tenant.
struct TokenManager {
    tenant: TenantId,
    name: Actor,
}

impl FromRequestParts<Mounted<Entropy>> for TokenManager {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Entropy>) -> Result<Self, ApiError> {
        let (tenant, name) = app.access.identify(&head.headers, Need::MANAGE_TOKENS)?;
        app.require_cluster()?;
        Ok(Self { tenant, name })
    }
}

/// Create an API token
///
/// The response has the secret, which is never shown again. The node waits up to three seconds for the other members to store the token.
/// At most 10,000 tokens can be valid at a time.
#[utoipa::path(
    post,
    path = "/tokens",
    request_body = NewToken,
    responses((status = 201, description = "The token and its secret.", body = CreatedToken), OfCreation),
)]
async fn create_token(
    app: App,
    State(entropy): State<Arc<Entropy>>,
    manager: TokenManager,
    _: NoQuery,
    head: Parts,
    body: Body,
) -> Result<Response, ApiError> {
    let room = app.requests.body_memory.of_tenant(&manager.tenant);
    let request: NewToken = from_json(&read_whole(room, &head.headers, body).await?)?;
    let random =
        entropy.draw().map_err(|_| ApiError::new(Kind::Internal, "the operating system gives no random numbers"))?;
    let namesakes = TenantId::parse(request.tenant.as_str())
        .map(|tenant| app.access.namesakes(&tenant, &request.name))
        .unwrap_or_default();
    let is_rotation = request.rotate;
    let secret = NewSecret::of(random, namesakes::newest(&namesakes).filter(|_| is_rotation));
    let now = app.clock.time();
    let is_new_tenant_meant = request.new_tenant;
    let token = parse(request, &secret, manager.name.clone(), now)?;
    if !is_new_tenant_meant {
        refuse_misspelt_tenant(&app, &token.tenant)?;
    }
    if app.access.has_clash_with(&token) {
        let rule = "belongs to another writer of this tenant, which has other scopes or prefixes. An undo by author could not tell \
                    the two apart, so choose another name";
        return Err(invalid("name", rule));
    }
    if !is_rotation && !namesakes.is_empty() && managed_token::is_author(&token) {
        let rule = "has belonged to a writer of this tenant before, and an undo by author could not tell the two apart. Choose another \
                    name. To give the same writer a new secret, set rotate to true (--rotate for `plimsoll tokens create`)";
        return Err(invalid("name", rule));
    }
    let entry = TokenEntry::created(secret.id, token);

    require_replication(&app, "no token was created")?;
    if app.managed_tokens.read().set.valid(now).count() >= VALID_TOKENS_MAX {
        let detail = format!("the cluster has its limit of {VALID_TOKENS_MAX} valid tokens: revoke some first");
        return Err(ApiError::new(Kind::QuotaExceeded, detail));
    }
    app.managed_tokens.merge(vec![entry.clone()]).await?;
    let token = view::of_managed(&entry, now).expect("the entry has its token");
    tracing::info!(id = %entry.id, name = token.name, tenant = token.tenant, by = manager.name.as_str(), "an API token was created");

    let created = CreatedToken { secret: secret.text, token, unconfirmed: push(&app, entry).await };
    Ok((StatusCode::CREATED, [(header::CACHE_CONTROL, "no-store")], json(&created)).into_response())
}

/// The writes of a token for a misspelt tenant would go where no other token can read them.
fn refuse_misspelt_tenant(app: &App, tenant: &TenantId) -> Result<(), ApiError> {
    let mut known = app.access.tenants();
    // A tenant whose tokens have all expired or been revoked still has its data.
    known.extend(
        app.managed_tokens.read().set.after(None).filter_map(|entry| Some(entry.token.as_ref()?.tenant.clone())),
    );
    match known.iter().find(|known| is_typo_of(tenant.as_str(), known.as_str())) {
        Some(similar) if !known.contains(tenant) => Err(invalid(
            "tenant",
            format!(
                "{tenant} would be a new tenant, and is very close to the existing {similar}. If that is meant, set new_tenant to true \
                 (--new-tenant for `plimsoll tokens create`)"
            ),
        )),
        _ => Ok(()),
    }
}

fn parse(request: NewToken, secret: &NewSecret, created_by: Actor, now: UnixNanos) -> Result<ManagedToken, ApiError> {
    let scopes: Scopes = request
        .scopes
        .join("+")
        .parse()
        .map_err(|_| invalid("scopes", format!("must be one or more of {SCOPE_NAMES}")))?;
    let expires_at = match request.expires_in_s {
        None => None,
        Some(seconds @ 1..=LIFETIME_MAX_S) => Some(now.after(Duration::from_secs(seconds))),
        Some(_) => {
            return Err(invalid("expires_in_s", format!("must be from 1 to {LIFETIME_MAX_S}, which is 100 years")));
        }
    };
    let lists =
        PrefixLists { both: request.prefixes, write: request.write_prefixes, are_literal: request.literal_prefixes };
    let limits = lists.into_limits(scopes).map_err(|error| invalid(error.field, error.rule))?;
    Ok(ManagedToken {
        name: Actor::parse(request.name).map_err(|rule| invalid("name", rule))?,
        tenant: TenantId::parse(request.tenant).map_err(|rule| invalid("tenant", rule))?,
        scopes: scopes.bits(),
        limits,
        digest: secret.digest,
        session_digest: secret.session_digest,
        created_by,
        created_at: now,
        expires_at,
    })
}

/// List the API tokens of all tenants
///
/// It includes revoked and expired tokens, and has no secrets. The first page also has the tokens in the settings of this node, which do
/// not count towards `limit`.
#[utoipa::path(
    get,
    path = "/tokens",
    params(Paging),
    responses((status = 200, description = "A page of tokens.", body = TokenPage), OfList),
)]
async fn list_tokens(app: App, _: TokenManager, Query(paging): Query<Paging>) -> Result<Response, ApiError> {
    let after = paging.after(TOKENS, |id| id.parse::<TokenId>().ok())?;
    let mut items = Vec::new();
    if after.is_none() {
        items.extend(view::of_settings(&app.access));
    }
    let now = app.access.now();
    let known = app.managed_tokens.read();
    let mut managed = known.set.after(after).filter_map(|entry| view::of_managed(entry, now));
    items.extend(managed.by_ref().take(paging.limit()));
    let has_more = managed.next().is_some();
    let last_id = items.last().and_then(|last| last.id.as_deref());
    let next = last_id.filter(|_| has_more).map(|id| page::encode(TOKENS, id));
    Ok(json(&TokenPage { items, next }))
}

parameters! {
    struct TokenPath in Path {
        /// The id of a managed token: 16 hex digits.
        #[param(pattern = "^[0-9a-f]{16}$")]
        id: String = any_text,
    }
}

/// Revoke an API token
///
/// A revocation is final, and ends the streams and console sessions of the token. The node waits up to three seconds for the other
/// members. Those in `unconfirmed` may accept the token until they are in contact again, or until you repeat the request there.
#[utoipa::path(
    delete,
    path = "/tokens/{id}",
    params(TokenPath),
    responses((status = 200, description = "The token is revoked at this node.", body = RevokedToken), OfRevocation),
)]
async fn revoke_token(
    app: App,
    manager: TokenManager,
    TokenPath { id }: TokenPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let id: TokenId = id.parse().map_err(|rule: NotHex| invalid("id", rule))?;
    let describe = || view::of_managed(app.managed_tokens.read().set.get(id)?, app.access.now());
    if describe().is_none() {
        // A member that does not answer may have the token. Then it is revoked in advance.
        let have_all_answered = match &app.cluster {
            Some(cluster) => cluster.fetch_tokens().await.is_empty() && cluster.knows_members(),
            None => !app.lacks_peer_port,
        };
        if have_all_answered && describe().is_none() {
            return Err(ApiError::new(Kind::NotFound, format!("no member has a token with the id {id}")));
        }
    }
    // The other members get the revocation even if this node's disk fails.
    let storing = app.managed_tokens.merge(vec![TokenEntry::revoked(id)]);
    let (stored, unconfirmed) = join(storing, push(&app, TokenEntry::revoked(id))).await;
    stored?;
    tracing::info!(%id, by = manager.name.as_str(), unconfirmed = unconfirmed.len(), "an API token was revoked");
    require_replication(&app, "the token is revoked only here")?;
    Ok(json(&RevokedToken { token: describe(), unconfirmed }))
}

/// Read the rights of your own token
///
/// Any valid token can ask, and so can a request without one if the node allows anonymous reads. A page can use it to hide the buttons that
/// its user may not use.
#[utoipa::path(
    get,
    path = "/whoami",
    responses((status = 200, description = "What the request's token may do.", body = Rights), OfRights),
)]
async fn get_rights(app: App, head: Parts) -> Result<Response, ApiError> {
    let (caller, rights) = app.access.rights(&head.headers, app.clock.time().to_text())?;
    app.rate_limits.check(&caller)?;
    NoQuery::of(&head.uri)?;
    Ok(([(header::CACHE_CONTROL, "no-store")], json(&rights)).into_response())
}

/// Returns the members that have not confirmed the entry.
async fn push(app: &App, entry: TokenEntry) -> Vec<MemberName> {
    let Some(cluster) = &app.cluster else { return Vec::new() };
    cluster.push_token(entry).await.iter().map(MemberName::from).collect()
}

/// Refuses if the other members would not get the change, or if this node cannot name them.
fn require_replication(app: &App, consequence: &str) -> Result<(), ApiError> {
    let cause = if app.lacks_peer_port {
        "this member was started without peer_listen"
    } else if app.projections.fence() == Some(Fence::NoMember) {
        "this node is no longer a member of its cluster"
    } else if app.cluster.as_ref().is_some_and(|cluster| !cluster.knows_members()) {
        "this node has not reached its seeds yet"
    } else {
        return Ok(());
    };
    Err(ApiError::new(Kind::NotReady, format!("{cause}, so {consequence}: ask another node")))
}
