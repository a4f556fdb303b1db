//! The cluster key, and the operator token that commands derive from it.

use std::os::unix::fs::PermissionsExt as _;

use super::*;

#[test]
fn a_key_file_is_private_and_never_overwritten() {
    let tokyo = single();
    let said = tokyo.succeeds("cluster key --out new.key");
    let key = tokyo.read("new.key");
    assert_eq!(key.lines().count(), 1);
    assert!(!said.contains(key.trim()));
    assert_ne!(key.trim(), tokyo.read("cluster.key"));
    assert_eq!(fs::metadata(tokyo.path("new.key")).unwrap().permissions().mode() & 0o777, 0o600);
    assert_line(&tokyo.fails("cluster key --out new.key"), &["new.key", "exists"]);
    assert_eq!(tokyo.read("new.key"), key);
}

#[test]
fn a_truncated_key_is_not_loaded_and_every_member_shows_that() {
    let [tokyo, mut paris] = form(only_projections(machines()));
    let key = tokyo.read("cluster.key");
    tokyo.write("cluster.key", &key[..key.len() - 5]);
    tokyo.reload();
    paris.until_status_has(&[&tokyo.name(), "reload", "cluster_key_file"]);
    assert_line(&paris.run(&format!("status --url {}", tokyo.node().url)).answers, &["reload", "cluster_key_file"]);
    assert_line(&tokyo.metrics(), &["plimsoll_reload_failed{setting=\"cluster_key_file\"} 1"]);
    paris.restart();
    assert_replicates(&tokyo, &paris, "with-the-old-key");

    // As an editor on Windows saves it, and without a signal.
    tokyo.write("cluster.key", &format!("\u{feff} {key}\r\n"));
    tokyo.until_status_has(&["all equal"]);
    paris.until_status_has(&["all equal"]);
}

#[test]
fn a_key_is_replaced_in_three_steps_and_then_opens_nothing() {
    let [mut tokyo, paris, lima] = form(only_projections(machines()));
    let old = tokyo.read("cluster.key");
    let new = new_key();
    let answers = |machine: &Machine| [&old, &new].map(|key| machine.get_with(&operator_token(key), "/cluster").status);
    assert_eq!(answers(&tokyo), [200, 401]);

    // Tokyo restarts at each step, Paris reloads, and Lima keeps only the old key.
    for (step, keys, expected) in [
        ("add", format!("{old}\n{new}"), [200, 200]),
        ("swap", format!("{new}\n{old}"), [200, 200]),
        ("remove", new.clone(), [401, 200]),
    ] {
        tokyo.write("cluster.key", &keys);
        tokyo.restart();
        assert_replicates(&tokyo, &paris, &format!("during-{step}"));
        until("Lima follows Paris", || lima.has(&format!("during-{step}")));
        paris.write("cluster.key", &keys);
        paris.reload();
        until("both use the keys", || [&tokyo, &paris].map(answers) == [expected; 2]);
    }
    until("the connections with the old key are closed", || !lima.is_connected());
    assert_replicates(&paris, &tokyo, "afterwards");
    assert!(!lima.has("afterwards"));
}

#[test]
fn a_node_with_another_key_gets_no_data_and_joins_once_that_is_corrected() {
    let [tokyo, _paris] = form(machines());
    tokyo.post("spec");
    let mut lima = Machine::new("lima", &new_key());
    lima.set("advertise", lima.peer.clone());
    lima.try_start(|start| start.arguments(&["--join", &tokyo.peer])).unwrap();
    lima.until_status_has(&[&tokyo.peer, "cluster key"]);
    until("the log names the seed", || has_line(&lima.read("log"), &[&tokyo.peer, "cluster key"]));
    assert!(!lima.is_ready());
    assert_eq!(lima.status()["facts"], 0);
    assert_eq!(lima.status()["members"], json!([]));
    assert_eq!(tokyo.status()["members"].as_array().unwrap().len(), 1);

    lima.write("cluster.key", &tokyo.read("cluster.key"));
    lima.reload();
    until("it has joined", || lima.has("spec"));
    lima.write_ledger("login");
}

