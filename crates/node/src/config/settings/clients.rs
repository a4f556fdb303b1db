//! Settings of the API for clients.

use std::net::SocketAddr;

use crate::config::rules::{origins, path};
use crate::config::setting::Setting;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: "listen",
        value: "IP:PORT",
        default: "127.0.0.1:7171",
        meaning: "The address for clients. Port 0 picks any free port. Clients use plain HTTP unless `https_cert` is set: if other \
                  machines connect, set it, or put a reverse proxy with TLS in front of the node.",
        has_flag: true,
        set: |config, text| {
            config.listen = text.parse::<SocketAddr>().map_err(|_| "must be <IP address>:<port>".to_owned())?;
            Ok(())
        },
    },
    Setting {
        key: "grpc_listen",
        value: "IP:PORT",
        default: "",
        meaning: "The address for gRPC clients of post-merge validation. Without this setting the node serves no gRPC. Port 0 picks any \
                  free port, which the log shows. Clients connect over TLS if `https_cert` is set. At most 256 connections are served \
                  at once, in addition to `connections_max`.",
        has_flag: true,
        set: |config, text| {
            config.validation.grpc_listen = Some(text.parse().map_err(|_| "must be <IP address>:<port>".to_owned())?);
            Ok(())
        },
    },
    Setting {
        key: "https_cert",
        value: "FILE",
        default: "",
        meaning: "PEM file with the server's certificate for clients, followed by its intermediate certificates. With it and \
                  `https_key`, clients connect over TLS. Renewed files are loaded while the node runs.",
        has_flag: true,
        set: |config, text| path(text).map(|path| config.https_cert = Some(path)),
    },
    Setting {
        key: "https_key",
        value: "FILE",
        default: "",
        meaning: "PEM file with the private key of `https_cert`, not encrypted.",
        has_flag: true,
        set: |config, text| path(text).map(|path| config.https_key = Some(path)),
    },
    Setting {
        key: "cors_origins",
        value: "LIST",
        default: "",
        meaning: "Origins of web pages that may call the API from a browser. They look like `https://app.example` and are separated \
                  by commas; `*` allows all. With `anon_projections`, such pages can read projections without an API token.",
        has_flag: true,
        set: |config, text| origins(text).map(|origins| config.cors_origins = origins),
    },
];
