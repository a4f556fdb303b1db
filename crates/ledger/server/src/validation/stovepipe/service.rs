//! The handlers of the service `Stovepipe`. Each authorizes first, then checks its arguments, and then reads.

use std::sync::Arc;

use async_trait::async_trait;
use http::{HeaderMap, header};
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_ledger_domain::validation::{CommitId, ProjectName, QueueName, RequestNumber};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_server::http::access::{Caller, Scope};
use plimsoll_server::http::extract::wants_latest;
use plimsoll_server::tasks::health::LEDGER;
use plimsoll_storage::options::WallClock;
use tonic::{Request, Response, Status};

use super::history::{histories_of_commit, history, millis};
use super::listing::Listing;
use super::projects::ProjectQuery;
use super::proto::stovepipe_server::Stovepipe;
use super::proto::{self, QueueEnablement};
use super::spelling::Spelling;
use super::status::{invalid, status, with_project_warning};
use crate::ledger::errors::submit_error;
use crate::ledger::requests::ledger_of;
use crate::validation::error::QueueError;
use crate::validation::ingest::{Ingest, ingest};
use crate::validation::queue_handle::{LocalState, QueueHandle};
use crate::validation::state::{VALIDATION, Validation};
use crate::validation::views::nearest_green;

type Reply<Message> = Result<Response<Message>, Status>;

pub(super) struct StovepipeService {
    pub(super) validation: Arc<Validation>,
    pub(super) clock: WallClock,
}

#[async_trait]
impl Stovepipe for StovepipeService {
    /// It needs no token, so it shows no more of the machine than `/healthz` does.
    async fn ping(&self, call: Request<proto::PingRequest>) -> Reply<proto::PingResponse> {
        let message = call.into_inner().message;
        Ok(Response::new(proto::PingResponse {
            message: if message.is_empty() { "pong!".to_owned() } else { format!("echo: {message}") },
            service_name: "stovepipe".to_owned(),
            timestamp: millis((self.clock)()) / 1_000,
            hostname: self.validation.app.projections.identity().node.to_string(),
        }))
    }

    async fn ingest(&self, call: Request<proto::IngestRequest>) -> Reply<proto::IngestResponse> {
        let (headers, call) = split(call);
        let (queue, actor) = self.queue_to_ingest(&headers, &call.queue)?;
        check_enablement(call.enablement)?;
        let call = Ingest { actor, id: queue.ledger.draw_command_id(), force_full: call.force_full };
        match ingest(queue, call).await {
            Ok(request) => Ok(Response::new(proto::IngestResponse {
                id: request.number.id(&queue.settings.name),
                enablement: Some(queue.read(|state| enablement(state, Spelling::default())).await.map_err(status)?),
            })),
            // Messages of git name hosts and paths.
            Err(QueueError::Source(_)) if is_anonymous(&headers) => {
                Err(Status::unavailable("cannot read the repository; a call with an API token shows the cause"))
            }
            Err(error) => Err(status(error)),
        }
    }

