//! Settings of the limits of clients and tenants.

use plimsoll_server::settings::rules::{number, number_from, number_u32};
use plimsoll_server::settings::table::MIB;

use crate::config::Setting;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: "connections_max",
        value: "COUNT",
        default: "19000",
        meaning: "The number of client connections served at once, from 1 to 1000000. Beyond it, only health probes get through. Each \
                  connection uses a file descriptor and, while it is in use, about 20 KiB. Change feeds may take three quarters of the \
                  connections, and one tenant three quarters of those: 10688 by default, and over 50000 with 90000 connections.",
        has_flag: true,
        set: |config, text| number_u32(text, 1, 1_000_000).map(|count| config.connections_max = count as usize),
    },
    Setting {
        key: "rate_per_second",
        value: "REQUESTS",
        default: "0",
        meaning: "The sustained rate limit of one tenant in requests a second, up to 1000000; 0 for no limit. Each line of a batch \
                  counts as one request. Set it if one tenant could slow down the others.",
        has_flag: true,
        set: |config, text| number_u32(text, 0, 1_000_000).map(|requests| config.rate_per_second = requests),
    },
    Setting {
        key: "rate_burst",
        value: "REQUESTS",
        default: "0",
        meaning: "The number of requests that one tenant can make at once after a pause, up to 1000000; 0 for the value of \
                  `rate_per_second`.",
        has_flag: true,
        set: |config, text| number_u32(text, 0, 1_000_000).map(|requests| config.rate_burst = requests),
    },
    Setting {
        key: "tenant_transitions_max",
        value: "COUNT",
        default: "0",
        meaning: "The quota of one tenant for stored transitions; 0 for no quota. Undone transitions and deletions do not count. Posts beyond it return 507.",
        has_flag: true,
        set: |config, text| number_from(text, 0).map(|count| config.tenant_transitions_max = count),
    },
    Setting {
        key: "tenant_bytes_max_mib",
        value: "MIB",
        default: "0",
        meaning: "The quota of one tenant for the size of its transitions without indexes, in MiB; 0 for no quota. Writes beyond it \
                  return 507.",
        has_flag: true,
        set: |config, text| number(text, 0, u64::MAX / MIB).map(|mib| config.tenant_bytes_max = mib * MIB),
    },
];
