//! A git repository, and nodes on loopback that validate its branch `main`.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU8, Ordering};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::{self, finish, text};
use crate::clock::Clock;
use crate::cluster::until;
use crate::node::{Answer, Node, Start};

/// The path of the queue in the API.
pub const QUEUE: &str = "/validation/queues/web%2Fmain";

/// The repository and its nodes. All methods panic if something fails.
#[derive(Debug)]
pub struct Trunk {
    nodes: Vec<Option<Node>>,
    hosts: Vec<String>,
    clock: OnceLock<Clock>,
    folder: TempDir,
}

/// An address of loopback that no other test has, so that a node can come back on its ports.
#[must_use]
pub fn own_host() -> String {
    static NEXT: AtomicU8 = AtomicU8::new(1);
    let [_, _, high, low] = std::process::id().to_be_bytes();
    format!("127.{}.{low}.{}", high | 128, NEXT.fetch_add(1, Ordering::Relaxed))
}

impl Trunk {
    /// An empty repository without nodes.
    #[must_use]
    pub fn empty() -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let trunk = Self { nodes: Vec::new(), hosts: Vec::new(), clock: OnceLock::new(), folder };
        fs::create_dir(trunk.path("web")).expect("a new folder");
        trunk.git(&["init", "--initial-branch", "main"]);
        trunk
    }

    /// An empty repository, and nodes that have the queue `web/main` with these further settings.
    #[must_use]
    pub fn start(nodes: usize, settings: &str) -> Self {
        let mut trunk = Self::empty();
        trunk.serve(nodes, &trunk.queue_table("main", settings));
        trunk
    }

    /// The configuration of the queue `web/<branch>`.
    #[must_use]
    pub fn queue_table(&self, branch: &str, settings: &str) -> String {
        let git = self.path("web");
        format!(
            "[[validation.queues]]\nname = 'web/{branch}'\ntenant = 'acme'\ngit = {git:?}\nbranch = '{branch}'\n{settings}\n"
        )
    }

    /// Starts nodes with a configuration, and waits for their ledger.
    pub fn serve(&mut self, nodes: usize, config: &str) {
        self.write("plimsoll.toml", config);
        (self.hosts, self.nodes) = (0..nodes).map(|_| (own_host(), None)).unzip();
        (0..nodes).for_each(|number| self.start_node(number));
        let members = |node: &Node| node.get("/cluster").json()["members"].as_array().map_or(0, Vec::len);
        until("the nodes have met", || self.running().all(|node| members(node) == nodes - 1));
        until("the ledger is formed", || {
            matches!(self.node().send("POST", "/cluster/ledger", &[], &[]).status, 201 | 409)
        });
        self.leader();
    }

    /// Starts a node on its data directory.
    pub fn start_node(&mut self, number: usize) {
        let peers: Vec<String> = self.hosts.iter().map(|host| format!("{host}:17172")).collect();
        let mut start = Start::on(&self.path(&format!("node-{number}")))
            .at(&format!("{}:17171", self.hosts[number]))
            .arguments(&["--config", text(&self.path("plimsoll.toml"))]);
        if peers.len() > 1 {
            start = start.arguments(&["--peer-listen", &peers[number], "--seed", &peers.join(",")]);
        }
        if let Some(clock) = self.clock.get() {
            start = clock.given_to(start);
        }
        self.nodes[number] = Some(start.start().expect("the node starts"));
    }

    /// The wall clock of the nodes that are started after the first call.
    pub fn clock(&self) -> &Clock {
        self.clock.get_or_init(|| Clock::new(&self.path("clock")))
    }

    pub fn kill_node(&mut self, number: usize) {
        self.nodes[number].take().expect("the node runs").kill();
    }

    /// Waits until the ledger is ready at all nodes that run. Returns the number of its leader.
    pub fn leader(&self) -> usize {
        let has = |node: &Node, sample: &str| node.get("/metrics").text.lines().any(|line| line == sample);
        let mut leader = None;
        until("the ledger has a leader", || {
            leader = self
                .nodes
                .iter()
                .position(|node| node.as_ref().is_some_and(|node| has(node, "plimsoll_ledger_leader 1")));
            leader.is_some() && self.running().all(|node| has(node, "plimsoll_ledger_state{state=\"ready\"} 1"))
        });
        leader.expect("it was waited for")
    }

    /// The nodes that run.
    pub fn running(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().flatten()
    }

    /// The first of them.
    #[must_use]
    pub fn node(&self) -> &Node {
        self.running().next().expect("a node runs")
    }

    /// A path in the test's folder. The repository is `web`.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Writes an executable file into the test's folder.
    pub fn write(&self, name: &str, content: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("it is in the folder")).expect("a folder");
        fs::write(&path, content)
            .and_then(|()| fs::set_permissions(&path, fs::Permissions::from_mode(0o700)))
            .expect("a file");
    }

    /// Runs git in the repository, and returns its output.
    pub fn git(&self, arguments: &[&str]) -> String {
        self.git_with(arguments, "")
    }

    /// The same, with input.
    pub fn git_with(&self, arguments: &[&str], input: &str) -> String {
        let mut git = Command::new("git");
        git.current_dir(self.path("web")).env("GIT_CONFIG_GLOBAL", "/dev/null");
        git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(arguments);
        let run = finish(git, input);
        assert_eq!(run.code, 0, "git {arguments:?}: {}", run.remarks);
        run.answers.trim().to_owned()
    }

    /// Commits all files, and returns the id of the commit.
    pub fn commit(&self, title: &str) -> String {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--allow-empty", "--message", title]);
        self.git(&["rev-parse", "HEAD"])
    }

    /// Reads the latest state of a path below the queue.
    #[must_use]
    pub fn get(&self, path: &str) -> Answer {
        send(self.node(), "GET", &format!("{QUEUE}{path}"), &Value::Null)
    }

    /// Posts to a path below the queue.
    pub fn post(&self, path: &str, body: &Value) -> Answer {
        send(self.node(), "POST", &format!("{QUEUE}{path}"), body)
    }

    /// Ingests the head, and returns the number of its request.
    pub fn ingest(&self) -> u64 {
        let answer = self.post("/ingest", &json!({}));
        answer.json()["number"].as_u64().unwrap_or_else(|| panic!("{}", answer.text))
    }

    /// Waits until `why` gives this reason for a commit, and returns that answer.
    #[track_caller]
    pub fn wait_for(&self, commit: &str, reason: &str) -> Value {
        let mut why = Value::Null;
        until(&format!("{commit} is {reason}"), || {
            why = self.get(&format!("/why?commit={commit}")).json();
            why["reason"] == reason
        });
        why
    }

    /// A worker that knows all nodes, and runs a shell script with the test's folder in `$TEST`.
    #[must_use]
    pub fn worker(&self, script: &str) -> Command {
        let urls: Vec<String> = self.hosts.iter().map(|host| format!("http://{host}:17171")).collect();
        self.worker_at(&urls, script)
    }

    /// The same for nodes that were started elsewhere.
    #[must_use]
    pub fn worker_at(&self, urls: &[String], script: &str) -> Command {
        let mut worker = cli::command(&urls.join(","), &["validation", "worker", "web/main", "--dir"]);
        worker.arg(self.path("worker")).args(["--", "sh", "-c", script]).env("TEST", self.folder.path());
        worker
    }
}

/// Sends JSON, or no body for `null`, and repeats that while the answer is 503. Reads are linearizable.
pub fn send(node: &Node, method: &str, path: &str, body: &Value) -> Answer {
    let headers = [("content-type", "application/json"), ("plimsoll-consistency", "latest")];
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let mut answer = None;
    until(&format!("{method} {path} is available"), || {
        answer.insert(node.send(method, path, &headers, body.as_bytes())).status != 503
    });
    answer.expect("it was waited for")
}
