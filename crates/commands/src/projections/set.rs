//! `plimsoll set`: posts a transition without JSON.
//!
//! It posts every value that the user has given, even if the artifact already has it. So the latest command wins in every region. And if
//! two authors have set the same status, it stays when one of them is undone. A repeat of the status also settles a conflict.

mod pull_request;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use plimsoll_client::wire::http::v1::{Attributes, LostDecision, NewTransition, Projection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, CursorQuery, PostOptions, UnixNanos};
use plimsoll_domain::id::{DocumentUrl, Status, Title};
use plimsoll_domain::projection::{AttributeFilter, AttributeName};
use plimsoll_node::platform::system_time;
use serde_json::{Value, json};

use self::pull_request::PullRequest;
use super::retired::{self, command_for};
use super::times::day_or_time;
use super::{conflicts, post, staleness};
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::table::to_the_second;
use crate::printer::{Lines, Printer};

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
    let Before { stored, lost } =
        staleness::with_warning(client, printer, async |client, _| read(client, arguments).await).await?;
    arguments.check_linked(stored.as_ref())?;
    let mut transition = arguments.transition(stored.as_ref())?;
    let mut posted = client.post(&transition, &PostOptions::default()).await;
    // During a rolling upgrade, the node may still run 0.2.0. No member records the field until then, so nothing is lost without it.
    if posted.as_ref().is_err_and(|error| error.problem().is_some_and(|it| it.field.as_deref() == Some("by_person"))) {
        transition.by_person = false;
        posted = client.post(&transition, &PostOptions::default()).await;
    }
    let posted = posted.map_err(Failure::request(format!("set {id:?}")))?;
    // Each run has a new id. So this happens only if the client has retried the post, and somebody has undone it in between.
    if posted.body().undone {
        post::remark_undone(posted.body(), printer)?;
    }
    print_result(client, arguments, lost, printer).await
}

/// The artifact before the post.
struct Before {
    /// `None` if it is new or deleted.
    stored: Option<Projection>,
    lost: Vec<LostDecision>,
}

async fn read(client: &Client, arguments: &SetArguments) -> Result<Before, Failure> {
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
        Ok(projection) => Ok(Before { lost: projection.lost.clone(), stored: Some(projection) }),
        Err(error) if error.kind() != Some(Kind::NotProjected) => Err(Failure::request(format!("set {id:?}"))(error)),
        Err(error) if arguments.status.is_none() => {
            Err(retired::failure(client, id, format!("change {id:?} without a STATUS"), error).await)
        }
        Err(error) if error.retired_version().is_some() => {
            let lost =
                conflicts::lost_to_deletion(client, id).await.map_err(Failure::request(format!("set {id:?}")))?;
            Ok(Before { stored: None, lost })
        }
        Err(_) => Ok(Before { stored: None, lost: Vec::new() }),
    }
}

async fn print_result(
    client: &Client,
    arguments: &SetArguments,
    lost_before: Vec<LostDecision>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let id = &arguments.artifact_id;
    let after = match client.projection(id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, id, format!("read {id:?} after the post"), error).await),
    };
    let mut value = json!(after);
    value["posted"] = 1.into();
    let is_settled = |decision: &LostDecision| arguments.status.is_some() && !after.lost.contains(decision);
    let settled = Vec::from_iter(lost_before.into_iter().filter(is_settled));
    if !settled.is_empty() {
        value["settled"] = json!(settled);
    }
    printer.answer(&value, || {
        let line = format!("{id}: {} since {}", after.status, to_the_second(&after.since));
        let mut lines = Lines::from(conflicts::with_lost(line, &after.lost));
        lines.extend(
            (!settled.is_empty()).then(|| format!("This settles the conflict with {}.", conflicts::names(&settled))),
        );
        lines
    })?;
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
        // People often share an API token, and would otherwise count as one tool, which has no conflict with itself.
        let mut post = NewTransition::without_status(&self.artifact_id, draw_id()?).by_person();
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
