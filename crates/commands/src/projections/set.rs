//! `plimsoll set`: posts a transition without JSON. It posts only what differs from the store, unless the node is stale.

use anyhow::Context as _;
use clap::Args;
use plimsoll_client::wire::http::v1::{NewTransition, ProducedRef, Projection};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, FreshnessTracker, PostOptions, UnixNanos};
use plimsoll_domain::id::{DocumentUrl, Status, Title};
use plimsoll_domain::ledger::directives::PullRequestUrl;
use plimsoll_domain::tracking::SET_REPEAT_PREFIX;
use plimsoll_domain::whereabouts::{PullRequestName, pasted_url};
use plimsoll_node::platform::system_time;
use serde_json::json;

use super::retired::{self, command_for};
use super::staleness;
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::Printer;
use crate::printer::table::to_the_second;

#[derive(Debug, Args)]
pub(crate) struct SetArguments {
    /// The artifact.
    #[arg(value_name = "ARTIFACT_ID")]
    artifact_id: String,
    /// The new status. It is required unless the artifact already has one.
    #[arg(value_parser = |text: &str| Status::parse(text), required_unless_present_any = ["title", "link", "pull_request"])]
    status: Option<Status>,
    /// The artifact's title.
    #[arg(long, value_name = "TEXT", value_parser = |text: &str| Title::parse(text))]
    title: Option<Title>,
    /// The URL of the artifact's document.
    #[arg(long, value_name = "URL", value_parser = |text: &str| DocumentUrl::parse(text))]
    link: Option<DocumentUrl>,
    /// A pull request that implements the artifact, for `plimsoll where` to follow.
    #[arg(long, value_name = "URL", value_parser = PullRequest::parse)]
    pull_request: Option<PullRequest>,
    /// When the change happened, such as 2026-12-24 or 2026-12-24T18:00:00Z. The default is now.
    #[arg(long, value_name = "TIME", value_parser = day_or_time)]
    at: Option<UnixNanos>,
    #[command(flatten)]
    replication: AckArguments,
}

#[derive(Debug, Clone)]
struct PullRequest {
    url: PullRequestUrl,
    name: PullRequestName,
}

impl PullRequest {
    fn parse(text: &str) -> Result<Self, &'static str> {
        let parsed = pasted_url(text).and_then(|url| Some(Self { name: PullRequestName::of(&url)?, url }));
        parsed.ok_or("must be the URL of a pull request, such as https://github.com/acme/web/pull/7")
    }

    fn is_among(&self, refs: &[ProducedRef]) -> bool {
        let is_this = |url: &str| Self::parse(url).is_ok_and(|other| other.name == self.name);
        refs.iter().any(|produced| matches!(produced, ProducedRef::Resolved { url, .. } if is_this(url)))
    }

    /// A node takes a resolved ref only with its pending form.
    fn refs(&self, created_at: UnixNanos) -> Vec<ProducedRef> {
        let PullRequestName { repository, number } = &self.name;
        let (target_repo, idempotency_key) = (repository.to_string(), format!("pull-request-{number}"));
        let pending =
            ProducedRef::Pending { target_repo: target_repo.clone(), idempotency_key: idempotency_key.clone() };
        let (url, created_at) = (self.url.to_string(), created_at.to_text());
        vec![pending, ProducedRef::Resolved { target_repo, idempotency_key, number: *number, url, created_at }]
    }
}

/// A day begins at midnight in UTC.
fn day_or_time(text: &str) -> Result<UnixNanos, &'static str> {
    let time = UnixNanos::from_rfc3339(text).or_else(|| UnixNanos::from_rfc3339(&format!("{text}T00:00:00Z")));
    time.ok_or("must be a day or an RFC 3339 time, such as 2026-12-24 or 2026-12-24T18:00:00Z")
}

pub(crate) async fn set(client: &Client, arguments: &SetArguments, printer: &mut Printer) -> Result<(), Failure> {
    let (client, id) = (&client.with_ack(arguments.replication.ack), &arguments.artifact_id);
    let tracker = FreshnessTracker::default();
    let before = client.with_freshness_tracker(&tracker).projection(id).await;
    staleness::warn_if_stale(tracker.worst(), printer)?;
    let before = match before {
        Ok(projection) => Some(projection),
        Err(error) if error.kind() != Some(Kind::NotProjected) => {
            return Err(Failure::request(format!("set {id:?}"))(error));
        }
        Err(_) if arguments.status.is_some() => None,
        Err(error) => return Err(retired::failure(client, id, format!("change {id:?} without a STATUS"), error).await),
    };
    let values = if tracker.is_stale() { Values::All } else { Values::Changed };
    let transitions = transitions(arguments, before.as_ref(), values)?;
    for transition in &transitions {
        client.post(transition, &PostOptions::default()).await.map_err(Failure::request(format!("set {id:?}")))?;
    }
    let after = match client.projection(id).await {
        Ok(projection) => projection,
        Err(error) => return Err(retired::failure(client, id, format!("read {id:?} after the post"), error).await),
    };
    let mut value = json!(after);
    value["posted"] = transitions.len().into();
    printer.answer(&value, || {
        let since = to_the_second(after.since.as_ref().unwrap_or(&after.updated_at));
        format!("{id}: {} since {since}{}", after.status, if transitions.is_empty() { " (unchanged)" } else { "" })
    })?;
    if arguments.differs_from(&after) {
        printer.flush()?;
        printer.remark(format!(
            "It is superseded by a transition that happened later. See: {}",
            command_for("explain", id)
        ));
    }
    Ok(())
}

