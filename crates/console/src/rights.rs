//! What a visitor's token allows. The API enforces it; pages use it to leave out links and commands that would be refused.

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_server::http::access::Scope;

use crate::api::{Api, Read};

pub(crate) struct Rights {
    /// Whether the token has `projections:read` without `read`. It is false without a token, because signing in may open the other pages.
    pub(crate) is_only_for_projections: bool,
    pub(crate) readable: Prefixes,
    /// The artifacts for which pages show the commands that repair them. People share a token with the scope `read`, and run commands
    /// with their own, so it gets all commands.
    pub(crate) repairable: Prefixes,
}

impl Rights {
    pub(crate) fn of(api: &Api) -> Read<Self> {
        let readable = api.reader().map_err(|error| error.problem)?.readable;
        let (caller, rights) =
            api.console.sessions.rights(&api.headers, String::new()).map_err(|error| error.problem)?;
        let is_only_for_projections =
            caller.has_token && !rights.scopes.iter().any(|scope| scope == Scope::Read.name());
        let repairable = if !is_only_for_projections || rights.repair_prefixes == [""] {
            Prefixes::ALL
        } else {
            Prefixes::of(rights.repair_prefixes.into_iter().filter_map(|prefix| ArtifactId::parse(prefix).ok()))
        };
        Ok(Self { is_only_for_projections, readable, repairable })
    }
}
