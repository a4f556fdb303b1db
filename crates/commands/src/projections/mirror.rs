//! `plimsoll artifacts mirror`: keeps the projections of a store in a SQLite file.
//!
//! The change feed tells which artifacts have changed. Each is read whole then, at the position of its event, and replaces its rows in
//! one transaction: so no reader sees half of a transition. Where changes were missed, the listing is compared with the file. It has most
//! artifacts whole, so only the others are read one by one.

mod database;
mod migrations;
mod origin;
mod scrubbing;
mod statements;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::{Projection, ProjectionSummary};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{
    ChangeEvent, Changes, ChangesQuery, Client, Error, FreshnessTracker, ListQuery, PageQuery, is_portable,
};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use self::database::{Database, Found, State};
use self::origin::{Access, Candidate, Versions};
use self::scrubbing::Scrubber;
use super::staleness::{self, FeedWarnings, has_gap};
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

/// How often an idle mirror asks what its token can read, and looks whether a scrub is due.
const TOKEN_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// How long it waits for the answer. The feed reports a node that does not answer.
const TOKEN_CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// The artifacts to write, each with its state if the listing had that.
type Wanted = BTreeMap<String, Option<Box<Projection>>>;

/// What `mirror` takes.
#[derive(Debug, Args)]
pub(crate) struct MirrorArguments {
    /// The SQLite file. It is created if it is missing, and can have other tables.
    #[arg(long, value_name = "FILE", required_unless_present = "migration")]
    sqlite: Option<PathBuf>,
    /// Exit when the file is up to date. If the node is stale, the rows are written and the exit code is 3.
    #[arg(long, requires = "sqlite")]
    once: bool,
    /// Read all rows again at the start, and clear those that the node lacks, even if they are from another tenant or cluster, or outside the
    /// prefixes of the token. Without this, such a file is refused.
    #[arg(long, requires = "sqlite", conflicts_with = "sql")]
    replace_rows: bool,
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
    let mut database = Database::open(file)?;
    let needs_comparing = database.origin()?.access.is_none() || arguments.replace_rows;
    let mut mirror = Mirror {
        database,
        scrubber: Scrubber::new(printer.notices()),
        token,
        needs_comparing,
        replaces_rows: arguments.replace_rows,
        trouble: None,
    };
    if arguments.once {
        return mirror.catch_up(client, printer).await;
    }
    let mut warnings = FeedWarnings::new(printer.notices());
    loop {
        let Err(failure) = mirror.follow(client, &mut warnings, printer).await;
        match &failure {
            Failure::Request { error, .. } if has_gap(error) => {
                // The next position may be refused as well, by a node that does not know the one that gave it.
                mirror.needs_comparing = true;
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

fn print_changed(state: &str, changed: usize, printer: &mut Printer) -> Result<(), Failure> {
    let artifacts = if changed == 1 { "artifact has" } else { "artifacts have" };
    printer.answer(&json!({"changed": changed}), || format!("the file {state}: {changed} {artifacts} changed"))?;
    printer.flush()
}

struct Mirror<'a> {
    database: Database,
    scrubber: Scrubber,
    token: &'a Token,
    /// Whether `--replace-rows` is still to be carried out. It does not cover a later change of the source.
    replaces_rows: bool,
    /// Why the file is not being updated, as the user was last told.
    trouble: Option<String>,
    /// Whether the file's position must not be used, although the file may not say so yet.
    needs_comparing: bool,
}

impl Mirror<'_> {
    /// Brings the file up to date once, as far as the node is.
    async fn catch_up(&mut self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let tracker = FreshnessTracker::default();
        let client = &client.with_freshness_tracker(&tracker);
        let mut changes = client.changes(ChangesQuery::default());
        changes.begin().await.map_err(Failure::request("list the artifacts"))?;
        let changed = self.compare(client, &changes).await?;
        self.scrubber.scrub_if_due(&mut self.database)?;
        print_changed(if tracker.is_stale() { "has what the node has" } else { "is up to date" }, changed, printer)?;
        staleness::fail_if_stale(tracker.worst(), "the file may lack changes", printer)?;
        if self.database.is_scrubbed()? {
            return Ok(());
        }
        Err(Failure::Passing {
            detail: "the rows are written, but the bytes of replaced values are not removed".to_owned(),
        })
    }

    /// Writes what changes, from where the file is, until that fails.
    async fn follow(
        &mut self,
        client: &Client,
        warnings: &mut FeedWarnings,
        printer: &mut Printer,
    ) -> Result<Infallible, Failure> {
        let failed = || Failure::request("follow the changes");
        let position = self.database.position()?.filter(|_| !self.needs_comparing);
        self.needs_comparing = position.is_none();
        let mut was_portable = position.as_deref().is_some_and(is_portable);
        let mut changes = client.changes(ChangesQuery { position, ..ChangesQuery::default() });
        warnings.begin(&mut changes).await.map_err(failed())?;
        let mut artifacts = BTreeSet::new();
        loop {
            let source = Source::of(&changes);
            let position = changes.position().map(str::to_owned);
            let is_now_portable = position.as_deref().is_some_and(is_portable);
            // Until positions were portable, a read behind a load balancer could miss what an event had told.
            if self.needs_comparing || (is_now_portable && !was_portable) {
                let changed = warnings.while_reading(self.compare(client, &changes)).await?;
                self.database.set_position(position.as_deref())?;
                self.scrubber.scrub_if_due(&mut self.database)?;
                print_changed("is up to date", changed, printer)?;
            // Even without a change, the position must not pass those that a feed with other rights has left out.
            } else if !artifacts.is_empty() || self.try_to_confirm(&source).await? {
                let wanted = artifacts.into_iter().map(|artifact| (artifact, None)).collect();
                let found = warnings.while_reading(self.read(&source, wanted)).await?;
                self.database.write_and_advance(&found, &changes)?;
                self.scrubber.scrub_if_due(&mut self.database)?;
            }
            if self.trouble.take().is_some() {
                printer.remark("plimsoll: the file is being updated again");
            }
            (self.needs_comparing, was_portable) = (false, is_now_portable);
            let first = match timeout(SETTLED_AFTER, warnings.next(&mut changes)).await {
                Ok(first) => first,
                // A change comes first, as it leads to the same check.
                Err(_) if changes.position() == position.as_deref() => tokio::select! {
                    biased;
                    first = warnings.next(&mut changes) => first,
                    Err(failure) = self.idle(&source) => return Err(failure),
                },
                // The position has moved without a change.
                Err(_) => {
                    artifacts = BTreeSet::new();
                    continue;
                }
            };
            artifacts = gather(first.map_err(failed())?, &mut changes, warnings).await.map_err(failed())?;
        }
    }

    /// Scrubs the file when that is due, and watches the token: an open feed keeps the token with which it began.
    async fn idle(&mut self, source: &Source) -> Result<Infallible, Failure> {
        loop {
            self.scrubber.scrub_if_due(&mut self.database)?;
            self.try_to_confirm(source).await?;
            sleep(TOKEN_CHECK_INTERVAL).await;
        }
    }

    /// Returns whether a node has answered.
    async fn try_to_confirm(&mut self, source: &Source) -> Result<bool, Failure> {
        match timeout(TOKEN_CHECK_TIMEOUT, Access::ask(&source.client)).await {
            Ok(Ok(access)) => self.confirm(source, &access).map(|()| true),
            _ => Ok(false),
        }
    }

    /// Fails if the source is not the one that the file has recorded. Another run with `--replace-rows` may have changed the file, too.
    fn confirm(&mut self, source: &Source, access: &Access) -> Result<(), Failure> {
        let origin = self.database.origin()?;
        if origin.access.as_ref() == Some(access) && origin.other_cluster(source.cluster_id.as_deref()).is_none() {
            return Ok(());
        }
        self.needs_comparing = true;
        Err(Failure::Passing { detail: "the cluster, the tenant or the prefixes of the token have changed".to_owned() })
    }

    /// Reads artifacts, and then makes sure that the token has still meant the file's tenant.
    async fn read(&mut self, source: &Source, wanted: Wanted) -> Result<Vec<Found>, Failure> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let access = self.database.origin()?.access;
        let (mut found, mut unread) = (Vec::new(), Vec::new());
        for (artifact, listed) in wanted {
            match listed {
                _ if !access.as_ref().is_some_and(|access| access.covers(&artifact)) => {
                    found.push((artifact, State::Unknown));
                }
                Some(projection) => found.push((artifact, State::Projected(projection))),
                None => unread.push(artifact),
            }
        }
        found.extend(source.read(unread).await?);
        self.confirm(source, &Access::ask(&source.client).await?)?;
        Ok(found)
    }

    /// Makes the followed node the file's source, unless the rows are from elsewhere.
    async fn adopt(&mut self, client: &Client, changes: &Changes, source: &Source) -> Result<(), Failure> {
        let access = Access::ask(&source.client).await?;
        let candidate = Candidate { client, changes, access: &access, token: self.token };
        let versions = if self.replaces_rows { Versions::Void } else { candidate.check(&mut self.database).await? };
        self.database.begin_comparison(&access, changes, versions)?;
        self.replaces_rows = false;
        Ok(())
    }

    /// Compares the file with the listing, page by page: both are in the order of the artifacts' bytes. Returns how many have changed.
    async fn compare(&mut self, client: &Client, changes: &Changes) -> Result<usize, Failure> {
        let source = Source::of(changes);
        self.adopt(client, changes, &source).await?;
        let (mut changed, mut after) = (0, String::new());
        let mut query = PageQuery { limit: Some(ARTIFACTS_AT_ONCE), page: None };
        loop {
            let page = source
                .client
                .list_with_refs(&ListQuery::default(), &query)
                .await
                .map_err(Failure::request("list the artifacts"))?;
            let last = page.items.last().map(|last| last.artifact_id.clone());
            let up_to = page.next.as_ref().map(|_| last.as_deref().unwrap_or(&after));
            let mut known = self.database.tokens(&after, up_to)?;
            let is_new = |item: &ProjectionSummary| {
                known.remove(&item.artifact_id).flatten().as_ref() != Some(&item.committed_version)
            };
            let entry = |item: ProjectionSummary| (item.artifact_id.clone(), item.into_projection().map(Box::new));
            let mut differing: Wanted = page.items.into_iter().filter(is_new).map(entry).collect();
            let gone = known.into_iter().filter(|(_, token)| token.is_some()).map(|(artifact, _)| (artifact, None));
            differing.extend(gone);
            let found = self.read(&source, differing).await?;
            changed += self.database.write(&found, changes)?;
            if page.next.is_none() {
                self.database.set_compared()?;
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
    /// Whether the reads wait for a position. Only then may an unknown artifact be on its way.
    is_portable: bool,
    cluster_id: Option<String>,
}

impl Source {
    fn of(changes: &Changes) -> Self {
        let is_portable = changes.position().is_some_and(is_portable);
        // A load balancer may have switched to another store, which refuses only reads with a position. Any other begins with its node.
        let only_node = changes.position().filter(|_| !is_portable).and_then(|position| position.split_once('-'));
        let reader = changes.reader();
        let client = only_node.and_then(|(node, _)| reader.at_node(node).ok()).unwrap_or(reader);
        Self { client, is_portable, cluster_id: changes.cluster_id().map(str::to_owned) }
    }

    async fn read(&self, artifacts: Vec<String>) -> Result<Vec<Found>, Failure> {
        let reading = stream::iter(artifacts).map(|artifact| async move {
            let state = match self.client.projection(&artifact).await {
                Ok(projection) => State::Projected(Box::new(projection)),
                Err(error) if error.kind() == Some(Kind::NotProjected) => match error.retired_version() {
                    None if self.is_portable => State::Unknown,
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
