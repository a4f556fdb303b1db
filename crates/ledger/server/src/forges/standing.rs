//! Tells which of a forge's records are deployments.
//!
//! A forge makes a record for every job that names an environment, also for a job that only needs its secrets. And the record has the commit
//! of the job's run, which need not be the commit that the job has deployed. A record that proves no deployment of its commit changes no
//! environment. It becomes an objection, which answers show as a doubt.

use plimsoll_conventions::history::{has_version, matches_pattern};
use plimsoll_ledger_domain::environments::Source;

use super::report::{Deployment, Job, Maker, USUAL_TASK};
use crate::forge_api::options::ForgeOptions;
use crate::repositories::followed::Followed;

/// The first word in the name of a branch that teams release from: `release/1.2`, `7-1-stable`, `REL_16_STABLE`.
const RELEASE_WORDS: [&str; 8] = ["release", "releases", "rel", "stable", "maint", "maintenance", "develop", "lts"];

/// What a forge's record is.
pub(super) enum Standing {
    Deployment,
    /// It may be a deployment of its commit. The text says what it is.
    Unclear(String),
    /// The same, as its commit is on no branch that teams deploy.
    OffTheBranches,
    /// It may be a deployment of any commit, such as a rollback.
    OfAnyCommit(String),
    /// The same, as long as nothing else tells what has started its job.
    OfUnknownJob,
    /// `deployed_by` names other jobs and tasks.
    Other,
    /// Git has not been fetched since the record was made.
    AwaitsGit,
}

/// What the event that has started a job says about the commit of its run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trigger {
    /// The commit itself has caused the run.
    Commit,
    /// The commit is that of a pull request, which may be open or merged.
    PullRequest,
    /// The job has no other commit at hand, but mostly tests, plans or backs up.
    Routine,
    /// A person or a program has chosen the ref. On a branch, an input can name another version. A tag is the version.
    ChosenRef,
    /// The run has the head of the default branch, and the event is about something else: a comment, or the run that has tested an older
    /// commit.
    Unrelated,
}

impl Trigger {
    /// Takes GitHub's events, and the sources of GitLab's pipelines.
    fn of(event: &str) -> Self {
        match event {
            // `dynamic` builds GitHub Pages after a push.
            "push" | "release" | "create" | "deployment" | "dynamic" => Self::Commit,
            "pull_request" => Self::PullRequest,
            // The pipeline of a merge request ends before the merge, although a fast-forward puts its commit on the branch.
            "schedule" | "merge_group" | "merge_request_event" | "external_pull_request_event" => Self::Routine,
            // A child pipeline has the ref of its parent, whose source GitLab does not tell.
            "workflow_dispatch" | "web" | "api" | "trigger" | "pipeline" | "parent_pipeline" => Self::ChosenRef,
            _ => Self::Unrelated,
        }
    }
}

pub(super) fn standing(followed: &Followed, options: &ForgeOptions, record: &Deployment) -> Standing {
    if is_named_in(&options.deploys_run_commit, record) {
        return Standing::Deployment;
    }
    let is_known_to_deploy = is_named_in(&options.deployed_by, record);
    // An unknown job may be one of those that are named.
    let may_be_named = is_known_to_deploy || matches!(record.maker, Maker::UnknownJob);
    if !options.deployed_by.is_empty() && !may_be_named {
        return Standing::Other;
    }
    let commit = record.commit.short();
    if record.task != USUAL_TASK && !is_known_to_deploy {
        return Standing::Unclear(format!("the task {} may have deployed {commit} since", record.task));
    }
    let (trigger, event) = match &record.maker {
        Maker::Program => (Trigger::Commit, ""),
        Maker::Job(Job { event, .. }) => (Trigger::of(event), event.as_str()),
        Maker::UnknownJob => return of_unknown_job(followed, options, record),
    };
    let of_any_commit =
        || Standing::OfAnyCommit(format!("a job for the event {event} may have deployed any commit since"));
    match trigger {
        Trigger::Unrelated => of_any_commit(),
        Trigger::ChosenRef => unless_for_a_tag(followed, record, of_any_commit()),
        _ if is_known_to_deploy => Standing::Deployment,
        Trigger::Routine => Standing::Unclear(format!("a job for the event {event} may have deployed {commit} since")),
        Trigger::Commit | Trigger::PullRequest => by_branch(followed, record, trigger),
    }
}

