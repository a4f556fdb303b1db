//! The routes below `/backup`, from which `plimsoll backup` reads both planes and the files of packages, of all tenants.
//!
//! The node keeps no state for a backup, and holds no snapshot: facts and events are only ever added, so a reader that goes up to a point
//! has all that the node had there. The rate limit does not apply, as it is that of one tenant.

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequestParts, State};
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{StatusCode, header};
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{LedgerId, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::TokenId;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_server::ledger::errors::{not_found, submit_error};
use plimsoll_ledger_server::ledger::node_ledger::NodeLedger;
use plimsoll_ledger_server::ledger::requests::ledger_of;
use plimsoll_ledger_server::packages::errors::blob_error;
use plimsoll_ledger_server::packages::read_to_end;
use plimsoll_ledger_server::packages::state::Packages;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::record::{Entry, encode_entry};
use plimsoll_server::http::access::Caller;
use plimsoll_server::http::app::App;
use plimsoll_server::http::error::{ApiError, invalid};
use plimsoll_server::http::extract::{NoQuery, Query, from_json, number, read_whole};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::response::json;
use plimsoll_server::tasks::health::LEDGER;
use plimsoll_server::{parameters, problems};
use plimsoll_storage::projection::Position;
use plimsoll_wire::backup::{PIECE_BYTES, encode_records};
use plimsoll_wire::http::v1::{BackupCompleted, BackupFile, BackupFileList, BackupPoint, BackupTenant};
use plimsoll_wire::peer::management::Tokens;
use plimsoll_wire::problem::Kind;
use plimsoll_wire::record::token::encode_token_entry;
use tokio::time::timeout;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::{empty_ledger, last_backup};

/// The approximate size of a page of facts or events, and the most events or files in one.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_ITEMS: usize = 1_000;

/// The leader drops the files of a deleted package within about a second.
const DELETIONS_WAIT_MAX: Duration = Duration::from_secs(3);

pub(crate) fn router() -> OpenApiRouter<Mounted<Packages>> {
    OpenApiRouter::new()
        .routes(routes!(get_backup_point))
        .routes(routes!(get_backup_facts))
        .routes(routes!(get_backup_tokens))
        .routes(routes!(post_backup_completed))
}

/// The routes that need the ledger.
pub(crate) fn ledger_router() -> OpenApiRouter<Mounted<Packages>> {
    OpenApiRouter::new()
        .routes(routes!(get_backup_events))
        .routes(routes!(list_backup_files))
        .routes(routes!(get_backup_piece))
}

/// A caller with the scope `backup`.
struct BackupReader(Caller);

impl<Product: Send + Sync> FromRequestParts<Mounted<Product>> for BackupReader {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Product>) -> Result<Self, ApiError> {
        let caller = app.access.authorize_backup(&head.headers)?;
        app.require_cluster()?;
        Ok(Self(caller))
    }
}

parameters! {
    struct TenantAtPoint in Query {
        /// The `ledger` of the point. If the node has another one by now, the response is 410.
        #[param(value_type = String)]
        ledger: LedgerId = str::parse::<LedgerId>,
        /// The tenant.
        #[param(value_type = String)]
        tenant: TenantId = TenantId::parse,
        /// The tenant's `events` at the point.
        up_to: u64 = number,
    }
}

parameters! {
    struct AfterCursor in Query {
        /// 0, or the cursor of the previous page.
        after: u64 = number,
    }
}

problems! {
    OfBackup: NotFound, PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfBackupReport with JSON_BODY: DiskFull, ProductUnavailable;
}

