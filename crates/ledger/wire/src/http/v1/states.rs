//! The states and kinds of the ledger's routes, as open enums.

use plimsoll_wire::open_enums;

open_enums! {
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
}

#[cfg(test)]
mod tests {
    use plimsoll_ledger_domain::{directives, validation};

    use super::*;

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
