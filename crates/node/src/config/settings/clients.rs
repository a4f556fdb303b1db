//! Settings of the API for clients.

use http::HeaderValue;
use plimsoll_server::http::cors::CorsOrigins;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::{entries, path, socket_address};

use crate::config::Setting;

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: "listen",
        value: "IP:PORT",
        default: "127.0.0.1:7171",
        meaning: "The address for clients. Port 0 picks any free port. Clients use plain HTTP unless `https_cert` is set. If other \
                  machines connect, set it or put a reverse proxy with TLS in front of the node.",
        has_flag: true,
        set: |config, text| socket_address(text).map(|address| config.listen = address),
    },
    Setting {
        key: "grpc_listen",
        value: "IP:PORT",
        default: "",
        meaning: "The address for gRPC clients of post-merge validation. Without this setting the node serves no gRPC. Port 0 picks any \
                  free port, which the log shows. Clients connect over TLS if `https_cert` is set. At most 256 connections are served \
                  at once, in addition to `connections_max`.",
        has_flag: true,
        set: |config, text| socket_address(text).map(|address| config.grpc_listen = Some(address)),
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

fn origins(text: &str) -> Result<CorsOrigins, BrokenRule> {
    let origins: Vec<&str> = entries(text).collect();
    match origins.as_slice() {
        [] => Ok(CorsOrigins::None),
        ["*"] => Ok(CorsOrigins::Any),
        origins => Ok(CorsOrigins::Listed(origins.iter().map(|text| origin(text)).collect::<Result<_, _>>()?)),
    }
}

/// An origin as a browser writes it: scheme, host, and the port if it is not the scheme's; all in small letters.
fn origin(text: &str) -> Result<HeaderValue, BrokenRule> {
    let small = text.to_ascii_lowercase();
    let usual = if small.starts_with("https:") { ":443" } else { ":80" };
    let text = small.strip_suffix(usual).unwrap_or(&small);
    let host = text.strip_prefix("https://").or_else(|| text.strip_prefix("http://"));
    let is_host =
        |host: &str| !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_graphic() && !b"/?#@*".contains(&byte));
    match HeaderValue::from_str(text) {
        Ok(value) if host.is_some_and(is_host) => Ok(value),
        _ => {
            Err(format!("{text:?} must be http:// or https://, a host, and a port where it is not the usual one")
                .into())
        }
    }
}
