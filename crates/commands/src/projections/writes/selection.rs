//! The options that select writes.

use clap::Args;
use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::WriteSelection;
use plimsoll_domain::id::{ArtifactId, Author, TransitionId};

use crate::failure::Failure;
use crate::printer::shell_option;
use crate::projections::times::{exact_text, past_time};

/// An empty value is refused, because it is usually an unset variable of a script.
#[derive(Debug, Clone, Default, PartialEq, Eq, Args)]
pub(super) struct Selection {
    /// Only writes by the API token with this name.
    #[arg(long, value_name = "NAME", value_parser = |text: &str| Author::parse(text))]
    author: Option<Author>,
    /// Only writes that were first accepted at or after this time: RFC 3339, a day (its start in UTC), or a duration ago, such as 90m or 7d.
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    since: Option<UnixNanos>,
    /// Only writes that were first accepted at or before this time.
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    until: Option<UnixNanos>,
    /// Only writes to artifacts whose id begins with this text.
    #[arg(long, value_name = "TEXT", value_parser = |text: &str| ArtifactId::parse(text))]
    prefix: Option<ArtifactId>,
    /// Only writes to this artifact.
    #[arg(long, value_name = "ID", value_parser = |text: &str| ArtifactId::parse(text))]
    artifact: Option<ArtifactId>,
    /// Only the transition with this id.
    #[arg(long, value_name = "ID", value_parser = |text: &str| TransitionId::parse(text))]
    transition: Option<TransitionId>,
    /// Only deletions.
    #[arg(long, conflicts_with = "transition")]
    pub(super) deletions: bool,
}

impl Selection {
    pub(super) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn check_times(&self) -> Result<(), Failure> {
        match (self.since, self.until) {
            (Some(since), Some(until)) if since > until => Err(Failure::Config {
                detail: format!("--since {} is later than --until {}", exact_text(since), exact_text(until)),
            }),
            _ => Ok(()),
        }
    }

    /// The same without the writes that were accepted after a time.
    pub(super) fn up_to(&self, time: UnixNanos) -> Self {
        Self { until: Some(self.until.map_or(time, |until| until.min(time))), ..self.clone() }
    }

    pub(super) fn to_request(&self) -> WriteSelection {
        let mut selection = WriteSelection::default();
        selection.author = self.author.as_ref().map(ToString::to_string);
        selection.since = self.since.map(UnixNanos::to_text);
        selection.until = self.until.map(UnixNanos::to_text);
        selection.prefix = self.prefix.as_ref().map(ToString::to_string);
        selection.artifact_id = self.artifact.as_ref().map(ToString::to_string);
        selection.transition_id = self.transition.as_ref().map(ToString::to_string);
        selection.deletions = self.deletions;
        selection
    }

    /// The options for a command to copy. They have times instead of durations, which would select other writes later.
    pub(super) fn to_options(&self) -> Vec<String> {
        let options = [
            self.author.as_ref().map(|author| shell_option("author", author.as_str())),
            self.since.map(|since| format!("--since {}", exact_text(since))),
            self.until.map(|until| format!("--until {}", exact_text(until))),
            self.prefix.as_ref().map(|prefix| shell_option("prefix", prefix.as_str())),
            self.artifact.as_ref().map(|artifact| shell_option("artifact", artifact.as_str())),
            self.transition.as_ref().map(|transition| shell_option("transition", transition.as_str())),
            self.deletions.then(|| "--deletions".to_owned()),
        ];
        options.into_iter().flatten().collect()
    }
}
