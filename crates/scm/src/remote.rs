//! The calls that reach the server: list, fetch and push.

mod https_listing;
mod ref_files;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{self, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_ledger_domain::validation::CommitId;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use self::https_listing::{Failure, HttpsLister};
use crate::command::{GitCommand, GitOutput};
use crate::local::LocalRepository;
use crate::location::{TOKEN_NEEDS_HTTPS, Transport, without_credentials};
use crate::repository::ScmError;
use crate::token::Token;

/// The remote has a URL only during the calls of this module, so no other call can fetch a missing object lazily.
const NAME: &str = "plimsoll";

/// By default, sshd drops connections when ten are logging in.
const CONNECTIONS_MAX: usize = 8;

/// A host that hangs must not take all 64 processes that may run at a time.
const CONNECTIONS_OF_A_HOST_MAX: usize = 16;

/// A healthy server lists its refs within seconds.
const LIST_TIME_MAX: Duration = Duration::from_secs(30);

/// If a listing without git takes longer, git is asked.
const WITHOUT_GIT_TIME_MAX: Duration = Duration::from_secs(5);

/// How long only git lists a repository at an https URL, after a listing without it has failed.
const WITHOUT_GIT_PAUSE: Duration = Duration::from_secs(600);

/// Git lists a path this often even if no file seems to have changed, because a file system may keep wrong times.
const LISTING_AGE_MAX: Duration = Duration::from_secs(300);

/// A transfer reports progress every second, but hooks and busy servers pause.
const TRANSFER_SILENCE_MAX: Duration = Duration::from_secs(120);

/// The server's side for a path. It also reads the repository of another user, because upload-pack runs none of its hooks. A push does
/// run them, so git's check of the owner stays in force there.
const UPLOAD_PACK: &str = "git -c uploadpack.allowFilter=true -c 'safe.directory=*' upload-pack";

/// The same for a push.
const RECEIVE_PACK: &str = "umask 022; git receive-pack";

/// What the repositories at one server share. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Host {
    connections: Arc<Semaphore>,
    lister: Arc<HttpsLister>,
}

impl Default for Host {
    fn default() -> Self {
        Self { connections: Arc::new(Semaphore::new(CONNECTIONS_OF_A_HOST_MAX)), lister: Arc::default() }
    }
}

/// The refs that a listing has. A server is asked for no others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wanted {
    /// With `HEAD`, and the targets of symbolic refs.
    All,
    Branches,
    Tags,
    BranchesAndTags,
}

impl Wanted {
    const fn options(self) -> &'static [&'static str] {
        match self {
            Self::All => &["--symref"],
            Self::Branches => &["--heads"],
            Self::Tags => &["--tags"],
            Self::BranchesAndTags => &["--heads", "--tags"],
        }
    }

    const fn prefixes(self) -> &'static [&'static str] {
        match self {
            Self::All => &[],
            Self::Branches => &["refs/heads/"],
            Self::Tags => &["refs/tags/"],
            Self::BranchesAndTags => &["refs/heads/", "refs/tags/"],
        }
    }
}

/// A repository at a URL or path, and the credentials for it.
#[derive(Debug)]
pub(crate) struct Remote {
    location: String,
    /// An invalid location fails each call.
    transport: Result<Transport, ScmError>,
    token_file: Option<PathBuf>,
    connections: Semaphore,
    pub(crate) host: Host,
    /// For a path: the stamp of the files of the refs, and when and what git has listed after that.
    listed: Mutex<BTreeMap<Wanted, (blake3::Hash, Instant, String)>>,
    /// For an https URL: when a listing without git has last failed.
    failed_without_git: Mutex<Option<Instant>>,
}

impl Remote {
    pub(crate) fn new(location: &str, token_file: Option<PathBuf>) -> Self {
        let transport = Transport::of(location);
        let location = match (&transport, path::absolute(location)) {
            (Ok(Transport::Path), Ok(path)) => path.display().to_string(),
            _ => without_credentials(location),
        };
        Self {
            location,
            transport,
            token_file,
            connections: Semaphore::new(CONNECTIONS_MAX),
            host: Host::default(),
            listed: Mutex::default(),
            failed_without_git: Mutex::default(),
        }
    }

    pub(crate) fn location(&self) -> &str {
        &self.location
    }

