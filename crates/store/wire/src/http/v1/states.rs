//! The states and kinds of the API as open enums: a newer node may send a value that this version does not know.
//!
//! The fields that have them are texts, so an unknown value is kept as it came. Each has a method of the same name that returns the enum.

use std::fmt;

use utoipa::openapi::schema::AnyOfBuilder;
use utoipa::openapi::{ObjectBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

macro_rules! open_enums {
    ($(#[doc = $meaning:literal] $name:ident { $($variant:ident = $text:literal,)+ })+) => { $(
        #[doc = $meaning]
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[non_exhaustive]
        pub enum $name {
            $(#[doc = concat!("`", $text, "`")] $variant,)+
            /// A value that this version does not know.
            Other,
        }

        impl $name {
            /// The value that has this name in JSON.
            #[must_use]
            pub fn of(text: &str) -> Self {
                match text {
                    $($text => Self::$variant,)+
                    _ => Self::Other,
                }
            }

            /// Its name in JSON.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                    Self::Other => "other",
                }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(self.name())
            }
        }

        impl PartialSchema for $name {
            fn schema() -> RefOr<Schema> {
                open_schema($meaning, &[$($text),+])
            }
        }

        impl ToSchema for $name {}
    )+ };
}

/// One of the known texts, or any other.
fn open_schema(meaning: &str, known: &[&str]) -> RefOr<Schema> {
    let text = || ObjectBuilder::new().schema_type(Type::String);
    let any_of = AnyOfBuilder::new().item(text().enum_values(Some(known.iter().copied()))).item(text());
    Schema::AnyOf(any_of.description(Some(format!("{} Later versions may add values.", meaning.trim()))).build()).into()
}

open_enums! {
    /// How current the statuses of a node or a change feed are.
    FreshnessState {
        Current = "current", CatchingUp = "catching_up", Stale = "stale", CutOff = "cut_off",
    }
    /// The kind of a step of a change, in their order.
    StepKind {
        AskedFor = "asked_for", Tracked = "tracked", Merged = "merged", Validated = "validated",
        Released = "released", Packaged = "packaged", Running = "running",
    }
    /// The state of a step of a change. Each kind of step has some of these.
    StepState {
        Frozen = "frozen", Draft = "draft", Open = "open", Closed = "closed", Merged = "merged",
        Reverted = "reverted", Green = "green", Red = "red", Building = "building", Waiting = "waiting",
        NeverChecked = "never_checked", Finalized = "finalized", Running = "running", Behind = "behind",
        Unknown = "unknown", Released = "released", PreRelease = "pre_release",
    }
    /// How a commit other than the change itself decides a step.
    EvidenceKind {
        Backport = "backport", Copy = "copy", Revert = "revert",
    }
    /// What names one side of a comparison.
    SideKind {
        Environment = "environment", Tag = "tag", Branch = "branch", Commit = "commit", Green = "green",
    }

    /// Whether the new side of a comparison has a change, or the old one.
    Direction {
        Arrives = "arrives", Leaves = "leaves",
    }

    /// Why a change leaves.
    LeaveReason {
        Reverted = "reverted", Missing = "missing",
    }

    /// Whether a node can read a repository that it follows.
    RepositoryState {
        Reading = "reading", Ready = "ready", Failing = "failing",
    }
    /// The kind of thing that a change waits for.
    WaitKind {
        PullRequest = "pull_request", Merge = "merge", Validation = "validation", Package = "package",
        Environment = "environment",
    }
    /// The kind of thing that a text names.
    MatchKind {
        PullRequest = "pull_request", Commit = "commit", Artifact = "artifact", Directive = "directive",
        Package = "package",
    }
    /// What a produced ref of an artifact stands for.
    RefKind {
        Pending = "pending", PullRequest = "pull_request", Issue = "issue",
    }
    /// The verdict of a commit.
    Colour {
        Green = "green", Red = "red",
    }
    /// What builds the commits of a queue.
    RunnerKind {
        Worker = "worker", GithubActions = "github_actions", Fake = "fake", External = "external",
    }

    /// Where the report of a deployment comes from.
    DeploymentSource {
        Job = "job", Url = "url", Github = "github", Gitlab = "gitlab",
    }

    /// A way in which a node exchanges data with another system.
    SourceKind {
        Webhook = "webhook", Poll = "poll", VersionUrl = "version_url", Announcer = "announcer",
    }
    /// The state of a request for a validation. All but the first two are final.
    RequestState {
        Accepted = "accepted", Processing = "processing", Superseded = "superseded", Succeeded = "succeeded",
        Failed = "failed", Cancelled = "cancelled", GivenUp = "given_up",
    }
    /// What a build covers.
    Strategy {
        Full = "full", IncrementalSinceGreen = "incremental_since_green",
    }
    /// Why a request for a validation has ended.
    OutcomeReason {
        BuildSucceeded = "build_succeeded", BuildFailed = "build_failed", ValidationTimeout = "validation_timeout",
        BuildCancelled = "build_cancelled", ProcessingFailed = "processing_failed",
        BuildPollingExhausted = "build_polling_exhausted", SupersededByNewerHead = "superseded_by_newer_head",
    }
    /// How an attempt has ended.
    AttemptOutcome {
        Succeeded = "succeeded", Failed = "failed", TimedOut = "timed_out", Cancelled = "cancelled",
        NotStarted = "not_started", Lost = "lost", Returned = "returned",
    }
    /// Where a commit stands by itself.
    CommitState {
        Green = "green", Failed = "failed", Building = "building", WaitingForRunner = "waiting_for_runner",
        WaitingForSlot = "waiting_for_slot", Paused = "paused", Superseded = "superseded", Cancelled = "cancelled",
        GivenUp = "given_up", NeverIngested = "never_ingested", NotOnBranch = "not_on_branch",
        WaitingForReport = "waiting_for_report", NoProjectVerdict = "no_project_verdict",
    }
    /// The state of a pull request.
    PullRequestState {
        Open = "open", Closed = "closed", Merged = "merged",
    }
    /// Why a value of a ref counts.
    RefReason {
        Alone = "alone", Resolved = "resolved", Later = "later",
    }
    /// Why an undo leaves an effect in place.
    RemainderReason {
        Purged = "purged", RepeatedStatus = "repeated_status", ResolvedRef = "resolved_ref", EarlierTime = "earlier_time",
        EarlierDeletion = "earlier_deletion", Undeleted = "undeleted", OldDeletion = "old_deletion",
    }
    /// What a request to bring back an artifact has done, or why it has done nothing.
    UndeleteOutcome {
        Restored = "restored", NotRetired = "not_retired", Undone = "undone", Purged = "purged", NotSelected = "not_selected",
    }
    /// The state of a node, as it reports it.
    NodeState {
        Starting = "starting", CatchingUp = "catching_up", Ready = "ready", ClockFenced = "clock_fenced",
        ReadOnly = "read_only", Leaving = "leaving",
    }
    /// The state of another member, according to the failure detector.
    MemberState {
        Alive = "alive", Suspect = "suspect", Down = "down", Gone = "gone",
    }
    /// Where a member stands with compacting its files.
    CompactionState {
        Done = "done", Scheduled = "scheduled", Running = "running", Failed = "failed", Unsupported = "unsupported",
        Unreachable = "unreachable",
    }
    /// Where an API token is kept.
    TokenSource {
        Managed = "managed", Settings = "settings", Local = "local",
    }
    /// Whether an API token is accepted.
    TokenState {
        Valid = "valid", Expired = "expired", Revoked = "revoked",
    }
    /// The state of a node's part in the ledger. `apart` is a replica that has diverged.
    LedgerState {
        None = "none", Forming = "forming", Ready = "ready", NoMajority = "no_majority",
        UpgradeNeeded = "upgrade_needed", Failed = "failed", Diverged = "apart",
    }
    /// The kind of thing that has changed.
    ActivityKind {
        Artifact = "artifact", Directive = "directive", PullRequest = "pull_request", Commit = "commit",
        Validation = "validation", Package = "package", Environment = "environment", Retirement = "retirement",
    }
    /// What has happened to it.
    ActivityState {
        Written = "written", Frozen = "frozen", Retired = "retired", Open = "open", Closed = "closed",
        Merged = "merged", Pushed = "pushed", Green = "green", Red = "red", Finalized = "finalized",
        Deployed = "deployed",
    }
}

