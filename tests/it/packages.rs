//! Packages, as producers and those who need them use them.

use std::fs;
use std::path::Path;
use std::thread;

use plimsoll_domain::digest::Digest;
use plimsoll_tests::cli::{self, text};
use plimsoll_tests::clock::Clock;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Node, READ_TOKEN, Start};
use serde_json::{Value, json};

pub(crate) const JSON: (&str, &str) = ("content-type", "application/json");

/// A node alone, which has a ledger.
pub(crate) fn node(folder: &Path) -> Node {
    let node = Start::on(&folder.join("data")).start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    node
}

pub(crate) fn create(node: &Node) -> String {
    let body = json!({"name": "site", "producer": "ci", "subject": "commit-1", "retention_class": "transient"});
    let created = node.send("POST", "/packages", &[JSON], body.to_string().as_bytes());
    assert_eq!(created.status, 201, "{created:?}");
    created.json()["id"].as_str().unwrap().to_owned()
}

/// Sends a file as a form, as `curl -F` does.
pub(crate) fn upload(node: &Node, package: &str, path: &str, bytes: &[u8]) -> Answer {
    upload_with(node, package, (path, bytes), ["", ""])
}

pub(crate) fn field(name: &str, value: &str) -> String {
    format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
}

/// The same, with more fields before and after the file.
pub(crate) fn upload_with(
    node: &Node,
    package: &str,
    (path, bytes): (&str, &[u8]),
    [before, after]: [&str; 2],
) -> Answer {
    let head = [
        &field("relative_path", path),
        &field("media_type", "text/plain"),
        before,
        "--x\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\n",
    ];
    let body = [head.concat().as_bytes(), bytes, b"\r\n", after.as_bytes(), b"--x--\r\n"].concat();
    let form = ("content-type", "multipart/form-data; boundary=x");
    node.send("POST", &format!("/packages/{package}/files"), &[form], &body)
}

pub(crate) fn finalize(node: &Node, package: &str, headers: &[(&str, &str)]) -> Answer {
    let headers = [&[JSON], headers].concat();
    node.send("POST", &format!("/packages/{package}/finalize"), &headers, b"{}")
}

#[test]
fn a_package_is_made_filled_closed_and_read() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let package = create(&node);
    for (path, bytes) in [("a.txt", "one"), ("b/c.txt", "two"), ("b/d.txt", "")] {
        let added = upload(&node, &package, path, bytes.as_bytes());
        assert_eq!((added.status, &added.json()["size"]), (201, &json!(bytes.len())), "{added:?}");
    }
    let manifest = format!("/packages/{package}/manifest.json");
    assert_eq!(node.get(&manifest).problem(), "package-open");
    let closed = finalize(&node, &package, &[("idempotency-key", "close-1")]);
    assert_eq!((closed.status, &closed.json()["file_count"]), (200, &json!(3)), "{closed:?}");
    // A retry gets the same response, and any other request gets a conflict.
    assert_eq!(finalize(&node, &package, &[("idempotency-key", "close-1")]).json(), closed.json());
    let again = finalize(&node, &package, &[]);
    assert_eq!((again.status, again.problem()), (409, "package-finalized".into()));
    let digest = closed.json()["manifest_digest"].as_str().unwrap().to_owned();
    assert!(again.json()["detail"].as_str().unwrap().contains(&digest), "{again:?}");
    assert_eq!(upload(&node, &package, "late", b"x").problem(), "package-finalized");

    let told = node.get(&manifest);
    assert_eq!(told.header("etag"), format!("\"{digest}\""));
    let paths: Vec<Value> =
        told.json()["files"].as_array().unwrap().iter().map(|file| file["relative_path"].clone()).collect();
    assert_eq!(paths, ["a.txt", "b/c.txt", "b/d.txt"]);
    let events =
        node.send("GET", "/events?since=0", &[("accept", "application/json"), ("prefer", "wait=0")], b"").json();
    let types: Vec<&str> =
        events["events"].as_array().unwrap().iter().map(|event| event["event_type"].as_str().unwrap()).collect();
    let ingested = "v1.file.ingested";
    assert_eq!(types, ["v1.package.created", ingested, ingested, ingested, "v1.package.finalized"]);
    // The last event has the whole manifest: its digest is that of the package.
    assert_eq!(events["events"][4]["payload_digest"], json!(digest));
    assert_eq!(events["events"][4]["payload"], told.json());
    assert!(node.stop().success());
}

