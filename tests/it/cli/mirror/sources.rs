//! Readers whose source is no longer the same.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::path::PathBuf;

use plimsoll_tests::cli::{Background, Run, command, run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start, TOKEN};
use plimsoll_tests::trace::transition;
use rusqlite::Connection;
use tempfile::TempDir;

use crate::cli::post;

const READER: &str = "secret-of-the-reader";
const NEW_READER: &str = "secret-of-the-next-reader";
const VIEWER: &str = "secret-of-a-user-of-the-console";
const STRANGER: &str = "secret-of-another-tenant";

/// A node with the artifacts `api/orders` and `web/login`, whose readers can see the second.
struct Site {
    node: Node,
    folder: TempDir,
}

fn write_settings(folder: &TempDir, tenant: &str, prefixes: &[&str]) -> PathBuf {
    let token = |tenant: &str, secret: &str| format!("[[tokens]]\ntenant = '{tenant}'\nsecret = '{secret}'\n");
    let reader = |secret| format!("{}scopes = ['projections:read']\nprefixes = {prefixes:?}\n", token(tenant, secret));
    let file = folder.path().join("plimsoll.toml");
    let unlimited = [token("acme", TOKEN), token("other", STRANGER), token(tenant, VIEWER)].concat();
    fs::write(&file, [unlimited, reader(READER), reader(NEW_READER)].concat()).unwrap();
    file
}

impl Site {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let settings = write_settings(&folder, "acme", &["web/"]);
        let start = Start::on(&folder.path().join("data")).without_tokens();
        let node = start.arguments(&["--config", text(&settings)]).start().unwrap();
        for artifact in ["api/orders", "web/login"] {
            post(&node, &transition(artifact, artifact, "draft", &[]));
        }
        Self { node, folder }
    }

    fn grant(&self, tenant: &str, prefixes: &[&str]) {
        write_settings(&self.folder, tenant, prefixes);
        self.node.signal("HUP");
        until("the settings are reloaded", || {
            let rights = self.get(READER, "/whoami").1;
            rights["tenant"] == tenant && rights["read_prefixes"] == serde_json::json!(prefixes)
        });
    }

    fn get(&self, token: &str, path: &str) -> (u16, serde_json::Value) {
        let answer = self.node.send("GET", path, &[("authorization", &format!("Bearer {token}"))], b"");
        (answer.status, answer.json())
    }

    fn file(&self) -> PathBuf {
        self.folder.path().join("mirror.db")
    }

    fn once(&self, source: &Self, token: &str, flags: &[&str]) -> Run {
        run(
            &source.node.url,
            &[&["artifacts", "mirror", "--once", "--sqlite", text(&self.file()), "--token", token], flags].concat(),
        )
    }

    fn follow(&self, flags: &[&str]) -> Background {
        let file = self.file();
        let arguments = [&["artifacts", "mirror", "--sqlite", text(&file), "--token", READER], flags].concat();
        let mut mirror = Background::start(command(&self.node.url, &arguments));
        assert!(mirror.line().is_some());
        mirror
    }

    /// The artifacts that have a status in the file.
    fn mirrored(&self) -> String {
        let query = "SELECT coalesce(group_concat(artifact_id, ' ' ORDER BY artifact_id), '') FROM artifact_projections
                     WHERE status IS NOT NULL";
        Connection::open(self.file()).unwrap().query_row(query, [], |row| row.get(0)).unwrap()
    }

    fn assert_refused(&self, source: &Self, token: &str, reason: &str) {
        let before = fs::read(self.file()).unwrap();
        let refused = self.once(source, token, &[]);
        let says = |words| refused.remarks.contains(words);
        assert!(refused.code == 5 && says(reason) && says("--replace-rows"), "{refused:?}");
        assert!(fs::read(self.file()).unwrap() == before, "the file has changed");
    }

    /// Leaves only what release 0.1.9 has recorded, which includes a digest of `READER`.
    fn make_file_old(&self) {
        let edits = "DELETE FROM plimsoll_mirror WHERE name IN ('tenant', 'prefixes', 'cluster_id');
            UPDATE plimsoll_mirror SET value = substr(value, 1, instr(value, '.') - 1) WHERE name LIKE '%position';
            REPLACE INTO plimsoll_mirror VALUES ('reader', '5a2992a9961f9010537d2105ecdd0db0264cb66b6f542c8d32ea83b09aa936ad')";
        Connection::open(self.file()).unwrap().execute_batch(edits).unwrap();
    }
}

#[test]
fn a_file_from_elsewhere_is_refused_until_its_rows_are_replaced() {
    let (site, elsewhere) = (Site::start(), Site::start());
    assert_eq!(site.once(&site, TOKEN, &[]).code, 0);
    site.assert_refused(&site, STRANGER, "the tenant acme");
    site.assert_refused(&site, READER, "api/orders");
    site.assert_refused(&elsewhere, TOKEN, "another cluster");
    for (token, expected) in [(READER, "web/login"), (STRANGER, "")] {
        assert_eq!(site.once(&site, token, &["--replace-rows"]).code, 0);
        assert_eq!((site.once(&site, token, &[]).code, site.mirrored().as_str()), (0, expected));
    }
    // A file without statuses has nothing to lose.
    assert_eq!(site.once(&elsewhere, TOKEN, &[]).code, 0);
    // The versions of this node are older.
    assert_eq!(site.once(&site, TOKEN, &["--replace-rows"]).json()["changed"], 2);
}

