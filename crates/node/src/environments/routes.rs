//! `/environments`: what runs where, and what ran before.

use axum::body::Body;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use http::{HeaderMap, StatusCode, header};
use plimsoll_cluster::consensus::SubmitError;
use plimsoll_domain::ledger::environments::{
    Command, Deployment, Environment, EnvironmentName, EnvironmentUrl, Event, Target,
};
use plimsoll_domain::ledger::packages::PackageId;
use plimsoll_domain::ledger::{Digest, Epochs, EventBody, Refusal, Rows as _, Sequence, epochs};
use plimsoll_domain::whereabouts::CommitRef;
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1;
use plimsoll_wire::problem::Kind;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use super::reported_commit::ReportedCommit;
use crate::app::App;
use crate::http::documented_problems::{OfDeployment, OfEnvironmentWrite, OfTaggedRead};
use crate::http::error::{ApiError, invalid};
use crate::http::extract::{NoQuery, Query, expected_version, parameters};
use crate::http::ledger::{Writing, entity_tag, to_json};
use crate::http::page::{self, List, Paging};
use crate::http::response::json;
use crate::http::tagged_reads::TaggedReading;

const ENVIRONMENT: &str = "environment";

parameters! {
    struct EnvironmentPath in Path {
        /// The name of the environment, percent-encoded.
        #[param(value_type = String, example = "eu-production", min_length = 1, max_length = 128)]
        name: EnvironmentName = EnvironmentName::parse,
    }
}

pub(crate) fn router() -> OpenApiRouter<App> {
    OpenApiRouter::new()
        .routes(routes!(list_environments))
        .routes(routes!(get_environment, put_environment, delete_environment))
        .routes(routes!(list_deployments))
}

/// List the environments
#[utoipa::path(
    get,
    path = "/environments",
    params(Paging, TaggedReading),
    responses((status = 200, description = "A page of the list.", body = v1::EnvironmentPage), OfTaggedRead),
)]
async fn list_environments(reading: TaggedReading, Query(paging): Query<Paging>) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let after = paging.after(List::Environments, |name| EnvironmentName::parse(name).ok())?;
    let found = reading.ledger.ledger().environments(&reading.tenant, after.as_ref(), limit + 1)?;
    let next = (found.len() > limit).then(|| page::encode(List::Environments, found[limit - 1].name.as_str()));
    let epochs = reading.epochs()?;
    let items = found.iter().take(limit).map(|environment| shown(environment, &epochs)).collect();
    reading.tagged(&v1::EnvironmentPage { items, next })
}

/// Read an environment
///
/// What runs there, since when, and who reported it. The entity tag is its version.
#[utoipa::path(
    get,
    path = "/environments/{name}",
    params(EnvironmentPath, TaggedReading),
    responses((status = 200, description = "The environment.", body = v1::Environment), OfTaggedRead),
)]
async fn get_environment(
    reading: TaggedReading,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
) -> Result<Response, ApiError> {
    let environment = reading.ledger.ledger().environment(&reading.tenant, &name)?;
    let environment = environment.ok_or_else(|| reading.not_found(ENVIRONMENT))?;
    let shown = shown(&environment, &reading.epochs()?);
    reading.with_tag(&shown.current.version.to_string(), to_json(&shown))
}

/// List the deployments of an environment
///
/// What runs there and what ran before, newest first. The history stays when the environment is deleted.
#[utoipa::path(
    get,
    path = "/environments/{name}/history",
    params(EnvironmentPath, Paging, TaggedReading),
    responses((status = 200, description = "A page of the list.", body = v1::DeploymentPage), OfTaggedRead),
)]
async fn list_deployments(
    reading: TaggedReading,
    EnvironmentPath { name }: EnvironmentPath,
    Query(paging): Query<Paging>,
) -> Result<Response, ApiError> {
    let limit = paging.limit();
    let before = paging.after_event(List::Deployments, &reading.epochs()?)?;
    let found = reading.ledger.ledger().deployments(&reading.tenant, &name, before).take(limit + 1);
    let found = found.collect::<Result<Vec<_>, _>>()?;
    if found.is_empty() && before.is_none() {
        return Err(reading.not_found(ENVIRONMENT));
    }
    let epochs = reading.epochs()?;
    let next = (found.len() > limit).then(|| page::encode_event(List::Deployments, found[limit - 1].sequence, &epochs));
    let items = found.iter().take(limit).map(|one| deployment(one, &epochs)).collect();
    reading.tagged(&v1::DeploymentPage { items, next })
}

