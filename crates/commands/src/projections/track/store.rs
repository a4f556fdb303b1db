//! The requests of `track`: histories, and batches of transitions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::wire::http::v1::{
    BatchBody, BatchLine, HistoryEntry, LoggedWrite, NewTransition, ProducedRef, RefName, Retirement, WriteSelection,
};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Error, HistoryQuery, PageQuery, UnixNanos, WriteOrder};
use plimsoll_conventions::tracking::{
    Erased, History, MarkTransition, MetadataTransition, RefTransition, Retired, StatusTransition, Stored,
};
use plimsoll_domain::command_ids;
use plimsoll_domain::projection::{Field, RefKey, RefMark, Resolution};

use super::report::Progress;
use crate::failure::Failure;
use crate::printer::pagination::all_items;
use crate::projections::history::happened_at;

/// Few enough for progress to show, and enough to hide the round trips.
const BATCH_LINES: usize = 2_000;

/// Hides the round trips to another region, and leaves the node to others too.
const READS_AT_ONCE_MAX: usize = 16;

/// The most that a node puts on a page.
const PAGE_ITEMS: u32 = 1_000;

pub(super) struct Store<'a> {
    pub(super) client: &'a Client,
    pub(super) progress: Progress,
    /// The artifacts and ids of the transitions that this run has repeated, and that are undone.
    pub(super) undone: BTreeSet<(String, String)>,
    /// Those of them that are purged, and so cannot be redone.
    pub(super) purged: BTreeSet<(String, String)>,
}

