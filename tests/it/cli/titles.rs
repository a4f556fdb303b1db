//! Titles, links and groups in the commands: `set`, `list`, and all that carry them.

use plimsoll_tests::cli::{run, text};
use plimsoll_tests::node::Node;
use rusqlite::Connection;
use serde_json::{Value, json};

use super::node;
use super::order::in_words;

const LINK: &str = "https://git.example/web/login.md";
const PULL_REQUEST: &str = "https://github.com/acme/web/pull/7";

fn set(node: &Node, arguments: &[&str]) -> Value {
    let done = run(&node.url, &[&["set"], arguments].concat());
    assert_eq!(done.code, 0, "{done:?}");
    done.json()
}

/// Status, title and URL.
fn shown(node: &Node) -> Value {
    let projection = node.get("/projections/spec").json();
    json!([projection["status"], projection["title"], projection["url"]])
}

#[test]
fn set_keeps_the_age_of_an_unchanged_status_and_links_a_pull_request_once() {
    let (node, _data) = node();
    let missing = run(&node.url, &["set", "spec", "--title", "Log in"]);
    assert_eq!((missing.code, missing.problem()["status"].as_u64()), (5, Some(404)));
    let first = set(&node, &["spec", "In review", "--title", "Log in", "--at", "2026-01-01"]);
    assert_eq!(first["since"], "2026-01-01T00:00:00.000000000+00:00");
    for arguments in [
        &["spec", "In review", "--link", LINK, "--pull-request", PULL_REQUEST][..],
        &["spec", "In review", "--link", LINK, "--title", "Log in"],
        &["spec", "--pull-request", &format!("{PULL_REQUEST}/files")],
    ] {
        let after = set(&node, arguments);
        assert_eq!((&after["since"], after["produced_refs"].as_array().unwrap().len()), (&first["since"], 1));
    }
    assert_eq!(shown(&node), json!(["In review", "Log in", LINK]));
    for _attempt in 0..2 {
        assert_eq!(run(&node.url, &["set", "other", "done", "--ack", "2"]).code, 3, "one node has no second disk");
    }
    let found = run(&node.url, &["where", "spec"]).json();
    assert_eq!([&found["pr_url"], &found["steps"][0]["title"]], [PULL_REQUEST, "Log in"], "{found}");
    assert!(in_words(&node, &["set", "spec", "Draft", "--at", "2025-01-01"], "").remarks.contains("superseded"));
    for wrong in
        [["--link", "javascript:alert(1)"], ["--pull-request", LINK], ["--title", "\u{1b}[2J"], ["--at", "May"]]
    {
        assert_eq!(run(&node.url, &[&["set", "spec", "x"], &wrong[..]].concat()).code, 2, "{wrong:?}");
    }
}

#[test]
fn the_list_is_a_table_that_finds_groups_and_titles_and_names_other_spellings() {
    let (node, _data) = node();
    set(&node, &["adr/1", "Accepted", "--at", "2026-03-01", "--title", "=1+1 \u{202e}<script>"]);
    set(&node, &["adr/2", "accepted (2.1)", "--at", "2026-01-01"]);
    set(&node, &["rfc/3", "Draft", "--at", "2026-02-01", "--title", "Queues"]);
    let list = |arguments: &[&str]| in_words(&node, &[&["list"], arguments].concat(), "");
    assert_eq!(
        list(&["--group", "Accepted", "--sort", "since"]).answers,
        "accepted (2.1)  2026-01-01T00:00:00Z  adr/2\nAccepted        2026-03-01T00:00:00Z  adr/1  =1+1 \\u{202e}<script>\n"
    );
    assert!(list(&["--sort", "-since", "--limit", "1"]).answers.contains("adr/1"));
    assert_eq!(list(&["--search", "QUEUE"]).answers, "Draft  2026-02-01T00:00:00Z  rfc/3  Queues\n");
    assert_eq!(
        list(&["--count", "--prefix", "adr/"]).answers,
        "GROUP     COUNT  OLDEST\naccepted  2      2026-01-01T00:00:00Z\n"
    );
    assert!(list(&["--status", "Accepted"]).remarks.contains("also spelled \"accepted (2.1)\""));
    assert_eq!(list(&["--status", "Draft"]).remarks, "");
}