/// Report what runs in an environment
///
/// Without `If-Match`, this replaces what ran before, or creates the environment. The same report again changes nothing. The package, and
/// the two before it, do not expire.
///
/// A tag is looked up in the repository itself, and the commit that it has now is stored. A repeated request with the same
/// `Idempotency-Key` gets the first response, also if the tag has moved since.
#[utoipa::path(
    put,
    path = "/environments/{name}",
    params(
        EnvironmentPath,
        ("If-Match" = Option<String>, Header, description = "The version that the environment must have, in double quotes, or `*` for any."),
        Writing,
    ),
    request_body = v1::PutEnvironment,
    responses(
        (status = 200, description = "The environment.", body = v1::Environment, headers(
            ("ETag" = String, description = "The version, in double quotes."),
        )),
        OfDeployment,
    ),
)]
async fn put_environment(
    app: App,
    mut writing: Writing,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
    head: Parts,
    body: Body,
) -> Result<Response, ApiError> {
    let expected = expected_version(&head.headers)?;
    let put: v1::PutEnvironment = writing.receive_json(&head, body).await?;
    check_new_name(&writing, &name)?;
    let url = put.url.as_deref().map(url).transpose()?;
    let reported = put.commit.clone();
    let deploy = |target| Command::Deploy { name: name.clone(), target, url: url.clone(), expected: expected.clone() };
    let by = match (writing.try_to_submit(deploy(target(&app, &writing, put).await?)).await, reported) {
        // The same text may have meant another commit the first time: tags move, and nodes fetch them at different times.
        (Err(SubmitError::Refused(Refusal::KeyReused)), Some(text)) => {
            let first = ReportedCommit::parse(&app.repositories, &writing, &text)?.first_subject(&writing).await?;
            writing.submit(deploy(Target::Commit(first.ok_or(Refusal::KeyReused)?))).await?
        }
        (outcome, _) => outcome.map_err(|error| writing.api_error(error))?,
    };
    let environment = deployed_by(&writing, by)?;
    let epochs = epochs(&writing.ledger.ledger().tenant(&writing.tenant))?;
    let tag = entity_tag(environment.current.version_in(&epochs));
    Ok(([(header::ETAG, tag)], json(&shown(&environment, &epochs))).into_response())
}

