//! How soon a node has read a repository, and what an answer from its history costs, beside `git tag --contains`.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::node::{Answer, Node, binary};
use plimsoll_tests::trunk::{Trunk, send};
use serde_json::{Value, json};

use crate::median;
use crate::process::{processor, processor_with_children, resident_max_mib};
use crate::table::{Table, digits};

const SMALL_COMMITS: usize = 25_000;
const LARGE_COMMITS: usize = 1_000_000;
const RELEASE_BRANCHES: usize = 12;

/// On each release branch. Each pick has a tag.
const PICKS: usize = 8;

/// In pull requests. The others are squashed.
const MERGE_EVERY: usize = 10;
const REVERT_EVERY: usize = 60;
const TAG_EVERY: usize = 180;

/// In each round of `REVERT_EVERY`, this pull request is reverted by the next one.
const REVERTED: usize = 53;

const QUESTIONS: usize = 5_000;

/// In pull requests. It is less than the range in which reverts are examined for one change.
const FIRST_QUESTION_EVERY: usize = 2_000;

/// For each kind of change. In the large repository, git takes seconds for one.
const SAMPLES: usize = 3;

const READING_MAX: Duration = Duration::from_secs(600);
const POSTING: Duration = Duration::from_secs(5);

struct History {
    /// The first-parent line of `main`, oldest first: one commit for each pull request.
    line: Vec<String>,
    /// The number of each pull request that was picked, and its copy.
    picks: Vec<(usize, String)>,
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    plimsoll_tests::machine::command("git", &["--version"])?;
    // The program is built before any clock starts.
    binary();
    measure_small(table);
    measure_large(table);
    Ok(())
}

fn measure_small(table: &mut Table) {
    let mut trunk = Trunk::empty();
    let history = make(&trunk, SMALL_COMMITS);
    let (ready_s, reading_s) = read(table, &mut trunk);
    table.row("from the start until it is ready", format!("{} s", digits(ready_s)));
    table.cost("the node's processor time until then", reading_s, "s");
    let (answer_ms, p99_ms) = ask_all(table, trunk.node(), history.line.len());
    table.row("p99 of an answer", format!("{} ms", digits(p99_ms)));
    table.cost("processor time of an answer", answer_ms, "ms");
    table.row("the most memory of the node", format!("{} MiB", digits(resident_max_mib(trunk.node().process_id()))));
    compare_releases(table, trunk.node(), &history);
    let git_ms = compare(table, &trunk, &history);
    table.cost("processor time of an answer, against that", answer_ms / git_ms, "");
}

fn measure_large(table: &mut Table) {
    let mut trunk = Trunk::empty();
    let history = make(&trunk, LARGE_COMMITS);
    let (ready_s, reading_s) = read(table, &mut trunk);
    table.cost("from the start until it is ready", ready_s, "s");
    table.row("the node's processor time until then", format!("{} s", digits(reading_s)));
    let (answer_ms, p99_ms) = ask_all(table, trunk.node(), history.line.len());
    table.cost("p99 of an answer", p99_ms, "ms");
    table.row("processor time of an answer", format!("{} ms", digits(answer_ms)));
    table.cost("the most memory of the node", resident_max_mib(trunk.node().process_id()), "MiB");
    compare(table, &trunk, &history);
    compare_releases(table, trunk.node(), &history);
    // Posts take memory and processor time too, so they get a new node.
    trunk.kill_node(0);
    fs::remove_dir_all(trunk.path("node-0")).expect("the node had a directory");
    serve(&mut trunk);
    compare_posts(table, trunk.node());
}

fn serve(trunk: &mut Trunk) {
    let folder = trunk.path("web");
    let keys = "tenant = 'acme'\nname = 'acme/web'\nbranches = ['main', 'release-*']\npoll_s = 86400";
    trunk.serve(1, &format!("[[repositories]]\ngit = {folder:?}\n{keys}\n"));
}

fn listed(node: &Node) -> Value {
    send(node, "GET", "/repositories", &Value::Null).json()["items"][0].take()
}

fn is_ready(node: &Node, begun: Instant) -> bool {
    let repository = listed(node);
    assert!(repository["state"] != "failing" && begun.elapsed() < READING_MAX, "{repository}");
    repository["state"] == "ready"
}

/// Starts the node. Returns the seconds until the repository is ready, and the node's own of the processor.
fn read(table: &mut Table, trunk: &mut Trunk) -> (f64, f64) {
    let begun = Instant::now();
    serve(trunk);
    let node = trunk.node();
    while !is_ready(node, begun) {
        thread::sleep(Duration::from_millis(20));
    }
    let ready_s = begun.elapsed().as_secs_f64();
    let own_s = processor(node.process_id()).as_secs_f64();
    let git_s = processor_with_children(node.process_id()).as_secs_f64() - own_s;
    let repository = listed(node);
    let size = format!("{} commits, {} tags", repository["commits"], repository["tags"]);
    table.row(&format!("**a repository with {RELEASE_BRANCHES} release branches**"), size);
    table.row("git's processor time for the first reading", format!("{} s", digits(git_s)));
    (ready_s, own_s)
}

