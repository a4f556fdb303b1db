//! A check is not known by its name alone, and may not have run. The links lead to what users of other tools have met.

use plimsoll_tests::cli::run;
use serde_json::{Value, json};

use super::github::{check_run, status, workflow};
use super::server::Fact;
use super::team::{Team, time, with};

fn run_of(file: &str, second: u64, commit: &str, conclusion: &str) -> Fact {
    workflow(second, commit, conclusion, &json!({"path": format!(".github/workflows/{file}")}))
}

/// The job `lint` in the run with an id.
fn job(second: u64, commit: &str, run: u64, conclusion: &Value) -> Fact {
    check_run(
        second,
        commit,
        "github-actions",
        &json!({"check_suite": {"id": run}, "conclusion": conclusion, "steps": [{}]}),
    )
}

/// In `A`, the job of `api.yml` has failed before that of `web.yml` passed. In `B`, it still runs. In `C`, it was skipped.
fn namesakes(team: &Team) -> Vec<Fact> {
    let of_api = [json!("failure"), Value::Null, json!("skipped")];
    let facts = [10, 20, 30].into_iter().zip(&team.commits).zip(of_api).flat_map(|((id, commit), of_api)| {
        [
            run_of("api.yml", id, commit, "success"),
            job(id + 1, commit, id, &of_api),
            run_of("web.yml", id + 2, commit, "success"),
            job(id + 3, commit, id + 2, &json!("success")),
        ]
    });
    facts.collect()
}

/// <https://github.com/rjmurillo/ai-agents/issues/4499>, <https://github.com/coveo/ui-kit/pull/4284>
#[test]
fn all_jobs_of_a_name_must_pass_also_for_a_token_that_may_not_read_check_runs() {
    for may_read_check_runs in [true, false] {
        let mut team = Team::at("github", &["lint"]);
        team.server.add(&namesakes(&team));
        team.server.state().faults.extend((!may_read_check_runs).then(|| ("/check-runs", (403, String::new()))));
        team.serve(1, &team.tables("web", 1));
        team.until_known("web", &["A failed", "C green"]);
        team.until_polled("web");
        assert_eq!(team.knowledge("web"), ["A failed", "C green"]);
        assert_eq!(team.get("/cluster")["sources"][0]["error"], Value::Null);
        assert!(may_read_check_runs || team.server.count("/check-runs") == 1);
    }
}

#[test]
fn a_job_that_waits_for_another_job_or_was_skipped_after_its_failure_has_not_passed() {
    let mut team = Team::at("github", &["lint"]);
    let [a, b, c] = team.commits.clone();
    let of_web = |id, commit| [run_of("web.yml", id, commit, "success"), job(id + 1, commit, id, &json!("success"))];
    team.server.add(&of_web(10, &a));
    team.server.add(&of_web(20, &b));
    team.server.add(&of_web(30, &c));
    team.server.add(&[
        workflow(12, &a, "success", &json!({"path": "api.yml", "status": "in_progress", "conclusion": null})),
        run_of("api.yml", 22, &b, "failure"),
        job(23, &b, 22, &json!("skipped")),
        run_of("api.yml", 32, &c, "success"),
        job(33, &c, 32, &json!("success")),
    ]);
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["C green"]);
    team.until_polled("web");
    assert_eq!(team.knowledge("web"), ["C green"]);
}

#[test]
fn a_job_can_be_named_with_its_workflow() {
    let mut team = Team::at("github", &["web.yml/lint"]);
    team.server.add(&namesakes(&team));
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["A green", "B green", "C green"]);
}

#[test]
fn a_status_does_not_hide_the_check_run_of_its_name() {
    let mut team = Team::at("github", &["lint"]);
    let c = &team.commits[2];
    let facts = [check_run(1, c, "linter", &json!({"conclusion": "failure"})), status(2, c, "lint", "success")];
    team.server.add(&facts);
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["C failed"]);
    team.server.state().faults.extend([("/commits/", (500, String::new()))]);
    team.deliver("web", &facts[1]);
    assert_eq!(team.knowledge("web"), ["C failed"]);
}

#[test]
fn the_check_run_of_an_app_counts_although_a_merge_queue_has_started_it() {
    let mut team = Team::at("github", &["lint"]);
    let suite = json!({"check_suite": {"id": 1, "head_branch": "gh-readonly-queue/main/pr-7"}});
    let facts = [check_run(1, &team.commits[1], "linter", &suite), check_run(2, &"f".repeat(40), "linter", &suite)];
    team.learns(&facts, &["B green"]);
}

