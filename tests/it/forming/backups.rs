//! Backups with managed tokens, and of the projection store alone.

use std::env;
use std::os::unix::fs::symlink;

use plimsoll_tests::root;

use super::*;

#[test]
fn the_projection_store_alone_is_restored_with_its_tokens_and_revocations() {
    let [mut tokyo, mut paris] = form(only_projections(machines()));
    tokyo.post("spec");
    let secrets = ["kept", "before", "after"].map(|name| tokyo.create_token(name));
    tokyo.revoke("before");
    assert_line(&tokyo.succeeds("backup backup.tar"), &["tokens: 3"]);
    let compare = format!("restore backup.tar --check --compare {}", tokyo.node().url);
    assert_line(&tokyo.succeeds(&compare), &["has nothing that the backup lacks"]);
    assert!(
        tokyo.metrics().lines().any(|line| line.starts_with("plimsoll_backup_age_seconds ") && !line.ends_with("NaN"))
    );
    tokyo.revoke("after");
    tokyo.create_token("new");
    tokyo.revoke(&tokyo.create_token("brief"));
    let compared = tokyo.succeeds(&compare);
    assert_line(&compared, &["newer revocations: after (", "newer tokens: new ("]);
    assert!(["kept", "before", "brief"].iter().all(|name| !compared.contains(name)), "{compared}");
    tokyo.wipe();
    paris.wipe();

    let restore = tokyo.run("restore backup.tar --data-dir data");
    assert_eq!(restore.code, 0, "{restore:?}");
    assert_line(&restore.remarks, &["revoked", "work again"]);
    assert_eq!(["  kept (", "  before (", "  after ("].map(|name| restore.remarks.contains(name)), [true, false, true]);
    tokyo.start();
    paris.start();
    for machine in [&tokyo, &paris] {
        until("it has the data", || machine.has("spec"));
        assert_eq!(secrets.each_ref().map(|secret| machine.answer_to(secret)), [200, 401, 200]);
        assert_eq!(machine.node().get("/directives").problem(), "product-unavailable");
    }
}

#[test]
fn a_restore_applies_the_revocations_of_newer_backups_and_of_compared_nodes() {
    let mut tokyo = single();
    tokyo.start();
    let secrets = ["kept", "saved", "running"].map(|name| tokyo.create_token(name));
    let backup = tokyo.succeeds("backup backups --output json");
    let name = serde_json::from_str::<Value>(&backup).unwrap()["name"].take();
    tokyo.revoke("saved");
    tokyo.succeeds("backup backups");
    tokyo.revoke("running");
    let compare = format!("--compare {}", tokyo.node().url);
    let cases = [
        ("plain", String::new(), [200, 401, 200]),
        ("compared", compare.clone(), [200, 401, 401]),
        ("values", "--revive-erased-values".to_owned(), [200, 401, 200]),
        ("revived", format!("{compare} --revive-revoked-tokens"), [200, 200, 200]),
    ];
    for (data, options, answers) in &cases {
        let restore =
            tokyo.run(&format!("restore backups --backup {} --data-dir {data} {options}", name.as_str().unwrap()));
        assert_eq!(restore.code, 0, "{restore:?}");
        assert_eq!(has_line(&restore.remarks, &["this restore revokes", "saved ("]), answers[1] == 401, "{restore:?}");
    }
    for (data, _, answers) in cases {
        tokyo.wipe();
        fs::rename(tokyo.path(data), tokyo.path("data")).unwrap();
        tokyo.start();
        assert_eq!(secrets.each_ref().map(|secret| tokyo.answer_to(secret)), answers, "{data}");
    }
}

#[test]
fn a_node_that_lacks_a_revocation_replaces_no_backup() {
    let mut tokyo = single();
    tokyo.start();
    tokyo.create_token("leaked");
    tokyo.succeeds("backup before.tar");
    tokyo.revoke("leaked");
    tokyo.succeeds("backup after.tar");
    tokyo.wipe();
    tokyo.succeeds("restore before.tar --data-dir data");
    tokyo.start();
    assert_line(&tokyo.fails("backup after.tar"), &["tokens: 1", "--accept-missing-writes"]);
    tokyo.succeeds("backup before.tar");
}

#[test]
fn a_member_that_is_behind_is_refused_until_it_has_caught_up() {
    let [mut tokyo, mut paris] = form(only_projections(machines()));
    assert_replicates(&tokyo, &paris, "shared");
    paris.stop();
    tokyo.post("missed");
    let file = tokyo.path("backup.tar");
    let backup = format!("backup {}", text(&file));
    tokyo.succeeds(&backup);
    let saved = fs::read(&file).unwrap();
    tokyo.stop();
    paris.start();
    paris.until_ready_for_posts();
    paris.post("as-many");
    assert_line(&paris.fails(&backup), &["a backup of this cluster", "transitions: 1,"]);
    assert!(fs::read(&file).unwrap() == saved);

    // It catches up while the command waits.
    std::thread::scope(|scope| {
        let command = paris.command(&backup);
        let waiting = scope.spawn(|| finish(command, ""));
        tokyo.start();
        assert_eq!(waiting.join().unwrap().code, 0);
    });
    assert_line(&tokyo.succeeds("restore backup.tar --check"), &["transitions: 3,"]);
}

