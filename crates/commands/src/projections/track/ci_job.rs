//! What CI systems tell a job about its commit. Gitea and Forgejo set the variables of GitHub.

use std::{env, fs};

use plimsoll_scm::CiJob;
use serde_json::Value;

pub(super) fn from_environment() -> Option<CiJob> {
    at_gitlab()
        .or_else(at_github)
        .or_else(at_jenkins)
        .or_else(at_azure)
        .or_else(at_buildkite)
        .or_else(at_circleci)
        .or_else(at_bitbucket)
}

fn at_gitlab() -> Option<CiJob> {
    Some(CiJob {
        commit: variable("CI_COMMIT_SHA")?,
        branch: variable("CI_COMMIT_BRANCH"),
        default_branch: variable("CI_DEFAULT_BRANCH"),
    })
}

fn at_github() -> Option<CiJob> {
    let default_branch = || {
        let event: Value = serde_json::from_slice(&fs::read(variable("GITHUB_EVENT_PATH")?).ok()?).ok()?;
        event["repository"]["default_branch"].as_str().map(str::to_owned)
    };
    Some(CiJob { commit: variable("GITHUB_SHA")?, branch: branch_in("GITHUB_REF"), default_branch: default_branch() })
}

/// Jenkins names the default branch only in the jobs for that branch.
fn at_jenkins() -> Option<CiJob> {
    let branch = variable("BRANCH_NAME").filter(|_| variable("BRANCH_IS_PRIMARY").as_deref() == Some("true"))?;
    Some(CiJob { commit: variable("GIT_COMMIT")?, branch: Some(branch.clone()), default_branch: Some(branch) })
}

fn at_azure() -> Option<CiJob> {
    Some(CiJob {
        commit: variable("BUILD_SOURCEVERSION")?,
        branch: branch_in("BUILD_SOURCEBRANCH"),
        default_branch: None,
    })
}

/// A pull request from a fork can have a branch with the name of the default branch, and a tag is given as a branch too.
fn at_buildkite() -> Option<CiJob> {
    let is_pull_request = variable("BUILDKITE_PULL_REQUEST").is_some_and(|number| number != "false");
    Some(CiJob {
        commit: variable("BUILDKITE_COMMIT")?,
        branch: variable("BUILDKITE_BRANCH").filter(|_| !is_pull_request && variable("BUILDKITE_TAG").is_none()),
        default_branch: variable("BUILDKITE_PIPELINE_DEFAULT_BRANCH"),
    })
}

fn at_circleci() -> Option<CiJob> {
    let branch = variable("CIRCLE_BRANCH").filter(|_| variable("CIRCLE_PR_NUMBER").is_none());
    Some(CiJob { commit: variable("CIRCLE_SHA1")?, branch, default_branch: None })
}

fn at_bitbucket() -> Option<CiJob> {
    let branch = variable("BITBUCKET_BRANCH").filter(|_| variable("BITBUCKET_PR_ID").is_none());
    Some(CiJob { commit: variable("BITBUCKET_COMMIT")?, branch, default_branch: None })
}

/// The branch in a variable that has the full name of a ref.
fn branch_in(name: &str) -> Option<String> {
    variable(name)?.strip_prefix("refs/heads/").map(str::to_owned)
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
