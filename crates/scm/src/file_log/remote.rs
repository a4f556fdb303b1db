//! Asks the remote what a clone cannot tell. The clone itself stays as it is.
//!
//! A job may have no credentials or no network, so each answer is `None` if the remote cannot be asked.

use std::time::Duration;

use super::FileLog;
use crate::command::GitCommand;

/// A remote that is silent for longer counts as unreachable.
const SILENCE_MAX: Duration = Duration::from_secs(15);

impl FileLog {
    /// The name of the remote's default branch, and its newest commit.
    pub(super) async fn head_at(&self, remote: &str) -> Option<(String, String)> {
        let asking = self.git("ls-remote").args(["--symref", "--", remote, "HEAD"]).silence_max(SILENCE_MAX);
        let listed = asking.run().await.ok()?;
        let mut values = listed.lines().filter_map(|line| line.strip_suffix("\tHEAD"));
        Some((values.next()?.strip_prefix("ref: refs/heads/")?.to_owned(), values.next()?.to_owned()))
    }

    /// The first-parent line of a branch of the remote.
    pub(super) async fn line_at(&self, remote: &str, branch: &str) -> Option<Vec<String>> {
        self.fetch_commits(remote, branch, &["--first-parent"]).await
    }

    /// The commits of all branches of the remote.
    pub async fn commits_at_remote(&self) -> Option<Vec<String>> {
        self.fetch_commits(&self.remote().await?, "*", &[]).await
    }

    /// Fetches commits without their files into a temporary repository, which takes URL and credentials from the settings of the clone.
    async fn fetch_commits(&self, remote: &str, branches: &str, options: &[&str]) -> Option<Vec<String>> {
        let format = self.answer("rev-parse", &["--show-object-format"]).await?;
        let folder = tempfile::tempdir().ok()?;
        let git = |subcommand| GitCommand::new(subcommand).around(&self.folder).git_dir(folder.path());
        git("init").args(["--bare", "--template=", &format!("--object-format={format}")]).run().await.ok()?;
        let of_clone = self.git("config").args(["--list", "-z"]).run().await.ok()?;
        let present = git("config").args(["--list", "-z"]).run().await.ok()?;
        let fetch = git("fetch").secret_settings(&missing_settings(&of_clone, &present)).silence_max(SILENCE_MAX);
        let fetch = fetch.args(["--progress", "--filter=tree:0", "--no-tags", "--no-recurse-submodules", "--refmap="]);
        fetch.args(["--", remote, &format!("+refs/heads/{branches}:refs/fetched/{branches}")]).run().await.ok()?;
        let listed = git("rev-list").args(options).args(["--glob=refs/fetched/*"]).run().await.ok()?;
        (!listed.is_empty()).then(|| listed.lines().map(str::to_owned).collect())
    }
}

/// The settings in one output of `git config --list -z` that another lacks. With both, git would send a header twice.
fn missing_settings<'a>(wanted: &'a str, present: &str) -> Vec<(&'a str, &'a str)> {
    let mut missing = Vec::from_iter(wanted.split_terminator('\0'));
    for setting in present.split_terminator('\0') {
        if let Some(index) = missing.iter().position(|other| *other == setting) {
            missing.remove(index);
        }
    }
    // The list has the content of the included files already.
    missing.retain(|setting| !setting.starts_with("include.") && !setting.starts_with("includeif."));
    missing.into_iter().map(|setting| setting.split_once('\n').unwrap_or((setting, "true"))).collect()
}
