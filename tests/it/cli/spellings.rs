//! The commands of 0.1.5 keep working, and give what their spellings below a noun give.

use std::fs;

use plimsoll_tests::cli::{Run, run, run_with, text};
use plimsoll_tests::trace::transition;

use super::{NOWHERE, node};

const RELEASED: &str = "dev where compare repositories deployed environments environment track post get list cursor watch history \
    explain delete undelete import mirror directive push pull packages package manifest validation serve tls backup restore migrate \
    export status members leave forget ledger events bench completions man";

/// The old spelling, the new one, and the exit code. Each can run twice with the same result. `@` is a folder.
const PAIRS: &[(&str, &str, i32)] = &[
    ("post @/one.json", "artifacts post @/one.json", 0),
    ("import @/none.ndjson", "artifacts import @/none.ndjson", 2),
    ("get spec", "artifacts get spec", 0),
    ("list --all", "artifacts list --all", 0),
    ("history spec", "artifacts history spec", 0),
    ("cursor spec", "artifacts cursor spec", 0),
    ("explain spec", "artifacts explain spec", 0),
    ("watch --from nowhere", "artifacts watch --from nowhere", 5),
    ("delete other", "artifacts delete other", 5),
    ("undelete spec", "artifacts undelete spec", 0),
    ("mirror --migration", "artifacts mirror --migration", 0),
    ("export --data-dir @/none @/out", "artifacts export --data-dir @/none @/out", 2),
    ("directive get login", "directives get login", 0),
    ("directive list", "directives list", 0),
    ("directive retire none", "directives delete none", 5),
    ("push @/none --producer ci --subject s", "packages push @/none --producer ci --subject s", 2),
    ("pull PACKAGE @/copy", "packages pull PACKAGE @/copy", 0),
    ("manifest PACKAGE", "packages manifest PACKAGE", 0),
    ("packages --name site --limit 5", "packages list --name site --limit 5", 0),
    ("package PACKAGE", "packages get PACKAGE", 0),
    ("package 00c0ffee00c0ffee --delete", "packages delete 00c0ffee00c0ffee", 5),
    ("environments --limit 5", "environments list --limit 5", 0),
    ("environment list", "environments get list", 0),
    ("environment list --history --all", "environments history list --all", 0),
    ("environment none --delete", "environments delete none", 5),
    ("repositories --limit 5", "repositories list --limit 5", 0),
    ("status", "cluster status", 0),
    ("members", "cluster members", 0),
    ("leave", "cluster leave", 5),
    ("forget 00c0ffee00c0ffee", "cluster forget 00c0ffee00c0ffee", 5),
    ("ledger status", "cluster ledger status", 0),
    ("events", "cluster events", 0),
    ("tls show @/none", "cluster tls show @/none", 2),
    ("migrate --data-dir @/none", "cluster migrate --data-dir @/none", 2),
    ("bench post --connections 0", "cluster bench post --connections 0", 2),
];

#[test]
fn every_released_command_is_known() {
    assert_eq!(RELEASED.split(' ').count(), 41);
    for name in RELEASED.split(' ') {
        assert_eq!(run(NOWHERE, &[name, "--help"]).code, 0, "{name}");
    }
}

#[test]
fn an_old_spelling_gives_the_json_and_the_exit_code_of_the_new_one() {
    let ((node, _data), folder) = (node(), tempfile::tempdir().unwrap());
    let (one, site) = (folder.path().join("one.json"), folder.path().join("site"));
    fs::write(&one, transition("spec", "t-1", "draft", &[]).to_string()).unwrap();
    fs::create_dir(&site).unwrap();
    fs::write(site.join("index.html"), "hello").unwrap();
    assert_eq!(run(&node.url, &["post", text(&one)]).code, 0);
    assert_eq!(run_with(&node.url, &["directive", "put", "login", "-"], "Log in.").code, 0);
    let pushed = run(&node.url, &["push", text(&site), "--producer", "ci", "--subject", "s"]).json();
    let package = pushed["id"].as_str().unwrap();
    assert_eq!(run(&node.url, &["pull", package, text(&folder.path().join("copy"))]).code, 0);
    // An environment may have the name of a verb.
    assert_eq!(run(&node.url, &["deployed", pushed["manifest_digest"].as_str().unwrap(), "--to", "list"]).code, 0);

    let call = |line: &str| -> Run {
        let line = line.replace('@', text(folder.path())).replace("PACKAGE", package);
        run(&node.url, &line.split(' ').collect::<Vec<_>>())
    };
    let mut wrong = Vec::new();
    for (old, new, code) in PAIRS {
        let (by_old, by_new) = (call(old), call(new));
        if (by_old.code, by_new.code) != (*code, *code) || by_old.answers != by_new.answers {
            wrong.push(format!("{old}: {by_old:?}\n{new}: {by_new:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
