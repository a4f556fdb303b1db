//! The steps that all reads and writes of the ledger share.

use axum::body::{Body, Bytes, HttpBody as _};
use axum::extract::{FromRequestParts, Request};
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, header};
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::{self as ledger, Command, CommandBody, CommandId, Epochs, Sequence, epochs};
use plimsoll_ledger_storage::{LedgerDisk, LedgerError};
use plimsoll_server::http::access::{Caller, Scope};
use plimsoll_server::http::app::App;
use plimsoll_server::http::concurrency_limits::Permit;
use plimsoll_server::http::error::{ApiError, OPERATOR_RETRY};
use plimsoll_server::http::extract::{
    BODY_BYTES_MAX, IDEMPOTENCY_KEY, MediaType, check_media_type, from_json, optional_header, read_up_to, wants_latest,
};
use plimsoll_server::http::freshness::{STALENESS_MS, staleness_header};
use plimsoll_server::http::mounted::Mounted;
use plimsoll_server::http::response::{APPLICATION_JSON, CACHE_CONTROL};
use plimsoll_storage::error::Fence;
use plimsoll_wire::problem::Kind;
use serde::de::DeserializeOwned;
use utoipa::IntoParams;
use utoipa::openapi::ObjectBuilder;
use utoipa::openapi::path::{Parameter, ParameterIn};

use super::errors::{disk_hangs, ledger_disk_is_full, not_found, refusal_error, submit_error};
use crate::ledger::headers::{command_id, command_id_text};
use crate::ledger::node_ledger::consensus_of;

/// This node's part in the ledger.
pub fn ledger_of(app: &App) -> Result<&Consensus, ApiError> {
    consensus_of(app).ok_or_else(|| {
        let detail = "this node does not take part in the ledger: see its log";
        ApiError::new(Kind::NotReady, detail).retry_after(OPERATOR_RETRY)
    })
}

/// Waits for work that has no deadline of its own, unless the disk of the ledger hangs.
pub async fn unless_disk_hangs<T>(ledger: &Consensus, work: impl Future<Output = T>) -> Result<T, ApiError> {
    // The disk comes first, so that no more work is queued for it.
    tokio::select! {
        biased;
        () = ledger.disk_hung() => Err(disk_hangs()),
        done = work => Ok(done),
    }
}

/// The staleness of the local copy, as a header.
pub fn age_of(ledger: &Consensus) -> HeaderValue {
    staleness_header(ledger.staleness())
}

/// A tenant's request to read.
pub struct Reading {
    pub ledger: Consensus,
    pub tenant: TenantId,
    pub(crate) has_token: bool,
    /// The staleness header of the response.
    pub(crate) age: HeaderValue,
}

impl<Own: Send + Sync> FromRequestParts<Mounted<Own>> for Reading {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Own>) -> Result<Self, ApiError> {
        Self::begin(app, &head.headers).await
    }
}

impl IntoParams for Reading {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let meaning = "`latest` includes the latest changes of all nodes. Without it, the newest ones can be missing.";
        vec![optional_header("Plimsoll-Consistency", meaning, ObjectBuilder::new())]
    }
}

impl Reading {
    /// Waits for the latest, where the client asks for that, or where this node may have shown more than it has now.
    pub(crate) async fn begin(app: &App, headers: &HeaderMap) -> Result<Self, ApiError> {
        let caller = app.authorize(headers, Scope::Read)?;
        let wants_latest = wants_latest(headers)?;
        let ledger = ledger_of(app)?;
        if ledger.reads_may_go_back() && !LedgerDisk::has_room_on(&app.free_bytes) {
            return Err(ledger_disk_is_full());
        }
        let has_caught_up = match ledger.prepare_read(wants_latest).await {
            Err(SubmitError::NoMajority) if ledger.disk_hangs() => return Err(disk_hangs()),
            Err(SubmitError::NoMajority) if !LedgerDisk::has_room_on(&app.free_bytes) => {
                return Err(ledger_disk_is_full());
            }
            prepared => prepared.map_err(submit_error)?,
        };
        Ok(Self::of(ledger, caller, if has_caught_up { HeaderValue::from_static("0") } else { age_of(ledger) }))
    }

