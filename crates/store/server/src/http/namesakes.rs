//! The tokens that write under one name. A repair selects writes by that name, so it has to stand for one writer.

use plimsoll_domain::id::ArtifactId;
use plimsoll_domain::prefixes::Prefixes;
use plimsoll_domain::projection::Selection;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_domain::tokens::{ManagedToken, TokenId};

/// An API token or a rule of an issuer that can write under a name, or could before it was revoked or expired.
#[derive(Debug, Clone)]
pub struct Namesake {
    pub(super) writable: Prefixes,
    /// `None` if it is from the settings.
    pub(super) managed: Option<(TokenId, ManagedToken)>,
}

impl Namesake {
    /// Whether one has replaced the other, or both have replaced a third.
    fn is_same_writer(&self, other: &Self) -> bool {
        self.managed
            .as_ref()
            .zip(other.managed.as_ref())
            .is_some_and(|((own, _), (other, _))| own.writer() == other.writer())
    }

    fn was_valid_between(&self, since: Option<UnixNanos>, until: Option<UnixNanos>) -> bool {
        self.managed.as_ref().is_none_or(|(_, token)| {
            until.is_none_or(|until| token.created_at <= until) && !since.is_some_and(|since| token.has_expired(since))
        })
    }
}

/// The managed token that was created last, which a rotation replaces.
pub fn newest(namesakes: &[Namesake]) -> Option<TokenId> {
    let managed = namesakes.iter().filter_map(|namesake| namesake.managed.as_ref());
    managed.max_by_key(|(_, token)| token.created_at).map(|(id, _)| *id)
}

/// Whether two different writers may have written to the same selected artifact within the selected time.
pub(crate) fn overlap_in(namesakes: &[Namesake], selection: &Selection) -> bool {
    let valid = Vec::from_iter(namesakes.iter().filter(|one| one.was_valid_between(selection.since, selection.until)));
    let both_write = |one: &Namesake, other: &Namesake| {
        let all = [&one.writable, &other.writable, &selection.within];
        if let Some(id) = selection.artifact.as_ref().map(ArtifactId::as_str) {
            return all.iter().all(|prefixes| prefixes.covers(id));
        }
        let narrow = |common: Vec<_>, next: &&Prefixes| {
            Vec::from_iter(common.iter().flat_map(|prefix: &String| next.below(prefix)).map(str::to_owned))
        };
        !all.iter().fold(vec![selection.prefix.clone()], narrow).is_empty()
    };
    let mut pairs =
        valid.iter().enumerate().flat_map(|(index, one)| valid[..index].iter().map(move |other| (one, other)));
    pairs.any(|(one, other)| !one.is_same_writer(other) && both_write(one, other))
}
