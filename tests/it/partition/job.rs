//! A job that notes each run of its command, and can be killed and started at another node.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

use plimsoll_tests::cli::{self, Background, text};
use plimsoll_tests::cluster::{Cluster, until};
use plimsoll_tests::node::{READ_TOKEN, binary};

use super::load::urls_from;

/// The most runs that one kill can repeat: the default of `--parallel`.
const PARALLEL: usize = 4;

const NOTE_RUN: &str = r#"echo "$PLIMSOLL_ARTIFACT_ID $PLIMSOLL_STATUS $PLIMSOLL_RUN_KEY" >> runs"#;

/// It acts on the approved artifacts under a prefix.
pub(super) struct Job<'a> {
    cluster: &'a Cluster,
    prefix: &'a str,
    process: Option<Background>,
    kills: usize,
}

impl<'a> Job<'a> {
    pub(super) fn new(cluster: &'a Cluster, prefix: &'a str) -> Self {
        Self { cluster, prefix, process: None, kills: 0 }
    }

    /// Kills the job if it runs, and starts it. It follows the given node until that fails.
    pub(super) fn start(&mut self, first: u8) {
        self.kill();
        self.process = Some(Background::start(self.command(first, &[])));
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            assert!(!process.has_ended(), "the job has ended by itself:\n{}", self.last_remarks());
            self.kills += 1;
        }
    }

    fn command(&self, first: u8, options: &[&str]) -> Command {
        let mut job = Command::new("sh");
        job.args(["-c", r#"exec "$0" "$@" 2>> remarks"#, text(binary()), "artifacts", "watch", "--existing"]);
        job.args(["--prefix", self.prefix, "--status", "approved", "--state", "job.state"]).args(options);
        job.args(["--", "sh", "-c", NOTE_RUN]).current_dir(self.cluster.folder());
        job.env("PLIMSOLL_URL", urls_from(self.cluster, first)).env("PLIMSOLL_TOKEN", READ_TOKEN);
        job
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.cluster.folder().join(file)).unwrap_or_default()
    }

    /// For the message of a failure.
    pub(super) fn last_remarks(&self) -> String {
        let remarks = self.read("remarks");
        let lines = Vec::from_iter(remarks.lines());
        lines[lines.len().saturating_sub(40)..].join("\n")
    }

    /// For each artifact, the number of its runs with different keys.
    pub(super) fn runs(&self) -> BTreeMap<String, usize> {
        let (noted, mut runs) = (self.read("runs"), BTreeMap::new());
        for line in BTreeSet::from_iter(noted.split_inclusive('\n').filter(|line| line.ends_with('\n'))) {
            let (artifact, _) = line.split_once(" approved ").unwrap_or_else(|| panic!("a wrong status: {line}"));
            *runs.entry(artifact.to_owned()).or_default() += 1;
        }
        runs
    }

    /// Kills the job, and has it do all that is still due. Only kills may have repeated runs. Returns the numbers of kills and of repeats.
    pub(super) fn finish(&mut self) -> (usize, usize) {
        self.kill();
        let once = || cli::finish(self.command(1, &["--once"]), "").code == 0;
        until("the job does all that is due", || self.cluster.network.as_client(once));
        let repeats = self.read("runs").lines().count() - self.runs().values().sum::<usize>();
        assert!(repeats <= self.kills * PARALLEL, "{} kills have repeated {repeats} runs", self.kills);
        (self.kills, repeats)
    }
}
