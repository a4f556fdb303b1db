//! Rows of the state.

mod packages;
mod pull_requests;

use std::borrow::Cow;

use plimsoll_domain::id::LedgerId;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_domain::directives::{
    BranchName, Directive, DirectiveId, PullRequestState, PullRequestUrl, Revision, Title,
};
use plimsoll_ledger_domain::packages::{ComparedPath, Facet, File, Package, PackageId, Sha256, UploadId};
use plimsoll_ledger_domain::{
    CommandId, Epoch, Epochs, PathUse, RetryAnswer, RevisionNumber, Row, Sequence, Stored, StreamHead, Text, Unnamed,
    UsedBlob, Version,
};
use plimsoll_wire::record::{RecordError, decode, encode};
use serde::{Deserialize, Serialize};

use self::packages::{BlobV1, DeletedPackageV1, FileV1, PackageV1, UploadV1};
use self::pull_requests::{MergeCommitV1, MergeDescriptionV1, RepositoryV1, SeenPullRequestV1};
use super::environments::{
    BaselineV1, CursorV1, DeploymentV1, DeploymentV2, EnvironmentV1, EnvironmentV2, ObjectionsV1, ReportIdV1,
    TimelineV1,
};
use super::form::{Recorded as _, read};
use super::validation::QueueRowV1;
use super::{CommandIdV1, DigestV1, SCHEMA, TextV1};

