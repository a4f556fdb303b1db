//! Makes the repositories to follow from the configuration: its entries first, then one for each queue.

use std::collections::BTreeMap;
use std::convert::identity;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_domain::id::TenantId;
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::whereabouts::RepositoryName;
use plimsoll_scm::{Git, Host, ScmError, SpareBytes, Upstream, clone_at, host_of};

use super::forge_table;
use super::options::RepositoryOptions;
use super::setup::{RepositorySettings, RepositorySetup};
use crate::settings::git::{GitOptions, is_path};
use crate::validation::options::QueueOptions;

const NOT_IN_A_DRILL: &str = "a drill fetches no repository, and knows only the commits of its queues";

/// The git mirrors of a node. Queues and entries with the same tenant, location and token file share one, and its lock.
#[derive(Default)]
pub(crate) struct Mirrors {
    folder: PathBuf,
    by_name: BTreeMap<String, Arc<Git>>,
    hosts: BTreeMap<String, Host>,
    pub(crate) room: MirrorRoom,
}

/// The disk space that mirrors may take. They are made before the store is open, which knows how much it needs.
#[derive(Clone, Default)]
pub(crate) struct MirrorRoom(Arc<OnceLock<SpareBytes>>);

impl MirrorRoom {
    pub(crate) fn measure_with(&self, spare_bytes: SpareBytes) {
        drop(self.0.set(spare_bytes));
    }
}

impl Mirrors {
    pub(crate) fn new(data_dir: &Path) -> Self {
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
    pub(crate) fn remove_obsolete(&self) {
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
pub(crate) async fn repositories(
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
fn name_of(location: &str) -> Option<String> {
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

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::time::Duration;

    use super::*;
    use crate::config::{Config, Sources};

    async fn real(text: &str, data_dir: Option<&str>) -> Vec<RepositorySetup> {
        let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\n{text}")));
        let config = Config::load(&Sources { file, ..Sources::default() }).unwrap();
        repositories(&config.repositories, &config.queues, data_dir.map(Path::new).map(Mirrors::new).as_mut()).await
    }

    #[test]
    fn only_the_shallow_mirrors_of_earlier_releases_are_removed() {
        let data_dir = tempfile::tempdir().unwrap();
        let mirrors = Mirrors::new(data_dir.path());
        mirrors.remove_obsolete();
        let digits = "0123456789abcdef".repeat(2);
        let names = [format!("{digits}.git"), format!("history-{digits}.git"), "cafe.git".to_owned(), digits];
        let folders = names.map(|name| mirrors.folder.join(name));
        for folder in &folders {
            fs::create_dir_all(folder.join("objects")).unwrap();
        }
        mirrors.remove_obsolete();
        assert_eq!(folders.map(|folder| folder.exists()), [false, true, true, true]);
    }

    #[test]
    fn the_default_name_is_the_path_of_a_url_or_the_last_part_of_a_path() {
        for (location, name) in [
            ("https://git.example/Acme/Web.git", Some("acme/web")),
            ("https://me:secret@git.example/acme/team/web/", Some("acme/team/web")),
            ("git@git.example:tools.git", Some("tools")),
            ("/srv/git/web.git/", Some("web")),
            ("file:///srv/git/web", Some("web")),
            ("../web/.git", Some("web")),
            ("/srv/My Site #2", Some("my-site--2")),
            ("..", None),
            ("https://git.example", None),
        ] {
            assert_eq!(name_of(location).as_deref(), name, "{location}");
        }
    }

    #[tokio::test]
    async fn a_folder_of_a_clone_stands_for_the_clone_which_is_named_after_its_upstream_or_origin() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap().join("site");
        fs::create_dir_all(root.join("docs")).unwrap();
        let git = |arguments: &[&str]| {
            assert!(Command::new("git").current_dir(&root).args(arguments).output().unwrap().status.success());
        };
        git(&["init"]);
        let text = format!("repository = '{}'", root.join("docs").display());
        let entry = real(&text, Some("data")).await.remove(0);
        assert_eq!(entry.settings.name.as_deref(), Some("site"));
        assert_eq!(Path::new(entry.upstream.unwrap().location()), root);
        git(&["remote", "add", "origin", "git@git.example:acme/web.git"]);
        assert_eq!(real(&text, None).await[0].settings.name.as_deref(), Some("acme/web"));
        git(&["remote", "add", "upstream", "https://me:hu/sh@git.example/others/web.git?token=hush"]);
        assert_eq!(real(&text, None).await[0].settings.name.as_deref(), Some("others/web"));
    }

    #[tokio::test]
    async fn each_queue_implies_an_entry_after_the_explicit_ones() {
        let url = "git = 'https://git.example/acme/web'";
        let text = format!(
            "repositories = [{{ {url} }}]\nvalidation.queues = [{{ name = 'a', {url}, repository = 'web', poll_s = 7 }}, \
             {{ name = 'b', {url}, tenant = 'other' }}]"
        );
        let entries = real(&text, Some("data")).await;
        let shown = entries.iter().map(|entry| (entry.settings.name.as_deref(), entry.settings.shows_default_branch));
        assert_eq!(shown.collect::<Vec<_>>(), [(Some("acme/web"), true), (Some("web"), false), (None, false)]);
        assert_eq!(entries[1].settings.poll, Some(Duration::from_secs(7)));
        let upstream = |index: usize| entries[index].upstream.as_ref().unwrap();
        assert_eq!([1, 2].map(|other| Arc::ptr_eq(upstream(0), upstream(other))), [true, false]);
        for entry in real(&text, None).await {
            assert_eq!(entry.upstream.unwrap().tag("v1").await, Err(ScmError::failed(NOT_IN_A_DRILL)));
        }
    }
}
