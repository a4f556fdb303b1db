//! The keys of a ledger in its engine.
//!
//! | table | key | value |
//! |---|---|---|
//! | `LedgerMeta` | `format`, `seat`, `ballot`, `applied`, `purged`, `ahead`, `former`, `clearing`, `commits`, `witnessed` seat | a record each |
//! | `LedgerLog` | index | an entry of the log |
//! | `LedgerEvent` | tenant 0 sequence | an event |
//! | `LedgerState` | tenant 0 kind name | a row of the state |
//! | `LedgerText` | tenant 0 digest offset | a part of a long text |
//!
//! Numbers are big-endian, so that keys are in their order. No name has a zero byte.

use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{SeatId, TenantId};
use plimsoll_ledger_domain::directives::DirectiveId;
use plimsoll_ledger_domain::environments::{EnvironmentName, ReportId};
use plimsoll_ledger_domain::packages::{Facet, PackageId, UploadId};
use plimsoll_ledger_domain::validation::{QueueKey, QueueName};
use plimsoll_ledger_domain::{CommandId, Key, Sequence};

pub(super) const FORMAT: &[u8] = b"format";
/// The ledger and the seat of this copy.
pub(super) const SEAT: &[u8] = b"seat";
/// The seat's last vote.
pub(super) const BALLOT: &[u8] = b"ballot";
/// How far the log is applied.
pub(super) const APPLIED: &[u8] = b"applied";
/// The last entry that was taken out at the front of the log.
pub(super) const PURGED: &[u8] = b"purged";

/// Up to which entry events may be here that were fetched beside the log.
pub(super) const AHEAD: &[u8] = b"ahead";

/// The ledger that this one went on from.
pub(super) const FORMER: &[u8] = b"former";
/// Present while the copy is being cleared.
pub(super) const CLEARING: &[u8] = b"clearing";

/// Begins the keys of [`witnessed`].
pub(super) const WITNESSED: &[u8] = b"witnessed";

/// Up to which entry another seat was seen to have the committed log.
pub(super) fn witnessed(seat: SeatId) -> Vec<u8> {
    [WITNESSED, &seat.number().to_be_bytes()].concat()
}

const TALLY: u8 = 0;
const ANSWER: u8 = 1;
const DIRECTIVE: u8 = 2;
const WRITTEN_BY: u8 = 3;
const REVISION: u8 = 4;
const PULL_REQUEST: u8 = 5;
const PACKAGE: u8 = 6;
const LISTED: u8 = 7;
const FILE: u8 = 8;
const PATH_USE: u8 = 9;
const BLOB: u8 = 10;
const BLOB_BY_SHA256: u8 = 11;
const DUE: u8 = 12;
const STORED: u8 = 13;
const UPLOAD: u8 = 14;
const PART: u8 = 15;
const UPLOAD_DUE: u8 = 16;
const UNNAMED: u8 = 17;
const UNNAMED_PULL_REQUEST: u8 = 18;
const REPOSITORY: u8 = 19;
const DELETED_PACKAGE: u8 = 20;
const QUEUE: u8 = 21;
const REQUEST: u8 = 22;
const COMMIT: u8 = 23;
const LOCATION: u8 = 24;
const COMMIT_REQUESTS: u8 = 25;
const VERDICT: u8 = 26;
const WEBHOOK: u8 = 27;
const MERGE: u8 = 28;
const MERGED_BY: u8 = 29;
const ENVIRONMENT: u8 = 30;
const DEPLOYMENT: u8 = 31;
const EPOCHS: u8 = 32;
const TIMED_DEPLOYMENT: u8 = 33;
const DEPLOYMENT_REPORT: u8 = 34;
const TIMELINE: u8 = 35;
const CHECKS: u8 = 36;
const ANNOUNCEMENT_CURSOR: u8 = 37;
const BASELINE: u8 = 38;
const PROJECT: u8 = 39;
const PROJECT_COUNT: u8 = 40;
const DEGREES: u8 = 41;
const RESULTS: u8 = 42;
const ANNOUNCED_RED: u8 = 43;
const MERGE_DESCRIPTION: u8 = 44;
const MERGED_FROM: u8 = 45;
const OBJECTIONS: u8 = 46;

