//! Makes the repositories to follow from the configuration: its entries first, then one for each queue.

use std::collections::BTreeMap;
use std::convert::identity;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::CommitId;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_scm::{Git, Host, ScmError, SpareBytes, Upstream, clone_at, host_of};

use super::forge_table;
use super::options::RepositoryOptions;
use super::setup::{RepositorySettings, RepositorySetup};
use crate::git_options::{GitOptions, is_path};
use crate::validation::options::QueueOptions;

pub const NOT_IN_A_DRILL: &str = "a drill fetches no repository, and knows only the commits of its queues";

/// The git mirrors of a node. Queues and entries with the same tenant, location and token file share one, and its lock.
#[derive(Default)]
pub struct Mirrors {
    pub folder: PathBuf,
    by_name: BTreeMap<String, Arc<Git>>,
    hosts: BTreeMap<String, Host>,
    pub room: MirrorRoom,
}

/// The disk space that mirrors may take. They are made before the store is open, which knows how much it needs.
#[derive(Clone, Default)]
pub struct MirrorRoom(Arc<OnceLock<SpareBytes>>);

impl MirrorRoom {
    pub fn measure_with(&self, spare_bytes: SpareBytes) {
        drop(self.0.set(spare_bytes));
    }
}

impl Mirrors {
    pub fn new(data_dir: &Path) -> Self {
        Self { folder: data_dir.join("mirrors"), ..Self::default() }
    }

    pub(crate) fn open(&mut self, tenant: &TenantId, git: &GitOptions) -> Arc<Git> {
        self.open_with(tenant, git, identity)
    }

    fn open_with(&mut self, tenant: &TenantId, git: &GitOptions, adapt: fn(Git) -> Git) -> Arc<Git> {
        let host = self.hosts.entry(host_of(&git.location).to_ascii_lowercase()).or_default().clone();
        let room = self.room.clone();
        let open = |name: &String| {
            let mirror = Git::new(&git.location, self.folder.join(name), git.token_file.clone());
            Arc::new(adapt(mirror.sharing(host, Arc::new(move || room.0.get()?()))))
        };
        Arc::clone(self.by_name.entry(mirror_name(tenant, git)).or_insert_with_key(open))
    }

    /// Removes the shallow mirrors that earlier releases kept for queues, named by 32 hex digits. After a rollback, they fetch them again.
    pub fn remove_obsolete(&self) {
        for entry in fs::read_dir(&self.folder).into_iter().flatten().flatten() {
            let name = entry.file_name();
            let digits = name.to_str().and_then(|name| name.strip_suffix(".git")).unwrap_or_default();
            let is_obsolete = digits.len() == 32 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
            if is_obsolete && let Err(error) = fs::remove_dir_all(entry.path()) {
                tracing::warn!(path = %entry.path().display(), %error, "cannot remove a mirror that is no longer used");
            }
        }
    }
}

/// The repositories to follow. Without `mirrors`, as in a drill, none is fetched.
pub async fn repositories(
    configured: &[RepositoryOptions],
    queues: &[QueueOptions],
    mut mirrors: Option<&mut Mirrors>,
) -> Vec<RepositorySetup> {
    let mut entries = Vec::new();
    for entry in configured {
        entries.push(completed(entry.clone()).await);
    }
    entries.extend(queues.iter().map(|queue| (of_queue(queue), false)));
    let setup = |(RepositoryOptions { settings, git }, is_of_upstream)| {
        let adapt: fn(Git) -> Git = if is_of_upstream { Git::of_upstream } else { identity };
        let upstream: Arc<dyn Upstream> = match &mut mirrors {
            Some(mirrors) => mirrors.open_with(&settings.tenant, &git, adapt),
            None => Arc::new(InDrill(git.location)),
        };
        RepositorySetup::new(settings, Some(upstream))
    };
    entries.into_iter().map(setup).collect()
}

/// A repository at a location that is not fetched. It fails, so that answers say that releases and other branches are missing.
#[derive(Debug)]
struct InDrill(String);

#[async_trait]
impl Upstream for InDrill {
    fn location(&self) -> &str {
        &self.0
    }

    async fn fetch(&self, _: &Refs, _: &Commits) -> Result<Option<(Refs, Commits)>, ScmError> {
        Err(ScmError::failed(NOT_IN_A_DRILL))
    }

    async fn tag(&self, _: &str) -> Result<Option<CommitId>, ScmError> {
        Err(ScmError::failed(NOT_IN_A_DRILL))
    }
}

/// Gives an entry its default name, and replaces a folder within a clone by the clone. Also returns whether the entry means the remote
/// `upstream` of that clone: a fork's pull requests are there, and not at `origin`.
async fn completed(RepositoryOptions { mut settings, mut git }: RepositoryOptions) -> (RepositoryOptions, bool) {
    let (mut origin, mut upstream) = (None, None);
    if let Some(clone) = clone_at(&git.location).await {
        [origin, upstream] = [clone.origin, clone.upstream].map(|url| name_of(&url?));
        if let Ok(root) = clone.root.into_os_string().into_string() {
            git.location = root;
        }
    }
    settings.name = settings.name.or_else(|| upstream.clone()).or(origin).or_else(|| name_of(&git.location));
    let is_of_upstream =
        settings.name.as_ref().zip(upstream).is_some_and(|(name, upstream)| name.eq_ignore_ascii_case(&upstream));
    (RepositoryOptions { settings, git }, is_of_upstream)
}

fn of_queue(QueueOptions { settings: queue, git, .. }: &QueueOptions) -> RepositoryOptions {
    let settings = RepositorySettings {
        name: queue.repository.clone(),
        shows_default_branch: false,
        poll: queue.poll,
        forge: forge_table::of_queue(queue, git),
        ..RepositorySettings::new(queue.tenant.clone())
    };
    RepositoryOptions { settings, git: git.clone() }
}

/// The path of a URL, or the last part of a path.
pub fn name_of(location: &str) -> Option<String> {
    let name = if is_path(location) {
        let last = Path::new(location).components().rfind(|part| part.as_os_str() != ".git")?;
        let Component::Normal(folder) = last else { return None };
        // These would end the name in `name#7` and `name@v1`, or make a URL of it.
        let is_separator = |letter: char| letter.is_whitespace() || "#!@:".contains(letter);
        RepositoryName::new(&folder.to_str()?.replace(is_separator, "-"))
    } else {
        RepositoryName::new(location)
    };
    Some(name.as_str().to_owned()).filter(|name| !name.is_empty())
}

/// Tenants never share a mirror. The name of the entry is no part of it, so a mirror is kept when that changes.
fn mirror_name(tenant: &TenantId, git: &GitOptions) -> String {
    let token_file = git.token_file.as_deref().map(Path::as_os_str).unwrap_or_default();
    let parts = [tenant.as_str().as_bytes(), git.location.as_bytes(), token_file.as_encoded_bytes()];
    format!("history-{}.git", &blake3::hash(&parts.join(&0)).to_hex()[..32])
}
