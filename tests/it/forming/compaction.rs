//! Erased and purged values leave the files of a data directory: by themselves, or with `cluster compact`.

use std::thread;
use std::time::Duration;

use plimsoll_tests::node::Node;

use super::*;

/// No four characters of it come twice, or in any other row. So compression leaves it whole.
const SECRET: &str = "Zq7vXk2JwT9mHb4RyN6cFg8LdP3sVu5K";

fn post_secret(machine: &Machine, artifact: &str) {
    let mut post = transition(artifact, &format!("secret-of-{artifact}"), "draft", &[]);
    post["title"] = format!("Password {SECRET}").into();
    post["attributes"] = json!({"note": SECRET});
    until("the node takes a post", || machine.node().post(&post).status < 300);
}

fn erase_secret(machine: &Machine) {
    let body = json!({"containing": SECRET}).to_string();
    let erased = machine.node().send("POST", "/writes/erase", &[("content-type", "application/json")], body.as_bytes());
    assert_eq!((erased.status, &erased.json()["changed"]), (200, &json!(1)), "{}", erased.text);
}

/// Whether any file of the data directory has a half of the secret.
fn has_secret(machine: &Machine) -> bool {
    let (first, second) = SECRET.split_at(SECRET.len() / 2);
    let grep = Command::new("grep").args(["-rqsF", "-e", first, "-e", second]).arg(machine.path("data")).status();
    grep.unwrap().success()
}

fn compactions(machine: &Machine) -> f64 {
    machine.node().metric(r#"plimsoll_compactions_total{outcome="completed"}"#)
}

fn is_compacted(machine: &Machine) -> bool {
    machine.node().metric("plimsoll_compaction_needed") == 0.0
}

#[test]
fn the_command_reaches_all_members_and_one_that_was_down_compacts_by_itself() {
    let mut all = only_projections(machines::<3>());
    for (machine, engine) in all.iter_mut().zip(["sled", "redb", "fjall"]) {
        machine.set("engine", engine);
    }
    let [tokyo, paris, mut lima] = form(all);
    post_secret(&tokyo, "spec");
    until("all members have the secret", || [&tokyo, &paris, &lima].into_iter().all(has_secret));
    let down = lima.name();
    lima.stop();
    erase_secret(&tokyo);

    let run = paris.run("cluster compact");
    assert_eq!(run.code, 3, "{run:?}");
    assert_line(&run.answers, &[&tokyo.name(), "compacted"]);
    assert_line(&run.answers, &[&paris.name(), "compacted"]);
    assert_line(&run.answers, &[&down, "cannot be reached"]);
    assert_line(&run.remarks, &["may still be in the files of", &down]);
    assert_eq!([&tokyo, &paris, &lima].map(has_secret), [false, false, true]);

    lima.start();
    until("the member compacts", || compactions(&lima) == 1.0);
    assert!(!has_secret(&lima));
    assert!(lima.read("log").contains("compacted the store of statuses"));
    assert_eq!(lima.succeeds("cluster compact").matches(": compacted\n").count(), 3);
    assert!([&tokyo, &paris, &lima].iter().all(|machine| machine.has("spec") && !has_secret(machine)));
}

fn a_purged_artifact_leaves_the_files_of_a_quiet_node(engine: &str) {
    let mut node = single();
    node.set("engine", engine).set("only", "projections").set("retention_s", 2).start();
    post_secret(&node, "spec");
    assert!(node.node().send("DELETE", "/projections/spec", &[], &[]).status < 300);
    assert!(has_secret(&node));
    until("the node compacts", || compactions(&node) == 1.0);
    assert!(is_compacted(&node) && !has_secret(&node));
}

fn a_node_that_is_killed_while_it_compacts_loses_no_post_and_finishes_after_its_start(engine: &str) {
    let mut node = single();
    node.set("engine", engine).set("only", "projections").start();
    post_secret(&node, "spec");
    erase_secret(&node);
    let mut acknowledged = Vec::new();
    for (round, delay_ms) in [20, 60, 150, 400, 900, 1_600].into_iter().enumerate() {
        assert_eq!(node.node().send("POST", "/cluster/compaction", &[], &[]).status, 200);
        let url = node.node().url.clone();
        let posting = thread::spawn(move || {
            let is_accepted = |id: &String| {
                Node::post_to(&url, &transition(id, id, "draft", &[])).is_ok_and(|answer| answer.status == 201)
            };
            (0..200).map(|number| format!("a-{round}-{number}")).take_while(is_accepted).collect::<Vec<_>>()
        });
        // This chooses the moment of the crash.
        thread::sleep(Duration::from_millis(delay_ms));
        node.kill();
        acknowledged.extend(posting.join().unwrap());
        node.start();
        node.until_ready();
    }
    until("the node compacts", || is_compacted(&node));
    assert!(!has_secret(&node));
    assert!(!acknowledged.is_empty());
    assert!(acknowledged.iter().all(|artifact| node.has(artifact)));
}

fn a_node_without_room_refuses_deletes_but_compacts(engine: &str) {
    let mut node = single();
    node.set("engine", engine).set("only", "projections").start();
    post_secret(&node, "spec");
    erase_secret(&node);
    node.kill();
    node.set("reserve_mib", 1 << 20).start();
    assert_eq!(node.node().send("DELETE", "/projections/spec", &[], &[]).status, 507);
    node.succeeds("cluster compact");
    assert!(!has_secret(&node));
}

#[test]
fn compacting_needs_the_scope_admin() {
    let mut node = single();
    node.start();
    let writer = format!("Bearer {}", node.succeeds("tokens create writer --tenant acme --scope read,write").trim());
    for method in ["POST", "GET"] {
        assert_eq!(node.node().send(method, "/cluster/compaction", &[("authorization", &writer)], &[]).status, 403);
    }
    assert_eq!(node.node().get("/cluster/compaction").json()["members"][0]["state"], "done");
}

fn requests_go_on_while_an_erased_value_leaves_the_files(engine: &str) {
    let mut node = single();
    node.set("engine", engine).set("only", "projections").start();
    post_secret(&node, "spec");
    assert!(has_secret(&node));
    erase_secret(&node);
    let mut posted = Vec::new();
    thread::scope(|scope| {
        let compacting = scope.spawn(|| node.succeeds("cluster compact"));
        while !compacting.is_finished() {
            let id = format!("a-{}", posted.len());
            assert_eq!(node.node().post(&transition(&id, &id, "draft", &[])).status, 201);
            assert_eq!(node.node().get("/projections/spec/transitions").status, 200);
            posted.push(id);
        }
    });
    assert!(!has_secret(&node));
    node.kill();
    node.start();
    assert!(node.has("spec") && posted.iter().all(|artifact| node.has(artifact)));
}

macro_rules! with_each_engine {
    ($($behaviour:ident),* $(,)?) => {$(
        mod $behaviour {
            #[test]
            fn fjall() {
                super::$behaviour("fjall");
            }

            #[test]
            fn redb() {
                super::$behaviour("redb");
            }

            #[test]
            fn sled() {
                super::$behaviour("sled");
            }
        }
    )*};
}

with_each_engine!(
    a_purged_artifact_leaves_the_files_of_a_quiet_node,
    a_node_that_is_killed_while_it_compacts_loses_no_post_and_finishes_after_its_start,
    a_node_without_room_refuses_deletes_but_compacts,
    requests_go_on_while_an_erased_value_leaves_the_files,
);
