//! Parses `[node]`, the settings of every node, by the product's own rules.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use plimsoll_node::config::{Config, ConfigError, SETTINGS, Setting, Sources};

use super::reader::{Item, Reader, hint};
use crate::scenario::{DiskKind, QueueLimits, Settings};

/// Settings that are the simulation's.
pub(crate) const KEPT: [&str; 11] = [
    "listen",
    "peer_listen",
    "advertise",
    "seed",
    "region",
    "data_dir",
    "engine",
    "tls",
    "tokens",
    "cluster_key_file",
    "only",
];

/// A token, without which the product takes no settings.
const SOME_TOKEN: (&str, &str) = ("PLIMSOLL_TOKENS", "acme:simulated-secret-of-all-clients:read+write+admin");

/// Addresses, without which the product refuses `bootstrap = false`.
const SOME_ADDRESSES: [(&str, &str); 2] = [("peer_listen", "127.0.0.1:7172"), ("seed", "127.0.0.2:7172")];

pub(super) const DISKS: [(&str, DiskKind); 2] = [("memory", DiskKind::Memory), ("redb", DiskKind::Redb)];

impl Settings {
    /// What the product takes where nothing is said, on a disk in memory.
    #[must_use]
    pub const fn none() -> Self {
        Self { product: BTreeMap::new(), disk: DiskKind::Memory, small_batches: 0.0, members_max: None, queues: None }
    }
}

/// Reads `[node]`.
pub(super) fn read(mut table: Reader<'_>) -> Settings {
    let mut settings = Settings::none();
    if let Some(disk) = table.item("disk").and_then(|item| item.one_of(&DISKS)) {
        settings.disk = disk;
    }
    settings.small_batches = table.item("small_batches").and_then(|item| item.number(0.0..=1.0)).unwrap_or_default();
    settings.members_max =
        table.item("members_max").and_then(|item| whole_number(&item, &(3..=256))).map(|limit| limit as usize);
    let mut is_sound = true;
    let own_keys = ["disk", "small_batches", "members_max", "validation"];
    for (key, item) in table.all().iter().filter(|(key, _)| !own_keys.contains(key)) {
        match text_of(key, item) {
            Some(text) => _ = settings.product.insert((*key).to_owned(), text),
            None => is_sound = false,
        }
    }
    if is_sound && let Err(error) = load(&settings.product) {
        table.wrong(error.to_string());
    }
    settings.queues = table.table("validation").map(read_queues);
    settings
}

/// Reads `[node.validation]`. Simulated builds take seconds, so the default times are far below the product's.
fn read_queues(mut table: Reader<'_>) -> QueueLimits {
    let mut number =
        |key, max, default| table.item(key).and_then(|item| whole_number(&item, &(1..=max))).unwrap_or(default);
    let slots = number("max_concurrent", 10, 2);
    let mut seconds = |key, default| Duration::from_secs(number(key, 3_600, default).into());
    let limits = QueueLimits {
        slots,
        deadline: seconds("deadline_s", 4),
        lease: seconds("lease_s", 3),
        poll: seconds("poll_s", 1),
    };
    table.finish();
    limits
}

fn whole_number(item: &Item<'_>, bounds: &RangeInclusive<u32>) -> Option<u32> {
    let number = item.plain()?.parse().ok().filter(|number| bounds.contains(number));
    if number.is_none() {
        item.wrong(format!("must be a whole number from {} to {}", bounds.start(), bounds.end()));
    }
    number
}

/// A setting that keeps its own rule.
fn text_of(key: &str, item: &Item<'_>) -> Option<String> {
    if KEPT.contains(&key) {
        item.wrong_key("is for the simulation to say, not for the scenario");
        return None;
    }
    let Some(setting) = setting(key) else {
        let keys: Vec<&str> = SETTINGS.iter().map(|setting| setting.key).collect();
        item.wrong_key(format!("is no setting of the product; see docs/reference/settings.md{}", hint(key, &keys)));
        return None;
    };
    let text = item.plain()?;
    // Rules between settings are looked at once all of them are known.
    match load(&BTreeMap::from([(setting.key.to_owned(), text.clone())])) {
        Err(ConfigError::Invalid { rule, .. }) => {
            item.wrong(rule);
            None
        }
        _ => Some(text),
    }
}

fn setting(key: &str) -> Option<&'static Setting> {
    SETTINGS.iter().find(|setting| setting.key == key)
}

fn load(product: &BTreeMap<String, String>) -> Result<Config, ConfigError> {
    let flag = |(key, text): (&String, &String)| setting(key).map(|setting| (setting.key, text.clone()));
    let (name, token) = SOME_TOKEN;
    Config::load(&Sources {
        file: None,
        variables: vec![(name.to_owned(), token.to_owned())],
        flags: product
            .iter()
            .filter_map(flag)
            .chain(SOME_ADDRESSES.map(|(key, text)| (key, text.to_owned())))
            .collect(),
    })
}
