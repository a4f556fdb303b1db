//! A restore does not change the past for others: for the promoted ref, for receivers of webhooks, or for clients that hold a number.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use super::*;

/// A node with a promoted ref and a webhook, and the events that this receives.
fn start() -> (Trunk, Receiver<Value>) {
    let (listener, (sender, events)) = (TcpListener::bind("127.0.0.1:0").unwrap(), channel());
    let mut trunk = Trunk::empty();
    trunk.write("secret", "hush");
    let webhook = format!(
        "name = 'chat'\nurl = 'http://{}'\nsecret_file = {:?}",
        listener.local_addr().unwrap(),
        trunk.path("secret")
    );
    let queue = trunk.queue_table("main", "runner = 'fake'\npoll_s = 0\npromote = 'refs/heads/green'");
    trunk.serve(1, &format!("{queue}[[validation.webhooks]]\n{webhook}"));
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut request = BufReader::new(&stream);
            let head = request.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
            let length = head.filter_map(|line| line.strip_prefix("content-length: ")?.parse::<u64>().ok()).sum();
            let Ok(event) = serde_json::from_reader(request.take(length)) else { continue };
            let _ = (&stream).write_all(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n");
            let _ = sender.send(event);
        }
    });
    (trunk, events)
}

fn validate(trunk: &Trunk, title: &str, reason: &str) -> String {
    let commit = trunk.commit(title);
    trunk.ingest();
    trunk.wait_for(&commit, reason);
    commit
}

fn promoted(trunk: &Trunk) -> String {
    trunk.git(&["for-each-ref", "--format=%(objectname)", "refs/heads/green"])
}

/// Replaces the node by one that is restored from the folder `backups`.
fn restore(trunk: &mut Trunk, options: &[&str]) {
    let (backups, data) = (trunk.path("backups"), trunk.path("node-0"));
    trunk.kill_node(0);
    fs::remove_dir_all(&data).unwrap();
    succeeds(&operate(NOWHERE, &[&["restore", text(&backups), "--data-dir", text(&data)], options].concat()));
    trunk.start_node(0);
    trunk.leader();
}

/// Writes a directive and an environment, and returns their entity tags.
fn write(trunk: &Trunk, digit: u8) -> [String; 2] {
    let (node, commit) = (trunk.node(), digit.to_string().repeat(7));
    let before = node.get("/directives/login");
    let headers = [("content-type", "application/json"), ("if-match", before.header("etag"))];
    let body = json!({"goal": commit}).to_string();
    let directive =
        node.send("PUT", "/directives/login", &headers[..if before.status == 200 { 2 } else { 1 }], body.as_bytes());
    [directive, send(node, "PUT", "/environments/eu", &json!({"commit": commit}))].map(|answer| {
        assert!(answer.status < 300, "{answer:?}");
        answer.header("etag").to_owned()
    })
}

#[test]
fn after_a_restore_the_promoted_ref_stays_ahead_and_no_id_or_version_means_something_else() {
    let (mut trunk, events) = start();
    validate(&trunk, "A", "green");
    let mut tags = vec![write(&trunk, 1)];
    succeeds(&operate(&trunk.node().url, &["backup", text(&trunk.path("backups"))]));
    let b = validate(&trunk, "B", "green");
    until("B is promoted", || promoted(&trunk) == b);
    tags.push(write(&trunk, 2));

    let mut commits_by_id = BTreeMap::new();
    let mut receive_verdict_of = |commit: &str| loop {
        let event = events.recv_timeout(Duration::from_secs(120)).unwrap();
        let known = commits_by_id.entry(event["id"].to_string()).or_insert_with(|| event["payload"]["commit"].clone());
        assert_eq!(*known, event["payload"]["commit"], "{event}");
        if *known == commit && event["type"] == "validation.repository.recorded" {
            break;
        }
    };
    receive_verdict_of(&b);
    // The second time, the numbers that the first restore gave out are lost, too.
    for digit in [3, 4] {
        restore(&mut trunk, &[]);
        receive_verdict_of(&validate(&trunk, "C buildrunner-fake=build-fail", "failed"));
        assert_eq!(promoted(&trunk), b);
        let new = write(&trunk, digit);
        assert!(tags.iter().all(|old| old[0] != new[0] && old[1] != new[1]), "{new:?} after {tags:?}");
        tags.push(new);
    }
    let fix = validate(&trunk, "D", "green");
    until("the fix is promoted", || promoted(&trunk) == fix);
    assert_eq!(trunk.node().get("/cluster/ledger/verification").json()["is_sound"], true);
}

#[test]
fn a_drill_neither_pushes_nor_posts_nor_builds() {
    let (mut trunk, events) = start();
    let a = validate(&trunk, "A", "green");
    until("A is promoted", || promoted(&trunk) == a);
    succeeds(&operate(&trunk.node().url, &["backup", text(&trunk.path("backups"))]));
    restore(&mut trunk, &["--drill"]);
    trunk.git(&["update-ref", "-d", "refs/heads/green"]);
    trunk.kill_node(0);
    trunk.start_node(0);

    let b = trunk.commit("B");
    trunk.ingest();
    let lease = json!({"lease": "019db77b-4e45-7c1e-9a53-000000000001", "worker": "jenkins"});
    assert_ne!(trunk.post("/take", &lease).status, 200);
    thread::sleep(Duration::from_secs(1));
    assert_eq!((trunk.get("").json()["last_green"]["commit"].take(), promoted(&trunk)), (json!(a), String::new()));
    assert!(operate(&trunk.node().url, &["backup", text(&trunk.path("backups"))]).remarks.contains("for a drill"));
    assert!(events.try_iter().all(|event| event["payload"]["commit"] != b));
}

#[test]
fn a_node_that_leads_right_after_it_has_joined_a_restored_cluster_repeats_no_version() {
    let mut trunk = Trunk::empty();
    trunk.serve(3, "");
    write(&trunk, 1);
    succeeds(&operate(&trunk.node().url, &["backup", text(&trunk.path("backups"))]));
    let lost = write(&trunk, 2);
    for number in 0..3 {
        trunk.kill_node(number);
        fs::remove_dir_all(trunk.path(&format!("node-{number}"))).unwrap();
    }
    succeeds(&operate(NOWHERE, &["restore", text(&trunk.path("backups")), "--data-dir", text(&trunk.path("node-0"))]));
    (0..3).for_each(|number| trunk.start_node(number));
    let voters = |node: &Node| node.get("/cluster").json()["ledger"]["voters"].as_array().map(Vec::len);
    until("three nodes vote", || trunk.running().all(|node| voters(node) == Some(3)));
    // A linearizable read shows that the change of the voters is complete.
    trunk.running().for_each(|node| assert_eq!(send(node, "GET", "/environments/eu", &Value::Null).status, 200));
    trunk.kill_node(0);
    let new = send(trunk.node(), "PUT", "/environments/eu", &json!({"commit": "3333333"}));
    assert!(new.json()["version"].as_u64() > Some(1_000_000), "{new:?} after {lost:?}");
}
