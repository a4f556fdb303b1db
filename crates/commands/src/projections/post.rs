//! `plimsoll artifacts post` and `delete`.

use std::io::Read as _;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::{Accepted, NewTransition};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Outcome, PostOptions, Posted, Precondition};
use serde_json::json;

use super::arguments::PostArguments;
use super::retired::{self, command_for, redo_command};
use crate::failure::Failure;
use crate::input::open;
use crate::printer::{Printer, shell_word};

/// A node takes no more.
const BODY_BYTES_MAX: u64 = 1024 * 1024;

const UNCONFIRMED_RETIREMENT: &str = "The artifact is deleted, and replication continues. To wait again, repeat the command: \
    `not-projected` then means that enough disks have the deletion.";

pub(crate) async fn post(client: &Client, arguments: &PostArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut text = Vec::new();
    open(&arguments.file)?
        .take(BODY_BYTES_MAX + 1)
        .read_to_end(&mut text)
        .with_context(|| format!("cannot read {}", arguments.file.display()))?;
    let transition = parse(&text).map_err(Failure::Input)?;
    let precondition = match &arguments.if_match {
        Some(token) => Precondition::Token(token.clone()),
        None if arguments.if_not_projected => Precondition::NotProjected,
        None => Precondition::Always,
    };
    let options = PostOptions { precondition, ack: None };
    let posted = client
        .with_ack(arguments.replication.ack)
        .post(&transition, &options)
        .await
        .map_err(Failure::request(format!("post {:?}", transition.transition_id)))?;
    printer.answer(posted.body(), || match &posted {
        Posted::Accepted(body) => format!("accepted {}", body.committed_version),
        Posted::Repeated(body) => format!("repeated {}", body.committed_version),
    })?;
    if posted.body().undone {
        return remark_undone(posted.body(), printer);
    }
    // A callback never gives the status.
    if posted.body().superseded && transition.status.is_some() {
        printer.flush()?;
        printer.remark(format!(
            "It is superseded: a transition or a deletion that happened later decides the status. See: {}",
            command_for("artifacts explain", &transition.artifact_id)
        ));
    }
    Ok(())
}

/// Says that a post has repeated an undone transition.
pub(super) fn remark_undone(accepted: &Accepted, printer: &mut Printer) -> Result<(), Failure> {
    printer.flush()?;
    let command = redo_command(&accepted.artifact_id, &accepted.transition_id);
    printer.remark(format!(
        "This transition was undone, and a repeat does not change that. After a purge, post it with a new id. Otherwise, run: {command}"
    ));
    Ok(())
}

pub(super) fn command_to_retire(ids: &[&String]) -> String {
    let end_of_options = if ids.iter().any(|id| id.starts_with('-')) { "-- " } else { "" };
    let words: Vec<String> = ids.iter().map(|id| shell_word(id)).collect();
    format!("plimsoll artifacts delete {end_of_options}{}", words.join(" "))
}

/// Whether a node has refused to open a ref without a status, because it or another member is not upgraded yet.
pub(super) fn needs_status(problem: &Problem) -> bool {
    problem.known_kind() == Some(Kind::UpgradeNeeded) || problem.field.as_deref() == Some("status")
}

/// Reads a transition; what is no transition is refused as the node would.
fn parse(text: &[u8]) -> Result<NewTransition, Problem> {
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > BODY_BYTES_MAX {
        return Err(Problem::new(Kind::TooLarge, "the transition is larger than 1 MiB"));
    }
    serde_json::from_slice(text).map_err(|error| {
        let kind = if error.is_data() { Kind::InvalidField } else { Kind::NotJson };
        Problem::new(kind, format!("the file is not one transition: {error}"))
    })
}

pub(crate) async fn delete(
    client: &Client,
    artifact_ids: &[String],
    precondition: &Precondition,
    printer: &mut Printer,
) -> Result<(), Failure> {
    if matches!(precondition, Precondition::Token(_)) && artifact_ids.len() > 1 {
        return Err(Failure::Config { detail: "--if-match needs a single artifact".to_owned() });
    }
    let mut deleted_before = None;
    for artifact_id in artifact_ids {
        let tried = format!("delete {artifact_id:?}");
        match client.delete_if(artifact_id, precondition).await {
            Ok(()) => {
                printer.answer(&json!({"artifact_id": artifact_id, "retired": true}), || {
                    format!("deleted {artifact_id}")
                })?;
            }
            Err(error)
                if *precondition == Precondition::NotProjected && error.kind() == Some(Kind::ProjectionMoved) =>
            {
                printer.answer(&json!({"artifact_id": artifact_id, "retired": false}), || {
                    format!("skipped {artifact_id}: it has a status")
                })?;
            }
            // So a repeated command continues where it was interrupted.
            Err(error)
                if error.kind() == Some(Kind::NotProjected) && retired::is_deleted(client, artifact_id).await =>
            {
                let hint = Some("It is deleted already. Any other artifacts were deleted now.".into());
                deleted_before.get_or_insert_with(|| Failure::Request { tried, error: Box::new(error), hint });
            }
            Err(error) => {
                let hint = (error.outcome() == Outcome::Applied).then(|| UNCONFIRMED_RETIREMENT.into());
                return Err(Failure::Request { tried, error: Box::new(error), hint });
            }
        }
    }
    deleted_before.map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_transition_is_refused_with_the_same_problem_kind_as_at_the_node() {
        let kind = |text: &[u8]| parse(text).unwrap_err().known_kind().unwrap();
        assert_eq!(kind(b"{"), Kind::NotJson);
        assert_eq!(kind(b""), Kind::NotJson);
        assert_eq!(kind(b"{}"), Kind::InvalidField);
        assert_eq!(kind(b"{\"artifact_id\": 1}"), Kind::InvalidField);
        assert_eq!(kind(&vec![b' '; 1024 * 1024 + 1]), Kind::TooLarge);
    }
}
