//! What `get --as-of` and `list --as-of` say when they cannot show the past.

use plimsoll_client::Error;
use plimsoll_client::wire::http::v1::UnknownPast;
use plimsoll_client::wire::problem::Kind;
use serde_json::json;

use crate::failure::Failure;
use crate::printer::{Lines, Printer, counted, shell_option};

/// As many as a node names on one page.
const NAMED_MAX: usize = 100;

/// The failure to read the past of one artifact.
pub(super) fn failure(artifact_id: &str, time: &str, error: Error) -> Failure {
    let log = format!("plimsoll artifacts log {}", shell_option("artifact", artifact_id));
    let hint = match error.kind() {
        Some(Kind::NotProjected) => Some(format!("See its writes: {log}")),
        Some(Kind::PastUnknown) => Some(format!("See the writes that are still stored: {log}")),
        _ => None,
    };
    let tried = format!("read {artifact_id:?} as of {time}");
    Failure::Request { tried, error: Box::new(error), hint: hint.map(Into::into) }
}

/// Adds the unknown artifacts of one page to those of the pages before it.
pub(super) fn add_unknown(all: &mut UnknownPast, page: Option<&UnknownPast>) {
    let Some(page) = page else { return };
    all.count += page.count;
    all.artifact_ids.extend_from_slice(&page.artifact_ids);
    all.artifact_ids.truncate(NAMED_MAX);
}

/// Names the artifacts that a list of the past may lack, and then fails, unless the user has allowed that.
pub(super) fn check_known(unknown: &UnknownPast, allow_incomplete: bool, printer: &mut Printer) -> Result<(), Failure> {
    if unknown.count == 0 {
        return Ok(());
    }
    let flushed = printer.flush();
    printer.remark_or(&json!({"unknown": unknown}), || {
        let artifacts = counted(unknown.count, "artifact");
        let mut lines = Lines::from(format!(
            "plimsoll: warning: the result leaves out {artifacts} whose state at that time is unknown after a purge:"
        ));
        lines.extend(unknown.artifact_ids.iter().map(|id| format!("  {id}")));
        let unnamed = unknown.count.saturating_sub(unknown.artifact_ids.len() as u64);
        lines.extend((unnamed > 0).then(|| format!("  and {unnamed} more")));
        lines
    });
    if allow_incomplete {
        return flushed;
    }
    let detail = "the result may be incomplete. Narrow the --prefix, or accept it with --allow-incomplete".to_owned();
    Err(Failure::Refused { detail })
}