/// Gives a struct a method for each of these fields, which returns its text as an enum.
macro_rules! typed_fields {
    ($($owner:ident . $field:ident: $type:ident $(<$inner:ident>)?;)+) => {
        $(impl $owner { typed_fields!(method $field $type $($inner)?); })+
    };
    (method $field:ident Option $type:ident) => {
        #[doc = concat!("The field `", stringify!($field), "` as an enum.")]
        #[must_use]
        pub fn $field(&self) -> Option<$type> {
            self.$field.as_deref().map($type::of)
        }
    };
    (method $field:ident $type:ident) => {
        #[doc = concat!("The field `", stringify!($field), "` as an enum.")]
        #[must_use]
        pub fn $field(&self) -> $type {
            $type::of(&self.$field)
        }
    };
}
pub(super) use typed_fields;

#[cfg(test)]
mod tests {
    use plimsoll_domain::ledger::{directives, validation};

    use super::*;

    #[test]
    fn an_unknown_value_is_no_known_one() {
        assert_eq!(StepState::of("green"), StepState::Green);
        assert_eq!(StepState::of("Green"), StepState::Other);
    }

    #[test]
    fn each_state_of_the_domain_has_its_value() {
        for state in validation::RequestState::ALL {
            assert_eq!(RequestState::of(state.name()).name(), state.name());
        }
        for outcome in validation::AttemptOutcome::ALL {
            assert_eq!(AttemptOutcome::of(outcome.name()).name(), outcome.name());
        }
        for colour in [validation::Colour::Green, validation::Colour::Red] {
            assert_eq!(Colour::of(colour.name()).name(), colour.name());
        }
        use directives::PullRequestState::{Closed, Merged, Open};
        for state in [Open, Closed, Merged] {
            assert_eq!(PullRequestState::of(state.name()).name(), state.name());
        }
    }
}
