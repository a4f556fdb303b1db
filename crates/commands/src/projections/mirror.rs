//! `plimsoll artifacts mirror`: keeps the projections of a store in a SQLite file.
//!
//! The change feed tells which artifacts have changed. Each is read whole then, at the position of its event, and replaces its rows in
//! one transaction: so no reader sees half of a transition. Where changes were missed, the listing is compared with the file.

mod database;
mod migrations;
mod scrubbing;
mod statements;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::ProjectionSummary;
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, ChangeEvent, Changes, Client, Error, PageQuery, is_portable};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use self::database::{Database, Found, State};
use self::scrubbing::Scrubber;
use super::staleness::{self, FeedWarnings};
use crate::failure::Failure;
use crate::options::Token;
use crate::printer::{Lines, Printer};

/// How many artifacts are compared at once, and how many are written at once.
const ARTIFACTS_AT_ONCE: u32 = 1_000;

/// How many are read at a time.
const READS_AT_ONCE: usize = 16;

/// How long changes are gathered, to be written together.
const GATHERED_FOR: Duration = Duration::from_millis(50);

/// How long after the last change the position is saved once more. By then, another member would not repeat that change.
const SETTLED_AFTER: Duration = Duration::from_secs(5);

/// How long reads may bring nothing before the feed is followed anew. Its node may have died with changes that no other has. A node that is
/// behind waits 5 s for them, so this allows for one retry.
const PATIENCE: Duration = Duration::from_secs(8);

/// How long it is until the next try, after what may pass by itself.
const TROUBLE_PAUSE: Duration = Duration::from_secs(1);

/// How often an idle mirror looks at its token file, and at whether a scrub is due.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(5);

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
    /// Print the rows of the file as SQL, to copy them to a database that has the tables. The file is not updated.
    #[arg(long, requires = "sqlite", conflicts_with = "once")]
    sql: bool,
    /// Print the SQL that creates the tables, for example for `wrangler d1 migrations apply --remote`. If a database already has the first N
    /// migrations, give N to print only the later ones.
    #[arg(long, value_name = "N", num_args = 0..=1, default_missing_value = "0", conflicts_with = "sqlite")]
    migration: Option<usize>,
}

/// Keeps a file as the store is, or prints the SQL of its tables or rows.
pub(crate) async fn mirror(
    client: &Client,
    arguments: &MirrorArguments,
    token: &Token,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let Some(file) = &arguments.sqlite else {
        return printer.raw(migrations::after(arguments.migration.unwrap_or_default()).as_bytes());
    };
    if arguments.sql {
        return statements::print(file, printer);
    }
    let identity = token.identity()?;
    let mut database = Database::open(file)?;
    database.set_reader(&reader(&identity))?;
    let scrubber = Scrubber::new(printer.notices());
    let mut mirror = Mirror { database, scrubber, token, identity, trouble: None, has_gap: false };
    if arguments.once {
        let catch_up =
            async |client: &Client, printer: &mut Printer| print_changed(mirror.catch_up(client).await?, printer);
        return staleness::with_warning(client, printer, catch_up).await;
    }
    let mut warnings = FeedWarnings::new(printer.notices());
    loop {
        let failure = match mirror.follow(client, &mut warnings, printer).await {
            Ok(()) => continue,
            Err(failure) => failure,
        };
        match &failure {
            Failure::Request { error, .. } if has_gap(error) => {
                // The next position may be refused as well, by a node that does not know the one that gave it.
                mirror.has_gap = true;
                sleep(TROUBLE_PAUSE).await;
                continue;
            }
            Failure::Request { error, .. } if error.is_transient() => {}
            Failure::Passing { .. } => {}
            _ => return Err(failure),
        }
        let text = failure.text().unwrap_or_default();
        if mirror.trouble.as_ref() != Some(&text) {
            printer.remark(Lines::of(&format!("plimsoll: {text}\n  Still trying.")));
            mirror.trouble = Some(text);
        }
        sleep(TROUBLE_PAUSE).await;
    }
}

fn reader(identity: &str) -> String {
    blake3::Hash::from(blake3::derive_key(READER_CONTEXT, identity.as_bytes())).to_hex().to_string()
}