    /// To be read after the events whose floors are wanted.
    pub(crate) fn epochs(&self) -> Result<Epochs, LedgerError> {
        epochs(&self.ledger.ledger().tenant(&self.tenant))
    }

    pub(crate) fn of(ledger: &Consensus, Caller { tenant, has_token }: Caller, age: HeaderValue) -> Self {
        Self { ledger: ledger.clone(), tenant, has_token, age }
    }

    pub fn caller(&self) -> Caller {
        Caller { tenant: self.tenant.clone(), has_token: self.has_token }
    }

    /// A 404 with the staleness header, as the item may not have arrived yet.
    pub fn not_found(&self, what: &str) -> ApiError {
        self.aged(not_found(what))
    }

    /// Adds the staleness header to an error.
    pub(crate) fn aged(&self, error: ApiError) -> ApiError {
        error.header(STALENESS_MS, self.age.clone())
    }

    /// An answer of JSON.
    pub fn answer(&self, body: &impl serde::Serialize) -> Response {
        self.answer_ready(to_json(body))
    }

    /// The same, where it is JSON already.
    pub(crate) fn answer_ready(&self, json: impl Into<Body>) -> Response {
        let headers = [
            (header::CONTENT_TYPE, APPLICATION_JSON),
            (header::CACHE_CONTROL, CACHE_CONTROL),
            (STALENESS_MS, self.age.clone()),
        ];
        (headers, json.into()).into_response()
    }
}

pub(crate) fn to_json(body: &impl serde::Serialize) -> Vec<u8> {
    // Most answers fit, and need not be moved as they grow.
    let mut json = Vec::with_capacity(1 << 10);
    serde_json::to_writer(&mut json, body).expect("texts and numbers are JSON, and memory takes all of it");
    json
}

/// An authorized request to write.
pub(crate) struct Writing {
    app: App,
    pub(crate) ledger: Consensus,
    pub(crate) tenant: TenantId,
    pub(crate) actor: Actor,
    pub(crate) id: CommandId,
    /// `None` while the body arrives.
    pub(crate) permit: Option<Permit>,
}

impl<Own: Send + Sync> FromRequestParts<Mounted<Own>> for Writing {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Own>) -> Result<Self, ApiError> {
        Self::begin(app, &head.headers, Scope::Write)
    }
}

impl IntoParams for Writing {
    fn into_params(_: impl Fn() -> Option<ParameterIn>) -> Vec<Parameter> {
        let meaning = "Identifies the request for 7 days: a repeated request, at any node, gets the first response and changes nothing.";
        vec![optional_header(
            "Idempotency-Key",
            meaning,
            ObjectBuilder::new().min_length(Some(1)).max_length(Some(128)),
        )]
    }
}

/// A write that needs the scope `admin`.
pub(crate) struct AdminWriting(pub(crate) Writing);

impl<Own: Send + Sync> FromRequestParts<Mounted<Own>> for AdminWriting {
    type Rejection = ApiError;

    async fn from_request_parts(head: &mut Parts, Mounted { app, .. }: &Mounted<Own>) -> Result<Self, ApiError> {
        Writing::begin(app, &head.headers, Scope::Admin).map(Self)
    }
}

impl Writing {
    fn begin(app: &App, headers: &HeaderMap, scope: Scope) -> Result<Self, ApiError> {
        let (tenant, actor) = app.identify(headers, scope)?;
        let ledger = ledger_of(app)?;
        let id = command_id(headers)?.unwrap_or_else(|| ledger.draw_command_id());
        let permit = Some(app.requests.limits.ledger_writes.acquire_for(&tenant)?);
        Ok(Self { app: app.clone(), ledger: ledger.clone(), tenant, actor, id, permit })
    }

