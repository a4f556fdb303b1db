//! `plimsoll set`: posts a transition without JSON.
//!
//! It posts every value that the user has given, even if the artifact already has it. So the latest command wins in every region. And if
//! two authors have set the same status, it stays when one of them is undone.

mod pull_request;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use plimsoll_client::wire::http::v1::{Accepted, Attributes, NewTransition, Projection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, CursorQuery, Error, PostOptions, UnixNanos};
use plimsoll_domain::command_ids::SET_REPEAT_PREFIX;
use plimsoll_domain::id::{DocumentUrl, Status, Title};
use plimsoll_domain::projection::{AttributeFilter, AttributeName};
use plimsoll_node::platform::system_time;
use serde_json::{Value, json};

use self::pull_request::PullRequest;
use super::retired::{self, command_for};
use super::times::day_or_time;
use super::{post, staleness};
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::Printer;
use crate::printer::table::to_the_second;

/// How long `--remove-pull-request` waits for the link to arrive, in case another node has only just accepted it.
const LINK_WAIT: Duration = Duration::from_secs(1);

const OTHER_VALUES: [&str; 6] =
    ["title", "link", "attribute", "remove_attribute", "pull_request", "remove_pull_request"];

#[derive(Debug, Args)]
pub(crate) struct SetArguments {
    /// The artifact.
    #[arg(value_name = "ARTIFACT_ID")]
    artifact_id: String,
    /// The new status. It is required unless the artifact already has one.
    #[arg(value_parser = |text: &str| Status::parse(text), required_unless_present_any = OTHER_VALUES)]
    status: Option<Status>,
    /// The artifact's title.
    #[arg(long, value_name = "TEXT", value_parser = |text: &str| Title::parse(text))]
    title: Option<Title>,
    /// The URL of the artifact's document.
    #[arg(long, value_name = "URL", value_parser = |text: &str| DocumentUrl::parse(text))]
    link: Option<DocumentUrl>,
    /// Set an attribute to a string, such as owner=ann. Repeat a name to set it to a list.
    #[arg(long, value_name = "NAME=VALUE", value_parser = AttributeFilter::parse)]
    attribute: Vec<AttributeFilter>,
    /// Remove an attribute. You can repeat this option.
    #[arg(long, value_name = "NAME", value_parser = AttributeName::parse)]
    remove_attribute: Vec<AttributeName>,
    /// A pull request that implements the artifact, for `plimsoll where` to follow.
    #[arg(long, value_name = "URL", value_parser = PullRequest::parse)]
    pull_request: Option<PullRequest>,
    /// A pull request that `plimsoll where` should no longer follow, such as a reverted one. The history keeps it.
    #[arg(long, value_name = "URL", value_parser = PullRequest::parse)]
    remove_pull_request: Option<PullRequest>,
    /// When the change happened, such as 2026-12-24 or 2026-12-24T18:00:00Z. The default is now.
    #[arg(long, value_name = "TIME", value_parser = day_or_time)]
    at: Option<UnixNanos>,
    #[command(flatten)]
    replication: AckArguments,
}

pub(crate) async fn set(client: &Client, arguments: &SetArguments, printer: &mut Printer) -> Result<(), Failure> {
    arguments.check_no_contradiction()?;
    let (client, id) = (&client.with_ack(arguments.replication.ack), &arguments.artifact_id);
    let stored = staleness::with_warning(client, printer, async |client, _| read(client, arguments).await).await?;
    arguments.check_linked(stored.as_ref())?;
    let transition = arguments.transition(stored.as_ref())?;
    let mut posted = post(client, &transition).await;
    if let Some(stored) = &stored
        && posted.as_ref().is_err_and(|error| error.problem().is_some_and(post::needs_status))
    {
        posted = link_with_status(client, transition, stored).await;
    }
    let accepted = posted.map_err(Failure::request(format!("set {id:?}")))?;
    // Each run has a new id. So this happens only if the client has retried the post, and somebody has undone it in between.
    if accepted.undone {
        post::remark_undone(&accepted, printer)?;
    }
    print_result(client, arguments, printer).await
}

/// The artifact before the post, unless it is new.
async fn read(client: &Client, arguments: &SetArguments) -> Result<Option<Projection>, Failure> {
    let id = &arguments.artifact_id;
    let mut stored = client.projection(id).await;
    if let Ok(projection) = &stored
        && arguments.check_linked(Some(projection)).is_err()
    {
        let if_none_match = Some(projection.committed_version.clone());
        if client.cursor(id, &CursorQuery { wait: LINK_WAIT, if_none_match, contains: None }).await.is_ok() {
            stored = client.projection(id).await;
        }
    }
    match stored {
        Ok(projection) => Ok(Some(projection)),
        Err(error) if error.kind() != Some(Kind::NotProjected) => Err(Failure::request(format!("set {id:?}"))(error)),
        Err(_) if arguments.status.is_some() => Ok(None),
        Err(error) => Err(retired::failure(client, id, format!("change {id:?} without a STATUS"), error).await),
    }
}

async fn post(client: &Client, transition: &NewTransition) -> Result<Accepted, Error> {
    Ok(client.post(transition, &PostOptions::default()).await?.body().clone())
}