fn print_changed(changed: usize, printer: &mut Printer) -> Result<(), Failure> {
    let artifacts = if changed == 1 { "artifact has" } else { "artifacts have" };
    printer
        .answer(&json!({"changed": changed}), || format!("the file is up to date: {changed} {artifacts} changed"))?;
    printer.flush()
}

/// Whether changes were missed.
fn has_gap(error: &Error) -> bool {
    // A node that was rolled back to an earlier release cannot read a portable position.
    let is_unreadable = error.problem().is_some_and(|problem| {
        problem.known_kind() == Some(Kind::BadRequest) && problem.field.as_deref() == Some("last-event-id")
    });
    is_unreadable || error.kind() == Some(Kind::PositionGone) || matches!(error.cause(), Cause::FeedMoved { .. })
}

struct Mirror<'a> {
    database: Database,
    scrubber: Scrubber,
    token: &'a Token,
    /// The identity of the token that the rows were read with.
    identity: String,
    /// Why the file is not being updated, as the user was last told.
    trouble: Option<String>,
    /// Whether changes were missed, and the file does not say so yet.
    has_gap: bool,
}

impl Mirror<'_> {
    /// Brings the file up to date once. Returns how many artifacts have changed.
    async fn catch_up(&mut self, client: &Client) -> Result<usize, Failure> {
        loop {
            // What this node lacks may be in the file: who follows next compares again.
            self.database.set_position(None)?;
            let mut changes = client.changes(None);
            changes.begin().await.map_err(Failure::request("list the artifacts"))?;
            let changed = self.compare(client, &changes).await?;
            if !self.adopt_new_identity()? {
                self.scrubber.scrub_if_due(&mut self.database)?;
                return Ok(changed);
            }
        }
    }

    /// Returns whether the token file has a token of another identity now. That may be another tenant's, so all rows are to be read again.
    fn adopt_new_identity(&mut self) -> Result<bool, Failure> {
        // Without a token no request is sent, so an unreadable file changes nothing.
        let Some(identity) = self.token.identity().ok().filter(|identity| *identity != self.identity) else {
            return Ok(false);
        };
        self.database.set_reader(&reader(&identity))?;
        self.identity = identity;
        Ok(true)
    }

    /// Writes what changes, from where the file is, until that fails or the token has another identity.
    async fn follow(
        &mut self,
        client: &Client,
        warnings: &mut FeedWarnings,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let failed = || Failure::request("follow the changes");
        self.adopt_new_identity()?;
        if self.has_gap {
            self.database.set_position(None)?;
            self.has_gap = false;
        }
        let position = self.database.position()?;
        let mut needs_comparing = position.is_none();
        let mut was_portable = position.as_deref().is_some_and(is_portable);
        let mut changes = client.changes(position);
        warnings.begin(&mut changes).await.map_err(failed())?;
        if self.trouble.take().is_some() {
            printer.remark("plimsoll: the file is being updated again");
        }
        let mut artifacts = BTreeSet::new();
        loop {
            let position = changes.position().map(str::to_owned);
            let is_now_portable = position.as_deref().is_some_and(is_portable);
            // Until positions were portable, a read behind a load balancer could miss what an event had told.
            if needs_comparing || (is_now_portable && !was_portable) {
                let changed = warnings.while_reading(self.compare(client, &changes)).await?;
                self.database.set_position(position.as_deref())?;
                self.scrubber.scrub_if_due(&mut self.database)?;
                print_changed(changed, printer)?;
            } else {
                let found = warnings.while_reading(Source::of(&changes).read(artifacts)).await?;
                self.database.write(&found, position.as_deref())?;
                self.scrubber.scrub_if_due(&mut self.database)?;
            }
            if self.adopt_new_identity()? {
                return Ok(());
            }
            (needs_comparing, was_portable) = (false, is_now_portable);
            let first = match timeout(SETTLED_AFTER, warnings.next(&mut changes)).await {
                Ok(first) => first,
                Err(_) if changes.position() == position.as_deref() => {
                    match self.next_change(&mut changes, warnings).await? {
                        Some(first) => first,
                        None => return Ok(()),
                    }
                }
                // The position has moved without a change.
                Err(_) => {
                    artifacts = BTreeSet::new();
                    continue;
                }
            };
            artifacts = gather(first.map_err(failed())?, &mut changes, warnings).await.map_err(failed())?;
        }
    }

    /// Waits for a change. Returns `None` if the token gets another identity first.
    async fn next_change(
        &mut self,
        changes: &mut Changes,
        warnings: &mut FeedWarnings,
    ) -> Result<Option<Result<ChangeEvent, Error>>, Failure> {
        let mut next = pin!(warnings.next(changes));
        while !self.adopt_new_identity()? {
            self.scrubber.scrub_if_due(&mut self.database)?;
            if let Ok(next) = timeout(TOKEN_CHECK_INTERVAL, &mut next).await {
                return Ok(Some(next));
            }
        }
        Ok(None)
    }

    /// Whether the cluster takes the file's last position. If not, the file may have rows that no member will ever have: those of another
    /// cluster, or from before a restore.
    async fn is_of_this_history(&mut self, client: &Client) -> Result<bool, Failure> {
        let Some(position) = self.database.last_position()?.filter(|position| is_portable(position)) else {
            return Ok(false);
        };
        match client.changes(Some(position)).begin().await {
            Ok(()) => Ok(true),
            Err(error) if has_gap(&error) => Ok(false),
            Err(error) => Err(Failure::request("list the artifacts")(error)),
        }
    }

    /// Compares the file with the listing, page by page: both are in the order of the artifacts' bytes. Returns how many have changed.
    async fn compare(&mut self, client: &Client, changes: &Changes) -> Result<usize, Failure> {
        let mut source = Source::of(changes);
        source.may_lag = source.may_lag && self.is_of_this_history(client).await?;
        let (mut changed, mut after) = (0, String::new());
        let mut query = PageQuery { limit: Some(ARTIFACTS_AT_ONCE), page: None };
        loop {
            let page = source.client.list(None, &query).await.map_err(Failure::request("list the artifacts"))?;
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
            let found = source.read(differing).await?;
            changed += self.database.write(&found, None)?;
            if page.next.is_none() {
                self.database.set_compared(changes.position())?;
                return Ok(changed);
            }
            (query.page, after) = (page.next, last.unwrap_or(after));
        }
    }
}