/// Whether one of the patterns matches the name of the record's job, or its task.
fn is_named_in(patterns: &[String], record: &Deployment) -> bool {
    let job = record.maker.job_name();
    // GitLab has no tasks, and `deploy` is the usual name of a job there.
    let has_task = record.id.source == Source::Github;
    // Every job of GitHub Actions has the usual task, so `deploy*` must not match it.
    let is_task = |pattern: &str| match record.task.as_str() {
        USUAL_TASK => pattern == USUAL_TASK,
        task => matches_pattern(pattern, task),
    };
    patterns.iter().any(|pattern| {
        pattern == "*" || job.is_some_and(|job| matches_pattern(pattern, job)) || (has_task && is_task(pattern))
    })
}

fn of_unknown_job(followed: &Followed, options: &ForgeOptions, record: &Deployment) -> Standing {
    if options.deployed_by.is_empty() || is_named_in(&options.deployed_by, record) {
        unless_for_a_tag(followed, record, Standing::OfUnknownJob)
    } else {
        Standing::OfUnknownJob
    }
}

/// A run on a tag deploys that tag, regardless of the trigger.
fn unless_for_a_tag(followed: &Followed, record: &Deployment, otherwise: Standing) -> Standing {
    let Some(reference) = &record.reference else { return otherwise };
    let awaits_git = !followed.is_fetched_after(record.at) && followed.can_be_fetched();
    let history = followed.history();
    if history.branches().contains_key(reference) {
        otherwise
    } else if history.tagged(reference).as_ref() == Some(&record.commit) {
        Standing::Deployment
    } else if awaits_git {
        Standing::AwaitsGit
    } else {
        otherwise
    }
}

/// A record is a deployment if its commit has a tag, or is on a branch that teams deploy.
fn by_branch(followed: &Followed, record: &Deployment, trigger: Trigger) -> Standing {
    let is_fetched = followed.is_fetched_after(record.at);
    let history = followed.history();
    let is_deployed = |branch: &str| {
        let is_shown = followed.settings.branches.iter().any(|pattern| matches_pattern(pattern, branch));
        history.default_branch() == Some(branch)
            || branch.eq_ignore_ascii_case(&record.environment)
            || (trigger != Trigger::PullRequest && (is_shown || is_named_for_releases(branch)))
    };
    // Only first parents count: the head of a pull request was never deployable, also after its merge.
    let is_deployable = history.find(record.commit.as_str()).is_some_and(|vertex| {
        let mut deployed = history.branches().iter().filter(|(name, _)| is_deployed(name));
        history.is_tagged(vertex) || deployed.any(|(_, head)| history.distance(vertex, *head).is_some())
    });
    // Without any history nothing speaks against the record, and answers say that git cannot be read.
    let is_without_git = !followed.can_be_fetched() && history.branches().is_empty();
    if is_deployable || is_without_git {
        Standing::Deployment
    } else if is_fetched || !followed.can_be_fetched() {
        Standing::OffTheBranches
    } else {
        Standing::AwaitsGit
    }
}

/// `release/1.2` and `v1.2.x` are, and `fix-search-results` and `bump-serde-1.0.2` are not.
fn is_named_for_releases(branch: &str) -> bool {
    let branch = branch.to_ascii_lowercase();
    let mut words =
        branch.split(|letter: char| !letter.is_alphabetic()).filter(|word| !matches!(*word, "" | "v" | "x"));
    match words.next() {
        Some(first) => RELEASE_WORDS.contains(&first),
        None => has_version(&branch) || branch.ends_with('x'),
    }
}

#[cfg(test)]
mod tests {
    use super::is_named_for_releases;

    #[test]
    fn a_word_or_a_version_within_the_name_of_a_topic_makes_no_release_branch() {
        for branch in ["release/1.2", "release-2", "7-1-stable", "REL_16_STABLE", "v1.2.x", "2.x", "3.14", "develop"] {
            assert!(is_named_for_releases(branch), "{branch}");
        }
        for branch in ["fix-search-results", "developer-docs", "unstable-test", "bump-serde-1.0.2", "1234", "12-fix"] {
            assert!(!is_named_for_releases(branch), "{branch}");
        }
    }
}