pub(super) fn log_entry(index: u64) -> Vec<u8> {
    index.to_be_bytes().to_vec()
}

/// A key of a tenant, made at once: a new node makes some for each event.
fn key(tenant: &TenantId, parts: &[&[u8]]) -> Vec<u8> {
    let name = tenant.as_str().as_bytes();
    let mut key = Vec::with_capacity(name.len() + 1 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.extend_from_slice(name);
    key.push(0);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

pub(super) fn of_tenant(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[])
}

/// A key after all keys of a tenant.
pub(super) fn after_tenant(tenant: &TenantId) -> Vec<u8> {
    [tenant.as_str().as_bytes(), &[1]].concat()
}

pub(super) fn event(tenant: &TenantId, event: Sequence) -> Vec<u8> {
    key(tenant, &[&event.number().to_be_bytes()])
}

pub(super) fn text(tenant: &TenantId, text: &Digest) -> Vec<u8> {
    key(tenant, &[text.bytes()])
}

pub(super) fn text_of_part(tenant: &TenantId, key: &[u8]) -> Option<Digest> {
    let rest = key.strip_prefix(of_tenant(tenant).as_slice())?;
    rest.first_chunk().copied().map(Digest::new)
}

pub(super) fn text_part(tenant: &TenantId, text: &Digest, offset: u64) -> Vec<u8> {
    key(tenant, &[text.bytes(), &offset.to_be_bytes()])
}

/// The prefix of a tenant's directives whose ids have this start.
pub(super) fn directives(tenant: &TenantId, start: &str) -> Vec<u8> {
    key(tenant, &[&[DIRECTIVE], start.as_bytes()])
}

/// The prefix of a tenant's written directives, in the order of their events.
pub(super) fn written(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[WRITTEN_BY]])
}

/// The prefix of a directive's revisions, in their order.
pub(super) fn revisions(tenant: &TenantId, directive: &DirectiveId) -> Vec<u8> {
    key(tenant, &[&[REVISION], directive.as_str().as_bytes(), &[0]])
}

/// The prefix of a tenant's pull requests whose addresses have this start.
pub(super) fn pull_requests(tenant: &TenantId, start: &str) -> Vec<u8> {
    key(tenant, &[&[PULL_REQUEST], start.as_bytes()])
}

/// The prefix of the merge commits of pull requests whose addresses have this start.
pub(super) fn merges(tenant: &TenantId, start: &str) -> Vec<u8> {
    key(tenant, &[&[MERGE], start.as_bytes()])
}

/// The prefix of the merge commits whose ids begin with these digits.
pub(super) fn merged_by(tenant: &TenantId, digits: &str) -> Vec<u8> {
    key(tenant, &[&[MERGED_BY], digits.as_bytes()])
}

/// The prefix of the descriptions of a tenant's merges.
pub(super) fn merge_descriptions(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[MERGE_DESCRIPTION]])
}

/// The prefix of the merged pull requests from a branch whose addresses have this start.
pub(super) fn merged_from(tenant: &TenantId, branch: &str, start: &str) -> Vec<u8> {
    key(tenant, &[&[MERGED_FROM], branch.as_bytes(), &[0], start.as_bytes()])
}

/// The prefix of a tenant's environments, ordered by name.
pub(super) fn environments(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[ENVIRONMENT]])
}

/// The prefix of an environment's deployments that were reported with a time, in their order.
pub(super) fn timed_deployments(tenant: &TenantId, environment: &EnvironmentName) -> Vec<u8> {
    key(tenant, &[&[TIMED_DEPLOYMENT], environment.as_str().as_bytes(), &[0]])
}

fn report(id: ReportId) -> Vec<u8> {
    [&[id.source as u8][..], &id.number.to_be_bytes()].concat()
}

/// The prefix of its other deployments, in their order.
pub(super) fn deployments(tenant: &TenantId, environment: &EnvironmentName) -> Vec<u8> {
    key(tenant, &[&[DEPLOYMENT], environment.as_str().as_bytes(), &[0]])
}

/// The prefix of the packages of a facet, in the order in which they were created.
pub(super) fn listed(tenant: &TenantId, facet: Facet) -> Vec<u8> {
    key(tenant, &[&[LISTED], &facet.digest().to_be_bytes()])
}

/// The prefix of a tenant's blobs, ordered by digest.
pub(super) fn blobs(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[BLOB]])
}

