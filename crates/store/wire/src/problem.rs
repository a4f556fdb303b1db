//! Problem documents (RFC 9457): the one form of every error of the HTTP API.
//!
//! A [`Kind`] is the stable part: its name is in the `type` of the document, clients match on it, and it is never
//! reused for something else. The table from kind to status is here too, so that server, client and documentation
//! cannot disagree.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What every `type` begins with.
pub const TYPE_PREFIX: &str = "urn:plimsoll:problem:";

/// The media type of a problem document.
pub const MEDIA_TYPE: &str = "application/problem+json";

/// A problem document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Problem {
    /// A stable URI for the type of problem: `urn:plimsoll:problem:<name>`.
    #[serde(rename = "type")]
    #[schema(example = "urn:plimsoll:problem:unknown-pending-ref")]
    pub kind: String,
    /// A short summary, the same for every problem of this type.
    pub title: String,
    /// The HTTP status.
    #[schema(minimum = 400, maximum = 599)]
    pub status: u16,
    /// The cause of this error, and a way to solve it.
    pub detail: String,
    /// The invalid field of the request, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "produced_refs[3].url")]
    pub field: Option<String>,
}

/// A [`Problem`] as it is sent, with the member that only `not-projected` has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemDocument {
    /// The members of every problem.
    #[serde(flatten)]
    pub problem: Problem,
    /// The version of an artifact that is deleted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retired_version: Option<String>,
}

impl Problem {
    /// A problem of a kind, told in `detail`.
    #[must_use]
    pub fn new(kind: Kind, detail: impl Into<String>) -> Self {
        Self {
            kind: kind.uri(),
            title: kind.title().to_owned(),
            status: kind.status(),
            detail: detail.into(),
            field: None,
        }
    }

    /// The same problem, naming the field of the request it is about.
    #[must_use]
    pub fn in_field(mut self, field: impl Into<String>) -> Self {
        self.field = Some(field.into());
        self
    }

    /// The kind, where this version knows it.
    #[must_use]
    pub fn known_kind(&self) -> Option<Kind> {
        Kind::from_name(self.kind.strip_prefix(TYPE_PREFIX)?)
    }
}

macro_rules! kinds {
    ($(#[doc = $description:literal] $variant:ident = $name:literal, $status:literal, $title:literal;)*) => {
        /// The kinds of problem, each with a stable name, a status and a title.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $(#[doc = $description] $variant,)*
        }

        impl Kind {
            /// Every kind, in the order of their documentation.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// The stable name, the last part of the `type`.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }

            /// The kind with this name, if this version knows it.
            #[must_use]
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|kind| kind.name() == name)
            }

            /// The HTTP status that goes with it.
            #[must_use]
            pub const fn status(self) -> u16 {
                match self { $(Self::$variant => $status),* }
            }

            /// A short summary, the same each time.
            #[must_use]
            pub const fn title(self) -> &'static str {
                match self { $(Self::$variant => $title),* }
            }

            /// What it means, and what to do, for the documentation.
            #[must_use]
            pub const fn description(self) -> &'static str {
                match self { $(Self::$variant => $description.trim_ascii()),* }
            }
        }
    };
}

