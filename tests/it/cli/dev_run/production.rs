//! What a run lets a test try before production does: managed tokens, and the responses of a node in trouble.

use plimsoll_tests::cli::{command, finish, run};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Start};
use serde_json::json;

use super::Regions;

const POST: &str = "POST /projections/transitions";

fn transition(id: &str) -> String {
    json!({"artifact_id": id, "transition_id": id, "status": "draft"}).to_string()
}

fn shape(answer: &Answer) -> (u16, serde_json::Value, [String; 2]) {
    (answer.status, answer.json(), ["content-type", "retry-after"].map(|name| answer.header(name).to_owned()))
}

#[test]
fn a_managed_token_works_in_every_region_and_survives_a_reset_as_its_revocation_does() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let [web, old] = ["web", "old"].map(|name| {
        let line = format!("tokens create {name} --tenant dev --scope projections:write --write-prefix web/");
        dev.run(eu, &Vec::from_iter(line.split(' '))).json()["secret"].as_str().unwrap().to_owned()
    });
    assert_eq!(dev.run(eu, &["tokens", "revoke", "old"]).code, 0);
    let check = || {
        let post = |token: &str, id| {
            finish(command(ap, &["artifacts", "post", "-", "--token", token]), &transition(id)).remarks
        };
        assert_eq!(post(&web, "web/a"), "");
        assert!(post(&web, "api/a").contains("403") && post(&old, "web/b").contains("revoked"));
    };
    check();
    dev.order("stop eu");
    dev.order("reset");
    check();
}

#[test]
fn commands_write_past_a_full_disk_and_report_what_the_other_node_has() {
    let dev = Regions::start();
    let [eu, us, _] = &dev.urls;
    assert_eq!(dev.run(eu, &["set", "known", "old"]).code, 0);
    dev.order("refuse eu 507");
    let both = format!("{eu},{us}");
    for id in ["known", "fresh"] {
        assert_eq!(dev.run(&both, &["set", id, "new", "--url-order", "given"]).json()["status"], "new");
    }
    let refused = dev.run(eu, &["artifacts", "delete", "known"]);
    assert!(refused.code == 3 && !refused.remarks.contains("may have been applied"), "{refused:?}");
    assert_eq!(dev.run(&both, &["artifacts", "delete", "known", "--url-order", "given"]).code, 0);
    assert_eq!(dev.send(us, "GET /projections/known", "").status, 404);
}

#[test]
fn a_node_refuses_as_a_real_one_does_until_it_is_told_to_stop() {
    let dev = Regions::start();
    let [eu, us, _] = &dev.urls;
    let folder = tempfile::tempdir().unwrap();
    let real = Start::on(folder.path()).arguments(&["--rate-per-second", "1"]).start().unwrap();
    let mut answers = (0..100).map(|_| real.get("/projections"));
    let limited = shape(&answers.find(|answer| answer.status == 429).unwrap());
    assert_eq!(run(&real.url, &["dev", "refuse", "eu", "503"]).code, 2, "only a run takes the order");
    assert_eq!(dev.send(eu, POST, &transition("first")).status, 201);
    // This puts the cursor into the cache, whose reads take a shorter path.
    let read = || dev.send(eu, "GET /projections/first/cursor", "");
    assert_eq!(read().status, 200);

    assert_eq!(dev.order("refuse eu 429"), json!({"region": "eu", "url": eu, "status": 429}));
    assert_eq!([shape(&read()), shape(&dev.send(eu, POST, &transition("refused")))], [limited.clone(), limited]);
    dev.order("stop eu");
    dev.order("start eu");
    assert_eq!([read().status, dev.send(us, POST, &transition("second")).status], [429, 201]);

    dev.order("refuse eu 503");
    dev.order("cut ap");
    for answer in [read(), dev.send(eu, POST, &transition("refused"))] {
        assert_eq!((answer.status, &*answer.problem(), answer.header("retry-after")), (503, "not-ready", "1"));
    }
    assert_eq!(dev.send(eu, "GET /readyz", "").status, 503);

    dev.order("refuse eu 507");
    assert_eq!(dev.send(eu, POST, &transition("refused")).problem(), "disk-full");
    assert_eq!(dev.send(eu, &format!("{POST}/batch"), &transition("refused")).json()["status"], 507);
    assert_eq!([read().status, dev.send(us, POST, &transition("third")).status], [200, 201]);
    // The ledger has no quorum now, so no order may wait for a leader.
    dev.order("refuse ap 507");
    dev.order("stop ap");
    dev.order("heal");
    dev.order("start ap");
    dev.order("refuse ap off");

    dev.order("refuse eu off");
    assert_eq!(dev.run(eu, &["list", "--all"]).lines().len(), 3);
    dev.order("refuse eu 503 --for 1s");
    until("the time has passed", || read().status == 200);
    dev.order("refuse eu 507");
    dev.order("reset");
    assert_eq!(dev.send(eu, POST, &transition("first")).status, 201);
}