#[test]
fn bytes_are_downloaded_whole_or_in_part() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let package = create(&node);
    let file = upload(&node, &package, "übersicht <1>.html", b"0123456789").json();
    let path = format!("/files/{}/download", file["id"].as_str().unwrap());
    let get = |headers: &[(&str, &str)]| node.send("GET", &path, headers, b"");
    let tag = format!("\"{}\"", file["content_address"].as_str().unwrap());
    let whole = get(&[]);
    assert_eq!((whole.status, &*whole.text, whole.header("etag")), (200, "0123456789", &*tag));
    // A browser saves it, and does not run it.
    assert_eq!(whole.header("content-type"), "application/octet-stream");
    assert_eq!(whole.header("content-disposition"), "attachment; filename*=UTF-8''%C3%BCbersicht%20%3C1%3E.html");
    // As `openssl dgst -sha256 -binary` has it.
    assert_eq!(whole.header("repr-digest"), "sha-256=:hNiYd/DUBB77a/kaFvAkjy/Vc+avBcGflr7bn4gveII=:");
    let part = get(&[("range", "bytes=2-4")]);
    assert_eq!((part.status, &*part.text, part.header("content-range")), (206, "234", "bytes 2-4/10"));
    assert_eq!(get(&[("if-none-match", &tag)]).status, 304);
    let outside = get(&[("range", "bytes=10-")]);
    assert_eq!((outside.status, outside.header("content-range")), (416, "bytes */10"));
    assert_eq!(node.send("HEAD", &path, &[], b"").header("content-length"), "10");
    let by_sha256 = format!("/blobs/sha256:{}", file["digest_sha256"].as_str().unwrap());
    assert_eq!(node.get(&by_sha256).text, "0123456789");
    // Another tenant does not learn that they are there.
    let other = [("authorization", "Bearer other-everything")];
    assert_eq!(node.send("GET", &by_sha256, &other, b"").status, 404);
    assert_eq!(node.send("GET", &path, &other, b"").status, 404);
    assert!(node.stop().success());
}

#[test]
fn many_clients_get_the_right_parts_of_a_large_file() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let package = create(&node);
    let bytes: String = (0..600_000).map(|number| format!("{number:07}\n")).collect();
    let file = upload(&node, &package, "numbers", bytes.as_bytes()).json();
    let path = format!("/files/{}/download", file["id"].as_str().unwrap());
    assert!(node.get(&path).text == bytes);
    let parts =
        [(0, 0), (0, 4_096), (1, 1 << 20), ((1 << 20) - 5, 1 << 20), (7, bytes.len() - 2), (4_000_000, 4_790_000)];
    thread::scope(|scope| {
        for client in 0..12 {
            let (node, path, bytes) = (&node, &path, &bytes);
            scope.spawn(move || {
                for turn in 0..12 {
                    let (first, last) = parts[(client + turn) % parts.len()];
                    let part = node.send("GET", path, &[("range", &format!("bytes={first}-{last}"))], b"");
                    assert!(part.status == 206 && part.text == bytes[first..=last], "{first} to {last}");
                }
            });
        }
    });
    assert!(node.stop().success());
}

#[test]
fn invalid_package_requests_are_refused_with_the_field_or_problem() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    let body = json!({"name": "site", "producer": "ci", "subject": "s", "retention_class": "for-ages"}).to_string();
    let refused = node.send("POST", "/packages", &[JSON], body.as_bytes());
    assert_eq!((refused.status, &refused.json()["field"]), (422, &json!("retention_class")));
    assert!(refused.json()["detail"].as_str().unwrap().contains("transient"), "{refused:?}");
    let package = create(&node);
    assert_eq!(upload(&node, &package, "docs/Guide.md", b"x").status, 201);
    for (path, status, problem) in [
        ("docs/Guide.md", 409, "duplicate-path"),
        ("docs/guide.md", 422, "invalid-field"),
        ("docs", 422, "invalid-field"),
        ("docs/Guide.md/x", 422, "invalid-field"),
        ("../x", 422, "invalid-field"),
        ("a\\b", 422, "invalid-field"),
    ] {
        let refused = upload(&node, &package, path, b"y");
        assert_eq!((refused.status, refused.problem()), (status, problem.into()), "{path}");
        assert_eq!(refused.json()["field"], json!("relative_path"), "{path}");
    }
    assert_eq!(upload(&node, "0000000000000000", "x", b"x").status, 404);
    let unknown = json!({"relative_path": "x", "media_type": "text/plain", "content_address": format!("blake3:{}", "0".repeat(64))});
    let unknown = node.send("POST", &format!("/packages/{package}/files"), &[JSON], unknown.to_string().as_bytes());
    assert_eq!(unknown.problem(), "bytes-not-here");
    // A read-only token cannot create a package, and a request without a token cannot read.
    let reader = format!("Bearer {READ_TOKEN}");
    assert_eq!(node.send("POST", "/packages", &[JSON, ("authorization", &*reader)], body.as_bytes()).status, 403);
    assert_eq!(node.send("GET", "/packages", &[("authorization", "")], b"").status, 401);
    assert!(node.stop().success());
}

