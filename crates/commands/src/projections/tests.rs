//! Commands against a node in memory.

use std::fs;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use plimsoll_client::RetryPolicy;
use serde_json::Value;

use crate::exit::Exit;
use crate::fake_node::FakeNode;

const TRANSITION: &str = r#"{"artifact_id": "a", "transition_id": "t-1", "status": "s", "produced_refs": []}"#;

#[tokio::test(start_paused = true)]
async fn a_post_tells_whether_it_was_new() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("transition.json");
    fs::write(&file, TRANSITION).unwrap();
    let file = file.to_str().unwrap();
    let node = FakeNode::new();
    assert_eq!(node.run(&["artifacts", "post", file]).await.answers, "accepted v\n");
    assert_eq!(node.run(&["artifacts", "post", file]).await.answers, "repeated v\n");
    let run = node.run(&["artifacts", "post", file, "--output", "json"]).await;
    assert_eq!(serde_json::from_str::<Value>(&run.answers).unwrap()["transition_id"], "t-1");
}

#[tokio::test(start_paused = true)]
async fn a_conflict_has_its_exit_code_and_says_what_to_do() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("transition.json");
    fs::write(&file, TRANSITION.replace("\"s\"", "\"taken\"")).unwrap();
    let run = FakeNode::new().run(&["artifacts", "post", file.to_str().unwrap()]).await;
    assert_eq!((run.exit, run.answers.as_str()), (Exit::Conflict, ""));
    assert!(run.remarks.starts_with("plimsoll: cannot post \"t-1\": refused\n"));
    assert!(run.remarks.contains("\n  node: http://0\n"));
    assert!(run.remarks.contains("transition-conflict (409)") && run.remarks.contains("new transition_id"));
}

#[tokio::test(start_paused = true)]
async fn a_missing_input_file_is_a_configuration_error() {
    let run = FakeNode::new().run(&["artifacts", "post", "no-such-file"]).await;
    assert_eq!(run.exit, Exit::Config);
    assert!(run.remarks.contains("no-such-file"));
}

#[tokio::test(start_paused = true)]
async fn not_found_is_printed_as_escaped_text_or_as_a_problem_document() {
    let node = FakeNode::new();
    let run = node.run(&["get", "nobody"]).await;
    assert_eq!(run.exit, Exit::Refused);
    assert!(run.remarks.contains("nothing here\\u{1b}[2J") && run.remarks.contains("plimsoll list"));
    let run = node.run(&["get", "nobody", "--output", "json"]).await;
    let problem: Value = serde_json::from_str(&run.remarks).unwrap();
    assert_eq!((&problem["type"], &problem["status"]), (&"urn:plimsoll:problem:not-projected".into(), &404.into()));
}

#[tokio::test(start_paused = true)]
async fn a_list_shows_all_pages_unless_it_has_a_limit() {
    let node = FakeNode::new();
    let run = node.run(&["list", "--limit", "1"]).await;
    assert_eq!(run.answers, "s  u  a\n");
    assert!(run.remarks.contains("--page p2"));
    let run = node.run(&["list"]).await;
    assert_eq!((run.answers.lines().count(), run.remarks.as_str()), (1, ""));
    let run = node.run(&["list", "--output", "json", "--limit", "1"]).await;
    assert_eq!(serde_json::from_str::<Value>(&run.answers).unwrap()["next"], "p2");
    let item: Value = serde_json::from_str(&node.run(&["list", "--output", "json", "--all"]).await.answers).unwrap();
    assert_eq!(item["artifact_id"], "a");
}

#[tokio::test(start_paused = true)]
async fn a_status_cannot_make_a_row_nor_steer_the_terminal() {
    let node = FakeNode::new();
    let odd = ["list", "--status", "odd"];
    assert_eq!(node.run(&odd).await.answers, "odd\\nu  merged  b\\u{85}\\u{202e}  u  a\n");
    let json = node.run(&[&odd[..], &["--output", "json"]].concat()).await.answers;
    assert!(!json.contains(['\u{85}', '\u{202e}']), "{json}");
    let status = &serde_json::from_str::<Value>(&json).unwrap()["items"][0]["status"];
    assert_eq!(status, "odd\nu  merged  b\u{85}\u{202e}");
}

