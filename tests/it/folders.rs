//! Folders as people have them, pushed and pulled: links, names of other systems, and what is said about them.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use plimsoll_tests::cli::{self, Run, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Node, Start, TOKEN, binary};
use serde_json::{Value, json};

use crate::packages::{JSON, create, field, node, upload, upload_with};

fn push(node: &Node, folder: &Path, more: &[&str]) -> Run {
    let push = ["packages", "push", text(folder), "--producer", "ci", "--subject", "commit-1"];
    cli::run(&node.url, &[&push, more].concat())
}

/// The same for people, who get remarks.
fn push_by_hand(node: &Node, folder: &Path) -> Run {
    let mut push = std::process::Command::new(binary());
    push.args(["packages", "push", text(folder), "--producer", "ci", "--subject", "commit-1"]);
    push.env("PLIMSOLL_URL", &node.url).env("PLIMSOLL_TOKEN", TOKEN);
    cli::finish(push, "")
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name());
    let mut names: Vec<String> = entries.map(|name| name.into_string().unwrap()).collect();
    names.sort();
    names
}

#[test]
fn links_within_the_folder_are_pushed_and_pulled() {
    let folder = tempfile::tempdir().unwrap();
    let (site, copy) = (folder.path().join("site"), folder.path().join("copy"));
    fs::create_dir_all(site.join("v2/docs")).unwrap();
    fs::write(site.join("v2/docs/index.html"), "two").unwrap();
    let links = [("current", "v2"), ("v2/top", "../v2/docs/index.html"), ("not-there", "v3/a"), ("loop", "loop")];
    for (link, target) in links.into_iter().chain([("out", "/etc"), ("up", "v2/../../x"), ("by-out", "out/passwd")]) {
        symlink(target, site.join(link)).unwrap();
    }
    let node = node(folder.path());
    let refused = push(&node, &site, &[]);
    assert!(refused.code == 5 && refused.remarks.contains(": by-out, out, up."), "{refused:?}");
    let pushed = push(&node, &site, &["--exclude", "*out", "--exclude", "up"]).json();
    assert_eq!(pushed["file_count"], json!(5), "{pushed}");
    let pull = || cli::run(&node.url, &["packages", "pull", pushed["id"].as_str().unwrap(), text(&copy)]).json();
    assert_eq!(pull()["fetched"], json!(5));
    for (link, target) in links {
        assert_eq!(fs::read_link(copy.join(link)).unwrap(), Path::new(target));
    }
    assert_eq!(fs::read_to_string(copy.join("current/docs/index.html")).unwrap(), "two");
    assert_eq!(pull()["fetched"], json!(0));
    let verify =
        || cli::run(&node.url, &["packages", "manifest", pushed["id"].as_str().unwrap(), "--verify", text(&copy)]);
    assert_eq!(verify().code, 0);
    fs::remove_file(copy.join("current")).unwrap();
    symlink("v1", copy.join("current")).unwrap();
    assert_eq!((verify().code, &verify().lines()[0]["relative_path"]), (4, &json!("current")));
    assert_eq!(pull()["replaced"], json!(1));
    assert_eq!(verify().code, 0);
    assert!(node.stop().success());
}

#[test]
fn the_executable_bit_survives_push_and_pull() {
    let folder = tempfile::tempdir().unwrap();
    let (site, copy) = (folder.path().join("site"), folder.path().join("copy"));
    fs::create_dir(&site).unwrap();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let set = |path: &Path, mode: u32| fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    for (name, mode) in [("run.sh", 0o755), ("data", 0o644)] {
        fs::write(site.join(name), name).unwrap();
        set(&site.join(name), mode);
    }
    let node = node(folder.path());
    let pushed = push(&node, &site, &[]).json();
    let digest = pushed["manifest_digest"].as_str().unwrap();
    let pull = || cli::run(&node.url, &["packages", "pull", digest, text(&copy)]).json();
    let verify = || cli::run(&node.url, &["packages", "manifest", digest, "--verify", text(&copy)]);
    pull();
    assert!(mode(&copy.join("run.sh")) & 0o100 != 0 && mode(&copy.join("data")) & 0o111 == 0);
    assert_eq!(verify().code, 0);
    set(&copy.join("run.sh"), 0o640);
    set(&copy.join("data"), 0o755);
    let findings: Vec<Value> = verify().lines().iter().map(|line| line["relative_path"].clone()).collect();
    assert_eq!((verify().code, findings), (4, vec![json!("data"), json!("run.sh")]));
    assert_eq!(pull()["fetched"], json!(0));
    assert_eq!((mode(&copy.join("run.sh")), mode(&copy.join("data"))), (0o750, 0o644));
    // Its mode is part of what a package is.
    set(&site.join("run.sh"), 0o644);
    assert_ne!(push(&node, &site, &[]).json()["manifest_digest"], pushed["manifest_digest"]);
    assert!(node.stop().success());
}