/// Read the point that a backup goes up to
///
/// With a quorum, the point has all earlier writes to the ledger. A node that is still catching up, or lacks the ledger of its cluster,
/// answers 503.
#[utoipa::path(get, path = "/backup", responses((status = 200, description = "The point.", body = BackupPoint), OfBackup))]
async fn get_backup_point(app: App, _: BackupReader, _: NoQuery) -> Result<Response, ApiError> {
    if app.is_drill {
        let detail =
            "this node was restored for a drill: its backup would have old data, and be the one that a restore takes";
        return Err(ApiError::new(Kind::Forbidden, detail));
    }
    if app.cluster.as_ref().is_some_and(|cluster| !cluster.is_ready()) {
        let detail = "this node is still catching up with its cluster, so a backup of it would be incomplete";
        return Err(ApiError::new(Kind::NotReady, detail).retry_after(Duration::from_secs(5)));
    }
    let time = app.clock.time();
    let LedgerPoint { ledger, tenants, warning } =
        if app.runs_only_projections { without_ledger(&app)? } else { ledger_point(&app).await? };
    let missing = app.cluster.as_ref().and_then(|cluster| cluster.freshness().regions_missing.into_iter().next());
    let warning =
        warning.or_else(|| missing.map(|region| format!("the node receives nothing from the region {region}")));
    let facts = app.projections.fingerprint()?;
    Ok(json(&BackupPoint {
        time: time.to_text(),
        node_id: app.projections.identity().node.to_string(),
        cluster_id: app.cluster.as_ref().map(|cluster| cluster.id().to_string()),
        position: app.projections.position().to_string(),
        facts: facts.count,
        facts_digest: facts.to_string(),
        ledger,
        tenants,
        tokens: app.managed_tokens.read().set.len() as u64,
        warning,
    }))
}

/// The ledger's part of a [`BackupPoint`].
struct LedgerPoint {
    ledger: String,
    tenants: Vec<BackupTenant>,
    warning: Option<String>,
}

async fn ledger_point(app: &App) -> Result<LedgerPoint, ApiError> {
    app.require(&[LEDGER])?;
    let consensus = ledger_of(app)?;
    // A new member is ready for statuses a moment before it has joined the ledger.
    let Some(ledger) = consensus.id() else {
        let detail = "this node has no ledger yet, so a backup of it would have only statuses";
        return Err(ApiError::new(Kind::LedgerNotFormed, detail).retry_after(Duration::from_secs(5)));
    };
    let mut warning = None;
    if consensus.catch_up_with_latest().await.is_err() {
        consensus.prepare_read(false).await.map_err(submit_error)?;
        warning = Some("the node has no quorum of the ledger".to_owned());
    } else if let Ok(dropped) = timeout(DELETIONS_WAIT_MAX, deleted_files_dropped(consensus)).await {
        dropped?;
    }
    let tenants = consensus.ledger().stream_heads()?.into_iter().map(|(tenant, head)| BackupTenant {
        name: tenant.into(),
        events: head.last.number(),
        events_digest: format!("{:032x}", head.history),
    });
    Ok(LedgerPoint { ledger: ledger.to_string(), tenants: tenants.collect(), warning })
}

/// A node that runs only projections has all data only if its cluster uses no ledger.
fn without_ledger(app: &App) -> Result<LedgerPoint, ApiError> {
    let refusal = |advice: &str| {
        let detail =
            format!("this node was started with `--only projections`, so its backup would lack the ledger: {advice}");
        ApiError::new(Kind::ProductUnavailable, detail).retry_after(Duration::from_secs(2))
    };
    let was_empty = empty_ledger::is_noted(&app.projections);
    let mut warning = None;
    if let Some(cluster) = &app.cluster {
        for other in cluster.members().iter().filter(|other| !other.is_gone) {
            let name = other.member.name();
            let runs_ledger = other.is_connected && !other.is_out_of_ledger;
            let had_seat = cluster.has_had_seat(other.member.node);
            if runs_ledger || (had_seat && !was_empty) {
                return Err(refusal(&format!("back up a member that runs it, such as {name}")));
            }
            if had_seat {
                warning = Some(format!("the ledger of {name} is left out, which was empty when this node last saw it"));
            }
        }
    }
    if NodeLedger::of(app).is_some_and(|ledger| ledger.is_closed) && !was_empty {
        return Err(refusal(
            "start it without that setting. If the ledger is empty, it is enough to start and stop it once in that way",
        ));
    }
    Ok(LedgerPoint { ledger: String::new(), tenants: Vec::new(), warning })
}

parameters! {
    struct FactsAtPoint in Query {
        /// The `position` of the point. If it is of another node, the response is 410.
        #[param(value_type = String)]
        position: Position = str::parse::<Position>,
    }
}