/// Returns the answer and its milliseconds.
fn ask(node: &Node, number: usize) -> (Value, f64) {
    let begun = Instant::now();
    let answer = node.get(&format!("/where?of=acme/web%23{number}"));
    let taken = begun.elapsed().as_secs_f64() * 1e3;
    assert_eq!(answer.status, 200, "#{number}: {}", answer.text);
    (answer.json(), taken)
}

/// Returns the processor time of an answer and the p99, in milliseconds.
fn ask_all(table: &mut Table, node: &Node, pull_requests: usize) -> (f64, f64) {
    // The first question about an old change waits for the diffs of the reverts after it.
    let first = (1..=pull_requests).rev().step_by(FIRST_QUESTION_EVERY).map(|number| ask(node, number).1);
    table.row("a first answer, which reads diffs, median", format!("{} ms", digits(median(first.collect()))));
    let before = processor(node.process_id());
    // The factor is prime, so no change is asked for twice.
    let mut taken: Vec<f64> = (0..QUESTIONS).map(|turn| ask(node, turn * 7_919 % pull_requests + 1).1).collect();
    let used = processor(node.process_id()).saturating_sub(before);
    taken.sort_by(f64::total_cmp);
    table.row("p50 of an answer", format!("{} ms", digits(taken[QUESTIONS / 2])));
    (used.as_secs_f64() * 1e3 / QUESTIONS as f64, taken[QUESTIONS * 99 / 100])
}

/// Checks the steps `released` of squashed, merged, reverted and picked changes. Returns git's median milliseconds.
fn compare(table: &mut Table, trunk: &Trunk, history: &History) -> f64 {
    let mut taken = Vec::new();
    let mut containing = |commit: &str| -> Vec<String> {
        let begun = Instant::now();
        let tags = git(trunk, &["tag", "--sort=version:refname", "--contains", commit], Stdio::null());
        taken.push(begun.elapsed().as_secs_f64() * 1e3);
        tags
    };
    let mut numbers = Vec::new();
    for sample in 0..SAMPLES {
        let round = history.line.len() / REVERT_EVERY * sample / SAMPLES * REVERT_EVERY;
        let picked = history.picks[history.picks.len() * sample / SAMPLES + sample].0;
        numbers.extend([round + 2, round + MERGE_EVERY, round + REVERTED, picked]);
    }
    let mut wrong = Vec::new();
    for &number in &numbers {
        let mut tags = containing(&history.line[number - 1]);
        if number % REVERT_EVERY == REVERTED {
            let undone = containing(&history.line[number]);
            tags.retain(|tag| !undone.contains(tag));
        }
        tags.truncate(1);
        if let Some((_, copy)) = history.picks.iter().find(|pick| pick.0 == number) {
            tags.extend(containing(copy).into_iter().take(1));
        }
        let found = releases(&ask(trunk.node(), number).0);
        if found != tags {
            wrong.push(format!("#{number} is in {tags:?}, and the node says {found:?}"));
        }
    }
    for difference in &wrong {
        table.row("a difference from git", difference);
    }
    let what = format!("answers whose releases differ from git's, of {}", numbers.len());
    table.at_most(&what, 0.0, wrong.len() as f64, "");
    let git_ms = median(taken);
    table.row("`git tag --contains`, median", format!("{} ms", digits(git_ms)));
    git_ms
}

/// Asks for all changes between the newest release and that of six minor versions before.
fn compare_releases(table: &mut Table, node: &Node, history: &History) {
    let newest = history.line.len() / TAG_EVERY;
    let path = format!("/compare?from=v1.{}.0&to=v1.{newest}.0&limit=1000", newest - 6);
    let what =
        format!("`compare` of two releases that are {} changes apart, median", node.get(&path).json()["arrives"]);
    let taken = (0..21).map(|_| timed(|| node.get(&path)).as_secs_f64() * 1e3).collect();
    table.cost(&what, median(taken), "ms");
}

fn releases(answer: &Value) -> Vec<String> {
    let steps = answer["steps"].as_array().expect("an answer has steps");
    let released = steps.iter().filter(|step| step["kind"] == "released" && step["state"] == "released");
    released.map(|step| step["name"].as_str().expect("a tag").to_owned()).collect()
}

fn compare_posts(table: &mut Table, node: &Node) {
    let begun = Instant::now();
    let during = post_until(node, "during", || is_ready(node, begun));
    let ready = Instant::now();
    let afterwards = post_until(node, "afterwards", || ready.elapsed() >= POSTING);
    for ((what, during), afterwards) in ["posts", "cursors"].into_iter().zip(during).zip(afterwards) {
        let found = format!("{} and {} a second: {}", digits(during), digits(afterwards), digits(during / afterwards));
        table.row(&format!("{what} of one client during the first reading, and afterwards"), found);
    }
}

