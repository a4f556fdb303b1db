//! A node with its git repository, its files and its clients, at which steps run.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use plimsoll_client::draw_lease_secret;
use plimsoll_tests::cli::text;
use plimsoll_tests::cluster::until_every;
use plimsoll_tests::machine::free_address;
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use plimsoll_tests::trunk::Trunk;
use serde_json::Value;

use super::data::{FILE_BYTES, FILES};
use super::http::Http;
use super::job::{Step, first_word};
use super::npm_client::NpmClient;
use super::rust_client::RustClient;
use crate::packages::fill;

pub(super) struct Site {
    /// How many times the small data set it has.
    scale: u32,
    address: String,
    node: Option<Node>,
    http: Http,
    rust: RustClient,
    npm: NpmClient,
    variables: BTreeMap<String, String>,
    round: u32,
    /// It owns the folder, so it is dropped after the node.
    pub(super) trunk: Trunk,
}

/// A step that has succeeded.
pub(super) struct Timed {
    pub(super) time: Duration,
    pub(super) answer: String,
}

impl Site {
    /// The step `plimsoll serve` starts the node, with the settings in `plimsoll.toml`.
    pub(super) fn new(scale: u32) -> Result<Self, String> {
        let address = free_address();
        let url = format!("http://{address}");
        let (http, rust, npm) = (Http::new(&url), RustClient::new(&url)?, NpmClient::start(&url)?);
        let variables = [("url", url.as_str()), ("token", TOKEN), ("program", text(binary()))];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        Ok(Self { scale, address, node: None, http, rust, npm, variables, round: 0, trunk: Trunk::empty() })
    }

    /// Sets a variable. Its value may name other variables.
    pub(super) fn set(&mut self, name: &str, value: impl Into<String>) {
        self.variables.insert(name.to_owned(), value.into());
    }

    pub(super) fn begin_round(&mut self) -> Result<(), String> {
        self.round += 1;
        self.set("n", self.round.to_string());
        self.set("lease", draw_lease_secret());
        let out = self.trunk.path("out");
        if out.exists() {
            fs::remove_dir_all(&out).map_err(|error| error.to_string())?;
        }
        fs::create_dir(out).map_err(|error| error.to_string())
    }

    /// Runs a step, and checks its answer. Returns the time of the request, the program or the call alone.
    pub(super) fn run(&mut self, step: &str) -> Result<Duration, String> {
        let step = Step::parse(step);
        let outcome = self.act(&step).and_then(|timed| self.take_answer(&step, &timed.answer).map(|()| timed.time));
        outcome.map_err(|why| format!("`{}` has failed at scale {}: {}", step.action, self.scale, why.trim()))
    }

    fn act(&mut self, step: &Step) -> Result<Timed, String> {
        let (action, input) = (self.expand(step.action)?, self.expand(step.input)?);
        match first_word(&action) {
            ("GET" | "POST" | "PUT" | "PATCH" | "DELETE", _) => self.http.send(&action, &input),
            ("rust", call) => self.rust.call(call, &input),
            ("npm", expression) => self.npm.evaluate(expression),
            ("plimsoll", "serve") => self.restart(),
            ("files", folder) => {
                let seed = self.round.to_le_bytes()[0];
                fill(&self.trunk.path(folder), (FILES * self.scale) as usize, FILE_BYTES, seed);
                Ok(Timed { time: Duration::ZERO, answer: String::new() })
            }
            (program, arguments) => self.execute(program, arguments, &input),
        }
    }

    fn take_answer(&mut self, step: &Step, answer: &str) -> Result<(), String> {
        let expected = self.expand(step.expected)?;
        if !answer.contains(&expected) {
            return Err(format!("the answer lacks `{expected}`: {}", start_of(answer)));
        }
        for (name, pointer) in step.captures.split(' ').filter_map(|capture| capture.split_once('=')) {
            let json: Value = serde_json::from_str(answer).map_err(|error| error.to_string())?;
            let value =
                json.pointer(pointer).ok_or_else(|| format!("the answer lacks {pointer}: {}", start_of(answer)))?;
            self.set(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        }
        Ok(())
    }

    fn expand(&self, template: &str) -> Result<String, String> {
        let mut pieces = template.split('$');
        let mut expanded = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let rest = piece.trim_start_matches(|letter: char| letter.is_ascii_lowercase() || letter == '_');
            let name = &piece[..piece.len() - rest.len()];
            expanded += &self.expand(self.variables.get(name).ok_or_else(|| format!("${name} is not set"))?)?;
            expanded += rest;
        }
        Ok(expanded)
    }

    fn execute(&self, program: &str, arguments: &str, input: &str) -> Result<Timed, String> {
        let mut command = if program == "plimsoll" { Command::new(binary()) } else { Command::new(program) };
        command.args(arguments.split_whitespace()).current_dir(self.trunk.path(""));
        command.env("PLIMSOLL_URL", &self.variables["url"]).env("PLIMSOLL_TOKEN", TOKEN);
        command.env("GIT_CONFIG_GLOBAL", "/dev/null");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let begun = Instant::now();
        let mut process = command.spawn().map_err(|error| error.to_string())?;
        // A program that has ended without reading its input tells why.
        let _ = process.stdin.take().expect("piped").write_all(input.as_bytes());
        let output = process.wait_with_output().map_err(|error| error.to_string())?;
        let time = begun.elapsed();
        if !output.status.success() {
            return Err(format!("{}: {}", output.status, start_of(&String::from_utf8_lossy(&output.stderr))));
        }
        Ok(Timed { time, answer: String::from_utf8_lossy(&output.stdout).into_owned() })
    }

    fn restart(&mut self) -> Result<Timed, String> {
        self.node.take().map(Node::stop);
        let tokens = format!("acme:{TOKEN}:read+write+admin+backup+metrics+tokens");
        let start = Start::on(&self.trunk.path("data")).at(&self.address).variable("PLIMSOLL_TOKENS", &tokens);
        let begun = Instant::now();
        let node = self.node.insert(start.arguments(&["--config", text(&self.trunk.path("plimsoll.toml"))]).start()?);
        let is_ready = || ["/readyz", "/directives?limit=1"].iter().all(|path| node.get(path).status == 200);
        until_every(Duration::from_millis(2), "the node is ready", is_ready);
        Ok(Timed { time: begun.elapsed(), answer: String::new() })
    }
}

/// As much of an answer as a failure shows.
pub(super) fn start_of(answer: &str) -> &str {
    &answer[..answer.floor_char_boundary(500)]
}
