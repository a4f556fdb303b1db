//! Makes a [`Config`] from the defaults, a file, variables and flags, and checks how its settings fit together.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use plimsoll_cluster::cluster::{Bootstrap, VoterReplacement};
use plimsoll_domain::id::{ClusterName, Region, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_ledger_server::environments::settings::ConfiguredEnvironments;
use plimsoll_ledger_server::forges::github::GithubOptions;
use plimsoll_ledger_server::forges::options::WebhookSecrets;
use plimsoll_ledger_server::packages::PackageOptions;
use plimsoll_ledger_server::repositories::settings::Locations;
use plimsoll_ledger_server::{environments, repositories, validation};
use plimsoll_server::http::prefix_access::slip_in;
use plimsoll_server::settings::table::{BOOTSTRAP, REPOSITORY, SEED, variable_of};

use super::settings::SETTINGS;
use super::{AnonRead, Config, ConfigError, CorsOrigins, LogFormat, Origin, VARIABLE_PREFIX, file};
use crate::compared_settings::ComparedSettings;
use crate::typo::is_typo_of;

/// What people write for `true` and `false`. Each of them is also a valid name of a tenant.
const WORDS_FOR_YES_AND_NO: [&str; 8] = ["yes", "no", "on", "off", "1", "0", "none", "null"];

/// The sources of settings. They have secrets, so they cannot be printed.
#[derive(Clone, Default)]
pub struct Sources {
    /// The file, if there is one: where it is, and its text.
    pub file: Option<(PathBuf, String)>,
    /// Variables of the process's environment: name and value. Those that are no settings are passed over, and so are
    /// empty ones.
    pub variables: Vec<(String, String)>,
    /// Flags: the key of a setting, and its text.
    pub flags: Vec<(&'static str, String)>,
}

impl Sources {
    /// Which source has the last word on a setting that is set.
    fn origin_of(&self, key: &str) -> Origin {
        let variable = variable_of(key);
        let has_variable = self.variables.iter().any(|(name, value)| *name == variable && !value.is_empty());
        match &self.file {
            _ if self.flags.iter().any(|(flag, _)| *flag == key) => Origin::Flag,
            Some((path, _)) if !has_variable => Origin::File(path.clone()),
            _ => Origin::Variable,
        }
    }
}

impl Config {
    /// Loads the settings, over the defaults.
    ///
    /// # Errors
    /// [`ConfigError`]: the first that cannot be used.
    pub fn load(sources: &Sources) -> Result<Self, ConfigError> {
        let mut config = Self::defaults();
        let deferred = match &sources.file {
            Some((path, text)) => Some((path, file::apply(path, text, &mut config)?)),
            None => None,
        };
        for (name, value) in sources.variables.iter().filter(|(_, value)| !value.is_empty()) {
            if let Some(setting) = SETTINGS.iter().find(|setting| setting.variable() == *name) {
                config.apply(setting, value, &Origin::Variable)?;
            }
        }
        for (key, value) in &sources.flags {
            if let Some(setting) = SETTINGS.iter().find(|setting| setting.key == *key) {
                config.apply(setting, value, &Origin::Flag)?;
            }
        }
        config.check()?;
        config.check_anonymous_tenants(sources)?;
        config.check_anonymous_prefixes(sources)?;
        config.complete_cluster_settings(sources)?;
        if let Some((path, deferred)) = deferred {
            config.apply_deferred(path, &deferred)?;
        }
        let locations = &config.repository_locations;
        let entries = repositories::settings::of_locations(locations, config.tenant_of_repositories().as_ref());
        let invalid = |rule| ConfigError::of_rule(REPOSITORY, sources.origin_of(REPOSITORY), &rule);
        config.repositories.extend(entries.map_err(invalid)?);
        Ok(config)
    }

    /// Applies the defaults of a node with a cluster key, and checks that a node which has to join a cluster can find it.
    fn complete_cluster_settings(&mut self, sources: &Sources) -> Result<(), ConfigError> {
        let invalid = |setting, rule: &str| ConfigError::Invalid {
            setting,
            origin: sources.origin_of(setting),
            rule: rule.to_owned(),
        };
        let joins_with_key = self.cluster_key_file.is_some() && (self.advertise.is_some() || !self.seed.is_empty());
        if joins_with_key && self.peer_listen.is_none() {
            let lacks_address =
                || invalid(SEED, "needs `advertise`, the address at which the other nodes reach this one");
            self.peer_listen = Some(default_peer_listen(self.advertise.as_deref().ok_or_else(lacks_address)?));
        }
        if self.bootstrap == Bootstrap::Never && (self.seed.is_empty() || self.peer_listen.is_none()) {
            return Err(invalid(
                BOOTSTRAP,
                "`false` needs `seed` and `peer_listen`, or the node could never find its cluster",
            ));
        }
        if joins_with_key && !self.is_bootstrap_set {
            self.bootstrap = Bootstrap::Never;
        }
        Ok(())
    }

    fn apply_deferred(&mut self, path: &Path, deferred: &file::Deferred) -> Result<(), ConfigError> {
        let invalid = |setting, rule| ConfigError::of_rule(setting, Origin::File(path.to_path_buf()), &rule);
        if let Some(table) = &deferred.validation {
            let tenant = self.only_tenant().cloned();
            let inherited = validation::settings::Inherited { tenant: tenant.as_ref(), github_api: &self.github.api };
            (self.queues, self.webhooks) = validation::settings::parse(table, &inherited)
                .map_err(|rule| invalid(validation::settings::KEY, rule))?;
        }
        if let Some(list) = &deferred.repositories {
            let entries = repositories::settings::of_tables(list, self.tenant_of_repositories().as_ref());
            self.repositories = entries.map_err(|rule| invalid(repositories::settings::KEY, rule))?;
        }
        if let Some(list) = &deferred.environments {
            let entries = ConfiguredEnvironments::parse(list, self.tenant_of_repositories().as_ref());
            self.environments = entries.map_err(|rule| invalid(environments::settings::KEY, rule))?;
        }
        Ok(())
    }

    /// The tenant of a repository that names none: `default_tenant`, the only one with API tokens, or the anonymous one if there are no tokens.
    fn tenant_of_repositories(&self) -> Option<TenantId> {
        if self.grants().next().is_none() && self.default_tenant.is_none() {
            self.tenant_of(&self.anon_read).or_else(|| self.tenant_of(&self.anon_projections))
        } else {
            self.only_tenant().cloned()
        }
    }

    pub(super) fn defaults() -> Self {
        let mut config = Self {
            data_dir: PathBuf::new(),
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            grpc_listen: None,
            peer_listen: None,
            advertise: None,
            advertise_http: None,
            seed: Vec::new(),
            region: Region::parse("default").expect("it is of these letters"),
            cluster: ClusterName::parse("plimsoll").expect("it is of these letters"),
            cluster_key_file: None,
            bootstrap: Bootstrap::default(),
            is_bootstrap_set: false,
            voter_replacement: VoterReplacement::default(),
            leaves_on_stop: false,
            tls: None,
            https_cert: None,
            https_key: None,
            ack_timeout: Duration::ZERO,
            repair_timeout: Duration::ZERO,
            pulse: Duration::ZERO,
            retention: Duration::ZERO,
            runs_only_projections: false,
            engine: None,
            cache_bytes: None,
            index_bytes: 0,
            drift_max: Duration::ZERO,
            tokens: Vec::new(),
            issuers: Vec::new(),
            default_tenant: None,
            anon_read: AnonRead::Nothing,
            anon_projections: AnonRead::Nothing,
            anonymous_prefixes: Prefixes::default(),
            are_anonymous_prefixes_literal: false,
            cors_origins: CorsOrigins::None,
            github: GithubOptions::default(),
            forge_secrets: WebhookSecrets::default(),
            packages: PackageOptions::default(),
            queues: Vec::new(),
            webhooks: Vec::new(),
            repository_locations: Locations::default(),
            repositories: Vec::new(),
            environments: ConfiguredEnvironments::default(),
            rate_per_second: 0,
            rate_burst: 0,
            tenant_transitions_max: 0,
            tenant_bytes_max: 0,
            reserve_bytes: 0,
            connections_max: 0,
            shutdown_grace: Duration::ZERO,
            drain: Duration::ZERO,
            log_format: LogFormat::Text,
            log: String::new(),
            compared: ComparedSettings::default(),
        };
        for setting in SETTINGS.iter().filter(|setting| !setting.default.is_empty()) {
            config.apply(setting, setting.default, &Origin::Flag).expect("a test applies every default");
        }
        config
    }

    /// `anon_read = "no"` would open the tenant `no`, and let the node start without any token.
    fn check_anonymous_tenants(&self, sources: &Sources) -> Result<(), ConfigError> {
        for (setting, value) in [("anon_read", &self.anon_read), ("anon_projections", &self.anon_projections)] {
            let AnonRead::Tenant(tenant) = value else { continue };
            let has_token = self.grants().any(|(granted, _)| granted == tenant);
            if WORDS_FOR_YES_AND_NO.contains(&tenant.as_str()) && !has_token {
                let rule = format!("must be true, false or a tenant, and no token is of the tenant {tenant}");
                return Err(ConfigError::Invalid { setting, origin: sources.origin_of(setting), rule });
            }
        }
        Ok(())
    }

    fn check_anonymous_prefixes(&self, sources: &Sources) -> Result<(), ConfigError> {
        let prefixes = self.anonymous_prefixes.listed().unwrap_or_default();
        match prefixes.iter().find_map(|prefix| slip_in(prefix.as_str())) {
            Some(slip) if !self.are_anonymous_prefixes_literal => Err(ConfigError::Invalid {
                setting: "anon_projections",
                origin: sources.origin_of("anon_projections"),
                rule: format!("{slip}. If it is meant as written, set anon_literal_prefixes to true"),
            }),
            _ => Ok(()),
        }
    }

    fn check(&self) -> Result<(), ConfigError> {
        let anonymous = [&self.anon_read, &self.anon_projections];
        let has_tokens = !self.tokens.is_empty() || !self.issuers.is_empty() || self.can_manage_tokens();
        if !has_tokens && anonymous == [&AnonRead::Nothing; 2] {
            return Err(ConfigError::NoTokens);
        }
        if !anonymous.contains(&&AnonRead::Nothing) {
            return Err(ConfigError::AnonReadOverrides);
        }
        let one_tenant = self.grants().next().is_none() || self.only_tenant().is_some();
        if anonymous.contains(&&AnonRead::OnlyTenant) && !one_tenant {
            return Err(ConfigError::AnonReadAmbiguous);
        }
        if self.https_cert.is_some() != self.https_key.is_some() {
            return Err(ConfigError::HalfACertificate);
        }
        if self.packages.bucket.address.is_some() && self.packages.bucket.key.is_none() {
            return Err(ConfigError::BucketWithoutKey);
        }
        if let Some(tenant) = self.github.tenant_without_repositories() {
            return Err(ConfigError::NoRepositories(tenant.clone()));
        }
        let Self { retention, drift_max, .. } = *self;
        if retention <= 2 * drift_max {
            return Err(ConfigError::RetentionTooShort { retention, drift_max });
        }
        Ok(())
    }
}

/// The port of `advertise` on all addresses, because the advertised one may belong to a NAT. A loopback address stays as it is.
fn default_peer_listen(advertise: &str) -> SocketAddr {
    let port =
        advertise.rsplit(':').next().and_then(|port| port.parse().ok()).expect("the setting has checked the port");
    match advertise.parse::<SocketAddr>() {
        Ok(address) if address.ip().is_loopback() => address,
        Ok(SocketAddr::V6(_)) => (Ipv6Addr::UNSPECIFIED, port).into(),
        _ => (Ipv4Addr::UNSPECIFIED, port).into(),
    }
}

/// The variables that look like settings but are not: perhaps they are misspelt.
#[must_use]
pub fn unknown_variables<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut names: Vec<&str> = names.into_iter().filter(|name| is_unknown(name)).collect();
    names.sort_unstable();
    names
}

/// Refuses a variable that is almost that of a setting. With `PLIMSOLL_DATADIR`, a container would keep its data outside its volume.
///
/// # Errors
/// The first such variable.
pub fn refuse_misspelt_variables<'a>(names: impl IntoIterator<Item = &'a str>) -> Result<(), ConfigError> {
    let keys = || SETTINGS.iter().map(|setting| setting.key).chain(["config", "restored", "reunite", "tokens_file"]);
    // A script may number its own variables, as in `PLIMSOLL_TOKEN2`.
    for written in unknown_variables(names).into_iter().filter(|name| !name.ends_with(char::is_numeric)) {
        let written_key = written[VARIABLE_PREFIX.len()..].to_ascii_lowercase();
        if let Some(key) = keys().find(|key| written_key == *key || is_typo_of(&written_key, key)) {
            return Err(ConfigError::MisspeltVariable { written: written.to_owned(), meant: variable_of(key) });
        }
    }
    Ok(())
}

/// Variables that are not the node's, and not wrong: what the command line takes besides settings, and what Kubernetes
/// sets for a service named `plimsoll`.
const OTHER_VARIABLES: [&str; 8] = ["CONFIG", "RESTORED", "REUNITE", "TOKENS_FILE", "URL", "TOKEN", "PORT", "SERVICE"];

fn is_unknown(name: &str) -> bool {
    let Some(rest) = name.strip_prefix(VARIABLE_PREFIX) else { return false };
    let is_other =
        |other: &str| rest.strip_prefix(other).is_some_and(|after| after.is_empty() || after.starts_with('_'));
    !SETTINGS.iter().any(|setting| setting.variable() == name) && !OTHER_VARIABLES.into_iter().any(is_other)
}
