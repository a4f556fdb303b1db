//! What counts at GitLab.

use plimsoll_tests::cli::run;
use serde_json::{Value, json};

use super::server::Fact;
use super::team::{Team, time, with};

fn delivered_time(second: u64) -> String {
    time(second).replace('T', " ").replace('Z', " UTC")
}

fn listed_time(second: u64) -> String {
    time(second).replace('Z', ".413Z")
}

pub(super) fn merge_request(number: u64, fields: &Value) -> Fact {
    let url = format!("https://git.example/acme/$name/-/merge_requests/{number}");
    let shared = with(json!({"id": number + 900, "iid": number, "state": "merged", "merge_commit_sha": null}), fields);
    let delivered = json!({
        "url": url, "updated_at": delivered_time(number), "state": shared["state"], "merge_commit_sha": shared["merge_commit_sha"],
        "last_commit": {"id": shared["sha"]},
    });
    let listed = with(shared, &json!({"web_url": url, "updated_at": listed_time(number)}));
    Fact {
        event: "merge_request",
        delivery: json!({"object_attributes": delivered}),
        listed: vec![("merge_requests".into(), listed)],
    }
}

/// The second of a fact is also its id.
pub(super) fn pipeline(second: u64, commit: &str, status: &str, changes: &Value) -> Fact {
    let brief = with(json!({"id": second, "sha": commit, "ref": "main", "source": "push", "status": status}), changes);
    let finished = |time| with(brief.clone(), &json!({"finished_at": time}));
    Fact {
        event: "pipeline",
        delivery: json!({"object_attributes": finished(delivered_time(second))}),
        listed: vec![
            (format!("pipelines/{}", brief["id"]), finished(listed_time(second))),
            ("pipelines".into(), brief),
        ],
    }
}

pub(super) fn deployment(second: u64, commit: &str, status: &str, environment: &str) -> Fact {
    let delivery = json!({
        "deployment_id": second, "status": status, "status_changed_at": delivered_time(second), "environment": environment,
        "commit_url": format!("https://git.example/acme/$name/-/commit/{commit}"),
    });
    let listed = json!({
        "id": second, "sha": commit, "status": status, "updated_at": listed_time(second), "environment": {"name": environment},
        "deployable": null,
    });
    Fact { event: "deployment", delivery, listed: vec![("deployments".into(), listed)] }
}

/// The record that a job leaves in a pipeline of `main`.
fn by_job(second: u64, commit: &str, job: &str, source: &str) -> Fact {
    let mut fact = deployment(second, commit, "success", "production");
    fact.delivery = with(fact.delivery, &json!({"deployable_id": second, "ref": "main"}));
    let job = json!({"name": job, "finished_at": listed_time(second), "pipeline": {"source": source}});
    fact.listed[0].1 = with(fact.listed[0].1.clone(), &json!({"deployable": job, "ref": "main"}));
    fact
}

/// <https://gitlab.com/gitlab-org/gitlab/-/issues/208655>
#[test]
fn only_the_job_of_a_push_proves_its_commit() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [a, _, c] = team.commits.clone();
    team.server.add(&[by_job(1, &a, "deploy", "push")]);
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["production runs A"]);
    let events =
        [("merge_request_event", &c[..7]), ("schedule", &c[..7]), ("web", "any commit"), ("trigger", "any commit")];
    for (second, (source, commit)) in (2..).zip(events) {
        let fact = by_job(second, &c, "plan", source);
        team.server.add(std::slice::from_ref(&fact));
        team.deliver("web", &fact);
        team.until_running(
            &c,
            &[&format!("production behind a job for the event {source} may have deployed {commit} since")],
        );
    }
    assert_eq!(team.knowledge("web"), ["production runs A"]);
}

