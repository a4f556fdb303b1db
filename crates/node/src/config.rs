//! The settings of a node.
//!
//! A setting is one row of [`SETTINGS`], with its key in the file, its variable, its flag, its documentation and its
//! rule, so these cannot disagree. A file, variables and flags are three lists of (key, text), applied in this order: a
//! flag overrides a variable, a variable the file, and the file the default.
//!
//! Nothing here reads a file or the environment of the process: the caller does, once. Secrets of clients are turned
//! into digests while they are parsed. Those for GitHub are kept in a type that does not show them. No [`ConfigError`]
//! has a secret.

mod exposure;
mod file;
mod loading;
mod settings;
mod token_list;

use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

pub use loading::{Sources, refuse_misspelt_variables, unknown_variables};
use plimsoll_cluster::cluster::{Bootstrap, ClusterOptions, VoterReplacement};
use plimsoll_domain::id::{ClusterName, Region, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_ledger_server::environments::settings::ConfiguredEnvironments;
use plimsoll_ledger_server::forges::github::GithubOptions;
use plimsoll_ledger_server::forges::options::WebhookSecrets;
use plimsoll_ledger_server::packages::PackageOptions;
use plimsoll_ledger_server::repositories::options::RepositoryOptions;
use plimsoll_ledger_server::repositories::settings::Locations;
use plimsoll_server::http::api_token::{BearerToken, TOKENS_MAX};
pub use plimsoll_server::http::cors::CorsOrigins;
use plimsoll_server::http::issuers::options::IssuerOptions;
use plimsoll_server::http::rate_limits::Rate;
use plimsoll_server::http::scopes::{Need, Scopes, only_tenant};
use plimsoll_server::http::secret_forms;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::table::{MIB, flag_of, variable_of};
use plimsoll_storage::directory::{Directory, EngineKind};
use plimsoll_wire::peer::v1::{ROSTER_MAX, SPOKEN};
pub use settings::{SETTING_GROUPS, SETTINGS, SettingGroup};
use thiserror::Error;

use crate::compared_settings::ComparedSettings;
use crate::node_options::{AccessOptions, HttpOptions, NodeOptions, ProductOptions, ProjectionOptions};
use plimsoll_ledger_server::validation::leader::webhooks::WebhookOptions;
use plimsoll_ledger_server::validation::options::QueueOptions;
pub use plimsoll_server::settings::table::{SEEDS_MAX, VARIABLE_PREFIX};

/// The tenant of anonymous reads if no token is configured, and no setting names a tenant.
const LONE_TENANT: &str = "default";

/// The settings of a node. [`SETTINGS`] documents them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Config {
    /// Where the data directory is.
    pub data_dir: PathBuf,
    /// The address clients connect to.
    pub listen: SocketAddr,
    /// The address of the gRPC API; `None` turns it off.
    pub grpc_listen: Option<SocketAddr>,
    /// The address peers connect to; `None` for a node alone.
    pub peer_listen: Option<SocketAddr>,
    /// Where peers reach this node: `<host>:<port>`.
    pub advertise: Option<String>,
    /// Where clients reach this node: `<host>:<port>`.
    pub advertise_http: Option<String>,
    /// Nodes to contact first.
    pub seed: Vec<String>,
    /// The region of this node.
    pub region: Region,
    /// The name of its cluster.
    pub cluster: ClusterName,
    pub(crate) cluster_key_file: Option<PathBuf>,
    bootstrap: Bootstrap,
    /// Whether `bootstrap` was set. Otherwise it depends on the cluster key.
    is_bootstrap_set: bool,
    voter_replacement: VoterReplacement,
    /// Whether the node is to leave its cluster when it is stopped.
    leaves_on_stop: bool,
    /// The folder of its certificates.
    pub tls: Option<PathBuf>,
    /// The certificate for clients.
    pub https_cert: Option<PathBuf>,
    /// Its key.
    pub https_key: Option<PathBuf>,
    /// How long a write waits for other members' disks.
    pub ack_timeout: Duration,
    /// How long other members may take to look up a ref.
    pub repair_timeout: Duration,
    /// The longest time between two heartbeats.
    pub pulse: Duration,
    /// How long retired artifacts are kept.
    pub retention: Duration,
    /// Whether the node is to run the projection store and nothing else.
    pub runs_only_projections: bool,
    /// The storage engine of a new data directory; an existing one must have it.
    pub engine: Option<EngineKind>,
    /// Bytes of memory for caches; `None` for the default of the engine.
    pub cache_bytes: Option<u64>,
    /// Memory for the indexes of lists.
    pub index_bytes: u64,
    /// The largest accepted difference between clocks.
    pub drift_max: Duration,
    /// The API tokens of clients.
    pub tokens: Vec<BearerToken>,
    issuers: Vec<IssuerOptions>,
    default_tenant: Option<TenantId>,
    /// The tenant whose data can be read without an API token.
    pub anon_read: AnonRead,
    /// The tenant whose projections can be read without an API token.
    pub anon_projections: AnonRead,
    /// The artifacts that `anon_projections` opens.
    anonymous_prefixes: Prefixes,
    are_anonymous_prefixes_literal: bool,
    /// The origins of web pages that may call the API.
    pub cors_origins: CorsOrigins,
    /// The settings `github_…`.
    pub github: GithubOptions,
    forge_secrets: WebhookSecrets,
    /// Retention, quota and storage of packages.
    pub packages: PackageOptions,
    pub(crate) queues: Vec<QueueOptions>,
    pub(crate) webhooks: Vec<WebhookOptions>,
    repository_locations: Locations,
    /// `[[repositories]]`, then an entry for each of `repository_locations`.
    pub(crate) repositories: Vec<RepositoryOptions>,
    environments: ConfiguredEnvironments,
    /// Requests a second of one tenant; 0 for no limit.
    pub rate_per_second: u32,
    /// Requests at once of one tenant; 0 for the number of a second.
    pub rate_burst: u32,
    /// Transitions of one tenant that are not undone; 0 for no quota.
    pub tenant_transitions_max: u64,
    /// Bytes of them; 0 for no quota.
    pub tenant_bytes_max: u64,
    /// Bytes to leave free on the data disk.
    pub reserve_bytes: u64,
    /// Connections that are served at once.
    pub connections_max: usize,
    /// How long requests may take to finish once the node stops.
    pub shutdown_grace: Duration,
    /// How long new requests are still served after SIGTERM.
    pub drain: Duration,
    /// The format of the log.
    pub log_format: LogFormat,
    /// The levels of the log.
    pub log: String,
    compared: ComparedSettings,
}

