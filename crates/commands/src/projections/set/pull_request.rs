//! A pull request that `set` links or removes, and its refs.

use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::{ProducedRef, Projection, RefName};
use plimsoll_ledger_domain::directives::PullRequestUrl;
use plimsoll_ledger_domain::whereabouts::{PullRequestName, pasted_url};

#[derive(Debug, Clone)]
pub(super) struct PullRequest {
    pub(super) url: PullRequestUrl,
    pub(super) name: PullRequestName,
}

impl PullRequest {
    pub(super) fn parse(text: &str) -> Result<Self, &'static str> {
        let parsed = pasted_url(text).and_then(|url| Some(Self { name: PullRequestName::of(&url)?, url }));
        parsed.ok_or("must be the URL of a pull request, such as https://github.com/acme/web/pull/7")
    }

    /// Its refs in an artifact, removed ones included. Each writer that has linked it may have used a key of its own.
    pub(super) fn refs_in(&self, stored: Option<&Projection>) -> Vec<RefName> {
        let is_this = |url: &str| Self::parse(url).is_ok_and(|other| other.name == self.name);
        let refs = stored.into_iter().flat_map(|stored| &stored.produced_refs);
        let own = refs.filter(|produced| matches!(produced, ProducedRef::Resolved { url, .. } if is_this(url)));
        own.map(RefName::from).collect()
    }

    pub(super) fn new_ref_name(&self) -> RefName {
        RefName::new(self.name.repository.to_string(), format!("pull-request-{}", self.name.number))
    }

    /// A node takes a resolved ref only with its pending form.
    pub(super) fn new_refs(&self, created_at: UnixNanos) -> Vec<ProducedRef> {
        let RefName { target_repo, idempotency_key, .. } = self.new_ref_name();
        let pending =
            ProducedRef::Pending { target_repo: target_repo.clone(), idempotency_key: idempotency_key.clone() };
        let (url, created_at) = (self.url.to_string(), created_at.to_text());
        vec![pending, ProducedRef::Resolved { target_repo, idempotency_key, number: self.name.number, url, created_at }]
    }
}
