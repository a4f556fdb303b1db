//! Warns on standard error when the statuses that a command shows may be stale. A command that promises a complete result also fails.

use std::pin::pin;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{Freshness, FreshnessState};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, ChangeEvent, Changes, Client, Error, FeedStatus, FeedUpdate, FreshnessTracker};
use serde_json::json;
use tokio::time::{Instant, timeout, timeout_at};

use crate::failure::Failure;
use crate::printer::age::age;
use crate::printer::{Notices, Printer};

/// A feed that is back within this time, as after the expiry of a token, causes no warning. A silent feed is noticed after 10 s, and the
/// sum has to stay below 15 s.
const RECONNECT_GRACE: Duration = Duration::from_secs(3);

/// How long a follower may leave its feed unread without a warning.
const READING_GRACE: Duration = Duration::from_secs(10);

/// Runs a command, and then warns if one of its reads came from a stale node. It also warns after a failure such as "not found".
pub(super) async fn with_warning<T>(
    client: &Client,
    printer: &mut Printer,
    command: impl AsyncFnOnce(&Client, &mut Printer) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let tracker = FreshnessTracker::default();
    let result = command(&client.with_freshness_tracker(&tracker), printer).await;
    let warned = warn_if_stale(tracker.worst(), printer);
    result.and_then(|value| warned.map(|()| value))
}

pub(super) fn warn_if_stale(freshness: Option<Freshness>, printer: &mut Printer) -> Result<(), Failure> {
    let Some(freshness) = freshness.filter(|freshness| freshness.state() != FreshnessState::Current) else {
        return Ok(());
    };
    // On a terminal, the warning belongs below the result, where a long list does not hide it.
    let flushed = printer.flush();
    report(&freshness, &printer.notices());
    flushed
}

/// Warns and fails if the node is stale, for a command whose result is then incomplete.
pub(super) fn fail_if_stale(freshness: Option<Freshness>, result: &str, printer: &mut Printer) -> Result<(), Failure> {
    if freshness.as_ref().is_none_or(|freshness| freshness.state() == FreshnessState::Current) {
        return Ok(());
    }
    warn_if_stale(freshness, printer)?;
    Err(Failure::Passing { detail: format!("{result}, because the node is stale") })
}

/// Whether changes were missed.
pub(super) fn has_gap(error: &Error) -> bool {
    error.kind() == Some(Kind::PositionGone) || matches!(error.cause(), Cause::FeedMoved { .. })
}

/// Reads the change feed for a long-running command, and reports each change of its state once.
pub(super) struct FeedWarnings {
    notices: Notices,
    /// The state of the warning that is in force.
    warned: Option<FeedStatus>,
    disconnected_since: Option<Instant>,
}

impl FeedWarnings {
    pub(super) const fn new(notices: Notices) -> Self {
        Self { notices, warned: None, disconnected_since: None }
    }

    /// [`Changes::begin`], with warnings.
    pub(super) async fn begin(&mut self, changes: &mut Changes) -> Result<(), Error> {
        self.note(changes.status());
        self.wait_for(changes.begin()).await?;
        self.note(changes.status());
        Ok(())
    }

    /// [`Changes::next`], with warnings. Cancelling loses nothing.
    pub(super) async fn next(&mut self, changes: &mut Changes) -> Result<ChangeEvent, Error> {
        loop {
            self.note(changes.status());
            if let FeedUpdate::Change(event) = self.wait_for(changes.next_update()).await? {
                return Ok(event);
            }
        }
    }

    /// [`Changes::step`], with warnings. Cancelling loses nothing.
    pub(super) async fn step(&mut self, changes: &mut Changes) -> Result<Option<ChangeEvent>, Error> {
        self.note(changes.status());
        let event = self.wait_for(changes.step()).await?;
        self.note(changes.status());
        Ok(event)
    }

    /// Waits for reads between two steps of the feed, and warns if they take long. The feed cannot tell, as it is not read meanwhile.
    pub(super) async fn while_reading<T>(&mut self, reads: impl Future<Output = T>) -> T {
        let mut reads = pin!(reads);
        if let Ok(result) = timeout(READING_GRACE, &mut reads).await {
            return result;
        }
        if self.warned.is_none() {
            let state = FreshnessState::Stale.to_string();
            let freshness = Freshness {
                state,
                staleness_ms: None,
                regions_missing: Vec::new(),
                no_contact_ms: None,
                regions_degraded: Vec::new(),
            };
            self.notices.remark_or(&json!({"freshness": freshness}), || warning("still reading them from the node"));
            self.warned = Some(FeedStatus::Connected(freshness));
        }
        reads.await
    }

    /// Waits for a step of the feed, and warns meanwhile if the feed stays disconnected.
    async fn wait_for<T>(&mut self, step: impl Future<Output = T>) -> T {
        let mut step = pin!(step);
        if let Some(since) = self.disconnected_since
            && self.warned != Some(FeedStatus::Disconnected)
        {
            if let Ok(result) = timeout_at(since + RECONNECT_GRACE, &mut step).await {
                return result;
            }
            self.warned = Some(FeedStatus::Disconnected);
            let value = json!({"freshness": {"state": "disconnected"}});
            self.notices.remark_or(&value, || warning("no connection to the change feed; still trying"));
        }
        step.await
    }

    /// Reports the state of a feed, if it has changed.
    pub(super) fn note(&mut self, status: &FeedStatus) {
        let FeedStatus::Connected(freshness) = status else {
            self.disconnected_since.get_or_insert_with(Instant::now);
            return;
        };
        self.disconnected_since = None;
        match freshness.state() {
            // The node reports a backlog as stale if it takes too long.
            FreshnessState::CatchingUp => {}
            FreshnessState::Current => {
                if self.warned.take().is_some() {
                    report(freshness, &self.notices);
                }
            }
            _ => {
                if self.warned.as_ref().is_none_or(|warned| !warned.is_same_state(status)) {
                    self.warned = Some(status.clone());
                    report(freshness, &self.notices);
                }
            }
        }
    }
}

fn report(freshness: &Freshness, notices: &Notices) {
    notices.remark_or(&json!({"freshness": freshness}), || match freshness.state() {
        FreshnessState::Current => "plimsoll: statuses are current again".to_owned(),
        _ => warning(&reason(freshness)),
    });
}

fn warning(reason: &str) -> String {
    format!("plimsoll: warning: statuses may be stale: {reason}")
}

fn reason(freshness: &Freshness) -> String {
    let lag = match freshness.staleness_ms {
        Some(staleness_ms) => {
            format!("changes of the last {} may be missing", age(Duration::from_millis(staleness_ms)))
        }
        None => "it is unknown how far behind they are".to_owned(),
    };
    match (regions(&freshness.regions_missing), regions(&freshness.regions_degraded)) {
        (Some(missing), _) => format!("the node has no contact with {missing}; {lag}"),
        (None, Some(degraded)) => format!("the node has no recent data from some nodes of {degraded}; {lag}"),
        (None, None) => lag,
    }
}

/// `region eu`, or `regions eu and us`.
pub(super) fn regions(names: &[String]) -> Option<String> {
    match names {
        [] => None,
        [region] => Some(format!("region {region}")),
        [others @ .., last] => Some(format!("regions {} and {last}", others.join(", "))),
    }
}
