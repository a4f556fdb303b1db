//! The state of a tenant, as rows. Events are folded into them, and commands are decided against them.

use std::ops::RangeInclusive;
use std::sync::Arc;

use plimsoll_domain::digest::Digest;
use plimsoll_domain::timestamp::UnixNanos;

use super::announcements::{Baseline, Consumer, Cursor};
use super::command::CommandId;
use super::directives::{
    Directive, DirectiveId, MergeCommit, MergeDescription, PullRequest, PullRequestUrl, Repository, RepositoryId,
    Revision,
};
use super::environments::{Deployment, Environment, EnvironmentName, Objections, ReportId, Timeline};
use super::event::Origin;
use super::numbers::{Epochs, RevisionNumber, Sequence};
use super::packages::{
    Blob, ComparedPath, DeletedPackage, Facet, File, Package, PackageId, RelativePath, Sha256, Upload, UploadId,
};
use super::validation::{CommitId, Label, QueueKey, QueueName, QueueRow};

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    StreamHead,
    /// The stored answer for a retry of a command.
    Answer(CommandId),
    Directive(DirectiveId),
    /// Which directive an event wrote, if none has written it since.
    WrittenBy(Sequence),
    Revision(DirectiveId, RevisionNumber),
    /// A pull request that a directive was frozen for, or that was reported.
    PullRequest(PullRequestUrl),
    Package(PackageId),
    /// An entry of the index of packages by facet, ordered by the event that created the package.
    Listed(Facet, Sequence),
    File(PackageId, RelativePath),
    /// Whether a path of a package is a file or a folder.
    PathUse(PackageId, ComparedPath),
    /// A blob that files or upload parts refer to.
    Blob(Digest),
    /// The index of blobs by SHA-256.
    BlobBySha256(Sha256),
    /// The index of packages by the time at which they expire or lose their files.
    Due(UnixNanos, PackageId),
    /// The tenant's storage usage.
    Stored,
    Upload(UploadId),
    /// A part of an upload, by offset.
    Part(UploadId, u64),
    /// The index of uploads by the time of their cleanup.
    UploadDue(UnixNanos, UploadId),
    /// The bounds of the queue of pull requests that were reported before any directive named them.
    Unnamed,
    /// An entry of that queue, by position.
    UnnamedPullRequest(u64),
    /// A repository, by its forge and its number there.
    Repository(Arc<str>, RepositoryId),
    DeletedPackage(PackageId),
    Validation(QueueName, QueueKey),
    /// The commit that has merged a pull request.
    Merge(PullRequestUrl),
    /// The index of those by commit.
    MergedBy(CommitId, PullRequestUrl),
    Environment(EnvironmentName),
    /// An entry of its history that was reported without a time, by the event that recorded it.
    Deployment(EnvironmentName, Sequence),
    Epochs,
    /// An entry of the history of an environment that was reported with a time.
    TimedDeployment(EnvironmentName, UnixNanos, ReportId),
    /// The event that has recorded such a report.
    DeploymentReport(EnvironmentName, ReportId),
    Timeline(EnvironmentName),
    AnnouncementCursor(Consumer),
    Baseline(Consumer, EnvironmentName),
    MergeDescription(PullRequestUrl),
    /// The index of those by the branch that the pull request came from.
    MergedFrom(Label, PullRequestUrl),
    Objections(EnvironmentName),
}

/// A row of the state: a value, and the names in it that make its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Row {
    StreamHead(StreamHead),
    Answer(CommandId, RetryAnswer),
    Directive(Directive),
    WrittenBy(Sequence, DirectiveId),
    Revision(Revision),
    PullRequest(PullRequest),
    Package(Package),
    Listed(Facet, Sequence, PackageId),
    File(File),
    PathUse(PackageId, ComparedPath, PathUse),
    Blob(UsedBlob),
    BlobBySha256(Sha256, Digest),
    Due(UnixNanos, PackageId),
    Stored(Stored),
    Upload(Upload),
    Part(UploadId, u64, Blob),
    UploadDue(UnixNanos, UploadId),
    Unnamed(Unnamed),
    /// See [`Key::UnnamedPullRequest`]. A directive may have named it since.
    UnnamedPullRequest(u64, PullRequestUrl),
    Repository(Repository),
    DeletedPackage(DeletedPackage),
    Validation(QueueName, QueueRow),
    Merge(MergeCommit),
    MergedBy(CommitId, PullRequestUrl),
    Environment(Environment),
    Deployment(EnvironmentName, Deployment),
    Epochs(Epochs),
    DeploymentReport(EnvironmentName, ReportId, Sequence),
    Timeline(Timeline),
    AnnouncementCursor(Cursor),
    Baseline(Consumer, Baseline),
    MergeDescription(MergeDescription),
    MergedFrom(Label, PullRequestUrl),
    Objections(Objections),
}

