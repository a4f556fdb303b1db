//! A pull request that `set` links or removes, and its refs.

use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::{ProducedRef, Projection, RefName};
use plimsoll_domain::projection::REMEMBERED_NAMES_MAX;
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

    /// The names of its refs in an artifact, removed ones included. Each writer that has linked it may have used a key of its own.
    pub(super) fn names_in(&self, stored: Option<&Projection>) -> Vec<RefName> {
        self.refs_in(stored).map(RefName::from).collect()
    }

    /// The two forms of the ref that links it. If it is linked already, that is the same ref again, which then stays if the first link is undone.
    pub(super) fn link(&self, stored: Option<&Projection>, created_at: UnixNanos) -> Vec<ProducedRef> {
        let resolved = self.refs_in(stored).next().cloned().unwrap_or_else(|| {
            let RefName { target_repo, idempotency_key, .. } = self.new_ref_name();
            let (url, created_at) = (self.url.to_string(), created_at.to_text());
            ProducedRef::Resolved { target_repo, idempotency_key, number: self.name.number, url, created_at }
        });
        let RefName { target_repo, idempotency_key, .. } = RefName::from(&resolved);
        vec![ProducedRef::Pending { target_repo, idempotency_key }, resolved]
    }

    /// A link restores its refs even if they are not removed here, because another region may have removed them. An artifact has a limit
    /// for removed and restored refs, so that precaution uses only half of it.
    pub(super) fn names_to_restore(&self, stored: Option<&Projection>) -> Vec<RefName> {
        let mut names = self.names_in(stored);
        if names.is_empty() {
            names.push(self.new_ref_name());
        }
        if let Some(stored) = stored.filter(|stored| stored.produced_refs.len() >= REMEMBERED_NAMES_MAX / 2) {
            names.retain(|name| stored.removed_refs.contains(name));
        }
        names
    }

    fn refs_in<'a>(&self, stored: Option<&'a Projection>) -> impl Iterator<Item = &'a ProducedRef> {
        let is_this = |url: &str| Self::parse(url).is_ok_and(|other| other.name == self.name);
        let refs = stored.into_iter().flat_map(|stored| &stored.produced_refs);
        refs.filter(move |produced| matches!(produced, ProducedRef::Resolved { url, .. } if is_this(url)))
    }

    fn new_ref_name(&self) -> RefName {
        RefName::new(self.name.repository.to_string(), format!("pull-request-{}", self.name.number))
    }
}
