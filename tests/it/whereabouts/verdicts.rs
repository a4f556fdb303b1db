//! Queues that take the verdicts of a team's own CI.

use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::json;

use super::repositories::until_step;
use super::team::Team;

const EXTERNAL: &str = "runner = 'external'\nrepository = 'acme/web'\npoll_s = 0\npromote = 'refs/heads/green'";

#[test]
fn last_green_and_the_promoted_ref_follow_the_newest_reports_also_backwards() {
    let team = Team { trunk: Trunk::start(1, EXTERNAL) };
    let [a, b] = ["One (#1)", "Two (#2)"].map(|title| team.trunk.commit(title));
    let report = |colour, commit: &str, more: &[&str]| {
        team.succeeds(&[&["validation", "report", "web/main", "--commit", &commit[..7], colour], more].concat()).json()
    };
    let is_promoted = |commit: &str| team.trunk.git(&["for-each-ref", "refs/heads/green"]).starts_with(commit);

    assert_eq!(report("green", &a, &[])["reason"], "green");
    let waiting = until_step(&team, "#2", "validated waiting web/main");
    assert_eq!(waiting["waiting_for"]["reason"], format!("{b:.7} has no result from its CI yet"));
    report("green", &b, &[]);
    assert_eq!(report("red", &b, &["--at", "2020-01-01T00:00:00Z"])["reason"], "green");
    until("the newer commit is promoted", || is_promoted(&b));

    let red = report("red", &b, &["--link", "https://ci.example/7"]);
    assert!(red["message"].as_str().unwrap().ends_with("(https://ci.example/7)."), "{red}");
    until("the ref has moved back", || is_promoted(&a));
    assert_eq!(team.run(&["validation", "wait", "--until-green", &b, "--fail-on-red"]).code, 4);
    assert_eq!(team.trunk.get("/requests").json()["items"].as_array().unwrap().len(), 3);
}

#[test]
fn a_queue_takes_reports_only_for_its_branch_and_only_once_its_runner_is_external() {
    let mut trunk = Trunk::start(1, "poll_s = 0");
    let commit = trunk.commit("One");
    trunk.ingest();
    let report = |trunk: &Trunk, commit: &str| {
        send(
            trunk.node(),
            "POST",
            "/validation/queues/web/main/requests",
            &json!({"commit": commit, "colour": "green"}),
        )
    };
    assert_eq!(report(&trunk, &commit).problem(), "other-runner");

    trunk.kill_node(0);
    trunk.write("plimsoll.toml", &trunk.queue_table("main", EXTERNAL));
    trunk.start_node(0);
    until("the build that waited is cancelled", || trunk.get("/requests/1").json()["state"] == "cancelled");
    assert_eq!(trunk.post("/ingest", &json!({})).problem(), "other-runner");
    trunk.git(&["switch", "--create", "feature"]);
    assert_eq!(report(&trunk, &trunk.commit("Not merged")).problem(), "not-found");
    assert_eq!(report(&trunk, &commit).json()["reason"], "green");
}