#[tokio::test(start_paused = true)]
async fn a_retrying_command_prints_the_reason_once() {
    let wait = Duration::from_secs(10);
    let patience = RetryPolicy { base: wait, cap: wait, ..RetryPolicy::default() };
    let run = FakeNode::run_with(&[FakeNode::new()], &["directives", "list"], patience).await;
    assert_eq!(run.remarks.matches("plimsoll: http://0: no majority; trying again\n").count(), 1, "{}", run.remarks);
}

#[tokio::test(start_paused = true)]
async fn a_closed_package_is_read_without_a_majority() {
    let node = FakeNode::new();
    assert_eq!(node.run(&["packages", "get", "closed"]).await.exit, Exit::Transient);
    let run = node.run(&["packages", "manifest", "closed", "--cbor"]).await;
    assert_eq!((run.exit, &*run.answers), (Exit::Done, "manifest"), "{}", run.remarks);
}

#[tokio::test(start_paused = true)]
async fn a_change_of_a_directive_that_is_missing_says_how_to_write_one() {
    let run = FakeNode::new().run(&["directives", "put", "x", "--title", "X"]).await;
    assert_eq!(run.exit, Exit::Refused);
    assert!(run.remarks.contains("plimsoll directives put x FILE"), "{}", run.remarks);
}

#[tokio::test(start_paused = true)]
async fn delete_prints_the_retired_artifact() {
    let run = FakeNode::new().run(&["artifacts", "delete", "a"]).await;
    assert_eq!((run.exit, run.answers.as_str()), (Exit::Done, "deleted a\n"));
}

#[tokio::test(start_paused = true)]
async fn wait_without_a_condition_is_refused_before_any_request() {
    let node = FakeNode::new();
    assert_eq!(node.run(&["artifacts", "cursor", "a", "--wait", "5"]).await.exit, Exit::Config);
    assert_eq!(node.requests.lock().unwrap().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn there_is_a_manual_page_for_each_command() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man1");
    assert_eq!(FakeNode::new().run(&["man", pages.to_str().unwrap()]).await.exit, Exit::Done);
    let page = fs::read_to_string(pages.join("plimsoll-artifacts-import.1")).unwrap();
    assert!(page.contains("resume"), "{page}");
}

#[tokio::test(start_paused = true)]
async fn completions_are_written_for_every_shell() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        assert!(FakeNode::new().run(&["completions", shell]).await.answers.contains("plimsoll"), "{shell}");
    }
    let script = FakeNode::new().run(&["completions", "bash"]).await;
    assert_eq!(script.exit, Exit::Done);
    for part in ["complete -F _plimsoll", "serve", "post", "import", "watch", "status", "leave"] {
        assert!(script.answers.contains(part), "{part}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_post_goes_on_at_another_node_and_says_so() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("transition.json");
    fs::write(&file, TRANSITION.replace("\"s\"", "\"overloaded\"")).unwrap();
    let line = ["artifacts", "post", file.to_str().unwrap()];
    for output in ["text", "json"] {
        let [near, far] = [FakeNode::at_distance("a", 1), FakeNode::at_distance("b", 50)];
        far.is_busy.store(false, SeqCst);
        let run = FakeNode::run_at(&[far.clone(), near], &[&line[..], &["--output", output]].concat()).await;
        assert_eq!((run.exit, far.transitions_held()), (Exit::Done, 1));
        let told = if output == "text" { "plimsoll: http://1: refused; switching to http://0\n" } else { "" };
        assert_eq!(run.remarks, told);
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_that_follows_another_node_prints_that_among_the_changes() {
    for output in ["text", "json"] {
        let [near, far] = [FakeNode::at_distance("a", 1), FakeNode::at_distance("b", 50)];
        for node in [&near, &far] {
            *node.requests_left.lock().unwrap() = Some(1);
        }
        let run = FakeNode::run_at(&[near, far], &["artifacts", "watch", "--output", output]).await;
        assert_eq!(run.exit, Exit::Config, "then the token is refused");
        let lines: Vec<&str> = run.answers.lines().collect();
        if output == "text" {
            assert_eq!((lines[0], lines[2]), ("a-1  a  v", "b-1  a  v"));
            assert!(lines[1].starts_with("moved to http://1: "), "{lines:?}");
        } else {
            let moved: Value = serde_json::from_str(lines[1]).unwrap();
            assert_eq!(moved["moved"], serde_json::json!({"from": "http://0", "to": "http://1"}));
        }
    }
}
