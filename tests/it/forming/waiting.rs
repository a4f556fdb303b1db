//! A request that waits or streams ends with its token.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::time::Duration;

use plimsoll_tests::root;
use plimsoll_tests::trunk::{QUEUE, Trunk, send};

use super::*;

/// Shorter than any of the waits, so that a request fails the test if it only times out.
const PATIENCE: Duration = Duration::from_secs(30);

const JSON: &str = "content-type: application/json\r\n";

struct Open {
    line: String,
    stream: TcpStream,
}

impl Open {
    /// `rest` has further headers, the empty line, and the body.
    fn send(machine: &Machine, secret: &str, line: &str, rest: &str) -> Self {
        let mut stream = TcpStream::connect(machine.node().url.trim_start_matches("http://")).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let request = format!(
            "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\nauthorization: Bearer {secret}\r\n{rest}"
        );
        stream.write_all(request.as_bytes()).unwrap();
        Self { line: line.to_owned(), stream }
    }

    fn expect(&mut self, start: &str) {
        let mut read = vec![0; start.len()];
        self.stream.read_exact(&mut read).expect(&self.line);
        assert_eq!(String::from_utf8_lossy(&read), start, "{}", self.line);
    }

    fn rest(mut self) -> String {
        let mut text = String::new();
        self.stream.read_to_string(&mut text).expect(&self.line);
        text
    }
}

/// The method and path of each operation of the OpenAPI document that passes a test.
fn operations(is_wanted: fn(&Value) -> bool) -> Vec<(String, String)> {
    let document: Value = serde_json::from_slice(&fs::read(root().join("docs/openapi.json")).unwrap()).unwrap();
    let mut wanted = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let methods = methods.as_object().unwrap().iter().filter(|(_, operation)| is_wanted(operation));
        wanted.extend(methods.map(|(method, _)| (method.to_uppercase(), path.clone())));
    }
    wanted
}

fn can_wait(operation: &Value) -> bool {
    let mut parameters = operation["parameters"].as_array().into_iter().flatten();
    parameters.any(|parameter| parameter["name"] == "Prefer" && parameter.to_string().contains("wait="))
}

fn can_stream(operation: &Value) -> bool {
    operation["responses"]["200"]["content"].get("text/event-stream").is_some()
}

/// The target and the body of a request that has to wait.
fn waiting_request(path: &str, position: &str, end_of_log: &str) -> (String, String) {
    let at_position = format!("{}?position={position}", path.replace("{artifact_id}", "spec"));
    match path {
        "/events" => ("/events?subject_kind=directive".to_owned(), String::new()),
        "/writes/feed" => (format!("{path}?position={end_of_log}"), String::new()),
        "/validation/queues/{queue}/take" => {
            (format!("{QUEUE}/take"), json!({"worker": "w", "lease": "0123456789abcdef"}).to_string())
        }
        "/projections/cursors" => (at_position, json!({"artifact_ids": ["spec"]}).to_string()),
        "/status-groups" | "/attribute-names" => (at_position, String::new()),
        "/attribute-values" => (at_position + "&name=owner", String::new()),
        _ if path.starts_with("/projections") => (at_position, String::new()),
        _ if path.starts_with("/projection") => (at_position + "&artifact_id=spec", String::new()),
        _ => panic!("{path} can wait: add a request for it here"),
    }
}

/// Returns a position of the second node with a write that the first cannot get.
fn unreachable_position(tokyo: &mut Machine, paris: &mut Machine) -> String {
    tokyo.kill();
    paris.post("spec");
    let mut feed = Open::send(paris, TOKEN, "GET /projections/changes", "\r\n");
    let mut lines = BufReader::new(&mut feed.stream).lines();
    let position = lines.find_map(|line| line.unwrap().strip_prefix("id: ").map(str::to_owned)).unwrap();
    paris.kill();
    tokyo.start();
    until("the node serves alone", || tokyo.status()["state"] == "ready");
    position
}