/// <https://github.com/Bliveren/CrossGen/issues/5>
#[test]
fn a_run_whose_jobs_were_not_started_is_no_verdict() {
    let mut team = Team::at("github", &["ci.yml"]);
    let [a, b, c] = &team.commits;
    let mut refused = job(3, b, 2, &json!("failure"));
    refused.listed[1].1 = with(refused.listed[1].1.clone(), &json!({"steps": []}));
    let facts = [
        workflow(1, a, "startup_failure", &json!({})),
        workflow(2, b, "failure", &json!({"run_started_at": time(0)})),
        refused,
        workflow(4, c, "failure", &json!({"run_started_at": time(0)})),
        job(5, c, 4, &json!("failure")),
    ];
    team.server.add(&facts);
    team.serve(1, &team.tables("web", 1));
    facts.iter().for_each(|fact| team.deliver("web", fact));
    team.until_polled("web");
    team.until_known("web", &["C failed"]);
}

/// <https://github.com/dfinity/examples/pull/651>, <https://github.com/go-gitea/gitea/pull/38237>
#[test]
fn a_workflow_that_a_path_filter_has_kept_from_running_is_named() {
    let mut team = Team::at("github", &["web.yml", "api.yml"]);
    let [_, b, c] = team.commits.clone();
    team.server.add(&[run_of("web.yml", 1, &b, "success"), run_of("api.yml", 2, &c, "success")]);
    team.serve(1, &team.tables("web", 1));
    plimsoll_tests::cluster::until("the missing workflow is named", || {
        let answer = run(&team.trunk.node().url, &["where", &b, "--output", "text"]).answers;
        answer.contains(&format!("{b:.7} on web: no result from api.yml"))
    });
}

#[test]
fn a_workflow_can_be_required_only_if_it_ran_and_its_failure_lasts_until_it_passes() {
    let mut team = Team::at("github", &["web.yml", "api.yml"]);
    let [a, b, c] = team.commits.clone();
    team.server.add(&[
        run_of("web.yml", 1, &a, "success"),
        run_of("api.yml", 2, &b, "failure"),
        run_of("web.yml", 3, &c, "success"),
    ]);
    team.serve(1, &team.tables("web", 1).replace("checks =", "checks_if_run ="));
    team.until_known("web", &["A green", "B failed"]);
    team.until_polled("web");
    assert_eq!(team.knowledge("web"), ["A green", "B failed"]);
    team.server.add(&[workflow(4, &b, "success", &json!({"id": 2, "path": "api.yml"}))]);
    team.until_known("web", &["A green", "B green", "C green"]);
}

/// <https://github.com/dawidd6/action-download-artifact/issues/147>
#[test]
fn a_workflow_that_is_listed_late_takes_green_back_from_its_commit_and_from_later_ones() {
    let mut team = Team::at("github", &["web.yml"]);
    let [a, b, c] = team.commits.clone();
    team.server.add(&[(1, &a), (2, &b), (3, &c)].map(|(second, commit)| run_of("web.yml", second, commit, "success")));
    team.serve(1, &team.tables("web", 1).replace("checks =", "checks_if_run = ['api.yml']\nchecks ="));
    team.until_known("web", &["A green", "B green", "C green"]);
    let late =
        |second, changes: Value| workflow(second, &b, "failure", &with(json!({"id": 4, "path": "api.yml"}), &changes));
    team.server.add(&[late(4, json!({"status": "in_progress", "conclusion": null}))]);
    team.until_known("web", &["A green", "C green"]);
    team.server.add(&[late(5, json!({}))]);
    team.until_known("web", &["A green", "B failed"]);
    team.server.add(&[late(6, json!({"conclusion": "success"}))]);
    team.until_known("web", &["A green", "B green", "C green"]);
}

#[test]
fn a_fresh_status_does_not_excuse_a_workflow_while_no_run_of_the_push_is_listed() {
    let mut team = Team::at("github", &["buildkite/web"]);
    let [a, b, c] = team.commits.clone();
    let just_now = 86_400;
    team.server.add(&[status(1, &a, "buildkite/web", "success")]);
    team.server.add(&[status(just_now, &b, "buildkite/web", "success"), run_of("docs.yml", 2, &b, "success")]);
    team.server.add(&[status(just_now + 60, &c, "buildkite/web", "success")]);
    team.serve(1, &team.tables("web", 1).replace("checks =", "checks_if_run = ['api.yml']\nchecks ="));
    team.until_polled("web");
    team.until_known("web", &["A green", "B green"]);
}

#[test]
fn a_list_that_lags_does_not_excuse_a_workflow_whose_failure_was_delivered() {
    let mut team = Team::at("github", &["web.yml"]);
    let c = team.commits[2].clone();
    team.server.add(&[run_of("web.yml", 1, &c, "success")]);
    team.serve(1, &team.tables("web", 1).replace("checks =", "checks_if_run = ['api.yml']\nchecks ="));
    team.until_known("web", &["C green"]);
    team.deliver("web", &run_of("api.yml", 2, &c, "failure"));
    let asked = || team.server.count(&format!("head_sha={c}"));
    let before = asked();
    plimsoll_tests::cluster::until("the commit is polled again", || asked() >= before + 2);
    assert_eq!(team.knowledge("web"), ["C failed"]);
}