    pub(crate) fn check_location(&self) -> Result<Transport, ScmError> {
        self.transport.clone()
    }

    pub(crate) fn is_on_this_machine(&self) -> bool {
        matches!(self.transport, Ok(Transport::Path | Transport::FileUrl))
    }

    pub(crate) async fn refs(&self, names: &[&str]) -> Result<BTreeMap<String, CommitId>, ScmError> {
        // Git would match patterns after the transfer, each with each ref.
        let has = |wanted: &Wanted, name: &str| wanted.prefixes().iter().any(|prefix| name.starts_with(prefix));
        let mut choices = [Wanted::Branches, Wanted::Tags, Wanted::BranchesAndTags].into_iter();
        let wanted = choices.find(|wanted| names.iter().all(|name| has(wanted, name)));
        let listed = self.list(wanted.unwrap_or(Wanted::All)).await?;
        let names: BTreeSet<&str> = names.iter().copied().collect();
        let refs = listed.lines().filter_map(|line| line.split_once('\t')).filter(|(_, name)| names.contains(name));
        Ok(refs.filter_map(|(id, name)| Some((name.to_owned(), CommitId::parse(id).ok()?))).collect())
    }

    /// The output of `git ls-remote`. Most listings are polls that find nothing new, so git is not started where that can be avoided.
    pub(crate) async fn list(&self, wanted: Wanted) -> Result<String, ScmError> {
        match self.check_location()? {
            Transport::Path => self.list_at_path(wanted).await,
            Transport::Https => self.list_over_https(wanted).await,
            _ => self.ls_remote(wanted.options(), None).await,
        }
    }

    async fn list_at_path(&self, wanted: Wanted) -> Result<String, ScmError> {
        let stamping = timeout(WITHOUT_GIT_TIME_MAX, ref_files::stamp(self.location.clone().into()));
        let Ok(Some(stamp)) = stamping.await else { return self.ls_remote(wanted.options(), None).await };
        if let Some((known, time, listed)) = self.listed.lock().get(&wanted)
            && *known == stamp
            && time.elapsed() < LISTING_AGE_MAX
        {
            return Ok(listed.clone());
        }
        let listed = self.ls_remote(wanted.options(), None).await?;
        self.listed.lock().insert(wanted, (stamp, Instant::now(), listed.clone()));
        Ok(listed)
    }

    async fn list_over_https(&self, wanted: Wanted) -> Result<String, ScmError> {
        if self.failed_without_git.lock().is_none_or(|failed| failed.elapsed() >= WITHOUT_GIT_PAUSE) {
            let token = match &self.token_file {
                Some(file) => Some(Token::read(file).await?),
                None => None,
            };
            match Box::pin(self.list_without_git(token.as_ref(), wanted)).await {
                Ok(listed) => return Ok(listed),
                Err(error) => tracing::debug!(location = self.location, %error, "git has to list a repository"),
            }
            *self.failed_without_git.lock() = Some(Instant::now());
        }
        self.ls_remote(wanted.options(), None).await
    }

    async fn list_without_git(&self, token: Option<&Token>, wanted: Wanted) -> Result<String, Failure> {
        let _permits = (self.connections.acquire().await, self.host.connections.acquire().await);
        timeout(WITHOUT_GIT_TIME_MAX, self.host.lister.list(&self.location, token, wanted)).await?
    }

    /// The lines of `HEAD` in a listing of all refs.
    pub(crate) async fn list_head(&self) -> Result<String, ScmError> {
        self.ls_remote(Wanted::All.options(), Some("HEAD")).await
    }

    async fn ls_remote(&self, options: &[&str], pattern: Option<&'static str>) -> Result<String, ScmError> {
        let list = GitCommand::new("ls-remote").args(options).args([NAME]).args(pattern);
        self.run(list.silence_max(LIST_TIME_MAX)).await
    }

    pub(crate) async fn get_ref(&self, name: &str) -> Result<Option<CommitId>, ScmError> {
        Ok(self.refs(&[name]).await?.remove(name))
    }

    /// Fetches into one new pack.
    pub(crate) async fn fetch(
        &self,
        into: &LocalRepository,
        options: &[&str],
        refspecs: &[&str],
    ) -> Result<(), ScmError> {
        self.run(fetch_command(into).args(options).args([NAME]).args(refspecs)).await.map(drop)
    }