/// Some files as people have them.
fn make_folder(folder: &Path) {
    fs::create_dir_all(folder.join("docs/é")).unwrap();
    fs::write(folder.join("README.md"), "# Site\r\n").unwrap();
    fs::write(folder.join("docs/é/a b.txt"), "text").unwrap();
    fs::write(folder.join("docs/copy.txt"), "text").unwrap();
    fs::write(folder.join("empty"), "").unwrap();
    fs::write(folder.join("large"), vec![7; 3 << 20]).unwrap();
    fs::write(folder.join("debug.log"), "not wanted").unwrap();
}

fn push(url: &str, folder: &Path) -> Value {
    let who = ["--producer", "ci", "--subject", "commit-1", "--exclude", "*.log"];
    cli::run(url, &[&["packages", "push", text(folder)], &who[..]].concat()).json()
}

#[test]
fn a_folder_is_pushed_and_pulled_and_only_changed_files_are_fetched_again() {
    let folder = tempfile::tempdir().unwrap();
    let (site, copy) = (folder.path().join("site"), folder.path().join("copy"));
    make_folder(&site);
    let node = node(folder.path());
    let pushed = push(&node.url, &site);
    assert_eq!((&pushed["file_count"], &pushed["name"]), (&json!(5), &json!("site")), "{pushed}");
    let digest = pushed["manifest_digest"].as_str().unwrap();
    let pulled = cli::run(&node.url, &["packages", "pull", digest, text(&copy)]).json();
    assert_eq!((&pulled["files"], &pulled["fetched"]), (&json!(5), &json!(5)));
    assert_eq!(fs::read(copy.join("docs/é/a b.txt")).unwrap(), b"text");
    assert_eq!(fs::read(copy.join("large")).unwrap(), vec![7; 3 << 20]);
    assert!(!copy.join("debug.log").exists());
    // The same content has the same digest, and is another package.
    let again = push(&node.url, &site);
    assert_eq!(again["manifest_digest"], pushed["manifest_digest"]);
    assert_ne!(again["id"], pushed["id"]);
    // A file that was changed is fetched anew, and nothing else.
    fs::write(copy.join("README.md"), "changed").unwrap();
    let verify = ["packages", "manifest", digest, "--verify", text(&copy)];
    let differs = cli::run(&node.url, &verify);
    assert_eq!((differs.code, differs.lines()[0]["relative_path"].clone()), (4, json!("README.md")), "{differs:?}");
    assert_eq!(cli::run(&node.url, &["packages", "pull", digest, text(&copy)]).json()["fetched"], json!(1));
    assert_eq!(cli::run(&node.url, &verify).code, 0);
    // A link in the folder is not followed.
    let trap = folder.path().join("trap");
    fs::create_dir(&trap).unwrap();
    std::os::unix::fs::symlink(folder.path(), trap.join("docs")).unwrap();
    assert_eq!(cli::run(&node.url, &["packages", "pull", digest, text(&trap), "--keep-extra"]).code, 2);
    assert!(cli::run(&node.url, &["packages", "pull", "", text(&trap)]).remarks.contains("no package is named"));
    assert!(!folder.path().join("copy.txt").exists());
    assert!(node.stop().success());
}