/// A package that another program has made.
#[test]
fn a_link_that_leads_out_is_not_pulled() {
    let folder = tempfile::tempdir().unwrap();
    let node = node(folder.path());
    for (number, target) in ["/etc", "../outside", "docs/../..", "mine/x"].into_iter().enumerate() {
        let package = create(&node);
        assert_eq!(
            upload_with(&node, &package, ("link", target.as_bytes()), [&field("media_type", "inode/symlink"), ""])
                .status,
            201
        );
        assert_eq!(upload(&node, &package, "a", b"a").status, 201);
        let closed = node.send("POST", &format!("/packages/{package}/finalize"), &[JSON], b"{}");
        assert_eq!(closed.status, 200);
        let copy = folder.path().join(number.to_string());
        fs::create_dir(&copy).unwrap();
        // One that is there already may be on the way.
        symlink("/etc", copy.join("mine")).unwrap();
        let refused = cli::run(&node.url, &["packages", "pull", &package, text(&copy), "--keep-extra"]);
        assert!(refused.code == 5 && refused.remarks.contains("out of the folder"), "{refused:?}");
        assert!(fs::symlink_metadata(copy.join("link")).is_err());
    }
    assert!(node.stop().success());
}

/// macOS writes letters and their marks apart.
#[test]
fn a_name_has_one_file_whatever_form_of_unicode_it_has() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    fs::create_dir_all(site.join("e\u{301}")).unwrap();
    fs::write(site.join("U\u{308}bersicht.html"), "one").unwrap();
    fs::write(site.join("e\u{301}/a"), "two").unwrap();
    fs::write(site.join("geha\u{308}lter.csv"), "secret").unwrap();
    let node = node(folder.path());
    let pushed = push(&node, &site, &["--exclude", "gehälter.csv"]).json();
    assert_eq!(pushed["file_count"], json!(2), "{pushed}");
    let before = names(&site);
    fs::write(site.join("U\u{308}bersicht.html"), "changed").unwrap();
    let pulled =
        cli::run(&node.url, &["packages", "pull", pushed["id"].as_str().unwrap(), text(&site), "--keep-extra"]).json();
    assert_eq!((&pulled["replaced"], names(&site)), (&json!(1), before));
    assert_eq!(fs::read_to_string(site.join("U\u{308}bersicht.html")).unwrap(), "one");
    let pulled =
        cli::run(&node.url, &["packages", "pull", pushed["id"].as_str().unwrap(), text(&site), "--delete-extra"])
            .json();
    assert_eq!((&pulled["deleted"], &pulled["fetched"]), (&json!(1), &json!(0)));
    fs::write(site.join("Übersicht.html"), "twin").unwrap();
    let refused = push(&node, &site, &[]);
    assert!(refused.code == 2 && refused.remarks.contains("two forms of Unicode"), "{refused:?}");
    assert!(node.stop().success());
}

#[test]
fn push_warns_of_names_invalid_on_windows_and_refuses_non_utf8_names() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    fs::create_dir(&site).unwrap();
    (0..50).for_each(|number| fs::write(site.join(format!("{number}?")), "").unwrap());
    let node = node(folder.path());
    let pushed = push_by_hand(&node, &site);
    let told: Vec<&str> = pushed.remarks.lines().filter(|line| line.contains("Windows")).collect();
    assert!(pushed.code == 0 && told.len() == 1 && told[0].ends_with("and 40 more"), "{pushed:?}");
    assert!(pushed.remarks.contains("the package is kept until 20"), "{pushed:?}");
    let latin_1 = OsStr::from_bytes(b"caf\xe9.txt");
    fs::write(site.join(latin_1), "").unwrap();
    let refused = push_by_hand(&node, &site);
    assert!(refused.code == 2 && refused.remarks.contains(r"caf\xE9.txt"), "{refused:?}");
    assert_eq!(push(&node, &site, &["--exclude", "caf*"]).json()["file_count"], json!(50));
    let other = folder.path().join(latin_1);
    fs::create_dir(&other).unwrap();
    let mut push =
        cli::command(&node.url, &["packages", "push", "--producer", "ci", "--subject", "s", "--allow-empty"]);
    push.arg(&other);
    let refused = cli::finish(push, "");
    assert!(refused.code == 2 && refused.remarks.contains("--name"), "{refused:?}");
    assert!(node.stop().success());
}

