//! A tenant's state in memory, and the invariants between its rows.

use std::collections::BTreeMap;
use std::convert::Infallible;

use super::directives::{Directive, DirectiveId, PullRequestState, PullRequestUrl, UNNAMED_PULL_REQUESTS_MAX};
use super::environments::{Deployment, EnvironmentName, Timeline};
use super::event::{Event, Origin};
use super::numbers::{RevisionNumber, Sequence};
use super::packages::{DeletedPackage, Facet, File, Package, Upload};
use super::rows::{self, Key, PathUse, Row, RowChange, Rows, Unnamed, UsedBlob};
use super::validation::{self, QueueState};

/// The state of one tenant in memory: for tests, and to verify a store against its events.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct State {
    rows: BTreeMap<Key, Row>,
    origins: BTreeMap<Sequence, Origin>,
}

impl State {
    pub fn rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.values()
    }

    /// Folds the next event in.
    ///
    /// # Panics
    /// If it is not the next one.
    pub fn fold(&mut self, event: &Event) {
        let Ok(changes) = super::fold::fold(self, event);
        self.origins.insert(event.sequence, event.origin.clone());
        for change in changes {
            match change {
                RowChange::Add(row) => {
                    let before = self.rows.insert(row.key(), row);
                    assert!(!cfg!(test) || before.is_none(), "{event:?} adds a row where {before:?} is");
                }
                RowChange::Put(row) => drop(self.rows.insert(row.key(), row)),
                RowChange::Remove(key) => drop(self.rows.remove(&key)),
            }
        }
    }

    /// Whether all rows agree with each other: to be called after any event.
    ///
    /// # Panics
    /// If they do not.
    pub fn check(&self) {
        let Some(Row::StreamHead(stream_head)) = self.rows.get(&Key::StreamHead) else {
            assert!(self.rows.is_empty(), "there are rows, and no event");
            return;
        };
        assert_eq!(stream_head.last.number(), self.origins.len() as u64, "events are numbered without a gap");
        for (key, row) in &self.rows {
            assert_eq!(*key, row.key());
            match row {
                Row::Directive(directive) => self.check_directive(directive),
                Row::WrittenBy(event, id) => self.check_written_by(*event, id),
                Row::Answer(_, answer) => {
                    assert!(answer.by <= stream_head.last, "the answer {answer:?} is not there yet");
                }
                Row::Package(package) => self.check_package(package),
                Row::Listed(_, _, package) => {
                    let is_known = self.rows.contains_key(&Key::Package(*package))
                        || self.rows.contains_key(&Key::DeletedPackage(*package));
                    assert!(is_known, "{package} is listed, and not there");
                }
                Row::File(file) => {
                    let used = self.rows.get(&Key::PathUse(file.package, file.compared_path.clone()));
                    assert!(matches!(used, Some(Row::PathUse(.., PathUse::File))), "the path of {file:?} is free");
                }
                Row::PathUse(package, path, _) => {
                    assert!(self.rows.contains_key(&Key::Package(*package)), "{path:?} is taken in no package");
                }
                Row::Blob(used) => self.check_blob(used),
                Row::BlobBySha256(_, digest) => assert!(self.rows.contains_key(&Key::Blob(*digest))),
                Row::Due(due, package) => match self.rows.get(&Key::Package(*package)) {
                    Some(Row::Package(package)) => assert_eq!(package.due_at(), Some(*due), "{package:?}"),
                    _ => panic!("something is due for {package}, which is not there"),
                },
                Row::Stored(stored) => assert_eq!(stored.bytes, self.bytes_of_blobs()),
                Row::Upload(upload) => self.check_upload(upload),
                Row::Part(upload, ..) => assert!(self.rows.contains_key(&Key::Upload(*upload)), "a part of nothing"),
                Row::UploadDue(due, upload) => match self.rows.get(&Key::Upload(*upload)) {
                    Some(Row::Upload(upload)) => assert_eq!(upload.due_at(), *due, "{upload:?}"),
                    _ => panic!("something is due for upload {upload}, which is not there"),
                },
                Row::Unnamed(unnamed) => self.check_unnamed(*unnamed),
                Row::UnnamedPullRequest(place, url) => {
                    assert!(
                        matches!(self.rows.get(&Key::Unnamed), Some(Row::Unnamed(Unnamed { first, next }))
                        if (*first..*next).contains(place)),
                        "{url} has no place"
                    );
                }
                Row::Repository(repository) => assert!(!repository.addresses.is_empty(), "{repository:?} is nowhere"),
                Row::DeletedPackage(deleted) => self.check_deleted(deleted),
                Row::Validation(name, row) => validation::check(&QueueState { tenant: self, name }, row),
                Row::Merge(merge) => self.check_has(&Row::MergedBy(merge.commit.clone(), merge.url.clone())),
                Row::MergedBy(commit, url) => self.check_merged_by(commit, url),
                Row::MergedFrom(branch, url) => self.check_merged_from(branch, url),
                Row::Environment(one) => self.check_has(&Row::Deployment(one.name.clone(), one.current.clone())),
                Row::Epochs(epochs) => assert!(epochs.0.is_sorted_by_key(|epoch| epoch.floor), "{epochs:?} go back"),
                Row::Timeline(timeline) => self.check_timeline(timeline),
                Row::DeploymentReport(..)
                | Row::AnnouncementCursor(_)
                | Row::Baseline(..)
                | Row::MergeDescription(_)
                | Row::Objections(_)
                | Row::StreamHead(_)
                | Row::Revision(_)
                | Row::PullRequest(_)
                | Row::Deployment(..) => {}
            }
        }
    }

    fn check_has(&self, row: &Row) {
        assert_eq!(self.rows.get(&row.key()), Some(row));
    }

    fn bytes_of_blobs(&self) -> u64 {
        self.rows.values().map(|row| if let Row::Blob(used) = row { used.blob.size } else { 0 }).sum()
    }

    fn check_merged_from(&self, branch: &validation::Label, url: &PullRequestUrl) {
        let Ok(description) = rows::merge_description(self, url);
        assert_eq!(description.and_then(|known| known.head).as_ref(), Some(branch), "{url}");
    }

    fn check_merged_by(&self, commit: &validation::CommitId, url: &PullRequestUrl) {
        let merge = self.rows.get(&Key::Merge(url.clone()));
        assert!(matches!(merge, Some(Row::Merge(merge)) if merge.commit == *commit), "{url} has {merge:?}");
    }

    fn check_written_by(&self, event: Sequence, id: &DirectiveId) {
        let Some(Row::Directive(directive)) = self.rows.get(&Key::Directive(id.clone())) else {
            panic!("event {event} wrote {id:?}, which is not there");
        };
        assert!(!directive.is_retired && directive.written_by == event, "{directive:?} is not as listed");
    }

    fn check_timeline(&self, timeline: &Timeline) {
        assert!(timeline.reports.is_sorted_by_key(Deployment::place), "{timeline:?} is out of order");
        let Ok(environment) = rows::environment(self, &timeline.name);
        let running = environment.map(|environment| environment.current.sequence);
        assert_eq!(running, timeline.reports.last().map(|last| last.sequence), "the newest of {timeline:?} runs");
    }

    fn check_deleted(&self, deleted: &DeletedPackage) {
        let is_hidden = |row: &Row| matches!(row, Row::Package(package) if package.is_expired());
        assert!(self.rows.get(&Key::Package(deleted.id)).is_none_or(is_hidden), "{deleted:?} is there");
    }

    /// Each pull request that no directive has named has one place, so each is forgotten some day.
    fn check_unnamed(&self, unnamed: Unnamed) {
        assert!(unnamed.next - unnamed.first <= UNNAMED_PULL_REQUESTS_MAX, "{unnamed:?} are too many");
        let place = |place| match self.rows.get(&Key::UnnamedPullRequest(place)) {
            Some(Row::UnnamedPullRequest(_, url)) => url,
            _ => panic!("nothing has place {place} of {unnamed:?}"),
        };
        let mut waiting: Vec<&PullRequestUrl> = (unnamed.first..unnamed.next).map(place).collect();
        waiting.sort();
        assert!(waiting.windows(2).all(|pair| pair[0] != pair[1]), "a pull request has two places");
        for row in self.rows.values() {
            if let Row::PullRequest(pull_request) = row {
                let is_waiting = waiting.binary_search(&&pull_request.url).is_ok();
                assert!(pull_request.is_named() || is_waiting, "{pull_request:?} would never be forgotten");
            }
        }
    }

    fn check_directive(&self, directive: &Directive) {
        let listed = self.rows.contains_key(&Key::WrittenBy(directive.written_by));
        assert_eq!(listed, !directive.is_retired, "{directive:?} is listed while it is not retired");
        let (mut open, mut merged) = (Vec::new(), None);
        let mut urls = Vec::new();
        let key = |number| Key::Revision(directive.id.clone(), RevisionNumber::new(number));
        let Ok(epochs) = rows::epochs(self);
        let mut previous = RevisionNumber::default();
        for (_, row) in self.rows.range(key(0)..=key(u64::MAX)) {
            let Row::Revision(revision) = row else { panic!("{row:?} is no revision") };
            let (number, mut floors) = (revision.number, epochs.0.iter().map(|epoch| epoch.floor).chain([0]));
            assert!(
                floors.any(|floor| previous.next_above(floor) == number),
                "a revision before {revision:?} is not there"
            );
            previous = number;
            let Some(Row::PullRequest(pull_request)) = self.rows.get(&Key::PullRequest(revision.pull_request.clone()))
            else {
                panic!("the pull request of {revision:?} is not there");
            };
            assert!(pull_request.revisions.contains(&(directive.id.clone(), number)));
            assert!(!urls.contains(&&revision.pull_request), "{revision:?} is the second for its pull request");
            urls.push(&revision.pull_request);
            match pull_request.state {
                PullRequestState::Open => open.push(number),
                PullRequestState::Merged => merged = Some(number),
                PullRequestState::Closed => {}
            }
        }
        assert_eq!(previous, directive.revisions, "the latest revision of {directive:?} is not there");
        assert_eq!((&directive.open, directive.latest_merged), (&open, merged), "{directive:?}");
        if let Some(url) = directive.pull_request.as_ref().filter(|_| !directive.is_retired) {
            assert!(urls.contains(&url), "nothing was frozen of {directive:?} for its pull request");
        }
    }

    fn files(&self) -> impl Iterator<Item = &File> {
        self.rows.values().filter_map(|row| if let Row::File(file) = row { Some(file) } else { None })
    }

    fn check_package(&self, package: &Package) {
        let files = || self.files().filter(|file| file.package == package.id);
        assert_eq!(package.files, files().count() as u64, "{package:?}");
        assert_eq!(package.bytes, files().map(|file| file.blob.size).sum::<u64>(), "{package:?}");
        let listed = |facet| self.rows.contains_key(&Key::Listed(facet, package.created_by));
        assert!(package.due_at().is_none_or(|due| self.rows.contains_key(&Key::Due(due, package.id))), "{package:?}");
        if package.is_expired() {
            assert!(!listed(Facet::all()) && !listed(Facet::status(true)), "{package:?} has expired, and is listed");
            return;
        }
        let retains = |row: &&Row| matches!(row, Row::Environment(one) if one.retained.contains(&package.id));
        assert_eq!(package.environments, self.rows.values().filter(retains).count() as u64, "{package:?}");
        let is_finalized = package.finalized.is_some();
        assert!(listed(Facet::all()) && listed(Facet::status(is_finalized)), "{package:?} is not listed");
        assert!(!listed(Facet::status(!is_finalized)), "{package:?} is listed as what it is not");
    }

    fn check_upload(&self, upload: &Upload) {
        assert!(self.rows.contains_key(&Key::UploadDue(upload.due_at(), upload.id)), "{upload:?} lasts for ever");
        let parts: Vec<(u64, u64)> = (self.rows.values())
            .filter_map(|row| match row {
                Row::Part(of, offset, blob) if *of == upload.id => Some((*offset, offset + blob.size)),
                _ => None,
            })
            .collect();
        assert_eq!(upload.parts, parts.len() as u64, "{upload:?}");
        if upload.ended_at.is_none() {
            let ends = parts.iter().map(|(_, end)| *end).chain([0]).max();
            assert_eq!(ends, Some(upload.offset), "{upload:?}");
            assert!(parts.first().is_none_or(|(first, _)| *first == 0), "{upload:?} has no beginning");
            assert!(parts.windows(2).all(|pair| pair[0].1 == pair[1].0), "{upload:?} has a gap");
        }
    }

    fn check_blob(&self, used: &UsedBlob) {
        let files = self.files().filter(|file| file.blob == used.blob).count();
        let parts = self.rows.values().filter(|row| matches!(row, Row::Part(.., blob) if *blob == used.blob)).count();
        assert_eq!(used.uses, (files + parts) as u64, "{used:?}");
        assert!(self.rows.contains_key(&Key::BlobBySha256(used.blob.sha256)), "{used:?} has one name");
    }
}

impl Rows for State {
    type Error = Infallible;

    fn row(&self, key: &Key) -> Result<Option<Row>, Infallible> {
        Ok(self.rows.get(key).cloned())
    }

    fn origin(&self, event: Sequence) -> Result<Option<Origin>, Infallible> {
        Ok(self.origins.get(&event).cloned())
    }

    fn untimed_deployments(&self, name: &EnvironmentName, limit: usize) -> Result<Vec<Deployment>, Infallible> {
        let rows = self.rows.range(Key::untimed_deployments(name)).rev().take(limit);
        Ok(rows.filter_map(|(_, row)| row.clone().into_deployment()).collect())
    }

    /// This state was folded from the first event on, so a contradiction is a bug.
    fn damaged(&self, what: &'static str) -> Infallible {
        panic!("{what}")
    }
}
