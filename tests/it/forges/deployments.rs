//! Not every record of GitHub is a deployment that runs. The links lead to what users of other tools have met.

use std::time::UNIX_EPOCH;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::run;
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use super::github::deployment;
use super::server::Fact;
use super::team::{Team, with};

/// A success that a job of a workflow has recorded. The run has the id `second`.
fn by_job(team: &Team, second: u64, commit: &str, file: &str, event: &str) -> Fact {
    let run = json!({"path": format!(".github/workflows/{file}"), "event": event});
    team.server.state().items.insert(format!("runs/{second}"), run.clone());
    let log_url = format!("https://git.example/acme/web/actions/runs/{second}/job/1");
    deployment(second, commit, "success", &json!({"log_url": log_url, "run": run}))
}

/// Merges #7, and returns the head of its branch.
fn merge_pull_request(team: &mut Team) -> String {
    team.trunk.git(&["switch", "--create", "topic"]);
    let head = team.trunk.commit("Add a bucket");
    team.trunk.git(&["switch", "main"]);
    team.trunk.git(&["merge", "--no-ff", "--message", "Merge pull request #7 from acme/topic", "topic"]);
    head
}

/// Asserts what both webhooks and polling make of some facts: the step in production of each commit.
#[track_caller]
fn assert_steps(team: &mut Team, keys: &str, facts: &[Fact], expected: [&str; 3]) {
    team.server.add(facts);
    team.serve(1, &(team.tables_with("hooked", 0, keys) + &team.tables_with("polled", 1, keys)));
    team.until_polled("polled");
    facts.iter().for_each(|fact| team.deliver("hooked", fact));
    for (commit, expected) in team.commits.iter().zip(expected) {
        for name in ["hooked", "polled"] {
            team.until_running(&format!("acme/{name}@{commit}"), &[&format!("production {expected}")]);
        }
    }
}

#[test]
fn another_task_deploys_nothing_and_is_a_doubt_only_for_the_changes_that_it_differs_in() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, _] = team.commits.clone();
    let facts = [deployment(1, &a, "success", &json!({})), deployment(2, &b, "success", &json!({"task": "migrate"}))];
    let doubted = format!("behind the task migrate may have deployed {b:.7} since");
    assert_steps(&mut team, "", &facts, ["running", &doubted, "behind"]);
}

/// <https://github.com/actions/runner/issues/2120>
#[test]
fn a_nightly_job_that_only_needs_the_secrets_does_not_deploy_the_head() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, _, c] = team.commits.clone();
    let facts = [by_job(&team, 1, &a, "deploy.yml", "push"), by_job(&team, 2, &c, "nightly.yml", "schedule")];
    let doubted = format!("behind a job for the event schedule may have deployed {c:.7} since");
    assert_steps(&mut team, "", &facts, ["running", &doubted, &doubted]);
}

#[test]
fn with_deployed_by_only_the_named_workflows_and_tasks_deploy_and_nothing_is_in_doubt() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, c] = team.commits.clone();
    let facts = [
        deployment(1, &a, "success", &json!({"task": "deploy:web"})),
        by_job(&team, 2, &b, "nightly.yml", "schedule"),
        by_job(&team, 3, &c, "plan.yml", "push"),
    ];
    assert_steps(&mut team, "deployed_by = ['deploy:web', 'nightly.yml']", &facts, ["running", "running", "behind"]);
}

/// <https://github.com/orgs/community/discussions/57013>
#[test]
fn a_rollback_by_hand_leaves_a_doubt_for_every_change_although_its_record_has_the_running_commit() {
    let mut team = Team::at("github", &["ci.yml"]);
    let b = team.commits[1].clone();
    let facts = [
        by_job(&team, 1, &b, "deploy.yml", "push"),
        by_job(&team, 2, &b, "deploy.yml", "workflow_dispatch"),
        by_job(&team, 3, &b, "nightly.yml", "schedule"),
    ];
    let doubt = "a job for the event workflow_dispatch may have deployed any commit since";
    let [running, behind] = ["running", "behind"].map(|state| format!("{state} {doubt}"));
    assert_steps(&mut team, "", &facts, [&running, &running, &behind]);
    let path = "/environments/acme%2Fpolled%2Fproduction";
    let etag = team.trunk.node().get(path).header("etag").to_owned();
    assert_eq!(team.trunk.node().send("GET", path, &[("if-none-match", &etag)], &[]).json()["doubt"], doubt);
    assert!(run(&team.trunk.node().url, &["environments", "--output", "text"]).answers.contains(doubt));
    let gate = ["compare", "production", "main", "--repository", "acme/polled", "--fail-if-missing"];
    assert_eq!(run(&team.trunk.node().url, &gate).code, 4);
    team.server.add(&[by_job(&team, 4, &b, "deploy.yml", "push")]);
    team.until_running(&format!("acme/polled@{b}"), &["production running"]);
    assert_eq!(run(&team.trunk.node().url, &gate).code, 0);
}

