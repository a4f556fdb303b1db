//! Mistakes of an operator get advice that fits them.

use super::*;

#[test]
fn the_check_refuses_to_advertise_a_wildcard_address() {
    for address in ["0.0.0.0", "[::]:7172"] {
        assert_line(&single().fails(&format!("serve --check --advertise {address}")), &["advertise", "peer_listen"]);
    }
}

#[test]
fn weak_secrets_and_misspelt_variables_stop_a_node_that_other_machines_can_reach() {
    let mut machine = single();
    let check = "serve --check --config plimsoll.toml --listen 0.0.0.0:7171";
    machine.succeeds(check);
    let mut misspelt = machine.command(check);
    misspelt.env("PLIMSOLL_DATADIR", "data");
    assert_line(&finish(misspelt, "").remarks, &["PLIMSOLL_DATA_DIR"]);
    assert_line(&machine.set_more_tokens(&["acme:x"]).fails(check), &["token 2", "can be guessed"]);
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o644);
    fs::set_permissions(machine.path("cluster.key"), mode).unwrap();
    assert_line(&machine.set_more_tokens(&[]).fails(check), &["chmod o="]);
    machine.succeeds("serve --check --config plimsoll.toml");
}

#[test]
fn a_running_node_with_the_address_of_another_is_not_to_be_forgotten() {
    let [mut tokyo, mut paris] = only_projections(machines());
    tokyo.set("bootstrap", true).unset("seed").start();
    paris.set("peer_listen", paris.peer.clone()).set("advertise", tokyo.peer.clone()).start();
    tokyo.until_status_has(&[&paris.name(), "its own `advertise`"]);
    assert!(!tokyo.succeeds("status").contains("forget"));
}

#[test]
fn the_list_of_members_does_not_call_a_dead_node_alive() {
    let [tokyo, mut paris] = form(only_projections(machines()));
    paris.kill();
    tokyo.until_status_has(&["paris", "no contact"]);
    assert!(!tokyo.succeeds("cluster members").contains("alive"));
}

#[test]
fn init_on_copies_of_one_directory_does_not_advise_a_retry() {
    let [mut tokyo, mut paris] = only_projections(machines());
    tokyo.start();
    tokyo.stop();
    assert!(Command::new("cp").arg("-R").args([tokyo.path("data"), paris.path("data")]).status().unwrap().success());
    tokyo.start();
    paris.start();
    let error = tokyo.fails("cluster init");
    assert!(error.contains("a copy of the other") && !error.contains("may succeed later"), "{error}");
}

#[test]
fn a_token_whose_secret_cannot_be_printed_is_named_without_invisible_characters() {
    let mut tokyo = single();
    tokyo.start();
    let (_, closed_pipe) = std::io::pipe().unwrap();
    let mut create = tokyo.command("tokens create --tenant acme --scope read");
    let output = create.arg("c\u{200b}\u{2028}i").stdout(closed_pipe).output().unwrap();
    assert!(!output.status.success());
    assert_line(&String::from_utf8_lossy(&output.stderr), &[r"c\u{200b}\u{2028}i", "tokens revoke"]);
}
