//! `plimsoll artifacts delete`: deletes the artifacts that the user names, or those that filters select.

mod by_filter;
mod selection;

use clap::Args;
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Outcome, Precondition};
use serde_json::json;

use self::by_filter::{ByFilter, Consent};
use super::retired;
use crate::failure::Failure;
use crate::options::AckArguments;
use crate::printer::Printer;

const UNCONFIRMED_RETIREMENT: &str = "The artifact is deleted, and replication continues. To wait again, repeat the command: \
    `not-projected` then means that enough disks have the deletion.";

#[derive(Debug, Args)]
pub(crate) struct DeleteArguments {
    /// The artifacts. The command stops at the first failure, but continues after an artifact that is deleted already.
    #[arg(value_name = "ARTIFACT_ID")]
    artifact_ids: Vec<String>,
    /// Delete the artifact only if it still has this version on the node. This makes a retry safe.
    #[arg(long, value_name = "VERSION", requires = "artifact_ids")]
    if_match: Option<String>,
    /// Delete only artifacts whose statuses are all undone. Those that have a status again are skipped.
    #[arg(long, conflicts_with = "if_match", requires = "artifact_ids")]
    if_undone: bool,
    #[command(flatten)]
    by_filter: ByFilter,
    /// Do not ask before deleting by filter. This is required without a terminal.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    replication: AckArguments,
}

pub(crate) async fn delete(client: &Client, arguments: &DeleteArguments, printer: &mut Printer) -> Result<(), Failure> {
    let DeleteArguments { artifact_ids, by_filter, .. } = arguments;
    let client = client.with_ack(arguments.replication.ack);
    if artifact_ids.is_empty() {
        let consent = if arguments.yes { Consent::Given } else { Consent::ToAsk };
        return by_filter.delete(&client, consent, printer).await;
    }
    if *by_filter != ByFilter::default() {
        let detail = format!(
            "the id {:?} cannot be combined with filters, --dry-run or --force. Put a value with spaces in quotes",
            artifact_ids[0]
        );
        return Err(Failure::Config { detail });
    }
    let precondition = match &arguments.if_match {
        Some(version) => Precondition::Token(version.clone()),
        None if arguments.if_undone => Precondition::NotProjected,
        None => Precondition::Always,
    };
    delete_by_id(&client, artifact_ids, &precondition, printer).await
}

async fn delete_by_id(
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
                let others = if artifact_ids.len() > 1 { " The other artifacts are deleted too." } else { "" };
                let hint = Some(format!("It is deleted already.{others}").into());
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