#[test]
fn the_search_matches_each_word_in_the_id_or_the_title() {
    let (node, _data) = node();
    for (id, title) in [
        ("pep-0008", "Style Guide for C++"),
        ("pep-0572", "Assignment Expressions"),
        ("pep-0636", "Structural Pattern Matching: Tutorial"),
        ("pep-8000", "支払いの再試行"),
    ] {
        set(&node, &[id, "Final", "--title", title]);
    }
    for (search, expected) in [
        ("pep 572", "pep-0572"),
        ("pep-572", "pep-0572"),
        ("PEP_572", "pep-0572"),
        ("PEP 572 – Assignment Expressions", "pep-0572"),
        ("matching tutorial", "pep-0636"),
        ("  tutorial,  \"pattern-matching\" 636 ", "pep-0636"),
        ("再試行\u{3000}支払い", "pep-8000"),
        ("pep-0008", "pep-0008"),
        ("c++", "pep-0008"),
        (":", "pep-0636"),
        ("pep-72", ""),
        ("572 tutorial", ""),
        (".*", ""),
    ] {
        let found = run(&node.url, &["list", "--all", "--search", search]).lines();
        let ids = Vec::from_iter(found.iter().map(|item| item["artifact_id"].as_str().unwrap()));
        assert_eq!(ids.join(" "), expected, "{search}");
    }
    assert_eq!(node.get("/status-groups?text=572%20pep").json()["items"][0]["count"], 1);
}

#[test]
fn a_history_fits_100_columns() {
    let (node, _data) = node();
    set(&node, &["spec", &"s".repeat(64)]);
    set(&node, &["spec", "--title", &"t".repeat(256)]);
    let history = in_words(&node, &["history", "spec"], "").answers;
    assert_eq!(history.lines().map(|line| line.chars().count()).collect::<Vec<_>>(), [100, 100], "{history}");
}

#[test]
fn title_and_link_survive_an_undelete_an_export_a_backup_and_the_mirror() {
    let (node, data) = node();
    let folder = tempfile::tempdir().unwrap();
    let [mirror, backup, restored, exported] =
        ["mirror.db", "backup", "restored", "exported"].map(|name| folder.path().join(name));
    let mirrored = || {
        assert_eq!(run(&node.url, &["artifacts", "mirror", "--once", "--sqlite", text(&mirror)]).code, 0);
        let row = "SELECT json_array(status, title, url) FROM artifact_projections";
        let row: String = Connection::open(&mirror).unwrap().query_row(row, [], |row| row.get(0)).unwrap();
        serde_json::from_str::<Value>(&row).unwrap()
    };
    set(&node, &["spec", "Draft", "--title", "Old", "--link", LINK]);
    set(&node, &["spec", "--title", "New"]);
    let expected = json!(["Draft", "New", LINK]);
    assert_eq!(mirrored(), expected);
    let explanation = &run(&node.url, &["artifacts", "explain", "spec"]).json()["explanation"];
    assert!(explanation["url_by"] == explanation["status_by"] && explanation["title_by"] != explanation["status_by"]);
    assert_eq!(run(&node.url, &["artifacts", "delete", "spec"]).code, 0);
    assert_eq!(mirrored(), json!([null, null, null]));
    assert_eq!(run(&node.url, &["artifacts", "undelete", "spec"]).code, 0);
    assert_eq!(shown(&node), expected);

    set(&node, &["spec", "--title", "Newest"]);
    let expected = json!(["Draft", "Newest", LINK]);
    assert_eq!(run(&node.url, &["--token", plimsoll_tests::node::BACKUP_TOKEN, "backup", text(&backup)]).code, 0);
    assert_eq!(run("", &["restore", text(&backup), "--data-dir", text(&restored)]).code, 0);
    assert_eq!(shown(&plimsoll_tests::node::Start::on(&restored).start().unwrap()), expected);
    assert!(node.stop().success());
    assert_eq!(run("", &["artifacts", "export", "--data-dir", text(data.path()), text(&exported)]).code, 0);
    let (other, _data) = super::node();
    assert_eq!(run(&other.url, &["artifacts", "import", text(&exported.join("acme.ndjson"))]).json()["refused"], 0);
    assert_eq!(shown(&other), expected);
}