#[test]
fn deployed_by_does_not_vouch_for_the_commit_of_a_run_that_another_run_has_started() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, _, c] = team.commits.clone();
    let facts = [by_job(&team, 1, &a, "deploy.yml", "push"), by_job(&team, 2, &c, "deploy.yml", "workflow_run")];
    let doubt = "a job for the event workflow_run may have deployed any commit since";
    let [running, behind] = ["running", "behind"].map(|state| format!("{state} {doubt}"));
    assert_steps(&mut team, "deployed_by = ['deploy.yml']", &facts, [&running, &behind, &behind]);
}

#[test]
fn a_team_can_say_that_a_job_deploys_the_commit_of_its_run() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [_, b, c] = team.commits.clone();
    let facts = [by_job(&team, 1, &b, "deploy-eu.yml", "workflow_dispatch"), by_job(&team, 2, &c, "plan.yml", "push")];
    let keys = "deploys_run_commit = ['deploy*']\ndeployed_by = ['deploy*']";
    assert_steps(&mut team, keys, &facts, ["running", "running", "behind"]);
}

#[test]
fn a_run_by_hand_that_fails_for_the_running_commit_is_a_doubt() {
    let mut team = Team::at("github", &["ci.yml"]);
    let b = team.commits[1].clone();
    let mut failed = by_job(&team, 2, &b, "deploy.yml", "workflow_dispatch");
    failed.delivery["deployment_status"]["state"] = "failure".into();
    failed.listed[0].1["state"] = "failure".into();
    let facts = [by_job(&team, 1, &b, "deploy.yml", "push"), failed];
    let doubted = "running a deployment of this commit has failed since";
    assert_steps(&mut team, "", &facts, [doubted, doubted, "behind"]);
}

#[test]
fn a_run_by_hand_on_a_tag_deploys_that_tag() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.trunk.git(&["tag", "v1.0.0", &team.commits[1]]);
    let mut fact = by_job(&team, 1, &team.commits[1], "deploy.yml", "workflow_dispatch");
    fact.delivery["deployment"]["ref"] = "v1.0.0".into();
    fact.listed[1].1["ref"] = "v1.0.0".into();
    assert_steps(&mut team, "", &[fact], ["running", "running", "behind"]);
}

#[test]
fn a_job_whose_run_cannot_be_read_is_a_doubt() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, _] = team.commits.clone();
    let log_url = json!({"log_url": "https://git.example/acme/web/actions/runs/2/job/1"});
    let facts = [deployment(1, &a, "success", &json!({})), deployment(2, &b, "success", &log_url)];
    let doubt = "a job may have deployed any commit since: the forge does not say what started it";
    let [running, behind] = ["running", "behind"].map(|state| format!("{state} {doubt}"));
    assert_steps(&mut team, "", &facts, [&running, &behind, &behind]);
}

#[test]
fn a_plan_for_a_pull_request_does_not_deploy_it_also_after_its_merge() {
    let mut team = Team::at("github", &["ci.yml"]);
    let planned = merge_pull_request(&mut team);
    let facts =
        [deployment(1, &team.commits[2], "success", &json!({})), deployment(2, &planned, "success", &json!({}))];
    assert_steps(&mut team, "", &facts, ["running"; 3]);
    let doubted = format!("production behind a job may have deployed {planned:.7} since, which is on no shown branch");
    team.until_running("acme/polled#7", &[&doubted]);
}

#[test]
fn without_polling_a_plan_that_is_delivered_at_once_is_a_doubt_and_a_commit_that_is_not_fetched_yet_runs() {
    let mut team = Team::at("github", &["ci.yml"]);
    let planned = merge_pull_request(&mut team);
    team.serve(1, &team.tables("hooked", 0));
    team.deliver("hooked", &deployment(1, &team.commits[2], "success", &json!({})));
    team.until_running(&format!("acme/hooked@{}", team.commits[2]), &["production running"]);

    let now = || json!({"updated_at": UnixNanos::new(0).after(UNIX_EPOCH.elapsed().unwrap()).to_text()});
    team.deliver("hooked", &deployment(2, &planned, "success", &now()));
    let doubted = format!("production behind a job may have deployed {planned:.7} since, which is on no shown branch");
    team.until_running("acme/hooked#7", &[&doubted]);

    // The second commit comes right after the fetch for the first.
    let heads = [3, 4].map(|id| {
        let head = team.trunk.commit("Fix the bucket");
        team.deliver("hooked", &deployment(id, &head, "success", &now()));
        head
    });
    team.until_running(&format!("acme/hooked@{}", heads[1]), &["production running"]);
}