kinds! {
    /// The body, or a line of a batch, is not valid JSON.
    NotJson = "not-json", 400, "The body is not JSON";
    /// A header or a query parameter is not valid; `detail` names it.
    BadRequest = "bad-request", 400, "The request is not valid";
    /// The request has no token, or one that is unknown or has failed a check; `detail` names it.
    Unauthenticated = "unauthenticated", 401, "A valid token is required";
    /// The token is valid, but does not have the scope for this request, or matches no rule of its issuer.
    Forbidden = "forbidden", 403, "The token lacks the scope";
    /// The path is not part of the API.
    NoSuchRoute = "no-such-route", 404, "No such route";
    /// The artifact does not exist, was deleted, or has not reached this node yet.
    NotProjected = "not-projected", 404, "The node does not have the artifact";
    /// No member of the cluster has this id.
    NoSuchMember = "no-such-member", 404, "The cluster has no such member";
    /// The directive, revision, package or file does not exist.
    NotFound = "not-found", 404, "Not found in the ledger";
    /// The tenant has no bytes with this digest: upload them. An upload gets this if the last package with the same bytes is removed at that moment: repeat the upload.
    BytesNotHere = "bytes-not-here", 404, "The bytes are not stored yet";
    /// The route exists, with other methods: see the header `Allow`.
    MethodNotAllowed = "method-not-allowed", 405, "The route does not support this method";
    /// The client sent its body too slowly.
    SlowBody = "slow-body", 408, "The body did not arrive in time";
    /// A transition resolves a ref that no transition has opened. Post it as pending first, with the same key.
    UnknownPendingRef = "unknown-pending-ref", 409, "No pending ref has this key";
    /// Another transition has this id. Use a new id for different content.
    TransitionConflict = "transition-conflict", 409, "The transition id was used with different content";
    /// The ref already has another number or URL.
    ResolvedRefConflict = "resolved-ref-conflict", 409, "The ref is already resolved to something else";
    /// A connected member cannot be removed: let it leave, or stop it first. A node cannot leave while another one has the same id.
    MemberConnected = "member-connected", 409, "The member is still connected";
    /// The ledger needs this member: without it, the members that are up would have no quorum. Nothing has changed.
    QuorumAtRisk = "quorum-at-risk", 409, "The ledger would lose its quorum";
    /// A ledger is formed only once, and one with a quorum needs no recovery.
    LedgerFormed = "ledger-formed", 409, "The cluster already has a ledger";
    /// A merged pull request stays merged, so another state cannot be reported.
    PullRequestMerged = "pull-request-merged", 409, "The pull request was merged";
    /// One pull request can have revisions of a limited number of directives.
    PullRequestFull = "pull-request-full", 409, "Too many directives have the pull request";
    /// A finalized package cannot be changed.
    PackageFinalized = "package-finalized", 409, "The package is finalized";
    /// An open package has no manifest yet.
    PackageOpen = "package-open", 409, "The package is not finalized yet";
    /// A package cannot have two files with the same path.
    DuplicatePath = "duplicate-path", 409, "The package already has a file with this path";
    /// The package has reached the maximum number of files.
    PackageFull = "package-full", 409, "The package has too many files";
    /// A package on hold cannot be deleted until the hold is released.
    PackageHeld = "package-held", 409, "The package is on hold";
    /// The offset of the request is not the number of bytes that have arrived: read it, and continue there.
    OtherOffset = "other-offset", 409, "The upload continues at another offset";
    /// The upload is complete or expired, so it accepts no more bytes.
    UploadEnded = "upload-ended", 409, "The upload has ended";
    /// The lease has expired, or its secret is wrong. Stop the build: its result no longer counts.
    LeaseLost = "lease-lost", 409, "The worker does not hold the lease";
    /// Workers need the runner `worker`, reports need `external`, and an ingest needs any but `external`.
    OtherRunner = "other-runner", 409, "The queue has another runner";
    /// `force_full` is not possible while the head is being built, or while 100 forced requests wait.
    CannotForce = "cannot-force", 409, "A full build cannot be forced now";
    /// The branch of the queue was deleted, or its name in the configuration is wrong.
    BranchNotFound = "branch-not-found", 409, "The repository does not have the branch";
    /// The feed or the ledger cannot continue at this position. Follow from now on, and then read the list again.
    PositionGone = "position-gone", 410, "The position is not valid for this node";
    /// The state of the artifact at that time is unknown, because it was deleted and purged since then.
    PastUnknown = "past-unknown", 410, "The past of the artifact is not known";
    /// `If-Match` or `If-None-Match: *` does not hold: the artifact has changed since it was read.
    ProjectionMoved = "projection-moved", 412, "The artifact has another version";
    /// `If-Match` or `If-None-Match: *` does not hold: the directive has changed since it was read.
    OtherVersion = "other-version", 412, "The version is not the expected one";
    /// The body, or a line of a batch, is larger than the limit.
    TooLarge = "too-large", 413, "The body is too large";
    /// The path or a query parameter is longer than the limit.
    UriTooLong = "uri-too-long", 414, "The URI is too long";
    /// The route does not accept a body with this `Content-Type`.
    UnsupportedMediaType = "unsupported-media-type", 415, "The media type is not supported";
    /// The file has no bytes in the requested range.
    RangeOutside = "range-outside", 416, "The range is outside of the file";
    /// `Plimsoll-Node` names another node. Nothing was done: send the request again, so that the load balancer picks another node.
    OtherNode = "other-node", 421, "The request is for another node";
    /// A field is missing, unknown, of the wrong type, or breaks a rule; `field` names it.
    InvalidField = "invalid-field", 422, "A field is not valid";
    /// Use a new key for a different request.
    KeyReused = "key-reused", 422, "The idempotency key was used for another request";
    /// The ledger has no quorum, so the node cannot tell how much has arrived. The upload is not lost.
    UploadUnreachable = "upload-unreachable", 423, "The progress of the upload is not known";
    /// An earlier line of the batch, for the same artifact, was rejected. Correct that line, and send both.
    HeldBack = "held-back", 424, "An earlier transition was rejected";
    /// The request would replace existing data: give its version in `If-Match`.
    VersionRequired = "version-required", 428, "The version to replace is required";
    /// The tenant has reached its rate limit, or its share of the requests that wait.
    RateLimited = "rate-limited", 429, "Too many requests";
    /// The request failed because of a fault in the node. The log of the node has the reason.
    Internal = "internal", 500, "The node failed";
    /// The node is starting, catching up or stopping, or has no part in the ledger; `detail` has the reason.
    NotReady = "not-ready", 503, "The node is not ready";
    /// The node runs with `--only projections`, or a task of the subsystem has failed and is about to restart. Nothing was changed: ask another node.
    ProductUnavailable = "product-unavailable", 503, "This part of the node does not run";
    /// Directives, packages, validation and environments need a ledger: run `plimsoll cluster init` once.
    LedgerNotFormed = "ledger-not-formed", 503, "The cluster has no ledger yet";
    /// A member did not agree to form or recover the ledger, or did not respond; `detail` names it.
    MemberDisagrees = "member-disagrees", 503, "A member has not agreed";
    /// No majority of the voters of the ledger can be reached. Nothing was changed.
    NoMajority = "no-majority", 503, "The ledger has no quorum";
    /// A member runs a version that does not support this request. Nothing was changed.
    UpgradeNeeded = "upgrade-needed", 503, "All members must be upgraded first";
    /// Send the same request again: it succeeds when the file is complete.
    UploadJoining = "upload-joining", 503, "The parts of the upload are being joined";
    /// The node cannot read the repository of a queue or of a deployed tag, or is still fetching it; `detail` has the reason.
    SourceUnavailable = "source-unavailable", 503, "Source control cannot be reached";
    /// The clock differs too much from those of other members, so the node accepts no writes.
    ClockFenced = "clock-fenced", 503, "The clock of the node is wrong";
    /// `occurred_at` or `committed_version` is up to a minute ahead of the node's clock, or of a wall clock that was just stepped. Nothing was stored: retry after `Retry-After`.
    AheadOfClock = "ahead-of-clock", 503, "The time is ahead of the node's clock";
    /// This node does not know the ref, and a member that may know it did not respond.
    UnverifiableRef = "unverifiable-ref", 503, "The ref cannot be checked at the moment";
    /// The node has reached a limit for queued writes, connections or streams.
    Overloaded = "overloaded", 503, "The node is overloaded";
    /// The node accepts writes again when its disk works.
    StorageFailed = "storage-failed", 503, "The disk of the node failed";
    /// The transition did not reach this node within the wait.
    NotYetReplicated = "not-yet-replicated", 504, "The transition is not visible here yet";
    /// The ledger did not decide in time. Send the same request again to learn the result.
    OutcomeUnknown = "outcome-unknown", 504, "The outcome is not known yet";
    /// A transition or a deletion is stored, but fewer members or regions than requested have it on disk. Or a node cannot leave yet, because no other member has all of its data.
    UnderReplicated = "under-replicated", 504, "Too few disks have the write";
    /// The node accepts writes again when there is room.
    DiskFull = "disk-full", 507, "The disk of the node is full";
    /// The data of the tenant has reached a configured limit.
    QuotaExceeded = "quota-exceeded", 507, "The tenant has reached its quota";
}

impl Kind {
    /// The whole `type`.
    #[must_use]
    pub fn uri(self) -> String {
        format!("{TYPE_PREFIX}{}", self.name())
    }
}
