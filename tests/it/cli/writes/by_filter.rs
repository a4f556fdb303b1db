//! `plimsoll artifacts delete` with the filters of `list`.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use plimsoll_tests::machine::{self, not_run};
use serde_json::json;

use super::{Store, assert_has, status};
use crate::cli::dev_run::Regions;

const ALL: [&str; 5] = ["builds-other/1", "builds/1", "builds/2", "builds/3", "builds/4"];

/// All are done since 2020, except that `builds/3` still runs and `builds/4` is new. `builds/2` is marked to be kept.
fn builds() -> Store {
    let store = Store::start(&[]);
    for artifact in ALL {
        let mut fields =
            json!({"status": "Done", "attributes": {"owner": "ann"}, "occurred_at": "2020-01-01T00:00:00Z"});
        match artifact {
            "builds/2" => fields["attributes"] = json!({"labels": ["keep", "release"], "owner": "bob"}),
            "builds/3" => fields["status"] = "running".into(),
            "builds/4" => fields = status("done"),
            _ => {}
        }
        store.post("ci", artifact, artifact, fields);
    }
    store
}

fn ids(store: &Store) -> Vec<String> {
    store.run("list --all").lines().iter().map(|item| item["artifact_id"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn it_shows_what_it_would_delete_and_the_printed_command_reverses_only_that() {
    let store = builds();
    let old = "artifacts delete --prefix builds/ --group done --older-than 90d";
    let examples = "  builds/1: Done since 2020-01-01T00:00:00Z\n  builds/2: Done since 2020-01-01T00:00:00Z\n";
    let dry = store.in_words(&format!("{old} --dry-run --yes"));
    assert_eq!(dry.answers, format!("This would delete 2 artifacts. For example:\n{examples}"));
    let unasked = store.shell(&format!("plimsoll {old}"), "y\n");
    assert!(unasked.code == 5 && unasked.remarks.contains("would delete 2 artifacts. Add --yes"), "{unasked:?}");
    assert_eq!(ids(&store), ALL);

    let before = store.get("builds/2");
    assert_eq!(store.run("artifacts delete builds/3").code, 0);
    let done = store.in_words(&format!("{old} --yes"));
    assert_eq!((done.code, &*done.answers), (0, "Deleted 2 artifacts.\n"));
    assert_eq!(ids(&store), ["builds-other/1", "builds/4"]);
    let again = store.in_words(&format!("{old} --yes"));
    assert!(again.code == 5 && again.remarks.contains("no artifact"), "{again:?}");
    assert_eq!(store.run("artifacts delete builds/4").code, 0);
    store.follow_advice(&done.remarks);
    assert_eq!((ids(&store), store.get("builds/2")), (ALL[..3].iter().map(ToString::to_string).collect(), before));
}

/// Elasticsearch once deleted everything if the query was missing (elastic/elasticsearch#23632).
#[test]
fn a_typing_error_deletes_nothing_even_with_yes() {
    let store = builds();
    for (options, code, message) in [
        ("", 2, "name the artifacts"),
        ("--force --literal", 2, "name the artifacts"),
        ("--prefix '' --group done --force", 2, "--prefix must not be empty"),
        ("--search ' ' --force", 2, "--search must have a word"),
        ("--prefix builds", 2, "--literal-prefix"),
        ("--prefix builds/ builds/1", 2, "cannot be combined"),
        ("builds/1 --dry-run", 2, "cannot be combined"),
        ("--group done --if-undone", 2, "ARTIFACT_ID"),
        ("--older-than 90", 2, "must be a duration"),
        ("--older-than 2206-01-01", 5, "in the future"),
        ("--except-group runing", 5, "--except-group runing excludes nothing"),
        ("--except-group running,fialed", 5, "--except-group fialed excludes nothing"),
        ("--except-status Running", 5, "--except-status Running excludes nothing"),
        ("--except-status done", 5, r#"--except-status done does not exclude "builds-other/1""#),
        ("--group done --except-group running", 5, "excludes nothing"),
        ("--attribute owner!=eve", 5, "owner=eve"),
        ("--except-attribute owner=Bob --literal", 5, "Did you mean"),
        ("--prefix builds-other/ --except-attribute owner=bob", 5, "excludes nothing"),
        ("--without-attribute lables", 5, "No artifact has an attribute"),
        ("--any-attribute owner=ann --any-attribute owner=Bob", 5, "Did you mean"),
    ] {
        let refused = store.in_words(&format!("artifacts delete {options} --yes"));
        assert!(refused.code == code && refused.remarks.contains(message), "{options}: {refused:?}");
    }
    assert_eq!(ids(&store), ALL);

    let overlapping = "--except-attribute labels=keep --without-attribute labels --except-group RUNNING";
    assert_eq!(store.run(&format!("artifacts delete {overlapping} --dry-run")).json()["deleted"], 3);
    let forced = store.in_words("artifacts delete --prefix builds --literal-prefix --except-group x --force --yes");
    assert_has(&forced.remarks, "warning: --except-group x excludes nothing");
    assert_eq!((forced.code, ids(&store).len()), (0, 0));
    store.follow_advice(&forced.remarks);
    assert_eq!(ids(&store), ALL);
}

/// Deleting by query fails in Elasticsearch if a document changes meanwhile (elastic/elasticsearch-js#518).
#[test]
fn an_artifact_that_changes_during_the_question_is_spared() {
    if let Err(why) = machine::command("script", &["--version"]) {
        return not_run("the question of delete", &why);
    }
    let store = builds();
    let answer = |reply: &str, meanwhile: &dyn Fn()| {
        let mut terminal = store.shell_command("script -qec 'plimsoll artifacts delete --group done' /dev/null");
        let mut terminal = terminal.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut screen = BufReader::new(terminal.stdout.take().unwrap()).lines();
        assert!(screen.any(|line| line.unwrap().contains("Delete 4 artifacts? [y/N]")));
        meanwhile();
        let mut keyboard = terminal.stdin.take().unwrap();
        keyboard.write_all(reply.as_bytes()).unwrap();
        let rest = String::from_iter(screen.map(Result::unwrap));
        (terminal.wait().unwrap().code(), rest)
    };
    assert_eq!(answer("\n", &|| ()).0, Some(5));
    let (code, screen) = answer("y\n", &|| {
        store.post("ann", "builds/1", "retitled", json!({"title": "Still needed"}));
        store.post("ann", "builds/5", "new", status("done"));
    });
    assert_has(&screen, "Deleted 3 artifacts.Spared 1 artifact that changed after the list was read:  builds/1");
    assert_eq!((code, ids(&store).join(" ")), (Some(0), "builds/1 builds/3 builds/5".to_owned()));
}

/// Large selections have failed elsewhere after their first page (gbif/pipelines#197).
#[test]
fn several_pages_with_the_longest_ids_are_deleted_and_come_back() {
    let store = Store::start(&[]);
    let line = |number| json!({"artifact_id": format!("{number:\"<256}"), "transition_id": format!("t-{number}"), "status": "done"});
    store.node.post_batch(&String::from_iter((0..2_100).map(|number| format!("{}\n", line(number)))));
    let done = store.run("artifacts delete --status done --yes").json();
    assert_eq!((&done["deleted"], ids(&store).len()), (&json!(2_100), 0));
    store.follow_advice(&format!("run: {}", done["command"].as_str().unwrap()));
    assert_eq!(ids(&store).len(), 2_100);
}

#[test]
fn a_node_that_is_cut_off_deletes_by_filter_only_if_it_is_forced() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    for artifact in ["builds/1", "builds/2"] {
        assert_eq!(dev.run(ap, &["set", artifact, "done"]).code, 0);
    }
    dev.order("cut ap");
    assert_eq!(dev.run(eu, &["set", "builds/1", "running"]).code, 0);
    let delete = ["artifacts", "delete", "--group", "done", "--yes"];
    let refused = dev.run(ap, &delete);
    assert!(refused.code == 3 && refused.remarks.contains("--force"), "{refused:?}");
    assert_eq!(dev.send(ap, "POST /retirements", r#"{"artifacts": []}"#).problem(), "not-ready");
    assert_eq!(dev.run(ap, &[&delete[..], &["--search", "2", "--force"]].concat()).json()["deleted"], 1);
    dev.order("heal");
    assert_eq!(dev.run(ap, &delete).code, 5);
    assert_eq!(dev.run(ap, &["list", "--all"]).json()["status"], "running");
}