#[derive(Serialize, Deserialize)]
enum RowV1<'a> {
    StreamHead {
        last: u64,
        last_at: u64,
        remembered_from: u64,
        history: u128,
    },
    Answer {
        #[serde(with = "CommandIdV1")]
        command: CommandId,
        command_digest: u128,
        by: u64,
    },
    Directive(DirectiveV1<'a>),
    WrittenBy {
        event: u64,
        directive: TextV1<'a>,
    },
    Revision(RevisionV1<'a>),
    PullRequest {
        url: TextV1<'a>,
        state: StateV1,
        since: u64,
        revisions: Vec<(TextV1<'a>, u64)>,
    },
    Package(PackageV1<'a>),
    Listed {
        facet: u128,
        created_by: u64,
        package: u64,
    },
    File(FileV1<'a>),
    PathUse {
        package: u64,
        path: TextV1<'a>,
        is_folder: bool,
    },
    Blob {
        blob: BlobV1,
        uses: u64,
    },
    BlobBySha256 {
        sha256: [u8; 32],
        digest: DigestV1,
    },
    Due {
        at: u64,
        package: u64,
    },
    Stored {
        bytes: u64,
        dropped_by: u64,
    },
    Upload(UploadV1),
    Part {
        upload: u64,
        offset: u64,
        blob: BlobV1,
    },
    UploadDue {
        at: u64,
        upload: u64,
    },
    ExecutableFile(FileV1<'a>),
    SeenPullRequest(SeenPullRequestV1<'a>),
    Unnamed {
        first: u64,
        next: u64,
    },
    UnnamedPullRequest {
        place: u64,
        url: TextV1<'a>,
    },
    Repository(RepositoryV1<'a>),
    DeletedPackage(DeletedPackageV1<'a>),
    Validation(String, QueueRowV1),
    Merge(MergeCommitV1),
    MergedBy {
        commit: String,
        url: String,
    },
    Environment(EnvironmentV1),
    Deployment(String, DeploymentV1),
    RetainedPackage {
        package: PackageV1<'a>,
        environments: u64,
    },
    Epochs(Vec<EpochV1>),
    TimedEnvironment(EnvironmentV2),
    TimedDeployment(String, DeploymentV2),
    DeploymentReport(String, ReportIdV1, u64),
    Timeline(TimelineV1),
    AnnouncementCursor(CursorV1),
    Baseline(String, BaselineV1),
    MergeDescription(MergeDescriptionV1),
    MergedFrom(String, String),
    Objections(ObjectionsV1),
}

#[derive(Serialize, Deserialize)]
struct EpochV1 {
    ledger: u64,
    first: u64,
    floor: u64,
}

impl From<&Epoch> for EpochV1 {
    fn from(epoch: &Epoch) -> Self {
        Self { ledger: epoch.ledger.number(), first: epoch.first.number(), floor: epoch.floor }
    }
}

impl From<EpochV1> for Epoch {
    fn from(epoch: EpochV1) -> Self {
        Self { ledger: LedgerId::new(epoch.ledger), first: Sequence::new(epoch.first), floor: epoch.floor }
    }
}

#[derive(Serialize, Deserialize)]
enum StateV1 {
    Open,
    Closed,
    Merged,
}

#[derive(Serialize, Deserialize)]
enum GoalV1<'a> {
    Within(TextV1<'a>),
    Apart(DigestV1, u64),
}

#[derive(Serialize, Deserialize)]
struct DirectiveV1<'a> {
    id: TextV1<'a>,
    title: Option<TextV1<'a>>,
    goal: GoalV1<'a>,
    pull_request: Option<TextV1<'a>>,
    branch: Option<TextV1<'a>>,
    version: u64,
    revisions: u64,
    open: Vec<u64>,
    latest_merged: Option<u64>,
    created_at: u64,
    written_by: u64,
    written_at: u64,
    is_retired: bool,
}

#[derive(Serialize, Deserialize)]
struct RevisionV1<'a> {
    directive: TextV1<'a>,
    number: u64,
    content: GoalV1<'a>,
    pull_request: TextV1<'a>,
    branch: Option<TextV1<'a>>,
    frozen_at: u64,
}

impl<'a> From<&'a Text> for GoalV1<'a> {
    fn from(text: &'a Text) -> Self {
        match text {
            Text::Within(text) => Self::Within(Cow::Borrowed(text)),
            Text::Apart { digest, bytes } => Self::Apart((*digest).into(), *bytes),
        }
    }
}

impl From<GoalV1<'_>> for Text {
    fn from(text: GoalV1<'_>) -> Self {
        match text {
            GoalV1::Within(text) => Self::Within(text.into()),
            GoalV1::Apart(digest, bytes) => Self::Apart { digest: digest.into(), bytes },
        }
    }
}

impl From<PullRequestState> for StateV1 {
    fn from(state: PullRequestState) -> Self {
        match state {
            PullRequestState::Open => Self::Open,
            PullRequestState::Closed => Self::Closed,
            PullRequestState::Merged => Self::Merged,
        }
    }
}

impl From<StateV1> for PullRequestState {
    fn from(state: StateV1) -> Self {
        match state {
            StateV1::Open => Self::Open,
            StateV1::Closed => Self::Closed,
            StateV1::Merged => Self::Merged,
        }
    }
}

impl<'a> From<&'a Directive> for DirectiveV1<'a> {
    fn from(directive: &'a Directive) -> Self {
        Self {
            id: Cow::Borrowed(directive.id.as_str()),
            title: directive.title.as_ref().map(|title| Cow::Borrowed(title.as_str())),
            goal: (&directive.goal).into(),
            pull_request: directive.pull_request.as_ref().map(|url| Cow::Borrowed(url.as_str())),
            branch: directive.branch.as_ref().map(|branch| Cow::Borrowed(branch.as_str())),
            version: directive.version.number(),
            revisions: directive.revisions.number(),
            open: directive.open.iter().map(|number| number.number()).collect(),
            latest_merged: directive.latest_merged.map(RevisionNumber::number),
            created_at: directive.created_at.get(),
            written_by: directive.written_by.number(),
            written_at: directive.written_at.get(),
            is_retired: directive.is_retired,
        }
    }
}

impl TryFrom<DirectiveV1<'_>> for Directive {
    type Error = RecordError;

    fn try_from(directive: DirectiveV1<'_>) -> Result<Self, RecordError> {
        Ok(Self {
            id: DirectiveId::parse(directive.id.into_owned())?,
            title: directive.title.map(|title| Title::parse(title.into_owned())).transpose()?,
            goal: directive.goal.into(),
            pull_request: directive.pull_request.map(|url| address(&url)).transpose()?,
            branch: directive.branch.map(|branch| BranchName::parse(branch.into_owned())).transpose()?,
            version: Version::new(directive.version),
            revisions: RevisionNumber::new(directive.revisions),
            open: directive.open.into_iter().map(RevisionNumber::new).collect(),
            latest_merged: directive.latest_merged.map(RevisionNumber::new),
            created_at: UnixNanos::new(directive.created_at),
            written_by: Sequence::new(directive.written_by),
            written_at: UnixNanos::new(directive.written_at),
            is_retired: directive.is_retired,
        })
    }
}

fn address(url: &str) -> Result<PullRequestUrl, RecordError> {
    PullRequestUrl::parse(url).map_err(|_| RecordError::Address)
}

pub fn encode_row(row: &Row) -> Vec<u8> {
    let row = match row {
        Row::StreamHead(tally) => RowV1::StreamHead {
            last: tally.last.number(),
            last_at: tally.last_at.get(),
            remembered_from: tally.remembered_from.number(),
            history: tally.history,
        },
        Row::Answer(command, answer) => {
            RowV1::Answer { command: command.clone(), command_digest: answer.command_digest, by: answer.by.number() }
        }
        Row::Directive(directive) => RowV1::Directive(directive.into()),
        Row::WrittenBy(event, directive) => {
            RowV1::WrittenBy { event: event.number(), directive: Cow::Borrowed(directive.as_str()) }
        }
        Row::Revision(revision) => RowV1::Revision(RevisionV1 {
            directive: Cow::Borrowed(revision.directive.as_str()),
            number: revision.number.number(),
            content: (&revision.content).into(),
            pull_request: Cow::Borrowed(revision.pull_request.as_str()),
            branch: revision.branch.as_ref().map(|branch| Cow::Borrowed(branch.as_str())),
            frozen_at: revision.frozen_at.get(),
        }),
        Row::PullRequest(pull_request) => pull_request.into(),
        Row::Package(package) if package.environments > 0 => {
            RowV1::RetainedPackage { package: package.into(), environments: package.environments }
        }
        Row::Package(package) => RowV1::Package(package.into()),
        Row::Listed(facet, created_by, package) => {
            RowV1::Listed { facet: facet.digest(), created_by: created_by.number(), package: package.number() }
        }
        Row::File(file) if file.is_executable => RowV1::ExecutableFile(file.into()),
        Row::File(file) => RowV1::File(file.into()),
        Row::PathUse(package, path, used) => RowV1::PathUse {
            package: package.number(),
            path: Cow::Borrowed(path.as_str()),
            is_folder: *used == PathUse::Folder,
        },
        Row::Blob(UsedBlob { blob, uses }) => RowV1::Blob { blob: blob.into(), uses: *uses },
        Row::BlobBySha256(sha256, digest) => RowV1::BlobBySha256 { sha256: *sha256.bytes(), digest: (*digest).into() },
        Row::Due(at, package) => RowV1::Due { at: at.get(), package: package.number() },
        Row::Stored(stored) => RowV1::Stored { bytes: stored.bytes, dropped_by: stored.dropped_by.number() },
        Row::Upload(upload) => RowV1::Upload(upload.into()),
        Row::Part(upload, offset, blob) => RowV1::Part { upload: upload.number(), offset: *offset, blob: blob.into() },
        Row::UploadDue(at, upload) => RowV1::UploadDue { at: at.get(), upload: upload.number() },
        Row::Unnamed(Unnamed { first, next }) => RowV1::Unnamed { first: *first, next: *next },
        Row::UnnamedPullRequest(place, url) => {
            RowV1::UnnamedPullRequest { place: *place, url: Cow::Borrowed(url.as_str()) }
        }
        Row::Repository(repository) => RowV1::Repository(repository.into()),
        Row::DeletedPackage(deleted) => RowV1::DeletedPackage(deleted.into()),
        Row::Validation(queue, row) => RowV1::Validation(queue.write(), row.write()),
        Row::Merge(merge) => RowV1::Merge(merge.write()),
        Row::MergedBy(commit, url) => RowV1::MergedBy { commit: commit.write(), url: url.write() },
        Row::Environment(timed) if timed.current.report.is_some() => RowV1::TimedEnvironment(timed.write()),
        Row::Environment(environment) => RowV1::Environment(environment.write().into()),
        Row::Deployment(name, timed) if timed.report.is_some() => RowV1::TimedDeployment(name.write(), timed.write()),
        Row::Deployment(name, deployment) => RowV1::Deployment(name.write(), deployment.write().into()),
        Row::DeploymentReport(name, report, by) => RowV1::DeploymentReport(name.write(), report.write(), by.write()),
        Row::Timeline(timeline) => RowV1::Timeline(timeline.write()),
        Row::AnnouncementCursor(cursor) => RowV1::AnnouncementCursor(cursor.write()),
        Row::Baseline(consumer, baseline) => RowV1::Baseline(consumer.write(), baseline.write()),
        Row::MergeDescription(description) => RowV1::MergeDescription(description.write()),
        Row::MergedFrom(branch, url) => RowV1::MergedFrom(branch.write(), url.write()),
        Row::Objections(objections) => RowV1::Objections(objections.write()),
        Row::Epochs(epochs) => RowV1::Epochs(epochs.0.iter().map(Into::into).collect()),
    };
    encode(SCHEMA, &row)
}

pub fn decode_row(value: &[u8]) -> Result<Row, RecordError> {
    Ok(match decode::<RowV1<'_>>(SCHEMA, value)? {
        RowV1::StreamHead { last, last_at, remembered_from, history } => Row::StreamHead(StreamHead {
            last: Sequence::new(last),
            last_at: UnixNanos::new(last_at),
            remembered_from: Sequence::new(remembered_from),
            history,
        }),
        RowV1::Answer { command, command_digest, by } => {
            Row::Answer(command, RetryAnswer { command_digest, by: Sequence::new(by) })
        }
        RowV1::Directive(directive) => Row::Directive(directive.try_into()?),
        RowV1::WrittenBy { event, directive } => {
            Row::WrittenBy(Sequence::new(event), DirectiveId::parse(directive.into_owned())?)
        }
        RowV1::Revision(revision) => Row::Revision(Revision {
            directive: DirectiveId::parse(revision.directive.into_owned())?,
            number: RevisionNumber::new(revision.number),
            content: revision.content.into(),
            pull_request: address(&revision.pull_request)?,
            branch: revision.branch.map(|branch| BranchName::parse(branch.into_owned())).transpose()?,
            frozen_at: UnixNanos::new(revision.frozen_at),
        }),
        RowV1::PullRequest { url, state, since, revisions } => {
            let (updated_at, repository) = (None, None);
            let seen = SeenPullRequestV1 { url, state, since, revisions, updated_at, repository };
            Row::PullRequest(seen.try_into()?)
        }
        RowV1::SeenPullRequest(seen) => Row::PullRequest(seen.try_into()?),
        RowV1::Package(package) => Row::Package(package.try_into()?),
        RowV1::Listed { facet, created_by, package } => {
            Row::Listed(Facet::new(facet), Sequence::new(created_by), PackageId::new(package))
        }
        RowV1::File(file) => Row::File(file.try_into()?),
        RowV1::ExecutableFile(file) => Row::File(File { is_executable: true, ..file.try_into()? }),
        RowV1::PathUse { package, path, is_folder } => {
            let used = if is_folder { PathUse::Folder } else { PathUse::File };
            Row::PathUse(PackageId::new(package), ComparedPath::new(path), used)
        }
        RowV1::Blob { blob, uses } => Row::Blob(UsedBlob { blob: blob.into(), uses }),
        RowV1::BlobBySha256 { sha256, digest } => Row::BlobBySha256(Sha256::new(sha256), digest.into()),
        RowV1::Due { at, package } => Row::Due(UnixNanos::new(at), PackageId::new(package)),
        RowV1::Stored { bytes, dropped_by } => Row::Stored(Stored { bytes, dropped_by: Sequence::new(dropped_by) }),
        RowV1::Upload(upload) => Row::Upload(upload.into()),
        RowV1::Part { upload, offset, blob } => Row::Part(UploadId::new(upload), offset, blob.into()),
        RowV1::UploadDue { at, upload } => Row::UploadDue(UnixNanos::new(at), UploadId::new(upload)),
        RowV1::Unnamed { first, next } => Row::Unnamed(Unnamed { first, next }),
        RowV1::UnnamedPullRequest { place, url } => Row::UnnamedPullRequest(place, address(&url)?),
        RowV1::Repository(repository) => Row::Repository(repository.into()),
        RowV1::DeletedPackage(deleted) => Row::DeletedPackage(deleted.try_into()?),
        RowV1::Validation(queue, row) => Row::Validation(read(queue)?, read(row)?),
        RowV1::Merge(merge) => Row::Merge(read(merge)?),
        RowV1::MergedBy { commit, url } => Row::MergedBy(read(commit)?, read(url)?),
        RowV1::Environment(environment) => Row::Environment(read(EnvironmentV2::from(environment))?),
        RowV1::TimedEnvironment(environment) => Row::Environment(read(environment)?),
        RowV1::Deployment(name, deployment) => Row::Deployment(read(name)?, read(DeploymentV2::from(deployment))?),
        RowV1::TimedDeployment(name, deployment) => Row::Deployment(read(name)?, read(deployment)?),
        RowV1::DeploymentReport(name, report, by) => Row::DeploymentReport(read(name)?, read(report)?, read(by)?),
        RowV1::Timeline(timeline) => Row::Timeline(read(timeline)?),
        RowV1::AnnouncementCursor(cursor) => Row::AnnouncementCursor(read(cursor)?),
        RowV1::Baseline(consumer, baseline) => Row::Baseline(read(consumer)?, read(baseline)?),
        RowV1::MergeDescription(description) => Row::MergeDescription(read(description)?),
        RowV1::MergedFrom(branch, url) => Row::MergedFrom(read(branch)?, read(url)?),
        RowV1::Objections(objections) => Row::Objections(read(objections)?),
        RowV1::Epochs(epochs) => Row::Epochs(Epochs(epochs.into_iter().map(Into::into).collect())),
        RowV1::RetainedPackage { package, environments } => {
            Row::Package(Package { environments, ..package.try_into()? })
        }
    })
}
