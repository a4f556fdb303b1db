//! All settings, in groups. The rows of a product are in its folder.

mod access;
mod clients;
mod cluster;
mod limits;
mod process;
mod storage;

use plimsoll_ledger_server::forges::github::{self, GithubOptions};
use plimsoll_ledger_server::forges::options::WebhookSecrets;
use plimsoll_ledger_server::packages::PackageOptions;
use plimsoll_ledger_server::repositories::settings::Locations;
use plimsoll_ledger_server::{forges, packages, repositories};
use plimsoll_server::settings::table::Has;

use super::{Config, Setting};

/// Settings about one subject.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct SettingGroup {
    /// The subject, as `--help` and the manual head it.
    pub heading: &'static str,
    /// The settings.
    pub settings: &'static [Setting],
}

/// All settings in groups, in the order of their documentation.
pub const SETTING_GROUPS: &[SettingGroup] = &[
    SettingGroup { heading: "Storage", settings: storage::SETTINGS },
    SettingGroup { heading: "Clients and TLS", settings: clients::SETTINGS },
    SettingGroup { heading: "API tokens and access", settings: access::SETTINGS },
    SettingGroup { heading: "Cluster", settings: cluster::SETTINGS },
    SettingGroup { heading: "Packages", settings: packages::settings::rows() },
    SettingGroup { heading: "Repositories", settings: repositories::settings::rows() },
    SettingGroup { heading: "GitHub", settings: github::settings::rows() },
    SettingGroup { heading: "GitLab and Gitea", settings: forges::settings::rows() },
    SettingGroup { heading: "Limits and quotas", settings: limits::SETTINGS },
    SettingGroup { heading: "Shutdown and log", settings: process::SETTINGS },
];

impl Has<PackageOptions> for Config {
    fn options(&mut self) -> &mut PackageOptions {
        &mut self.packages
    }
}

impl Has<Locations> for Config {
    fn options(&mut self) -> &mut Locations {
        &mut self.repository_locations
    }
}

impl Has<GithubOptions> for Config {
    fn options(&mut self) -> &mut GithubOptions {
        &mut self.github
    }
}

impl Has<WebhookSecrets> for Config {
    fn options(&mut self) -> &mut WebhookSecrets {
        &mut self.forge_secrets
    }
}

/// All settings, in the order of [`SETTING_GROUPS`].
pub const SETTINGS: &[Setting] = &settings_of_all_groups::<{ settings_count() }>();

const fn settings_count() -> usize {
    let (mut count, mut group) = (0, 0);
    while group < SETTING_GROUPS.len() {
        count += SETTING_GROUPS[group].settings.len();
        group += 1;
    }
    count
}

const fn settings_of_all_groups<const COUNT: usize>() -> [Setting; COUNT] {
    let mut all = [SETTING_GROUPS[0].settings[0]; COUNT];
    let (mut filled, mut group) = (0, 0);
    while group < SETTING_GROUPS.len() {
        let settings = SETTING_GROUPS[group].settings;
        let mut index = 0;
        while index < settings.len() {
            all[filled] = settings[index];
            (filled, index) = (filled + 1, index + 1);
        }
        group += 1;
    }
    all
}