#[test]
fn another_token_with_the_same_or_more_rights_continues() {
    let site = Site::start();
    for (token, changed) in [(READER, 1), (NEW_READER, 0)] {
        assert_eq!(site.once(&site, token, &[]).json()["changed"], changed);
    }
    assert_eq!((site.once(&site, TOKEN, &[]).code, site.mirrored().as_str()), (0, "api/orders web/login"));
}

#[test]
fn a_file_of_an_earlier_release_is_judged_by_its_token_position_and_versions() {
    let (site, elsewhere) = (Site::start(), Site::start());
    assert_eq!(site.once(&site, READER, &[]).code, 0);
    site.make_file_old();
    site.assert_refused(&site, STRANGER, "another tenant");
    site.assert_refused(&elsewhere, READER, "another cluster");
    assert_eq!(site.once(&site, NEW_READER, &[]).json()["changed"], 0);
    site.make_file_old();
    post(&site.node, &transition("web/login", "next", "merged", &[]));
    assert_eq!(site.once(&site, READER, &[]).json()["changed"], 1);
    site.make_file_old();
    site.grant("other", &["web/"]);
    site.assert_refused(&site, READER, "another tenant");
}

#[test]
fn a_running_mirror_stops_when_another_run_has_replaced_the_rows() {
    let (site, elsewhere) = (Site::start(), Site::start());
    let mut mirror = site.follow(&[]);
    assert_eq!(site.once(&elsewhere, READER, &["--replace-rows"]).code, 0);
    post(&site.node, &transition("web/new", "new", "draft", &[]));
    until("it has ended", || mirror.has_ended());
    assert_eq!((mirror.wait().code(), site.mirrored().as_str()), (Some(5), "web/login"));
}

#[test]
fn an_open_console_page_does_not_wait_for_a_lost_version_and_goes_on_with_another_tenant() {
    let (elsewhere, site) = (Site::start(), Site::start());
    post(&elsewhere.node, &transition("web/lost", "lost", "draft", &[]));
    let version = elsewhere.get(TOKEN, "/projections/web%2Flost").1["committed_version"].clone();
    let form = format!("token={VIEWER}");
    let signed_in = site.node.send("POST", "/console/sign-in", &[("authorization", "")], form.as_bytes());
    let request = ureq::get(format!("{}/console/artifact", site.node.url))
        .query_pairs([("id", "web/lost"), ("shown", version.as_str().unwrap())])
        .header("cookie", signed_in.header("set-cookie").split(';').next().unwrap())
        .header("accept", "text/event-stream");
    let lines = BufReader::new(request.call().unwrap().into_body().into_reader()).lines();
    let mut events = lines.map(Result::unwrap).filter(|line| line.starts_with("event: "));
    assert_eq!(events.next().as_deref(), Some("event: page"));
    site.grant("other", &["web/"]);
    assert!(events.all(|event| event != "event: end"), "the browser would not open a new stream");
}

#[test]
fn a_running_mirror_loads_a_new_prefix_and_stops_before_it_clears_anything() {
    for (tenant, prefixes) in [("acme", ["api/"]), ("other", ["web/"])] {
        let site = Site::start();
        let mut mirror = site.follow(&["--replace-rows"]);
        site.grant("acme", &["api/", "web/"]);
        until("the earlier artifact of the new prefix is there", || site.mirrored() == "api/orders web/login");
        site.grant(tenant, &prefixes);
        until("it has ended", || mirror.has_ended());
        assert_eq!((mirror.wait().code(), site.mirrored().as_str()), (Some(5), "api/orders web/login"));
    }
}

#[test]
fn a_position_resumes_a_feed_only_for_a_reader_of_the_same_artifacts() {
    let site = Site::start();
    let position =
        |query: &str| site.get(READER, &format!("/writes/feed?{query}")).1["position"].as_str().unwrap().to_owned();
    let resume = |token: &str, position: &str, query: &str| {
        site.get(token, &format!("/writes/feed?position={position}&{query}")).0
    };
    let (of_all, of_prefix) = (position(""), position("prefix=web/a"));
    assert_eq!([READER, NEW_READER, TOKEN, STRANGER].map(|token| resume(token, &of_all, "")), [200, 200, 410, 410]);
    assert_eq!(["prefix=web/a", "prefix=web/b", ""].map(|query| resume(READER, &of_prefix, query)), [200, 410, 410]);
    assert_eq!(resume(READER, &of_all, "prefix=web/a"), 200, "a narrower feed misses nothing");
    assert_eq!(resume(TOKEN, of_all.split_once('.').unwrap().0, ""), 200, "a position of an earlier release");
    assert_eq!(resume(READER, &of_all[..of_all.len() - 1], ""), 400);
    assert_eq!(site.get(TOKEN, &format!("/projections?position={of_prefix}")).0, 200, "any read can wait for it");

    let watch = |arguments: &[&str]| {
        run(&site.node.url, &[&["artifacts", "watch", "--token", READER, "--from"], arguments].concat())
    };
    let refused = watch(&[&of_prefix, "--prefix", "web/b"]);
    assert!(refused.code == 5 && refused.remarks.contains("another prefix"), "{refused:?}");
    site.grant("acme", &["api/"]);
    let refused = watch(&[&of_all]);
    assert!(refused.code == 5 && refused.remarks.contains("other prefixes"), "{refused:?}");
}
