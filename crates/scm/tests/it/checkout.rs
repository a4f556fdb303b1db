//! The worker's work tree.

use std::fs;

use crate::source::{MAIN, Source, assert_fails};

#[tokio::test]
async fn nothing_of_a_build_reaches_the_next_one() {
    let source = Source::new();
    let mut base = source.commit("root");
    source.checkout().update(MAIN, &base, None).await.unwrap();
    for build in [
        "echo x > file; echo '*' > .gitignore; git init nested; mkdir -p a/b; chmod 500 a",
        "git switch -c topic; git commit --allow-empty -m x; touch .git/index.lock .git/shallow.lock",
        "git update-index --skip-worktree file; echo x > file",
        "echo x > .git/index; echo [ > .git/config; rm .git/HEAD",
        "rm file; ln -s ../source.git file",
        "git gc",
        "rm -rf .git/objects",
        "echo x > .git/shallow",
        "for f in .git/objects/pack/*.pack; do rm -f $f; echo x > $f; done",
        "rm -rf ../work",
        "rm -rf .git",
        "rm -rf .git; git init; git add .; git commit -m release",
        "rm -rf .git; ln -s ../source.git .git",
    ] {
        source.sh(&format!("cd ../work; {build}"));
        let head = source.commit("clean");
        assert_eq!(source.checkout().update(MAIN, &head, Some(&base)).await, Ok(()), "{build}");
        let found = source.sh("cd ../work; ls -A; cat file .git/HEAD; git status --short");
        assert_eq!(found, format!(".git\nfile\nclean\n{head}"), "{build}");
        base = head;
    }
}

#[tokio::test]
async fn earlier_fetches_outlast_an_unreachable_server() {
    let source = Source::new();
    let [a, b, c] = ["a", "b", "c"].map(|title| source.commit(title));
    source.checkout().update(MAIN, &b, Some(&a)).await.unwrap();
    fs::remove_dir_all(source.location()).unwrap();
    assert_fails(source.checkout().update(MAIN, &c, None).await, "does not appear to be a git repository");
    source.checkout().update(MAIN, &a, None).await.unwrap();
    assert_eq!(fs::read_to_string(source.path("work/file")).unwrap(), "a\n");
}

#[tokio::test]
async fn a_foreign_folder_is_not_cleaned() {
    for create in ["mkdir ../work", "git clone . ../work", "git worktree add ../work"] {
        let source = Source::new();
        let head = source.commit("a");
        source.checkout().update(MAIN, &head, None).await.unwrap();
        source.sh(&format!("mv ../work ../former; {create}; touch ../work/notes"));
        assert_fails(source.checkout().update(MAIN, &head, None).await, "is not empty");
        assert!(source.path("work/notes").exists());
    }
}

#[tokio::test]
async fn submodules_are_checked_out_cleaned_and_removed() {
    let source = Source::new();
    let without = source.commit("library");
    source.sh("git clone --bare . ../library.git; git clone $PWD ../clone; cd ../clone
        git -c protocol.file.allow=always submodule add ../library.git; git commit -m add; git push");
    for build in [":", "cd ../work/library; echo x | tee file junk", "echo x > ../work/.git/modules/library/HEAD"] {
        source.sh(build);
        source.checkout().update(MAIN, &source.id(MAIN), None).await.unwrap();
        assert_eq!(source.sh("cat ../work/library/*"), "library", "{build}");
    }
    source.checkout().update(MAIN, &without, None).await.unwrap();
    assert_eq!(source.sh("ls ../work"), "file");
}

#[tokio::test]
async fn changed_attributes_apply_to_unchanged_files() {
    let source = Source::new();
    source.checkout().update(MAIN, &source.commit("a"), None).await.unwrap();
    // Git rewrites a file that is as new as the index in any case.
    source.sh("cd ../work; touch -t 202001010000 file; git update-index --refresh");
    source.sh("git clone $PWD ../clone; cd ../clone; echo 'file eol=crlf' > .gitattributes; git add .gitattributes
        git commit -m crlf; git push");
    source.checkout().update(MAIN, &source.id(MAIN), None).await.unwrap();
    assert_eq!(fs::read_to_string(source.path("work/file")).unwrap(), "a\r\n");
}

#[tokio::test]
async fn files_that_cannot_be_removed_are_put_aside() {
    let source = Source::new();
    let head = source.commit("a");
    source.checkout().update(MAIN, &head, None).await.unwrap();
    // Root can remove any file but an immutable one, and other users cannot make one.
    if source.sh("mkdir ../work/out; touch ../work/out/stuck; chattr +i ../work/out/stuck || echo no") == "no" {
        return;
    }
    let aside = source.checkout().clean().await;
    source.sh("chattr -i ../work*/out/stuck");
    assert!(aside.unwrap().unwrap().join("out/stuck").exists());
    source.checkout().update(MAIN, &head, None).await.unwrap();
    assert_eq!(source.sh("ls -A ../work"), ".git\nfile");
}

#[tokio::test]
async fn a_filter_is_applied_to_files_that_were_checked_out_before_it() {
    let Some(home) = crate::environment::isolate(&[]) else { return };
    let source = Source::new();
    let head = source.commit("pointer");
    source.checkout().update(MAIN, &head, None).await.unwrap();
    fs::write(home.join("attributes"), "file filter=large").unwrap();
    let filter = "[core]\nattributesFile = ~/attributes\n[filter \"large\"]\nsmudge = sed s/pointer/content/\n";
    fs::write(home.join(".gitconfig"), filter).unwrap();
    source.checkout().update(MAIN, &head, None).await.unwrap();
    assert_eq!(source.sh("cat ../work/file"), "content");
}

#[tokio::test]
async fn a_submodule_that_cannot_exist_breaks_its_commit_and_one_whose_server_is_down_does_not() {
    let source = Source::new();
    let base = source.commit("library");
    source.sh("git clone --bare . ../library.git; git clone $PWD ../clone; cd ../clone
        git -c protocol.file.allow=always submodule add ../library.git; git commit -m add");
    for (change, is_broken) in [
        (format!("git update-index --cacheinfo 160000,{},library", "1".repeat(40)), true),
        (
            "git config -f .gitmodules submodule.library.url https://127.0.0.1:1/library.git; git add .".to_owned(),
            false,
        ),
    ] {
        source.sh(&format!("cd ../clone; {change}; git commit -m change; git push"));
        for base in [Some(&base), None] {
            let error = source.checkout().update(MAIN, &source.id(MAIN), base).await.unwrap_err();
            assert_eq!(matches!(error, plimsoll_scm::ScmError::BrokenCommit { .. }), is_broken, "{error}");
        }
    }
}

#[tokio::test]
async fn a_submodule_of_another_user_is_checked_out() {
    let Some(_) = crate::environment::isolate(&[("GIT_TEST_ASSUME_DIFFERENT_OWNER", "1")]) else { return };
    let source = Source::new();
    source.commit("library");
    source.sh("git clone --bare . ../library.git; git clone $PWD ../clone; cd ../clone
        git -c protocol.file.allow=always submodule add ../library.git; git commit -m add; git push");
    source.checkout().update(MAIN, &source.id(MAIN), None).await.unwrap();
    assert_eq!(source.sh("cat ../work/library/file"), "library");
}