#[test]
fn every_route_that_waits_or_streams_ends_when_its_token_is_revoked() {
    let [mut lagging, mut other] = form(only_projections(machines()));
    let position = unreachable_position(&mut lagging, &mut other);
    let trunk = Trunk::empty();
    let mut with_ledger = single();
    with_ledger
        .write("plimsoll.toml", &(with_ledger.read("plimsoll.toml") + &trunk.queue_table("main", "runner = 'worker'")));
    with_ledger.start();
    until("the queue exists", || with_ledger.node().get(QUEUE).status == 200);
    let nodes = [&lagging, &with_ledger].map(|machine| (machine, machine.create_token("leaked")));
    let is_of_store =
        |path: &str| ["/projection", "/status-groups", "/attribute-"].iter().any(|start| path.starts_with(start));
    let node_for = |path: &str| if is_of_store(path) { &nodes[0] } else { &nodes[1] };
    let end_of_log = with_ledger.node().get("/writes/feed").json()["position"].as_str().unwrap().to_owned();

    let waiting = Vec::from_iter(operations(can_wait).into_iter().map(|(method, path)| {
        let (machine, secret) = node_for(&path);
        let (target, body) = waiting_request(&path, &position, &end_of_log);
        let rest = format!(
            "prefer: wait=50\r\naccept: application/json\r\n{JSON}content-length: {}\r\n\r\n{body}",
            body.len()
        );
        Open::send(machine, secret, &format!("{method} {target}"), &rest)
    }));
    let streams = Vec::from_iter(operations(can_stream).into_iter().map(|(method, path)| {
        let (machine, secret) = node_for(&path);
        let mut stream = Open::send(machine, secret, &format!("{method} {path}"), "accept: text/event-stream\r\n\r\n");
        stream.expect("HTTP/1.1 200");
        stream
    }));
    assert!(waiting.len() >= 10 && streams.len() >= 2);
    // The metrics leave out the worker, and count the follower of writes as a stream.
    let expected = f64::from(u32::try_from(waiting.len() + streams.len() - 1).unwrap());
    let open_at =
        |machine: &Machine| machine.node().metric("plimsoll_waiters") + machine.node().metric("plimsoll_event_streams");
    until("all requests wait", || nodes.iter().map(|(machine, _)| open_at(machine)).sum::<f64>() >= expected);

    for (machine, _) in &nodes {
        assert_line(&machine.run("tokens revoke leaked").answers, &["Revoked"]);
    }
    lagging.post("written-later");
    with_ledger.write_ledger("written-later");
    for mut request in waiting {
        request.expect("HTTP/1.1 401");
    }
    for stream in streams {
        assert!(!stream.rest().contains("written-later"));
    }
}

#[test]
fn a_wait_ends_when_its_token_expires_and_not_when_another_is_revoked() {
    let mut tokyo = single();
    tokyo.start();
    let [mut lasting, mut expiring] = ["lasting", "expiring --expires 3s"].map(|name| {
        Open::send(
            &tokyo,
            &tokyo.create_token(name),
            "GET /projections/spec/cursor?contains=spec",
            "prefer: wait=60\r\n\r\n",
        )
    });
    expiring.expect("HTTP/1.1 401");
    tokyo.revoke("expiring");
    tokyo.post("spec");
    lasting.expect("HTTP/1.1 200");
}

#[test]
fn an_upload_outlasts_the_expiry_of_its_token_but_not_a_revocation() {
    let mut tokyo = single();
    tokyo.start();
    let package = json!({"name": "site", "producer": "ci", "subject": "web", "retention_class": "transient"});
    let package = send(tokyo.node(), "POST", "/packages", &package).json();
    let line = format!("POST /packages/{}/files", package["id"].as_str().unwrap_or_else(|| panic!("{package}")));
    let body = "--b\r\ncontent-disposition: form-data; name=\"relative_path\"\r\n\r\na\r\n\
                --b\r\ncontent-disposition: form-data; name=\"file\"; filename=\"a\"\r\n\r\ntext\r\n--b--\r\n";
    let head = format!(
        "content-type: multipart/form-data; boundary=b\r\nexpect: 100-continue\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    for (token, expected) in [("leaked", "HTTP/1.1 401"), ("brief --expires 5s", "HTTP/1.1 201")] {
        let secret = tokyo.create_token(token);
        let mut upload = Open::send(&tokyo, &secret, &line, &head);
        upload.expect("HTTP/1.1 100 Continue\r\n\r\n");
        tokyo.revoke("leaked");
        until("the token has ended", || tokyo.answer_to(&secret) == 401);
        upload.stream.write_all(body.as_bytes()).unwrap();
        upload.expect(expected);
    }
}

#[test]
fn a_post_cannot_hold_back_its_body_until_after_the_revocation() {
    let mut tokyo = single();
    tokyo.start();
    let body = transition("spec", "t-1", "draft", &[]).to_string();
    let head = format!("{JSON}expect: 100-continue\r\ncontent-length: {}\r\n\r\n", body.len());
    let mut post = Open::send(&tokyo, &tokyo.create_token("leaked"), "POST /projections/transitions", &head);
    post.expect("HTTP/1.1 100 Continue\r\n\r\n");
    tokyo.revoke("leaked");
    post.stream.write_all(body.as_bytes()).unwrap();
    post.expect("HTTP/1.1 401");
    assert!(!tokyo.has("spec"));
}