impl SetArguments {
    fn new_status(&self, stored: Option<&Projection>) -> Option<String> {
        self.status
            .as_ref()
            .map(ToString::to_string)
            .filter(|status| stored.is_none_or(|stored| stored.status != *status))
    }

    fn new_title(&self, stored: Option<&Projection>) -> Option<String> {
        let stored = stored.and_then(|stored| stored.title.as_ref());
        self.title.as_ref().map(ToString::to_string).filter(|title| stored != Some(title))
    }

    fn new_url(&self, stored: Option<&Projection>) -> Option<String> {
        let stored = stored.and_then(|stored| stored.url.as_ref());
        self.link.as_ref().map(ToString::to_string).filter(|url| stored != Some(url))
    }

    fn differs_from(&self, stored: &Projection) -> bool {
        let stored = Some(stored);
        self.new_status(stored).or_else(|| self.new_title(stored)).or_else(|| self.new_url(stored)).is_some()
    }
}

/// Which of the given status, title and link are posted.
#[derive(Clone, Copy)]
enum Values {
    Changed,
    /// For a stale node. Another node may have accepted other values, and the last writer has to win.
    All,
}

fn transitions(
    arguments: &SetArguments,
    stored: Option<&Projection>,
    values: Values,
) -> Result<Vec<NewTransition>, Failure> {
    let stored_refs = stored.map_or(&[][..], |stored| &stored.produced_refs);
    let pull_request = arguments.pull_request.as_ref().filter(|pull_request| !pull_request.is_among(stored_refs));
    let refs = pull_request.map(|pull_request| pull_request.refs(arguments.at.unwrap_or_else(system_time)));
    let mut main = NewTransition::without_status(&arguments.artifact_id, draw_id("set-")?);
    let baseline = match values {
        Values::Changed => stored,
        Values::All => None,
    };
    main.status = arguments.new_status(baseline);
    main.title = arguments.new_title(baseline);
    main.url = arguments.new_url(baseline);
    main.occurred_at = arguments.at.map(UnixNanos::to_text);
    // So it is later than what was read, also at a node whose clock is behind.
    main.committed_version = stored.map(|stored| stored.committed_version.clone());
    let mut transitions = Vec::new();
    match (refs, stored) {
        (Some(refs), Some(stored)) if main.status.is_none() => transitions.push(below_winner(stored)?.with_refs(refs)),
        (Some(refs), _) => main.produced_refs = refs,
        (None, _) => {}
    }
    if main.status.is_some() || main.title.is_some() || main.url.is_some() {
        transitions.push(main);
    }
    // An earlier attempt may have been stored without its acknowledgement, so the same values are written again.
    if let Some(stored) = stored
        && transitions.is_empty()
        && arguments.replication.ack.is_some()
    {
        let mut repeat = below_winner(stored)?;
        repeat.title = arguments.title.as_ref().map(ToString::to_string);
        repeat.url = arguments.link.as_ref().map(ToString::to_string);
        transitions.push(repeat);
    }
    Ok(transitions)
}

/// Only a transition with a status can open a ref. This one repeats the status a nanosecond before the winner, so the winner and `since` stay.
fn below_winner(stored: &Projection) -> Result<NewTransition, Failure> {
    let since = stored.since.as_deref().and_then(UnixNanos::from_rfc3339).ok_or_else(|| Failure::Config {
        detail: "the node has a release before 0.1.6, and can add a pull request, or repeat a write for --ack, only with a new status".to_owned(),
    })?;
    let before = UnixNanos::new(since.get().saturating_sub(1));
    Ok(NewTransition::new(&stored.artifact_id, draw_id(SET_REPEAT_PREFIX)?, &stored.status)
        .occurred_at(before.to_text()))
}

fn draw_id(prefix: &str) -> Result<String, Failure> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).ok().context("the system has no random numbers")?;
    Ok(format!("{prefix}{:032x}", u128::from_be_bytes(bytes)))
}
