//! Reads of a client that changes nodes.

use super::*;

const READS: [&str; 4] = ["/projections", "/projections/a", "/projections/a/cursor", "/projections/a/transitions"];

#[tokio::test]
async fn reads_take_a_position_of_this_node_and_refuse_one_that_it_cannot_vouch_for() {
    let node = Node::new();
    node.accept("a", "t-1", "s").await;
    for path in READS {
        let read = async |position: &str| node.send(get(&format!("{path}?position={position}"))).await;
        assert_eq!(read("0000000000000007-0000000000000009-1").await.status, 200, "{path}");
        for gone in ["0000000000000007-0000000000000009-2", "0000000000000008-0000000000000009-1"] {
            read(gone).await.problem("position-gone");
        }
        assert_eq!(read("1").await.problem("bad-request").unwrap(), "position");
    }
}

#[tokio::test]
async fn the_404_of_a_retired_artifact_has_its_version_and_that_of_an_unknown_one_has_none() {
    let node = Node::new();
    let version = node.accept("a", "t-1", "s").await;
    node.send(Call::new(Method::DELETE, "/projections/a")).await;
    let cursors = Call::new(Method::POST, "/projections/cursors").header("content-type", "application/json");
    let cursors = node.send(cursors.body(json!({"artifact_ids": ["a", "b"]}).to_string())).await.json();
    let retired = cursors["retired_versions"]["a"].as_str().unwrap();
    assert!(retired > version.as_str());
    assert_eq!(cursors, json!({"cursors": {"a": null, "b": null}, "retired_versions": {"a": retired}}));
    for path in &READS[1..] {
        let answer = node.send(get(path)).await;
        assert_eq!((answer.status.as_u16(), answer.json()["retired_version"].as_str()), (404, Some(retired)));
        assert_eq!(answer.headers["etag"], format!("\"{retired}\""));
        let unknown = node.send(get(&path.replace("/a", "/b"))).await;
        assert_eq!((unknown.status.as_u16(), unknown.headers.get("etag")), (404, None));
        assert_eq!(unknown.json().get("retired_version"), None);
    }
}

#[tokio::test]
async fn a_long_poll_with_a_newer_version_waits_and_one_with_another_digest_does_not() {
    let node = Node::new();
    let version = node.accept("a", "t-1", "s").await;
    node.accept("retired", "t-2", "s").await;
    node.send(Call::new(Method::DELETE, "/projections/retired")).await;
    let poll = |artifact: &str, version: &str, wait: &str| {
        let cursor = get(&format!("/projections/{artifact}/cursor"));
        node.send(cursor.header("if-none-match", &format!("\"{version}\"")).header("prefer", wait))
    };
    tokio::time::pause();
    for artifact in ["a", "retired", "unknown"] {
        let began = tokio::time::Instant::now();
        let answer = poll(artifact, FUTURE, "wait=30").await;
        assert_eq!((answer.status.as_u16(), began.elapsed().as_secs()), (304, 30), "{artifact}");
        assert_eq!(answer.headers["etag"], format!("\"{FUTURE}\""));
    }
    for digest in ["0000000000000000", "ffffffffffffffff"] {
        assert_eq!(poll("a", &format!("{}{digest}", &version[..53]), "wait=30").await.status, 200);
    }
    assert_eq!(poll("retired", &version, "wait=30").await.status, 404);
    assert_eq!(poll("a", FUTURE, "").await.status, 200, "without a wait, any other version is sent");
}
