//! Managed tokens work at every member, and their secrets are kept nowhere.

use std::path::Path;

use plimsoll_tests::cluster::BOUND;

use super::*;

#[test]
fn a_new_token_works_at_each_node_and_its_name_is_the_author() {
    let mut all = machines::<3>();
    for machine in &mut all {
        machine.unset("tokens");
    }
    let all = form(all);
    let output = all[0].succeeds("tokens create smugglr --tenant acme --scope projections:write,projections:read");
    let secret = output.strip_suffix('\n').unwrap();
    assert!(secret.starts_with("plimsoll_") && !secret.contains(char::is_whitespace), "{output}");
    for machine in &all {
        machine.until_accepted(secret);
        machine.succeeds(&format!("set {} draft --token {secret}", machine.region));
        let history = machine.get_with(secret, &format!("/projections/{}/transitions", machine.region)).json();
        assert_eq!(history["items"][0]["author"], "smugglr", "{history}");
        assert_eq!(machine.get_with(secret, "/directives").status, 403);
        assert_line(&machine.succeeds("tokens list"), &["smugglr", "acme", "projections:write"]);
    }
}

#[test]
fn managing_tokens_needs_its_own_scope() {
    let mut tokyo = single();
    tokyo.unset("cluster_key_file").set_more_tokens(&["acme:manager:tokens"]).start();
    for line in ["tokens create ci --tenant acme --scope read", "tokens list", "tokens revoke ci"] {
        assert_line(&tokyo.fails(&format!("{line} --token {TOKEN}")), &["scope `tokens`"]);
        tokyo.succeeds(&format!("{line} --token manager"));
    }
}

#[test]
fn a_wiped_member_answers_503_until_it_has_the_tokens_and_the_revocations() {
    let [mut tokyo, mut paris] = form(only_projections(machines()));
    let [valid, revoked] = ["valid", "revoked"].map(|name| tokyo.create_token(name));
    tokyo.revoke("revoked");
    tokyo.kill();
    paris.wipe();
    paris.start();
    for path in ["/projections", "/projections/spec/cursor", "/cluster", "/tokens"] {
        assert_eq!(paris.get_with(&valid, path).status, 503, "{path}");
    }
    tokyo.start();
    assert_eq!(paris.answer_to(&valid), 200);
    assert_eq!(paris.answer_to(&revoked), 401);
    assert_eq!(paris.answer_to("unknown"), 401);
    assert_eq!(paris.succeeds("tokens list --all"), tokyo.succeeds("tokens list --all"));
}

#[test]
fn a_webhook_serves_a_tenant_whose_first_token_is_created_later() {
    let (url, requests) = receiver::start("200 OK");
    let mut tokyo = single();
    tokyo.write("secret", "hush");
    let webhook = format!(
        "[[validation.webhooks]]\nname = 'chat'\nurl = '{url}'\nsecret_file = {:?}\nevents = ['environment.deployed']",
        tokyo.path("secret")
    );
    tokyo.write("plimsoll.toml", &(tokyo.read("plimsoll.toml") + &webhook));
    tokyo.start();
    tokyo.write_ledger("login");
    let bearer = format!("Bearer {}", tokyo.succeeds("tokens create cd --tenant late --scope write").trim());
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    let answer = tokyo.node().send("PUT", "/environments/production", &headers, br#"{"commit": "late/web@4f1c2e9"}"#);
    assert!(answer.status < 300, "{answer:?}");
    assert_line(&requests.recv_timeout(BOUND).unwrap(), &["environment.deployed", "production"]);
}

/// The content of a file, or of all files below a folder.
fn contents(path: &Path) -> String {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| contents(&entry.unwrap().path())).collect();
    }
    String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned()
}

#[test]
fn no_secret_is_in_a_log_a_metric_the_data_or_a_backup() {
    let mut all = machines::<2>();
    for machine in &mut all {
        machine.set("log", "trace");
    }
    let mut all = form(all);
    let key = all[0].read("cluster.key");
    let secret = all[0].create_token("smugglr");
    all[1].until_accepted(&secret);
    let cookie = all[1].sign_in(&secret);
    assert_eq!(all[1].browse(&cookie, "/console").status, 200);
    all[1].revoke(&secret);
    assert_eq!(all[0].answer_to(&secret), 401);
    let secrets = [&key, &operator_token(&key), &secret, &cookie];

    for machine in &mut all {
        machine.succeeds("backup backups");
        let answers = machine.succeeds("--output json tokens list --all") + &machine.status().to_string();
        machine.write("answers", &(answers + &machine.metrics()));
        machine.write("cluster.key", &key[..key.len() - 1]);
        machine.reload();
        until("the damaged key is logged", || has_line(&machine.read("log"), &["ERROR", "cluster_key_file"]));
    }
    for machine in &mut all {
        machine.kill();
        for place in ["log", "answers", "data", "backups"] {
            let found = contents(&machine.path(place));
            assert!(found.contains(if place == "log" { "TRACE" } else { "smugglr" }), "cannot search the {place}");
            for secret in secrets {
                let random_part = &secret[secret.len() - 30..][..20];
                assert!(!found.contains(random_part), "{secret} is in the {place} of {}", machine.region);
            }
        }
    }
}