/// Read a page of transitions and tombstones for a backup
#[utoipa::path(
    get,
    path = "/backup/facts",
    params(FactsAtPoint, AfterCursor),
    responses(
        (status = 200, description = "The cursor in 8 bytes, big-endian, and then the records.", body = String, content_type = "application/octet-stream"),
        OfBackup,
    ),
)]
async fn get_backup_facts(
    app: App,
    State(packages): State<Arc<Packages>>,
    BackupReader(caller): BackupReader,
    Query((FactsAtPoint { position: end }, AfterCursor { after: sequence })): Query<(FactsAtPoint, AfterCursor)>,
) -> Result<Response, ApiError> {
    let read = || app.projections.facts(Position { sequence, ..end }, PAGE_BYTES, |_| true);
    let page = packages.backup_turns.run(&caller, read).await??;
    let page = page.filter(|_| app.projections.knows(end)).ok_or_else(|| {
        ApiError::new(
            Kind::PositionGone,
            "the position is that of another node: a backup needs the address of one node, not of a balancer",
        )
    })?;
    Ok(page_of(page.up_to, page.facts.iter().map(|(_, fact)| fact)))
}

/// Read a page of managed API tokens for a backup
///
/// It has their hashes and revocations, and no secret. An empty page is the last.
#[utoipa::path(
    get,
    path = "/backup/tokens",
    params(AfterCursor),
    responses(
        (status = 200, description = "The cursor in 8 bytes, big-endian, and then the records.", body = String, content_type = "application/octet-stream"),
        OfBackup,
    ),
)]
async fn get_backup_tokens(app: App, _: BackupReader, Query(AfterCursor { after }): Query<AfterCursor>) -> Response {
    let known = app.managed_tokens.read();
    let rest = known.set.after(Some(TokenId::new(after)));
    let Tokens(entries) = Tokens::page_of(rest.cloned());
    let cursor = entries.last().map_or(after, |entry| entry.id.number());
    page_of(cursor, entries.iter().map(encode_token_entry))
}

/// Read a page of a tenant's events for a backup
#[utoipa::path(
    get,
    path = "/backup/events",
    params(TenantAtPoint, AfterCursor),
    responses(
        (status = 200, description = "The cursor in 8 bytes, big-endian, and then the records.", body = String, content_type = "application/octet-stream"),
        OfBackup,
    ),
)]
async fn get_backup_events(
    app: App,
    _: BackupReader,
    Query((point, AfterCursor { after })): Query<(TenantAtPoint, AfterCursor)>,
) -> Result<Response, ApiError> {
    let (ledger, tenant, up_to) = tenant_at_point(ledger_of(&app)?, point)?;
    let mut cursor = Sequence::new(after);
    let mut entries = Vec::new();
    for event in ledger.events(&tenant, cursor, (PAGE_ITEMS, PAGE_BYTES), |event| event.sequence <= up_to)?.events {
        let text = event.text_apart();
        if let Some(text) = text {
            let parts = ledger.complete_text_parts(&tenant, &text)?.ok_or(LedgerError::Text(text))?;
            entries.extend(parts.into_iter().map(Entry::Text));
        }
        cursor = event.sequence;
        entries.push(Entry::Events(vec![(tenant.clone(), event)]));
        // A text has up to a megabyte.
        if text.is_some() {
            break;
        }
    }
    Ok(page_of(cursor.number(), entries.iter().map(encode_entry)))
}

parameters! {
    struct AfterDigest in Query {
        /// The last digest of the previous page.
        #[param(value_type = Option<String>)]
        after: Option<Digest> = str::parse::<Digest>,
    }
}

/// List the contents of a tenant's files for a backup
///
/// If any content was dropped since the point, the response is 410: read a new point.
#[utoipa::path(
    get,
    path = "/backup/files",
    params(TenantAtPoint, AfterDigest),
    responses((status = 200, description = "A page of the list.", body = BackupFileList), OfBackup),
)]
async fn list_backup_files(
    app: App,
    _: BackupReader,
    Query((point, AfterDigest { after })): Query<(TenantAtPoint, AfterDigest)>,
) -> Result<Response, ApiError> {
    let (ledger, tenant, up_to) = tenant_at_point(ledger_of(&app)?, point)?;
    let blobs = ledger.blobs(&tenant, after.as_ref(), PAGE_ITEMS)?;
    if ledger.stored(&tenant)?.dropped_by > up_to {
        return Err(files_dropped());
    }
    let items = blobs.iter().map(|blob| BackupFile { digest: blob.digest.to_string(), size: blob.size }).collect();
    Ok(json(&BackupFileList { items }))
}

