//! Settings of the data directory.

use std::time::Duration;

use plimsoll_server::settings::rules::{number, path};
use plimsoll_server::settings::table::MIB;

use crate::config::Setting;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: "data_dir",
        value: "PATH",
        default: "plimsoll-data",
        meaning: "The folder for all data of the node. It is created if it is missing. Only one process can use it at a time.",
        has_flag: true,
        set: |config, text| path(text).map(|path| config.data_dir = path),
    },
    Setting {
        key: "engine",
        value: "NAME",
        default: "",
        meaning: "The storage engine for a new data directory: `fjall` (the default), `redb` or `sled`. An existing directory keeps \
                  its engine, and the node does not start if this setting names another one.",
        has_flag: true,
        set: |config, text| {
            config.engine =
                Some(text.parse().map_err(|error: plimsoll_storage::directory::NoSuchEngine| error.to_string())?);
            Ok(())
        },
    },
    Setting {
        key: "cache_mib",
        value: "MIB",
        default: "",
        meaning: "Memory for caches, from 8 to 1048576 MiB. A sixth is for the storage engine, a third for cursors (about 140 bytes \
                  for each artifact), and half for the data that the next write to an artifact needs (about 500 bytes for each). \
                  Raise it until the artifacts in use fit. The default is 72 MiB with `fjall`, 96 MiB with `redb`, and 24 MiB with \
                  `sled`, which needs the most memory besides its cache.",
        has_flag: true,
        set: |config, text| number(text, 8, 1 << 20).map(|mib| config.cache_bytes = Some(mib * MIB)),
    },
    Setting {
        key: "index_mib",
        value: "MIB",
        default: "384",
        meaning: "The most memory for the indexes of lists and counts, of all tenants together, from 0 to 1048576 MiB. A node uses it \
                  only for the tenants, attributes and orders that are read. The default holds a million ordinary artifacts. What does \
                  not fit is answered by a scan, which is as complete but much slower, and `plimsoll status` then says so.",
        has_flag: true,
        set: |config, text| number(text, 0, 1 << 20).map(|mib| config.index_bytes = mib * MIB),
    },
    Setting {
        key: "reserve_mib",
        value: "MIB",
        default: "64",
        meaning: "Free space to keep on the data disk, up to 1048576 MiB. Below this limit, writes return 507.",
        has_flag: true,
        set: |config, text| number(text, 0, 1 << 20).map(|mib| config.reserve_bytes = mib * MIB),
    },
    Setting {
        key: "retention_s",
        value: "SECONDS",
        default: "604800",
        meaning: "How long a node recognises the transition ids of a deleted artifact, from 1 to 315360000 seconds. The default is 7 \
                  days. After twice that time its transitions are purged. The value must exceed twice `max_drift_ms`, and should exceed \
                  your longest client retry and your longest partition. Use the same value on every node.",
        has_flag: true,
        set: |config, text| number(text, 1, 315_360_000).map(|seconds| config.retention = Duration::from_secs(seconds)),
    },
    Setting {
        key: "only",
        value: "PART",
        default: "",
        meaning: "With `projections`, the node runs only the projection store. That includes membership, API tokens, backups, probes and \
                  metrics. The ledger, the files of packages and the repositories stay closed and untouched, and their routes return \
                  503. The node keeps its ledger membership, and catches up when restarted without this setting.",
        has_flag: true,
        set: |config, text| {
            config.runs_only_projections = match text {
                "projections" => true,
                "" => false,
                _ => return Err("must be projections".into()),
            };
            Ok(())
        },
    },
];
