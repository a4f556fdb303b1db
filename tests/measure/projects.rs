//! Verdicts for 10,000 projects, on a line of 10,000 commits that are all red.

use std::time::Instant;

use plimsoll_ledger_domain::validation::LINE_COMMITS_MAX;
use plimsoll_tests::trunk::{QUEUE, Trunk};
use serde_json::{Value, json};

use crate::median;
use crate::table::{Table, digits};

const PROJECTS: usize = 10_000;

/// The first projects, whose degrees change with each build.
const CHANGING: usize = 10;

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    plimsoll_tests::machine::command("git", &["--version"])?;
    let trunk = Trunk::start(1, "runner = 'external'\npoll_s = 0");
    let commit = "commit refs/heads/main\ncommitter test <test@example.com> 1776000000 +0000\ndata 8\nA change\n";
    trunk.git_with(&["fast-import", "--quiet"], &commit.repeat(LINE_COMMITS_MAX));
    let line = trunk.git(&["rev-list", "--reverse", "main"]);
    let line: Vec<&str> = line.lines().collect();
    let last = line.len() - 1;
    let report = |position: usize, listed| {
        let body = red_report(&line, position, listed);
        milliseconds(|| assert_eq!(trunk.post("/requests", &body).json()["request"]["results"]["listed"], listed))
    };
    for position in 0..last {
        report(position, if position == 0 { PROJECTS } else { CHANGING });
    }

    let nearest = |project: usize, from: usize, expected: Option<&str>| {
        let path = format!("{QUEUE}/green?contains={}&project={}", line[from], name(project));
        milliseconds(|| assert_eq!(trunk.node().get(&path).json()["green"]["commit"].as_str(), expected))
    };
    table.row("the first answer for a project, which reads the line, ms", digits(nearest(0, 0, None)));
    let events = trunk.node().get("/cluster").json()["ledger"]["applied"].take();
    table.row("a report that lists 10,000 projects, ms", digits(report(last, PROJECTS)));
    let added = trunk.node().send("GET", &format!("/events?since={events}"), &[("accept", "application/json")], &[]);
    table.at_most("its events as JSON, with 10 changes", 10.0, added.text.len() as f64 / 1e3, "kB");
    table.cost("the first answer after it", nearest(0, 0, Some(line[last])), "ms");
    let repeated =
        |project, from, green: usize| median((0..101).map(|_| nearest(project, from, Some(line[green]))).collect());
    table.cost("`green` of a project that was red for the whole line, median", repeated(0, 0, last), "ms");
    table.cost("the same for one that was unaffected for the whole line", repeated(5_000, last - 1, last - 1), "ms");
    Ok(())
}

/// The projects that change are green only at the head.
fn red_report(line: &[&str], position: usize, listed: usize) -> Value {
    let changed = (line.len() - 1 - position) as f64 / line.len() as f64;
    let project = |number| json!({"name": name(number), "degree": if number < CHANGING { changed } else { 0.0 }});
    let projects: Value = (0..listed).map(project).collect();
    let file = json!({"projects": projects, "others": "unaffected", "base": line[..position].last()});
    json!({"commit": line[position], "colour": "red", "results": {"text": file.to_string()}})
}

fn name(project: usize) -> String {
    format!("services/payments/project-{project}")
}

fn milliseconds(work: impl FnOnce()) -> f64 {
    let begun = Instant::now();
    work();
    begun.elapsed().as_secs_f64() * 1e3
}
