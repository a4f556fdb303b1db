//! How soon an ingested head is built, and what idle branches cost.

use std::fmt::Write as _;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use plimsoll_ledger_domain::validation::LINE_COMMITS_MAX;
use plimsoll_tests::cli::Background;
use plimsoll_tests::cluster::{until, until_every};
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::json;

use crate::median;
use crate::process::processor_with_children;
use crate::table::{Table, digits};

const HEADS: usize = 21;
const BRANCHES: usize = 1_000;

/// Two intervals of the poller.
const IDLE: Duration = Duration::from_secs(60);

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    plimsoll_tests::machine::command("git", &["--version"])?;
    latency(table);
    rewrite(table);
    table.cost("1,000 idle branches of 10 repositories: the node with its git", idle_percent(10), "% of a core");
    table.row("the same with 1,000 repositories", format!("{} % of a core", digits(idle_percent(BRANCHES))));
    Ok(())
}

fn latency(table: &mut Table) {
    let trunk = Trunk::start(3, "poll_s = 0");
    let _worker = Background::start(trunk.worker(r#": > "$TEST/$STOVEPIPE_HEAD_URI""#));
    let (mut answered, mut running) = (Vec::new(), Vec::new());
    for number in 0..HEADS {
        trunk.write("web/file", &number.to_string());
        let (commit, began) = (trunk.commit("A change"), Instant::now());
        trunk.ingest();
        answered.push(began.elapsed().as_secs_f64() * 1e3);
        until_every(Duration::from_millis(1), "the command runs", || trunk.path(&commit).exists());
        running.push(began.elapsed().as_secs_f64() * 1e3);
        trunk.wait_for(&commit, "green");
    }
    table.row("an ingest of a new head at one of three nodes, median", format!("{} ms", digits(median(answered))));
    table.cost("from that call until a worker's command runs in its checkout", median(running), "ms");
}

/// A force push that replaces the whole line removes all its rows in one event.
fn rewrite(table: &mut Table) {
    let trunk = Trunk::start(3, "runner = 'fake'\npoll_s = 0");
    let replace_history = |title: &str| {
        let mut import = "reset refs/heads/main\n".to_owned();
        for _ in 0..LINE_COMMITS_MAX {
            let committer = "committer test <test@example.com> 1776000000 +0000";
            let _ = writeln!(import, "commit refs/heads/main\n{committer}\ndata {}\n{title}", title.len());
        }
        trunk.git_with(&["fast-import", "--quiet", "--force"], &import);
        trunk.ingest();
    };
    replace_history("Before");
    let mut longest = Duration::ZERO;
    thread::scope(|scope| {
        let rewriting = scope.spawn(|| replace_history("After"));
        for number in (0_u64..).take_while(|_| !rewriting.is_finished()) {
            let began = Instant::now();
            send(trunk.node(), "PUT", &format!("/directives/{number}"), &json!({"goal": "Log in."}));
            longest = longest.max(began.elapsed());
        }
    });
    table.row("longest write of the ledger while 10,000 commits are rewritten", format!("{} ms", longest.as_millis()));
}

fn idle_percent(repositories: usize) -> f64 {
    let mut trunk = Trunk::empty();
    let head = trunk.commit("A change");
    let branches: Vec<String> = (0..BRANCHES / repositories).map(|branch| format!("b{branch}")).collect();
    branches.iter().for_each(|branch| drop(trunk.git(&["branch", branch, &head])));
    let mut config = String::new();
    for repository in (0..repositories).map(|number| format!("r{number}")) {
        trunk.git(&["clone", "--bare", "--template=", ".", &format!("../{repository}")]);
        for branch in &branches {
            let table = trunk.queue_table(branch, "runner = 'fake'");
            config +=
                &table.replace("'web/", &format!("'{repository}/")).replace("/web\"", &format!("/{repository}\""));
        }
    }
    trunk.serve(1, &config);
    until("all branches are green", || {
        sleep(Duration::from_secs(1));
        trunk.node().get("/validation/queues?limit=1000").text.matches(r#""colour":"green""#).count() == BRANCHES
    });
    let before = processor_with_children(trunk.node().process_id());
    sleep(IDLE);
    100.0 * (processor_with_children(trunk.node().process_id()) - before).div_duration_f64(IDLE)
}
