//! Clients that post to all nodes in turn, and wait for two regions. They do not retry, so that each failure is counted.

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use plimsoll_tests::node::Client;
use plimsoll_tests::trace::transition;

const WRITERS: usize = 4;

/// All nodes share the cores, and each stores each post.
const PAUSE: Duration = Duration::from_millis(500);
const PATIENCE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Posts {
    /// The artifacts of the posts that two regions have stored.
    pub(super) acknowledged: Vec<String>,
    /// Posts to a node that was not running, or that stopped before it answered.
    unanswered: usize,
    /// Posts with any other answer, as from a node that is not ready.
    unconfirmed: usize,
    time: Duration,
}

impl fmt::Display for Posts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { acknowledged, unanswered, unconfirmed, time } = self;
        let (acknowledged, seconds) = (acknowledged.len(), time.as_secs());
        write!(formatter, "{seconds} s; posts: {acknowledged} acknowledged, {unconfirmed} not, {unanswered} unanswered")
    }
}

/// Posts for as long as `work` runs.
pub(super) fn posting<Outcome>(urls: &[String], name: &str, work: impl FnOnce() -> Outcome) -> (Outcome, Posts) {
    let began = Instant::now();
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let is_over = &is_over;
        let spawn = |writer: usize| scope.spawn(move || write(urls, name, writer, is_over));
        let writers = Vec::from_iter((0..WRITERS).map(spawn));
        let stop = StopOnDrop(is_over);
        let outcome = work();
        drop(stop);
        let mut all = Posts { time: began.elapsed(), ..Posts::default() };
        for posts in writers.into_iter().map(|writer| writer.join().expect("a writer does not panic")) {
            all.acknowledged.extend(posts.acknowledged);
            all.unanswered += posts.unanswered;
            all.unconfirmed += posts.unconfirmed;
        }
        (outcome, all)
    })
}

/// Stops the writers even if the work panics.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

fn write(urls: &[String], name: &str, writer: usize, is_over: &AtomicBool) -> Posts {
    let clients = Vec::from_iter(urls.iter().skip(writer).step_by(WRITERS).map(|url| Client::new(url, PATIENCE)));
    let headers = [("content-type", "application/json"), ("plimsoll-ack", "regions=2")];
    let mut posts = Posts::default();
    for (number, client) in clients.iter().cycle().enumerate().take_while(|_| !is_over.load(Ordering::Relaxed)) {
        let artifact = format!("{name}-{writer}-{number}");
        let body = transition(&artifact, &artifact, "draft", &[]).to_string();
        match client.send("POST", "/projections/transitions", &headers, body.as_bytes()) {
            Ok(answer) if answer.status == 201 => posts.acknowledged.push(artifact),
            Ok(_) => posts.unconfirmed += 1,
            Err(_) => posts.unanswered += 1,
        }
        sleep(PAUSE);
    }
    posts
}
