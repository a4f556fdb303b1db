//! `plimsoll set`: posts a transition without JSON.
//!
//! The last command has to win, so a value that looks unchanged is skipped only if all members have the same version of the artifact.
//! Otherwise it is posted again, and a repeated status carries its `since`.

mod plan;
mod pull_request;

use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{Accepted, NewTransition, Projection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, FreshnessTracker, HistoryQuery, PageQuery, PostOptions, UnixNanos};
use plimsoll_domain::id::{DocumentUrl, Status, Title};
use plimsoll_domain::projection::{AttributeFilter, AttributeName};
use serde_json::json;
use tokio::time::{sleep, timeout};

use self::plan::Values;
use self::pull_request::PullRequest;
use super::history::happened_at;
use super::retired::{self, command_for};
use super::times::day_or_time;
use super::{post, staleness};
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::Printer;
use crate::printer::table::to_the_second;

/// How long the members have to confirm a version. In the first seconds of a partition, each repeat waits this long.
const CONFIRMATION_TIME_MAX: Duration = Duration::from_secs(1);

/// The time for replication, before members with different versions are asked again.
const CONFIRMATION_PAUSE: Duration = Duration::from_millis(100);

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
    let tracker = FreshnessTracker::default();
    let before = client.with_freshness_tracker(&tracker).projection(id).await;
    staleness::warn_if_stale(tracker.worst(), printer)?;
    let mut before = match before {
        Ok(projection) => Some(projection),
        Err(error) if error.kind() != Some(Kind::NotProjected) => {
            return Err(Failure::request(format!("set {id:?}"))(error));
        }
        Err(_) if arguments.status.is_some() => None,
        Err(error) => return Err(retired::failure(client, id, format!("change {id:?} without a STATUS"), error).await),
    };
    let values = match &mut before {
        _ if tracker.is_stale() => Values::All,
        Some(stored) if arguments.depends_on(stored) => {
            match timeout(CONFIRMATION_TIME_MAX, confirm(client, stored)).await {
                Ok(Ok(true)) => Values::Changed,
                _ => Values::All,
            }
        }
        _ => Values::Changed,
    };
    let stored = before.as_ref();
    arguments.check_linked(stored)?;
    let failure = |error| Failure::request(format!("set {id:?}"))(error);
    let winner_at = match stored.filter(|_| arguments.pull_request.is_some() || arguments.replication.ack.is_some()) {
        Some(stored) => time_of_winner(client, stored).await.map_err(failure)?,
        None => None,
    };
    let mut transitions = plan::transitions(arguments, stored, winner_at, values)?;
    let mut posted = post_all(client, &transitions).await;
    if values == Values::All && posted.as_ref().is_err_and(refuses_repeat) {
        let values = if tracker.is_stale() { Values::StatusTitleAndLink } else { Values::Changed };
        transitions = plan::transitions(arguments, stored, winner_at, values)?;
        posted = post_all(client, &transitions).await;
    }
    // Each run has new ids, so only a retry can meet an undo.
    for accepted in posted.map_err(failure)?.iter().filter(|accepted| accepted.undone) {
        post::remark_undone(accepted, printer)?;
    }
    print_result(client, arguments, transitions.len(), printer).await
}

async fn print_result(
    client: &Client,
    arguments: &SetArguments,
    posted: usize,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let id = &arguments.artifact_id;
    let after = match client.projection(id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, id, format!("read {id:?} after the post"), error).await),
    };
    let mut value = json!(after);
    value["posted"] = posted.into();
    printer.answer(&value, || {
        let since = to_the_second(&after.since);
        format!("{id}: {} since {since}{}", after.status, if posted == 0 { " (unchanged)" } else { "" })
    })?;
    if plan::changes_a_value(arguments, &after) {
        printer.flush()?;
        printer.remark(format!(
            "It is superseded by a transition that happened later. See: {}",
            command_for("artifacts explain", id)
        ));
    }
    Ok(())
}

/// Whether all members have the version of `stored`, which is read again if it changes meanwhile. It waits while the versions differ: even
/// a member with a lower version can have a write that this node lacks.
///
/// A node that was started without its peer port lists no members. It is never asked, because it reports itself as stale.
async fn confirm(client: &Client, stored: &mut Projection) -> Result<bool, Error> {
    loop {
        let explanation = client.explanation(&stored.artifact_id).await?;
        if explanation.committed_version != stored.committed_version {
            *stored = client.projection(&explanation.artifact_id).await?;
        } else if explanation.members.iter().any(|member| member.same == Some(false)) {
            sleep(CONFIRMATION_PAUSE).await;
        } else {
            return Ok(explanation.members.iter().all(|member| member.same.is_some()));
        }
    }
}

/// When the transition that gives the status happened. Its `since` can be much earlier, even before a retirement that would hide a link.
async fn time_of_winner(client: &Client, stored: &Projection) -> Result<Option<UnixNanos>, Error> {
    let mut query = PageQuery::default();
    loop {
        let page = client.history(&stored.artifact_id, &HistoryQuery::default(), &query).await?;
        let winner = page.items.iter().find(|entry| entry.transition_id == stored.transition_id);
        if winner.is_some() || page.next.is_none() {
            return Ok(UnixNanos::from_rfc3339(winner.map_or(stored.since.as_str(), happened_at)));
        }
        query.page = page.next;
    }
}

async fn post_all(client: &Client, transitions: &[NewTransition]) -> Result<Vec<Accepted>, Error> {
    let mut responses = Vec::new();
    for transition in transitions {
        responses.push(client.post(transition, &PostOptions::default()).await?.body().clone());
    }
    Ok(responses)
}

/// Whether a post may have failed only for the fields that a repeat adds. An artifact has a limit for removed and restored refs.
fn refuses_repeat(error: &Error) -> bool {
    let field = error.problem().and_then(|problem| problem.field.as_deref());
    matches!(field, Some("restored_refs" | "removed_refs"))
}

impl SetArguments {
    /// Whether a write that has not reached the node yet could change what is posted.
    fn depends_on(&self, stored: &Projection) -> bool {
        self.remove_pull_request.is_some() || plan::repeats_a_value(self, stored)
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
        let unlinked = self.remove_pull_request.as_ref().filter(|removed| removed.refs_in(stored).is_empty());
        let Some(PullRequest { url, .. }) = unlinked else { return Ok(()) };
        let id = &self.artifact_id;
        let command = command_for("get", id);
        Err(Failure::Missing {
            detail: format!("cannot remove {url}: it is not linked to {id:?}. See its pull requests: {command}"),
        })
    }
}
