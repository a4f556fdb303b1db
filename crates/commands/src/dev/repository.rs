//! The small git repository that the demo validates: one setting, and a test of it.

use std::path::{self, Path, PathBuf};
use std::{env, fs};

use anyhow::{Context as _, ensure};
use serde_json::json;
use tokio::process::Command;

/// The queue of its branch.
pub(super) const QUEUE: &str = "web/main";

/// The file with its test, for `sh`.
pub(super) const TEST_FILE: &str = "test.sh";

const TEST: &str = r#". ./login.conf
if [ "$code_digits" -lt 6 ]; then
    echo "FAILED: a login code needs 6 digits, and has $code_digits"
    exit 1
fi
echo "ok: a login code has $code_digits digits"
"#;

/// A repository with a work tree, beside the data of the nodes.
pub(super) struct Repository {
    folder: PathBuf,
}

impl Repository {
    /// Creates it, or opens that of an earlier demo. `None` if git is not installed.
    pub(super) async fn open(data: &Path) -> anyhow::Result<Option<Self>> {
        // Without its developer tools, macOS has a `git` that only fails.
        if !Command::new("git").arg("--version").output().await.is_ok_and(|output| output.status.success()) {
            return Ok(None);
        }
        let repository = Self { folder: path::absolute(data.join("demo-repository"))? };
        fs::create_dir_all(&repository.folder)?;
        repository.git(&["init"]).await?;
        repository.git(&["symbolic-ref", "HEAD", "refs/heads/main"]).await?;
        Ok(Some(repository))
    }

    /// The nodes' configuration file. The demo ingests each commit itself, and the lease of an interrupted demo expires soon.
    pub(super) fn configuration(&self) -> String {
        // A JSON string is a TOML string too.
        let git = json!(self.folder.to_string_lossy());
        format!(
            "[[validation.queues]]\nname = {QUEUE:?}\ngit = {git}\nrepository = \"acme/web\"\npoll_s = 0\nlease_s = 10\n"
        )
    }

    /// The folder for the worker's checkouts.
    pub(super) fn worker_folder(&self) -> PathBuf {
        self.folder.with_file_name("demo-worker")
    }

    /// The number of the next pull request.
    pub(super) async fn next_pull_request(&self) -> anyhow::Result<u64> {
        Ok(self.git(&["rev-list", "--count", "--all"]).await?.parse::<u64>()? + 1)
    }

    /// Commits the setting like the squash merge of the next pull request, and returns the commit.
    pub(super) async fn merge(&self, title: &str, code_digits: u8) -> anyhow::Result<String> {
        fs::write(self.folder.join(TEST_FILE), TEST)?;
        fs::write(self.folder.join("login.conf"), format!("code_digits={code_digits}\n"))?;
        self.git(&["add", "--all"]).await?;
        self.commit(title, "").await
    }

    /// Reverts a commit that has changed no file.
    pub(super) async fn revert(&self, title: &str, commit: &str) -> anyhow::Result<String> {
        self.commit(&format!("Revert \"{title}\""), &format!("This reverts commit {commit}.")).await
    }

    /// Copies such a commit to a new release branch that begins at `base`.
    pub(super) async fn backport(&self, title: &str, commit: &str, base: &str) -> anyhow::Result<String> {
        // Without a checkout: the nodes take the branch of `HEAD` for the default branch.
        let message = self.message(title, &format!("(cherry picked from commit {commit})")).await?;
        let copy = self.git(&["commit-tree", &format!("{base}^{{tree}}"), "-p", base, "-m", &message]).await?;
        self.git(&["branch", &format!("release-{base:.7}"), &copy]).await?;
        Ok(copy)
    }

    async fn commit(&self, title: &str, body: &str) -> anyhow::Result<String> {
        self.git(&["commit", "--allow-empty", "--message", &self.message(title, body).await?]).await?;
        self.git(&["rev-parse", "HEAD"]).await
    }

    async fn message(&self, title: &str, body: &str) -> anyhow::Result<String> {
        Ok(format!("{title} (#{})\n\n{body}", self.next_pull_request().await?))
    }

    /// Runs git without the user's settings, which may sign commits or run hooks.
    async fn git(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut git = Command::new("git");
        git.env_clear().envs(env::var_os("PATH").map(|path| ("PATH", path))).env("GIT_CONFIG_NOSYSTEM", "1");
        git.args(["-c", "user.name=plimsoll dev", "-c", "user.email=dev@plimsoll.example"]).args(arguments);
        let output = git.current_dir(&self.folder).output().await.context("cannot run git")?;
        ensure!(output.status.success(), "git has failed: {}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }
}
