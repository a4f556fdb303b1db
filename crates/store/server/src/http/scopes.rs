//! What a token may do, and what a request needs.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use plimsoll_domain::id::{Actor, TenantId, TextRule};
use plimsoll_domain::prefixes::{PrefixLimits, Prefixes};
use thiserror::Error;

/// The maximum length of a secret. Longer ones are not hashed.
pub const SECRET_BYTES_MAX: usize = 256;

/// The names of all scopes, for messages.
pub const SCOPE_NAMES: &str =
    "read, write, admin, backup, metrics, tokens, projections:read, projections:write or projections:repair";

// Managed tokens store these bits, so they never change.
const READ: u16 = Scope::Read as u16;
const WRITE: u16 = Scope::Write as u16;
const ADMIN: u16 = Scope::Admin as u16;
const BACKUP: u16 = 8;
const METRICS: u16 = 16;
const PROJECTIONS_READ: u16 = 32;
const PROJECTIONS_WRITE: u16 = 64;
const TOKENS: u16 = 128;
/// The routes below `/cluster`, without the rights that `admin` has on the data of a tenant. Only the operator token has it.
const CLUSTER: u16 = 256;
/// An earlier release keeps this bit in a managed token, and none of its routes looks at it.
const PROJECTIONS_REPAIR: u16 = 512;

const NAMES: [(u16, &str); 9] = [
    (READ, "read"),
    (WRITE, "write"),
    (ADMIN, "admin"),
    (BACKUP, "backup"),
    (METRICS, "metrics"),
    (PROJECTIONS_READ, "projections:read"),
    (PROJECTIONS_WRITE, "projections:write"),
    (PROJECTIONS_REPAIR, "projections:repair"),
    (TOKENS, "tokens"),
];

fn names(bits: u16) -> impl Iterator<Item = &'static str> {
    NAMES.into_iter().filter(move |(bit, _)| bits & bit != 0).map(|(_, name)| name)
}

/// A permission on all data of the token's tenant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Scope {
    /// To read.
    Read = 1,
    /// To post transitions and to retire artifacts.
    Write = 2,
    /// To manage the cluster, and to delete packages.
    Admin = 4,
}

impl Scope {
    /// Its name in configuration and challenges.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Admin => "admin",
        }
    }
}

/// The permissions of a token. Besides each [`Scope`] there are `backup`, `metrics` and `tokens`, which are about all tenants, and
/// `projections:read`, `projections:write` and `projections:repair`, which are parts of `read` and `write`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Scopes(u16);

impl Scopes {
    /// The default: to read and to write.
    pub const READ_WRITE: Self = Self(READ | WRITE);

    /// What `anon_read` and `anon_projections` give.
    pub(crate) const READ: Self = Self(READ);
    pub(crate) const READ_PROJECTIONS: Self = Self(PROJECTIONS_READ);

    pub(crate) const OPERATOR: Self = Self(CLUSTER | BACKUP | TOKENS);

    #[doc(hidden)]
    pub const fn from_bits(bits: u16) -> Self {
        Self(bits)
    }

    #[doc(hidden)]
    pub const fn bits(self) -> u16 {
        self.0
    }

    /// Their names in configuration.
    #[must_use]
    pub fn names(self) -> Vec<String> {
        names(self.0).map(str::to_owned).collect()
    }

    /// Whether a scope is among them.
    #[must_use]
    pub const fn contains(self, scope: Scope) -> bool {
        self.0 & scope as u16 != 0
    }

    #[doc(hidden)]
    pub const fn allow(self, need: Need) -> bool {
        self.0 & need.0 != 0
    }

    /// Whether all of them can be limited to prefixes.
    pub(crate) const fn can_be_limited(self) -> bool {
        self.0 & !(PROJECTIONS_READ | PROJECTIONS_WRITE | PROJECTIONS_REPAIR) == 0
    }

    /// Whether one of them is about the token's own tenant.
    const fn are_of_a_tenant(self) -> bool {
        self.0 & !(BACKUP | METRICS | TOKENS) != 0
    }

    /// Those that count in the console, which writes nothing.
    pub(crate) const fn in_console(self) -> Self {
        Self(self.0 & (READ | PROJECTIONS_READ | ADMIN))
    }
}

impl fmt::Debug for Scopes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_set().entries(names(self.0)).finish()
    }
}

/// Names separated by `+`.
impl FromStr for Scopes {
    type Err = TokenRule;

    fn from_str(text: &str) -> Result<Self, TokenRule> {
        let mut bits = 0;
        for name in text.split('+') {
            let (bit, _) = NAMES.into_iter().find(|(_, known)| *known == name).ok_or(TokenRule::Scopes)?;
            bits |= bit;
        }
        Ok(Self(bits))
    }
}

/// The scopes that open a route. Any one of them is enough.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Need(u16);

impl Need {
    pub const READ_PROJECTIONS: Self = Self(READ | PROJECTIONS_READ);
    pub(crate) const POST_TRANSITIONS: Self = Self(WRITE | PROJECTIONS_WRITE);
    /// To delete, undelete, undo and redo.
    pub(crate) const REPAIR_PROJECTIONS: Self = Self(WRITE | PROJECTIONS_REPAIR);
    /// To be the author of any write.
    pub(crate) const CHANGE_PROJECTIONS: Self = Self(WRITE | PROJECTIONS_WRITE | PROJECTIONS_REPAIR);
    pub(crate) const BACKUP: Self = Self(BACKUP);
    pub(crate) const METRICS: Self = Self(METRICS);
    pub const MANAGE_TOKENS: Self = Self(TOKENS);
    pub(crate) const MANAGE_CLUSTER: Self = Self(ADMIN | CLUSTER);