/// The prefix of the deadlines of a tenant's packages, ordered by time.
pub(super) fn due(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[DUE]])
}

/// The prefix of the deadlines of a tenant's uploads, ordered by time.
pub(super) fn due_uploads(tenant: &TenantId) -> Vec<u8> {
    key(tenant, &[&[UPLOAD_DUE]])
}

/// The prefix of an upload's parts, in their order.
pub(super) fn parts(tenant: &TenantId, upload: UploadId) -> Vec<u8> {
    key(tenant, &[&[PART], &upload.number().to_be_bytes()])
}

/// The prefix of a package's files, in the order of the bytes of their paths.
pub(super) fn files(tenant: &TenantId, package: PackageId) -> Vec<u8> {
    key(tenant, &[&[FILE], &package.number().to_be_bytes()])
}

pub(super) fn row(tenant: &TenantId, of: &Key) -> Vec<u8> {
    match of {
        Key::StreamHead => key(tenant, &[&[TALLY]]),
        Key::Answer(CommandId::Given(name)) => key(tenant, &[&[ANSWER, 0], name.as_str().as_bytes()]),
        Key::Answer(CommandId::Drawn(number)) => key(tenant, &[&[ANSWER, 1], &number.to_be_bytes()]),
        Key::Directive(id) => key(tenant, &[&[DIRECTIVE], id.as_str().as_bytes()]),
        Key::WrittenBy(event) => key(tenant, &[&[WRITTEN_BY], &event.number().to_be_bytes()]),
        Key::Revision(id, number) => {
            key(tenant, &[&[REVISION], id.as_str().as_bytes(), &[0], &number.number().to_be_bytes()])
        }
        Key::PullRequest(url) => key(tenant, &[&[PULL_REQUEST], url.as_str().as_bytes()]),
        Key::Package(id) => key(tenant, &[&[PACKAGE], &id.number().to_be_bytes()]),
        Key::Listed(facet, created_by) => {
            key(tenant, &[&[LISTED], &facet.digest().to_be_bytes(), &created_by.number().to_be_bytes()])
        }
        Key::File(package, path) => key(tenant, &[&[FILE], &package.number().to_be_bytes(), path.as_str().as_bytes()]),
        Key::PathUse(package, path) => {
            key(tenant, &[&[PATH_USE], &package.number().to_be_bytes(), path.as_str().as_bytes()])
        }
        Key::Blob(digest) => key(tenant, &[&[BLOB], digest.bytes()]),
        Key::BlobBySha256(sha256) => key(tenant, &[&[BLOB_BY_SHA256], sha256.bytes()]),
        Key::Due(at, package) => key(tenant, &[&[DUE], &at.get().to_be_bytes(), &package.number().to_be_bytes()]),
        Key::Stored => key(tenant, &[&[STORED]]),
        Key::Upload(id) => key(tenant, &[&[UPLOAD], &id.number().to_be_bytes()]),
        Key::Part(upload, offset) => key(tenant, &[&[PART], &upload.number().to_be_bytes(), &offset.to_be_bytes()]),
        Key::UploadDue(at, upload) => {
            key(tenant, &[&[UPLOAD_DUE], &at.get().to_be_bytes(), &upload.number().to_be_bytes()])
        }
        Key::Unnamed => key(tenant, &[&[UNNAMED]]),
        Key::UnnamedPullRequest(place) => key(tenant, &[&[UNNAMED_PULL_REQUEST], &place.to_be_bytes()]),
        Key::Repository(forge, id) => key(tenant, &[&[REPOSITORY], forge.as_bytes(), &[0], &id.number().to_be_bytes()]),
        Key::DeletedPackage(id) => key(tenant, &[&[DELETED_PACKAGE], &id.number().to_be_bytes()]),
        Key::Validation(queue, of) => queue_row(tenant, queue, of),
        Key::Merge(url) => merges(tenant, url.as_str()),
        Key::MergedBy(commit, url) => {
            key(tenant, &[&[MERGED_BY], commit.as_str().as_bytes(), &[0], url.as_str().as_bytes()])
        }
        Key::MergeDescription(url) => key(tenant, &[&[MERGE_DESCRIPTION], url.as_str().as_bytes()]),
        Key::MergedFrom(branch, url) => merged_from(tenant, branch.as_str(), url.as_str()),
        Key::Objections(name) => key(tenant, &[&[OBJECTIONS], name.as_str().as_bytes()]),
        Key::Environment(name) => key(tenant, &[&[ENVIRONMENT], name.as_str().as_bytes()]),
        Key::TimedDeployment(name, at, id) => {
            [&timed_deployments(tenant, name)[..], &at.get().to_be_bytes(), &report(*id)].concat()
        }
        Key::DeploymentReport(name, id) => {
            key(tenant, &[&[DEPLOYMENT_REPORT], name.as_str().as_bytes(), &[0], &report(*id)])
        }
        Key::Timeline(name) => key(tenant, &[&[TIMELINE], name.as_str().as_bytes()]),
        Key::AnnouncementCursor(consumer) => key(tenant, &[&[ANNOUNCEMENT_CURSOR], consumer.as_str().as_bytes()]),
        Key::Baseline(consumer, name) => {
            key(tenant, &[&[BASELINE], consumer.as_str().as_bytes(), &[0], name.as_str().as_bytes()])
        }
        Key::Epochs => key(tenant, &[&[EPOCHS]]),
        Key::Deployment(name, event) => {
            key(tenant, &[&[DEPLOYMENT], name.as_str().as_bytes(), &[0], &event.number().to_be_bytes()])
        }
    }
}

