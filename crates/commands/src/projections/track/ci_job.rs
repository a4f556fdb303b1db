//! What GitLab CI, GitHub Actions and Jenkins tell a job about its commit. Gitea and Forgejo set the variables of GitHub.

use std::{env, fs};

use plimsoll_scm::CiJob;
use serde_json::Value;

pub(super) fn from_environment() -> Option<CiJob> {
    at_gitlab().or_else(at_github).or_else(at_jenkins)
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
    Some(CiJob {
        commit: variable("GITHUB_SHA")?,
        branch: variable("GITHUB_REF").and_then(|full| full.strip_prefix("refs/heads/").map(str::to_owned)),
        default_branch: default_branch(),
    })
}

/// Jenkins names the default branch only in the jobs for that branch.
fn at_jenkins() -> Option<CiJob> {
    let branch = variable("BRANCH_NAME").filter(|_| variable("BRANCH_IS_PRIMARY").as_deref() == Some("true"))?;
    Some(CiJob { commit: variable("GIT_COMMIT")?, branch: Some(branch.clone()), default_branch: Some(branch) })
}

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}
