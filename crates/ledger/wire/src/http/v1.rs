//! Version 1 of the JSON of the ledger's routes.

mod comparison;
mod directives;
mod environments;
mod ledger;
mod overview;
mod packages;
mod projects;
mod reports;
mod repositories;
mod rollout;
mod states;
mod validation;
mod whereabouts;

pub use comparison::{ComparedChange, Comparison, ComparisonSide};
pub use directives::{
    Directive, DirectiveComparison, DirectivePage, DirectiveRevision, DirectiveRevisions, DirectiveSummary,
    DirectiveWritten, Hunk, HunkLine, LinePart, PatchDirective, PutDirective, PutPullRequestState,
};
pub use environments::{Deployment, DeploymentPage, DeploymentReceipt, DeploymentReport, Environment, EnvironmentPage};
pub use ledger::{EventPage, LedgerEvent, LedgerFormed, LedgerVerification};
pub use overview::{DirectiveFolder, DirectiveLeaf, EventOrigin, PackageProvenance};
pub use packages::{
    CompleteUpload, ExtendRetention, FinalizePackage, HoldPackage, ManifestFile, ManifestPackage, NewPackageFile,
    Package, PackageFile, PackageFileLine, PackageFilePage, PackageManifest, PackagePage, PackageRetention,
    PackageStatus, PostPackage, PostUpload, SMALL_FILE_BYTES_MAX, SMALL_FILES_MAX, SmallPackageFile, Upload,
};
pub use projects::{AttemptResults, BuildResults, ProjectVerdict, ProjectVerdictPage, ResultsSummary};
pub use reports::VerdictReport;
pub use repositories::{MissingDiff, Repository, RepositoryPage};
pub use rollout::{
    RolloutChange, RolloutChangeList, RolloutEnvironment, RolloutEnvironmentList, RolloutGap, RolloutPresence,
};
pub use states::{
    AttemptOutcome, Colour, CommitState, DeploymentSource, Direction, EvidenceKind, LeaveReason, MatchKind,
    OutcomeReason, PullRequestState, RepositoryState, RequestState, RunnerKind, SideKind, StepKind, StepState,
    Strategy, WaitKind,
};
pub use validation::{
    Assignment, FinishAttempt, GreenCommit, Ingested, LOG_PRODUCER, NearestGreen, PostIngest, PutQueue, RenewLease,
    TakeAttempt, ValidationAttempt, ValidationCommit, ValidationCommitPage, ValidationPromotion, ValidationQueue,
    ValidationQueuePage, ValidationRequest, ValidationRequestPage, ValidationWhy,
};
pub use whereabouts::{
    Evidence, StaleHistory, WaitingFor, WhereArtifact, WhereMatch, WhereRef, WhereStep, Whereabouts,
};
