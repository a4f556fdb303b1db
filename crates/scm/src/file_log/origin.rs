//! Where a clone is from, and whether the commit that is read is on the default branch there.
//!
//! The checkout of a CI job is often detached, and lacks `origin/HEAD` or even `origin/main`. So the name of the default branch comes from
//! the first of these that has it: the job, `origin/HEAD`, the remote itself, and the usual names.

use std::path::Path;

use super::FileLog;

/// The names of default branches, the likeliest first.
const USUAL_NAMES: [&str; 2] = ["main", "master"];

/// These often stand beside a default branch, which a clone of a single branch would not show.
const RARER_NAMES: [&str; 2] = ["trunk", "develop"];

/// What a CI system says about the job that is running.
#[derive(Debug)]
pub struct CiJob {
    pub commit: String,
    /// The branch that has the commit. `None` for a pull request or a tag.
    pub branch: Option<String>,
    pub default_branch: Option<String>,
}

/// What a clone knows about its remote.
#[derive(Debug)]
pub struct Origin {
    /// As it is configured, so perhaps with credentials.
    pub url: Option<String>,
    /// The branch at the remote that the files are on, as far as the clone can tell.
    pub branch: Option<String>,
    pub standing: Standing,
}

/// How the commit that is read stands to the default branch.
#[derive(Debug, PartialEq, Eq)]
pub enum Standing {
    /// It is on the first-parent line of the default branch, or the user has named it.
    Meant,
    /// It is not on this default branch, such as `origin/main`.
    Off(String),
    /// Nothing tells which branch is the default one.
    Unknown,
}

/// What git has noted about the last fetch.
struct Fetch {
    /// Without credentials.
    url: String,
    /// The branch whose newest commit was the one that is read.
    branch: Option<String>,
}

impl FileLog {
    /// `revision` is what the user has named in place of `HEAD`, if anything.
    pub async fn origin(&self, revision: Option<&str>, job: Option<&CiJob>) -> Origin {
        // A job can also check out other commits, and other repositories.
        let job = job.filter(|job| job.commit == self.head);
        let remote = self.remote().await;
        let (mut url, mut default) = (None, job.and_then(|job| job.default_branch.clone()));
        let at_remote = format!("refs/remotes/{}/", remote.as_deref().unwrap_or("origin"));
        let branch_of = |full: Option<String>| {
            let full = full?;
            full.strip_prefix("refs/heads/").or_else(|| full.strip_prefix(&at_remote)).map(str::to_owned)
        };
        if let Some(remote) = &remote {
            url = self.url_of(remote).await;
            default = default.or(branch_of(self.answer("symbolic-ref", &["-q", &format!("{at_remote}HEAD")]).await));
        }
        let naming = ["--symbolic-full-name", "--verify", "--quiet", "--end-of-options", revision.unwrap_or("HEAD")];
        let named = branch_of(self.answer("rev-parse", &naming).await);
        if revision.is_some() {
            return Origin { url, branch: named.or(default), standing: Standing::Meant };
        }
        if self.answer("rev-parse", &["--is-bare-repository"]).await.as_deref() == Some("true") {
            let standing = self.standing_in_bare(remote.as_deref(), named.as_deref()).await;
            return Origin { url, branch: named.or(default), standing };
        }
        let (local, fetched) = (self.branches("refs/heads/").await, self.branches(&at_remote).await);
        let last_fetch = self.last_fetch().await;
        let mut of_job = job.and_then(|job| job.branch.as_deref());
        let source = match (remote.as_deref(), &last_fetch) {
            // A remote that was added, but never fetched or pushed to, says nothing about the local branches.
            (Some(remote), _) => (last_fetch.is_some() || !fetched.is_empty() || local.is_empty()).then_some(remote),
            // A job can fetch from a URL without adding a remote.
            (None, Some(fetch)) if local.is_empty() => {
                of_job = of_job.or(fetch.branch.as_deref());
                Some(fetch.url.as_str())
            }
            (None, _) => None,
        };
        let clone = Branches { log: self, of_job, remote: remote.as_deref().unwrap_or("origin") };
        let (branch, standing) = match source {
            Some(source) => match clone.at_remote(source, default, &fetched, named.as_deref()).await {
                (None, _) if fetched.is_empty() && clone.usual_among(&local).is_some() => {
                    clone.here(None, &local).await
                }
                found => found,
            },
            None => clone.here(default, &local).await,
        };
        Origin { url, branch: branch.or(named), standing }
    }

    /// In a bare repository, HEAD names the default branch, unless the remote names another one, as after `clone --bare --branch`.
    async fn standing_in_bare(&self, remote: Option<&str>, named: Option<&str>) -> Standing {
        let Some(remote) = remote else { return Standing::Meant };
        let Some((default, _)) = self.head_at(remote).await else { return Standing::Meant };
        let is_on = named == Some(&default) || self.is_on_line_of(&format!("refs/heads/{default}")).await == Some(true);
        if is_on { Standing::Meant } else { Standing::Off(default) }
    }

    pub(super) async fn remote(&self) -> Option<String> {
        let remotes = self.answer("remote", &[]).await?;
        remotes.lines().find(|name| *name == "origin").or_else(|| remotes.lines().next()).map(str::to_owned)
    }