    /// Fetches blobs, or trees without their blobs, in the way in which git fills a partial clone.
    pub(crate) async fn fetch_objects(&self, into: &LocalRepository, ids: &BTreeSet<String>) -> Result<(), ScmError> {
        let fetch = fetch_command(into).args(["--filter=blob:none", "--no-write-fetch-head", "--stdin", NAME]);
        self.run(fetch.input(ids)).await.map(drop)
    }

    /// Compare-and-swap of a ref to a commit that the server has already.
    pub(crate) async fn push(
        &self,
        source: LocalRepository,
        name: &str,
        from: Option<&CommitId>,
        to: &CommitId,
    ) -> Result<(), ScmError> {
        let lease = format!("--force-with-lease={name}:{}", from.map_or("", CommitId::as_str));
        // The mirror has no trees to send. By negotiation git learns that none is needed, even if the branch has just moved on.
        let push = (source.git("push").setting("push.negotiate=true").silence_max(TRANSFER_SILENCE_MAX))
            .args(["--porcelain", "--no-thin", "--no-follow-tags", "--no-signed", "--recurse-submodules=no"])
            .args([&lease, NAME, &format!("{to}:{name}")]);
        // Under the node's own umask, other users could not read the ref, and so not clone.
        let push = if self.is_on_this_machine() {
            push.setting(&format!("remote.{NAME}.receivepack={RECEIVE_PACK}"))
        } else {
            push
        };
        // A push only reads the mirror, and a slow hook must not hold up fetches.
        drop(source);
        let GitOutput { stdout, error } = self.output(push).await?;
        let summary = stdout.lines().find_map(|line| line.splitn(3, '\t').nth(2));
        match (error, summary) {
            // Git does not check the lease of a ref that has the new value already.
            (None, Some("[up to date]")) if from != Some(to) => Err(ScmError::RefMoved),
            (None, _) => Ok(()),
            (Some(error), None) => Err(error),
            // Each server has its own words for a lost race.
            (Some(_), Some(_)) if self.get_ref(name).await?.as_ref() != from => Err(ScmError::RefMoved),
            (Some(error), Some(summary)) => Err(ScmError::failed(format!("{name} {summary}: {error}"))),
        }
    }

    /// Runs a command that may need the server.
    pub(crate) async fn run(&self, command: GitCommand) -> Result<String, ScmError> {
        let output = self.output(command).await?;
        output.error.map_or(Ok(output.stdout), Err)
    }

    /// Runs a command that writes files, for which Git LFS may need the server.
    pub(crate) async fn run_with_lfs(&self, command: GitCommand) -> Result<String, ScmError> {
        match (self.check_location()?, &self.token_file) {
            (Transport::Https, Some(file)) => {
                command.token_for_lfs(&self.location, Token::read(file).await?).run().await
            }
            _ => self.run(command).await,
        }
    }

    async fn output(&self, mut command: GitCommand) -> Result<GitOutput, ScmError> {
        let _permits = (self.connections.acquire().await, self.host.connections.acquire().await);
        command = match (self.check_location()?, &self.token_file) {
            (Transport::Path | Transport::FileUrl, _) => {
                command.setting(&format!("remote.{NAME}.uploadpack={UPLOAD_PACK}"))
            }
            (Transport::Https, Some(file)) => command.token(&self.location, Token::read(file).await?),
            (Transport::Unencrypted, Some(_)) => return Err(ScmError::failed(TOKEN_NEEDS_HTTPS)),
            _ => command,
        };
        command.setting(&format!("remote.{NAME}.url={}", self.location)).output().await
    }
}

fn fetch_command(into: &LocalRepository) -> GitCommand {
    // A malformed commit that the server has accepted must not stop validation.
    let fetch = into.git("fetch").setting("fetch.fsckObjects=false").setting("fetch.unpackLimit=1");
    // The directory is a cache, which is rebuilt if a power cut has damaged it.
    let fetch = fetch.setting("core.fsync=none").silence_max(TRANSFER_SILENCE_MAX);
    fetch.args(["--progress", "--force", "--no-tags", "--no-prune", "--no-recurse-submodules"])
}
