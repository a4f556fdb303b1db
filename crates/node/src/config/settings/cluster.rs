//! Settings of the cluster.

use std::time::Duration;

use plimsoll_cluster::cluster::Bootstrap;
use plimsoll_domain::id::{ClusterName, Region};
use plimsoll_node_kernel::settings::rules::{entries, host_and_port, number, path, socket_address};

use crate::config::Setting;
use crate::settings::{BOOTSTRAP, SEED, SEEDS_MAX};

pub(crate) const SETTINGS: &[Setting] = &[
    Setting {
        key: "peer_listen",
        value: "IP:PORT",
        default: "",
        meaning: "The address for other nodes. Port 0 picks any free port. Without this setting the node runs alone. Without `tls` it \
                  must be a loopback address.",
        has_flag: true,
        set: |config, text| socket_address(text).map(|address| config.peer_listen = Some(address)),
    },
    Setting {
        key: "advertise",
        value: "HOST:PORT",
        default: "",
        meaning: "The address at which other nodes reach this one, with the host that its certificate names. The default is the \
                  address of `peer_listen`.",
        has_flag: true,
        set: |config, text| host_and_port(text).map(|address| config.advertise = Some(address)),
    },
    Setting {
        key: "advertise_http",
        value: "HOST:PORT",
        default: "",
        meaning: "The address at which clients reach this node, for the list of members. The default is the address of `listen`; if \
                  that stands for all addresses of the machine, it is the host of `advertise` with the port of `listen`.",
        has_flag: true,
        set: |config, text| host_and_port(text).map(|address| config.advertise_http = Some(address)),
    },
    Setting {
        key: SEED,
        value: "HOST:PORT",
        default: "",
        meaning: "Nodes to contact first, at most 64. They are separated by commas, or each has a flag of its own. Any seed that \
                  answers sends the addresses of all other members. The list may include this node itself.",
        has_flag: true,
        set: |config, text| {
            config.seed = entries(text).map(host_and_port).collect::<Result<Vec<_>, _>>()?;
            if config.seed.len() > SEEDS_MAX { Err(format!("must be at most {SEEDS_MAX}").into()) } else { Ok(()) }
        },
    },
    Setting {
        key: BOOTSTRAP,
        value: "BOOL",
        default: "true",
        meaning: "Whether an empty node that finds no cluster at its seeds may begin one. With `false` it waits until it has the data of a \
                  member that is ready, and answers 503 meanwhile. A node that has been in a cluster starts either way. Use `false` \
                  everywhere but for the first start of the first nodes. It needs `seed` and `peer_listen`.",
        has_flag: true,
        set: |config, text| {
            let is_allowed = text.parse().map_err(|_| "must be true or false")?;
            config.validation.bootstrap = if is_allowed { Bootstrap::Allowed } else { Bootstrap::Never };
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
        meaning: "The name of the cluster: 1 to 64 of a-z 0-9 - _ and the full stop. Nodes of different clusters refuse each other. A \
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
        meaning: "How long a write with `Plimsoll-Ack` waits for the disks of other members, from 1 to 60000 ms. After that it is \
                  answered with 504.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.ack_timeout = Duration::from_millis(millis)),
    },
    Setting {
        key: "repair_timeout_ms",
        value: "MS",
        default: "500",
        meaning: "How long the other members together have to look up a ref that this node does not know, from 1 to 60000 ms. After \
                  that the write is answered with 503. Raise it if members are far apart.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.repair_timeout = Duration::from_millis(millis)),
    },
    Setting {
        key: "pulse_ms",
        value: "MS",
        default: "4000",
        meaning: "The longest time between two heartbeats to another node, from 100 to 60000 ms. The view that an idle node has of the \
                  others can be this old. After three missed heartbeats a node counts as disconnected. A heartbeat has about a hundred \
                  bytes.",
        has_flag: true,
        set: |config, text| number(text, 100, 60_000).map(|millis| config.pulse = Duration::from_millis(millis)),
    },
    Setting {
        key: "max_drift_ms",
        value: "MS",
        default: "500",
        meaning: "The largest accepted difference between the clocks of nodes, from 1 to 60000 ms. A node does not accept a \
                  `committed_version`, or data of another node, that is further ahead of its own clock. It accepts no writes while its \
                  clock is further off the clocks of the others. Raise it, on all nodes alike, if the clocks cannot be kept closer.",
        has_flag: true,
        set: |config, text| number(text, 1, 60_000).map(|millis| config.drift_max = Duration::from_millis(millis)),
    },
];