#[test]
fn an_environment_of_the_forge_is_hidden_as_soon_as_the_commit_of_a_job_is_fetched() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.serve(1, &team.tables("hooked", 0));
    team.deliver("hooked", &deployment(1, &team.commits[2], "success", &json!({})));
    let unpushed = team.trunk.git(&["commit-tree", "HEAD^{tree}", "-p", "HEAD", "-m", "Fix the bucket"]);
    let reported = send(team.trunk.node(), "PUT", "/environments/production", &json!({"commit": unpushed}));
    assert!(reported.status < 300, "{}", reported.text);
    let count = || team.get("/rollout/environments")["total"].clone();
    until("both environments are listed", || count() == 2);

    team.trunk.git(&["reset", "--hard", &unpushed]);
    send(team.trunk.node(), "POST", "/validation/queues/hooked/ingest", &json!({}));
    until("one environment is left", || count() == 1);
    assert_eq!(team.get("/rollout/environments")["items"][0]["name"], "production");
}

#[test]
fn a_plan_for_a_pull_request_does_not_deploy_a_branch_that_is_named_like_a_release() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.trunk.git(&["switch", "--create", "release-notes"]);
    let planned = team.trunk.commit("Write the notes");
    team.trunk.git(&["switch", "main"]);
    let facts = [
        deployment(1, &team.commits[0], "success", &json!({})),
        by_job(&team, 2, &planned, "plan.yml", "pull_request"),
    ];
    let doubted = format!("behind a job may have deployed {planned:.7} since, which is on no shown branch");
    assert_steps(&mut team, "", &facts, ["running", &doubted, &doubted]);
}

#[test]
fn a_deployment_that_another_job_has_made_inactive_still_runs() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [_, b, c] = team.commits.clone();
    let facts = [
        deployment(1, &b, "success", &json!({})),
        deployment(2, &c, "success", &json!({"task": "plan"})),
        deployment(3, &b, "inactive", &json!({"id": 1})),
    ];
    assert_steps(&mut team, "deployed_by = ['deploy']", &facts, ["running", "running", "behind"]);
}

#[test]
fn a_failure_after_the_success_is_a_doubt_until_the_next_success_and_a_failed_successor_is_none() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [_, b, c] = team.commits.clone();
    let facts = [
        deployment(1, &b, "success", &json!({})),
        deployment(2, &b, "failure", &json!({"id": 1})),
        deployment(3, &c, "failure", &json!({})),
    ];
    let doubted = "running a deployment of this commit has failed since";
    assert_steps(&mut team, "", &facts, [doubted, doubted, "behind"]);
    let comparison = team.get(&format!("/compare?repository=acme/polled&from={}&to=production", team.commits[0]));
    assert_eq!(comparison["items"][0]["doubt"], "a deployment of this commit has failed since");
    team.server.add(&[deployment(4, &b, "success", &json!({}))]);
    team.until_running(&format!("acme/polled@{b}"), &["production running"]);
}

/// GitHub sends no webhook for `inactive`: <https://github.com/github/docs/pull/3736>. Of two jobs, the first can turn off the deployment
/// of the second: <https://github.com/actions/runner/issues/1001>
#[test]
fn an_inactive_deployment_is_a_doubt_unless_another_deployment_of_its_commit_is_active() {
    let mut team = Team::at("github", &["ci.yml"]);
    let b = team.commits[1].clone();
    let status = |second, state, id: u64| deployment(second, &b, state, &json!({"id": id}));
    team.server.add(&[status(1, "success", 1), status(2, "success", 2), status(3, "inactive", 2)]);
    team.serve(1, &team.tables("web", 1));
    team.until_running(&b, &["production running"]);
    team.until_polled("web");
    assert_eq!(team.steps(&b, "running"), ["production running"]);
    team.server.add(&[status(4, "inactive", 1)]);
    team.until_running(&b, &["production running its deployment is inactive, and has no successor"]);
}

#[test]
fn a_quiet_environment_is_found_after_its_statuses_are_deleted_and_costs_no_further_requests() {
    let mut team = Team::at("github", &["ci.yml"]);
    let old = json!({"environment": "production", "node_id": "DE_1", "updated_at": "2020-01-01T00:00:00Z"});
    let listed =
        (1..=30).rev().map(|id| with(old.clone(), &json!({"id": id, "sha": team.commits[usize::from(id == 30)]})));
    team.server.state().lists.insert("deployments".into(), listed.collect::<Vec<Value>>());
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["production runs B"]);
    team.until_polled("web");
    assert_eq!([team.server.count("/statuses"), team.server.count("graphql")], [1, 1]);
}