    async fn url_of(&self, remote: &str) -> Option<String> {
        self.answer("config", &["--get", &format!("remote.{remote}.url")]).await
    }

    /// The address of the repository, perhaps with credentials. A clone of a folder, such as a job's mirror, has that of the folder's remote.
    pub async fn address(&self) -> Option<String> {
        let url = match self.remote().await {
            Some(remote) => self.url_of(&remote).await?,
            // A job can fetch from a URL without adding a remote.
            None if self.branches("refs/heads/").await.is_empty() => self.last_fetch().await?.url,
            None => return None,
        };
        let folder = Path::new(url.strip_prefix("file://").unwrap_or(&url));
        if !folder.is_absolute() {
            return Some(url);
        }
        let source = Self::open(folder, &self.head).await.ok()?;
        source.url_of(&source.remote().await?).await
    }

    /// Reads `FETCH_HEAD`, which has lines such as `COMMIT<tab><tab>branch 'main' of URL`.
    async fn last_fetch(&self) -> Option<Fetch> {
        let file = self.answer("rev-parse", &["--path-format=absolute", "--git-path", "FETCH_HEAD"]).await?;
        let text = tokio::fs::read_to_string(file).await.ok()?;
        let own = text.lines().find(|line| line.starts_with(&self.head));
        let source = own.or_else(|| text.lines().next())?.rsplit('\t').next()?;
        let (name, url) = source.split_once("' of ").unwrap_or(("", source));
        let branch = own.and(name.strip_prefix("branch '")).map(str::to_owned);
        Some(Fetch { url: url.to_owned(), branch })
    }

    /// The names of the refs that begin with `prefix`, without it.
    async fn branches(&self, prefix: &str) -> Vec<String> {
        let listed = self.answer("for-each-ref", &["--format=%(refname)", prefix]).await.unwrap_or_default();
        listed.lines().filter_map(|full| full.strip_prefix(prefix)).map(str::to_owned).collect()
    }

    /// Whether the commit that is read is on the first-parent line of `tip`. `None` if the clone lacks `tip`.
    async fn is_on_line_of(&self, tip: &str) -> Option<bool> {
        // The walk stops at the parents of the commit.
        let line =
            self.answer("rev-list", &["--first-parent", tip, "--not", &format!("{}^@", self.head), "--"]).await?;
        Some(line.lines().any(|commit| commit == self.head))
    }
}

/// Finds the default branch. Each method returns its name, and how the commit stands to it.
struct Branches<'a> {
    log: &'a FileLog,
    /// The branch that has the commit, according to the CI job or its fetch.
    of_job: Option<&'a str>,
    /// The name below which the clone has the branches of the remote.
    remote: &'a str,
}

impl Branches<'_> {
    async fn here(&self, default: Option<String>, local: &[String]) -> (Option<String>, Standing) {
        if let Some(default) = default.or_else(|| self.usual_among(local)) {
            let is_on = self.has_commit("refs/heads/", &default).await;
            return (Some(default.clone()), if is_on { Standing::Meant } else { Standing::Off(default) });
        }
        for branch in local {
            if !self.has_commit("refs/heads/", branch).await {
                return (None, Standing::Unknown);
            }
        }
        (None, Standing::Meant)
    }

    /// The remote is asked only if the clone does not prove that the commit is on its default branch. `source` is its name or URL.
    async fn at_remote(
        &self,
        source: &str,
        default: Option<String>,
        fetched: &[String],
        checked_out: Option<&str>,
    ) -> (Option<String>, Standing) {
        let remote = self.remote;
        let prefix = format!("refs/remotes/{remote}/");
        if let Some(name) = &default
            && self.has_commit(&prefix, name).await
        {
            return (default, Standing::Meant);
        }
        let (name, tip) = self.log.head_at(source).await.unzip();
        let Some(name) = name.or(default).or_else(|| self.usual_among(fetched)) else {
            return (None, Standing::Unknown);
        };
        let mut is_on = self.has_commit(&prefix, &name).await;
        if let Some(tip) = tip.filter(|_| !is_on) {
            is_on = match self.log.is_on_line_of(&tip).await {
                Some(true) => true,
                Some(false) if !self.log.is_shallow => false,
                None if !self.log.is_shallow && checked_out.is_some_and(|branch| branch != name) => false,
                // The branch may have moved on, by commits that the clone lacks.
                _ => self.log.line_at(source, &name).await.is_some_and(|line| line.contains(&self.log.head)),
            };
        }
        let standing = if is_on { Standing::Meant } else { Standing::Off(format!("{remote}/{name}")) };
        (Some(name), standing)
    }

    async fn has_commit(&self, prefix: &str, branch: &str) -> bool {
        self.of_job == Some(branch) || self.log.is_on_line_of(&format!("{prefix}{branch}")).await == Some(true)
    }

    fn usual_among(&self, branches: &[String]) -> Option<String> {
        let is_listed = |name: &&str| branches.iter().any(|branch| branch == name);
        let usual = USUAL_NAMES.into_iter().find(|name| self.of_job == Some(name) || is_listed(name));
        usual.or_else(|| RARER_NAMES.into_iter().find(is_listed).filter(|_| branches.len() > 1)).map(str::to_owned)
    }
}
