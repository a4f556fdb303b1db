//! Makes a [`Config`] from the defaults, a file, variables and flags, and checks how its settings fit together.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use plimsoll_domain::id::{ClusterName, Region};

use super::settings::SETTINGS;
use super::{AnonRead, Config, ConfigError, CorsOrigins, LogFormat, Origin, VARIABLE_PREFIX, file};
use crate::forges::github::GithubOptions;
use crate::http::access::only_tenant;
use crate::packages::PackageOptions;
use crate::validation::{self, ValidationOptions};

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

impl Config {
    /// Loads the settings, over the defaults.
    ///
    /// # Errors
    /// [`ConfigError`]: the first that cannot be used.
    pub fn load(sources: &Sources) -> Result<Self, ConfigError> {
        let mut config = Self::defaults();
        let validation = match &sources.file {
            Some((path, text)) => file::apply(path, text, &mut config)?.map(|table| (path, table)),
            None => None,
        };
        for (name, value) in sources.variables.iter().filter(|(_, value)| !value.is_empty()) {
            if let Some(setting) = SETTINGS.iter().find(|setting| setting.variable() == *name) {
                setting.apply(&mut config, value, &Origin::Variable)?;
            }
        }
        for (key, value) in &sources.flags {
            if let Some(setting) = SETTINGS.iter().find(|setting| setting.key == *key) {
                setting.apply(&mut config, value, &Origin::Flag)?;
            }
        }
        config.check()?;
        if let Some((path, table)) = validation {
            let invalid = |rule| ConfigError::Invalid {
                setting: validation::settings::KEY,
                origin: Origin::File(path.clone()),
                rule,
            };
            let inherited =
                validation::settings::Inherited { tenant: only_tenant(&config.tokens), github_api: &config.github.api };
            validation::settings::apply(&table, &inherited, &mut config.validation).map_err(invalid)?;
        }
        Ok(config)
    }

    pub(super) fn defaults() -> Self {
        let mut config = Self {
            data_dir: PathBuf::new(),
            listen: SocketAddr::from(([127, 0, 0, 1], 0)),
            peer_listen: None,
            advertise: None,
            advertise_http: None,
            seed: Vec::new(),
            region: Region::parse("default").expect("it is of these letters"),
            cluster: ClusterName::parse("plimsoll").expect("it is of these letters"),
            tls: None,
            https_cert: None,
            https_key: None,
            ack_timeout: Duration::ZERO,
            repair_timeout: Duration::ZERO,
            pulse: Duration::ZERO,
            retention: Duration::ZERO,
            engine: None,
            cache_bytes: None,
            drift_max: Duration::ZERO,
            tokens: Vec::new(),
            anon_read: AnonRead::Nothing,
            anon_projections: AnonRead::Nothing,
            cors_origins: CorsOrigins::None,
            github: GithubOptions::default(),
            packages: PackageOptions::default(),
            validation: ValidationOptions::default(),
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
        };
        for setting in SETTINGS.iter().filter(|setting| !setting.default.is_empty()) {
            setting.apply(&mut config, setting.default, &Origin::Flag).expect("a test applies every default");
        }
        config
    }

    fn check(&self) -> Result<(), ConfigError> {
        let anonymous = [&self.anon_read, &self.anon_projections];
        if self.tokens.is_empty() && anonymous == [&AnonRead::Nothing; 2] {
            return Err(ConfigError::NoTokens);
        }
        let one_tenant = self.tokens.is_empty() || only_tenant(&self.tokens).is_some();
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

/// The variables that look like settings but are not: perhaps they are misspelt.
#[must_use]
pub fn unknown_variables<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<&'a str> {
    let mut names: Vec<&str> = names.into_iter().filter(|name| is_unknown(name)).collect();
    names.sort_unstable();
    names
}

/// Variables that are not the node's, and not wrong: what the command line takes besides settings, and what Kubernetes
/// sets for a service named `plimsoll`.
const OTHER_VARIABLES: [&str; 7] = ["CONFIG", "RESTORED", "TOKENS_FILE", "URL", "TOKEN", "PORT", "SERVICE"];

fn is_unknown(name: &str) -> bool {
    let Some(rest) = name.strip_prefix(VARIABLE_PREFIX) else { return false };
    let is_other =
        |other: &str| rest.strip_prefix(other).is_some_and(|after| after.is_empty() || after.starts_with('_'));
    !SETTINGS.iter().any(|setting| setting.variable() == name) && !OTHER_VARIABLES.into_iter().any(is_other)
}