/// Posts, and reads the cursor of each post. Returns the rates of both, each in its own share of the time.
fn post_until(node: &Node, name: &str, is_over: impl Fn() -> bool) -> [f64; 2] {
    let (mut posts, mut posting, mut reading) = (0_u32, Duration::ZERO, Duration::ZERO);
    while !is_over() {
        for _ in 0..100 {
            let id = format!("{name}-{posts}");
            let transition =
                json!({"artifact_id": id, "transition_id": id, "status": "in_review", "produced_refs": []});
            posting += timed(|| node.post(&transition));
            reading += timed(|| node.get(&format!("/projections/{id}/cursor")));
            posts += 1;
        }
    }
    [posting, reading].map(|taken| f64::from(posts) / taken.as_secs_f64())
}

fn timed(request: impl FnOnce() -> Answer) -> Duration {
    let begun = Instant::now();
    let answer = request();
    assert!(answer.status < 300, "{}", answer.text);
    begun.elapsed()
}

/// Makes about that many commits.
fn make(trunk: &Trunk, commits: usize) -> History {
    // A merge brings in a commit of its own.
    import(trunk, &main_stream(commits * MERGE_EVERY / (MERGE_EVERY + 1)));
    let line = git(trunk, &["rev-list", "--first-parent", "--reverse", "main"], Stdio::null());
    let minors = line.len() / TAG_EVERY;
    let mut stream = String::new();
    for minor in 1..=minors {
        writeln!(stream, "reset refs/tags/v1.{minor}.0\nfrom {}", line[minor * TAG_EVERY - 1]).expect("a string grows");
    }
    let mut numbers = Vec::new();
    let mut tags = Vec::new();
    for branch in 1..=RELEASE_BRANCHES {
        let minor = minors * branch / (RELEASE_BRANCHES + 1);
        let (name, fork) = (format!("release-1.{minor}"), minor * TAG_EVERY);
        writeln!(stream, "reset refs/heads/{name}\nfrom {}", line[fork - 1]).expect("a string grows");
        for patch in 1..=PICKS {
            let number = fork + patch * MERGE_EVERY + 1;
            let message = format!("{}\n\n(cherry picked from commit {})", title(number), line[number - 1]);
            add_commit(&mut stream, &name, number, &message);
            writeln!(stream, "reset refs/tags/v1.{minor}.{patch}\nfrom :{number}").expect("a string grows");
            numbers.push(number);
            tags.push(format!("v1.{minor}.{patch}"));
        }
    }
    import(trunk, &stream);
    let mut arguments = vec!["rev-parse"];
    arguments.extend(tags.iter().map(String::as_str));
    let copies = git(trunk, &arguments, Stdio::null());
    History { line, picks: numbers.into_iter().zip(copies).collect() }
}

fn main_stream(pull_requests: usize) -> String {
    let mut stream = String::new();
    for number in 1..=pull_requests {
        let place = number % REVERT_EVERY;
        if number.is_multiple_of(MERGE_EVERY) {
            writeln!(stream, "reset refs/heads/topic\nfrom :{}", number - 1).expect("a string grows");
            // The merge takes over the mark, after it has read it.
            add_commit(&mut stream, "topic", number, &format!("Work on part {number}"));
            add_commit(&mut stream, "main", number, &format!("Merge pull request #{number} from acme/topic"));
            writeln!(stream, "merge :{number}").expect("a string grows");
        } else if place == REVERTED + 1 {
            add_commit(&mut stream, "main", number, &format!("Revert \"{}\" (#{number})", title(number - 1)));
        } else {
            let message = format!("{}\n\nIt was slow for large accounts, and now it keeps an index.", title(number));
            add_commit(&mut stream, "main", number, &message);
        }
    }
    stream
}

fn title(number: usize) -> String {
    format!("Change part {number} of the service (#{number})")
}

/// The number is its mark, and gives its date.
fn add_commit(stream: &mut String, branch: &str, number: usize, message: &str) {
    let committer = format!("committer test <test@example.com> {} +0000", 1_600_000_000 + 60 * number);
    writeln!(stream, "commit refs/heads/{branch}\nmark :{number}\n{committer}\ndata {}\n{message}", message.len())
        .expect("a string grows");
}

fn import(trunk: &Trunk, stream: &str) {
    let path = trunk.path("import");
    fs::write(&path, stream).expect("a file");
    git(trunk, &["fast-import", "--quiet"], Stdio::from(File::open(&path).expect("it was written")));
}

/// Returns the lines of its output, however long it takes.
fn git(trunk: &Trunk, arguments: &[&str], input: Stdio) -> Vec<String> {
    let mut command = Command::new("git");
    command.current_dir(trunk.path("web")).env("GIT_CONFIG_GLOBAL", "/dev/null").args(arguments).stdin(input);
    let output = command.output().expect("git starts");
    assert!(output.status.success(), "git {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect()
}