    /// Whether `anon_read` opens the route.
    pub(crate) const fn is_read(self) -> bool {
        self.0 & READ != 0
    }

    pub(crate) fn names(self) -> impl Iterator<Item = &'static str> {
        names(self.0)
    }
}

impl From<Scope> for Need {
    fn from(scope: Scope) -> Self {
        Self(scope as u16)
    }
}

/// What a valid token stands for, whether it is an API token or a JWT.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Grant {
    pub(crate) tenant: TenantId,
    /// The holder, who is recorded as the author of changes.
    pub actor: Actor,
    pub(crate) scopes: Scopes,
    pub(crate) limits: PrefixLimits,
    /// It equals `limits.write`, unless several rules were added up: a rule for posting never widens one for repairing.
    pub(super) repair_limit: Prefixes,
    /// Why a matching rule of its issuer has added nothing. Refusals then say so.
    pub(crate) unused_rule: Option<UnusedRule>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum UnusedRule {
    NotTheFirst,
    /// It has the reason why the token's claims give no prefix.
    WithoutPrefix(Arc<str>),
}

impl Grant {
    pub(crate) fn new(tenant: TenantId, actor: Actor, scopes: Scopes, limits: PrefixLimits) -> Self {
        Self { tenant, actor, scopes, repair_limit: limits.write.clone(), limits, unused_rule: None }
    }

    /// The artifacts that it can read. Without a scope for that, there are none.
    pub(crate) fn readable(&self) -> Prefixes {
        if self.scopes.allow(Need::READ_PROJECTIONS) { self.limits.read.clone() } else { Prefixes::of([]) }
    }

    pub(crate) fn writable(&self) -> Prefixes {
        if self.scopes.allow(Need::POST_TRANSITIONS) { self.limits.write.clone() } else { Prefixes::of([]) }
    }

    pub(crate) fn repairable(&self) -> Prefixes {
        if self.scopes.allow(Need::REPAIR_PROJECTIONS) { self.repair_limit.clone() } else { Prefixes::of([]) }
    }

    /// Whether it can make writes, which then have its name.
    pub(crate) fn is_author(&self) -> bool {
        self.scopes.allow(Need::CHANGE_PROJECTIONS)
    }

    /// Whether both would write as one author, although their rights differ. An undo by author could not tell them apart.
    pub(crate) fn clashes_with(&self, other: &Self) -> bool {
        (&self.tenant, &self.actor) == (&other.tenant, &other.actor)
            && (self.scopes, &self.limits) != (other.scopes, &other.limits)
            && self.is_author()
            && other.is_author()
    }

    /// Adds the rights of another grant of the same tenant, separately for reading, for posting and for repairing.
    pub(crate) fn add(&mut self, other: &Self) {
        let (read, write) = (self.readable().union(&other.readable()), self.writable().union(&other.writable()));
        let is_limited = self.limits.is_limited() || other.limits.is_limited();
        self.repair_limit = self.repairable().union(&other.repairable());
        self.scopes = Scopes(self.scopes.0 | other.scopes.0);
        if is_limited {
            self.limits = PrefixLimits { read, write };
        }
    }

    /// The end of the detail of a 403.
    pub(crate) fn note_on_rules(&self) -> String {
        match &self.unused_rule {
            None => String::new(),
            Some(UnusedRule::NotTheFirst) => {
                ". Several rules of its issuer match, and only the first applies unless the issuer has `combine_rules = true`"
                    .to_owned()
            }
            Some(UnusedRule::WithoutPrefix(reason)) => {
                format!(". A rule of its issuer matches but grants nothing, because {reason}")
            }
        }
    }
}

/// The tenant of some tokens, if they all have the same one. Those only for backups, metrics or tokens count if there is no other.
pub fn only_tenant<'a>(tokens: impl Iterator<Item = (&'a TenantId, Scopes)>) -> Option<&'a TenantId> {
    let (of_a_tenant, others): (Vec<_>, Vec<_>) = tokens.partition(|(_, scopes)| scopes.are_of_a_tenant());
    let mut tenants = if of_a_tenant.is_empty() { others } else { of_a_tenant }.into_iter().map(|(tenant, _)| tenant);
    tenants.next().filter(|first| tenants.all(|tenant| tenant == *first))
}

/// A rule that the text of a token breaks. It never repeats the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum TokenRule {
    /// It is not of the form `tenant:secret[:scopes[:name]]`.
    #[error("must be tenant:secret, tenant:secret:scopes or tenant:secret:scopes:name")]
    Form,
    /// The tenant's name breaks a rule.
    #[error("its tenant {0}")]
    Tenant(TextRule),
    /// The secret could not be sent as a bearer token (RFC 6750, section 2.1).
    #[error("its secret must be 1 to {SECRET_BYTES_MAX} characters of A-Z a-z 0-9 - . _ ~ + /, then any number of =")]
    Secret,
    /// The name of the token's holder breaks a rule.
    #[error("its name {0}")]
    Name(TextRule),
    /// A scope is unknown.
    #[error("its scopes must be {SCOPE_NAMES}, joined by +")]
    Scopes,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_for_backups_or_metrics_is_no_second_tenant() {
        let [operators, acme] = ["operators", "acme"].map(|name| TenantId::parse(name).unwrap());
        let only = |tokens: &[(&TenantId, &str)]| {
            only_tenant(tokens.iter().map(|(tenant, scopes)| (*tenant, scopes.parse().unwrap())))
                .map(TenantId::to_string)
        };
        assert_eq!(only(&[(&operators, "backup+metrics"), (&acme, "projections:read")]).unwrap(), "acme");
        assert_eq!(only(&[(&operators, "backup")]).unwrap(), "operators");
        assert_eq!(only(&[(&operators, "admin"), (&acme, "read")]), None);
    }
}