/// A node that is not upgraded yet refuses a new ref without a status. So this posts the ref with the artifact's present status, dated one
/// nanosecond before that status was set, so that it cannot replace a newer one.
async fn link_with_status(
    client: &Client,
    mut transition: NewTransition,
    stored: &Projection,
) -> Result<Accepted, Error> {
    let refs = std::mem::take(&mut transition.produced_refs);
    if transition.has_values() {
        post(client, &transition).await?;
    }
    let status_at = UnixNanos::from_rfc3339(stored.occurred_at.as_ref().unwrap_or(&stored.since)).unwrap_or_default();
    let id = format!("{SET_REPEAT_PREFIX}{}", transition.transition_id);
    let link = NewTransition::new(&stored.artifact_id, id, &stored.status).with_refs(refs);
    post(client, &link.occurred_at(status_at.before(Duration::from_nanos(1)).to_text())).await
}

async fn print_result(client: &Client, arguments: &SetArguments, printer: &mut Printer) -> Result<(), Failure> {
    let id = &arguments.artifact_id;
    let after = match client.projection(id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, id, format!("read {id:?} after the post"), error).await),
    };
    let mut value = json!(after);
    value["posted"] = 1.into();
    printer.answer(&value, || format!("{id}: {} since {}", after.status, to_the_second(&after.since)))?;
    if !arguments.are_shown_by(&after) {
        printer.flush()?;
        printer.remark(format!(
            "It is superseded by a transition that happened later. See: {}",
            command_for("artifacts explain", id)
        ));
    }
    Ok(())
}

fn draw_id() -> Result<String, Failure> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).ok().context("the system has no random numbers")?;
    Ok(format!("set-{:032x}", u128::from_be_bytes(bytes)))
}

impl SetArguments {
    fn transition(&self, stored: Option<&Projection>) -> Result<NewTransition, Failure> {
        let mut post = NewTransition::without_status(&self.artifact_id, draw_id()?);
        post.status = self.status.as_ref().map(ToString::to_string);
        post.title = self.title.as_ref().map(ToString::to_string);
        post.url = self.link.as_ref().map(ToString::to_string);
        post.attributes = self.attributes();
        post.occurred_at = self.at.map(UnixNanos::to_text);
        // The node then stamps the post later than the version that we have read, even if its clock is behind.
        post.committed_version = stored.map(|stored| stored.committed_version.clone());
        if let Some(pull_request) = &self.pull_request {
            post.produced_refs = pull_request.link(stored, self.at.unwrap_or_else(system_time));
            post.restored_refs = pull_request.names_to_restore(stored);
        }
        if let Some(pull_request) = &self.remove_pull_request {
            post.removed_refs = pull_request.names_in(stored);
        }
        Ok(post)
    }

    fn attributes(&self) -> Attributes {
        let mut texts: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        for given in &self.attribute {
            texts.entry(given.name.to_string()).or_default().push(&given.value);
        }
        let values = texts.into_iter().map(|(name, texts)| match &texts[..] {
            [only] => (name, json!(only)),
            several => (name, json!(several)),
        });
        let removals = self.remove_attribute.iter().map(|name| (name.to_string(), Value::Null));
        values.chain(removals).collect()
    }

    /// Whether the artifact has all the given values.
    fn are_shown_by(&self, shown: &Projection) -> bool {
        let are_removed = |pull_request: &PullRequest| {
            pull_request.names_in(Some(shown)).into_iter().map(|name| shown.removed_refs.contains(&name))
        };
        self.status.as_ref().is_none_or(|status| status.as_str() == shown.status)
            && self.title.as_ref().is_none_or(|title| Some(title.as_str()) == shown.title.as_deref())
            && self.link.as_ref().is_none_or(|link| Some(link.as_str()) == shown.url.as_deref())
            && self.attributes().iter().all(|(name, value)| shown.attributes.get(name).unwrap_or(&Value::Null) == value)
            && self.pull_request.iter().flat_map(are_removed).all(|is_removed| !is_removed)
            && self.remove_pull_request.iter().flat_map(are_removed).all(|is_removed| is_removed)
    }

    fn check_no_contradiction(&self) -> Result<(), Failure> {
        if let Some(given) = self.attribute.iter().find(|given| self.remove_attribute.contains(&given.name)) {
            let detail = format!("--attribute and --remove-attribute both name {:?}", given.name.as_str());
            return Err(Failure::Config { detail });
        }
        if let (Some(linked), Some(removed)) = (&self.pull_request, &self.remove_pull_request)
            && linked.name == removed.name
        {
            let detail = format!("--pull-request and --remove-pull-request both name {}", linked.name);
            return Err(Failure::Config { detail });
        }
        Ok(())
    }

    fn check_linked(&self, stored: Option<&Projection>) -> Result<(), Failure> {
        let unlinked = self.remove_pull_request.as_ref().filter(|removed| removed.names_in(stored).is_empty());
        let Some(PullRequest { url, .. }) = unlinked else { return Ok(()) };
        let id = &self.artifact_id;
        let command = command_for("get", id);
        Err(Failure::Missing {
            detail: format!("cannot remove {url}: it is not linked to {id:?}. See its pull requests: {command}"),
        })
    }
}
