//! What open pages cost a node. Each page is one change feed of the same tenant.

mod failover;
mod readers;
pub(crate) mod teams;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use plimsoll_tests::cli;
use plimsoll_tests::cluster::{until, until_every};
use plimsoll_tests::machine::{free_address, memory_mib};
use plimsoll_tests::node::{Node, Start};
use plimsoll_tests::trace::transition;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use self::readers::Readers;
use crate::load::{Found, prepare};
use crate::median;
use crate::process::processor_of_threads;
use crate::table::{Table, digits};

const MANY: u64 = 10_000;
const SOME: u64 = 500;

/// What a node needs to give one tenant that many feeds.
const OPEN_FILES_MIN: u64 = 18_300;

/// Posts a second.
const RATES: [u32; 3] = [2, 20, 100];
const POSTING_SECONDS: u32 = 10;

/// The size of an event with a title.
const EVENT_BYTES: usize = 336;

const BACKLOG: u32 = 2_000;

const ROUNDS: usize = 5;

fn raise_limit_of_files() -> Result<(), String> {
    let maximum = getrlimit(Resource::Nofile).maximum;
    if maximum.is_some_and(|maximum| maximum < OPEN_FILES_MIN) {
        return Err(format!("it needs a limit of {OPEN_FILES_MIN} open files"));
    }
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).map_err(|error| error.to_string())
}

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    raise_limit_of_files()?;
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    many_feeds(table, &folder.path().join("many"))?;
    backlog(table, &folder.path().join("backlog"))?;
    backlog_of_other_prefixes(table, &folder.path().join("prefixes"))?;
    failover::measure(table, folder.path())?;
    posts_beside_feeds(table, &folder.path().join("posts"))?;
    Ok(())
}

fn post(url: &str, id: &str) -> bool {
    let mut body = transition(&format!("specs/{id}"), id, "open", &[]);
    body["title"] = "A title of the usual length".into();
    Node::post_to(url, &body).is_ok_and(|answer| answer.status == 201)
}

/// A measure of its own, because the comparison with the previous release may repeat it, and the rest takes six times as long.
pub(crate) fn deliveries(table: &mut Table) -> Result<(), String> {
    raise_limit_of_files()?;
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let node = Start::on(folder.path()).start()?;
    let mut redis = Redis::start()?;
    for rate in RATES {
        let feeds = Readers::of_feed(&node, "", SOME);
        let posting = |number| assert!(post(&node.url, &format!("{rate}-{number}")));
        let (cost, delay) = deliver(node.process_id(), &feeds, rate, posting);
        drop(feeds);
        let subscribers = Readers::of_redis(&redis.address, SOME);
        let (cost_of_redis, _) = deliver(redis.server.id(), &subscribers, rate, |_| redis.publish());
        let what = format!("{SOME} feeds, {rate} posts a second");
        table.cost(&format!("{what}: processor time for a delivery"), cost * 1e6, "µs");
        table.row(&format!("{what}: that time against Redis"), digits(cost / cost_of_redis));
        table.cost(&format!("{what}: the longest time to the last delivery"), delay.as_secs_f64() * 1e3, "ms");
    }
    Ok(())
}

/// Returns the server's processor seconds for each delivery, and the longest delay.
fn deliver(process: u32, readers: &Readers, rate: u32, mut send: impl FnMut(u32)) -> (f64, Duration) {
    let count = rate * POSTING_SECONDS;
    let before = processor_of_threads(process);
    let began = Instant::now();
    let wait_for_delivery = |number: u32| {
        let expected = u64::from(number + 1) * SOME;
        until_every(Duration::from_millis(2), "it is delivered", || readers.changes() >= expected);
        Instant::now()
    };
    let send_when_due = |number: u32| {
        sleep((Duration::from_secs(number.into()) / rate).saturating_sub(began.elapsed()));
        let sent_at = Instant::now();
        send(number);
        sent_at
    };
    let delay = thread::scope(|scope| {
        let watching = scope.spawn(|| Vec::from_iter((0..count).map(wait_for_delivery)));
        let sent = Vec::from_iter((0..count).map(send_when_due));
        let delivered = watching.join().expect("all changes arrive");
        delivered.into_iter().zip(sent).map(|(delivered, sent)| delivered - sent).max().unwrap_or_default()
    });
    let cost = processor_of_threads(process).saturating_sub(before);
    (cost.as_secs_f64() / readers.changes() as f64, delay)
}

/// All feeds get every change, and one client posts a hundred times a second throughout the restart.
fn many_feeds(table: &mut Table, data: &Path) -> Result<(), String> {
    let address = free_address();
    let node = Start::on(data).at(&address).start()?;
    assert!(post(&node.url, "first"));
    let memory_before = memory_mib(node.process_id(), "VmRSS");
    let readers = Readers::of_feed(&node, "", MANY);
    assert!(post(&node.url, "second"));
    until("all have the change", || readers.changes() == MANY);
    let kib = (memory_mib(node.process_id(), "VmRSS") - memory_before) * 1_024.0 / MANY as f64;
    table.at_most("10,000 feeds of one tenant: memory for each", 20.0, kib, "KiB");

    let stopped_at = Instant::now();
    assert!(node.stop().success());
    until("all feeds have ended", || readers.current() == 0);
    let node = Start::on(data).at(&address).start()?;
    let is_back = AtomicBool::new(false);
    let (back_after, posts) = thread::scope(|scope| {
        let posting = scope.spawn(|| post_until(&node.url, &is_back));
        let waiting = scope.spawn(|| until("all feeds are back", || readers.current() == MANY)).join();
        let back_after = stopped_at.elapsed();
        is_back.store(true, Ordering::Relaxed);
        waiting.expect("all feeds come back");
        (back_after, posting.join().expect("all posts are accepted"))
    });
    until("no feed has missed a change", || readers.changes() >= MANY * (1 + posts.len() as u64));
    table.at_most("from the node's stop until all feeds are current again", 30.0, back_after.as_secs_f64(), "s");
    let slowest = posts.iter().max().copied().unwrap_or_default();
    table.row(
        "posts meanwhile",
        format!("{} accepted, none refused, the slowest in {} ms", posts.len(), slowest.as_millis()),
    );
    Ok(())
}