    /// Reads a body, and takes its memory from the tenant's part. The permit is released meanwhile, so that slow clients do not block other
    /// writes.
    pub(crate) async fn receive(&mut self, bytes_max: usize, request: Request) -> Result<Bytes, ApiError> {
        self.permit = None;
        let (head, body) = request.into_parts();
        let room = self.app.requests.body_memory.of_tenant(&self.tenant);
        let text = read_up_to(bytes_max, room, &head.headers, body).await?;
        self.permit = Some(self.app.requests.limits.ledger_writes.acquire_for(&self.tenant)?);
        Ok(text)
    }

    pub(crate) async fn receive_json<T: DeserializeOwned>(&mut self, request: Request) -> Result<T, ApiError> {
        self.receive_json_up_to(BODY_BYTES_MAX, request).await
    }

    /// The same for a route with a limit of its own.
    pub(crate) async fn receive_json_up_to<T: DeserializeOwned>(
        &mut self,
        bytes_max: usize,
        request: Request,
    ) -> Result<T, ApiError> {
        check_media_type(request.headers(), MediaType::Json)?;
        from_json(&self.receive(bytes_max, request).await?)
    }

    /// Reads a JSON object that may be left out.
    pub(crate) async fn receive_optional_json<T: DeserializeOwned + Default>(
        &mut self,
        request: Request,
    ) -> Result<T, ApiError> {
        if request.body().is_end_stream() {
            return Ok(T::default());
        }
        check_media_type(request.headers(), MediaType::Json)?;
        let text = self.receive(BODY_BYTES_MAX, request).await?;
        if text.is_empty() { Ok(T::default()) } else { from_json(&text) }
    }

    /// Whether this node's clock differs from those of the other members.
    pub(crate) fn is_clock_wrong(&self) -> bool {
        self.app.projections.fence() == Some(Fence::Clock)
    }

    /// Submits the request's command. Returns the event that answers it.
    pub(crate) async fn submit(&self, body: impl Into<CommandBody>) -> Result<Sequence, ApiError> {
        self.try_to_submit(body).await.map_err(|error| self.api_error(error))
    }

    /// The same, for callers that handle refusals.
    pub(crate) async fn try_to_submit(&self, body: impl Into<CommandBody>) -> Result<Sequence, SubmitError> {
        self.submit_as(self.id.clone(), body).await
    }

    /// Submits a command that creates something with a random id, and retries if the id is taken.
    pub(crate) async fn submit_drawn<Body: Into<CommandBody>>(
        &self,
        body: impl Fn() -> Body,
    ) -> Result<Sequence, ApiError> {
        loop {
            match self.try_to_submit(body()).await {
                Err(SubmitError::Refused(ledger::Refusal::IdTaken)) => {}
                outcome => return outcome.map_err(|error| self.api_error(error)),
            }
        }
    }

    /// Converts an error. If the outcome is unknown, it has the idempotency key for a retry.
    pub(crate) fn api_error(&self, error: SubmitError) -> ApiError {
        let is_unknown = error == SubmitError::OutcomeUnknown;
        let api_error = submit_error(error);
        if is_unknown { api_error.header(IDEMPOTENCY_KEY.clone(), command_id_text(&self.id)) } else { api_error }
    }

    /// Submits a further command of a request whose first is stored. An error must no longer say that nothing was.
    pub(crate) async fn submit_next(&self, id: CommandId, body: impl Into<CommandBody>) -> Result<Sequence, ApiError> {
        self.submit_as(id, body).await.map_err(|error| match error {
            SubmitError::Refused(refusal) => {
                let mut error = refusal_error(refusal);
                error.problem.detail.push_str(". An earlier part of this request is stored");
                error
            }
            _ => self.api_error(SubmitError::OutcomeUnknown),
        })
    }

    /// Submits a command under its own id, for a request that makes several.
    pub(crate) async fn submit_as(&self, id: CommandId, body: impl Into<CommandBody>) -> Result<Sequence, SubmitError> {
        let body = body.into();
        self.ledger.submit(Command { tenant: self.tenant.clone(), actor: self.actor.clone(), id, body }).await
    }
}
