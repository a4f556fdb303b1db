//! The protocol of workers, spoken by hand.

use super::*;

fn lease(number: u64) -> String {
    format!("019db77b-4e45-7c1e-9a53-{number:012}")
}

fn take(trunk: &Trunk, secret: u64) -> plimsoll_tests::node::Answer {
    trunk.post("/take", &json!({"lease": lease(secret), "worker": "jenkins"}))
}

#[test]
fn only_the_holder_of_a_lease_reports_and_both_logs_of_a_flaky_build_are_kept() {
    let trunk = Trunk::start(1, "poll_s = 0\nlease_s = 600");
    assert_eq!(take(&trunk, 1).status, 204);
    let commit = push(&trunk, "A");
    let assignment = take(&trunk, 1).json();
    assert_eq!((&assignment["head"], &assignment["metadata"]["strategy"]), (&json!(commit), &json!("full")));
    assert_eq!((take(&trunk, 1).json(), take(&trunk, 2).status), (assignment, 204));
    assert_eq!(trunk.post("/ingest", &json!({"force_full": true})).problem(), "cannot-force");
    assert!(!trunk.node().send("GET", "/events", &[("accept", "application/json")], &[]).text.contains(&lease(1)));

    let call = |path: &str, body: Value| trunk.post(&format!("/requests/1/attempts/{path}"), &body);
    assert_eq!(call("1/renew", json!({"lease": lease(2)})).problem(), "lease-lost");
    assert_eq!(call("1/finish", json!({"lease": lease(2), "outcome": "succeeded"})).problem(), "lease-lost");
    assert_eq!(call("1/finish", json!({"lease": lease(1), "outcome": "ok"})).json()["field"], "outcome");
    assert_eq!(call("1/renew", json!({"lease": lease(1), "url": "javascript:1"})).json()["field"], "url");
    assert_eq!(call("1/renew", json!({"lease": "short"})).json()["field"], "lease");
    for _ in 0..2 {
        let renewal = json!({"lease": lease(1), "url": "https://ci.example/1", "output": "<b>1 failed</b>"});
        assert_eq!(call("1/renew", renewal).status, 204);
    }
    assert!(trunk.get("/why").text.contains("building on https://ci.example/1 since"));
    for _ in 0..2 {
        assert_eq!(call("1/finish", json!({"lease": lease(1), "outcome": "failed"})).json()["state"], "processing");
    }

    assert_eq!(take(&trunk, 2).json()["attempt"], 2);
    let output = "ä".repeat(600_000) + "end";
    let request = call("2/finish", json!({"lease": lease(2), "outcome": "succeeded", "output": output})).json();
    assert_eq!((&request["state"], &request["flaky"]), (&json!("succeeded"), &json!(true)));
    let log = |attempt: u64| trunk.get(&format!("/requests/1/attempts/{attempt}/log"));
    assert_eq!((&*log(1).text, log(1).header("content-type")), ("<b>1 failed</b>", "text/plain; charset=utf-8"));
    assert!(log(2).text == output[output.len() + 1 - (1 << 20)..], "the last MiB, from a whole character on");
    let package = format!("/packages/{}", request["attempts"][0]["log_package_id"].as_str().unwrap());
    assert_eq!(trunk.node().send("DELETE", &package, &[], &[]).status, 204);
    assert_eq!(log(1).problem(), "not-found");
}

#[test]
fn silent_workers_give_no_verdict_and_their_late_results_are_refused() {
    let trunk = Trunk::start(1, "poll_s = 0\nlease_s = 1");
    let commit = push(&trunk, "A");
    until("all attempts are lost", || {
        take(&trunk, 4);
        trunk.get("/why").json()["reason"] == "given_up"
    });
    let request = &trunk.wait_for(&commit, "given_up")["request"];
    assert_eq!((column(&request["attempts"], "outcome"), &request["degree"]), (json!(vec!["lost"; 4]), &Value::Null));
    let late = json!({"lease": lease(4), "outcome": "succeeded"});
    assert_eq!(trunk.post("/requests/1/attempts/4/finish", &late).problem(), "lease-lost");
    assert_eq!(trunk.ingest(), 2);
}

#[test]
fn a_request_that_no_worker_takes_is_given_up() {
    let trunk = Trunk::start(1, "poll_s = 0\ndeadline_s = 1");
    let why = trunk.wait_for(&push(&trunk, "A"), "given_up");
    assert_eq!(column(&why["request"]["attempts"], "outcome"), json!(vec!["not_started"; 4]));
}

