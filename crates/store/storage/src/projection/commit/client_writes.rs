//! Decides on the writes of clients: posts and retirements. Each that changes something gets a stamp of this node.

use plimsoll_domain::id::{ArtifactId, Author, TenantId};
use plimsoll_domain::projection::{
    Body, Expectation, Fact, IdScope, Projection, Provenance, RefRows, Refusal, Submission, Transition, Verdict, judge,
};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};

use crate::error::{Fence, WriteError};
use crate::projection::commit::group::Group;
use crate::projection::commit::request::{Accepted, Post};

/// The most refs of one artifact: few enough for one answer to list, and one tombstone to remove, quickly.
pub const ARTIFACT_REFS_MAX: u64 = 10_000;

impl Group<'_> {
    /// Decides on a transition a client posted.
    pub(crate) fn submit(&mut self, tenant: &TenantId, post: Post) -> Result<Accepted, WriteError> {
        let Post { submission, expectation, author, id_scope } = post;
        self.check_fence()?;
        let known =
            self.staging.known_transition(tenant, &submission.transition.artifact, &submission.transition.id)?;
        let known = match id_scope {
            IdScope::Tenant => known.in_artifact.or(known.elsewhere),
            IdScope::Artifact => known.in_artifact,
        };
        // A repeat keeps the scope of its transition.
        let id_scope = known.as_ref().map_or(id_scope, |known| known.fact.id_scope);
        let head = self.head(tenant, &submission.transition.artifact)?;
        let rows = self.rows(tenant, &head, [&submission.transition])?;
        let verdict =
            judge(&submission, &expectation, &head.projection, known.as_ref().map(|known| &known.fact), &rows)?;
        if verdict == Verdict::Repeat
            && let Some(known) = &known
        {
            return Ok(Accepted::unchanged(&head.projection, &known.fact));
        }
        self.check_room()?;
        if verdict == Verdict::Accept {
            self.check_no_stamp_ahead(&submission, &head.projection)?;
            self.check_quota(tenant, head.projection.refs.count + new_refs(&submission.transition, &rows))?;
        }
        self.observe_times(&submission)?;
        let Submission { transition, occurred_at, .. } = submission;
        let provenance = Some(Provenance { author, previous_tombstone: None });
        let fact = Fact { occurred_at, provenance, id_scope, ..Fact::new(Body::Transition(transition), self.stamp()) };
        let accepted = self.admit(tenant, &fact, known, head, rows)?;
        Ok(Accepted { repeated: verdict == Verdict::Backdate, ..accepted })
    }

    /// Decides on a client's wish to retire an artifact.
    pub(crate) fn retire(
        &mut self,
        tenant: &TenantId,
        artifact: &ArtifactId,
        expectation: &Expectation,
        author: Author,
    ) -> Result<Accepted, WriteError> {
        self.check_fence()?;
        let head = self.head(tenant, artifact)?;
        if !head.projection.is_visible() {
            return Err(WriteError::NotProjected);
        }
        if !expectation.holds(&head.projection, artifact) {
            return Err(Refusal::Moved { token: head.projection.token(artifact) }.into());
        }
        self.check_room()?;
        let older = self.staging.known_tombstone(tenant, artifact)?;
        let provenance = Some(Provenance { author, previous_tombstone: head.projection.tombstone });
        let fact = Fact { provenance, ..Fact::new(Body::Tombstone(artifact.clone()), self.stamp()) };
        self.admit(tenant, &fact, older, head, RefRows::default())
    }

    /// A write that was queued before the fence is refused too. A node that leaves hands over what it has once a later request is durable,
    /// and that request can overtake the write.
    pub(super) fn check_fence(&self) -> Result<(), WriteError> {
        self.fence.map_or(Ok(()), |fence| Err(WriteError::Fenced(fence)))
    }

    pub(super) fn stamp(&mut self) -> Timestamp {
        self.state.clock.stamp(self.now)
    }

    /// Moves the clock past the times of a post, so that its stamp is later than both. If either is too far ahead, nothing moves.
    fn observe_times(&mut self, submission: &Submission) -> Result<(), WriteError> {
        let times: [(Option<UnixNanos>, _); 2] = [
            (submission.occurred_at, "occurred_at"),
            (submission.after.map(|after| after.stamp.time), "committed_version"),
        ];
        let Some((Some(time), field)) = times.into_iter().max() else { return Ok(()) };
        let now = self.now;
        let told = Timestamp { time, node: self.state.clock.node() };
        let observed = self.state.clock.observe_told(now, told);
        let clock_lag = &self.state.options.clock_lag;
        observed.map_err(|drift| WriteError::AheadOfClock { field, time, now, drift, clock_lag: clock_lag() })
    }

    /// Refuses a post with a time while its artifact has a status or a retirement from a clock that was ahead. It would count as older.
    fn check_no_stamp_ahead(&self, submission: &Submission, projection: &Projection) -> Result<(), WriteError> {
        let status_at = projection.winner.as_ref().map(|winner| winner.place.time());
        let latest = status_at.max(projection.tombstone.map(|tombstone| tombstone.time));
        let is_ahead = latest.is_some_and(|latest| latest.since(self.now) > self.state.options.stamps_ahead_max());
        if is_ahead && submission.occurred_at.is_some() { Err(WriteError::Fenced(Fence::Ahead)) } else { Ok(()) }
    }

    /// `refs` is how many the artifact would have.
    fn check_quota(&mut self, tenant: &TenantId, refs: u64) -> Result<(), WriteError> {
        let usage = self.usage(tenant)?;
        let options = &self.state.options;
        let quotas = [
            (usage.facts + 1, options.tenant_facts_max, "transitions a tenant"),
            (usage.bytes + 1, options.tenant_bytes_max, "bytes a tenant"),
            (refs, ARTIFACT_REFS_MAX, "refs an artifact"),
        ];
        match quotas.into_iter().find(|(wanted, limit, _)| wanted > limit) {
            Some((_, limit, unit)) => Err(WriteError::QuotaExceeded { limit, unit }),
            None => Ok(()),
        }
    }
}

/// How many refs the transition brings that the artifact does not have.
fn new_refs(transition: &Transition, rows: &RefRows) -> u64 {
    transition.ref_states().filter(|produced| rows.get(&produced.key).is_none()).count() as u64
}