impl Store<'_> {
    /// What the node has of each artifact, also of unknown ones.
    pub(super) async fn read(&self, artifacts: Vec<&str>) -> Result<BTreeMap<String, Stored>, Failure> {
        self.read_each(artifacts, async |artifact| self.history(artifact).await).await
    }

    /// The latest retirement of each artifact, also if it has come back since.
    pub(super) async fn read_retirements(
        &self,
        artifacts: Vec<&str>,
    ) -> Result<BTreeMap<String, Option<Retired>>, Failure> {
        let read = async |artifact: &str| {
            let (mut entries, mut query) = (Vec::new(), PageQuery { limit: Some(PAGE_ITEMS), page: None });
            loop {
                let page = match self
                    .client
                    .history(artifact, &HistoryQuery { hidden: true, ..HistoryQuery::default() }, &query)
                    .await
                {
                    Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(None),
                    page => page?,
                };
                entries.extend(page.items);
                query.page = page.next;
                if query.page.is_none() {
                    return Ok(page.retirement.map(|retirement| retired(&retirement, history_of(artifact, entries))));
                }
            }
        };
        self.read_each(artifacts, read).await
    }

    /// The fields that were erased from any transition of each artifact.
    pub(super) async fn read_erasures(&self, artifacts: Vec<&str>) -> Result<BTreeMap<String, Vec<Erased>>, Failure> {
        let read = async |artifact: &str| {
            let mut selection = WriteSelection::default();
            selection.artifact_id = Some(artifact.to_owned());
            let mut log = self.client.writes(&selection, WriteOrder::OldestFirst);
            let mut erased = Vec::new();
            while let Some(writes) = log.next_page().await? {
                erased.extend(writes.iter().flat_map(erasures_of));
            }
            Ok(erased)
        };
        self.read_each(artifacts, read).await
    }

    pub(super) fn is_undone(&self, artifact: &str, id: &str) -> bool {
        self.undone.contains(&(artifact.to_owned(), id.to_owned()))
    }

    /// For a dry run, finds out which of these transitions are undone. Each is given as its artifact and its id.
    pub(super) async fn read_undone(&mut self, transitions: BTreeSet<(&str, &str)>) -> Result<(), Failure> {
        let read = async |artifact: &str| {
            let fetch = async |query: &_| {
                self.client
                    .history(artifact, &HistoryQuery { undone: true, ..HistoryQuery::default() }, query)
                    .await
                    .map(|page| (page.items, page.next))
            };
            match all_items(Some(PAGE_ITEMS), fetch).await {
                // A reader without an API token sees no undone transitions.
                Err(error) if matches!(error.kind(), Some(Kind::NotProjected | Kind::Unauthenticated)) => {
                    Ok(Vec::new())
                }
                entries => entries,
            }
        };
        let artifacts = BTreeSet::from_iter(transitions.iter().map(|(artifact, _)| *artifact));
        for (artifact, entries) in self.read_each(Vec::from_iter(artifacts), read).await? {
            for HistoryEntry { transition_id: id, amendments, .. } in entries {
                if amendments.undone.is_some() && transitions.contains(&(artifact.as_str(), id.as_str())) {
                    self.undone.insert((artifact.clone(), id));
                }
            }
        }
        Ok(())
    }

    async fn read_each<Found>(
        &self,
        artifacts: Vec<&str>,
        read: impl AsyncFn(&str) -> Result<Found, Error>,
    ) -> Result<BTreeMap<String, Found>, Failure> {
        self.progress.begin("reading the store", artifacts.len());
        let reads = stream::iter(artifacts).map(async |artifact| match read(artifact).await {
            Ok(found) => Ok((artifact.to_owned(), found)),
            Err(error) => Err(Failure::request(format!("read the history of {artifact:?}"))(error)),
        });
        reads.buffer_unordered(READS_AT_ONCE_MAX).inspect(|_| self.progress.advance(1)).try_collect().await
    }

    async fn history(&self, artifact: &str) -> Result<Stored, Error> {
        let (mut entries, mut query) = (Vec::new(), PageQuery { limit: Some(PAGE_ITEMS), page: None });
        loop {
            let page = match self
                .client
                .history(artifact, &HistoryQuery { retired: true, ..HistoryQuery::default() }, &query)
                .await
            {
                Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(Stored::default()),
                page => page?,
            };
            entries.extend(page.items);
            query.page = page.next;
            if query.page.is_none() {
                let history = history_of(artifact, entries);
                return Ok(match page.retirement {
                    Some(retirement) => Stored { retired: Some(retired(&retirement, history)), ..Stored::default() },
                    None => Stored { visible: history, ..Stored::default() },
                });
            }
        }
    }

    /// Returns for each transition whether it is new, or fails at the first that is refused.
    pub(super) async fn post(&mut self, transitions: &[StatusTransition]) -> Result<Vec<bool>, Failure> {
        let results = self.post_batches("status", &transitions.iter().map(with_status).collect::<Vec<_>>()).await?;
        Ok(results.iter().map(|result| result.status == 201).collect())
    }

    pub(super) async fn post_refs(
        &mut self,
        marks: &[MarkTransition],
        copies: &[RefTransition],
    ) -> Result<(), Failure> {
        let bodies: Vec<_> = marks.iter().map(with_mark).chain(copies.iter().map(with_ref)).collect();
        self.post_batches("refs", &bodies).await.map(drop)
    }

    /// Posts all but the transitions that would take their artifacts beyond a limit. Returns those by id, each with the node's reason.
    pub(super) async fn post_metadata(
        &mut self,
        transitions: &[MetadataTransition],
    ) -> Result<BTreeMap<String, String>, Failure> {
        let refusal = |(transition, result): (&MetadataTransition, BatchLine)| {
            let BatchBody::Problem(problem) = result.body else { return None };
            Some((transition.id.clone(), problem.detail))
        };
        let bodies: Vec<_> = transitions.iter().map(with_metadata).collect();
        let results = self.post_batches("title or attributes", &bodies).await?;
        Ok(transitions.iter().zip(results).filter_map(refusal).collect())
    }

    /// Stops at the first refusal, unless that only says that an artifact has no room for attributes. `what` names the content of the
    /// transitions.
    async fn post_batches(&mut self, what: &str, transitions: &[NewTransition]) -> Result<Vec<BatchLine>, Failure> {
        self.progress.begin("posting", transitions.len());
        let mut all_results = Vec::with_capacity(transitions.len());
        for batch in transitions.chunks(BATCH_LINES) {
            let lines: Vec<Bytes> = batch.iter().map(line).collect::<Result<_, _>>()?;
            let results = self
                .client
                .post_batch(&lines)
                .await
                .map_err(|failure| Failure::request("post the transitions")(failure.error))?;
            for (transition, result) in batch.iter().zip(results) {
                if let BatchBody::Problem(problem) = &result.body
                    && !is_artifact_full(problem)
                {
                    return Err(refusal(&format!("the {what} of {:?}", transition.artifact_id), problem.clone()));
                }
                if let BatchBody::Accepted(accepted) = &result.body
                    && accepted.undone
                {
                    let name = (transition.artifact_id.clone(), transition.transition_id.clone());
                    self.purged.extend(accepted.purged.then(|| name.clone()));
                    self.undone.insert(name);
                }
                all_results.push(result);
            }
            self.progress.advance(batch.len());
        }
        Ok(all_results)
    }
}

fn refusal(what: &str, problem: Problem) -> Failure {
    let advice = match problem.field.as_deref() {
        Some("occurred_at") => ". The clock of this machine is ahead of the node's: correct whichever is wrong.",
        _ => "",
    };
    let detail = format!("cannot post {what}: {}{advice}", problem.detail);
    Failure::Input(Problem { detail, ..problem })
}

fn is_artifact_full(problem: &Problem) -> bool {
    problem.status == 422 && problem.field.as_deref() == Some("attributes")
}

fn with_metadata(
    MetadataTransition { artifact, id, title, url, attributes, time }: &MetadataTransition,
) -> NewTransition {
    let mut body = NewTransition::without_status(artifact, id).occurred_at(time.to_text());
    body.title.clone_from(title);
    body.url.clone_from(url);
    body.attributes.clone_from(attributes);
    body
}