#[test]
fn a_refused_push_names_the_package_that_it_leaves_open() {
    let folder = tempfile::tempdir().unwrap();
    let site = folder.path().join("site");
    fs::create_dir(&site).unwrap();
    fs::write(site.join("large"), vec![1; 2 << 20]).unwrap();
    let node = Start::on(&folder.path().join("data")).arguments(&["--tenant-files-max-mib", "1"]).start().unwrap();
    until("it has a ledger", || node.get("/packages").status == 200);
    let long = format!("log={}", "x".repeat(16 << 10));
    let refused = push(&node, &site, &["--provenance", &long]);
    assert!(refused.code == 2 && refused.remarks.contains("--provenance"), "{refused:?}");
    assert_eq!(node.get("/packages").json()["items"], json!([]), "nothing was made");
    let refused = push_by_hand(&node, &site);
    let open: Value = node.get("/packages").json()["items"][0].clone();
    assert!(refused.code == 5 && refused.remarks.contains(open["id"].as_str().unwrap()), "{refused:?}");
    assert!(node.stop().success());
}

fn write_files(folder: &Path, paths: &[&str]) {
    for path in paths {
        fs::create_dir_all(folder.join(path).parent().unwrap()).unwrap();
        fs::write(folder.join(path), path).unwrap();
    }
}

#[test]
fn private_files_are_refused_until_each_is_excluded_or_included() {
    let folder = tempfile::tempdir().unwrap();
    let (site, node) = (folder.path().join("site"), node(folder.path()));
    write_files(&site, &["index.html", ".env.example", ".well-known/a", ".git/config", ".git/HEAD", "api/.env.local"]);
    for (options, named) in [
        (&[][..], ": .git, api/.env.local."),
        (&["--gitignore"], ": api/.env.local."),
        (&["--include-private", ".env*"], ": .git."),
    ] {
        let refused = push(&node, &site, options);
        assert!(refused.code == 5 && refused.remarks.contains(named), "{refused:?}");
    }
    assert_eq!(node.get("/packages").json()["items"], json!([]));
    assert_eq!(push(&node, &site, &["--exclude", ".git", "--exclude", ".env.local"]).json()["file_count"], 3);
    let included = ["--include-private", ".git", "--include-private", "/api/.env.local"];
    assert_eq!(push(&node, &site, &included).json()["file_count"], 6);
    assert!(node.stop().success());
}

#[test]
fn a_folder_without_files_is_pushed_only_on_request() {
    let folder = tempfile::tempdir().unwrap();
    let (site, node) = (folder.path().join("site"), node(folder.path()));
    fs::create_dir_all(site.join("assets")).unwrap();
    let refused = push(&node, &site, &[]);
    assert!(refused.code == 5 && refused.remarks.contains("--allow-empty"), "{refused:?}");
    assert_eq!(push(&node, &site, &["--allow-empty"]).json()["file_count"], 0);
    assert!(node.stop().success());
}

#[test]
fn a_pull_refuses_keeps_or_deletes_the_files_that_are_not_in_the_package() {
    let folder = tempfile::tempdir().unwrap();
    let ([site, copy, outside], node) =
        (["site", "copy", "outside"].map(|name| folder.path().join(name)), node(folder.path()));
    write_files(&site, &["index.html", "docs/new.html"]);
    let pushed = push(&node, &site, &[]).json();
    let pull = |more: &[&str]| {
        cli::run(&node.url, &[&["packages", "pull", pushed["id"].as_str().unwrap(), text(&copy)], more].concat())
    };
    write_files(&outside, &["kept"]);
    write_files(&copy, &["docs/old.html", "old/deep/a", ".git/HEAD"]);
    symlink(&outside, copy.join("link")).unwrap();
    let refused = pull(&[]);
    assert!(refused.code == 5 && refused.remarks.contains("docs/old.html, link, old/deep/a."), "{refused:?}");
    assert_eq!(pull(&["--delete-extra"]).code, 5, "it looks like a clone");
    assert_eq!(names(&copy), [".git", "docs", "link", "old"]);
    assert_eq!(pull(&["--keep-extra"]).json()["fetched"], 2);
    fs::remove_dir_all(copy.join(".git")).unwrap();
    assert_eq!(pull(&["--delete-extra"]).json()["deleted"], 3);
    assert_eq!([names(&copy), names(&outside)], [vec!["docs", "index.html"], vec!["kept"]]);
    // An interrupted pull leaves partial downloads.
    write_files(&copy, &[&format!("docs/.plimsoll-{}", "0".repeat(64))]);
    assert_eq!(pull(&[]).json()["fetched"], 0);
    assert!(node.stop().success());
}
