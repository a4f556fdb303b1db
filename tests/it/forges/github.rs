//! What counts at GitHub. The links lead to the bugs that other tools had.

use serde_json::{Value, json};

use super::server::Fact;
use super::team::{Team, time, with};

pub(super) fn merge(number: u64, commit: &str) -> Fact {
    pull_request(number, commit, &json!({}))
}

pub(super) fn pull_request(number: u64, commit: &str, changes: &Value) -> Fact {
    let merged = json!({
        "id": number + 900, "number": number, "html_url": format!("https://git.example/acme/$name/pull/{number}"), "state": "closed",
        "merged": true, "merged_at": time(number), "updated_at": time(number), "merge_commit_sha": commit,
    });
    let pull = with(merged, changes);
    Fact {
        event: "pull_request",
        delivery: json!({"action": "closed", "pull_request": pull}),
        listed: vec![("pulls".into(), pull)],
    }
}

/// The second of a fact is also its id.
pub(super) fn workflow(second: u64, commit: &str, conclusion: &str, changes: &Value) -> Fact {
    let pushed = json!({
        "id": second, "check_suite_id": second, "path": ".github/workflows/ci.yml", "event": "push", "head_sha": commit,
        "head_branch": "main", "repository": {"id": 1}, "head_repository": {"id": 1}, "status": "completed",
        "conclusion": conclusion, "updated_at": time(second),
    });
    let run = with(pushed, changes);
    Fact { event: "workflow_run", delivery: json!({"workflow_run": run}), listed: vec![("actions/runs".into(), run)] }
}

pub(super) fn status(second: u64, commit: &str, context: &str, state: &str) -> Fact {
    let status =
        json!({"id": second, "context": context, "state": state, "created_at": time(second), "target_url": null});
    Fact {
        event: "status",
        delivery: with(json!({"sha": commit}), &status),
        listed: vec![(format!("commits/{commit}/statuses"), status)],
    }
}

/// The check run `lint`, in the suite with the same id.
pub(super) fn check_run(second: u64, commit: &str, app: &str, changes: &Value) -> Fact {
    let passed = json!({
        "id": second, "name": "lint", "head_sha": commit, "conclusion": "success", "completed_at": time(second),
        "app": {"slug": app}, "check_suite": {"id": second},
    });
    let run = with(passed, changes);
    let mut listed = vec![(format!("commits/{commit}/check-runs"), run.clone())];
    listed.extend(
        (app == "github-actions").then(|| (format!("actions/runs/{}/jobs", run["check_suite"]["id"]), run.clone())),
    );
    Fact { event: "check_run", delivery: json!({"check_run": run}), listed }
}

pub(super) fn deployment(second: u64, commit: &str, state: &str, changes: &Value) -> Fact {
    let deployment =
        with(json!({"id": second, "sha": commit, "environment": "production", "updated_at": time(second)}), changes);
    let status = json!({"id": second, "state": state, "created_at": deployment["updated_at"], "environment_url": "", "log_url": deployment["log_url"]});
    Fact {
        event: "deployment_status",
        delivery: json!({"deployment": deployment, "deployment_status": status, "workflow_run": deployment["run"]}),
        listed: vec![
            (format!("deployments/{}/statuses", deployment["id"]), status),
            ("deployments".into(), deployment),
        ],
    }
}

/// <https://github.com/assafkip/kipi-system/pull/354>, <https://github.com/open-learning-exchange/myplanet/pull/15828>,
/// <https://github.com/Digital-Process-Tools/claude-supertool/issues/615>
#[test]
fn only_a_finished_run_of_the_named_workflow_for_a_push_to_the_branch_counts() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, c] = &team.commits;
    let facts = [
        workflow(1, a, "failure", &json!({})),
        workflow(2, a, "success", &json!({"id": 1, "path": ".github/workflows/ci.yml@refs/heads/main"})),
        workflow(3, a, "cancelled", &json!({})),
        workflow(4, b, "timed_out", &json!({})),
        workflow(5, c, "success", &json!({"head_repository": {"id": 2}})),
        workflow(6, c, "success", &json!({"event": "pull_request"})),
        workflow(7, c, "success", &json!({"head_branch": "main-2"})),
        workflow(8, c, "success", &json!({"path": ".github/workflows/docs.yml"})),
        workflow(9, c, "success", &json!({"status": "in_progress"})),
        workflow(10, c, "skipped", &json!({})),
    ];
    team.learns(&facts, &["A green", "B failed"]);
}

/// <https://github.com/bors-ng/bors-ng/issues/1169>
#[test]
fn all_named_checks_must_pass_on_whatever_page_they_are() {
    let mut team = Team::at("github", &["buildkite/web", "lint"]);
    let [a, b, c] = &team.commits;
    let facts = [
        status(1, a, "buildkite/web", "success"),
        status(2, a, "buildkite/web", "pending"),
        status(3, a, "coverage", "failure"),
        check_run(4, a, "linter", &json!({})),
        status(5, b, "buildkite/web", "success"),
        status(6, b, "buildkite/web", "error"),
        check_run(7, b, "linter", &json!({})),
        status(8, c, "buildkite/web", "success"),
        workflow(10, c, "success", &json!({"event": "pull_request"})),
        check_run(10, c, "github-actions", &json!({})),
    ];
    team.learns(&facts, &["A green", "B failed"]);

    let c = &team.commits[2];
    team.server.add(&[workflow(11, c, "success", &json!({})), check_run(11, c, "github-actions", &json!({}))]);
    team.until_known("polled", &["A green", "B failed", "C green"]);
}

/// <https://github.com/apache/devlake/issues/8654>, <https://github.com/dora-team/fourkeys/pull/34>
#[test]
fn the_newest_success_runs_however_old_it_is() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, c] = &team.commits;
    let facts = [
        deployment(1, a, "success", &json!({"environment": "Staging", "updated_at": "2020-01-01T00:00:00Z"})),
        deployment(2, a, "success", &json!({})),
        deployment(3, b, "success", &json!({})),
        deployment(4, a, "inactive", &json!({"id": 2})),
        deployment(5, c, "failure", &json!({})),
        deployment(6, c, "success", &json!({"environment": "review-7", "transient_environment": true})),
        deployment(7, c, "success", &json!({"environment": "github-pages"})),
        merge(8, a),
        pull_request(9, b, &json!({"merged": false, "merged_at": null})),
    ];
    team.learns(&facts, &["#8 is A", "Staging runs A", "production runs B"]);
    let history = team.get("/environments/acme%2Fpolled%2Fproduction/history");
    assert_eq!(history["items"].as_array().unwrap().len(), 2, "{history}");
}

#[test]
fn a_commit_with_the_number_of_a_pull_request_that_was_closed_without_a_merge_is_a_doubt() {
    let mut team = Team::at("github", &["ci.yml"]);
    let titled = team.trunk.commit("Cache the search (#7)");
    team.trunk.commit("Remove the search\n\nCloses #8");
    team.server.add(&[pull_request(7, &titled, &json!({"merged": false, "merged_at": null}))]);
    team.serve(1, &team.tables("web", 1));
    team.until_polled("web");
    let merged = |change| team.steps(change, "merged").join("; ");
    assert!(merged("#7").contains("its forge says that it was closed without a merge"), "{}", merged("#7"));
    assert!(merged("#8").contains("its forge has reported no merge"), "{}", merged("#8"));
}