/// Delete an environment
///
/// For one that is gone, such as a preview. Its packages can expire again, and its history stays.
#[utoipa::path(
    delete,
    path = "/environments/{name}",
    params(
        EnvironmentPath,
        ("If-Match" = Option<String>, Header, description = "The version that the environment must have, in double quotes, or `*` for any."),
        Writing,
    ),
    responses((status = 204, description = "The environment is deleted."), OfEnvironmentWrite),
)]
async fn delete_environment(
    writing: Writing,
    EnvironmentPath { name }: EnvironmentPath,
    _: NoQuery,
    headers: HeaderMap,
) -> Result<StatusCode, ApiError> {
    let expected = expected_version(&headers)?;
    writing.submit(Command::Delete { name, expected }).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// A stray space would make a second environment that looks like the first. One that is stored under such a name stays reachable.
fn check_new_name(writing: &Writing, name: &EnvironmentName) -> Result<(), ApiError> {
    let is_blank = |letter: char| letter.is_whitespace() || matches!(letter, '\u{200b}' | '\u{2060}' | '\u{feff}');
    if name.as_str() != name.as_str().trim_matches(is_blank)
        && writing.ledger.ledger().environment(&writing.tenant, name)?.is_none()
    {
        return Err(invalid("name", "must not begin or end with white space"));
    }
    Ok(())
}

/// Pages link to it, so other schemes are refused.
fn url(text: &str) -> Result<EnvironmentUrl, ApiError> {
    let is_web = |scheme: &str| scheme.eq_ignore_ascii_case("https") || scheme.eq_ignore_ascii_case("http");
    if !text.split_once("://").is_some_and(|(scheme, rest)| is_web(scheme) && !rest.is_empty()) {
        return Err(invalid("url", "must begin with https:// or http://, and have a host"));
    }
    EnvironmentUrl::parse(text).map_err(|rule| invalid("url", rule))
}

async fn target(app: &App, writing: &Writing, put: v1::PutEnvironment) -> Result<Target, ApiError> {
    match (put.package_id, put.manifest_digest, put.commit) {
        (Some(id), None, None) => Ok(Target::Package(id.parse().map_err(|rule| invalid("package_id", rule))?)),
        (None, Some(digest), None) => {
            let digest: Digest = digest.parse().map_err(|rule| invalid("manifest_digest", rule))?;
            Ok(Target::Package(package_with(writing, &digest).await?.ok_or(Refusal::NoSuchPackage)?))
        }
        (None, None, Some(commit)) => {
            // A digest without its prefix looks like a commit of a repository that uses SHA-256.
            if let Some(named) = CommitRef::parse(&commit)
                && let Ok(digest) = format!("blake3:{}", named.digits()).parse()
                && let Some(id) = package_with(writing, &digest).await?
            {
                return Ok(Target::Package(id));
            }
            Ok(Target::Commit(ReportedCommit::parse(&app.repositories, writing, &commit)?.subject(writing).await?))
        }
        _ => Err(ApiError::new(Kind::InvalidField, "give exactly one of package_id, manifest_digest and commit")),
    }
}

async fn package_with(writing: &Writing, manifest: &Digest) -> Result<Option<PackageId>, ApiError> {
    // The package may have been pushed a moment ago in another region.
    writing.ledger.catch_up_with_latest().await?;
    Ok(writing.ledger.ledger().package_by_manifest(&writing.tenant, manifest)?)
}

/// The environment as an event has left it, so that a retry gets the first answer.
fn deployed_by(writing: &Writing, event: Sequence) -> Result<Environment, LedgerError> {
    let (ledger, tenant) = (writing.ledger.ledger(), &writing.tenant);
    match ledger.event(tenant, event)?.map(|event| event.event()).transpose()?.map(|event| event.body) {
        Some(EventBody::Environments(Event::Deployed(environment))) => Ok(*environment),
        _ => Err(ledger.tenant(tenant).damaged("the event of a deployment is missing")),
    }
}

fn shown(environment: &Environment, epochs: &Epochs) -> v1::Environment {
    v1::Environment {
        name: environment.name.to_string(),
        current: deployment(&environment.current, epochs),
        retained_package_ids: environment.retained.iter().map(ToString::to_string).collect(),
    }
}

fn deployment(deployment: &Deployment, epochs: &Epochs) -> v1::Deployment {
    let package = deployment.package.as_ref();
    v1::Deployment {
        version: deployment.version_in(epochs).number(),
        package_id: package.map(|package| package.id.to_string()),
        package_name: package.map(|package| package.name.to_string()),
        manifest_digest: package.map(|package| package.manifest_digest.to_string()),
        commit: CommitRef::at_end_of(deployment.subject.as_str()).map(|commit| commit.to_string()),
        url: deployment.url.clone().map(String::from),
        deployed_at: deployment.deployed_at.to_text(),
        deployed_by: deployment.deployed_by.to_string(),
    }
}