#[test]
fn a_clock_that_jumps_ends_neither_a_lease_nor_a_build() {
    const DAY_MS: i64 = 86_400_000;
    let mut trunk = Trunk::empty();
    trunk.clock().set(0);
    trunk.serve(1, &trunk.queue_table("main", "poll_s = 1"));
    let _worker = Background::start(trunk.worker(HELD_BUILD));
    for ahead_ms in [2 * DAY_MS, -2 * DAY_MS, 0] {
        let commit = trunk.commit("A change");
        trunk.wait_for(&commit, "building");
        trunk.clock().set(ahead_ms);
        // The poller and the supervisor have both run by the new clock when the next head waits.
        let next = trunk.commit("The next change");
        trunk.wait_for(&next, "waiting_for_slot");
        for commit in [commit, next] {
            release(&trunk, &commit);
            let attempts = &trunk.wait_for(&commit, "green")["request"]["attempts"];
            assert_eq!(column(attempts, "outcome"), json!(["succeeded"]), "{ahead_ms}");
        }
    }
}

#[test]
fn new_output_without_an_offset_is_refused_and_does_not_replace_the_log() {
    let trunk = Trunk::start(1, "poll_s = 0\nlease_s = 600");
    push(&trunk, "A");
    take(&trunk, 1);
    let renew =
        |output: &str| trunk.post("/requests/1/attempts/1/renew", &json!({"lease": lease(1), "output": output}));
    assert_eq!([renew("one\n").status, renew("one\ntwo\n").status], [204, 204]);
    assert_eq!(renew("three\n").json()["field"], "output_offset");
    assert_eq!(trunk.get("/requests/1/attempts/1/log").text, "one\ntwo\n");
}

#[test]
fn a_worker_whose_build_has_failed_leaves_the_retry_to_another() {
    let trunk = Trunk::start(1, "poll_s = 0\nlease_s = 600");
    push(&trunk, "A");
    let take_as = |worker: &str, secret| trunk.post("/take", &json!({"lease": lease(secret), "worker": worker}));
    assert_eq!(take_as("broken/1", 1).json()["attempt"], 1);
    trunk.post("/requests/1/attempts/1/finish", &json!({"lease": lease(1), "outcome": "failed"}));
    let (started, body) = (std::time::Instant::now(), json!({"lease": lease(2), "worker": "broken/2"}).to_string());
    let headers = [("content-type", "application/json"), ("prefer", "wait=60")];
    let alone = trunk.node().send("POST", &format!("{QUEUE}/take"), &headers, body.as_bytes());
    assert_eq!(alone.json()["attempt"], 2, "without another worker, the same machine takes it");
    assert!(started.elapsed().as_secs() >= 2, "the others had a head start");
}

#[test]
fn the_retry_of_a_failed_build_waits_for_another_machine_that_is_busy() {
    let trunk = Trunk::start(1, "poll_s = 0\nlease_s = 600\nmax_concurrent = 2");
    let take_as = |worker: &str, secret| trunk.post("/take", &json!({"lease": lease(secret), "worker": worker}));
    push(&trunk, "A");
    assert_eq!(take_as("sound/1", 1).json()["attempt"], 1);
    push(&trunk, "B");
    assert_eq!(take_as("broken/1", 2).json()["attempt"], 1);
    trunk.post("/requests/2/attempts/1/finish", &json!({"lease": lease(2), "outcome": "failed"}));

    let long_poll = || {
        let headers = [("content-type", "application/json"), ("prefer", "wait=50")];
        let body = json!({"lease": lease(3), "worker": "broken/1"}).to_string();
        trunk.node().send("POST", &format!("{QUEUE}/take"), &headers, body.as_bytes())
    };
    thread::scope(|scope| {
        let of_broken = scope.spawn(long_poll);
        // Its head start of two seconds is over by then.
        thread::sleep(std::time::Duration::from_secs(4));
        trunk.post("/requests/1/attempts/1/finish", &json!({"lease": lease(1), "outcome": "succeeded"}));
        assert_eq!(of_broken.join().unwrap().status, 204);
    });
    assert_eq!(take_as("sound/1", 4).json()["attempt"], 2);
}
