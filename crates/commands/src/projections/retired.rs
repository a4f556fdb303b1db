//! Reads what is left of a retired artifact, and puts it into words.

use std::collections::BTreeMap;

use plimsoll_client::wire::http::v1::{Attributes, HistoryEntry, ProducedRef, RefName, Retirement, Said};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error, HistoryQuery, PageQuery, UnixNanos};
use plimsoll_domain::projection::{RefMark, comparable_url};

use super::history::happened_at;
use crate::failure::Failure;
use crate::printer::table::to_the_second;
use crate::printer::{shell_argument, shell_option};

/// The most that a node puts on a page.
pub(super) const PAGE_ITEMS: u32 = 1_000;

/// An artifact at one node.
pub(super) enum State {
    Unknown,
    NeverRetired,
    /// It may have come back since.
    Retired(Box<Life>),
    /// The node does not have the transitions that it had until its retirement.
    Purged(Retirement),
}

/// The projection that a retirement hides.
pub(super) struct Life {
    pub(super) retirement: Retirement,
    pub(super) status: String,
    pub(super) status_by: Said,
    /// Since when it had that status.
    pub(super) since: Option<UnixNanos>,
    pub(super) title: Option<String>,
    pub(super) url: Option<String>,
    /// Removals are included, or `track` would post such an attribute again.
    pub(super) attributes: Attributes,
    /// One for each key, sorted by key.
    pub(super) refs: Vec<ProducedRef>,
    pub(super) removed_refs: Vec<RefName>,
}

impl State {
    pub(super) async fn read(client: &Client, artifact_id: &str) -> Result<Self, Failure> {
        let mut query = PageQuery { limit: Some(PAGE_ITEMS), page: None };
        let mut fold: Option<Fold> = None;
        loop {
            let page = match client
                .history(artifact_id, &HistoryQuery { hidden: true, ..HistoryQuery::default() }, &query)
                .await
            {
                Ok(page) => page,
                Err(error) if error.kind() == Some(Kind::NotProjected) => return Ok(Self::Unknown),
                Err(error) => return Err(Failure::request(format!("read the history of {artifact_id:?}"))(error)),
            };
            let changed = || Failure::Passing { detail: format!("{artifact_id:?} changed while its history was read") };
            let mut so_far = match (fold, page.retirement) {
                (None, None) => return Ok(Self::NeverRetired),
                (None, Some(retirement)) => Fold::new(retirement),
                (Some(fold), Some(retirement)) if fold.retirement.stamp == retirement.stamp => fold,
                (Some(_), _) => return Err(changed()),
            };
            page.items.into_iter().for_each(|entry| so_far.add(entry));
            if page.next.is_none() {
                return Ok(so_far.finish());
            }
            (query.page, fold) = (page.next, Some(so_far));
        }
    }
}

/// Folds a hidden history as a node folds a visible one.
struct Fold {
    retirement: Retirement,
    winner: Option<(String, Said)>,
    since: Option<UnixNanos>,
    title: Option<String>,
    url: Option<String>,
    attributes: Attributes,
    /// The latest first.
    marks: Vec<(RefName, RefMark)>,
    /// By repository and key: the ref, and the stamp of its resolution.
    refs: BTreeMap<(String, String), (ProducedRef, Option<String>)>,
    /// Whether a transition was accepted before the retirement. The purge leaves those that arrived after it, which are not the whole.
    is_whole: bool,
}

impl Fold {
    const fn new(retirement: Retirement) -> Self {
        Self {
            retirement,
            winner: None,
            since: None,
            title: None,
            url: None,
            attributes: Attributes::new(),
            marks: Vec::new(),
            refs: BTreeMap::new(),
            is_whole: false,
        }
    }

    /// Entries come in the order of the history.
    fn add(&mut self, entry: HistoryEntry) {
        let times = [Some(happened_at(&entry)), entry.since.as_deref()];
        let since = times.into_iter().flatten().filter_map(UnixNanos::from_rfc3339).min();
        let HistoryEntry { transition_id, status, produced_refs, stamp, occurred_at, author, callback, .. } = entry;
        self.title = self.title.take().or(entry.title);
        self.url = self.url.take().or(entry.url);
        for (name, value) in entry.attributes {
            self.attributes.entry(name).or_insert(value);
        }
        self.marks.extend(entry.removed_refs.into_iter().map(|name| (name, RefMark::Removed)));
        self.marks.extend(entry.restored_refs.into_iter().map(|name| (name, RefMark::Restored)));
        self.is_whole |= stamp < self.retirement.stamp;
        for produced in produced_refs {
            let (target_repo, idempotency_key) = key_of(&produced);
            let key = (target_repo.to_owned(), idempotency_key.to_owned());
            let resolved_at = matches!(produced, ProducedRef::Resolved { .. }).then(|| stamp.clone());
            if self.refs.get(&key).is_none_or(|(_, standing)| *standing < resolved_at) {
                self.refs.insert(key, (produced, resolved_at));
            }
        }
        if self.winner.is_none() && !callback {
            self.winner = Some((status, Said { transition_id, stamp, occurred_at, author }));
            self.since = since;
        }
    }

    fn finish(self) -> State {
        let Self { retirement, winner, since, title, url, attributes, marks, refs, is_whole } = self;
        let Some((status, status_by)) = winner.filter(|_| is_whole) else { return State::Purged(retirement) };
        let refs = Vec::from_iter(refs.into_values().map(|(produced, _)| produced));
        let removed_refs = still_removed(marks, &refs);
        let life = Life { retirement, status, status_by, since, title, url, attributes, refs, removed_refs };
        State::Retired(Box::new(life))
    }
}

