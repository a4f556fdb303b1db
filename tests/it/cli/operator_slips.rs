//! Common mistakes of operators, and the first things that they try.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::Path;

use plimsoll_tests::cli::{Run, command, finish, run, text};
use plimsoll_tests::machine::{free_address, not_run};
use plimsoll_tests::node::{BACKUP_TOKEN, Node, Start, binary};
use tempfile::TempDir;

use super::dev::Dev;
use super::node;

const NOBODY: u32 = 65_534;

/// A node whose certificate names only `localhost`. The authority `ca` has signed it, and `other` has not.
struct TlsNode {
    node: Node,
    folder: TempDir,
}

impl TlsNode {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        let issue = |arguments: &[&str]| assert_eq!(run("", &[&["cluster", "tls"], arguments].concat()).code, 0);
        issue(&["ca", "--out", text(&path("ca"))]);
        issue(&["ca", "--out", text(&path("other"))]);
        issue(&["node", "--ca", text(&path("ca")), "--out", text(&path("tls")), "--host", "localhost"]);
        let (certificate, key) = (path("tls/node.pem"), path("tls/node.key"));
        let arguments = ["--https-cert", text(&certificate), "--https-key", text(&key)];
        let node = Start::on(&path("data")).arguments(&arguments).start().unwrap();
        Self { node, folder }
    }

    fn url(&self) -> String {
        self.node.url.replace("127.0.0.1", "localhost")
    }

    fn run_trusting(&self, authority: &str, url: &str, arguments: &[&str]) -> Run {
        let mut command = text_command(url, arguments);
        command.env("SSL_CERT_FILE", self.folder.path().join(authority).join("ca.pem"));
        finish(command, "")
    }
}

/// Only the output for people has hints.
fn text_command(url: &str, arguments: &[&str]) -> std::process::Command {
    let mut for_people = std::process::Command::new(binary());
    for_people.args(["--output", "text"]).args(arguments);
    for_people.envs(command(url, &[]).get_envs().filter_map(|(name, value)| Some((name, value?))));
    for_people
}

#[test]
fn a_tls_mismatch_is_explained_and_the_next_url_is_tried() {
    let secure = TlsNode::start();
    let (plain, _data) = node();
    for (authority, url, hint) in [
        ("ca", secure.url().replace("https:", "http:"), "https:// instead of http://"),
        ("ca", plain.url.replace("http:", "https:"), "http:// instead of https://"),
        ("other", secure.url(), "SSL_CERT_FILE"),
        ("ca", secure.node.url.clone(), "Use a host name"),
    ] {
        let Run { code, remarks, .. } = secure.run_trusting(authority, &url, &["status"]);
        assert_eq!(code, 3, "{remarks}");
        assert!(remarks.contains(hint) && !remarks.contains("may succeed later"), "{remarks}");
        let set = secure.run_trusting(authority, &format!("{url},{}", plain.url), &["set", "spec", "draft"]);
        assert_eq!(set.code, 0, "{}", set.remarks);
    }
}

#[test]
fn plain_http_is_sent_to_a_tls_port_only_once() {
    let secure = TlsNode::start();
    let url = secure.node.url.replace("https:", "http:");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let error = runtime.block_on(async {
        let client = plimsoll_client::Client::builder(&url).build().unwrap();
        client.projection("spec").await.unwrap_err()
    });
    assert_eq!(error.attempts(), 1);
    assert!(error.is_transient(), "followers must keep trying");
}

#[test]
fn bench_measures_over_https_and_checks_the_certificate() {
    let secure = TlsNode::start();
    let arguments =
        Vec::from_iter("cluster bench cursor --max --connections 2 --artifacts 500 --seconds 1 --warmup 0".split(' '));
    let measured = secure.run_trusting("ca", &secure.url(), &arguments);
    assert_eq!(measured.code, 0, "{}", measured.remarks);
    let refused = secure.run_trusting("other", &secure.url(), &arguments);
    assert!(refused.remarks.contains("SSL_CERT_FILE"), "{}", refused.remarks);
}

fn assert_owned_by_nobody(path: &Path) {
    let metadata = fs::metadata(path).unwrap();
    assert_eq!((metadata.uid(), metadata.gid()), (NOBODY, NOBODY), "{}", path.display());
    if metadata.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            assert_owned_by_nobody(&entry.unwrap().path());
        }
    }
}

#[test]
fn a_backup_by_root_belongs_to_the_owner_of_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    if chown(folder.path(), Some(NOBODY), Some(NOBODY)).is_err() {
        not_run("a backup by root", "only root can change the owner of a folder");
        return;
    }
    let (node, _data) = node();
    assert_eq!(run(&node.url, &["set", "spec", "draft"]).code, 0);
    let backup = run(&node.url, &["--token", BACKUP_TOKEN, "backup", text(folder.path())]);
    assert_eq!(backup.code, 0, "{}", backup.remarks);
    assert_owned_by_nobody(folder.path());
}

#[test]
fn the_token_of_the_demo_can_back_up() {
    let dev = Dev::start(&["--output", "json", "--nodes", "1"]);
    let folder = tempfile::tempdir().unwrap();
    let backup = dev.run(&dev.urls()[0], &["backup", text(folder.path())]);
    assert_eq!(backup.code, 0, "{}", backup.remarks);
    dev.ends_with("INT");
}

#[test]
fn set_with_a_wrong_token_blames_the_token() {
    let (node, _data) = node();
    let Run { code, remarks, .. } = finish(text_command(&node.url, &["--token", "wrong", "set", "spec", "draft"]), "");
    assert_eq!(code, 2);
    assert!(remarks.starts_with("plimsoll: cannot set \"spec\": ") && remarks.contains("token"), "{remarks}");
    assert!(remarks.contains("PLIMSOLL_CLUSTER_KEY_FILE") && !remarks.contains("STATUS"), "{remarks}");
}

#[test]
fn a_missing_ledger_is_pointed_to_cluster_init() {
    let data = tempfile::tempdir().unwrap();
    let peer = free_address();
    let node = Start::on(data.path()).arguments(&["--peer-listen", &peer, "--seed", &peer]).start().unwrap();
    let remarks = finish(text_command(&node.url, &["packages", "list"]), "").remarks;
    assert!(remarks.contains("on any node: plimsoll cluster init"), "{remarks}");
}
