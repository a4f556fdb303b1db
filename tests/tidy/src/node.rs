//! A node for checks that other programs make.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::{Trouble, root, tools};

/// A token that may do everything there.
pub(crate) const TOKEN: &str = "check-of-a-node";

/// See the module. It ends with this value.
pub(crate) struct Node(Child);

impl Node {
    /// Starts one on an empty folder of this name, beside the tools.
    pub(crate) fn start(program: &Path, data: &str) -> Result<Self, Trouble> {
        let data = tools::target().join(data);
        let _ = fs::remove_dir_all(&data);
        Command::new(program)
            .current_dir(root())
            .args(["serve", "--listen", "127.0.0.1:0", "--data-dir"])
            .arg(data)
            .env("PLIMSOLL_TOKENS", format!("checks:{TOKEN}:read+write+admin"))
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .map(Self)
            .map_err(|error| Trouble::Failed(format!("the node could not be started: {error}")))
    }

    /// The URL the node prints once it listens.
    pub(crate) fn url(&mut self) -> Result<String, Trouble> {
        let output = self.0.stdout.take().map(BufReader::new);
        let lines = output.into_iter().flat_map(BufRead::lines).map_while(Result::ok);
        let mut words = lines.flat_map(|line| line.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
        let url = words.find(|word| word.starts_with("http://"));
        url.ok_or_else(|| Trouble::Failed("the node ended before it listened".into()))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
