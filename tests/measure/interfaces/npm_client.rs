//! The npm client, in a Node.js process that runs `npm_client.mjs`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::Duration;

use plimsoll_tests::node::TOKEN;
use plimsoll_tests::{cli, root};
use serde_json::Value;

use super::site::Timed;

/// Killed when dropped.
pub(super) struct NpmClient {
    process: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

pub(super) fn build() -> Result<(), String> {
    let mut script = Command::new("sh");
    script.args(["-c", "npm ci >&2 && npm run build >&2"]).current_dir(root().join("crates/client/npm"));
    let run = cli::finish(script, "");
    if run.code == 0 { Ok(()) } else { Err(run.remarks) }
}

impl NpmClient {
    pub(super) fn start(url: &str) -> Result<Self, String> {
        let mut node = Command::new("node");
        node.arg(root().join("tests/measure/interfaces/npm_client.mjs")).args([url, TOKEN]);
        let mut process =
            node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().map_err(|error| format!("node: {error}"))?;
        let input = process.stdin.take().expect("piped");
        let output = BufReader::new(process.stdout.take().expect("piped"));
        Ok(Self { process, input, output })
    }

    pub(super) fn evaluate(&mut self, expression: &str) -> Result<Timed, String> {
        let mut line = String::new();
        let exchanged = writeln!(self.input, "{expression}").and_then(|()| self.output.read_line(&mut line));
        exchanged.map_err(|error| error.to_string())?;
        let outcome: Value = serde_json::from_str(&line).map_err(|_| "Node.js has ended")?;
        let seconds = outcome["seconds"].as_f64().ok_or_else(|| outcome["error"].to_string())?;
        Ok(Timed { time: Duration::from_secs_f64(seconds), answer: outcome["answer"].to_string() })
    }
}

impl Drop for NpmClient {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
