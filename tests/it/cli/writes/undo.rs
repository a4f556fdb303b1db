//! `plimsoll artifacts undo` and `redo`, and what other commands say of undone writes.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use plimsoll_tests::cluster::until;
use plimsoll_tests::machine::{self, not_run};
use serde_json::json;

use super::{Store, assert_has, status};
use crate::cli::dev_run::Regions;

#[test]
fn an_undo_gives_the_state_of_the_remaining_writes_and_the_printed_redo_reverses_it() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "good", json!({"status": "approved", "attributes": {"owner": "ann"}}));
    let good = store.get("spec");
    store.post("ci", "spec", "bad", json!({"status": "rejected", "attributes": {"owner": "bot"}}));
    store.post("ci", "new", "made", status("draft"));
    let bad = store.get("spec");

    let dry = store.in_words("artifacts undo --author ci --dry-run --yes");
    let examples = "  new: will look deleted\n  spec: status rejected → approved, owner bot → ann\n";
    assert_eq!(dry.answers, format!("This would undo 2 writes. For example:\n{examples}"));
    let unasked = store.shell("plimsoll artifacts undo --author ci", "y\n");
    assert!(unasked.code == 5 && unasked.remarks.contains("would undo 2 writes. Add --yes"), "{unasked:?}");
    assert_eq!(store.get("spec"), bad);

    let undone = store.in_words("artifacts undo --author ci --since 1h --yes");
    assert_eq!((undone.code, &*undone.answers), (0, "Undid 2 writes.\n"));
    assert_eq!(store.get("spec"), good);
    assert_has(&store.in_words("get new").remarks, "plimsoll artifacts redo --artifact new");
    assert_has(&store.in_words("artifacts undelete new").answers, "plimsoll artifacts redo --artifact new");
    let again = store.run("artifacts undo --author ci").json();
    assert_eq!((&again["changed"], &again["unchanged"]), (&json!(0), &json!(2)));

    assert!(!store.in_words("history spec").answers.contains("rejected"));
    for command in ["history spec --undone", "artifacts log --artifact spec"] {
        let text = store.in_words(command).answers;
        let marked = Vec::from_iter(text.lines().filter(|line| line.contains("(undone at ")));
        assert!(marked.len() == 1 && marked[0].contains("rejected") && marked[0].ends_with(" by ops)"), "{text}");
        assert_has(&text, "approved, owner=ann");
    }

    store.follow_advice(&undone.remarks);
    assert_eq!((store.get("spec"), &store.get("new")["status"]), (bad, &json!("draft")));
}

#[test]
fn an_empty_or_contradictory_selection_is_refused() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "draft", "title": "Kept"}));
    let before = store.get("spec");
    for (options, message) in [
        ("undo", "select the writes to undo"),
        ("redo", "select the writes to redo"),
        ("erase --field title", "select the writes to erase"),
        ("undo --prefix ''", "--prefix"),
        ("undo --prefix sp", "--literal-prefix"),
        ("erase --prefix spec --field title", "--literal-prefix"),
        ("undo --author '' --since 1h", "--author"),
        ("undo --since 1h --until 2h", "is later than --until"),
        ("undo --since 14:00", "such as"),
        ("erase --artifact spec", "--field"),
        ("erase --artifact spec --field status", "title, url or attribute:NAME"),
        ("erase --deletions --field title", "a deletion has no values"),
        ("erase --artifact spec --field title --token secret-of-ann", "scope"),
    ] {
        let refused = store.in_words(&format!("artifacts {options} --yes"));
        assert!(refused.code == 2 && refused.remarks.contains(message), "{options}: {refused:?}");
    }
    assert_eq!(store.get("spec"), before);
}

#[test]
fn the_redo_of_a_literal_prefix_is_literal_too() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", status("draft"));
    let undone = store.in_words("artifacts undo --prefix sp --literal-prefix --yes");
    assert_eq!((undone.code, &*undone.answers), (0, "Undid 1 write.\n"));
    store.follow_advice(&undone.remarks);
    assert_eq!(store.get("spec")["status"], "draft");
}

#[test]
fn on_a_terminal_only_the_counted_writes_change_and_only_after_a_yes() {
    if let Err(why) = machine::command("script", &["--version"]) {
        return not_run("the question of undo", &why);
    }
    let store = Store::start(&[]);
    store.post("ci", "counted", "t-1", status("draft"));
    let answer = |reply: &str, meanwhile: &dyn Fn()| {
        let mut terminal = store.shell_command("script -qec 'plimsoll artifacts undo --author ci' /dev/null");
        let mut terminal = terminal.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut screen = BufReader::new(terminal.stdout.take().unwrap()).lines();
        assert!(screen.any(|line| line.unwrap().contains("Undo 1 write? [y/N]")));
        meanwhile();
        let mut keyboard = terminal.stdin.take().unwrap();
        keyboard.write_all(reply.as_bytes()).unwrap();
        terminal.wait().unwrap().code()
    };
    assert_eq!(answer("\n", &|| ()), Some(5));
    assert_eq!(store.run("get counted").code, 0);
    assert_eq!(answer("y\n", &|| drop(store.post("ci", "later", "t-2", status("draft")))), Some(0));
    assert_eq!([store.run("get counted").code, store.run("get later").code], [5, 0]);
}

