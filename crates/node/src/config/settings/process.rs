//! Settings of the process: how it stops, and what it logs.

use std::time::Duration;

use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::number;

use crate::config::Setting;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: "drain_s",
        value: "S",
        default: "5",
        meaning: "How long the node continues to serve new requests after SIGTERM, from 0 to 3600 seconds. During this time `/readyz` \
                  reports that the node is stopping, so that a load balancer can remove it. `shutdown_grace_s` begins afterwards.",
        has_flag: true,
        set: |config, text| number(text, 0, 3_600).map(|seconds| config.drain = Duration::from_secs(seconds)),
    },
    Setting {
        key: "shutdown_grace_s",
        value: "S",
        default: "30",
        meaning: "How long open requests may take to finish when the node stops, from 0 to 3600 seconds. Keep the sum of this and \
                  `drain_s` below your supervisor's kill timeout.",
        has_flag: true,
        set: |config, text| number(text, 0, 3_600).map(|seconds| config.shutdown_grace = Duration::from_secs(seconds)),
    },
    Setting {
        key: "log_format",
        value: "FORMAT",
        default: "text",
        meaning: "The format of the log on standard error: `text` for people, `json` for programs.",
        has_flag: true,
        set: |config, text| text.parse().map(|format| config.log_format = format).map_err(BrokenRule::new),
    },
    Setting {
        key: "log",
        value: "FILTER",
        default: "info",
        meaning: "The log level: `error`, `warn`, `info`, `debug` or `trace`. Modules can have levels of their own, as in \
                  `info,plimsoll_node=debug`, which logs every request.",
        has_flag: true,
        set: |config, text| {
            text.clone_into(&mut config.log);
            Ok(())
        },
    },
];
