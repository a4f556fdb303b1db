//! Makes the repositories to follow from the configuration: its entries first, then one for each queue.

use std::collections::BTreeMap;
use std::path::{Component, Path};
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_domain::whereabouts::RepositoryName;
use plimsoll_scm::{GitUpstream, Upstream, clone_at};

use super::forge_table;
use super::options::RepositoryOptions;
use super::setup::{RepositorySettings, RepositorySetup};
use crate::settings::git::{GitOptions, is_path};
use crate::validation::options::QueueOptions;

/// The repositories with their mirrors in `mirrors`. Without that folder, as in a drill, none is fetched.
pub(crate) async fn repositories(
    configured: &[RepositoryOptions],
    queues: &[QueueOptions],
    mirrors: Option<&Path>,
) -> Vec<RepositorySetup> {
    let mut entries = Vec::new();
    for entry in configured {
        entries.push(completed(entry.clone()).await);
    }
    entries.extend(queues.iter().map(of_queue));
    // Entries with one mirror share an upstream, so that they do not fetch into it at the same time.
    let mut upstreams = BTreeMap::<String, Arc<dyn Upstream>>::new();
    let setup = |RepositoryOptions { settings, git }| {
        let upstream = mirrors.map(|mirrors| {
            let open = |name: &String| {
                Arc::new(GitUpstream::new(&git.location, mirrors.join(name), git.token_file.clone())) as _
            };
            Arc::clone(upstreams.entry(mirror_name(&settings.tenant, &git)).or_insert_with_key(open))
        });
        RepositorySetup::new(settings, upstream)
    };
    entries.into_iter().map(setup).collect()
}

/// Gives an entry its default name, and replaces a folder within a clone by the clone.
async fn completed(RepositoryOptions { mut settings, mut git }: RepositoryOptions) -> RepositoryOptions {
    let mut origin = None;
    if let Some(clone) = clone_at(&git.location).await {
        origin = clone.origin;
        if let Ok(root) = clone.root.into_os_string().into_string() {
            git.location = root;
        }
    }
    settings.name = settings.name.or_else(|| name_of(origin.as_deref()?)).or_else(|| name_of(&git.location));
    RepositoryOptions { settings, git }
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

    async fn real(text: &str, mirrors: Option<&str>) -> Vec<RepositorySetup> {
        let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\n{text}")));
        let config = Config::load(&Sources { file, ..Sources::default() }).unwrap();
        repositories(&config.validation.repositories, &config.validation.queues, mirrors.map(Path::new)).await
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
    async fn a_folder_of_a_clone_stands_for_the_clone_which_is_named_after_its_origin() {
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().canonicalize().unwrap().join("site");
        std::fs::create_dir_all(root.join("docs")).unwrap();
        let git = |arguments: &[&str]| {
            assert!(Command::new("git").current_dir(&root).args(arguments).output().unwrap().status.success());
        };
        git(&["init"]);
        let text = format!("repository = '{}'", root.join("docs").display());
        let entry = real(&text, Some("mirrors")).await.remove(0);
        assert_eq!(entry.settings.name.as_deref(), Some("site"));
        assert_eq!(Path::new(entry.upstream.unwrap().location()), root);
        git(&["remote", "add", "origin", "git@git.example:acme/web.git"]);
        assert_eq!(real(&text, None).await[0].settings.name.as_deref(), Some("acme/web"));
    }

    #[tokio::test]
    async fn each_queue_implies_an_entry_after_the_explicit_ones() {
        let url = "git = 'https://git.example/acme/web'";
        let text = format!(
            "repositories = [{{ {url} }}]\nvalidation.queues = [{{ name = 'a', {url}, repository = 'web', poll_s = 7 }}, \
             {{ name = 'b', {url}, tenant = 'other' }}]"
        );
        let entries = real(&text, Some("mirrors")).await;
        let shown = entries.iter().map(|entry| (entry.settings.name.as_deref(), entry.settings.shows_default_branch));
        assert_eq!(shown.collect::<Vec<_>>(), [(Some("acme/web"), true), (Some("web"), false), (None, false)]);
        assert_eq!(entries[1].settings.poll, Some(Duration::from_secs(7)));
        let upstream = |index: usize| entries[index].upstream.as_ref().unwrap();
        assert_eq!([1, 2].map(|other| Arc::ptr_eq(upstream(0), upstream(other))), [true, false]);
        assert!(real(&text, None).await.iter().all(|entry| entry.upstream.is_none()));
    }
}
