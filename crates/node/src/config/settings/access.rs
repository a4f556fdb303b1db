//! Settings of API tokens and anonymous access.

use plimsoll_domain::id::{ArtifactId, TenantId};
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::rules::entries;
use plimsoll_server::settings::table::TOKENS;

use crate::config::{AnonRead, Setting, token_list};

pub(super) const SETTINGS: &[Setting] = &[
    Setting {
        key: TOKENS,
        value: "LIST",
        default: "",
        meaning: "The API tokens of clients, at most 256. Each is `tenant:secret`, `tenant:secret:scopes` or \
                  `tenant:secret:scopes:name`, separated by commas. Scopes are `read`, `write`, `admin`, `backup`, `metrics`, \
                  `tokens`, `projections:read`, `projections:write` and `projections:repair`, joined by `+`; the default \
                  is `read+write`. The ledger records the name as the author of a change; the default is the name of the tenant. A \
                  secret has 1 to 256 of the characters A-Z a-z 0-9 - . _ ~ + / and can end in `=` characters. It needs at least 16 \
                  unless the node listens only on loopback addresses. Two tokens cannot have \
                  the same secret. In the file, `[[tokens]]` tables with `tenant`, `secret`, `scopes` and `name` do the same, and \
                  can limit a token with the lists `prefixes` and `write_prefixes`, and `literal_prefixes`. Use the same \
                  value on every node, or `plimsoll tokens create` instead.",
        has_flag: false,
        set: |config, text| config.set_tokens(token_list::parse(text)?),
    },
    Setting {
        key: "default_tenant",
        value: "TENANT",
        default: "",
        meaning: "The tenant for `anon_read = true`, and for repositories, queues and environments that do not specify one. If all \
                  `tokens` belong to one tenant, that is the default. Tokens from `plimsoll tokens create` are not considered. Use the \
                  same value on every node.",
        has_flag: true,
        set: |config, text| {
            config.default_tenant = Some(TenantId::parse(text).map_err(BrokenRule::new)?);
            Ok(())
        },
    },
    Setting {
        key: "anon_read",
        value: "TENANT",
        default: "false",
        meaning: "The tenant whose data anyone can read without an API token. This exposes all of the tenant's data: projections, \
                  directives, packages with their files, and all events with their authors. `true` selects the one tenant of `tokens`, \
                  or `default` if there are no tokens. With `false`, every request needs a token. For web pages, `anon_projections` is \
                  enough. All clients without a token share the rate limit of one tenant.",
        has_flag: true,
        set: |config, text| anonymous(text).map(|tenant| config.anon_read = tenant),
    },
    Setting {
        key: "anon_projections",
        value: "TENANT",
        default: "false",
        meaning: "The tenant whose projections anyone can read without an API token. The tenant's other data stays private. The values \
                  are the same as for `anon_read`. To open only some artifacts, list their prefixes: `acme:public/,acme:docs/`. \
                  It cannot be combined with `anon_read`.",
        has_flag: true,
        set: |config, text| {
            (config.anon_projections, config.anonymous_prefixes) = anonymous_projections(text)?;
            Ok(())
        },
    },
    Setting {
        key: "anon_literal_prefixes",
        value: "BOOL",
        default: "false",
        meaning: "Whether `anon_projections` accepts a prefix that contains `*`, or does not end with a separator such as `/`. The prefix \
                  `web` also opens `web-payroll/`.",
        has_flag: true,
        set: |config, text| {
            config.are_anonymous_prefixes_literal = text.parse().map_err(|_| "must be true or false")?;
            Ok(())
        },
    },
];

/// The tenant that requests without a token may read.
fn anonymous(text: &str) -> Result<AnonRead, BrokenRule> {
    match text {
        "false" => Ok(AnonRead::Nothing),
        "true" => Ok(AnonRead::OnlyTenant),
        tenant => TenantId::parse(tenant).map(AnonRead::Tenant).map_err(BrokenRule::new),
    }
}

/// The prefixes are part of this setting, because an earlier release would ignore a variable of their own, and open all artifacts.
fn anonymous_projections(text: &str) -> Result<(AnonRead, Prefixes), BrokenRule> {
    let Some((tenant, _)) = text.trim().split_once(':') else { return Ok((anonymous(text)?, Prefixes::ALL)) };
    let mut prefixes = Vec::new();
    for entry in entries(text) {
        let prefix = entry.split_once(':').filter(|(other, _)| *other == tenant).map(|(_, prefix)| prefix);
        let prefix = prefix.ok_or("each entry must be tenant:prefix, and all must have the same tenant")?;
        prefixes.push(ArtifactId::parse(prefix).map_err(|rule| format!("a prefix {rule}"))?);
    }
    Ok((AnonRead::Tenant(TenantId::parse(tenant).map_err(BrokenRule::new)?), Prefixes::of(prefixes)))
}