    async fn get_request_history_by_id(
        &self,
        call: Request<proto::GetRequestHistoryByIdRequest>,
    ) -> Reply<proto::GetRequestHistoryByIdResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let number = request_number(&queue.settings.name, &call.request_id)?;
        let request = read(queue, &headers, |state| state.request(number)).await?.ok_or_else(request_not_found)?;
        let history = queue.read(|state| history(state, &request, Spelling::of_request(&call.request_id)));
        let proto::RequestHistory { events, request_summary, .. } = history.await.map_err(status)?;
        Ok(Response::new(proto::GetRequestHistoryByIdResponse { events, request_summary }))
    }

    async fn get_request_history_by_uri(
        &self,
        call: Request<proto::GetRequestHistoryByUriRequest>,
    ) -> Reply<proto::GetRequestHistoryByUriResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let commit = CommitId::parse(&call.uri).map_err(|rule| invalid("uri", rule))?;
        let histories =
            read(queue, &headers, |state| histories_of_commit(state, &commit, Spelling::of_commit(&call.uri))).await?;
        if histories.is_empty() {
            return Err(commit_has_no_request());
        }
        Ok(Response::new(proto::GetRequestHistoryByUriResponse { histories }))
    }

    async fn list(&self, call: Request<proto::ListRequest>) -> Reply<proto::ListResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let listing = Listing::parse(&queue.settings, &call)?;
        let page = read(queue, &headers, |state| listing.page(queue.ledger.ledger(), state)).await?;
        page.map(Response::new)
            .ok_or_else(|| Status::unavailable("this node lags behind the one that sent the previous page"))
    }

    async fn nearest_green_commit_that_includes(
        &self,
        call: Request<proto::NearestGreenCommitThatIncludesRequest>,
    ) -> Reply<proto::NearestGreenCommitThatIncludesResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let commit = CommitId::parse(&call.desired_commit_uri).map_err(|rule| invalid("desired_commit_uri", rule))?;
        let project = (!call.project.is_empty()).then(|| ProjectName::parse(call.project.trim()));
        let project = project.transpose().map_err(|rule| invalid("project", rule))?;
        prepare_read(queue, &headers).await?;
        let found = queue.read_verdicts(project.as_ref(), |verdicts| nearest_green(verdicts, &commit));
        let found = found.await.map_err(status)?.ok_or_else(commit_not_on_branch)?;
        let message = found.green.map(|green| proto::NearestGreenCommitThatIncludesResponse {
            closest_containing_commit_uri: Spelling::of_commit(&call.desired_commit_uri).commit(green.commit),
            request_id: green.request_id,
        });
        Ok(with_project_warning(message.unwrap_or_default(), found.warning.is_some()))
    }

    async fn get_project_status_by_id(
        &self,
        call: Request<proto::GetProjectStatusByIdRequest>,
    ) -> Reply<proto::GetProjectStatusByIdResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let number = request_number(&queue.settings.name, &call.request_id)?;
        let request = read(queue, &headers, |state| state.request(number)).await?.ok_or_else(request_not_found)?;
        let query = ProjectQuery { projects: call.projects, page_size: call.page_size, page_token: call.page_token };
        query.answer(queue, &request, Spelling::of_request(&call.request_id)).await
    }

    async fn get_project_status_by_uri(
        &self,
        call: Request<proto::GetProjectStatusByUriRequest>,
    ) -> Reply<proto::GetProjectStatusByUriResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let commit = CommitId::parse(&call.change_uri).map_err(|rule| invalid("change_uri", rule))?;
        let request = read(queue, &headers, |state| state.latest_request(&commit)).await?;
        let request = request.ok_or_else(commit_has_no_request)?;
        let query = ProjectQuery { projects: call.projects, page_size: call.page_size, page_token: call.page_token };
        Ok(query.answer(queue, &request, Spelling::of_commit(&call.change_uri)).await?.map(Into::into))
    }

    async fn get_queue_status(
        &self,
        call: Request<proto::GetQueueStatusRequest>,
    ) -> Reply<proto::GetQueueStatusResponse> {
        let (headers, call) = split(call);
        let queue = self.queue_to_read(&headers, &call.queue)?;
        let commit = (!call.change_uri.is_empty()).then(|| CommitId::parse(&call.change_uri));
        let commit = commit.transpose().map_err(|rule| invalid("change_uri", rule))?;
        let enablement =
            read(queue, &headers, |state| enablement(state, Spelling::of_commit(&call.change_uri))).await?;
        if let Some(commit) = commit {
            queue.read(|state| state.location(&commit)).await.map_err(status)?.ok_or_else(commit_not_on_branch)?;
        }
        Ok(Response::new(proto::GetQueueStatusResponse { queue: call.queue, enablement: Some(enablement) }))
    }
}

impl StovepipeService {
    fn queue_to_read(&self, headers: &HeaderMap, name: &str) -> Result<&Arc<QueueHandle>, Status> {
        self.queue(&self.validation.app.authorize(headers, Scope::Read).map_err(status)?.tenant, name)
    }