fn with_mark(MarkTransition { artifact, id, key, mark, time }: &MarkTransition) -> NewTransition {
    let mut body = NewTransition::without_status(artifact, id).occurred_at(time.to_text());
    match mark {
        RefMark::Removed => body.removed_refs.push(key.into()),
        RefMark::Restored => body.restored_refs.push(key.into()),
    }
    body
}

fn with_status(StatusTransition { artifact, id, status, time }: &StatusTransition) -> NewTransition {
    NewTransition::new(artifact, id, status).occurred_at(time.to_text())
}

/// A node takes a resolved ref only with its pending form.
fn with_ref(RefTransition { transition, has_status, key, resolution }: &RefTransition) -> NewTransition {
    let (target_repo, idempotency_key) = (key.target_repo.to_string(), key.idempotency_key.to_string());
    let mut refs =
        vec![ProducedRef::Pending { target_repo: target_repo.clone(), idempotency_key: idempotency_key.clone() }];
    if let Some(Resolution { number, url, created_at }) = resolution {
        let (url, created_at) = (url.to_string(), created_at.to_string());
        refs.push(ProducedRef::Resolved { target_repo, idempotency_key, number: *number, url, created_at });
    }
    let mut body = with_status(transition).with_refs(refs);
    body.status.take_if(|_| !has_status);
    body
}

/// One for each key, also if the transition has both forms of a ref.
fn refs_of(produced_refs: Vec<ProducedRef>) -> BTreeMap<RefKey, Option<Resolution>> {
    let mut refs: BTreeMap<RefKey, Option<Resolution>> = BTreeMap::new();
    for produced in produced_refs {
        let RefName { target_repo, idempotency_key, .. } = RefName::from(&produced);
        let key = RefKey { target_repo: target_repo.into(), idempotency_key: idempotency_key.into() };
        let resolution = refs.entry(key).or_default();
        if let ProducedRef::Resolved { number, url, created_at, .. } = produced {
            *resolution = Some(Resolution { number, url: url.into(), created_at: created_at.into() });
        }
    }
    refs
}

fn history_of(artifact: &str, entries: Vec<HistoryEntry>) -> History {
    let mut history = History::default();
    let link_times =
        Vec::from_iter((0..entries.len()).map(|index| time_of_link(&entries[index], &entries[index + 1..])));
    for (entry, link_time) in entries.into_iter().zip(link_times) {
        let time = UnixNanos::from_rfc3339(happened_at(&entry)).unwrap_or_default();
        let HistoryEntry { transition_id: id, status, title, url, attributes, callback, produced_refs, .. } = entry;
        for (mark, names) in [(RefMark::Removed, entry.removed_refs), (RefMark::Restored, entry.restored_refs)] {
            for RefName { target_repo, idempotency_key, .. } in names {
                let key = RefKey { target_repo: target_repo.into(), idempotency_key: idempotency_key.into() };
                history.marks.push(MarkTransition { artifact: artifact.to_owned(), id: id.clone(), key, mark, time });
            }
        }
        if title.is_some() || url.is_some() || !attributes.is_empty() {
            history.metadata.push(MetadataTransition {
                artifact: artifact.to_owned(),
                id: id.clone(),
                title,
                url,
                attributes,
                time,
            });
        }
        let transition = StatusTransition { artifact: artifact.to_owned(), id, status, time };
        for (key, resolution) in refs_of(produced_refs) {
            let transition = StatusTransition { time: link_time.unwrap_or(time), ..transition.clone() };
            history.refs.push(RefTransition { transition, has_status: !callback, key, resolution });
        }
        if !callback {
            history.statuses.push(transition);
        }
    }
    history
}

/// A link without a status belongs to the document whose status its writer saw, even if a commit with an earlier date has replaced that
/// document since. So it gets the time of that status.
fn time_of_link(entry: &HistoryEntry, older: &[HistoryEntry]) -> Option<UnixNanos> {
    if !entry.callback || entry.produced_refs.is_empty() || command_ids::is_copy_of_track(&entry.transition_id) {
        return None;
    }
    let seen = older.iter().find(|status| !status.callback && status.stamp < entry.stamp)?;
    UnixNanos::from_rfc3339(happened_at(seen))
}

fn erasures_of(write: &LoggedWrite) -> impl Iterator<Item = Erased> {
    let time = UnixNanos::from_rfc3339(write.occurred_at.as_ref().unwrap_or(&write.accepted_at)).unwrap_or_default();
    let fields = write.amendments.erased.keys().filter_map(|field| Field::parse(field).ok());
    fields.map(move |field| Erased { field, id: write.transition_id.clone().unwrap_or_default(), time })
}

fn retired(retirement: &Retirement, hidden: History) -> Retired {
    Retired { at: UnixNanos::from_rfc3339(&retirement.retired_at).unwrap_or_default(), hidden }
}

fn line(transition: &NewTransition) -> Result<Bytes, Failure> {
    Ok(serde_json::to_vec(transition).context("cannot write a transition as JSON")?.into())
}
