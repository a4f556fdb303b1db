//! `plimsoll cluster ledger` and `plimsoll cluster events`.

use std::iter;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, Subcommand};
use plimsoll_client::wire::http::v1::{LedgerEvent, LedgerVerification};
use plimsoll_client::{Client, EventQuery};
use serde_json::Value;

use super::members::{ledger_line, name_of};
use crate::balancer::refuse_balancer;
use crate::failure::Failure;
use crate::printer::{Lines, Printer};

/// What is done with the ledger.
#[derive(Debug, Subcommand)]
pub(crate) enum LedgerCommand {
    /// Form the ledger of a cluster
    ///
    /// `plimsoll cluster init` includes this step. Run it once, on any node. All members must be reachable. A node that has always run
    /// alone already has a ledger, and nodes that join it share that ledger.
    #[command(after_help = "\
Example:
  $ plimsoll cluster ledger init")]
    Init,
    /// Show the state of the ledger on a node
    #[command(after_help = "\
Example:
  $ plimsoll cluster ledger status")]
    Status,
    /// Check the ledger of a node against its events
    ///
    /// The node replays all events, and compares the result with its stored state.
    #[command(after_help = "\
Example:
  $ plimsoll cluster ledger verify")]
    Verify,
    /// Recover a ledger that has permanently lost its quorum
    ///
    /// A quorum is a majority of the voters. The command starts a new ledger with the data of this node, and the remaining members join it.
    /// Data stored only on the lost nodes is lost. If another member's ledger is more recent, the command fails and names that member.
    #[command(after_help = "\
Example:
  $ plimsoll --url http://paris.example:7171 cluster ledger recover")]
    Recover,
}

/// What `events` takes.
#[derive(Debug, Args)]
pub(crate) struct EventsArguments {
    /// Start after the event with this number.
    #[arg(long, value_name = "SEQUENCE", default_value_t = 0)]
    since: u64,
    /// The ledger to which the number belongs, from `plimsoll cluster ledger status`. The command fails if that ledger has been replaced.
    #[arg(long, value_name = "LEDGER")]
    ledger: Option<String>,
    /// Continue with new events until Ctrl-C.
    #[arg(long)]
    follow: bool,
    /// Only events of this type, such as `v1.directive.written`.
    #[arg(long, value_name = "TYPE")]
    event_type: Option<String>,
    /// Only events about this kind of subject: directive, `pull_request`, package, file or upload.
    #[arg(long, value_name = "KIND")]
    subject_kind: Option<String>,
    /// Only events about the subject with this id.
    #[arg(long, value_name = "ID")]
    subject_id: Option<String>,
}

const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// As long as a node waits.
const WAIT: Duration = Duration::from_secs(30);

pub(crate) async fn run(client: &Client, command: &LedgerCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        LedgerCommand::Init => {
            let formed = client.form_ledger().await.map_err(Failure::request("form a ledger"))?;
            printer.answer(&formed, || format!("formed the ledger {}; all members join it", formed.id))
        }
        LedgerCommand::Recover => {
            refuse_balancer(client, "cluster ledger recover").await?;
            let formed = client.recover_ledger().await.map_err(Failure::request("recover the ledger"))?;
            printer.answer(&formed, || format!("the ledger continues as {}; the remaining members join it", formed.id))
        }
        LedgerCommand::Verify => {
            refuse_balancer(client, "cluster ledger verify").await?;
            let found = client.verify_ledger().await.map_err(Failure::request("verify the ledger"))?;
            let LedgerVerification { is_sound, events, digest, folded_digest } = &found;
            printer.answer(&found, || match is_sound {
                true => format!("sound: the state matches its {events} events ({digest})"),
                false => format!("NOT sound: {events} events lead to {folded_digest}, but the state is {digest}"),
            })?;
            let wrong = "the state does not match its events. If other members have the ledger: stop the node, remove the folder `ledger` \
                         in its data directory, and start it again; it downloads the ledger from them. A single node has the only copy: \
                         keep it, and restore a backup";
            if *is_sound { Ok(()) } else { Err(Failure::Other(anyhow!(wrong))) }
        }
        LedgerCommand::Status => {
            let status = client.cluster().await.map_err(Failure::request("read the state of the ledger"))?;
            printer.answer(&status.ledger, || match &status.ledger {
                Some(ledger) => {
                    let voters = ledger.voters.iter().map(|voter| format!("votes: {}", name_of(&status, voter)));
                    let digest = format!("digest: {}", ledger.digest);
                    let node = format!("as seen by: {}", name_of(&status, &status.node_id));
                    let other = ledger.other_id.iter().map(|id| {
                        format!(
                            "this cluster has another ledger, {id}: the two stay separate until you remove one of them"
                        )
                    });
                    iter::once(ledger_line(&status, ledger)).chain(voters).chain([digest, node]).chain(other).collect()
                }
                None => Lines::from(format!(
                    "the node {} runs without the ledger: it has --only projections, or its log says why",
                    status.node_id
                )),
            })
        }
    }
}

pub(crate) async fn events(client: &Client, arguments: &EventsArguments, printer: &mut Printer) -> Result<(), Failure> {
    let EventsArguments { since, ledger, follow, event_type, subject_kind, subject_id } = arguments;
    let mut query = EventQuery {
        since: *since,
        ledger: ledger.clone(),
        limit: Some(1_000),
        wait: if *follow { WAIT } else { Duration::ZERO },
        event_type: event_type.clone(),
        subject_kind: subject_kind.clone(),
        subject_id: subject_id.clone(),
    };
    loop {
        let page = match client.events(&query).await {
            Ok(page) => page,
            Err(error) if *follow && error.is_transient() => {
                printer.remark(format!("plimsoll: cannot read the events at the moment ({error}); still trying"));
                tokio::time::sleep(RETRY_PAUSE).await;
                continue;
            }
            Err(error) => return Err(Failure::request("read the events")(error)),
        };
        page.events.iter().try_for_each(|event| printer.answer(event, || line(event)))?;
        // The reader of a pipe needs the events at once.
        printer.flush()?;
        (query.since, query.ledger) = (page.next_since, Some(page.ledger));
        if page.caught_up && !follow {
            return Ok(());
        }
    }
}

fn line(event: &LedgerEvent) -> String {
    let LedgerEvent { sequence, created_at, event_type, subject_id, actor, payload, .. } = event;
    let told = [("version", "version"), ("frozen_revision", "saves revision"), ("pr_state", "is")];
    let told = told.into_iter().filter_map(|(field, word)| match payload.get(field)? {
        Value::String(text) => Some(format!(", {word} {text}")),
        value => Some(format!(", {word} {value}")),
    });
    format!("{sequence}  {created_at}  {event_type}  {subject_id}  by {actor}{}", told.collect::<String>())
}
