//! The problems each route may answer with, as its description lists them.

use std::collections::BTreeMap;

use plimsoll_wire::problem::{self, Kind, Problem};
use utoipa::IntoResponses;
use utoipa::openapi::content::ContentBuilder;
use utoipa::openapi::example::ExampleBuilder;
use utoipa::openapi::header::HeaderBuilder;
use utoipa::openapi::response::{Response, ResponseBuilder};
use utoipa::openapi::{ObjectBuilder, Ref, RefOr, Type};

use super::error::has_retry_after;

/// Those of every route that looks at projections.
const COMMON: &[Kind] = &[
    Kind::BadRequest,
    Kind::Unauthenticated,
    Kind::Forbidden,
    Kind::MethodNotAllowed,
    Kind::UriTooLong,
    Kind::RateLimited,
    Kind::Internal,
    Kind::NotReady,
    Kind::Overloaded,
    Kind::StorageFailed,
];

/// Those of every route that reads a body of JSON.
const JSON_BODY: &[Kind] =
    &[Kind::NotJson, Kind::SlowBody, Kind::TooLarge, Kind::UnsupportedMediaType, Kind::InvalidField];

macro_rules! problems {
    ($($(#[$doc:meta])* $name:ident $(with $group:ident)? $(: $($kind:ident),+)?;)*) => { $(
        $(#[$doc])*
        pub(crate) struct $name;

        impl IntoResponses for $name {
            fn responses() -> BTreeMap<String, RefOr<Response>> {
                responses([COMMON, $($group,)? $(&[$(Kind::$kind),+])?].concat())
            }
        }
    )* };
}

problems! {
    OfTransition with JSON_BODY: UnknownPendingRef, TransitionConflict, ResolvedRefConflict, ProjectionMoved, MigrationPending,
        ClockFenced, AheadOfClock, UnverifiableRef, UpgradeNeeded, UnderReplicated, DiskFull, QuotaExceeded;
    OfBatch: SlowBody, UnsupportedMediaType, MigrationPending, ClockFenced;
    OfCursor: NoSuchRoute, NotProjected, InvalidField, PositionGone, NotYetReplicated;
    OfArtifact: NoSuchRoute, NotProjected, InvalidField;
    OfCluster: NoSuchRoute;
    OfLeaving: NoSuchRoute, NoSuchMember, MemberConnected, QuorumAtRisk, UnderReplicated;
    OfForgetting: NoSuchRoute, NoSuchMember, MemberConnected, QuorumAtRisk, InvalidField;
    OfClientProgram: NotFound;
    OfBackup: NotFound, PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfBackupReport with JSON_BODY: DiskFull, ProductUnavailable;
    OfListing;
    OfRepositoryList: ProductUnavailable;
    OfProjectionList: PositionGone, NotYetReplicated;
    OfChanges: PositionGone;
    OfCursors with JSON_BODY: PositionGone, NotYetReplicated;
    OfLedgerRead: InvalidField, NotFound, PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfLedgerWrite with JSON_BODY: NotFound, OtherVersion, KeyReused, VersionRequired, PullRequestMerged, PullRequestFull,
        LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, ProductUnavailable;
    OfPackageWrite with JSON_BODY: NotFound, BytesNotHere, PackageFinalized, PackageOpen, DuplicatePath, PackageFull, KeyReused,
        LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, DiskFull, QuotaExceeded, ProductUnavailable;
    OfUploadRead: NotFound, LedgerNotFormed, UploadUnreachable, ProductUnavailable;
    OfUpload with JSON_BODY: NotFound, OtherOffset, UploadEnded, UploadUnreachable, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, DiskFull, QuotaExceeded, ProductUnavailable;
    OfCompletion with JSON_BODY: NotFound, OtherOffset, UploadEnded, UploadUnreachable, UploadJoining, PackageFinalized, DuplicatePath,
        PackageFull, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, DiskFull, ProductUnavailable;
    OfRetentionWrite with JSON_BODY: NotFound, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown,
        ProductUnavailable;
    OfPackageDeletion: NotFound, PackageHeld, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, ProductUnavailable;
    OfManifest: NotFound, PackageOpen, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfDownload: NotFound, RangeOutside, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfDelivery with JSON_BODY: NoSuchRoute, LedgerNotFormed, UpgradeNeeded, NoMajority, ClockFenced, DiskFull, ProductUnavailable;
    OfQueueWrite with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, ProductUnavailable;
    OfIngest with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, CannotForce,
        BranchNotFound, SourceUnavailable, OtherRunner, ProductUnavailable;
    OfVerdict with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, KeyReused, BranchNotFound,
        SourceUnavailable, OtherRunner, ProductUnavailable;
    OfWorker with JSON_BODY: NotFound, LedgerNotFormed, UpgradeNeeded, NoMajority, OutcomeUnknown, LeaseLost, OtherRunner,
        ProductUnavailable;
    OfEnvironmentWrite with JSON_BODY: NotFound, PackageOpen, OtherVersion, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, ProductUnavailable;
    OfDeployment with JSON_BODY: NotFound, PackageOpen, OtherVersion, KeyReused, LedgerNotFormed, UpgradeNeeded, NoMajority,
        OutcomeUnknown, SourceUnavailable, ClockFenced, DiskFull, ProductUnavailable;
    OfEvents: PositionGone, LedgerNotFormed, NoMajority, ProductUnavailable;
    OfForming: LedgerFormed, MemberDisagrees, ProductUnavailable;
    OfRecovery: LedgerFormed, MemberDisagrees, LedgerNotFormed, ProductUnavailable;
    OfRetirement: NoSuchRoute, NotProjected, ProjectionMoved, InvalidField, MigrationPending, ClockFenced, UnderReplicated, DiskFull;
}

/// A read of the ledger that has an entity tag.
pub(crate) struct OfTaggedRead;

impl IntoResponses for OfTaggedRead {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let mut responses = OfLedgerRead::responses();
        responses.insert("304".to_owned(), Response::new("Nothing has changed.").into());
        responses
    }
}

fn responses(kinds: Vec<Kind>) -> BTreeMap<String, RefOr<Response>> {
    let mut by_status: BTreeMap<u16, Vec<Kind>> = BTreeMap::new();
    for kind in kinds {
        by_status.entry(kind.status()).or_default().push(kind);
    }
    by_status.into_iter().map(|(status, kinds)| (status.to_string(), RefOr::T(response(status, &kinds)))).collect()
}

fn response(status: u16, kinds: &[Kind]) -> Response {
    let lines: Vec<String> = kinds.iter().map(|kind| format!("`{}`: {}.", kind.name(), kind.title())).collect();
    let mut content = ContentBuilder::new().schema(Some(Ref::from_schema_name("Problem")));
    for kind in kinds {
        let value = serde_json::to_value(Problem::new(*kind, "The cause of this error, and a way to solve it.")).ok();
        content = content
            .examples_from_iter([(kind.name(), ExampleBuilder::new().summary(kind.title()).value(value).build())]);
    }
    let mut response =
        ResponseBuilder::new().description(lines.join("\n")).content(problem::MEDIA_TYPE, content.build());
    if has_retry_after(status) {
        let seconds = ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(1)).build();
        let header = HeaderBuilder::new()
            .schema(Some(seconds))
            .description(Some("The time to wait before a retry, in seconds."))
            .build();
        response = response.header("Retry-After", header);
    }
    if kinds.contains(&Kind::NotProjected) {
        let header = HeaderBuilder::new().schema(Some(ObjectBuilder::new().schema_type(Type::String).build()));
        let description =
            "In reads of a retired artifact: its version, in double quotes. The body has it as `retired_version`.";
        response = response.header("ETag", header.description(Some(description)).build());
    }
    response.build()
}
