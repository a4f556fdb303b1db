//! Many clients that ask a real node for a large response, and do not read it.

use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, OTHER_TOKEN, Start, TOKEN};
use plimsoll_tests::trace::{pending, resolved, transition};
use serde_json::{Value, json};

/// A transition with 50 refs, which take 100 kB of a response.
fn with_long_refs(number: u64) -> Value {
    let refs = (1..=50).flat_map(|place| {
        let key = format!("{number}-{place}");
        let mut long = resolved(&key, place);
        long["url"] = json!(format!("https://forge.example/{}", "x".repeat(1_900)));
        [pending(&key), long]
    });
    transition("epic", &format!("t-{number}"), "open", &refs.collect::<Vec<_>>())
}

/// A request by curl, which stops reading when its output is not read.
struct Curl(Child);

impl Curl {
    /// `folder` has the certificates.
    fn start(node: &Node, folder: &Path, (token, path): (&str, &str), arguments: &[&str]) -> Self {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--include", "--no-buffer", "--noproxy", "*", "--header", "Expect:"]);
        curl.args(["--oauth2-bearer", token, "--cacert"]).arg(folder.join("ca.pem")).args(arguments);
        Self(curl.arg(format!("{}{path}", node.url)).stdout(Stdio::piped()).spawn().unwrap())
    }

    fn status(&mut self) -> u16 {
        let mut start = [0; "HTTP/1.1 200".len()];
        self.0.stdout.as_mut().unwrap().read_exact(&mut start).unwrap();
        std::str::from_utf8(&start[9..]).unwrap().parse().unwrap()
    }

    fn text(mut self) -> String {
        std::io::read_to_string(self.0.stdout.take().unwrap()).unwrap()
    }
}

impl Drop for Curl {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn bounds_the_memory_of_responses(folder: &Path, arguments: &[&str]) {
    let node = Start::on(&folder.join("data")).arguments(arguments).start().unwrap();
    let get = |token, path| Curl::start(&node, folder, (token, path), &[]);
    let post = |token, numbers: std::ops::Range<u64>| {
        let (count, file) = (numbers.clone().count(), folder.join("lines"));
        fs::write(&file, numbers.map(|number| with_long_refs(number).to_string()).collect::<Vec<_>>().join("\n"))
            .unwrap();
        let body = ["--header", "Content-Type: application/x-ndjson", "--data-binary", &format!("@{}", text(&file))];
        let answers = Curl::start(&node, folder, (token, "/projections/transitions/batch"), &body).text();
        assert_eq!(answers.matches(r#""status":201"#).count(), count, "{answers}");
    };
    let held = || {
        let text = get(TOKEN, "/metrics").text();
        text.lines().find_map(|line| line.strip_prefix("plimsoll_response_memory_bytes ")?.parse::<u64>().ok()).unwrap()
    };
    // 20 MB, which is more than the buffers of a connection take. Three such responses fit.
    post(TOKEN, 0..199);
    post(OTHER_TOKEN, 0..1);

    // One after another: while a slow machine builds such responses on all its threads, a waiting TLS handshake would time out.
    let start_reader = |_| {
        let mut reader = get(TOKEN, "/projections/epic");
        (reader.status(), reader)
    };
    let (statuses, readers): (Vec<_>, Vec<_>) = (0..8).map(start_reader).unzip();
    assert!(statuses.iter().all(|status| matches!(status, 200 | 503)), "{statuses:?}");
    assert!((48 << 20..=64 << 20).contains(&held()), "{}", held());
    assert_eq!(get(OTHER_TOKEN, "/projections/epic").status(), 200);
    assert_eq!(get(TOKEN, "/projections/epic/cursor").status(), 200);
    until("a client that does not read has lost its share", || get(TOKEN, "/projections/epic").status() == 200);
    drop(readers);
    until("the memory is free", || held() == 0);
}

#[test]
fn responses_that_are_not_read_are_counted_over_https_too() {
    let folder = tempfile::tempdir().unwrap();
    let tls = folder.path().join("tls");
    let ca = folder.path().join("ca");
    assert_eq!(cli::run("", &["cluster", "tls", "ca", "--out", text(&ca)]).code, 0);
    assert_eq!(
        cli::run("", &["cluster", "tls", "node", "--ca", text(&ca), "--out", text(&tls), "--host", "127.0.0.1"]).code,
        0
    );
    let (certificate, key) = (tls.join("node.pem"), tls.join("node.key"));
    bounds_the_memory_of_responses(&tls, &["--https-cert", text(&certificate), "--https-key", text(&key)]);
}
