//! Where a clone is from, and how the commit that is read stands to the default branch there.

use super::FileLog;

/// What a clone knows about its remote. The default is a repository without one.
#[derive(Debug, Default)]
pub struct Origin {
    /// As it is configured, so perhaps with credentials.
    pub url: Option<String>,
    /// The branch at the remote that the files are on, as far as the clone can tell.
    pub branch: Option<String>,
    /// Whether that may be a side branch: the clone does not know the default branch, and the user has named none.
    pub is_branch_guessed: bool,
    /// The remote's default branch, if `HEAD` is not part of it: it is on another branch that is not merged, or has diverged.
    pub differs_from: Option<String>,
}

impl FileLog {
    /// `revision` is what the user has named in place of `HEAD`, if anything.
    pub async fn origin(&self, revision: Option<&str>) -> Origin {
        let remotes = self.answer("remote", &[]).await.unwrap_or_default();
        let remote = remotes.lines().find(|name| *name == "origin").or_else(|| remotes.lines().next());
        let Some(remote) = remote else { return Origin::default() };
        let url = self.answer("config", &["--get", &format!("remote.{remote}.url")]).await;
        let at_remote = format!("refs/remotes/{remote}/");
        let branch_of = |full: Option<String>| {
            let full = full?;
            full.strip_prefix("refs/heads/").or_else(|| full.strip_prefix(&at_remote)).map(str::to_owned)
        };
        let naming = ["--symbolic-full-name", "--verify", "--quiet", "--end-of-options", revision.unwrap_or("HEAD")];
        let named = branch_of(self.answer("rev-parse", &naming).await);
        let default_ref = self.answer("symbolic-ref", &["--quiet", &format!("{at_remote}HEAD")]).await;
        let Some((default_ref, default)) = default_ref.clone().zip(branch_of(default_ref)) else {
            let fetched = self.answer("for-each-ref", &["--format=%(refname)", &at_remote]).await.unwrap_or_default();
            // Without any branch of the remote, as in a bare clone, there is nothing to tell an unpushed branch by.
            let may_be_pushed =
                |name: &String| fetched.is_empty() || fetched.lines().any(|full| full == format!("{at_remote}{name}"));
            let branch = if revision.is_some() { named } else { named.filter(may_be_pushed) };
            return Origin { url, branch, is_branch_guessed: revision.is_none(), differs_from: None };
        };
        if revision.is_some() {
            return Origin { url, branch: named.or(Some(default)), is_branch_guessed: false, differs_from: None };
        }
        let is_merged = self.is_ancestor(&self.head, &default_ref).await;
        let may_be_ahead = named.is_none_or(|named| named == default);
        // A shallow clone may lack the commits between the two.
        let is_part =
            is_merged || (may_be_ahead && (self.is_shallow || self.is_ancestor(&default_ref, &self.head).await));
        let differs_from = (!is_part).then(|| format!("{remote}/{default}"));
        Origin { url, branch: Some(default), is_branch_guessed: false, differs_from }
    }

    async fn is_ancestor(&self, older: &str, newer: &str) -> bool {
        self.answer("merge-base", &["--is-ancestor", older, newer]).await.is_some()
    }

    /// `None` if git says no.
    async fn answer(&self, subcommand: &'static str, arguments: &[&str]) -> Option<String> {
        self.git(subcommand).args(arguments).run().await.ok().map(|output| output.trim().to_owned())
    }
}