parameters! {
    struct Piece in Query {
        /// The tenant.
        #[param(value_type = String)]
        tenant: TenantId = TenantId::parse,
        /// The content.
        #[param(value_type = String)]
        digest: Digest = str::parse::<Digest>,
        /// Where the piece begins.
        offset: u64 = number,
    }
}

/// Read a piece of a file for a backup
///
/// The node fetches the file if it does not have it. If the content was dropped, the response is 410.
#[utoipa::path(
    get,
    path = "/backup/piece",
    params(Piece),
    responses((status = 200, description = "4 MiB, or the rest.", body = String, content_type = "application/octet-stream"), OfBackup),
)]
async fn get_backup_piece(
    app: App,
    State(packages): State<Arc<Packages>>,
    BackupReader(caller): BackupReader,
    Query(Piece { tenant, digest, offset }): Query<Piece>,
) -> Result<Response, ApiError> {
    let blob = ledger_of(&app)?.ledger().blob(&tenant, &digest)?.ok_or_else(files_dropped)?;
    if offset >= blob.size {
        return Err(not_found("offset"));
    }
    // It is read whole, so that a damaged piece is a problem document and not a broken connection.
    let read = || async {
        let reader = packages
            .blob_store()?
            .read(&tenant, &blob, offset, blob.size.min(offset + PIECE_BYTES))
            .await
            .map_err(blob_error)?;
        Ok(binary(read_to_end(reader).await.map_err(blob_error)?))
    };
    packages.backup_turns.run(&caller, read).await?
}

/// Report a verified backup
///
/// The metric `plimsoll_backup_age_seconds` of this node counts from its time.
#[utoipa::path(
    post,
    path = "/backup/completed",
    request_body = BackupCompleted,
    responses((status = 204, description = "It is noted."), OfBackupReport),
)]
async fn post_backup_completed(
    app: App,
    _: BackupReader,
    _: NoQuery,
    head: Parts,
    body: Body,
) -> Result<StatusCode, ApiError> {
    let room = app.requests.body_memory.of_tenant(&app.access.authenticate(&head.headers)?.tenant);
    let BackupCompleted { time } = from_json(&read_whole(room, &head.headers, body).await?)?;
    let time = UnixNanos::from_rfc3339(&time).ok_or_else(|| invalid("time", "must be the time of a point"))?;
    last_backup::write(&app.projections, time.min(app.clock.time())).await?;
    Ok(StatusCode::NO_CONTENT)
}

fn tenant_at_point(consensus: &Consensus, point: TenantAtPoint) -> Result<(&Ledger, TenantId, Sequence), ApiError> {
    if consensus.id() != Some(point.ledger) {
        return Err(ApiError::new(Kind::PositionGone, "the ledger was replaced while the backup was read"));
    }
    Ok((consensus.ledger(), point.tenant, Sequence::new(point.up_to)))
}

/// Returns when no deleted package has files left. They may be secrets, or too large for the backup.
async fn deleted_files_dropped(consensus: &Consensus) -> Result<(), ApiError> {
    let mut progress = consensus.watch_progress();
    for (tenant, _) in consensus.ledger().stream_heads()? {
        // Only deleted packages are due since the beginning of time.
        while !consensus.ledger().due_packages(&tenant, None, UnixNanos::default(), 1)?.is_empty() {
            progress.changed().await.map_err(|_| ApiError::stopping())?;
        }
    }
    Ok(())
}

fn files_dropped() -> ApiError {
    ApiError::new(Kind::PositionGone, "files were removed while the backup was read")
}

fn page_of(cursor: u64, records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Response {
    binary([&cursor.to_be_bytes()[..], &encode_records(records)].concat())
}

fn binary(bytes: Vec<u8>) -> Response {
    ([(header::CONTENT_TYPE, "application/octet-stream"), (header::CACHE_CONTROL, "no-store")], bytes).into_response()
}