#[test]
fn jobs_can_be_named_and_a_delivery_gets_its_job_from_the_api() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [_, b, c] = team.commits.clone();
    let facts = [by_job(100, &b, "roll out", "web"), by_job(200, &c, "plan", "push")];
    team.server.add(&facts);
    let keys = "deployed_by = ['deploy']\ndeploys_run_commit = ['roll *']";
    team.serve(1, &(team.tables_with("polled", 1, keys) + &team.tables_with("hooked", 0, keys)));
    facts.iter().for_each(|fact| team.deliver("hooked", fact));
    team.until_polled("polled");
    for name in ["polled", "hooked"] {
        team.until_running(&format!("acme/{name}@{b}"), &["production running"]);
        assert_eq!(team.knowledge(name), ["production runs B"]);
    }
}

#[test]
fn a_delivery_whose_job_cannot_be_read_is_a_doubt_until_a_poll_finds_the_job() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [a, b, _] = team.commits.clone();
    team.server.add(&[by_job(100, &a, "deploy", "push")]);
    team.serve(1, &team.tables("web", 1));
    team.until_known("web", &["production runs A"]);
    let mut fact = by_job(200, &b, "deploy", "push");
    fact.delivery["status_changed_at"] = delivered_time(202).into();
    team.deliver("web", &fact);
    let doubted = "production behind a job may have deployed any commit since: the forge does not say what started it";
    team.until_running(&b, &[doubted]);
    team.server.add(&[fact]);
    team.until_running(&b, &["production running"]);
}

/// A pipeline can pass although its deployment has failed: <https://github.com/apache/devlake/issues/7089>
#[test]
fn pipelines_of_pushes_and_successful_deployments_count() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [a, b, c] = &team.commits;
    let facts = [
        pipeline(1, a, "failed", &json!({})),
        pipeline(2, a, "success", &json!({"id": 1})),
        pipeline(3, a, "canceled", &json!({})),
        pipeline(4, b, "failed", &json!({})),
        pipeline(5, c, "success", &json!({"source": "merge_request_event"})),
        pipeline(6, c, "success", &json!({"source": "parent_pipeline"})),
        pipeline(7, c, "success", &json!({"tag": true})),
        pipeline(8, c, "manual", &json!({})),
        deployment(9, a, "success", "production"),
        deployment(10, b, "success", "production"),
        deployment(11, a, "success", "production"),
        deployment(12, a, "failed", "staging"),
        deployment(13, c, "success", "review/login"),
    ];
    team.learns(&facts, &["A green", "B failed", "production runs A"]);
}

/// <https://gitlab.com/gitlab-org/gitlab/-/issues/415449>
#[test]
fn the_commit_of_a_fast_forward_comes_from_the_listing() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [a, b, c] = team.commits.clone();
    let head = "f".repeat(40);
    team.learns(&[merge_request(1, &json!({"merge_commit_sha": a, "sha": head}))], &["#1 is A"]);
    let facts = [merge_request(2, &json!({"squash_commit_sha": b, "sha": head})), merge_request(3, &json!({"sha": c}))];
    team.server.add(&[merge_request(4, &json!({"state": "closed", "sha": head}))]);
    team.server.add(&facts);
    facts.iter().for_each(|fact| team.deliver("hooked", fact));
    team.until_known("polled", &["#1 is A", "#2 is B", "#3 is C"]);
    assert_eq!(team.knowledge("hooked"), ["#1 is A"]);
}

#[test]
fn an_environment_is_found_in_the_spelling_of_the_forge() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let [a, b, c] = team.commits.clone();
    // The list of all environments is never read as far back as the first deployment.
    let mut old = deployment(1, &a, "success", "Production");
    old.listed.push(("environments".into(), json!({"name": "Production"})));
    team.server.add(&[old]);
    team.server.add(&Vec::from_iter((2..200).map(|second| deployment(second, &c, "success", "test"))));
    team.serve(1, &team.tables("web", 1).replace(", 'stag*', 'review*'", ""));
    team.until_known("web", &["Production runs A"]);
    team.server.add(&[deployment(200, &b, "success", "Production")]);
    let waited = run(&team.trunk.node().url, &["where", &b, "--wait", "running:production", "--timeout", "30s"]);
    assert_eq!(waited.code, 0, "{waited:?}");
}
