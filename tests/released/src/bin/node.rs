//! Embeds a node. Written for `57c3043`: if it no longer compiles, mend the crate, not this program.

use std::error::Error;
use std::num::NonZeroU32;
use std::time::Duration;

use plimsoll_node::access::BearerToken;
use plimsoll_node::config::{Config, CorsOrigins, Sources};
use plimsoll_node::environment::{DateHeader, Environment};
use plimsoll_node::github::GithubOptions;
use plimsoll_node::node::{Node, NodeOptions};
use plimsoll_node::packages::PackageOptions;
use plimsoll_node::shared_storage::BucketOptions;
use plimsoll_node::validation::ValidationSetup;
use plimsoll_node::{EngineKind, Rate, check_transition, members_file, openapi};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let config =
        config(Config::load(&Sources { file: None, variables: std::env::vars().collect(), flags: Vec::new() })?);
    let members = members_file::read(&config.data_dir)?;
    println!("{members:?}, {} bytes of OpenAPI", openapi::openapi_json().len());
    println!(
        "{:?}",
        check_transition(br#"{"artifact_id": "a", "transition_id": "1", "status": "s", "produced_refs": []}"#)
    );

    let options = options(config.node_options(), "acme:a-secret-of-this-program".parse()?);
    let environment = environment(Environment::real(&config).await?);
    let node = Node::start_with(options, environment, ValidationSetup::real(&config).await?).await?;
    println!("serving at {}", node.url());
    Ok(node.stop().await?)
}

// These name each field, so a new one is an error here as it would be for a user.

fn config(loaded: Config) -> Config {
    let github = GithubOptions {
        api: loaded.github.api,
        tokens: loaded.github.tokens,
        repositories: loaded.github.repositories,
        secrets: loaded.github.secrets,
        poll: Duration::from_secs(30),
    };
    let packages = PackageOptions {
        classes: loaded.packages.classes,
        files_kept: loaded.packages.files_kept,
        copies: loaded.packages.copies,
        tenant_bytes_max: loaded.packages.tenant_bytes_max,
        bucket: BucketOptions::default(),
    };
    Config {
        data_dir: loaded.data_dir,
        listen: loaded.listen,
        peer_listen: loaded.peer_listen,
        advertise: loaded.advertise,
        advertise_http: loaded.advertise_http,
        seed: loaded.seed,
        region: loaded.region,
        cluster: loaded.cluster,
        tls: loaded.tls,
        https_cert: loaded.https_cert,
        https_key: loaded.https_key,
        ack_timeout: loaded.ack_timeout,
        repair_timeout: loaded.repair_timeout,
        pulse: loaded.pulse,
        retention: loaded.retention,
        engine: Some(EngineKind::Sled),
        cache_bytes: loaded.cache_bytes,
        drift_max: loaded.drift_max,
        tokens: loaded.tokens,
        anon_read: loaded.anon_read,
        anon_projections: loaded.anon_projections,
        cors_origins: CorsOrigins::None,
        github,
        packages,
        validation: loaded.validation,
        rate_per_second: loaded.rate_per_second,
        rate_burst: loaded.rate_burst,
        tenant_transitions_max: loaded.tenant_transitions_max,
        tenant_bytes_max: loaded.tenant_bytes_max,
        reserve_bytes: loaded.reserve_bytes,
        connections_max: loaded.connections_max,
        shutdown_grace: loaded.shutdown_grace,
        drain: loaded.drain,
        log_format: loaded.log_format,
        log: loaded.log,
    }
}

fn options(made: NodeOptions, token: BearerToken) -> NodeOptions {
    NodeOptions {
        region: made.region,
        cluster: made.cluster,
        ack_timeout: made.ack_timeout,
        has_test_controls: made.has_test_controls,
        drift_max: made.drift_max,
        cursor_cache_bytes: made.cursor_cache_bytes,
        head_cache_bytes: made.head_cache_bytes,
        tenant_transitions_max: made.tenant_transitions_max,
        tenant_bytes_max: made.tenant_bytes_max,
        reserve_bytes: made.reserve_bytes,
        retention: made.retention,
        legacy: made.legacy,
        tokens: vec![token],
        anonymous: made.anonymous,
        anonymous_projections: made.anonymous_projections,
        rate: Some(Rate { per_second: NonZeroU32::MAX, burst: NonZeroU32::MAX }),
        cors_origins: made.cors_origins,
        github: made.github,
        packages: made.packages,
        connections_max: made.connections_max,
        shutdown_grace: made.shutdown_grace,
    }
}

fn environment(real: Environment) -> Environment {
    Environment {
        wall_clock: real.wall_clock,
        seed: 7,
        engine: real.engine,
        ledger: real.ledger,
        blobs: real.blobs,
        bucket: real.bucket,
        free_bytes: real.free_bytes,
        writing: real.writing,
        listener: real.listener,
        file_sending: None,
        date_header: DateHeader::Absent,
        log_lines_lost: real.log_lines_lost,
        https: real.https,
        peers: real.peers,
        github: real.github,
        directory: real.directory,
    }
}
