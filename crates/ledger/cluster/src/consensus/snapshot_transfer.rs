//! `InstallSnapshot` on a follower whose log ends before the leader's begins.
//!
//! The leader sends only the snapshot's metadata. Events are immutable and never removed, so the follower pulls the missing ones in pages,
//! tenant by tenant, and stores them as they arrive. An interrupted transfer resumes after the last stored event.

use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_storage::{ReadEvent, unfoldable};
use plimsoll_ledger_wire::peer::{Answer, Question, Reached};
use plimsoll_ledger_wire::record::{Ballot, RecordedEvent, StoredSeat, TextPart};

use super::error::AnswerError;
use super::seat::Seat;
use super::shared::Shared;
use super::translate::{ballot_of, snapshot, vote};

/// The pages being decoded, and also those being written: enough to keep the writer busy if one page is slow.
const PAGES_AT_ONCE: usize = 8;

/// The tenants that are fetched concurrently. With many tenants, round trips dominate the transfer.
const TENANTS_AT_ONCE: usize = 16;

/// Fetches the events of a snapshot, installs it, and answers with this seat's vote. After a refusal, as for a full disk, the leader retries.
pub(super) async fn install(
    shared: &Shared,
    seat: &Seat,
    leader: NodeId,
    ballot: Ballot,
    meta: Reached,
) -> Result<Answer, AnswerError> {
    shared.contact.reset_election_timer();
    if !shared.disk.has_room() {
        return Ok(Answer::No);
    }
    let up_to = meta.place.index;
    shared.disk.write_durably(move |writer| writer.note_ahead(up_to)).await?;
    match (Transfer { shared, source: leader, seat: seat.id }).fetch_all(&meta.tenants).await {
        Ok(true) => {}
        Ok(false) => return Ok(Answer::No),
        Err(AnswerError::Ledger(error)) if error.is_newer() => {
            tracing::error!(%error, "this node cannot read the events of the ledger any more: upgrade it");
            shared.progress.send_modify(|progress| progress.stopped = Some(error.to_string()));
            return Ok(Answer::No);
        }
        Err(error) => return Err(error),
    }
    let snapshot = snapshot(Some(meta.place), &meta.seats, meta.seats_by);
    let response = seat.raft.install_full_snapshot(vote(ballot), snapshot).await.map_err(AnswerError::ended)?;
    Ok(Answer::Outvoted(ballot_of(&response.vote)))
}

/// Copies events from `source` into the replica of `seat`. Each `fetch` method returns whether everything arrived.
pub(super) struct Transfer<'a> {
    pub(super) shared: &'a Shared,
    pub(super) source: NodeId,
    pub(super) seat: StoredSeat,
}

impl Transfer<'_> {
    /// Fetches each tenant's events up to the given sequence number, and all its long texts.
    pub(super) async fn fetch_all(&self, tenants: &[(TenantId, Sequence)]) -> Result<bool, AnswerError> {
        let fetching = stream::iter(tenants).map(|(tenant, last)| {
            async move { Ok(self.fetch_events(tenant, *last).await? && self.fetch_texts(tenant).await?) }.boxed()
        });
        fetching.buffer_unordered(TENANTS_AT_ONCE).boxed().try_all(std::future::ready).await
    }

    /// Fetches, decodes and writes pages in a pipeline that keeps their order.
    async fn fetch_events(&self, tenant: &TenantId, last: Sequence) -> Result<bool, AnswerError> {
        let stored = || self.shared.ledger().stream_head(tenant).map(|stream_head| stream_head.last);
        if stored()? >= last {
            return Ok(true);
        }
        let pages = stream::unfold(stored()?, |after| async move {
            if after >= last {
                return None;
            }
            let question = Question::Events { ledger: self.seat.ledger, tenant: tenant.clone(), after };
            let Answer::Events { texts, mut events } = self.ask(question).await? else { return None };
            let reached = events.last()?.sequence;
            self.shared.contact.reset_election_timer();
            let is_cut_short = planted::has(Bug::SnapshotCutShort) && events.pop().is_some();
            Some(((texts, events), if is_cut_short { last } else { reached }))
        });
        // The streams are boxed because the compiler cannot otherwise prove that they are `Send`.
        let decoded = pages.boxed().map(|(texts, events)| async { (texts, decode(events).await) });
        let write = |(texts, events): (_, Result<_, AnswerError>)| async { self.store(tenant, texts, events?).await };
        decoded.buffered(PAGES_AT_ONCE).map(write).buffered(PAGES_AT_ONCE).boxed().try_collect::<()>().await?;
        Ok(planted::has(Bug::SnapshotCutShort) || stored()? >= last)
    }

    /// Fetches all missing long texts: an event after the snapshot may refer to a text whose parts were logged before it.
    async fn fetch_texts(&self, tenant: &TenantId) -> Result<bool, AnswerError> {
        let ledger = self.seat.ledger;
        let mut after = None;
        loop {
            let question = Question::Texts { ledger, tenant: tenant.clone(), after };
            let Some(Answer::Texts(texts)) = self.ask(question).await else { return Ok(false) };
            let Some(last) = texts.last().copied() else { return Ok(true) };
            self.shared.contact.reset_election_timer();
            for text in texts {
                // Each check reads up to a megabyte.
                tokio::task::yield_now().await;
                if self.shared.ledger().has_text(tenant, &text)? {
                    continue;
                }
                let question = Question::Text { ledger, tenant: tenant.clone(), text };
                let Some(Answer::Events { texts, .. }) = self.ask(question).await else { return Ok(false) };
                self.shared.contact.reset_election_timer();
                self.store(tenant, texts, Vec::new()).await?;
            }
            after = Some(last);
        }
    }

    async fn ask(&self, question: Question) -> Option<Answer> {
        self.shared.peers.ask(self.source, question).await.ok()
    }

    async fn store(&self, tenant: &TenantId, texts: Vec<TextPart>, events: Vec<ReadEvent>) -> Result<(), AnswerError> {
        let seat = self.seat;
        let tenant = tenant.clone();
        let writing = self.shared.disk.write(move |writer| {
            writer.check_seat(Some(seat))?;
            writer.import_events(&tenant, &texts, events)
        });
        Ok(writing.await?)
    }
}

/// Decodes in a task, so that pages are decoded in parallel.
async fn decode(events: Vec<RecordedEvent>) -> Result<Vec<ReadEvent>, AnswerError> {
    let decoding = tokio::spawn(async move { events.iter().map(ReadEvent::read).collect::<Result<Vec<_>, _>>() });
    Ok(decoding.await.map_err(AnswerError::ended)?.map_err(unfoldable)?)
}
