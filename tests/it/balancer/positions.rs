//! A position of one node, at the others.

use std::io::{BufRead as _, BufReader, Lines, Write as _};
use std::net::TcpStream;

use plimsoll_storage::projection::Bookmark;
use plimsoll_tests::cli::{run, text};
use plimsoll_tests::cluster::{BOUND, until};
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::node::TOKEN;
use serde_json::{Value, json};

/// A stream of events.
struct Feed(Lines<BufReader<TcpStream>>);

impl Feed {
    fn open(nodes: &DistantNodes, number: u8, position: &str) -> Self {
        let mut stream = TcpStream::connect(nodes.url(number).trim_start_matches("http://")).unwrap();
        stream.set_read_timeout(Some(BOUND)).unwrap();
        let head = format!("Host: localhost\r\nAuthorization: Bearer {TOKEN}\r\nLast-Event-ID: {position}");
        // In HTTP/1.0 the body has no chunks.
        write!(stream, "GET /projections/changes HTTP/1.0\r\n{head}\r\n\r\n").unwrap();
        let mut lines = BufReader::new(stream).lines();
        let status = lines.next().unwrap().unwrap();
        assert!(status.contains(" 200 "), "{status}");
        Self(lines)
    }

    fn field(&mut self, name: &str) -> String {
        self.0.find_map(|line| line.unwrap().strip_prefix(name).map(str::to_owned)).expect("the stream goes on")
    }

    /// The id and the data of the next event.
    fn next(&mut self) -> (String, Value) {
        (self.field("id: "), serde_json::from_str(&self.field("data: ")).unwrap())
    }

    /// The artifacts of the changes up to one of `last`, each once, and the position of that change.
    fn changes_up_to(&mut self, last: &str) -> (Vec<String>, String) {
        let mut artifacts = Vec::new();
        loop {
            let (id, data) = self.next();
            artifacts.extend(data["artifact_id"].as_str().map(str::to_owned));
            if data["artifact_id"] == last {
                artifacts.sort();
                artifacts.dedup();
                return (artifacts, id);
            }
        }
    }
}

/// The position that a node sends once all members have promised all that any of them has now.
pub(super) fn closed_position(nodes: &DistantNodes, number: u8) -> String {
    nodes.converged();
    let mut feed = Feed::open(nodes, number, "");
    let is_closed = |id: &String| {
        let portable = id.split('.').next().unwrap().parse::<Bookmark>().unwrap().portable.unwrap();
        !portable.seen.is_unknown() && portable.seen.time >= portable.latest
    };
    std::iter::repeat_with(|| feed.next().0).find(is_closed).unwrap()
}

fn post(nodes: &DistantNodes, number: u8, artifact: &str, occurred_at: Option<&str>) {
    let id = format!("{artifact}-{number}");
    let transition = json!({"artifact_id": artifact, "transition_id": id, "status": "open", "occurred_at": occurred_at, "produced_refs": []});
    until("the node takes the post", || nodes.client(number).post(&transition).unwrap().status == 201);
}

fn isolate(nodes: &DistantNodes, number: u8) {
    nodes.cut_off(number);
    until("the node is alone", || {
        nodes.status(number)["members"].as_array().unwrap().iter().all(|member| member["connected"] == false)
    });
}

#[test]
fn the_mirror_keeps_what_a_node_has_not_received_until_it_is_lost_and_refuses_another_cluster() {
    let (nodes, others) = (DistantNodes::start_all(2, &[]), DistantNodes::start_all(1, &[]));
    post(&nodes, 2, "changed", None);
    closed_position(&nodes, 1);
    isolate(&nodes, 2);
    post(&nodes, 1, "ahead", None);
    post(&nodes, 1, "changed", None);
    let file = nodes.folder().join("mirror.db");
    let once = |url: String| run(&url, &["artifacts", "mirror", "--once", "--sqlite", text(&file)]);
    // The nodes may be stale by now, which changes only the exit code.
    let changed = |number| serde_json::from_str::<Value>(&once(nodes.url(number)).answers).unwrap()["changed"].clone();
    assert_eq!([1, 2].map(changed), [2, 0]);
    assert_eq!(once(others.url(1)).code, 5);

    let forget = format!("/cluster/members/{}", nodes.status(1)["node_id"].as_str().unwrap());
    nodes.kill(1);
    until("the member is forgotten", || nodes.client(2).send("DELETE", &forget, &[], &[]).unwrap().status == 204);
    until("the writes that only it had are dropped", || changed(2) == 2);
}

#[test]
fn another_node_repeats_nothing_that_was_closed_and_leaves_out_nothing_that_the_first_node_lacked() {
    let nodes = DistantNodes::start_all(3, &[]);
    for artifact in ["resting", "retired", "old"] {
        post(&nodes, 1, artifact, None);
    }
    let mut at_first = Feed::open(&nodes, 1, &closed_position(&nodes, 1));
    isolate(&nodes, 1);
    post(&nodes, 2, "old", Some("2001-01-01T00:00:00Z"));
    assert_eq!(nodes.client(2).send("DELETE", "/projections/retired", &[], b"").unwrap().status, 204);
    // Its stamp is greater than those of the two changes that its node lacks.
    post(&nodes, 1, "alone", None);
    let (_, position) = at_first.changes_up_to("alone");
    let read = |wait: &str| {
        let path = format!("/projections/alone?position={position}");
        nodes.client(3).send("GET", &path, &[("prefer", wait)], b"").unwrap()
    };
    assert_eq!(read("wait=1").problem(), "not-yet-replicated");

    nodes.kill(1);
    post(&nodes, 2, "last", None);
    assert_eq!(Feed::open(&nodes, 3, &position).changes_up_to("last").0, ["last", "old", "retired"]);
    nodes.heal();
    nodes.start(1);
    until("the read has what the event told", || read("wait=5").status != 504);
    assert_eq!(read("").json()["status"], "open");
    let list = |position: &str| run(&nodes.url(3), &["list", "--all", "--prefix", "al", "--position", position]);
    assert_eq!(list(&position).json()["artifact_id"], "alone");
    assert_ne!(list(&position.replacen(&position[..16], "0123456789abcdef", 1)).code, 0, "no member has given it");
}