pub(super) fn queue_row(tenant: &TenantId, queue: &QueueName, of: &QueueKey) -> Vec<u8> {
    let key = |kind, name: &[u8]| key(tenant, &[&[kind], queue.as_str().as_bytes(), &[0], name]);
    match of {
        QueueKey::Queue => key(QUEUE, &[]),
        QueueKey::Request(number) => key(REQUEST, &number.number().to_be_bytes()),
        QueueKey::Commit(position) => key(COMMIT, &position.number().to_be_bytes()),
        QueueKey::Location(commit) => locations(tenant, queue, commit.as_str()),
        QueueKey::CommitRequests(commit) => key(COMMIT_REQUESTS, commit.as_str().as_bytes()),
        QueueKey::Verdict(position) => key(VERDICT, &position.number().to_be_bytes()),
        QueueKey::Checks(commit) => key(CHECKS, commit.as_str().as_bytes()),
        QueueKey::Webhook(name) => key(WEBHOOK, name.as_str().as_bytes()),
        QueueKey::Project(name) => key(PROJECT, name.as_str().as_bytes()),
        QueueKey::ProjectCount => key(PROJECT_COUNT, &[]),
        QueueKey::Degrees((project, page)) => key(DEGREES, [project.to_be_bytes(), page.to_be_bytes()].as_flattened()),
        QueueKey::Results(build) => key(RESULTS, build.0.bytes()),
        QueueKey::AnnouncedRed => key(ANNOUNCED_RED, &[]),
    }
}

/// The prefix of a queue's projects, ordered by name.
pub(super) fn projects(tenant: &TenantId, queue: &QueueName) -> Vec<u8> {
    key(tenant, &[&[PROJECT], queue.as_str().as_bytes(), &[0]])
}

/// The prefix of the results of all builds of a queue.
pub(super) fn results(tenant: &TenantId, queue: &QueueName) -> Vec<u8> {
    key(tenant, &[&[RESULTS], queue.as_str().as_bytes(), &[0]])
}

/// The prefix of the commits of a branch whose ids begin with these digits.
pub(super) fn locations(tenant: &TenantId, queue: &QueueName, digits: &str) -> Vec<u8> {
    key(tenant, &[&[LOCATION], queue.as_str().as_bytes(), &[0], digits.as_bytes()])
}

/// The start of a key of the state that all rows of its tenant and its kind have.
pub(super) fn kind_of(key: &[u8]) -> &[u8] {
    key.iter().position(|byte| *byte == 0).and_then(|end_of_tenant| key.get(..end_of_tenant + 2)).unwrap_or(key)
}

/// The tenant that a key of the state belongs to.
pub(super) fn tenant_of(key: &[u8]) -> Option<TenantId> {
    let end = key.iter().position(|byte| *byte == 0)?;
    TenantId::parse(std::str::from_utf8(&key[..end]).ok()?).ok()
}