/// The names that were removed, unless they or another ref to the same URL were restored later. `marks` begins with the latest.
fn still_removed(marks: Vec<(RefName, RefMark)>, refs: &[ProducedRef]) -> Vec<RefName> {
    let with_url = |produced: &ProducedRef| match produced {
        ProducedRef::Resolved { url, .. } => Some((RefName::from(produced), comparable_url(url))),
        ProducedRef::Pending { .. } => None,
    };
    let urls = BTreeMap::from_iter(refs.iter().filter_map(with_url));
    let mut by_url = BTreeMap::new();
    let mut by_name = BTreeMap::new();
    for (name, mark) in marks {
        let deciding = urls.get(&name).map_or(mark, |url| *by_url.entry(url).or_insert(mark));
        by_name.entry(name).or_insert(deciding);
    }
    by_name.into_iter().filter(|(_, mark)| *mark == RefMark::Removed).map(|(name, _)| name).collect()
}

/// The repository and the idempotency key.
pub(super) fn key_of(produced: &ProducedRef) -> (&str, &str) {
    let (ProducedRef::Pending { target_repo, idempotency_key }
    | ProducedRef::Resolved { target_repo, idempotency_key, .. }) = produced;
    (target_repo, idempotency_key)
}

/// The failure of a read. If the artifact was not found because it is retired or undone, its hint says so.
pub(super) async fn failure(client: &Client, artifact_id: &str, tried: String, error: Error) -> Failure {
    let hint = if error.kind() == Some(Kind::NotProjected) { why_absent(client, artifact_id).await } else { None };
    Failure::Request { tried, error: Box::new(error), hint: hint.map(Into::into) }
}

async fn why_absent(client: &Client, artifact_id: &str) -> Option<String> {
    let page = client
        .history(
            artifact_id,
            &HistoryQuery { retired: true, ..HistoryQuery::default() },
            &PageQuery { limit: Some(1), page: None },
        )
        .await
        .ok();
    let deletion = page.and_then(|page| page.retirement).map(|retirement| when_and_who(&retirement));
    match (deletion, is_undone(client, artifact_id).await) {
        (Some(deletion), true) => Some(format!(
            "It was deleted {deletion}, and its later statuses were undone. See: plimsoll artifacts log {}",
            shell_option("artifact", artifact_id)
        )),
        (Some(deletion), false) => {
            Some(format!("It was deleted {deletion}. See: {}", command_for("artifacts explain", artifact_id)))
        }
        (None, true) => Some(format!("Its statuses were undone. {}", redo_advice(artifact_id))),
        (None, false) => None,
    }
}

/// Whether an artifact that looks deleted has undone transitions.
pub(super) async fn is_undone(client: &Client, artifact_id: &str) -> bool {
    let page = client
        .history(artifact_id, &HistoryQuery { undone: true, ..HistoryQuery::default() }, &PageQuery::default())
        .await;
    page.is_ok_and(|page| page.items.iter().any(|entry| entry.amendments.undone.is_some()))
}

pub(super) fn redo_advice(artifact_id: &str) -> String {
    format!("To bring them back, run: plimsoll artifacts redo {}", shell_option("artifact", artifact_id))
}

/// `at 2026-12-24T18:30:00Z by ci`.
pub(super) fn when_and_who(retirement: &Retirement) -> String {
    let by = retirement.author.as_ref().map(|author| format!(" by {author}")).unwrap_or_default();
    format!("at {}{by}", to_the_second(&retirement.retired_at))
}

pub(super) fn count_refs(count: usize) -> String {
    if count == 1 { "1 ref".to_owned() } else { format!("{count} refs") }
}

/// A command about an artifact, to copy into a shell.
pub(super) fn command_for(command: &str, artifact_id: &str) -> String {
    format!("plimsoll {command} {}", shell_argument(artifact_id))
}

#[cfg(test)]
mod tests {
    use plimsoll_client::wire::http::v1::Amendments;

    use super::*;

    fn resolved(number: u64) -> ProducedRef {
        let [target_repo, idempotency_key, url, created_at] = ["r", "k", "u", "c"].map(str::to_owned);
        ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at }
    }

    /// Folds entries of a stamp and a ref, under a retirement with the stamp 5. The status of each is its stamp.
    fn fold(entries: &[(&str, ProducedRef)]) -> State {
        let [artifact_id, retired_at, stamp] = ["a", "", "5"].map(str::to_owned);
        let mut fold = Fold::new(Retirement { revived: false, artifact_id, retired_at, stamp, author: None });
        for (stamp, produced) in entries {
            let [transition_id, status, stamp] = [*stamp; 3].map(str::to_owned);
            let (produced_refs, occurred_at, author) = (vec![produced.clone()], None, None);
            fold.add(HistoryEntry {
                title: None,
                url: None,
                attributes: Attributes::new(),
                removed_refs: Vec::new(),
                restored_refs: Vec::new(),
                since: None,
                transition_id,
                status,
                produced_refs,
                stamp,
                occurred_at,
                author,
                callback: false,
                amendments: Amendments::default(),
            });
        }
        fold.finish()
    }

    #[test]
    fn the_place_decides_the_status_and_the_stamp_decides_between_two_resolutions() {
        let pending = ProducedRef::Pending { target_repo: "r".to_owned(), idempotency_key: "k".to_owned() };
        let entries = [("1", pending.clone()), ("2", resolved(9)), ("3", resolved(7)), ("4", pending)];
        let State::Retired(life) = fold(&entries) else { panic!("it can be restored") };
        assert_eq!((&*life.status, life.refs), ("1", vec![resolved(7)]));
    }

    #[test]
    fn a_late_transition_that_outlives_the_purge_is_not_the_last_status() {
        assert!(matches!(fold(&[("6", resolved(7))]), State::Purged(_)));
    }
}
