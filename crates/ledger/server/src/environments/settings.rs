//! The tables `[[environments]]` of the configuration file. An environment needs none.

use std::collections::BTreeMap;
use std::iter;
use std::time::Duration;

use plimsoll_domain::id::{TenantId, TextRule};
use plimsoll_ledger_domain::environments::EnvironmentName;
use plimsoll_ledger_domain::validation::ProjectName;
use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_server::http::remote_server::Url;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::fields::{Fields, each, tables};
use toml::Value;

/// The key of the tables.
pub const KEY: &str = "environments";

const KEYS: &[&str] = &["name", "tenant", "after", "repository", "project", "version_url", "version_field", "poll_s"];

/// Each may have a task at the leader.
const ENVIRONMENTS_MAX: usize = 1_000;

/// The configured environments of all tenants.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConfiguredEnvironments(BTreeMap<(TenantId, EnvironmentName), EnvironmentSettings>);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnvironmentSettings {
    pub tenant: TenantId,
    pub name: EnvironmentName,
    /// The environment that gets a change before this one.
    pub(crate) after: Option<EnvironmentName>,
    /// The repository of the tags and images that are reported without one.
    pub(crate) repository: Option<RepositoryName>,
    /// The project of a monorepo whose verdict it waits for.
    pub(crate) project: Option<ProjectName>,
    pub(crate) version_url: Option<Url>,
    /// The path of a field in the JSON at that URL, with dots.
    pub(crate) version_field: Option<String>,
    pub(crate) poll: Duration,
}

impl ConfiguredEnvironments {
    /// Reads the tables. `tenant` is the default tenant, if there is one.
    pub fn parse(list: &Value, tenant: Option<&TenantId>) -> Result<Self, BrokenRule> {
        let mut all = Self::default();
        for one in each("environment", tables(list, ENVIRONMENTS_MAX)?, |table| entry(table, tenant))? {
            if let Some(twin) = all.0.insert((one.tenant.clone(), one.name.clone()), one) {
                return Err(format!("environment {:?}: name: is used twice in its tenant", twin.name).into());
            }
        }
        for EnvironmentSettings { tenant, name, .. } in all.iter() {
            if all.predecessors(tenant, name).take(all.0.len()).any(|earlier| earlier == name) {
                return Err(format!("environment {name:?}: after: must not lead back to this environment").into());
            }
        }
        Ok(all)
    }

    pub fn iter(&self) -> impl Iterator<Item = &EnvironmentSettings> {
        self.0.values()
    }

    pub(crate) fn get(&self, tenant: &TenantId, name: &EnvironmentName) -> Option<&EnvironmentSettings> {
        self.0.get(&(tenant.clone(), name.clone()))
    }

    /// The environments that `after` leads to, nearest first.
    pub(crate) fn predecessors<'a>(
        &'a self,
        tenant: &'a TenantId,
        name: &EnvironmentName,
    ) -> impl Iterator<Item = &'a EnvironmentName> + use<'a> {
        let before = |name: &EnvironmentName| self.get(tenant, name)?.after.as_ref();
        iter::successors(before(name), move |name| before(name))
    }
}

fn entry(table: &Value, default_tenant: Option<&TenantId>) -> Result<EnvironmentSettings, BrokenRule> {
    let fields = Fields::new(table, KEYS)?;
    let tenant = fields.text("tenant", TenantId::parse)?.or_else(|| default_tenant.cloned());
    let settings = EnvironmentSettings {
        tenant: tenant
            .ok_or("tenant: must be set, unless all API tokens belong to one tenant, or default_tenant is set")?,
        name: fields.required_text("name", name)?,
        after: fields.text("after", name)?,
        repository: fields.text("repository", not_empty)?.map(RepositoryName::new),
        project: fields.text("project", |text| ProjectName::parse(text.trim()))?,
        version_url: fields.text("version_url", |text| Url::parse(text.trim()))?,
        version_field: fields.text("version_field", not_empty)?.map(str::to_owned),
        poll: fields.seconds("poll_s", 1..=3_600)?.unwrap_or(Duration::from_secs(10)),
    };
    if settings.version_field.is_some() && settings.version_url.is_none() {
        return Err("version_field: needs a version_url".into());
    }
    Ok(settings)
}

fn name(text: &str) -> Result<EnvironmentName, TextRule> {
    EnvironmentName::parse(text.trim())
}

fn not_empty(text: &str) -> Result<&str, &'static str> {
    Some(text.trim()).filter(|text| !text.is_empty()).ok_or("must not be empty")
}
