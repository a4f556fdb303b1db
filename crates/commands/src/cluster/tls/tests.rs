//! `plimsoll cluster tls` over directories.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;

use tempfile::TempDir;

use super::*;
use crate::exit::Exit;
use crate::fake_node::{FakeNode, Run};

/// A directory in which commands run: `@x` in a command line stands for `x` below it.
struct Workspace(TempDir);

impl Workspace {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// One with a CA, and a node's directory of it.
    async fn with_node() -> Self {
        let workspace = Self::new();
        workspace.done("ca --out @ca").await;
        workspace.done("node --ca @ca --out @a --host a.example --host 10.0.0.1").await;
        workspace
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    async fn run(&self, line: &str) -> Run {
        let root = format!("{}/", self.0.path().display());
        let words: Vec<String> = line.split(' ').map(|word| word.replace('@', &root)).collect();
        let words: Vec<&str> = ["cluster", "tls"].into_iter().chain(words.iter().map(String::as_str)).collect();
        FakeNode::new().run(&words).await
    }

    async fn done(&self, line: &str) -> String {
        let run = self.run(line).await;
        assert_eq!(run.exit, Exit::Done, "{}", run.remarks);
        run.answers
    }

    /// What a command says that is refused as a matter of configuration.
    async fn refused(&self, line: &str) -> String {
        let run = self.run(line).await;
        assert_eq!((run.exit, run.answers.as_str()), (Exit::Config, ""));
        run.remarks
    }

    /// Names and contents of the files in a directory.
    fn files(&self, name: &str) -> BTreeMap<String, String> {
        let entries = fs::read_dir(self.path(name)).unwrap().map(|entry| entry.unwrap());
        entries
            .map(|entry| (entry.file_name().into_string().unwrap(), fs::read_to_string(entry.path()).unwrap()))
            .collect()
    }

    fn mode(&self, name: &str) -> u32 {
        fs::metadata(self.path(name)).unwrap().permissions().mode() & 0o777
    }
}

#[tokio::test]
async fn a_ca_and_a_node_of_it_make_a_directory_a_node_can_use() {
    let workspace = Workspace::with_node().await;
    let shown = workspace.done("show @a").await;
    assert!(shown.contains("CN=plimsoll CA") && shown.contains("a.example, 10.0.0.1"), "{shown}");
    assert!(shown.contains("364 days left") || shown.contains("365 days left"), "{shown}");
    let ca = workspace.done("show @ca").await;
    assert!(ca.contains("3649 days left") || ca.contains("3650 days left"), "{ca}");
    assert_eq!(workspace.files("a")[CA_FILE], workspace.files("ca")[CA_FILE]);
    assert_eq!(workspace.files("a").into_keys().collect::<Vec<_>>(), [CA_FILE, NODE_KEY_FILE, NODE_FILE]);
    assert_eq!(workspace.files("ca").into_keys().collect::<Vec<_>>(), [CA_KEY_FILE, CA_FILE]);
}

#[tokio::test]
async fn only_their_owner_can_read_keys() {
    let workspace = Workspace::with_node().await;
    assert_eq!((workspace.mode("ca/ca.key"), workspace.mode("a/node.key")), (0o600, 0o600));
}

#[tokio::test]
async fn existing_files_are_not_overwritten_and_no_partial_output_is_left() {
    let workspace = Workspace::with_node().await;
    let before = (workspace.files("ca"), workspace.files("a"));
    let refusal = workspace.refused("ca --out @ca").await;
    assert!(refusal.contains("ca.key exists already") && refusal.contains("--out"), "{refusal}");
    let refusal = workspace.refused("node --ca @ca --out @a --host b").await;
    assert!(refusal.contains("node.key exists already"), "{refusal}");
    assert_eq!((workspace.files("ca"), workspace.files("a")), before);
    for file in [CA_FILE, NODE_FILE] {
        let directory = format!("with-{file}");
        fs::create_dir(workspace.path(&directory)).unwrap();
        fs::write(workspace.path(&directory).join(file), "mine").unwrap();
        workspace.refused(&format!("node --ca @ca --out @{directory} --host b")).await;
        assert_eq!(workspace.files(&directory), BTreeMap::from([(file.to_owned(), "mine".to_owned())]));
    }
}

#[tokio::test]
async fn a_node_may_share_the_directory_of_its_ca() {
    let workspace = Workspace::with_node().await;
    workspace.done("node --ca @ca --out @ca --host b").await;
    workspace.done("show @ca").await;
    assert_eq!(workspace.files("ca").len(), 4);
}

#[tokio::test]
async fn tls_commands_support_json_output() {
    let workspace = Workspace::new();
    let made: Value = serde_json::from_str(&workspace.done("ca --out @ca --name Tokyo --output json").await).unwrap();
    assert_eq!((&made["name"], &made["files"]), (&json!("Tokyo"), &json!(["ca.pem", "ca.key"])));
    let line = "node --ca @ca --out @a --host a ::1 --days 20 --output json";
    let made: Value = serde_json::from_str(&workspace.done(line).await).unwrap();
    assert_eq!(made["hosts"], json!(["a", "::1"]));
    let shown: Value = serde_json::from_str(&workspace.done("show @a --output json").await).unwrap();
    assert_eq!(shown["problem"], Value::Null);
    let [ca, node] = &shown["certificates"].as_array().unwrap()[..] else { panic!("{shown}") };
    assert_eq!((&ca["file"], &ca["subject"], &ca["is_ca"]), (&json!("ca.pem"), &json!("CN=Tokyo"), &json!(true)));
    assert_eq!((&node["file"], &node["names"]), (&json!("node.pem"), &json!(["a", "::1"])));
    assert_eq!((&node["warning"], &node["not_after"]), (&json!("notice"), &made["not_after"]));
    assert!(node["days_left"].as_i64().is_some_and(|days| days == 19 || days == 20), "{node}");
}

#[tokio::test]
async fn show_prints_an_unusable_directory_and_exits_with_a_config_error() {
    let workspace = Workspace::with_node().await;
    workspace.done("node --ca @ca --out @b --host b").await;
    fs::copy(workspace.path("b/node.key"), workspace.path("a/node.key")).unwrap();
    let run = workspace.run("show @a").await;
    assert_eq!(run.exit, Exit::Config);
    assert!(run.answers.contains("CN=a.example"), "{}", run.answers);
    assert!(run.remarks.contains("is not the key of the certificate"), "{}", run.remarks);
    let refusal = workspace.refused("show @nowhere").await;
    assert!(refusal.contains("nowhere/ca.pem"), "{refusal}");
}

#[tokio::test]
async fn invalid_arguments_are_refused_before_any_file_is_written() {
    let workspace = Workspace::with_node().await;
    for (line, reason) in [
        ("node --ca @ca --out @b --host a:7272", "\"a:7272\" is neither"),
        ("node --ca @a --out @b --host b", "ca.key"),
        ("node --ca @nowhere --out @b --host b", "plimsoll cluster tls ca"),
    ] {
        let refusal = workspace.refused(line).await;
        assert!(refusal.contains(reason), "{refusal}");
    }
    assert!(!workspace.path("b").exists());
}

#[test]
fn remaining_validity_is_printed_with_a_renewal_warning() {
    for (days, warning, expected) in [
        (30, None, "30 days left"),
        (7, Some(Severity::Notice), "7 days left, renew it soon"),
        (1, Some(Severity::Warning), "1 day left, RENEW IT"),
        (0, Some(Severity::Critical), "less than a day left, RENEW IT NOW"),
        (-1, Some(Severity::Expired), "EXPIRED"),
    ] {
        assert_eq!(left(days, warning), expected);
    }
}