/// The stored answer for a retry of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetryAnswer {
    pub command_digest: u128,
    /// The event that answers it.
    pub by: Sequence,
}

/// The kind of entry at a path of a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathUse {
    File,
    /// A folder of files.
    Folder,
}

/// A blob that files or upload parts refer to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UsedBlob {
    pub blob: Blob,
    /// The reference count.
    pub uses: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stored {
    /// The total size of the referenced blobs, each counted once.
    pub bytes: u64,
    /// The latest event by which bytes were dropped.
    pub dropped_by: Sequence,
}

/// The bounds of the queue of pull requests that were reported before any directive named them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Unnamed {
    /// The position of the oldest entry.
    pub first: u64,
    /// The one after the last.
    pub next: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct StreamHead {
    /// The number of the latest event.
    pub last: Sequence,
    /// When it was decided.
    pub last_at: UnixNanos,
    /// Commands whose events come before this one may be forgotten already.
    pub remembered_from: Sequence,
    /// A digest of all events up to the latest, each with its place.
    pub history: u128,
}

impl Key {
    pub(super) fn untimed_deployments(name: &EnvironmentName) -> RangeInclusive<Self> {
        let key = |event| Self::Deployment(name.clone(), Sequence::new(event));
        key(0)..=key(u64::MAX)
    }
}

impl Row {
    pub fn into_deployment(self) -> Option<Deployment> {
        if let Self::Deployment(_, deployment) = self { Some(deployment) } else { None }
    }