/// A setting of a node.
pub type Setting = plimsoll_server::settings::table::Setting<Config>;

impl Config {
    fn apply(&mut self, setting: &Setting, text: &str, origin: &Origin) -> Result<(), ConfigError> {
        let broken = |rule| ConfigError::of_rule(setting.key, origin.clone(), &rule);
        // The settings that take secrets are those without a flag.
        if let Some(rule) = secret_forms::misplaced(text).filter(|_| setting.has_flag) {
            return Err(broken(rule.into()));
        }
        self.compared.note_text(setting.key, text);
        (setting.set)(self, text).map_err(broken)
    }
}

impl ConfigError {
    fn of_rule(setting: &'static str, origin: Origin, rule: &BrokenRule) -> Self {
        Self::Invalid { setting, origin, rule: rule.to_string() }
    }
}

/// The tenant that requests without a token may read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AnonRead {
    /// No tenant.
    Nothing,
    /// The only tenant that has tokens.
    OnlyTenant,
    /// This tenant.
    Tenant(TenantId),
}

/// How the log is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFormat {
    /// Lines for people.
    Text,
    /// One JSON object a line.
    Json,
}

impl FromStr for LogFormat {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "text" => Ok(Self::Text),
            "json" => Ok(Self::Json),
            _ => Err("must be text or json"),
        }
    }
}

/// Where a setting was made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// In the file.
    File(PathBuf),
    /// By a variable of the process's environment.
    Variable,
    /// By a flag.
    Flag,
}

