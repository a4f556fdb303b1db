//! Secrets in the wrong place, and key files that are open or joined.

use std::os::unix::fs::PermissionsExt as _;

use plimsoll_node::config::SETTINGS;

use super::*;

#[track_caller]
fn assert_refused_in_silence(command: Command, secret: &str) {
    let line = format!("{command:?}");
    let run = finish(command, "");
    let output = run.answers + &run.remarks;
    assert_eq!(run.code, 2, "{line}: {output}");
    assert!(!output.contains(&secret[30..42]), "{line}: {output}");
}

#[test]
fn no_setting_accepts_or_repeats_a_key_or_a_token() {
    let mut tokyo = single();
    tokyo.start();
    for secret in [tokyo.read("cluster.key"), tokyo.create_token("ci")] {
        let in_variable = |line: &str, name: &str| {
            let mut command = tokyo.command(line);
            command.env(name, &secret);
            assert_refused_in_silence(command, &secret);
        };
        let in_file = |text: &str| {
            tokyo.write("wrong.toml", &text.replace("SECRET", &secret));
            assert_refused_in_silence(tokyo.command("serve --check --config wrong.toml"), &secret);
        };
        for setting in SETTINGS.iter().filter(|setting| setting.has_flag) {
            assert_refused_in_silence(tokyo.command(&format!("serve --check --{}={secret}", setting.flag())), &secret);
            in_variable("serve --check", &setting.variable());
            in_file(&format!("{} = 'SECRET'", setting.key));
        }
        for text in [
            "SECRET",
            "SECRET = 1",
            "SECRET = 1\nSECRET = 2",
            "tokens = 'SECRET:acme'",
            "tokens = 'acme:name:SECRET'",
            "tokens = 'acme:name:read:SECRET'",
            "[[repositories]]\ngit = 'web'\ngit_token_file = 'SECRET'",
            "[[environments]]\nSECRET = 1",
            "[[issuers]]\nurl = 'SECRET'",
            "[[validation.webhooks]]\nsecret_file = 'SECRET'",
        ] {
            in_file(text);
        }
        for name in
            ["PLIMSOLL_CONFIG", "PLIMSOLL_TOKENS_FILE", "PLIMSOLL_TOKEN_FILE", "PLIMSOLL_URL", "PLIMSOLL_URL_ORDER"]
        {
            in_variable("serve --check", name);
        }
        in_variable("--help", "PLIMSOLL_TOKEN_FILE");
    }
}

#[test]
fn a_key_file_that_other_users_can_read_or_write_gets_a_warning() {
    let tokyo = single();
    for (mode, is_open) in [(0o600, false), (0o440, false), (0o644, true), (0o602, true)] {
        fs::set_permissions(tokyo.path("cluster.key"), fs::Permissions::from_mode(mode)).unwrap();
        let run = tokyo.run("serve --check");
        assert_eq!((run.code, run.remarks.contains("other users")), (0, is_open), "{mode:o}: {run:?}");
    }
}

#[test]
fn two_keys_on_one_line_are_named_as_such() {
    let tokyo = Machine::new("tokyo", &(new_key() + &new_key()));
    assert_line(&tokyo.fails("serve --check"), &["line 1", "line break"]);
}