    pub fn key(&self) -> Key {
        match self {
            Self::StreamHead(_) => Key::StreamHead,
            Self::Answer(command, _) => Key::Answer(command.clone()),
            Self::Directive(directive) => Key::Directive(directive.id.clone()),
            Self::WrittenBy(event, _) => Key::WrittenBy(*event),
            Self::Revision(revision) => Key::Revision(revision.directive.clone(), revision.number),
            Self::PullRequest(pull_request) => Key::PullRequest(pull_request.url.clone()),
            Self::Package(package) => Key::Package(package.id),
            Self::Listed(facet, created_by, _) => Key::Listed(*facet, *created_by),
            Self::File(file) => Key::File(file.package, file.path.clone()),
            Self::PathUse(package, path, _) => Key::PathUse(*package, path.clone()),
            Self::Blob(used) => Key::Blob(used.blob.digest),
            Self::BlobBySha256(sha256, _) => Key::BlobBySha256(*sha256),
            Self::Due(due, package) => Key::Due(*due, *package),
            Self::Stored(_) => Key::Stored,
            Self::Upload(upload) => Key::Upload(upload.id),
            Self::Part(upload, offset, _) => Key::Part(*upload, *offset),
            Self::UploadDue(due, upload) => Key::UploadDue(*due, *upload),
            Self::Unnamed(_) => Key::Unnamed,
            Self::UnnamedPullRequest(place, _) => Key::UnnamedPullRequest(*place),
            Self::Repository(repository) => Key::Repository(repository.forge.clone(), repository.id),
            Self::DeletedPackage(deleted) => Key::DeletedPackage(deleted.id),
            Self::Validation(queue, row) => Key::Validation(queue.clone(), row.key()),
            Self::Merge(merge) => Key::Merge(merge.url.clone()),
            Self::MergedBy(commit, url) => Key::MergedBy(commit.clone(), url.clone()),
            Self::Environment(environment) => Key::Environment(environment.name.clone()),
            Self::Deployment(name, deployment) => match deployment.report {
                Some(report) => Key::TimedDeployment(name.clone(), deployment.deployed_at, report),
                None => Key::Deployment(name.clone(), deployment.sequence),
            },
            Self::DeploymentReport(name, report, _) => Key::DeploymentReport(name.clone(), *report),
            Self::Timeline(timeline) => Key::Timeline(timeline.name.clone()),
            Self::Epochs(_) => Key::Epochs,
            Self::AnnouncementCursor(cursor) => Key::AnnouncementCursor(cursor.consumer.clone()),
            Self::Baseline(consumer, baseline) => Key::Baseline(consumer.clone(), baseline.environment.clone()),
            Self::MergeDescription(description) => Key::MergeDescription(description.url.clone()),
            Self::MergedFrom(branch, url) => Key::MergedFrom(branch.clone(), url.clone()),
            Self::Objections(objections) => Key::Objections(objections.name.clone()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RowChange {
    /// Inserts a row. The rules of `decide` guarantee that its key is free, so the store need not read it.
    Add(Row),
    Put(Row),
    Remove(Key),
}

/// Read access to the state of one tenant.
pub trait Rows {
    type Error;

    fn row(&self, key: &Key) -> Result<Option<Row>, Self::Error>;

    /// Where an event comes from; `None` where there is none of this number.
    fn origin(&self, event: Sequence) -> Result<Option<Origin>, Self::Error>;

    /// The newest deployments of an environment that were reported without a time, newest first.
    fn untimed_deployments(&self, name: &EnvironmentName, limit: usize) -> Result<Vec<Deployment>, Self::Error>;

    /// The error of rows that contradict each other.
    fn damaged(&self, what: &'static str) -> Self::Error;
}

/// Subtracts from a stored sum. An underflow means that the state is damaged.
pub(super) fn subtract<State: Rows>(
    state: &State,
    sum: u64,
    part: u64,
    what: &'static str,
) -> Result<u64, State::Error> {
    sum.checked_sub(part).ok_or_else(|| state.damaged(what))
}

pub(super) const OTHER_KIND: &str = "a row is not of the kind of its key";

macro_rules! readers {
    ($($(#[$doc:meta])* $name:ident($key:expr, $($argument:ident: $type:ty),*) -> $variant:ident($value:ident: $row:ty);)*) => {
        $(
            $(#[$doc])*
            pub fn $name<State: Rows>(state: &State, $($argument: $type),*) -> Result<Option<$row>, State::Error> {
                match state.row(&$key)? {
                    None => Ok(None),
                    Some(Row::$variant(.., $value)) => Ok(Some($value)),
                    Some(_) => Err(state.damaged(OTHER_KIND)),
                }
            }
        )*
    };
}

readers! {
    stream_head_row(Key::StreamHead,) -> StreamHead(stream_head: StreamHead);
    epochs_row(Key::Epochs,) -> Epochs(epochs: Epochs);
    unnamed_row(Key::Unnamed,) -> Unnamed(unnamed: Unnamed);
    stored_row(Key::Stored,) -> Stored(stored: Stored);
    answer(Key::Answer(command.clone()), command: &CommandId) -> Answer(answer: RetryAnswer);
    directive(Key::Directive(id.clone()), id: &DirectiveId) -> Directive(directive: Directive);
    revision(Key::Revision(id.clone(), number), id: &DirectiveId, number: RevisionNumber) -> Revision(revision: Revision);
    pull_request(Key::PullRequest(url.clone()), url: &PullRequestUrl) -> PullRequest(pull_request: PullRequest);
    merge(Key::Merge(url.clone()), url: &PullRequestUrl) -> Merge(merge: MergeCommit);
    merge_description(Key::MergeDescription(url.clone()), url: &PullRequestUrl) -> MergeDescription(description: MergeDescription);
    objections(Key::Objections(name.clone()), name: &EnvironmentName) -> Objections(objections: Objections);
    environment(Key::Environment(name.clone()), name: &EnvironmentName) -> Environment(environment: Environment);
    timeline(Key::Timeline(name.clone()), name: &EnvironmentName) -> Timeline(timeline: Timeline);
    deployment_report(Key::DeploymentReport(name.clone(), id), name: &EnvironmentName, id: ReportId) -> DeploymentReport(by: Sequence);
    announcement_cursor(Key::AnnouncementCursor(consumer.clone()), consumer: &Consumer) -> AnnouncementCursor(cursor: Cursor);
    baseline(Key::Baseline(consumer.clone(), name.clone()), consumer: &Consumer, name: &EnvironmentName) -> Baseline(baseline: Baseline);
    package(Key::Package(id), id: PackageId) -> Package(package: Package);
    deleted_package(Key::DeletedPackage(id), id: PackageId) -> DeletedPackage(deleted: DeletedPackage);
    file(Key::File(package, path.clone()), package: PackageId, path: &RelativePath) -> File(file: File);
    path_use(Key::PathUse(package, path.clone()), package: PackageId, path: &ComparedPath) -> PathUse(used: PathUse);
    blob(Key::Blob(*digest), digest: &Digest) -> Blob(used: UsedBlob);
    blob_by_sha256(Key::BlobBySha256(*sha256), sha256: &Sha256) -> BlobBySha256(digest: Digest);
    upload(Key::Upload(id), id: UploadId) -> Upload(upload: Upload);
    part(Key::Part(upload, offset), upload: UploadId, offset: u64) -> Part(blob: Blob);
    unnamed_pull_request(Key::UnnamedPullRequest(place), place: u64) -> UnnamedPullRequest(url: PullRequestUrl);
    repository(Key::Repository(forge.into(), id), forge: &str, id: RepositoryId) -> Repository(repository: Repository);
}

pub fn stream_head<State: Rows>(state: &State) -> Result<StreamHead, State::Error> {
    Ok(stream_head_row(state)?.unwrap_or_default())
}

pub fn epochs<State: Rows>(state: &State) -> Result<Epochs, State::Error> {
    Ok(epochs_row(state)?.unwrap_or_default())
}

pub(super) fn unnamed<State: Rows>(state: &State) -> Result<Unnamed, State::Error> {
    Ok(unnamed_row(state)?.unwrap_or_default())
}

pub fn stored<State: Rows>(state: &State) -> Result<Stored, State::Error> {
    Ok(stored_row(state)?.unwrap_or_default())
}
