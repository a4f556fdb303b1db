//! `plimsoll mirror`: keeps the projections of a store in a SQLite file.
//!
//! The change feed tells which artifacts have changed. Each is read whole then, from the node that is followed, and replaces its rows in
//! one transaction: so no reader sees half of a transition. Where changes were missed, the listing is compared with the file.

mod database;
mod migrations;

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::ProjectionSummary;
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, Changes, Client, Error, PageQuery};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout_at};

use self::database::{Database, Found};
use crate::failure::Failure;
use crate::printer::{Lines, Printer};

/// How many artifacts are compared at once, and how many are written at once.
const ARTIFACTS_AT_ONCE: u32 = 1_000;

/// How many are read at a time.
const READS_AT_ONCE: usize = 16;

/// How long changes are gathered, to be written together.
const GATHERED_FOR: Duration = Duration::from_millis(50);

/// How long it is until the next try, after what may pass by itself.
const TROUBLE_PAUSE: Duration = Duration::from_secs(1);

/// Tells two readers apart, without a word of their tokens.
const READER_CONTEXT: &str = "plimsoll mirror 2026-12-22 reader of a file";

/// What `mirror` takes.
#[derive(Debug, Args)]
pub(crate) struct MirrorArguments {
    /// The SQLite file. It is created if it is missing, and can have other tables.
    #[arg(long, value_name = "FILE", required_unless_present = "migration")]
    sqlite: Option<PathBuf>,
    /// Exit when the file is up to date.
    #[arg(long, requires = "sqlite")]
    once: bool,
    /// Print the SQL that creates the tables, for example for `wrangler d1 migrations apply --remote`. If a database already has the first N
    /// migrations, give N to print only the later ones.
    #[arg(long, value_name = "N", num_args = 0..=1, default_missing_value = "0", conflicts_with = "sqlite")]
    migration: Option<usize>,
}

/// Keeps a file as the store is, or prints the SQL of its tables.
pub(crate) async fn mirror(
    client: &Client,
    arguments: &MirrorArguments,
    token: Option<&str>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let Some(file) = &arguments.sqlite else {
        return printer.raw(migrations::after(arguments.migration.unwrap_or_default()).as_bytes());
    };
    let mut mirror = Mirror { database: Database::open(file)?, is_troubled: false, has_gap: false };
    let reader = blake3::Hash::from(blake3::derive_key(READER_CONTEXT, token.unwrap_or_default().as_bytes()));
    mirror.database.set_reader(reader.to_hex().as_str())?;
    if arguments.once {
        // What this node lacks may be in the file: who follows next compares again.
        mirror.database.set_position(None)?;
        let changed = mirror.compare(client).await?;
        return print_changed(changed, printer);
    }
    loop {
        let failure = match mirror.follow(client, printer).await {
            Ok(never) => match never {},
            Err(failure) => failure,
        };
        match &failure {
            Failure::Request { error, .. } if has_gap(error) => {
                mirror.has_gap = true;
                continue;
            }
            Failure::Request { error, .. } if error.is_transient() => {}
            Failure::Passing { .. } => {}
            _ => return Err(failure),
        }
        let text = failure.text().unwrap_or_default();
        printer.remark(Lines::of(&format!("plimsoll: {text}\n  Still trying.")));
        mirror.is_troubled = true;
        sleep(TROUBLE_PAUSE).await;
    }
}

fn print_changed(changed: usize, printer: &mut Printer) -> Result<(), Failure> {
    printer
        .answer(&json!({"changed": changed}), || format!("the file is up to date: {changed} artifacts have changed"))?;
    printer.flush()
}

/// Whether changes were missed.
fn has_gap(error: &Error) -> bool {
    let is_gone = error.problem().is_some_and(|problem| problem.known_kind() == Some(Kind::PositionGone));
    is_gone || matches!(error.cause(), Cause::FeedMoved { .. })
}

