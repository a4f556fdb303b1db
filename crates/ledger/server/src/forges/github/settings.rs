//! Settings of the connection to GitHub.

use std::time::Duration;

use plimsoll_server::settings::rules::number;
use plimsoll_server::settings::table::{Has, Setting};

use super::{ApiAddress, GithubOptions};
use crate::forges::github::{self};

pub const fn rows<Config: Has<GithubOptions>>() -> &'static [Setting<Config>] {
    &[
        Setting {
            key: "github_tokens",
            value: "LIST",
            default: "",
            meaning: "The GitHub token of each tenant, which needs read access to pull requests. Entries are `tenant:token`, separated by \
                      commas, one for each tenant, at most 256. Pull requests of tenants without a token are not polled. Use the same \
                      value on every node, as the leader of the ledger polls.",
            has_flag: false,
            set: |config, text| github::tokens(text).map(|tokens| config.options().tokens = tokens),
        },
        Setting {
            key: "github_repositories",
            value: "LIST",
            default: "",
            meaning: "The repositories to poll with a tenant's GitHub token. Entries are `tenant:owner/name`, or `tenant:owner/*` for all \
                      repositories of an owner, separated by commas, at most 10000. A tenant with a token needs at least one. Use the same \
                      value on every node.",
            has_flag: true,
            set: |config, text| {
                github::repositories(text).map(|repositories| config.options().repositories = repositories)
            },
        },
        Setting {
            key: "github_poll_s",
            value: "SECONDS",
            default: "60",
            meaning: "How often each repository is polled, from 10 to 3600 seconds. Raise it if polling uses up the rate limit of the \
                      GitHub tokens.",
            has_flag: true,
            set: |config, text| {
                number(text, 10, 3_600).map(|seconds| config.options().poll = Duration::from_secs(seconds))
            },
        },
        Setting {
            key: "github_secrets",
            value: "LIST",
            default: "",
            meaning: "The secrets with which GitHub signs the webhooks of each tenant. Entries are `tenant:secret`, separated by commas, at \
                      most 256. A tenant can have several while its secret is being changed. A tenant without a secret has no webhook. Use \
                      the same value on every node.",
            has_flag: false,
            set: |config, text| github::secrets(text).map(|secrets| config.options().secrets = secrets),
        },
        Setting {
            key: "github_api",
            value: "URL",
            default: "https://api.github.com",
            meaning: "The address of GitHub's REST API. For GitHub Enterprise Server it looks like `https://git.example/api/v3`. `http://` \
                      is allowed for loopback addresses only.",
            has_flag: true,
            set: |config, text| {
                config.options().api = ApiAddress::parse(text).map_err(|rule| rule.to_string())?;
                Ok(())
            },
        },
    ]
}
