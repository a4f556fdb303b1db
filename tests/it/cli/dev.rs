//! `plimsoll dev`.

use std::collections::BTreeSet;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli::{Background, Run, command, run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine;
use plimsoll_tests::node::binary;
use serde_json::{Value, json};

use super::NOWHERE;

/// A cluster of `plimsoll dev`, once it has shown all and waits.
pub(super) struct Dev {
    process: Background,
    pub(super) printed: String,
}

impl Dev {
    pub(super) fn start(arguments: &[&str]) -> Self {
        Self::start_as(std::process::Command::new(binary()), arguments)
    }

    fn start_as(mut command: std::process::Command, arguments: &[&str]) -> Self {
        command.args(["dev", "--listen", "127.0.0.1:0"]).args(arguments);
        let mut process = Background::start(command);
        let mut printed = String::new();
        while !printed.contains("/projections/changes") {
            printed.push_str(&process.line().unwrap_or_else(|| panic!("it ended after: {printed}")));
        }
        Self { process, printed }
    }

    fn kept(data: &Path, nodes: &str) -> Self {
        Self::start(&["--output", "json", "--nodes", nodes, "--data-dir", text(data)])
    }

    /// What it has printed, as one value a line.
    fn lines(&self) -> Vec<Value> {
        self.printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The URLs of its nodes.
    pub(super) fn urls(&self) -> Vec<String> {
        serde_json::from_value(self.lines().last().unwrap()["urls"].clone()).unwrap()
    }

    /// Runs a command against one of its nodes.
    pub(super) fn run(&self, url: &str, arguments: &[&str]) -> Run {
        run(url, &[&["--token", "dev-token"], arguments].concat())
    }

    pub(super) fn status(&self, url: &str) -> Value {
        self.run(url, &["status"]).json()
    }

    /// Waits until something holds; far longer than it takes.
    pub(super) fn until(&self, what: &str, is_so: impl Fn() -> bool) {
        let began = Instant::now();
        while !is_so() {
            assert!(began.elapsed() < Duration::from_mins(1), "{what}");
            thread::sleep(Duration::from_millis(50));
        }
    }

    /// Stops it with a signal, which it does well.
    pub(super) fn ends_with(mut self, signal: &str) {
        self.process.signal(signal);
        assert_eq!(self.process.wait().code(), Some(0));
    }
}

/// Does what a line with `curl` asks for; gives the status.
fn follow(line: &str) -> u16 {
    let (_, bearer) = line.split_once("Bearer ").expect("it has a token");
    let bearer = bearer.split('\'').next().unwrap_or_default();
    let url = line.split_whitespace().last().expect("it ends with the URL").trim_matches('\'');
    // The body is not read: that of the changes has no end.
    let answer = ureq::get(url).header("authorization", format!("Bearer {bearer}")).call();
    answer.expect("it is answered").status().as_u16()
}

/// How many different tokens the nodes have, in each step that shows them.
fn tokens(lines: &[Value]) -> Vec<usize> {
    let steps = lines.iter().filter(|line| line["shows"].is_string() && line["nodes"].is_array());
    let tokens = |step: &Value| -> BTreeSet<String> {
        let nodes = step["nodes"].as_array().unwrap().iter();
        nodes.map(|node| node["committed_version"].as_str().unwrap().to_owned()).collect()
    };
    steps.map(|step| tokens(step).len()).collect()
}

fn answers(lines: &[Value]) -> Vec<u64> {
    lines.iter().filter_map(|line| line["status"].as_u64()).collect()
}

#[test]
fn the_tour_runs_and_the_curl_commands_it_prints_work() {
    let (mut without_git, empty) = (std::process::Command::new(binary()), tempfile::tempdir().unwrap());
    without_git.env("PATH", empty.path());
    let dev = Dev::start_as(without_git, &["--full-tour"]);
    let printed = &dev.printed;
    assert!(printed.contains("skipped, because git is not installed"), "{printed}");
    let answers: Vec<_> =
        printed.lines().filter_map(|line| line.strip_prefix("   ")?.split_once("  ")?.0.parse::<u16>().ok()).collect();
    assert_eq!(answers, [201, 200, 409, 200, 201, 200], "{printed}");
    assert!(printed.contains("848 transitions") && printed.contains("unknown-pending-ref"), "{printed}");
    assert!(printed.contains("an hour ago: superseded") && printed.contains("the status is in_review"), "{printed}");
    for step in 1..=8 {
        assert!(printed.contains(&format!("\n{step}. ")), "no step {step}: {printed}");
    }
    for side in
        ["eu us     approved ", "ap        changes_requested ", "lost: approved by dev\n", "eu us ap  approved "]
    {
        assert!(printed.contains(side), "no {side}: {printed}");
    }
    let token = printed
        .lines()
        .find_map(|line| line.strip_prefix("The API token is ")?.strip_suffix(". Try:"))
        .expect("it tells the token");
    let curls: Vec<_> = printed.lines().filter(|line| line.trim().starts_with("curl ")).collect();
    assert_eq!(curls.len(), 2, "{printed}");
    for curl in curls {
        assert!(curl.contains(token), "{curl}");
        assert_eq!(follow(curl), 200, "{curl}");
    }
    dev.ends_with("INT");
}

#[test]
fn the_tour_does_not_warn_about_its_own_sample_conflict() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut logged = std::process::Command::new("sh");
    logged.args(["-c", r#"exec "$@" 2>"$0""#, text(log.path())]).arg(binary());
    Dev::start_as(logged, &[]).ends_with("INT");
    let log = std::fs::read_to_string(log.path()).unwrap();
    assert!(!log.contains("conflict"), "{log}");
}

#[test]
fn a_program_reads_the_show_line_by_line() {
    let dev = Dev::start(&["--output", "json"]);
    let lines = dev.lines();
    assert_eq!(lines[0]["url"], lines.last().unwrap()["url"]);
    let engines: Vec<&Value> = lines[0]["nodes"].as_array().unwrap().iter().map(|node| &node["engine"]).collect();
    assert_eq!(engines, ["fjall", "fjall", "sled"]);
    assert_eq!(lines[1]["imported"], json!({"accepted": 848, "repeated": 0}));
    assert_eq!(answers(&lines), [201, 200, 409, 200, 201, 200]);
    assert_eq!(tokens(&lines), [1, 2, 1, 1], "one state, then two while a node is cut off, then one");
    let lost = |title: &str| {
        let nodes = lines.iter().find(|line| line["shows"] == title).unwrap()["nodes"].as_array().unwrap();
        Vec::from_iter(nodes.iter().map(|node| node["lost"][0]["status"].as_str()))
    };
    assert_eq!(lost("one version after the partition"), [Some("approved"); 3]);
    assert_eq!(lost("no conflict after the next decision"), [None; 3]);
    let healed = lines.iter().rfind(|line| line["equal"].is_object()).expect("it tells that they are equal");
    assert_eq!(healed["equal"]["facts"], lines[1]["equal"]["facts"].as_u64().unwrap() + 4);
    let states = || dev.urls().into_iter().map(|url| dev.status(&url)["digest"].to_string()).collect::<BTreeSet<_>>();
    dev.until("the nodes are equal", || states().len() == 1);
    let validation = lines.iter().find(|line| line["shows"] == "validation").unwrap();
    let red = &validation["why"]["request"];
    assert!(red["state"] == "failed" && red["title"] == "Shorten the login code (#2)", "{red}");
    let last_green = ["eu", "us", "ap"].map(|region| json!({"region": region, "commit": red["base"]}));
    assert_eq!(validation["last_green"], json!(last_green));
    let log = dev.run(&dev.urls()[2], &["validation", "log", "--request", &red["number"].to_string()]);
    assert!(log.answers.contains("needs 6 digits"), "{log:?}");

    let whereabouts = lines.iter().filter(|line| line["shows"] == "where" && line["answer"].is_object());
    let seen = |line: &Value| {
        json!([line["answer"]["cut_off"], line["answer"]["waiting_for"]["kind"], line["answer"]["waiting_for"]["name"]])
    };
    let expected = [json!([true, "merge", null]), json!([false, "environment", "us-production"])];
    assert_eq!(whereabouts.map(seen).collect::<Vec<_>>(), expected);
    dev.ends_with("TERM");
}

#[test]
fn a_terminal_cuts_one_region_off_at_a_time_and_heals_it() {
    let dev = Dev::start(&["--output", "json"]);
    let urls = dev.urls();
    let are_cut = || urls.iter().map(|url| dev.status(url)["cut"] == true).collect::<Vec<_>>();
    assert_eq!(run(&urls[0], &["dev", "cut", "ap"]).json(), json!({"region": "ap", "url": urls[2], "cut": true}));
    assert_eq!(are_cut(), [false, false, true]);
    assert_eq!(dev.run(&urls[0], &["set", "spec", "here"]).code, 0);
    assert_eq!(dev.run(&urls[2], &["get", "spec"]).code, 5);
    // The node that is cut off still knows the others.
    assert_eq!(run(&urls[2], &["dev", "cut", "EU"]).code, 0);
    assert_eq!(are_cut(), [true, false, false]);
    let unknown = run(&urls[0], &["dev", "cut", "mars"]);
    assert!(unknown.code == 5 && unknown.remarks.contains("one of ap, eu, us"), "{unknown:?}");
    assert_eq!(run(&urls[1], &["dev", "heal"]).code, 0);
    assert_eq!(are_cut(), [false; 3]);
    until("ap has the write", || dev.run(&urls[2], &["get", "spec"]).code == 0);
    dev.ends_with("INT");
}

#[test]
fn a_cut_during_the_tour_is_refused_and_the_demo_goes_on() {
    let mut demo = Background::start(command(NOWHERE, &["dev", "--listen", "127.0.0.1:0"]));
    let introduction: Value = serde_json::from_str(&demo.line().unwrap()).unwrap();
    let url = introduction["url"].as_str().unwrap();
    let refused = run(url, &["dev", "cut", "eu"]);
    assert!(refused.code == 3 && refused.remarks.contains("tour"), "{refused:?}");
    while !demo.line().expect("the tour goes on").contains("/projections/changes") {}
    assert_eq!(run(url, &["dev", "cut", "eu"]).code, 0);
    demo.signal("INT");
    assert_eq!(demo.wait().code(), Some(0));
}

#[test]
fn only_a_demo_can_be_cut() {
    let (node, _data) = super::node();
    for url in [&node.url, NOWHERE] {
        let refused = run(url, &["dev", "cut", "ap"]);
        assert!(refused.code == 2 && refused.remarks.contains("no demo"), "{refused:?}");
    }
    assert_eq!(node.send("POST", "/console/trial", &[], b"reconnect=ap").problem(), "no-such-route");
}

#[test]
fn the_tour_runs_on_a_single_node() {
    let dev = Dev::start(&["--output", "json", "--nodes", "1"]);
    let lines = dev.lines();
    assert_eq!((answers(&lines), tokens(&lines), dev.urls().len()), (vec![201, 200, 409, 200, 201, 200], vec![], 1));
    assert_eq!(dev.status(&dev.urls()[0])["members"], json!([]));
    dev.ends_with("INT");
}

#[test]
fn a_data_directory_is_reused_and_refuses_a_smaller_node_count() {
    let data = tempfile::tempdir().unwrap();
    Dev::kept(data.path(), "2").ends_with("INT");
    let again = Dev::kept(data.path(), "2");
    let lines = again.lines();
    assert_eq!(lines[1]["imported"], json!({"accepted": 0, "repeated": 848}));
    assert_eq!((answers(&lines), tokens(&lines)), (vec![201, 200, 409, 200, 201, 200], vec![1, 2, 1, 1]));
    again.ends_with("INT");
    let refused = run(NOWHERE, &["dev", "--listen", "127.0.0.1:0", "--nodes", "1", "--data-dir", text(data.path())]);
    assert_eq!(refused.code, 2, "{refused:?}");
    assert!(refused.remarks.contains("--nodes 2"), "{refused:?}");
}

#[test]
fn sigint_during_the_tour_exits_cleanly() {
    let mut command = std::process::Command::new(binary());
    command.args(["dev", "--listen", "127.0.0.1:0"]);
    let mut dev = Background::start(command);
    assert!(dev.line().expect("it introduces itself").contains("/console"));
    dev.signal("INT");
    assert_eq!(dev.wait().code(), Some(0));
}

#[test]
fn dev_refuses_to_listen_on_a_non_loopback_address() {
    for address in ["0.0.0.0:0", "[::]:0"] {
        let refused = run(NOWHERE, &["dev", "--listen", address]);
        assert_eq!(refused.code, 2, "{refused:?}");
        assert!(refused.remarks.contains("plimsoll serve"), "{refused:?}");
    }
}

#[test]
fn the_demo_raises_the_limit_of_open_files_that_macos_starts_with() {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", r#"ulimit -S -n 256 && exec "$0" "$@""#]).arg(binary());
    let dev = Dev::start_as(shell, &["--output", "json", "--nodes", "1"]);
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", dev.process.id())).unwrap();
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files")).unwrap();
    let soft_and_hard = Vec::from_iter(line.split_whitespace());
    assert_eq!(soft_and_hard[0], soft_and_hard[1]);
}

#[test]
fn a_ctrl_c_that_npm_repeats_is_no_second_signal() {
    let mut dev = Dev::start(&["--output", "json", "--nodes", "1"]);
    // The node waits for the rest of this request before it stops.
    let mut request = std::net::TcpStream::connect(dev.urls()[0].trim_start_matches("http://")).unwrap();
    let head = "POST /projections/transitions HTTP/1.1\r\nhost: node\r\nauthorization: Bearer dev-token\r\n\
                content-type: application/json\r\ncontent-length: 2\r\nexpect: 100-continue\r\n\r\n";
    request.write_all(head.as_bytes()).unwrap();
    request.read_exact(&mut [0; 12]).unwrap();
    let id = dev.process.id();
    machine::command("bash", &["-c", &format!("kill -INT {id}; read -t 0.01 <> <(:); kill -INT {id}")]).unwrap();
    request.write_all(b"{}").unwrap();
    assert_eq!(dev.process.wait().code(), Some(0));
}