/// The settings cannot be used. Its text names the setting, where it was made, and the rule it breaks.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The file is not TOML.
    #[error("{}, line {line}: {rule}", path.display())]
    Syntax {
        /// The file.
        path: PathBuf,
        /// Where in it, counted from 1.
        line: usize,
        /// What was expected.
        rule: String,
    },
    /// The file has a key that is no setting.
    #[error("{}: `{key}` is not a setting; `plimsoll serve --help` lists all settings", path.display())]
    UnknownKey {
        /// The file.
        path: PathBuf,
        /// The key.
        key: String,
    },
    /// A setting breaks its rule.
    #[error("{}: {rule}", SettingName { setting, origin })]
    Invalid {
        /// Its key.
        setting: &'static str,
        /// Where it was made.
        origin: Origin,
        /// The rule it breaks.
        rule: String,
    },
    /// A certificate is of no use without its key, nor the key without it.
    #[error("https_cert, https_key: set both, or neither")]
    HalfACertificate,
    /// Requests to a bucket are signed.
    #[error("bucket_key: must be set, because `bucket` is set")]
    BucketWithoutKey,
    /// `anon_read` or `anon_projections` leaves open what may be read.
    #[error("anon_read, anon_projections: `true` works only if all API tokens belong to one tenant: name the tenant")]
    AnonReadAmbiguous,
    /// `anon_read` would open what `anon_projections` leaves closed.
    #[error(
        "anon_read, anon_projections: set only one of them. anon_read opens all data of its tenant, and not only projections"
    )]
    AnonReadOverrides,
    /// A secret is weak, and the node does not listen only on loopback addresses.
    #[error("{weakness}. This is accepted only on loopback addresses, and the node listens on {address}")]
    Exposed {
        /// Which secret, and what to do.
        weakness: String,
        /// An address that other machines can reach.
        address: SocketAddr,
    },
    /// The setting that was meant would keep its default.
    #[error("the variable {written} is not a setting: rename it to {meant}, or unset it")]
    MisspeltVariable {
        /// The variable.
        written: String,
        /// The setting that it is close to.
        meant: String,
    },
    /// A GitHub token would never be used.
    #[error(
        "github_repositories: must name a repository for tenant {0}, which has a token in github_tokens: {0}:<owner>/<name>, or \
         {0}:<owner>/* for all repositories of an owner"
    )]
    NoRepositories(TenantId),
    /// New data could look as old as purged data.
    #[error(
        "retention_s: must be more than twice max_drift_ms, the accepted difference between clocks: {} s is not more than twice {} ms",
        retention.as_secs(), drift_max.as_millis()
    )]
    RetentionTooShort {
        /// The retention.
        retention: Duration,
        /// How far clocks may be apart.
        drift_max: Duration,
    },
    /// Every request would be refused.
    #[error(
        "no API token is configured, so the node would refuse every request. Set cluster_key_file (see `plimsoll cluster \
         key`), and then use `plimsoll tokens create`. Or create a secret, for example with \
         `openssl rand -hex 32`, and set PLIMSOLL_TOKENS=default:<secret>, or [[tokens]] in the configuration file. For a \
         read-only node without tokens, set PLIMSOLL_ANON_READ=<tenant> or PLIMSOLL_ANON_PROJECTIONS=<tenant>"
    )]
    NoTokens,
}

/// Displays a setting as the operator wrote it: as a variable, a flag, or a key in the file.
struct SettingName<'a> {
    setting: &'a str,
    origin: &'a Origin,
}

impl fmt::Display for SettingName<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.origin {
            Origin::Variable => formatter.write_str(&variable_of(self.setting)),
            Origin::Flag => write!(formatter, "--{}", flag_of(self.setting)),
            Origin::File(path) => write!(formatter, "{}: {}", path.display(), self.setting),
        }
    }
}

