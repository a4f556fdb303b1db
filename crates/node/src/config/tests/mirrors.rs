//! Tests of the repositories and mirrors that a configuration gives.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_ledger_server::repositories::real_setup::{Mirrors, NOT_IN_A_DRILL, name_of, repositories};
use plimsoll_ledger_server::repositories::setup::RepositorySetup;
use plimsoll_scm::ScmError;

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
