//! Settings of the webhooks of GitLab and Gitea.

use plimsoll_server::settings::table::{Has, Setting};

use super::github::secrets;
use super::options::WebhookSecrets;

pub const fn rows<Config: Has<WebhookSecrets>>() -> &'static [Setting<Config>] {
    &[
        Setting {
            key: "gitlab_secrets",
            value: "LIST",
            default: "",
            meaning: "The secret tokens or signing tokens (`whsec_…`) of each tenant's GitLab webhooks. Entries are `tenant:secret`, \
                      separated by commas, at most 256. A tenant can have several. A tenant without a secret has no webhook. Use the same \
                      value on every node.",
            has_flag: false,
            set: |config, text| secrets(text).map(|secrets| config.options().gitlab = secrets),
        },
        Setting {
            key: "gitea_secrets",
            value: "LIST",
            default: "",
            meaning: "The secrets with which Gitea signs the webhooks of each tenant. Entries are `tenant:secret`, separated by commas, at \
                      most 256. A tenant can have several. A tenant without a secret has no webhook. Use the same value on every node.",
            has_flag: false,
            set: |config, text| secrets(text).map(|secrets| config.options().gitea = secrets),
        },
    ]
}
