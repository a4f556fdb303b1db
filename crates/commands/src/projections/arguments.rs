//! The arguments of `post`, `import`, `cursor`, `history` and `undelete`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use plimsoll_client::UnixNanos;

use super::times::past_time;
use crate::options::{AckArguments, PageArguments};

/// The arguments of `post`.
#[derive(Debug, Args)]
pub(crate) struct PostArguments {
    /// A file with one transition as JSON, or - for standard input.
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Post only if the artifact still has this version on the node.
    #[arg(long, value_name = "VERSION", conflicts_with = "if_not_projected")]
    pub(crate) if_match: Option<String>,
    /// Post only if the artifact does not exist on the node.
    #[arg(long)]
    pub(crate) if_not_projected: bool,
    #[command(flatten)]
    pub(crate) replication: AckArguments,
}

/// The arguments of `import`.
#[derive(Debug, Args)]
pub(crate) struct ImportArguments {
    /// A file of transitions as NDJSON, or - for standard input.
    #[arg(value_name = "FILE")]
    pub(crate) file: PathBuf,
    /// Save the progress in this file, and continue from there if it exists.
    ///
    /// Use the same API token or a renewal of the same JWT, and the same node (with several URLs, any that responded when the import began). You can append to the input,
    /// but imported lines must not change, and --ack does not apply to them.
    #[arg(long, value_name = "STATE_FILE")]
    pub(crate) resume: Option<PathBuf>,
    /// Write the rejected lines, and the lines that were held back, to this file.
    #[arg(long, value_name = "FILE")]
    pub(crate) refused: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) replication: AckArguments,
}

/// The arguments of `cursor`.
#[derive(Debug, Args)]
pub(crate) struct CursorArguments {
    /// The artifact.
    #[arg(value_name = "ARTIFACT_ID")]
    pub(crate) artifact_id: String,
    /// The longest time to wait for --if-none-match or --contains, up to 60 seconds.
    #[arg(long, value_name = "SECONDS", value_parser = wait)]
    pub(crate) wait: Option<Duration>,
    /// The last version you saw. The command prints "unchanged" if it is still current.
    #[arg(long, value_name = "VERSION")]
    pub(crate) if_none_match: Option<String>,
    /// Respond when this transition is visible on the node.
    #[arg(long, value_name = "TRANSITION_ID")]
    pub(crate) contains: Option<String>,
}

/// The arguments of `history`.
#[derive(Debug, Args)]
pub(crate) struct HistoryArguments {
    /// The artifact.
    #[arg(value_name = "ARTIFACT_ID")]
    pub(crate) artifact_id: String,
    /// For a deleted artifact, show who deleted it and its earlier transitions.
    #[arg(long)]
    pub(crate) retired: bool,
    /// Include the transitions that were undone.
    #[arg(long, conflicts_with = "retired")]
    pub(crate) undone: bool,
    #[command(flatten)]
    pub(crate) pages: PageArguments,
}

/// The arguments of `undelete`.
#[derive(Debug, Args)]
pub(crate) struct UndeleteArguments {
    /// The artifacts.
    #[arg(value_name = "ARTIFACT_ID", required_unless_present = "since", conflicts_with_all = ["since", "author"])]
    pub(crate) artifact_ids: Vec<String>,
    /// Restore all artifacts deleted at or after this time, such as 2026-12-24T18:00:00Z or 2h.
    #[arg(long, value_name = "TIME", value_parser = past_time)]
    pub(crate) since: Option<UnixNanos>,
    /// With --since, restore only artifacts deleted by the API token with this name.
    #[arg(long, value_name = "NAME", requires = "since")]
    pub(crate) author: Option<String>,
    /// Accept an --author that is the name of several tokens.
    #[arg(long, requires = "author")]
    pub(crate) shared_author: bool,
    /// Show what would be restored, and change nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

fn wait(text: &str) -> Result<Duration, String> {
    match text.parse::<u64>() {
        Ok(seconds @ 0..=60) => Ok(Duration::from_secs(seconds)),
        _ => Err("must be a whole number of seconds, up to 60".to_owned()),
    }
}
