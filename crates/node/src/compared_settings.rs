//! The settings that must be equal on all members, in a form that does not depend on how they were written.
//!
//! Members of different releases compare these hashes, so the form must not change. `reloading` adds the API tokens.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use plimsoll_cluster::members::own_settings::OwnSettings;
use plimsoll_server::settings::rules::entries;
use toml::Value;

const OF_ALL_NODES: [&str; 4] = ["retention_s", "max_drift_ms", "default_tenant", "issuers"];

/// A node that runs only projections does not use these.
const OF_THE_LEDGER: [&str; 14] = [
    "replace_voter_after_s",
    "retention_classes",
    "expired_files_s",
    "blob_copies",
    "bucket",
    "github_tokens",
    "github_repositories",
    "github_secrets",
    "gitlab_secrets",
    "gitea_secrets",
    "repository",
    "repositories",
    "environments",
    "validation",
];

/// The hash of each such setting that is not empty.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct ComparedSettings(BTreeMap<&'static str, blake3::Hash>);

impl ComparedSettings {
    /// Notes a setting as a flag or a variable has it. The order of a list does not matter.
    pub(crate) fn note_text(&mut self, key: &str, text: &str) {
        let sorted = Vec::from_iter(BTreeSet::from_iter(entries(text)));
        self.note(key, &sorted.join(","));
    }

    /// Notes a setting that consists of tables.
    pub(crate) fn note_tables(&mut self, key: &str, tables: &Value) {
        self.note(key, &canonical(tables));
    }

    fn note(&mut self, key: &str, value: &str) {
        let Some(key) = OF_ALL_NODES.into_iter().chain(OF_THE_LEDGER).find(|compared| *compared == key) else { return };
        if value.is_empty() {
            self.0.remove(key);
        } else {
            self.0.insert(key, blake3::hash(value.as_bytes()));
        }
    }

    pub(crate) fn publish_for_projections(&self, settings: &OwnSettings) {
        self.publish(&OF_ALL_NODES, settings);
    }

    pub(crate) fn publish_for_ledger(&self, settings: &OwnSettings) {
        self.publish(&OF_THE_LEDGER, settings);
    }

    fn publish(&self, keys: &[&'static str], settings: &OwnSettings) {
        for key in keys {
            settings.set(key, self.0.get(key).map_or(&[], blake3::Hash::as_slice));
        }
    }
}

impl fmt::Debug for ComparedSettings {
    /// Without the hashes, because some are those of secrets.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(self.0.keys()).finish()
    }
}

/// Sorts the keys of tables, and leaves out the paths of files, which may differ between machines.
fn canonical(value: &Value) -> String {
    let framed = |text: String| format!("{}:{text}", text.len());
    match value {
        Value::Table(table) => {
            let sorted: BTreeMap<_, _> = table.iter().filter(|(key, _)| !key.ends_with("_file")).collect();
            sorted.into_iter().map(|(key, value)| framed(format!("{key}={}", canonical(value)))).collect()
        }
        Value::Array(items) => items.iter().map(|item| framed(canonical(item))).collect(),
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(truth) => truth.to_string(),
        Value::Datetime(time) => time.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, SETTINGS, Sources};

    fn compared(file: &str, variables: &[(&str, &str)]) -> ComparedSettings {
        let file = Some(("plimsoll.toml".into(), format!("anon_read = 'acme'\n{file}")));
        let variables = variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        Config::load(&Sources { file, variables, flags: Vec::new() }).unwrap().node_options().compared
    }

    #[test]
    fn the_way_a_setting_is_written_makes_no_difference() {
        assert_eq!(compared("max_drift_ms = 500\nregion = 'eu'\nissuers = []", &[]), compared("", &[]));
        assert_eq!(
            compared("gitea_secrets = ['a:one', 'b:two']", &[]),
            compared("gitea_secrets = 'c:overridden'", &[("PLIMSOLL_GITEA_SECRETS", "b:two, a:one")])
        );
        assert_eq!(
            compared("[[repositories]]\ngit = 'https://git.example/a/b'\ntenant = 'a'\ngit_token_file = 'here'", &[]),
            compared(
                "repositories = [{ git_token_file = 'there', tenant = 'a', git = 'https://git.example/a/b' }]",
                &[]
            )
        );
    }

    #[test]
    fn another_value_makes_a_difference() {
        for file in ["max_drift_ms = 501", "gitea_secrets = 'a:one'", "[[environments]]\nname = 'production'"] {
            assert_ne!(compared(file, &[]), compared("", &[]), "{file}");
        }
    }

    #[test]
    fn the_manual_marks_exactly_the_settings_that_are_compared() {
        for setting in SETTINGS {
            let is_compared =
                OF_ALL_NODES.contains(&setting.key) || OF_THE_LEDGER.contains(&setting.key) || setting.key == "tokens";
            assert_eq!(setting.meaning.contains("Use the same value on every node"), is_compared, "{}", setting.key);
        }
    }
}
