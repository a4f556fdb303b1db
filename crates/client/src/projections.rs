//! Reading and retiring projections, and asking how the node is.

use std::time::Duration;

use futures_util::future::join_all;
use http::header::{IF_MATCH, IF_NONE_MATCH};
use http::{Method, StatusCode};
use plimsoll_wire::http::v1::{
    ConflictList, Conflicts, Cursor, CursorsAnswer, CursorsRequest, DeleteRequest, Deletions, Explanation, Health,
    HistoryPage, Projection, Readiness, RetirementPage, UndeleteRequest, Undeleted,
};
use plimsoll_wire::problem::{Kind, Problem};

use crate::ack::Ack;
use crate::attempts::Repeat;
use crate::call::{Call, Client, decode, unexpected};
use crate::endpoint::{projection_path, push_query};
use crate::endpoint_choice::EndpointIndex;
use crate::error::{Cause, Error, Outcome};
use crate::post::Precondition;
use crate::route::Route;
use crate::transport::header_value;

/// Options for reading the version of an artifact.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CursorQuery {
    /// The longest time to wait for `if_none_match` or `contains`, over all attempts: at most 60 s.
    pub wait: Duration,
    /// The version that the caller has: the result is [`CursorState::Unchanged`] if the artifact still has it.
    pub if_none_match: Option<String>,
    /// The transition that must be visible before the node responds. By default, a client that [reads its own
    /// writes](crate::Builder::read_your_writes) waits for its last one.
    pub contains: Option<String>,
}

/// The longest wait.
const WAIT_MAX: Duration = Duration::from_mins(1);

/// The version of an artifact, or that it is unchanged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CursorState {
    /// The current version.
    Current(Cursor),
    /// The version is still the one in [`CursorQuery::if_none_match`].
    Unchanged,
}

/// What a history shows. The default is the transitions that count, of an artifact that has a status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HistoryQuery {
    /// A retired artifact is answered too: with its `retirement`, and the transitions that are not purged yet.
    pub retired: bool,
    /// Like `retired`, and an artifact that has come back is also answered with its latest `retirement` and what that hides.
    pub hidden: bool,
    /// The undone transitions are listed too, even if the artifact has no status without them.
    pub undone: bool,
}

/// Which page of a list to read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PageQuery {
    /// The maximum number of items. The default is that of the node.
    pub limit: Option<u32>,
    /// The `next` of the previous page. The default is the first page.
    pub page: Option<String>,
}

impl PageQuery {
    pub(crate) fn push_to(&self, path: &mut String) {
        if let Some(limit) = self.limit {
            push_query(path, "limit", &limit.to_string());
        }
        if let Some(page) = &self.page {
            push_query(path, "page", page);
        }
    }
}

/// Larger than a page of histories in practice, where each entry may hold 256 refs, and than an artifact with all its refs and attributes.
pub(crate) const PAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

impl Client {
    /// Reads the version of an artifact, or waits for a change.
    ///
    /// # Errors
    /// `not-projected` if the node does not have the artifact; `not-yet-replicated` if the requested transition did not
    /// arrive in time, which is not retried; or the retries are exhausted.
    pub async fn cursor(&self, artifact_id: &str, query: &CursorQuery) -> Result<CursorState, Error> {
        let mut call = match (&query.contains, self.demand(artifact_id)?) {
            (None, Some(demand)) if query.wait.is_zero() || query.if_none_match.is_none() => demand,
            // A node waits either for a transition or for the version to change.
            (None, demand) => Call { demand: demand.map(Box::new), ..cursor_call(artifact_id, None, query.wait)? },
            (contains, _) => cursor_call(artifact_id, contains.as_deref(), query.wait)?,
        };
        if let Some(version) = &query.if_none_match {
            let value = header_value("the version", &format!("\"{version}\"")).map_err(Error::unsent)?;
            call.headers.insert(IF_NONE_MATCH, value);
        }
        let answer = self.call(&self.positioned(call)).await?;
        match answer.status {
            StatusCode::NOT_MODIFIED => Ok(CursorState::Unchanged),
            _ => decode(&answer, Repeat::Read).map(CursorState::Current),
        }
    }

