//! The gRPC API of the real program. Messages are encoded by hand, so the test fails if a field in the schema gets another number.

use std::fs;
use std::path::Path;
use std::process::Command;

use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::text;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, READ_TOKEN, Start, TOKEN};
use plimsoll_tests::trunk;
use prost::encoding;

const QUEUE: &str = "web/main";

/// A message whose fields 1, 2 and so on are short strings.
fn message(fields: &[&str]) -> Vec<u8> {
    let field =
        |(number, text): (u8, &&str)| [&[number << 3 | 2, u8::try_from(text.len()).unwrap()], text.as_bytes()].concat();
    (1..).zip(fields).flat_map(field).collect()
}

/// Field 2 of an `IngestResponse`: version 1, `ENABLED`, the first commit, and the time of the first request.
fn enablement(node: &Node, commit: &String) -> Vec<u8> {
    let request = node.get(&format!("{}/requests/1", trunk::QUEUE)).json();
    let accepted_at = UnixNanos::parse(request["accepted_at"].as_str().unwrap()).unwrap();
    let (mut status, mut field) = (Vec::new(), Vec::new());
    encoding::uint64::encode(1, &1, &mut status);
    encoding::uint64::encode(2, &1, &mut status);
    encoding::string::encode(3, commit, &mut status);
    encoding::uint64::encode(4, &(accepted_at.get() / 1_000_000), &mut status);
    encoding::bytes::encode(2, &status, &mut field);
    field
}

/// Returns the message of the response, or its status code.
fn call(address: &str, token: &str, method: &str, fields: &[&str]) -> Result<Vec<u8>, u8> {
    let message = message(fields);
    let framed = [&[0, 0, 0, 0, u8::try_from(message.len()).unwrap()], &message[..]].concat();
    let request = Request::post(format!("http://{address}/uber.submitqueue.stovepipe.Stovepipe/{method}"))
        .header("content-type", "application/grpc")
        .header("authorization", format!("Bearer {token}"))
        .body(Full::new(Bytes::from(framed)));
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let client = Client::builder(TokioExecutor::new()).http2_only(true).build_http();
        let (head, body) = client.request(request.unwrap()).await.unwrap().into_parts();
        let body = body.collect().await.unwrap();
        match body.trailers().unwrap_or(&head.headers)["grpc-status"].to_str().unwrap().parse().unwrap() {
            0 => Ok(body.to_bytes()[5..].to_vec()),
            code => Err(code),
        }
    })
}

fn git(folder: &Path, arguments: &[&str]) -> String {
    let mut git = Command::new("git");
    git.current_dir(folder).env("GIT_CONFIG_GLOBAL", "/dev/null");
    let output =
        git.args(["-c", "user.name=Test", "-c", "user.email=test@example.com"]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Starts a node, and reads its gRPC address from the log.
fn start(folder: &Path, log: &str) -> (Node, String) {
    let (config, log) = (folder.join("plimsoll.toml"), folder.join(log));
    let arguments = ["--config", text(&config), "--grpc-listen", "127.0.0.1:0", "--log", "info"];
    let node = Start::on(&folder.join("data")).arguments(&arguments).log_to(&log).start().unwrap();
    let address = || {
        let log = fs::read_to_string(&log).unwrap();
        let (_, rest) = log.split_once("serving gRPC")?.1.split_once("127.0.0.1:")?;
        rest.split_once(|letter: char| !letter.is_ascii_digit()).map(|(port, _)| format!("127.0.0.1:{port}"))
    };
    until("the log has the gRPC address", || address().is_some());
    (node, address().unwrap())
}

#[test]
fn a_head_is_ingested_and_stays_green_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, repository) = (folder.path(), folder.path().join("web"));
    git(folder, &["init", "--initial-branch=main", "web"]);
    git(&repository, &["commit", "--allow-empty", "--message=Begin"]);
    let (head, id) = (git(&repository, &["rev-parse", "HEAD"]), "request/web/main/1");
    let queue =
        format!("name = '{QUEUE}'\ntenant = 'acme'\ngit = '{}'\nrunner = 'fake'\npoll_s = 0", text(&repository));
    fs::write(folder.join("plimsoll.toml"), format!("[[validation.queues]]\n{queue}")).unwrap();

    for log in ["first.log", "second.log"] {
        let (node, address) = start(folder, log);
        assert!(call(&address, TOKEN, "Ping", &["x"]).unwrap().starts_with(&message(&["echo: x", "stovepipe"])));
        assert_eq!(call(&address, READ_TOKEN, "Ingest", &[QUEUE]), Err(7), "PERMISSION_DENIED");
        until("the head is ingested", || call(&address, TOKEN, "Ingest", &[QUEUE]).is_ok());
        let expected = [message(&[id]), enablement(&node, &head)].concat();
        assert_eq!(call(&address, TOKEN, "Ingest", &[QUEUE]), Ok(expected));
        until("the head is green", || {
            call(&address, READ_TOKEN, "NearestGreenCommitThatIncludes", &[QUEUE, &head]) == Ok(message(&[&head, id]))
        });
        let summary = message(&[id, QUEUE, &head]);
        for (method, fields) in [
            ("List", &[QUEUE][..]),
            ("GetProjectStatusByID", &[QUEUE, id, "cart"]),
            ("GetProjectStatusByURI", &[QUEUE, &head, "cart"]),
            ("GetRequestHistoryByID", &[QUEUE, id]),
            ("GetRequestHistoryByURI", &[QUEUE, &head]),
        ] {
            let response = call(&address, READ_TOKEN, method, fields).unwrap();
            assert!(response.windows(summary.len()).any(|bytes| bytes == summary), "{method}: {response:?}");
        }
        assert!(folder.join("data/mirrors").is_dir());
        assert!(node.stop().success());
    }
}