/// The artifacts of a change, and of those that follow it at once.
async fn gather(
    first: ChangeEvent,
    changes: &mut Changes,
    warnings: &mut FeedWarnings,
) -> Result<BTreeSet<String>, Error> {
    let mut artifacts = BTreeSet::from([first.change.artifact_id]);
    let written_at = Instant::now() + GATHERED_FOR;
    while artifacts.len() < ARTIFACTS_AT_ONCE as usize
        && let Ok(next) = timeout_at(written_at, warnings.next(changes)).await
    {
        artifacts.insert(next?.change.artifact_id);
    }
    Ok(artifacts)
}

/// Where artifacts are read, so that they have all that the feed has told.
struct Source {
    client: Client,
    /// Whether the reads wait for a position.
    is_portable: bool,
    /// Whether an unknown artifact may be on its way. Not so at a node alone, and the 404 of an earlier release does not say why.
    may_lag: bool,
}

impl Source {
    fn of(changes: &Changes) -> Self {
        let is_portable = changes.position().is_some_and(is_portable);
        Self { client: changes.reader(), is_portable, may_lag: is_portable }
    }

    async fn read(&self, artifacts: BTreeSet<String>) -> Result<Vec<Found>, Failure> {
        let reading = stream::iter(artifacts).map(|artifact| async move {
            let state = match self.client.projection(&artifact).await {
                Ok(projection) => State::Projected(Box::new(projection)),
                Err(error) if error.kind() == Some(Kind::NotProjected) => match error.retired_version() {
                    None if self.may_lag => State::Unknown,
                    version => State::Retired(version.map(str::to_owned)),
                },
                Err(error) => return Err(Failure::request(format!("read {artifact:?}"))(error)),
            };
            Ok((artifact, state))
        });
        let (mut reading, mut found) = (reading.buffer_unordered(READS_AT_ONCE), Vec::new());
        let stalled =
            |_| Failure::Passing { detail: "no node answers with the changes that the feed has told".to_owned() };
        let patience = if self.is_portable { PATIENCE } else { Duration::MAX };
        while let Some(next) = timeout(patience, reading.try_next()).await.map_err(stalled)?? {
            found.push(next);
        }
        Ok(found)
    }
}