#[test]
fn a_repeat_of_an_undone_transition_names_redo() {
    let store = Store::start(&[]);
    let post = || store.post("ci", "-my spec", "it's", status("draft"));
    post();
    assert_eq!(store.run("artifacts undo --author ci --yes").json()["changed"], 1);
    let repeated = post();
    assert_eq!(store.run("list --all").answers, "");
    store.follow_advice(&repeated.remarks);
    assert_eq!(store.run("list --all").json()["status"], "draft");
}

#[test]
fn undelete_names_the_undo_that_gives_a_revived_artifact_its_values() {
    let store = Store::start(&[]);
    store.post("ann", "spec", "t-1", json!({"status": "approved", "title": "Refunds"}));
    assert_eq!(store.run("artifacts delete spec").code, 0);
    store.post("ci", "spec", "t-2", status("merged"));
    assert_has(
        &store.in_words("artifacts undelete --since 1h").remarks,
        "plimsoll artifacts undo --deletions --since ",
    );
    let left = store.in_words("artifacts undelete spec");
    assert!(left.code == 0 && store.get("spec")["title"].is_null(), "{left:?}");
    store.follow_advice(&left.answers);
    let restored = store.get("spec");
    assert_eq!((&restored["status"], &restored["title"]), (&json!("merged"), &json!("Refunds")));
}

#[test]
fn an_undo_names_what_it_cannot_take_back() {
    let store = Store::start(&[]);
    let dated = |status: &str, time: &str| json!({"status": status, "occurred_at": time});
    store.post("ann", "repeated", "t-1", status("approved"));
    store.post("ci", "repeated", "t-2", status("rejected"));
    store.post("ann", "repeated", "t-3", status("rejected"));
    store.post("ann", "moved", "t-4", dated("draft", "2024-03-01T10:00:00Z"));
    store.post("ci", "moved", "t-4", dated("draft", "2024-03-01T03:00:00Z"));
    assert_has(&store.in_words("artifacts log --author ci --artifact moved").answers, "  t-4  (backdated at ");
    let text = store.in_words("artifacts undo --author ci --dry-run").answers;
    for part in ["cannot be undone:\n", "\n  repeated (t-3): ", "\n  moved (t-4): "] {
        assert_has(&text, part);
    }
    let undone = store.run("artifacts undo --author ci --yes");
    assert_eq!((undone.code, &undone.problem()["type"]), (6, &json!("urn:plimsoll:client:incomplete")));
    let done = &undone.lines()[0];
    let mut reasons =
        Vec::from_iter(done["remainders"].as_array().unwrap().iter().map(|one| one["reason"].as_str().unwrap()));
    reasons.sort_unstable();
    assert_eq!((&done["changed"], reasons), (&json!(1), vec!["earlier_time", "repeated_status"]));

    let only_repeated = store.in_words("artifacts undo --author ci --artifact repeated --yes");
    assert!(only_repeated.code == 0 && only_repeated.answers.contains("repeated (t-3): "), "{only_repeated:?}");
    let nothing_else = store.in_words("artifacts undo --author ci --artifact moved --yes");
    assert!(nothing_else.code == 6 && nothing_else.remarks.contains("1 listed effect"), "{nothing_else:?}");
}

#[test]
fn during_a_partition_an_undo_does_its_work_and_names_the_missing_region() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let status_at = |url: &str, artifact: &str| dev.run(url, &["get", artifact]).code;
    dev.order("cut ap");
    assert_eq!(dev.run(eu, &["set", "job/near", "wrong"]).code, 0);
    assert_eq!(dev.run(ap, &["set", "job/far", "wrong"]).code, 0);
    let undo = || dev.run(eu, &["artifacts", "undo", "--prefix", "job/", "--yes"]);
    let partial = undo();
    let result = &partial.lines()[0];
    assert_eq!((partial.code, &result["changed"], &result["regions_missing"]), (3, &json!(1), &json!(["ap"])));
    assert_has(partial.problem()["detail"].as_str().unwrap(), "region ap");
    assert_eq!([status_at(eu, "job/near"), status_at(ap, "job/far")], [5, 0]);

    assert_eq!(dev.run(eu, &["set", "job/repaired", "right"]).code, 0);
    assert_eq!(dev.run(ap, &["set", "job/later", "wrong"]).code, 0);
    dev.order("heal");
    let problem = partial.problem();
    let (_, advice) = problem["detail"].as_str().unwrap().split_once("run: plimsoll ").unwrap();
    let finished = dev.run(eu, &Vec::from_iter(advice.split(' ').chain(["--yes"]))).json();
    assert_eq!((&finished["changed"], &finished["unchanged"]), (&json!(2), &json!(1)));
    until("ap has the undo", || [status_at(ap, "job/far"), status_at(ap, "job/later")] == [5, 5]);
    assert_eq!(status_at(eu, "job/repaired"), 0);
}