fn backlog(table: &mut Table, data: &Path) -> Result<(), String> {
    let (node, readers, took) = resume_behind(data, |_| String::new())?;
    assert_eq!(readers.changes(), MANY * u64::from(BACKLOG), "each feed gets each change once");
    table.at_most("after a start, until all have the 2,000 changes that they missed", 30.0, took.as_secs_f64(), "s");
    table.at_most("connections closed for lack of memory", 0.0, node.metric("plimsoll_response_evictions_total"), "");
    Ok(())
}

fn backlog_of_other_prefixes(table: &mut Table, data: &Path) -> Result<(), String> {
    let (_node, _readers, took) = resume_behind(data, |number| format!("quiet/{number}/"))?;
    table.at_most("the same if each has a prefix of its own, which had no change", 30.0, took.as_secs_f64(), "s");
    Ok(())
}

/// The feeds resume more than a page of the log behind, as at a member that has caught up after an outage. Returns when all are current.
fn resume_behind(data: &Path, prefix_of: fn(u64) -> String) -> Result<(Node, Readers, Duration), String> {
    let address = free_address();
    let node = Start::on(data).at(&address).start()?;
    let readers = Readers::of_prefixes(&node, prefix_of, MANY);
    assert!(node.stop().success());
    until("all feeds have ended", || readers.current() == 0);
    let elsewhere = Start::on(data).start()?;
    prepare(&elsewhere, BACKLOG, 1);
    assert!(elsewhere.stop().success());
    let node = Start::on(data).at(&address).start()?;
    let began = Instant::now();
    until("all are current", || readers.current() == MANY);
    Ok((node, readers, began.elapsed()))
}

/// Returns the time of each post.
fn post_until(url: &str, is_done: &AtomicBool) -> Vec<Duration> {
    let mut times = Vec::new();
    while !is_done.load(Ordering::Relaxed) {
        let began = Instant::now();
        assert!(post(url, &format!("meanwhile-{}", times.len())));
        times.push(began.elapsed());
        sleep(Duration::from_millis(10).saturating_sub(began.elapsed()));
    }
    times
}

fn posts_beside_feeds(table: &mut Table, data: &Path) -> Result<(), String> {
    let node = Start::on(data).start()?;
    prepare(&node, 1_000, 1);
    // One heartbeat interval.
    let bench = Vec::from_iter("cluster bench post --max --seconds 4 --warmup 0.2 --artifacts 1000".split(' '));
    let rate = || Found::in_report(&cli::run(&node.url, &bench).json(), "post").per_second;
    let rate_beside = |prefix, count| {
        let readers = Readers::of_feed(&node, prefix, count);
        let rate = rate();
        drop(readers);
        until("the feeds are closed", || node.get("/metrics").text.contains("\nplimsoll_change_feeds 0\n"));
        rate
    };
    let rounds =
        Vec::from_iter((0..ROUNDS).map(|_| [rate(), rate(), rate_beside("idle/", MANY), rate_beside("", SOME)]));
    let ratio = |column: usize| digits(median(rounds.iter().map(|round| round[column] / round[1]).collect()));
    table.row("posts a second without feeds", digits(median(rounds.iter().map(|round| round[1]).collect())));
    table.row("control: the same again, against that", ratio(0));
    table.row("beside 10,000 idle feeds, against that", ratio(2));
    table.row("beside 500 feeds that get every change, against that", ratio(3));
    Ok(())
}

struct Redis {
    server: Child,
    address: String,
    publisher: BufReader<TcpStream>,
}

impl Redis {
    fn start() -> Result<Self, String> {
        let port = crate::ledger::free_ports(1)[0].to_string();
        let server = Command::new("redis-server")
            .args(["--bind", "127.0.0.1", "--port", &port, "--save", ""])
            .stdout(Stdio::null())
            .spawn()
            .map_err(|error| format!("redis-server cannot be started: {error}"))?;
        let address = format!("127.0.0.1:{port}");
        until("Redis listens", || TcpStream::connect(&address).is_ok());
        let publisher = BufReader::new(TcpStream::connect(&address).map_err(|error| error.to_string())?);
        Ok(Self { server, address, publisher })
    }

    fn publish(&mut self) {
        let command = format!("PUBLISH pages {}\r\n", "x".repeat(EVENT_BYTES));
        self.publisher.get_mut().write_all(command.as_bytes()).expect("Redis takes a command");
        self.publisher.read_line(&mut String::new()).expect("Redis answers");
    }
}

impl Drop for Redis {
    fn drop(&mut self) {
        // It may have ended already.
        drop(self.server.kill());
        drop(self.server.wait());
    }
}