#[test]
fn a_drill_with_the_settings_of_a_member_serves_plain_http_on_loopback() {
    let [mut tokyo, paris] = machines();
    tokyo.set_https();
    let [mut tokyo, _paris] = form([tokyo, paris]);
    let secret = tokyo.create_token("ci");
    tokyo.succeeds(&format!("set spec draft --token {secret}"));
    tokyo.succeeds("backup backups");
    tokyo.wipe();
    tokyo.succeeds("restore backups --data-dir data --drill");
    tokyo.start();
    assert!(tokyo.node().url.starts_with("http://"));
    assert_line(&tokyo.succeeds(&format!("list --token {secret}")), &["spec", "draft"]);
}

/// A later version has to accept these secrets. `PLIMSOLL_GOLDEN=write` writes the backup only if it is missing.
#[test]
fn golden_backup_of_format_3_is_restored() {
    let golden = root().join("tests/golden/backup/format-3");
    let secrets_file = golden.with_extension("tokens");
    let mut tokyo = single();
    symlink(&golden, tokyo.path("golden")).unwrap();
    if !golden.exists() && env::var("PLIMSOLL_GOLDEN").is_ok_and(|mode| mode == "write") {
        fs::create_dir(&golden).unwrap();
        tokyo.start();
        tokyo.post("spec");
        tokyo.write_ledger("login");
        let secrets = ["ci", "leaked"].map(|name| tokyo.create_token(name) + "\n");
        fs::write(&secrets_file, secrets.concat()).unwrap();
        tokyo.revoke("leaked");
        tokyo.succeeds("backup golden");
        tokyo.wipe();
    }
    let manifest = fs::read_dir(golden.join("backups")).unwrap().next().unwrap().unwrap().path();
    assert_eq!(serde_json::from_slice::<Value>(&fs::read(manifest).unwrap()).unwrap()["format"], 3);
    tokyo.succeeds("restore golden --data-dir data");
    tokyo.start();
    let secrets = fs::read_to_string(secrets_file).unwrap();
    let (valid, revoked) = secrets.trim().split_once('\n').unwrap();
    assert_eq!([valid, revoked].map(|secret| tokyo.answer_to(secret)), [200, 401]);
    for path in ["/projections/spec", "/directives/login"] {
        until("the token reads the data", || tokyo.get_with(valid, path).status == 200);
    }
    assert_eq!(tokyo.browse(&tokyo.sign_in(valid), "/console").status, 200);
    assert_line(&tokyo.succeeds("tokens list"), &["ci", "acme", " read,write ", "managed"]);
}

#[test]
fn a_backup_leaves_out_a_closed_ledger_only_if_that_is_empty() {
    let mut tokyo = single();
    tokyo.start();
    tokyo.post("spec");
    tokyo.stop();
    tokyo.set("only", "projections").start();
    tokyo.succeeds("backup backups");

    tokyo.unset("only").restart();
    tokyo.write_ledger("login");
    tokyo.set("only", "projections").restart();
    let refusal = tokyo.get_with(&operator_token(&tokyo.read("cluster.key")), "/backup");
    assert_eq!(refusal.problem(), "product-unavailable");
    assert!(refusal.text.contains("would lack the ledger"), "{}", refusal.text);
}

#[test]
fn a_restore_says_that_its_backup_has_no_tokens() {
    let mut tokyo = single();
    tokyo.set("only", "projections").start();
    tokyo.succeeds("backup backups");
    assert_line(&tokyo.run("restore backups --data-dir other").remarks, &["no managed API tokens"]);
}

#[test]
fn a_snapshot_that_no_member_can_correct_lists_its_valid_tokens() {
    let mut tokyo = single();
    tokyo.start();
    tokyo.create_token("kept");
    tokyo.revoke(&tokyo.create_token("gone"));
    tokyo.stop();
    tokyo.try_start(|start| start.arguments(&["--restored"])).unwrap();
    until("the token is listed", || has_line(&tokyo.read("log"), &["WARN", "work again", "kept ("]));
    assert!(!tokyo.read("log").contains("gone ("));
}

#[test]
fn all_nodes_name_a_member_that_was_missed_in_a_restore() {
    let [mut tokyo, mut paris, mut lima] = form(only_projections(machines()));
    tokyo.post("saved");
    tokyo.succeeds("backup backups");
    assert_replicates(&tokyo, &lima, "undone");
    tokyo.wipe();
    paris.wipe();
    tokyo.succeeds("restore backups --data-dir data");
    tokyo.start();
    paris.start();
    let advice = format!("Stop {}", lima.peer);
    tokyo.until_status_has(&["former cluster", &advice]);
    paris.until_status_has(&["joins neither", &advice]);
    lima.until_status_has(&["former cluster", "Stop this node"]);

    lima.wipe();
    lima.start();
    for machine in [&paris, &lima] {
        until("it has the restored data", || machine.has("saved"));
        assert!(!machine.has("undone"));
    }
}