/// After Ctrl-C the same command fills the same package, and another one with other files never does.
#[test]
fn a_push_goes_on_where_it_stopped() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    make_folder(&site);
    // It has no room for the large file.
    let limited = Start::on(&folder.path().join("data")).arguments(&["--tenant-files-max-mib", "1"]).start().unwrap();
    until("it has a ledger", || limited.get("/packages").status == 200);
    let push = |node: &Node, folder: &Path| {
        cli::run(&node.url, &["packages", "push", text(folder), "--producer", "ci", "--subject", "commit-1"])
    };
    let refused = push(&limited, &site);
    assert!(refused.code == 5 && refused.remarks.contains("quota"), "{refused:?}");
    let begun = limited.get("/packages").json()["items"][0].clone();
    assert_eq!(begun["status"], "open");
    assert!(limited.stop().success());

    let node = node(folder.path());
    assert_ne!(push(&node, &site.join("docs")).json()["id"], begun["id"], "another folder is another package");
    assert_eq!(push(&node, &site).json()["id"], begun["id"]);
    assert!(node.stop().success());
}

/// Files below a folder that have these bytes.
pub(crate) fn on_disk(folder: &Path, bytes: &[u8]) -> usize {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    entries
        .map(|path| {
            if path.is_dir() {
                on_disk(&path, bytes)
            } else {
                usize::from(fs::read(&path).is_ok_and(|found| found == bytes))
            }
        })
        .sum()
}

#[test]
fn a_package_expires_and_its_bytes_go_unless_another_one_has_them() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data"))
        .arguments(&["--retention-classes", "transient:4s,kept:1d", "--expired-files-s", "0"])
        .start()
        .unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    let kept = json!({"name": "site", "producer": "ci", "subject": "s", "retention_class": "kept"}).to_string();
    let kept = node.send("POST", "/packages", &[JSON], kept.as_bytes()).json()["id"].as_str().unwrap().to_owned();
    let (gone, held) = (create(&node), create(&node));
    let hold = format!("/packages/{held}/retention/hold");
    let reason = json!({"reason": "an audit"}).to_string();
    assert_eq!(node.send("PUT", &hold, &[JSON], reason.as_bytes()).json()["retention"]["hold"], json!("an audit"));
    assert_eq!(upload(&node, &kept, "shared", b"shared bytes").status, 201);
    assert_eq!(upload(&node, &gone, "shared", b"shared bytes").status, 201);
    let own = upload(&node, &gone, "own", b"own bytes").json();
    let soon: Vec<Value> = node.get("/packages?expires_before=2100-01-01T00:00:00%2B02:00").json()["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|package| package["id"].clone())
        .collect();
    assert_eq!(soon, [json!(gone), json!(kept)], "the soonest first, and not what is held");

    until("it has expired", || node.get(&format!("/packages/{gone}")).status == 404);
    assert_eq!(node.get(&format!("/files/{}/download", own["id"].as_str().unwrap())).status, 404);
    let blobs = folder.path().join("data/blobs");
    until("its bytes are gone", || on_disk(&blobs, b"own bytes") == 0);
    assert_eq!(on_disk(&blobs, b"shared bytes"), 1);
    assert_eq!(node.get(&format!("/packages/{held}")).status, 200);
    assert_eq!(node.send("DELETE", &hold, &[], b"").status, 200);
    until("it has expired, too", || node.get(&format!("/packages/{held}")).status == 404);

    // What was dropped can be stored again.
    let known = json!({"relative_path": "own", "media_type": "text/plain", "content_address": own["content_address"]});
    let files = format!("/packages/{kept}/files");
    assert_eq!(node.send("POST", &files, &[JSON], known.to_string().as_bytes()).problem(), "bytes-not-here");
    assert_eq!(upload(&node, &kept, "own", b"own bytes").status, 201);
    assert_eq!(on_disk(&blobs, b"own bytes"), 1);

    let extend = |time: &str| {
        let body = json!({"new_expires_at": time, "reason": "in use"}).to_string();
        node.send("POST", &format!("/packages/{kept}/retention/extensions"), &[JSON], body.as_bytes())
    };
    let extended = extend("2100-01-31T02:00:00+02:00").json();
    assert_eq!(extended["retention"]["expires_at"], json!("2100-01-31T00:00:00.000000000+00:00"));
    for wrong in ["2100-01-31T00:00:00Z", "2100-01-31", "tomorrow"] {
        let refused = extend(wrong);
        assert_eq!((refused.problem(), &refused.json()["field"]), ("invalid-field".into(), &json!("new_expires_at")));
    }
    assert!(node.stop().success());
}

