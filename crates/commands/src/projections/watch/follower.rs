//! The half of a job that reads the change feed, and queues the artifacts that have changed.
//!
//! At the first start, and whenever the position is gone, it lists the selection instead.

use std::num::NonZeroU32;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{Change, ProjectionSummary, WriteSelection};
use plimsoll_client::{Changes, ChangesQuery, Client, PageQuery, UnixNanos, WriteOrder};
use plimsoll_domain::projection::Token;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout_at};

use super::entry::{NEVER, transition_digest};
use super::job::Job;
use super::lost::DecisionKey;
use super::state::{Owner, Sighting};
use super::{WatchArguments, announce_position};
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::counted;
use crate::printer::pagination::all_items;
use crate::projections::filters::warning_text;
use crate::projections::staleness::{FeedWarnings, has_gap};

/// How many artifacts are listed or queued at once.
const ARTIFACTS_AT_ONCE: u32 = 1_000;

/// How long changes are gathered, to be queued together.
const GATHERED_FOR: Duration = Duration::from_millis(10);

/// The pause after a failure that may pass by itself.
const TROUBLE_PAUSE: Duration = Duration::from_secs(1);

/// How long `--once` waits for a node that is catching up and sends no changes.
const ONCE_PATIENCE: Duration = Duration::from_mins(1);

pub(super) struct Follower<'a> {
    job: &'a Job,
    client: &'a Client,
    arguments: &'a WatchArguments,
    warnings: FeedWarnings,
    /// The node's time when this process first reached it.
    connected_at: Option<UnixNanos>,
    last_change: Instant,
    has_announced: bool,
    /// Why the feed cannot be followed, as the user was last told.
    trouble: Option<String>,
}

impl<'a> Follower<'a> {
    pub(super) fn new(job: &'a Job, client: &'a Client, arguments: &'a WatchArguments) -> Self {
        Self {
            job,
            client,
            arguments,
            warnings: FeedWarnings::new(job.notices.clone()),
            connected_at: None,
            last_change: Instant::now(),
            has_announced: false,
            trouble: None,
        }
    }

    /// With `--once`, it returns when all changes so far are queued. Otherwise it returns only with a failure that will not pass.
    pub(super) async fn run(mut self) -> Result<(), Failure> {
        loop {
            let Err(failure) = self.follow().await else { return Ok(()) };
            self.job.reader.send_replace(None);
            let text = if matches!(&failure, Failure::Request { error, .. } if has_gap(error)) {
                self.check_patience()?;
                self.job.state.borrow_mut().advance(&[], None)?;
                "plimsoll: the job's position is no longer valid, so it lists the selection again".to_owned()
            } else if self.arguments.once || failure.exit() != Exit::Transient {
                return Err(failure);
            } else {
                format!("plimsoll: {}; still trying", failure.summary())
            };
            if self.trouble.as_ref() != Some(&text) {
                self.job.notices.remark_or(&failure.document(), || text.clone());
                self.trouble = Some(text);
            }
            sleep(TROUBLE_PAUSE).await;
        }
    }

    async fn follow(&mut self) -> Result<(), Failure> {
        let (rights, owner) = self.job.rights(self.client).await?;
        let connected_at = *self.connected_at.get_or_insert(parse_time(&rights.time)?);
        let owner = match owner {
            Some(owner) => owner,
            None => self.start(rights.tenant, connected_at).await?,
        };
        let mut saved = self.job.state.borrow_mut().position()?;
        let prefix = self.job.selection.prefix().to_owned();
        let mut changes = self.client.changes(ChangesQuery { prefix, position: saved.clone() });
        if saved.is_none() {
            // The list has the effect of the changes that come meanwhile.
            while changes.is_catching_up() {
                self.gather(&mut changes).await?;
            }
            self.list(&changes.reader(), owner.started_at).await?;
        }
        let mut sightings = Vec::new();
        loop {
            if !sightings.is_empty() || changes.position() != saved.as_deref() {
                self.job.state.borrow_mut().advance(&sightings, changes.position())?;
                saved = changes.position().map(str::to_owned);
            }
            let may_act = !changes.is_catching_up();
            self.job.reader.send_replace(may_act.then(|| changes.reader().sticky()));
            if may_act {
                self.trouble = None;
                self.announce(&changes, &owner);
                if self.arguments.once {
                    return Ok(());
                }
            }
            sightings = self.gather(&mut changes).await?;
        }
    }

    /// Checks what would make the job useless, and then gives the state file its owner.
    async fn start(&self, tenant: String, now: UnixNanos) -> Result<Owner, Failure> {
        let first = PageQuery { limit: Some(1), page: None };
        let page = self.client.list(&self.job.selection.query, &first).await;
        let warnings = page.map_err(Failure::request("list the artifacts"))?.warnings;
        self.arguments.filters.refuse_mistakes(&warnings)?;
        for warning in &warnings {
            let text = || format!("plimsoll: warning: {}", warning_text(warning));
            self.job.notices.remark_or(&json!({"warning": warning}), text);
        }
        // A reader without a token may be allowed to list artifacts, but not to see what was undone or deleted.
        let mut deletions = WriteSelection::default();
        (deletions.deletions, deletions.since) = (true, Some(now.to_text()));
        let mut log = self.client.writes(&deletions, WriteOrder::NewestFirst).with_page_size(NonZeroU32::MIN);
        log.next_page().await.map_err(Failure::request("read the log of writes, which a job needs"))?;
        let started_at = if self.arguments.existing { NEVER } else { now };
        let owner = Owner { tenant, selection: self.job.selection.name(), started_at };
        let is_skipping = self.job.selection.is_conflicted && !self.arguments.existing;
        let skipped = if is_skipping { self.lost_decisions().await? } else { Vec::new() };
        self.job.state.borrow_mut().set_owner(&owner, &skipped)?;
        Ok(owner)
    }