#[test]
fn the_command_for_after_a_partition_takes_the_later_writes_of_the_other_side_and_names_those_of_this_side() {
    let dev = Regions::start();
    let [eu, _, ap] = &dev.urls;
    let write = |url: &str, artifact: &str| assert_eq!(dev.run(url, &["set", artifact, "wrong"]).code, 0);
    dev.order("cut ap");
    write(eu, "job/near");
    let logged = dev.run(eu, &["artifacts", "log", "--artifact", "job/near"]).json();
    let author = logged["author"].as_str().unwrap();
    let partial =
        dev.in_words(eu, &["artifacts", "undo", "--author", author, "--prefix", "job/", "--since", "2h", "--yes"]);
    assert!(partial.code == 3 && !partial.remarks.contains("artifacts delete"), "{partial:?}");
    write(ap, "job/far");
    write(eu, "job/corrected");
    dev.order("heal");
    let advice = partial.remarks.split_once("has them, run: plimsoll ").unwrap().1.lines().next().unwrap();
    for _ in 0..2 {
        let finished = dev.in_words(eu, &Vec::from_iter(advice.split(' ').chain(["--yes"])));
        assert_eq!(finished.code, 6, "{finished:?}");
        assert_has(&finished.remarks, "plimsoll artifacts delete --if-undone job/far job/near\n");
        assert_has(&finished.remarks, "has spared 1 later write");
    }
    assert_eq!(dev.run(eu, &["list", "--prefix", "job/", "--all"]).json()["artifact_id"], "job/corrected");
}

#[test]
fn until_includes_the_whole_second_minute_or_day_that_the_log_has_printed() {
    let store = Store::start(&[]);
    store.post("ci", "spec", "t-1", status("rejected"));
    let line = store.in_words("artifacts log").answers;
    for time in [&line[..20], &format!("{}Z", &line[..16]), &line[..10]] {
        let undone = store.in_words(&format!("artifacts undo --since {time} --until {time} --yes"));
        assert_eq!((undone.code, &*undone.answers), (0, "Undid 1 write.\n"), "{time}");
        store.follow_advice(&undone.remarks);
    }
    assert_eq!(store.logged(&format!("--until {}.0Z", &line[..19])), [""; 0], "a fraction makes it exact");
}

#[test]
fn a_selection_that_matches_nothing_fails_and_a_repeat_does_not() {
    let store = Store::start(&[]);
    store.post("ci", "spec", "t-1", json!({"status": "draft", "title": "Refunds"}));
    assert_eq!(store.run("artifacts delete spec --token secret-of-ci").code, 0);
    std::fs::write(store.folder.path().join("text"), "Refunds").unwrap();
    for command in [
        "undelete --since 1h",
        "erase --containing-file text --yes",
        "erase --field title --yes",
        "undo --yes",
        "redo --yes",
    ] {
        let codes =
            ["cii", "ci", "ci"].map(|author| store.in_words(&format!("artifacts {command} --author {author}")).code);
        assert_eq!(codes, [5, 0, 0], "{command}");
    }
    for options in ["undo --author cii --dry-run", "erase --artifact spec --field attribute:onwer --yes"] {
        assert_eq!(store.in_words(&format!("artifacts {options}")).code, 5, "{options}");
    }
}

#[test]
fn the_log_and_the_preview_name_pull_requests() {
    let store = Store::start(&[]);
    let url = |number: u32| format!("https://github.com/acme/web/pull/{number}");
    assert_eq!(store.run(&format!("set spec draft --pull-request {}", url(9))).code, 0);
    let swap = format!("set spec --pull-request {} --remove-pull-request {} --token secret-of-ci", url(4), url(9));
    assert_eq!(store.run(&swap).code, 0);
    let log = store.in_words("artifacts log --author ci").answers;
    assert_has(&log, "  linked acme/web#4, removed ref acme/web pull-request-9  ");
    let preview = store.in_words("artifacts undo --author ci --dry-run").answers;
    assert_has(&preview, "  spec: refs 2 → 1, unlinks acme/web#4, links acme/web#9\n");
}