    /// Reads an artifact with its status and refs.
    ///
    /// # Errors
    /// `not-projected` if the node does not have the artifact; `not-yet-replicated` if the client's own last write was
    /// to be included and did not arrive in time; or the retries are exhausted.
    pub async fn projection(&self, artifact_id: &str) -> Result<Projection, Error> {
        self.call_json(&self.positioned(self.about(artifact_id, "")?)).await
    }

    /// A page of an artifact's transitions, the one that happened last first.
    ///
    /// # Errors
    /// As of [`Client::projection`].
    pub async fn history(
        &self,
        artifact_id: &str,
        query: &HistoryQuery,
        page: &PageQuery,
    ) -> Result<HistoryPage, Error> {
        let mut call = self.about(artifact_id, "/transitions")?;
        for (name, is_set) in [("retired", query.retired), ("hidden", query.hidden), ("undone", query.undone)] {
            if is_set {
                push_query(&mut call.path, name, "true");
                // The artifact may have no cursor, so the wait for the client's own last write would fail.
                call.demand = None;
            }
        }
        page.push_to(&mut call.path);
        self.call_json(&self.positioned(call)).await
    }

    /// A page of the latest retirement of each artifact, by id. `since`, in RFC 3339, leaves out earlier retirements, and `author` those
    /// by other API tokens.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn retirements(
        &self,
        since: Option<&str>,
        author: Option<&str>,
        query: &PageQuery,
    ) -> Result<RetirementPage, Error> {
        let mut path = "/retirements".to_owned();
        for (name, value) in [("since", since), ("author", author)] {
            if let Some(value) = value {
                push_query(&mut path, name, value);
            }
        }
        query.push_to(&mut path);
        self.call_json(&Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) }).await
    }

    /// Explains the status and refs of an artifact on the responding node, and shows the members that have another
    /// version at this moment.
    ///
    /// # Errors
    /// As of [`Client::projection`].
    pub async fn explanation(&self, artifact_id: &str) -> Result<Explanation, Error> {
        self.call_json(&self.about(artifact_id, "/explanation")?).await
    }

    /// Lists the conflicts of an artifact: writes that two nodes accepted independently, and of which only one can
    /// count. It also answers for a deleted artifact that has a lost decision.
    ///
    /// # Errors
    /// As of [`Client::projection`].
    pub async fn conflicts(&self, artifact_id: &str) -> Result<Conflicts, Error> {
        self.call_json(&self.about(artifact_id, "/conflicts")?).await
    }

    /// A page of the artifacts that have conflicts. It includes deleted artifacts with a lost decision, which no other list has. A page
    /// can be empty and still have a next one.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn list_conflicts(&self, page: &PageQuery) -> Result<ConflictList, Error> {
        let mut path = "/conflicts".to_owned();
        page.push_to(&mut path);
        self.call_json(&Call { answer_bytes_max: PAGE_BYTES_MAX, ..Call::get(path) }).await
    }

    pub(crate) fn about(&self, artifact_id: &str, what: &str) -> Result<Call, Error> {
        let mut path = projection_path(artifact_id).map_err(Error::unsent)?;
        path.push_str(what);
        let demand = self.demand(artifact_id)?.map(Box::new);
        Ok(Call { answer_bytes_max: PAGE_BYTES_MAX, demand, ..Call::get(path) })
    }

    /// Asks for the cursor of an artifact that contains the client's own last write, where it reads its writes and
    /// remembers one.
    fn demand(&self, artifact_id: &str) -> Result<Option<Call>, Error> {
        let Some(wait) = self.shared().read_your_writes else { return Ok(None) };
        let Some(written) = self.last_written(artifact_id) else { return Ok(None) };
        cursor_call(artifact_id, Some(&written.transition_id), wait).map(Some)
    }

    /// Reads the versions of up to 1,000 artifacts.
    ///
    /// # Errors
    /// The request was rejected, or the retries are exhausted.
    pub async fn cursors(&self, artifact_ids: Vec<String>) -> Result<CursorsAnswer, Error> {
        let call = Call::post_json("/projections/cursors", &CursorsRequest { artifact_ids }, Repeat::Read);
        self.call_json(&self.positioned(call)).await
    }

    /// Retires an artifact; with `if_match`, only if it still has this version on the node.
    ///
    /// Without a version, it is retried only after an attempt that certainly did nothing: each delete is a tombstone of
    /// its own, and a second one would also retire transitions that were posted after the first. With a version, this
    /// cannot happen on the same node: the request is retried there after any temporary failure, and if the artifact is
    /// gone after an attempt of unknown outcome, it counts as retired. Another node, which may not have the first
    /// tombstone, gets the request only if the first attempt certainly did nothing.
    ///
    /// With [`Client::with_ack`], success means that enough disks have the retirement, also after a retry.
    ///
    /// # Errors
    /// `not-projected` if there is nothing to retire, `projection-moved` if the artifact has another version. With
    /// [`Outcome::Unknown`] the delete may have been applied: read the artifact before you delete again.
    pub async fn delete(&self, artifact_id: &str, if_match: Option<&str>) -> Result<(), Error> {
        let precondition = if_match.map_or(Precondition::Always, |token| Precondition::Token(token.to_owned()));
        self.delete_if(artifact_id, &precondition).await
    }

    /// Like [`Client::delete`]. With [`Precondition::NotProjected`], it deletes an artifact only if all its statuses are undone.
    ///
    /// # Errors
    /// As of [`Client::delete`].
    pub async fn delete_if(&self, artifact_id: &str, precondition: &Precondition) -> Result<(), Error> {
        let path = projection_path(artifact_id).map_err(Error::unsent)?;
        let mut call = Call { method: Method::DELETE, repeat: Repeat::IfNotApplied, ..Call::get(path) };
        if *precondition == Precondition::NotProjected {
            call.headers.insert(IF_NONE_MATCH, http::HeaderValue::from_static("*"));
            call.repeat = Repeat::IdempotentHere;
        }
        if let Precondition::Token(version) = precondition {
            let value = header_value("the version", &format!("\"{version}\"")).map_err(Error::unsent)?;
            call.headers.insert(IF_MATCH, value);
            call.repeat = Repeat::IdempotentHere;
        }
        if let Some(ack) = self.ack() {
            ack.add_to(&mut call.headers);
        }
        let needs_others = self.ack().is_some_and(Ack::needs_others);
        let (route, result) = self.call_somewhere(&call).await;
        let error = match result {
            Ok(answer) if answer.status == StatusCode::NO_CONTENT => {
                self.shared().recent_writes().forget(artifact_id);
                return Ok(());
            }
            Ok(answer) => return Err(unexpected(answer.status, "not 204", call.repeat)),
            Err(error) => error,
        };
        let is_ambiguous = error.outcome() == Outcome::Unknown
            && matches!(error.kind(), Some(Kind::NotProjected | Kind::ProjectionMoved));
        if is_ambiguous && self.is_retired(&route, artifact_id).await {
            self.shared().recent_writes().forget(artifact_id);
            // A node answers `not-projected` only once enough disks have the retirement.
            let is_confirmed = !needs_others || error.kind() == Some(Kind::NotProjected);
            return if is_confirmed { Ok(()) } else { Err(self.unconfirmed(&route, error.attempts())) };
        }
        if error.outcome() == Outcome::Applied {
            self.shared().recent_writes().forget(artifact_id);
        }
        Err(error)
    }

    /// Deletes up to 1,000 artifacts, each only if it still has its version on the node. It is retried as [`Client::delete`] is with a
    /// version.
    ///
    /// # Errors
    /// `forbidden` if an artifact is outside the token's prefixes, and then none is deleted; `not-ready` if the node is not current; or
    /// the retries are exhausted. After an error some artifacts may be deleted, and it is safe to repeat the request.
    pub async fn delete_all(&self, request: &DeleteRequest) -> Result<Deletions, Error> {
        let mut call = Call::post_json("/retirements", request, Repeat::IdempotentHere);
        if let Some(ack) = self.ack() {
            ack.add_to(&mut call.headers);
        }
        let result = self.call_json(&Call { answer_bytes_max: PAGE_BYTES_MAX, ..call }).await;
        // A read would otherwise wait for a transition that a deletion may hide.
        for artifact in &request.artifacts {
            self.shared().recent_writes().forget(&artifact.artifact_id);
        }
        result
    }

    /// Undoes the deletions that hide an artifact. The [outcome](Undeleted::outcome) says whether that has brought it back.
    ///
    /// # Errors
    /// `not-projected` if the node has never had the artifact, or the retries are exhausted.
    pub async fn undelete(&self, artifact_id: &str, request: &UndeleteRequest) -> Result<Undeleted, Error> {
        let path = projection_path(artifact_id).map_err(Error::unsent)? + "/undelete";
        let mut call = Call::post_json(&path, request, if request.dry_run { Repeat::Read } else { Repeat::Idempotent });
        if let Some(ack) = self.ack() {
            ack.add_to(&mut call.headers);
        }
        self.call_json(&call).await
    }

    fn unconfirmed(&self, route: &Route, attempts: u32) -> Error {
        let detail = "the deletion is accepted, but the response was lost: it is unknown which other disks have it";
        let cause = Cause::Problem(Box::new(Problem::new(Kind::UnderReplicated, detail)));
        Error::new(cause.into(), Outcome::Applied, attempts).at(self.shared().pool.url(route.at))
    }

    async fn is_retired(&self, route: &Route, artifact_id: &str) -> bool {
        let Ok(call) = cursor_call(artifact_id, None, Duration::ZERO) else { return false };
        let cursor = self.staying_on(route).call(&Call { only: Some(route.at), ..call }).await;
        cursor.is_err_and(|error| error.retired_version().is_some())
    }

    /// Whether the process serves, and which it is.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn health(&self) -> Result<Health, Error> {
        self.call_json(&Call::get("/healthz".to_owned())).await
    }

    /// Whether the node that the client talks to takes reads and writes. One attempt: a node that is not ready is an answer, not a failure.
    ///
    /// # Errors
    /// No node answered.
    pub async fn readiness(&self) -> Result<Readiness, Error> {
        let not_ready = Some(StatusCode::SERVICE_UNAVAILABLE);
        let call = Call { also_success: not_ready, ..Call::get("/readyz".to_owned()) };
        let at = self.shared().pool.pick().await;
        decode(&self.call_once(at, &call).await?, Repeat::Read)
    }

    /// Each endpoint's URL, and which node it is: one attempt at each, at the same time.
    pub async fn nodes(&self) -> Vec<(String, Result<Health, Error>)> {
        let pool = &self.shared().pool;
        let ask = |at: EndpointIndex| async move {
            let answer = self.call_once(at, &Call::get("/healthz".to_owned())).await;
            (pool.url(at).as_ref().to_owned(), answer.and_then(|answer| decode(&answer, Repeat::Read)))
        };
        join_all(pool.endpoints().map(ask)).await
    }
}

/// Asks for the cursor of an artifact.
fn cursor_call(artifact_id: &str, contains: Option<&str>, wait: Duration) -> Result<Call, Error> {
    let mut path = projection_path(artifact_id).map_err(Error::unsent)?;
    path.push_str("/cursor");
    if let Some(transition_id) = contains {
        push_query(&mut path, "contains", transition_id);
    }
    Ok(Call { wait: wait.min(WAIT_MAX), ..Call::get(path) })
}
