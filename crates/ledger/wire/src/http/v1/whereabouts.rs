//! The JSON of `GET /where`. Times are RFC 3339.

use plimsoll_wire::http::v1::RefKind;
use plimsoll_wire::typed_fields;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::states::{EvidenceKind, MatchKind, StepKind, StepState, WaitKind};

/// How far a change has come, and what it waits for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Whereabouts {
    /// The change: its pull request if it has one, or else what was asked for.
    #[schema(example = "acme/web#7")]
    pub of: String,
    /// The title of its directive, or else of its commit.
    #[schema(required = true)]
    pub title: Option<String>,
    /// The URL of its pull request.
    #[schema(required = true)]
    pub pr_url: Option<String>,
    /// Its steps, in the order of their kinds. A step that is not configured or not known is left out.
    pub steps: Vec<WhereStep>,
    /// What has to happen next; `null` if nothing is known to.
    #[schema(required = true)]
    pub waiting_for: Option<WaitingFor>,
    /// If several things match: up to 100 of them, and there are no steps. Otherwise it is empty.
    pub matches: Vec<WhereMatch>,
    /// Changes of the ledger that are older than this many milliseconds are in the answer; `null` if the node cannot tell.
    #[schema(required = true)]
    pub staleness_ms: Option<u64>,
    /// Whether the node has no contact with a quorum, and so answers with what it has.
    pub cut_off: bool,
    /// Set while a repository of the answer cannot be read, or is read for the first time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stale_history: Option<StaleHistory>,
    /// Set if the text names one artifact, such as a spec, and nothing else. Then `refs` is the answer: `steps` and `matches` leave
    /// out its pending refs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub artifact: Option<WhereArtifact>,
    /// Up to 100 rows for `artifact`: its pending refs, then its pull requests, then its issues. It is empty without `artifact`.
    pub refs: Vec<WhereRef>,
}

/// The artifact that was asked for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhereArtifact {
    /// Its id.
    pub artifact_id: String,
    /// Its title, if it has one.
    #[schema(required = true)]
    pub title: Option<String>,
    /// Its status.
    pub status: String,
    /// Since when it has this status.
    pub since: String,
    /// Whether it has pull requests or pending refs that `refs` does not list. A gate must not pass then.
    pub truncated: bool,
    /// One line for people on what it still waits for; `null` if nothing is known to be missing.
    #[schema(required = true, example = "acme/web#8 (its merge: the pull request is open)")]
    pub waiting_for: Option<String>,
    /// Why `refs` may be out of date, for people: the node lacks recent writes of other members.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub doubt: Option<String>,
}

/// One produced ref of an artifact, and how far it has come.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhereRef {
    /// `pending`, `pull_request` or `issue`.
    #[schema(value_type = RefKind)]
    pub kind: String,
    /// Its repository and number. A pending ref has only its repository.
    #[schema(example = "acme/web#7")]
    pub name: String,
    /// Its repository.
    #[schema(example = "acme/web")]
    pub repository: String,
    /// Its URL, as it was posted; `null` while it is pending.
    #[schema(required = true)]
    pub url: Option<String>,
    /// The title of the pull request, if it is known.
    #[schema(required = true)]
    pub title: Option<String>,
    /// Whether the artifact needs it. An issue does not count, nor does a pull request that was closed without a merge.
    pub counts: bool,
    /// Whether the node follows its repository. Otherwise its steps may be incomplete.
    pub followed: bool,
    /// How far it has come, for people.
    #[schema(example = "running in staging; not in production")]
    pub message: String,
    /// The steps of the pull request, from `merged` on.
    pub steps: Vec<WhereStep>,
    /// What has to happen next to the pull request; `null` if nothing is known to.
    #[schema(required = true)]
    pub waiting_for: Option<WaitingFor>,
}

/// A repository whose newest commits may be missing from an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StaleHistory {
    /// Its name, if it has one.
    #[schema(required = true, example = "acme/web")]
    pub repository: Option<String>,
    /// Why it cannot be read; `null` during the first reading.
    #[schema(required = true)]
    pub error: Option<String>,
    /// When the last fetch that succeeded began; `null` if none has.
    #[schema(required = true)]
    pub fetched_at: Option<String>,
    /// How many milliseconds ago that was.
    #[schema(required = true)]
    pub age_ms: Option<u64>,
}

