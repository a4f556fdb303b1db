//! The options that select writes.

use clap::Args;
use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::WriteSelection;
use plimsoll_domain::id::{Actor, ArtifactId, TransitionId};
use plimsoll_domain::prefixes::ends_with_separator;
use plimsoll_domain::projection::ExceptAfter;
use plimsoll_domain::time_span::end_text;

use crate::failure::Failure;
use crate::printer::shell_option;
use crate::projections::times::{day_or_time, end_of_past_time, exact_text, past_time};

/// An empty value is refused, because it is usually an unset variable of a script.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(super) struct Selection {
    /// Only writes by the API token with this name. The log also shows the writes that it has undone, redone or erased.
    #[arg(long, value_name = "NAME", value_parser = Actor::shortened)]
    author: Option<Actor>,
    /// Only writes that were first accepted at or after this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 90m or 7d.
    #[arg(long, value_name = "TIME", value_parser = Since::parse)]
    since: Option<Since>,
    /// Only writes that were first accepted at or before this time. It includes the whole day, minute or second that it names.
    #[arg(long, value_name = "TIME", value_parser = end_of_past_time)]
    until: Option<UnixNanos>,
    /// Leave out the writes that these nodes first accepted after this time. A repair during a partition prints this option.
    #[arg(long, value_name = "TIME@NODES", value_parser = ExceptAfter::parse)]
    except_after: Option<ExceptAfter>,
    /// Only writes to artifacts whose id begins with this text.
    #[arg(long, value_name = "TEXT", value_parser = |text: &str| ArtifactId::parse(text))]
    prefix: Option<ArtifactId>,
    /// Only writes to this artifact.
    #[arg(long, value_name = "ID", value_parser = |text: &str| ArtifactId::parse(text))]
    artifact: Option<ArtifactId>,
    /// Only the transitions with this id. Limited tokens can use one id in several artifacts, so add --artifact for theirs.
    #[arg(long, value_name = "ID", value_parser = |text: &str| TransitionId::parse(text))]
    transition: Option<TransitionId>,
    /// Only deletions.
    #[arg(long, conflicts_with = "transition")]
    pub(super) deletions: bool,
    /// Only a repair has this option.
    #[arg(skip)]
    is_author_shared: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Since {
    time: UnixNanos,
    /// Whether it was given as a duration before now.
    is_relative: bool,
}

impl Since {
    fn parse(text: &str) -> Result<Self, &'static str> {
        Ok(Self { time: past_time(text)?, is_relative: day_or_time(text).is_err() })
    }
}

impl Selection {
    /// The same for a follower that resumes at a position. A duration would now leave out the writes that it has missed.
    pub(super) fn resumed(&self) -> Self {
        Self { since: self.since.filter(|since| !since.is_relative), ..self.clone() }
    }

    pub(super) fn with_shared_author(&self) -> Self {
        Self { is_author_shared: true, ..self.clone() }
    }

    pub(super) fn is_empty(&self) -> bool {
        Self { except_after: None, ..self.clone() } == Self::default()
    }

    /// The prefix, if it also selects longer names: `web` does so with `web-payroll/`.
    pub(super) fn open_prefix(&self) -> Option<&str> {
        self.prefix.as_ref().map(ArtifactId::as_str).filter(|prefix| !ends_with_separator(prefix))
    }

    pub(super) fn check_times(&self) -> Result<(), Failure> {
        match (self.since, self.until) {
            (Some(Since { time: since, .. }), Some(until)) if since > until => Err(Failure::Config {
                detail: format!("--since {} is later than --until {}", exact_text(since), end_text(until)),
            }),
            _ => Ok(()),
        }
    }

    /// The same without the writes that were accepted after a time.
    pub(super) fn up_to(&self, time: UnixNanos) -> Self {
        Self { until: Some(self.until.map_or(time, |until| until.min(time))), ..self.clone() }
    }

    /// The same without `--except-after`, if it has that and an author.
    pub(super) fn without_exception(&self) -> Option<Self> {
        (self.except_after.is_some() && self.author.is_some()).then(|| Self { except_after: None, ..self.clone() })
    }

    /// The same without the writes that some nodes accept after a time.
    pub(super) fn except_after(&self, time: UnixNanos, nodes: &[String]) -> Self {
        if self.until.is_some_and(|until| until <= time) {
            return self.up_to(time);
        }
        let except = ExceptAfter { time, nodes: nodes.iter().filter_map(|node| node.parse().ok()).collect() };
        Self { except_after: self.except_after.clone().or(Some(except)), ..self.clone() }
    }

    pub(super) fn to_request(&self) -> WriteSelection {
        let mut selection = WriteSelection::default();
        selection.author = self.author.as_ref().map(ToString::to_string);
        selection.since = self.since.map(|since| since.time.to_text());
        selection.until = self.until.map(UnixNanos::to_text);
        selection.except_after = self.except_after.as_ref().map(ToString::to_string);
        selection.prefix = self.prefix.as_ref().map(ToString::to_string);
        selection.artifact_id = self.artifact.as_ref().map(ToString::to_string);
        selection.transition_id = self.transition.as_ref().map(ToString::to_string);
        selection.deletions = self.deletions;
        selection.shared_author = self.is_author_shared;
        selection
    }

    /// The options for a command to copy. They have times instead of durations, which would select other writes later.
    pub(super) fn to_options(&self) -> Vec<String> {
        let options = [
            self.author.as_ref().map(|author| shell_option("author", author.as_str())),
            self.is_author_shared.then(|| "--shared-author".to_owned()),
            self.since.map(|since| format!("--since {}", exact_text(since.time))),
            self.until.map(|until| format!("--until {}", end_text(until))),
            self.except_after.as_ref().map(|except| format!("--except-after {except}")),
            self.prefix.as_ref().map(|prefix| shell_option("prefix", prefix.as_str())),
            self.artifact.as_ref().map(|artifact| shell_option("artifact", artifact.as_str())),
            self.transition.as_ref().map(|transition| shell_option("transition", transition.as_str())),
            self.deletions.then(|| "--deletions".to_owned()),
        ];
        options.into_iter().flatten().collect()
    }
}
