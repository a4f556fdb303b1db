//! Tests of the list `environments`.

use crate::config::{Config, Sources};

#[test]
fn an_error_names_the_environment_the_key_and_the_rule() {
    for (entries, expected) in [
        ("{ after = 'a' }", "environment 1: name: must be set"),
        ("{ name = 'a' }, { name = 'a' }", "environment \"a\": name: is used twice"),
        ("{ name = 'a', after = 'b' }, { name = 'b', after = 'b' }", "environment \"b\": after: must not lead back"),
        ("{ name = 'a', version_url = 'file:///version' }", "environment \"a\": version_url: must be an http"),
        ("{ name = 'a', version_field = 'sha' }", "environment \"a\": version_field: needs a version_url"),
        ("{ name = 'a', poll_s = 0 }", "environment \"a\": poll_s: must be a whole number from 1 to 3600"),
    ] {
        let file = Some(("plimsoll.toml".into(), format!("tokens = 'acme:secret'\nenvironments = [{entries}]")));
        let error = Config::load(&Sources { file, ..Sources::default() }).unwrap_err().to_string();
        assert!(error.starts_with(&format!("plimsoll.toml: environments: {expected}")), "{error}");
    }
}