/// One step of a change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhereStep {
    /// `asked_for`, `tracked`, `merged`, `validated`, `released`, `packaged` or `running`.
    #[schema(value_type = StepKind)]
    pub kind: String,
    /// By kind. `asked_for`: `frozen` or `draft`. `tracked`: the status of the artifact. `merged`: `open`, `closed`, `merged` or `reverted`.
    /// `validated`: `green`, `red`, `building`, `waiting` or `never_checked`. `released`: `released`, `pre_release`, or `reverted` for
    /// a later tag in the release line of the step before it. `packaged`: `finalized` or `open`. `running`: `running`,
    /// `behind`, `reverted` or `unknown`.
    #[schema(value_type = StepState)]
    pub state: String,
    /// Since when it has this state, if that is known.
    #[schema(required = true)]
    pub at: Option<String>,
    /// The directive, artifact, queue, tag, package or environment. In a step `merged`: the queue if the branch has one, else the branch.
    #[schema(required = true)]
    pub name: Option<String>,
    /// The same in a few words, for people.
    #[schema(example = "4f1c2e9 on web/main")]
    pub message: String,
    /// Why the environment does not run the change: `message` without the name. In a step `merged`: how the commit was found, if it
    /// is not the merge of the pull request itself, such as `with #1`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// In a step `tracked`: the title of the artifact, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub title: Option<String>,
    /// In a step `tracked`: the address of its document, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub document_url: Option<String>,
    /// The number of the directive's revision.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<u64>,
    /// The commit that merged or reverted the change, that is validated, that was packaged, or that runs. The last two have as many digits
    /// as their producer gave.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// The package.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_id: Option<String>,
    /// The digest of its manifest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest_digest: Option<String>,
    /// How many commits the environment is behind the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub commits_behind: Option<u64>,
    /// For an environment that is named after its repository, as those of forges are: `production` for `acme/web/production`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short_name: Option<String>,
    /// The project that the environment waits for, while it lacks the change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// The state of the change for that project, with the values of a step `validated`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<StepState>)]
    pub project_state: Option<String>,
    /// The URL of the environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The request that validates `commit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_id: Option<String>,
    /// While the node is cut off, in steps with data of the ledger: how many milliseconds old that may be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub staleness_ms: Option<u64>,
    /// The branch on which the change is merged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// The tag of the commit that runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tag: Option<String>,
    /// The backport, copy or revert that decides the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
    /// Why the state may be wrong, for people. `message` has it too, in parentheses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(example = "may be reverted by #9")]
    pub doubt: Option<String>,
    /// Whether the node is still fetching the diff of a later revert. The step has a doubt until then, and a gate should ask again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub provisional: bool,
}

/// A commit other than the change itself that decides the state of a step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Evidence {
    /// `backport`, `copy` or `revert`.
    #[schema(value_type = EvidenceKind)]
    pub kind: String,
    /// The commit.
    pub commit: String,
    /// Its pull request, if it has one.
    #[schema(required = true, example = "#9")]
    pub pull_request: Option<String>,
    /// The same in a few words, for people.
    #[schema(example = "as backport #9")]
    pub message: String,
}

/// The next thing that a change needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WaitingFor {
    /// `pull_request`, `merge`, `validation`, `package` or `environment`.
    #[schema(value_type = WaitKind)]
    pub kind: String,
    /// The queue or the environment.
    #[schema(required = true)]
    pub name: Option<String>,
    /// What it waits for, and why, for people.
    #[schema(example = "us-production: it runs 9a0b7c1, 3 commits older")]
    pub message: String,
    /// Why it waits: `message` without what it waits for.
    #[schema(example = "it runs 9a0b7c1, 3 commits older")]
    pub reason: String,
}

/// One of several things that match.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WhereMatch {
    /// `pull_request`, `commit`, `artifact`, `directive` or `package`.
    #[schema(value_type = MatchKind)]
    pub kind: String,
    /// The value of `of` that asks for this one.
    pub of: String,
    /// A few words to tell it from the others.
    pub message: String,
}

typed_fields! {
    WhereStep.project_state: Option<StepState>;
    WhereStep.kind: StepKind;
    Evidence.kind: EvidenceKind;
    WaitingFor.kind: WaitKind;
    WhereMatch.kind: MatchKind;
    WhereRef.kind: RefKind;
}

impl Whereabouts {
    /// The row of an artifact that has one pull request and no other ref. `steps` then describes that pull request.
    #[must_use]
    pub fn only_pull_request(&self) -> Option<&WhereRef> {
        match &self.refs[..] {
            [only] if only.kind() == RefKind::PullRequest && self.matches.is_empty() => Some(only),
            _ => None,
        }
    }

    /// The steps of the releases that have the change, without pre-releases and without releases whose line has reverted it since.
    ///
    /// Nodes list the tag that reverts a release right after that release. Of `v2.0` (released), `v2.0.1` (reverted)
    /// and `v1.1` (released), only `v1.1` lasts.
    pub fn lasting_releases(&self) -> impl Iterator<Item = &WhereStep> {
        let tags = self.steps.iter().filter(|step| step.kind() == StepKind::Released);
        let next_states = tags.clone().skip(1).map(|next| Some(next.state())).chain([None]);
        let unreverted = tags.zip(next_states).filter(|(_, next)| *next != Some(StepState::Reverted));
        unreverted.map(|(step, _)| step).filter(|step| step.state() == StepState::Released)
    }
}

impl WhereStep {
    /// The field `state` as an enum. The status of an artifact is a user's text, and so [`StepState::Other`].
    #[must_use]
    pub fn state(&self) -> StepState {
        if self.kind() == StepKind::Tracked { StepState::Other } else { StepState::of(&self.state) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_lasts_unless_the_next_tag_reverts_it() {
        // Each step is its kind, state and name.
        for (steps, lasting) in [
            (&["merged merged main", "released released v1.0"][..], &["v1.0"][..]),
            (&["released pre_release v1.0-rc.1"], &[]),
            (&["released released v1.0", "released reverted v1.0.1"], &[]),
            (&["released released v1.0", "running reverted lts"], &["v1.0"]),
            (&["released released v2.0", "released reverted v2.0.1", "released released v1.1"], &["v1.1"]),
            (&["released released v2.0", "released released v1.1", "released reverted v1.1.1"], &["v2.0"]),
            (&["tracked released spec-1"], &[]),
        ] {
            let step = |text: &&str| {
                let words: Vec<_> = text.split(' ').map(str::to_owned).collect();
                let [kind, state, name] = words.try_into().unwrap();
                WhereStep { kind, state, name: Some(name), ..WhereStep::default() }
            };
            let answer = Whereabouts { steps: steps.iter().map(step).collect(), ..Whereabouts::default() };
            let found: Vec<_> = answer.lasting_releases().filter_map(|step| step.name.as_deref()).collect();
            assert_eq!(found, lasting, "{steps:?}");
        }
    }
}