    /// A call with a token is always judged by that. Without one, a closed queue looks like an unknown one.
    fn queue_to_ingest(&self, headers: &HeaderMap, name: &str) -> Result<(&Arc<QueueHandle>, Actor), Status> {
        let is_open = |queue: &&Arc<QueueHandle>| queue.settings.open_ingest && queue.settings.name.as_str() == name;
        if is_anonymous(headers)
            && let Some(queue) = self.validation.queues.all().find(is_open)
        {
            self.validation.app.rate_limits.check(&Caller::without_token(&queue.settings.tenant)).map_err(status)?;
            return Ok((queue, Actor::parse("anonymous").expect("it has no control characters")));
        }
        let (tenant, actor) = self.validation.app.identify(headers, Scope::Write).map_err(status)?;
        Ok((self.queue(&tenant, name)?, actor))
    }

    fn queue(&self, tenant: &TenantId, name: &str) -> Result<&Arc<QueueHandle>, Status> {
        let name = QueueName::parse(name).map_err(|rule| invalid("queue", rule))?;
        self.validation.app.require(&[LEDGER, VALIDATION]).map_err(status)?;
        ledger_of(&self.validation.app).map_err(status)?;
        let unknown =
            || invalid("queue", format_args!("{name} is not configured for the tenant {tenant} at this node"));
        self.validation.queues.get(tenant, &name).ok_or_else(unknown)
    }
}

fn split<Message>(call: Request<Message>) -> (HeaderMap, Message) {
    let (metadata, _, message) = call.into_parts();
    (metadata.into_headers(), message)
}

fn is_anonymous(headers: &HeaderMap) -> bool {
    !headers.contains_key(header::AUTHORIZATION)
}

/// Catches up if the client asks for that, or if this node may have shown more than it has now.
async fn prepare_read(queue: &QueueHandle, headers: &HeaderMap) -> Result<(), Status> {
    queue
        .ledger
        .prepare_read(wants_latest(headers).map_err(status)?)
        .await
        .map(drop)
        .map_err(submit_error)
        .map_err(status)
}

/// The first read of a call.
async fn read<Value>(
    queue: &QueueHandle,
    headers: &HeaderMap,
    read: impl Fn(&LocalState<'_>) -> Result<Value, LedgerError>,
) -> Result<Value, Status> {
    prepare_read(queue, headers).await?;
    queue.read(read).await.map_err(status)
}

/// Enablement says whether validation applies to a commit, not whether builds run. So a paused queue is enabled: a client could take
/// `DISABLED` as permission to deploy without a verdict.
fn enablement(state: &LocalState<'_>, spelling: Spelling<'_>) -> Result<proto::QueueEnablementStatus, LedgerError> {
    let oldest = state.queue()?.and_then(|queue| queue.line).map_or(Ok(None), |line| state.commit(line.first))?;
    Ok(proto::QueueEnablementStatus {
        version: 1,
        state: QueueEnablement::Enabled.into(),
        effective_from_commit_uri: oldest.map(|oldest| spelling.commit(oldest.id)).unwrap_or_default(),
        changed_at_ms: state.request(RequestNumber::new(1))?.map_or(0, |first| millis(first.accepted_at)),
    })
}

/// If the field were ignored, a client would believe that it has disabled the queue.
fn check_enablement(value: i32) -> Result<(), Status> {
    match QueueEnablement::try_from(value) {
        Ok(QueueEnablement::Unknown | QueueEnablement::Enabled) => Ok(()),
        Ok(QueueEnablement::Disabled) => {
            Err(Status::unimplemented("a queue cannot be disabled: pause it, or remove it from the configuration"))
        }
        Err(_) => Err(invalid("enablement", "must be a value of QueueEnablement")),
    }
}

fn request_number(queue: &QueueName, id: &str) -> Result<RequestNumber, Status> {
    let qualified = id.strip_prefix("request/").and_then(|rest| rest.rsplit_once('/'));
    let (named_queue, number) = qualified.unwrap_or((queue.as_str(), id));
    let rule = "must be a positive number without leading zeros, or request/<queue>/<number>";
    let number = RequestNumber::parse(number).ok_or_else(|| invalid("request_id", rule))?;
    if named_queue == queue.as_str() { Ok(number) } else { Err(request_not_found()) }
}

fn request_not_found() -> Status {
    Status::not_found("the queue has no such request")
}

fn commit_has_no_request() -> Status {
    Status::not_found("the queue has no request for this commit")
}

fn commit_not_on_branch() -> Status {
    Status::not_found("there is no such commit on the branch")
}
