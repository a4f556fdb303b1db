//! What a push sends to the other regions, and batches of small files.

use std::fs;
use std::path::Path;
use std::time::Duration;

use data_encoding::BASE64;
use plimsoll_domain::digest::Digest;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::node::{Answer, Node, Start, binary};
use plimsoll_tests::trace::noise;
use serde_json::{Value, json};

use crate::packages::{JSON, create, finalize, node};

const PART_BYTES: usize = 2 << 20;

fn path_of(data: &Path, bytes: &[u8]) -> std::path::PathBuf {
    let digits = Digest::of(bytes).to_string().replace("blake3:", "");
    data.join("blobs/tenant-acme").join(&digits[..2]).join(&digits)
}

#[test]
fn members_join_the_parts_that_they_have_and_get_only_the_rest() {
    let nodes = DistantNodes::in_three_regions(binary(), Duration::from_millis(5));
    let client = nodes.client(1);
    let post = |path: &str, body: Value| {
        let answer = client.send("POST", path, &[JSON], body.to_string().as_bytes()).unwrap();
        assert_eq!(answer.status, 201, "{answer:?}");
        answer.json()["id"].as_str().unwrap().to_owned()
    };
    let package =
        post("/packages", json!({"name": "n", "producer": "ci", "subject": "s", "retention_class": "transient"}));
    let upload = format!("/uploads/{}", post("/uploads", json!({})));
    let file = noise(1, 4 * PART_BYTES);
    let parts: Vec<&[u8]> = file.chunks(PART_BYTES).collect();
    let all_have = |bytes: &[u8]| {
        nodes.numbers().all(|number| fs::read(path_of(&nodes.data(number), bytes)).is_ok_and(|stored| stored == bytes))
    };
    for (offset, part) in (0..).step_by(PART_BYTES).zip(&parts) {
        let range = format!("bytes {offset}-{}/*", offset + PART_BYTES - 1);
        assert_eq!(client.send("PATCH", &upload, &[("content-range", &range)], part).unwrap().status, 200);
        until("all have the part", || all_have(part));
    }
    // The third member loses one part, and the second half of another.
    fs::remove_file(path_of(&nodes.data(3), parts[3])).unwrap();
    let mut damaged = parts[0].to_vec();
    damaged[PART_BYTES / 2] ^= 1;
    fs::write(path_of(&nodes.data(3), parts[0]), damaged).unwrap();

    let before = [2, 3].map(|number| nodes.network().bytes_to(number));
    post(
        &format!("{upload}/complete"),
        json!({"package_id": package, "relative_path": "f", "media_type": "text/plain"}),
    );
    until("all have the file", || all_have(&file));
    let after = [2, 3].map(|number| nodes.network().bytes_to(number));
    assert_eq!([after[0] - before[0], after[1] - before[1]].map(|bytes| bytes >> 20), [0, 3], "MiB for each member");
}

#[test]
fn small_files_travel_in_batches_and_survive_the_node_that_took_them() {
    let nodes = DistantNodes::in_three_regions(binary(), Duration::from_millis(5));
    let [site, pulled] = ["site", "pulled"].map(|name| nodes.folder().join(name));
    fs::create_dir(&site).unwrap();
    let sizes = (0..300).chain([64 << 10, (64 << 10) + 1]);
    let files: Vec<(String, Vec<u8>)> = sizes.map(|size| (format!("{size}.bin"), noise(7, size))).collect();
    files.iter().for_each(|(name, bytes)| fs::write(site.join(name), bytes).unwrap());
    let [leader, follower, _] = nodes.leader_first();
    let package =
        cli::run(&nodes.url(follower), &["packages", "push", text(&site), "--producer", "ci", "--subject", "s"]).json();
    let metrics = nodes.client(follower).get("/metrics").unwrap().text;
    nodes.kill(follower);
    let batches = metrics
        .lines()
        .find(|line| line.starts_with("plimsoll_http_requests_total") && line.contains(r#"/small",status="2xx""#));
    assert!(batches.is_some_and(|line| line.ends_with(" 2")), "{batches:?}");
    let pull = cli::run(&nodes.url(leader), &["packages", "pull", package["id"].as_str().unwrap(), text(&pulled)]);
    assert_eq!(pull.code, 0, "{pull:?}");
    assert!(files.iter().all(|(name, bytes)| fs::read(pulled.join(name)).unwrap() == *bytes));
}

fn line(path: &str, bytes: &[u8]) -> Value {
    let file =
        json!({"relative_path": path, "media_type": "text/plain", "content_address": Digest::of(bytes).to_string()});
    json!({"file": file, "content": BASE64.encode(bytes)})
}

/// Sends the lines as an editor on Windows saves them.
fn send(node: &Node, package: &str, key: &str, lines: &[Value]) -> Answer {
    let body: String = lines.iter().map(|line| line.to_string() + "\r\n").collect();
    let body = format!("\u{feff}{body}");
    let headers = [("content-type", "application/x-ndjson"), ("idempotency-key", key)];
    node.send("POST", &format!("/packages/{package}/files/small"), &headers, body.as_bytes())
}

/// The status of each line, and the field that its problem names.
fn outcomes(answer: &Answer) -> Vec<String> {
    let outcome = |line: Value| format!("{} {}", line["status"], line["problem"]["field"].as_str().unwrap_or("-"));
    answer.text.lines().map(|line| outcome(serde_json::from_str(line).unwrap())).collect()
}

#[test]
fn a_wrong_line_names_its_field_and_a_repeated_batch_changes_nothing() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let package = create(&node);
    let with_content = |content: &str| json!({"file": line("other", b"one")["file"], "content": content});
    let lines = [
        line("a", b"one"),
        with_content("no base64!"),
        with_content("dHdv"),
        line("long", &noise(1, (64 << 10) + 1)),
        line("../out", b"one"),
        line("same-bytes", b"one"),
        line("a", b"same path"),
        with_content("b2\n5l\n"),
    ];
    let first = send(&node, &package, "first", &lines);
    assert_eq!(
        outcomes(&first),
        [
            "201 -",
            "422 content",
            "422 content_address",
            "422 content",
            "422 relative_path",
            "201 -",
            "409 relative_path",
            "201 -"
        ]
    );
    assert_eq!(send(&node, &package, "first", &lines).text, first.text);
    assert!(send(&node, &package, "second", &lines[..1]).text.contains("duplicate-path"));
    assert_eq!(send(&node, &package, "many", &vec![line("b", b""); 257]).problem(), "too-large");
    assert_eq!(finalize(&node, &package, &[]).json()["file_count"], 3);
    assert!(send(&node, &package, "late", &[line("b", b"")]).text.contains("package-finalized"));
}

#[test]
fn a_batch_beyond_the_quota_is_refused_and_takes_none_of_it() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).variable("PLIMSOLL_TENANT_FILES_MAX_MIB", "1").start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    let package = create(&node);
    let lines: Vec<Value> = (0..17).map(|number| line(&number.to_string(), &noise(number, 64 << 10))).collect();
    assert_eq!(send(&node, &package, "all", &lines).problem(), "quota-exceeded");
    for (key, half) in ["first", "second"].into_iter().zip(lines.chunks(8)) {
        assert_eq!(outcomes(&send(&node, &package, key, half)), ["201 -"; 8]);
    }
    assert_eq!(outcomes(&send(&node, &package, "first", &lines[..8])), ["201 -"; 8], "a retry needs no room");
    assert_eq!(send(&node, &package, "last", &lines[16..]).problem(), "quota-exceeded");
}