    /// Those of the selected artifacts, each with its artifact's id.
    async fn lost_decisions(&self) -> Result<Vec<(String, DecisionKey)>, Failure> {
        let fetch = async |page: &PageQuery| {
            self.client.list(&self.job.selection.query, page).await.map(|page| (page.items, page.next))
        };
        let artifacts =
            all_items(Some(ARTIFACTS_AT_ONCE), fetch).await.map_err(Failure::request("list the artifacts"))?;
        let keys = artifacts.iter().flat_map(|artifact| {
            artifact.lost.iter().map(|decision| (artifact.artifact_id.clone(), DecisionKey::of(decision)))
        });
        Ok(keys.collect())
    }

    async fn list(&mut self, reader: &Client, started_at: UnixNanos) -> Result<(), Failure> {
        let mut query = PageQuery { limit: Some(ARTIFACTS_AT_ONCE), page: None };
        let mut count = 0;
        // The time of a version does not say whether its lost decisions are reported.
        let seen_until = if self.job.selection.is_conflicted { NEVER } else { started_at };
        loop {
            let page = reader.list(&self.job.selection.query, &query).await;
            let page = page.map_err(Failure::request("list the artifacts"))?;
            let listed = |item: ProjectionSummary| {
                let selected_at = Some(version_time(&item.committed_version)?);
                Ok((Sighting { artifact_id: item.artifact_id, selected_at }, transition_digest(&item.transition_id)))
            };
            let listed = page.items.into_iter().map(listed).collect::<Result<Vec<_>, Failure>>()?;
            self.job.state.borrow_mut().add_listed(&listed, seen_until)?;
            count += listed.len() as u64;
            query.page = page.next;
            if query.page.is_none() {
                break;
            }
        }
        if count > 0 && self.connected_at == Some(started_at) && !self.has_announced {
            let selected = counted(count, "selected artifact");
            self.job.notices.remark(format!("plimsoll: first start without --existing: skipping {selected}"));
        }
        self.last_change = Instant::now();
        Ok(())
    }

    /// Waits for the next event. If that is a change, it also takes those that follow at once.
    async fn gather(&mut self, changes: &mut Changes) -> Result<Vec<Sighting>, Failure> {
        let failed = || Failure::request("follow the changes");
        let Some(first) = self.warnings.step(changes).await.map_err(failed())? else {
            return self.check_patience().map(|()| Vec::new());
        };
        self.last_change = Instant::now();
        let mut sightings = vec![self.sighting(first.change)?];
        while sightings.len() < ARTIFACTS_AT_ONCE as usize
            && let Ok(step) = timeout_at(self.last_change + GATHERED_FOR, self.warnings.step(changes)).await
        {
            if let Some(event) = step.map_err(failed())? {
                sightings.push(self.sighting(event.change)?);
            }
        }
        Ok(sightings)
    }

    fn sighting(
        &self,
        Change { artifact_id, committed_version, status, attributes, lost, .. }: Change,
    ) -> Result<Sighting, Failure> {
        let is_selected = status.is_some_and(|status| self.job.selection.contains(&status, &attributes, &lost));
        let version = committed_version.filter(|_| is_selected);
        Ok(Sighting { artifact_id, selected_at: version.as_deref().map(version_time).transpose()? })
    }

    fn check_patience(&self) -> Result<(), Failure> {
        if self.arguments.once && self.last_change.elapsed() > ONCE_PATIENCE {
            return Err(Failure::Passing {
                detail: "nothing was run, because the node is still catching up".to_owned(),
            });
        }
        Ok(())
    }

    fn announce(&mut self, changes: &Changes, owner: &Owner) {
        if std::mem::replace(&mut self.has_announced, true) {
            return;
        }
        if self.arguments.existing && owner.started_at != NEVER {
            let text =
                "--existing counts only at the first start. To act on all selected artifacts, use a new state file";
            self.job.notices.remark_or(&json!({"warning": {"detail": text}}), || format!("plimsoll: warning: {text}"));
        }
        if !self.arguments.once {
            announce_position(changes, &self.job.notices);
        }
    }
}

pub(super) fn version_time(version: &str) -> Result<UnixNanos, Failure> {
    Ok(Token::parse(version).map_err(|rule| anyhow::anyhow!("the version {version:?} {rule}"))?.updated_at())
}

fn parse_time(text: &str) -> Result<UnixNanos, Failure> {
    Ok(UnixNanos::from_rfc3339(text).ok_or_else(|| anyhow::anyhow!("the node's time {text:?} is not a time"))?)
}