impl Config {
    /// Warnings about settings that are valid but unwise, one sentence each.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let queues = self.queues.iter().map(|queue| &queue.settings);
        let without_token =
            queues.filter(|queue| self.grants().all(|(tenant, _)| *tenant != queue.tenant)).map(|queue| {
                format!("the tenant {} of the validation queue {} has no API token", queue.tenant, queue.name)
            });
        let anonymous = self.tenant_of(&self.anon_read);
        let has_reader = |tenant: &TenantId| {
            anonymous.as_ref() == Some(tenant) || self.grants().any(|(granted, _)| granted == tenant)
        };
        let tenants = self.repositories.iter().map(|entry| &entry.settings.tenant);
        let unread = (1..).zip(tenants).filter(|(_, tenant)| !has_reader(tenant));
        let unread =
            unread.map(|(place, tenant)| format!("the tenant {tenant} of repository {place} has no API token"));
        let environments = self.environments.iter().filter(|one| !has_reader(&one.tenant));
        let environments = environments
            .map(|one| format!("the tenant {} of the environment {} has no API token", one.tenant, one.name));
        let webhooks = self.webhooks.iter().filter_map(|webhook| {
            let tenant = webhook.tenant.as_ref().filter(|tenant| !has_reader(tenant))?;
            Some(format!("the tenant {tenant} of the webhook {} has no API token", webhook.name))
        });
        let of_issuers = self.issuers.iter().flat_map(IssuerOptions::warnings);
        let of_tenants =
            without_token.chain(unread).chain(environments).chain(webhooks).filter(|_| !self.can_manage_tokens());
        self.guessable_secrets()
            .chain(of_tenants)
            .chain(of_issuers)
            .chain(self.open_keys())
            .chain(self.wildcard_advertised())
            .collect()
    }

    /// The mistake, if `advertise` is `0.0.0.0` or `[::]`. A node starts with it all the same, because it works within one machine.
    #[must_use]
    pub fn wildcard_advertised(&self) -> Option<String> {
        let ip = self.advertise.as_ref()?.parse::<SocketAddr>().ok()?.ip();
        ip.is_unspecified().then(|| {
            format!("advertise: must be an address at which other machines reach this node, and {ip} is not. To listen on it, use `peer_listen`")
        })
    }

    /// The engine's share of the cache: a sixth, for the scans and lists that nothing else caches.
    #[must_use]
    pub fn engine_cache_bytes(&self) -> u64 {
        self.cache_bytes() / 6
    }

    /// Bytes of memory for everything that is cached: the configured value, or a default that keeps a node with 100,000 artifacts at
    /// about 200 MiB (`docs/internals/benchmarks.md`).
    fn cache_bytes(&self) -> u64 {
        let engine = Directory::kind_of(&self.data_dir).or(self.engine).unwrap_or_default();
        self.cache_bytes.unwrap_or(match engine {
            EngineKind::Fjall => 72 * MIB,
            EngineKind::Redb => 96 * MIB,
            EngineKind::Sled => 24 * MIB,
        })
    }

    /// The options of a node with these settings, but without queues, repositories and webhooks: [`NodeOptions::real`] adds those.
    #[must_use]
    pub fn node_options(&self) -> NodeOptions {
        let unless_zero = |number: u64| if number == 0 { u64::MAX } else { number };
        let cache_bytes = self.cache_bytes();
        NodeOptions {
            region: self.region.clone(),
            commit: None,
            runs_only_projections: self.runs_only_projections,
            has_test_controls: false,
            compared: self.compared.clone(),
            cluster: self.peer_listen.is_some().then(|| self.cluster_options()),
            http: HttpOptions {
                rate: self.rate(),
                cors_origins: self.cors_origins.clone(),
                connections_max: self.connections_max,
                shutdown_grace: self.shutdown_grace.saturating_sub(self.time_to_leave().unwrap_or_default()),
            },
            access: AccessOptions {
                tokens: self.tokens.clone(),
                issuers: self.issuers.clone(),
                cluster_key_file: self.cluster_key_file.clone(),
                anonymous: self.tenant_of(&self.anon_read),
                anonymous_projections: self.tenant_of(&self.anon_projections),
                anonymous_prefixes: self.anonymous_prefixes.clone(),
            },
            projections: ProjectionOptions {
                ack_timeout: self.ack_timeout,
                drift_max: self.drift_max,
                retention: self.retention,
                cursor_cache_bytes: cache_bytes / 3,
                head_cache_bytes: cache_bytes / 2,
                index_bytes: self.index_bytes,
                tenant_transitions_max: unless_zero(self.tenant_transitions_max),
                tenant_bytes_max: unless_zero(self.tenant_bytes_max),
                reserve_bytes: self.reserve_bytes,
                has_small_batches: false,
            },
            products: ProductOptions {
                packages: self.packages.clone(),
                environments: self.environments.clone(),
                github: self.github.clone(),
                forge_secrets: self.forge_secrets.clone(),
                ..ProductOptions::default()
            },
        }
    }

    /// With `leave_on_stop`, the part of `shutdown_grace` in which the node tries to leave. The rest is for open requests.
    #[must_use]
    pub fn time_to_leave(&self) -> Option<Duration> {
        self.leaves_on_stop.then(|| self.shutdown_grace * 2 / 3)
    }

    fn cluster_options(&self) -> ClusterOptions {
        ClusterOptions {
            cluster: self.cluster.clone(),
            region: self.region.clone(),
            advertise: self.advertise.clone(),
            http: self.advertise_http.clone().unwrap_or_default(),
            seeds: self.seed.clone(),
            pulse: self.pulse,
            repair_timeout: self.repair_timeout,
            drift_max: self.drift_max,
            versions: SPOKEN,
            software: env!("CARGO_PKG_VERSION").to_owned(),
            legacy: Vec::new(),
            bootstrap: self.bootstrap,
            voter_replacement: self.voter_replacement,
            members_max: ROSTER_MAX,
            reunites: false,
        }
    }

    fn tenant_of(&self, read: &AnonRead) -> Option<TenantId> {
        match read {
            AnonRead::Nothing => None,
            AnonRead::Tenant(tenant) => Some(tenant.clone()),
            AnonRead::OnlyTenant => match self.only_tenant() {
                Some(tenant) => Some(tenant.clone()),
                None => Some(TenantId::parse(LONE_TENANT).expect("a tenant's name is of these letters")),
            },
        }
    }

    /// The tenant and the scopes of each API token, and of each rule of an issuer.
    fn grants(&self) -> impl Iterator<Item = (&TenantId, Scopes)> {
        let rules = self.issuers.iter().flat_map(|issuer| &issuer.rules);
        self.tokens
            .iter()
            .map(|token| (token.tenant(), token.scopes()))
            .chain(rules.map(|rule| (&rule.tenant, rule.scopes)))
    }

    fn only_tenant(&self) -> Option<&TenantId> {
        self.default_tenant.as_ref().or_else(|| only_tenant(self.grants()))
    }

    /// Whether an operator can create managed tokens, whose tenants the settings do not show.
    fn can_manage_tokens(&self) -> bool {
        self.cluster_key_file.is_some() || self.grants().any(|(_, scopes)| scopes.allow(Need::MANAGE_TOKENS))
    }

    fn rate(&self) -> Option<Rate> {
        let per_second = NonZeroU32::new(self.rate_per_second)?;
        Some(Rate { per_second, burst: NonZeroU32::new(self.rate_burst).unwrap_or(per_second) })
    }

    fn set_tokens(&mut self, tokens: Vec<BearerToken>) -> Result<(), BrokenRule> {
        if tokens.len() > TOKENS_MAX {
            return Err(format!("must be at most {TOKENS_MAX} tokens, and is {}", tokens.len()).into());
        }
        let places = 1..=tokens.len();
        for (place, token) in places.zip(&tokens) {
            if [token.tenant().as_str(), token.name()].into_iter().any(|shown| secret_forms::misplaced(shown).is_some())
            {
                return Err(format!("token {place} has a secret in place of its tenant or name").into());
            }
            if let Some(before) = tokens[..place - 1].iter().position(|other| other.has_secret_of(token)) {
                // The tenant of a request would be ambiguous.
                return Err(format!("tokens {} and {place} must not have the same secret", before + 1).into());
            }
            if let Some(before) = tokens[..place - 1].iter().position(|other| other.clashes_with(token)) {
                let rule = "write with different rights, so they must not have the same name";
                return Err(format!("tokens {} and {place} {rule}", before + 1).into());
            }
        }
        self.tokens = tokens;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