#[test]
fn with_certificates_a_key_only_gives_the_operator_access() {
    let authority = single();
    authority.succeeds("cluster tls ca --out ca");
    let mut all = only_projections(machines());
    for machine in &mut all {
        let (host, _) = machine.peer.split_once(':').unwrap();
        authority.succeeds(&format!("cluster tls node --ca ca --out {} --host {host}", machine.region));
        machine.set("tls", text(&authority.path(machine.region)));
        // With different keys, only the certificates can connect them.
        machine.write("cluster.key", &new_key());
    }
    let [tokyo, paris] = form(all);
    paris.until_accepted(&tokyo.create_token("ci"));

    let mut lima = Machine::new("lima", &tokyo.read("cluster.key"));
    lima.set("advertise", lima.peer.clone()).set("seed", tokyo.peer.clone()).start();
    until("the key alone is refused", || has_line(&lima.read("log"), &[&tokyo.peer, "cluster key"]));
    assert_eq!(lima.status()["members"], json!([]));
}

#[test]
fn only_the_commands_of_operators_send_the_operator_token() {
    let tokyo = single();
    let key = tokyo.read("cluster.key");
    let (url, requests) = receiver::start("401 Unauthorized");
    let sends_it = |line: &str| {
        let remarks = tokyo.fails(&format!("{line} --url {url}"));
        let sent: String = requests.try_iter().collect();
        assert!(!sent.is_empty(), "{line}: {remarks}");
        assert!(!sent.contains(&key), "{line}");
        sent.contains(&operator_token(&key))
    };
    for line in ["status", "cluster init", "cluster members", "tokens list", "backup backups"] {
        assert!(sends_it(line), "{line}");
        let refusal = tokyo.fails(&format!("{line} --url {url},http://tokyo.invalid"));
        assert_line(&refusal, &["tokyo.invalid", "https", "loopback"]);
    }
    for line in ["get spec", "list", "set spec draft", "artifacts watch", "packages list", "status --token another"] {
        assert!(!sends_it(line), "{line}");
    }
}

#[test]
fn status_names_a_member_that_has_missed_a_step_of_a_rotation() {
    let [tokyo, paris] = form(only_projections(machines()));
    let both_keys = format!("{}\n{}", tokyo.read("cluster.key"), new_key());
    tokyo.write("cluster.key", &both_keys);
    tokyo.reload();
    tokyo.until_status_has(&[&paris.name(), "differs", "cluster_key_file"]);
    paris.write("cluster.key", &both_keys);
    paris.reload();
    tokyo.until_status_has(&["all equal"]);
}

#[test]
fn the_key_is_not_sent_even_when_it_is_given_as_a_token() {
    let mut tokyo = single();
    tokyo.start();
    assert_line(&tokyo.fails("list --token-file cluster.key"), &["is not an API token"]);
}

#[test]
fn status_confirms_each_step_of_a_rotation_without_a_signal() {
    let [tokyo, paris] = form(only_projections(machines()));
    let old = tokyo.read("cluster.key");
    let new = new_key();
    for keys in [format!("{old}\n{new}"), format!("{new}\n{old}"), new] {
        tokyo.succeeds("status --wait 60 --members 2");
        tokyo.write("cluster.key", &keys);
        for (asked, other) in [(&paris, &tokyo), (&tokyo, &paris)] {
            let unfinished = asked.run("status --wait 0");
            assert_eq!(unfinished.code, 3, "{unfinished:?}");
            // The removal of a key closes the connections, and a busy machine may not have them back yet.
            let problem = if keys.contains(&old) { "cluster_key_file" } else { "" };
            assert_line(&unfinished.answers, &[&other.name(), problem]);
        }
        paris.write("cluster.key", &keys);
    }
    tokyo.succeeds("status --wait 60");
    tokyo.fails("status --wait 0 --members 3");
}
