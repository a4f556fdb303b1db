//! Mistakes in the settings are shown to the operator.

use std::time::UNIX_EPOCH;

use plimsoll_tests::machine::{command, not_run};

use super::*;

#[test]
fn a_member_whose_settings_differ_is_named_until_they_are_equal() {
    let [tokyo, mut paris] = machines();
    paris.set("retention_s", 86_400).set_more_tokens(&["acme:only-in-paris"]);
    let [tokyo, mut paris] = form([tokyo, paris]);
    let name = paris.name();
    let cookie = tokyo.sign_in(TOKEN);
    let shows = |setting: &str| {
        let page = tokyo.browse(&cookie, "/console/cluster").text.replace("</p>", "\n");
        [
            has_line(&tokyo.run("status").answers, &[&name, "differs", setting]),
            has_line(&page, &[&name, "differs", setting]),
            has_line(&tokyo.metrics(), &["plimsoll_member_setting_differs{", "paris", setting, "} 1"]),
        ]
    };
    until("both settings are named", || ["retention_s", "tokens"].map(shows) == [[true; 3]; 2]);
    paris.until_status_has(&[&tokyo.name(), "retention_s", "tokens"]);

    paris.set_more_tokens(&[]).reload();
    until("only one is named", || ["retention_s", "tokens"].map(shows) == [[true; 3], [false; 3]]);
    paris.unset("retention_s").restart();
    tokyo.until_status_has(&["all equal"]);
    assert_eq!(shows("retention_s"), [false; 3]);
}

#[test]
fn the_tokens_of_the_debian_package_stay_local_and_are_not_compared() {
    let [mut tokyo, mut paris] = only_projections(machines());
    tokyo.set_more_tokens(&["acme:plimsoll_local_one:read:package"]);
    // The other difference shows when the members have compared their settings.
    paris.set_more_tokens(&["acme:plimsoll_local_two:read:package"]).set("retention_s", 86_400);
    let [tokyo, paris] = form([tokyo, paris]);
    tokyo.until_status_has(&[&paris.name(), "retention_s"]);
    assert_eq!(tokyo.status()["members"][0]["different_settings"], json!(["retention_s"]));
    assert_eq!([&tokyo, &paris].map(|machine| machine.answer_to("plimsoll_local_one")), [200, 401]);
    let list = tokyo.succeeds("tokens list");
    assert_line(&list, &["package", "local"]);
    assert_line(&list, &["tests", "settings"]);
    assert!(!list.contains("plimsoll_local_one") && !list.contains(TOKEN), "{list}");
}

#[test]
fn settings_are_checked_beside_a_running_node() {
    const CHECK: &str = "serve --check --config plimsoll.toml --data-dir data";
    let [mut tokyo] = machines();
    tokyo.succeeds(CHECK);
    assert!(!tokyo.path("data").exists());
    tokyo.start();
    tokyo.set("listen", tokyo.node().url.replace("http://", "")).succeeds(CHECK);

    assert_line(&tokyo.set_more_tokens(&["acme:secret:raed"]).fails(CHECK), &["tokens"]);
    tokyo.reload();
    tokyo.until_status_has(&["reload", "tokens"]);
    tokyo.set_more_tokens(&[]).succeeds(CHECK);
    tokyo.write("cluster.key", &tokyo.read("cluster.key")[..40]);
    assert_line(&tokyo.fails(CHECK), &["cluster key", "line 1"]);
}

#[test]
fn a_metric_has_the_expiry_of_the_certificate_for_clients() {
    if let Err(why) = command("curl", &["--version"]) {
        return not_run("the expiry of https_cert", &why);
    }
    let [mut tokyo] = machines();
    tokyo.set_https().start();
    let url = format!("{}/metrics", tokyo.node().url);
    let page = command("curl", &["--noproxy", "*", "--cacert", text(&tokyo.path("ca/ca.pem")), &url]).unwrap();
    let sample = page.lines().find(|line| line.starts_with("plimsoll_certificate_end_timestamp_seconds")).unwrap();
    let end_s: u64 = sample.rsplit(' ').next().unwrap().parse().unwrap();
    let hours_left = (end_s - UNIX_EPOCH.elapsed().unwrap().as_secs()) / 3_600;
    assert!((46..=48).contains(&hours_left), "{sample}");
}

#[test]
fn the_console_warns_whenever_reads_are_stale_even_if_no_region_is_to_blame() {
    let [mut tokyo, _paris] = form(only_projections(machines()));
    tokyo.unset("advertise").unset("seed").restart();
    assert_eq!(tokyo.node().get("/projections").header("plimsoll-freshness"), "stale");
    let page = tokyo.browse(&tokyo.sign_in(TOKEN), "/console/artifacts").text;
    assert!(page.contains("This page may be out of date"), "{page}");
}