struct Mirror {
    database: Database,
    /// Whether the user was warned that the file is not being updated.
    is_troubled: bool,
    /// Whether changes were missed, and the file does not say so yet.
    has_gap: bool,
}

impl Mirror {
    /// Writes what changes, from where the file is, until that fails.
    async fn follow(&mut self, client: &Client, printer: &mut Printer) -> Result<Infallible, Failure> {
        let failed = || Failure::request("follow the changes");
        if self.has_gap {
            self.database.set_position(None)?;
            self.has_gap = false;
        }
        let position = self.database.position()?;
        let is_whole = position.is_some();
        let mut changes = client.changes(position);
        changes.begin().await.map_err(failed())?;
        if std::mem::take(&mut self.is_troubled) {
            printer.remark("plimsoll: the file is being updated again");
        }
        // The feed goes to another node only by an error.
        let node = node_of(client, &changes);
        if !is_whole {
            let position = changes.position().map(str::to_owned);
            let changed = self.compare(&node).await?;
            self.database.set_position(position.as_deref())?;
            print_changed(changed, printer)?;
        }
        loop {
            let first = changes.next().await.map_err(failed())?;
            let (mut position, mut artifacts) = (first.position, BTreeSet::from([first.change.artifact_id]));
            let written_at = Instant::now() + GATHERED_FOR;
            while artifacts.len() < ARTIFACTS_AT_ONCE as usize
                && let Ok(next) = timeout_at(written_at, changes.next()).await
            {
                let next = next.map_err(failed())?;
                position = next.position;
                artifacts.insert(next.change.artifact_id);
            }
            let found = read(&node, artifacts).await?;
            self.database.write(&found, Some(&position))?;
        }
    }

    /// Compares the file with the listing, page by page: both are in the order of the artifacts' bytes. Returns how many have changed.
    async fn compare(&mut self, node: &Client) -> Result<usize, Failure> {
        let (mut changed, mut after) = (0, String::new());
        let mut query = PageQuery { limit: Some(ARTIFACTS_AT_ONCE), page: None };
        loop {
            let page = node.list(None, &query).await.map_err(Failure::request("list the artifacts"))?;
            let last = page.items.last().map(|last| last.artifact_id.clone());
            let up_to = page.next.as_ref().map(|_| last.as_deref().unwrap_or(&after));
            let mut known = self.database.tokens(&after, up_to)?;
            let is_new = |item: &ProjectionSummary| {
                known.remove(&item.artifact_id).flatten().as_ref() != Some(&item.committed_version)
            };
            let mut differing: BTreeSet<String> =
                page.items.into_iter().filter(is_new).map(|item| item.artifact_id).collect();
            let gone = known.into_iter().filter(|(_, token)| token.is_some()).map(|(artifact, _)| artifact);
            differing.extend(gone);
            let found = read(node, differing).await?;
            changed += self.database.write(&found, None)?;
            if page.next.is_none() {
                self.database.set_filled()?;
                return Ok(changed);
            }
            (query.page, after) = (page.next, last.unwrap_or(after));
        }
    }
}

/// A client of the node that is followed: another one may not know yet what this one has told.
fn node_of(client: &Client, changes: &Changes) -> Client {
    let followed = changes.url().and_then(|followed| client.narrowed(|url| url == followed));
    followed.unwrap_or_else(|| client.clone())
}

/// Reads artifacts as they are now.
async fn read(node: &Client, artifacts: BTreeSet<String>) -> Result<Vec<Found>, Failure> {
    let reading = stream::iter(artifacts).map(|artifact| async move {
        match node.projection(&artifact).await {
            Ok(projection) => Ok((artifact, Some(projection))),
            Err(error) if error.kind() == Some(Kind::NotProjected) => Ok((artifact, None)),
            Err(error) => Err(Failure::request(format!("read {artifact:?}"))(error)),
        }
    });
    reading.buffer_unordered(READS_AT_ONCE).try_collect().await
}
