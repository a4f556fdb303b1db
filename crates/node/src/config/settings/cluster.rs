//! Settings of the cluster.

use std::time::Duration;

use plimsoll_cluster::cluster::{Bootstrap, VoterReplacement};
use plimsoll_domain::id::{ClusterName, Region};
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::{entries, host_and_port, number, path, socket_address};
use plimsoll_server::settings::table::{BOOTSTRAP, CLUSTER_KEY_FILE, SEED, SEEDS_MAX};

use crate::config::Setting;

const PEER_PORT: u16 = 7172;

pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        key: CLUSTER_KEY_FILE,
        value: "FILE",
        default: "",
        meaning: "The file with the cluster key, which `plimsoll cluster key` creates. Nodes authenticate each other with it (mutual \
                  TLS), unless `tls` is set. Anyone with the key can join and administer the cluster. The file may contain up to 8 keys, \
                  one per line. The first is used for signing, and all are trusted. A change takes effect within 5 seconds.",
        has_flag: true,
        set: |config, text| path(text).map(|path| config.cluster_key_file = Some(path)),
    },
    Setting {
        key: "peer_listen",
        value: "IP:PORT",
        default: "",
        meaning: "The address for other nodes. Port 0 picks any free port. With a cluster key, the default is the port of `advertise` on \
                  all IPv4 addresses, or on all IPv6 addresses if `advertise` is an IPv6 address. Without a cluster key, a node without \
                  this setting runs alone. Without a cluster key or `tls`, it must be a loopback address.",
        has_flag: true,
        set: |config, text| socket_address(text).map(|address| config.peer_listen = Some(address)),
    },
    Setting {
        key: "advertise",
        value: "HOST:PORT",
        default: "",
        meaning: "The address at which other nodes reach this one. A host without a port means port 7172. With `tls`, the \
                  certificate must name the host. The default is the address of `peer_listen`.",
        has_flag: true,
        set: |config, text| peer_address(text).map(|address| config.advertise = Some(address)),
    },
    Setting {
        key: "advertise_http",
        value: "HOST:PORT",
        default: "",
        meaning: "The address at which clients reach this node, for the list of members. The default is the address of `listen`. If that \
                  is a wildcard address, the default is the host of `advertise` with the port of `listen`.",
        has_flag: true,
        set: |config, text| host_and_port(text).map(|address| config.advertise_http = Some(address)),
    },
    Setting {
        key: SEED,
        value: "HOST:PORT",
        default: "",
        meaning: "Nodes to contact first, at most 64. Separate them with commas, or repeat the flag. Any seed that answers sends the \
                  addresses of all other members. The list may include this node itself. A host without a port means port 7172. The flag \
                  can also be written as `--join`.",
        has_flag: true,
        set: |config, text| {
            config.seed = entries(text).map(peer_address).collect::<Result<Vec<_>, _>>()?;
            if config.seed.len() > SEEDS_MAX { Err(format!("must be at most {SEEDS_MAX}").into()) } else { Ok(()) }
        },
    },
    Setting {
        key: BOOTSTRAP,
        value: "BOOL",
        default: "",
        meaning: "Whether an empty node that finds no cluster at its seeds may start a new one. With `false`, the node returns 503 until \
                  it has replicated a ready member's data or you run `plimsoll cluster init`. A node that has been in a cluster starts \
                  either way. The default is `false` with a cluster key, and `true` without one. `false` needs `seed` and a peer port.",
        has_flag: true,
        set: |config, text| {
            let is_allowed = text.parse().map_err(|_| "must be true or false")?;
            config.bootstrap = if is_allowed { Bootstrap::Allowed } else { Bootstrap::Never };
            config.is_bootstrap_set = true;
            Ok(())
        },
    },
    Setting {
        key: "leave_on_stop",
        value: "BOOL",
        default: "false",
        meaning: "Whether the node leaves its cluster for good when it is stopped, as with `plimsoll cluster leave`. Set it only if \
                  each start has an empty data directory, as in an autoscaling group. A node that cannot hand over within two thirds of \
                  `shutdown_grace_s` stays a member.",
        has_flag: true,
        set: |config, text| {
            config.leaves_on_stop = text.parse().map_err(|_| "must be true or false")?;
            Ok(())
        },
    },
    Setting {
        key: "replace_voter_after_s",
        value: "S",
        default: "60",
        meaning: "How long a voter of the ledger may be down before its vote moves to another member, from 1 to 86400 seconds; 0 for \
                  never. After this time, or 60 seconds with 0, other members also take over the files of a dead member. Keep it above \
                  the time of a restart. Use the same value on every node.",
        has_flag: true,
        set: |config, text| {
            config.voter_replacement = match number(text, 0, 86_400)? {
                0 => VoterReplacement::Never,
                seconds => VoterReplacement::After(Duration::from_secs(seconds)),
            };
            Ok(())
        },
    },
    Setting {
        key: "region",
        value: "NAME",
        default: "default",
        meaning: "The region of this node: 1 to 32 of a-z 0-9 - _ and the full stop. Each change crosses from one region to another \
                  only once.",
        has_flag: true,
        set: |config, text| {
            config.region = Region::parse(text).map_err(|rule| rule.to_string())?;
            Ok(())
        },
    },
    Setting {
        key: "cluster",
        value: "NAME",
        default: "plimsoll",
        meaning: "The name of the cluster: 1 to 64 of a-z 0-9 - _ and the full stop. Nodes of different clusters reject each other. A \
                  data directory can be used only in the cluster in which it was first started.",
        has_flag: true,
        set: |config, text| {
            config.cluster = ClusterName::parse(text).map_err(|rule| rule.to_string())?;
            Ok(())
        },
    },
    Setting {
        key: "tls",
        value: "DIR",
        default: "",
        meaning: "The folder with `ca.pem`, `node.pem` and `node.key` for TLS between nodes. `plimsoll cluster tls` creates these files. Nodes \
                  authenticate each other with them (mutual TLS). Renewed files are loaded while the node runs.",
        has_flag: true,
        set: |config, text| path(text).map(|path| config.tls = Some(path)),
    },
    Setting {
        key: "ack_timeout_ms",
        value: "MS",
        default: "5000",
        meaning: "How long a write with `Plimsoll-Ack` waits for the disks of other members, from 1 to 60000 ms. After that, the write \
                  returns 504.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.ack_timeout = Duration::from_millis(millis)),
    },
    Setting {
        key: "repair_timeout_ms",
        value: "MS",
        default: "500",
        meaning: "The total time allowed for asking other members about a ref that this node does not know, from 1 to 60000 ms. After \
                  that, the write returns 503. Raise it if members are far apart.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.repair_timeout = Duration::from_millis(millis)),
    },
    Setting {
        key: "pulse_ms",
        value: "MS",
        default: "4000",
        meaning: "The longest time between two heartbeats to another node, from 100 to 60000 ms. An idle node's view of the others can \
                  be this old. After three missed heartbeats a node counts as disconnected. A heartbeat is about a hundred bytes.",
        has_flag: true,
        set: |config, text| number(text, 100, 60_000).map(|millis| config.pulse = Duration::from_millis(millis)),
    },
    Setting {
        key: "max_drift_ms",
        value: "MS",
        default: "500",
        meaning: "The largest accepted difference between the clocks of nodes, from 1 to 60000 ms. A node rejects a `committed_version` \
                  or replicated data that is further ahead of its own clock. It also rejects writes while its clock differs from the \
                  others by more than this. Raise it if the clocks cannot be kept closer. Use the same value on every node.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.drift_max = Duration::from_millis(millis)),
    },
];

/// A host, with the usual port unless it has one.
fn peer_address(text: &str) -> Result<String, BrokenRule> {
    // Digits alone are a port without a host.
    if text.bytes().all(|byte| byte.is_ascii_digit()) {
        return host_and_port(text);
    }
    host_and_port(&format!("{text}:{PEER_PORT}")).or_else(|_| host_and_port(text))
}