/// The push is refused before it creates an unusable package.
#[test]
fn push_refuses_an_invalid_folder() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    make_folder(&site);
    let node = node(folder.path());
    let push = |more: &[&str]| {
        let push = ["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1"];
        cli::run(&node.url, &[&push, more].concat())
    };
    fs::write(site.join("Readme.MD"), "other").unwrap();
    let refused = push(&[]);
    assert!(refused.code == 2 && refused.remarks.contains("README.md and Readme.MD"), "{refused:?}");
    fs::remove_file(site.join("Readme.MD")).unwrap();
    fs::write(site.join(".gitignore"), b"*.log\ngeh\xe4lter.csv\n").unwrap();
    let refused = push(&["--gitignore"]);
    assert!(refused.code == 2 && refused.remarks.contains("line 2 is not UTF-8"), "{refused:?}");
    assert_eq!(node.get("/packages").json()["items"], json!([]));
    // As some editors of Windows save it.
    let patterns: Vec<u8> = "\u{feff}*.log\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(site.join(".gitignore"), patterns).unwrap();
    assert_eq!(push(&["--gitignore"]).json()["file_count"], 6);
    assert!(node.stop().success());
}

/// The request of the second push has the name of the first one, whose package is gone.
#[test]
fn a_folder_is_pushed_again_after_its_package_has_expired() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    make_folder(&site);
    let brief = ["--retention-classes", "brief:1s"];
    let node = Start::on(&folder.path().join("data")).arguments(&brief).start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    let push =
        ["packages", "push", text(&site), "--producer", "ci", "--subject", "commit-1", "--retention-class", "brief"];
    let first = cli::run(&node.url, &push).json();
    until("it expires", || node.get("/packages").json()["items"] == json!([]));
    let second = cli::run(&node.url, &push).json();
    assert_ne!(first["id"], second["id"]);
    assert_eq!(first["manifest_digest"], second["manifest_digest"]);
    assert!(node.stop().success());
}

#[test]
fn a_tenant_stores_no_more_than_its_quota() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(&folder.path().join("data")).arguments(&["--tenant-files-max-mib", "1"]).start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    let package = create(&node);
    assert_eq!(upload(&node, &package, "first", &vec![1; 600 << 10]).status, 201);
    assert_eq!(upload(&node, &package, "second", &vec![2; 600 << 10]).problem(), "quota-exceeded");
    assert_eq!(upload(&node, &package, "small", &vec![3; 400 << 10]).status, 201);
    let stored = format!("plimsoll_tenant_file_bytes{{tenant=\"acme\"}} {}", 1_000 << 10);
    assert!(node.get("/metrics").text.contains(&stored));
    assert!(node.stop().success());
}

#[test]
fn bytes_of_a_refused_file_count_against_the_quota_and_are_removed() {
    let folder = tempfile::tempdir().unwrap();
    let clock = Clock::new(&folder.path().join("clock"));
    let start = || {
        let start = Start::on(&folder.path().join("data")).arguments(&["--tenant-files-max-mib", "1"]);
        let node = clock.given_to(start).start().unwrap();
        until("it has a ledger", || node.get("/packages").status == 200);
        node
    };
    let node = start();
    let package = create(&node);
    let (vain, other) = (vec![1; 600 << 10], vec![2; 600 << 10]);
    let refuse = |bytes: &[u8]| {
        let address = field("content_address", &Digest::of(bytes).to_string());
        let after = field("media_type", "text/plain");
        let refused = upload_with(&node, &package, ("first", bytes), [&address, &after]);
        assert_eq!((refused.problem(), &refused.json()["field"]), ("invalid-field".to_owned(), &json!("file")));
    };
    refuse(&vain);
    // They may come again, and need no more room.
    refuse(&vain);
    assert_eq!(upload(&node, &package, "second", &other).problem(), "quota-exceeded");
    assert_eq!(upload(&node, &package, "small", b"a few").status, 201);
    let left = |bytes: &[u8]| on_disk(&folder.path().join("data/blobs"), bytes);
    assert_eq!(left(&vain), 1);
    assert!(node.stop().success());
    clock.set(3 * 3_600_000);
    let node = start();
    until("they are removed", || left(&vain) == 0);
    assert_eq!(left(b"a few"), 1);
    assert_eq!(upload(&node, &package, "second", &other).status, 201);
    assert!(node.stop().success());
}
