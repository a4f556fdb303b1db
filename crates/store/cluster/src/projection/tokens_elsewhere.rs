//! Asks all members for their version of an artifact, for `plimsoll artifacts explain`.

use plimsoll_domain::id::{ArtifactId, NodeId, Region, TenantId};
use plimsoll_domain::projection::Token;
use plimsoll_wire::peer::v1::{decode_token, encode_ask_token};

use crate::context::Context;
use crate::net::endpoint::Endpoint;

/// One member's version of an artifact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenThere {
    pub node: NodeId,
    pub region: Region,
    /// `None` if the member did not answer, and `Some(None)` if it does not have the artifact.
    pub token: Option<Option<Token>>,
}

pub(crate) async fn tokens(context: &Context, tenant: &TenantId, artifact: &ArtifactId) -> Vec<TokenThere> {
    let question = encode_ask_token(tenant, artifact);
    let answers = context.ask_all(Endpoint::Token, &question, decode_token).await;
    let there = |(node, region, answer): (_, _, Result<_, _>)| TokenThere { node, region, token: answer.ok() };
    answers.into_iter().map(there).collect()
}
