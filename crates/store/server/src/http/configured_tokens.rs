//! The tokens that a node gets from its own settings: those of `tokens`, and an operator token for each cluster key.

use std::collections::BTreeMap;

use plimsoll_domain::digest::Digest;

use super::api_token::{BearerToken, SecretKind};
use super::scopes::Grant;

#[derive(Default, PartialEq, Eq)]
pub(super) struct ConfiguredTokens {
    pub(super) of_settings: Vec<BearerToken>,
    pub(super) of_operators: Vec<BearerToken>,
    grants: BTreeMap<(SecretKind, Digest), Grant>,
}

impl ConfiguredTokens {
    pub(super) fn new(of_settings: Vec<BearerToken>, of_operators: Vec<BearerToken>) -> Self {
        let mut grants = BTreeMap::new();
        for token in of_settings.iter().chain(&of_operators) {
            grants.insert((SecretKind::Token, token.digest), token.grant.clone());
            grants.insert((SecretKind::Session, token.session_digest), token.grant.clone());
        }
        Self { of_settings, of_operators, grants }
    }

    pub(super) fn find(&self, kind: SecretKind, digest: Digest) -> Option<Grant> {
        self.grants.get(&(kind, digest)).cloned()
    }

    /// Returns whether anything has changed.
    pub(super) fn replace_with(&mut self, other: Self) -> bool {
        let has_changed = *self != other;
        *self = other;
        has_changed
    }
}
