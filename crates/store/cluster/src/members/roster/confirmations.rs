//! Which writes of this node a member has on its disk, and whether it confirms them quickly enough to be waited for.
//!
//! Both follow from the member's acknowledgements of this node's feed. Pages are timed whether a client waits or not, so a member that was
//! slow is waited for again as soon as it is quick.

use std::collections::VecDeque;
use std::time::Duration;

use plimsoll_domain::planted::{self, Bug};
use tokio::time::Instant;

/// A confirmation that takes longer is slow. Disks and links within a region take a few milliseconds.
pub(crate) const PROMPT_TIME_MAX: Duration = Duration::from_millis(100);

/// A confirmation is not slow if it is late by this much for each fact that the member had to store, as during an import.
const TIME_PER_FACT: Duration = Duration::from_micros(250);

/// A member is slow after this many slow confirmations in a row. One stalled sync must not cost the next write its second copy.
const SLOW_IN_A_ROW_MAX: u32 = 3;

/// A slow member is tried again after this time without a write. Otherwise an idle node would never learn that the member has recovered.
const SLOW_FOR: Duration = Duration::from_secs(30);

/// How long a member is not waited for after it has failed to confirm a write in time.
const PAUSE: Duration = Duration::from_secs(10);

/// A member stores about this many facts in [`PROMPT_TIME_MAX`]. If its feed begins further back, it has to catch up first.
const BACKLOG_MAX: u64 = 4_096;

#[derive(Debug, Default)]
pub(crate) struct Confirmations {
    /// The member has the feed up to this sequence.
    acknowledged: u64,
    /// The member has every write of this node up to this sequence. A gap keeps it behind `acknowledged`.
    up_to: u64,
    /// The end of the latest page that was sent.
    sent_up_to: u64,
    /// Oldest first.
    gaps: VecDeque<Gap>,
    /// With one page at a time, a single stall is one slow confirmation.
    timed: Option<TimedPage>,
    slow_in_a_row: u32,
    slow_until: Option<Instant>,
    is_caught_up: bool,
    paused_until: Option<Instant>,
}

#[derive(Debug)]
struct TimedPage {
    up_to: u64,
    sent: Instant,
    /// How many facts before its last one the member had still to confirm.
    facts_before: u32,
}

/// A part of the feed that lacks a write, because a later fact has replaced it in the log.
#[derive(Debug)]
struct Gap {
    after: u64,
    /// The member has the write once it has the feed up to here.
    replaced_by: u64,
}

impl Confirmations {
    /// The sequence up to which the member has acknowledged this node's feed.
    pub(crate) const fn acknowledged(&self) -> u64 {
        self.acknowledged
    }

    /// Whether the member has the write that this node has stored at a sequence.
    pub(crate) const fn has(&self, sequence: u64) -> bool {
        self.up_to >= sequence
    }

    /// Whether the next write can expect a quick confirmation.
    pub(crate) fn is_prompt(&self, now: Instant) -> bool {
        self.is_caught_up && [self.slow_until, self.paused_until].into_iter().flatten().all(|end| now >= end)
    }

    /// Records that a feed begins after a sequence, while the log ends at `end`. Feeds also begin anew whenever a third member comes or goes,
    /// so a small backlog changes nothing.
    pub(crate) fn begin_feed(&mut self, after: u64, end: u64) {
        // Earlier acknowledgements are void: the member may have been restored from a backup.
        self.acknowledged = after;
        self.up_to = self.up_to.min(after);
        self.sent_up_to = after;
        self.timed = None;
        self.is_caught_up &= end.saturating_sub(after) <= BACKLOG_MAX;
    }

    /// Records that the feed lacks a write after a sequence, whose replacement is at `replaced_by` or before.
    pub(crate) fn record_gap(&mut self, after: u64, replaced_by: u64) {
        if self.gaps.back().is_none_or(|latest| latest.after > after || latest.replaced_by < replaced_by) {
            self.gaps.push_back(Gap { after, replaced_by });
        }
    }

    /// Records a page, which was read when the log ended at `end`. A page of a backlog says nothing about the next write, and is not timed.
    pub(crate) fn record_page(&mut self, up_to: u64, end: u64, now: Instant) {
        self.sent_up_to = up_to;
        if up_to >= end {
            let facts_before = u32::try_from(up_to.saturating_sub(self.up_to + 1)).unwrap_or(u32::MAX);
            self.timed.get_or_insert(TimedPage { up_to, sent: now, facts_before });
        }
        if planted::has(Bug::CopyCountedWhenSent) {
            self.up_to = up_to;
        }
    }

    /// Records that the member has the feed up to a sequence on its disk. This node has stamped nothing after `own_facts_up_to`.
    pub(crate) fn record_acknowledgement(&mut self, sequence: u64, own_facts_up_to: u64, now: Instant) {
        self.acknowledged = self.acknowledged.max(sequence);
        self.gaps.retain(|gap| gap.replaced_by > sequence);
        let complete = self.gaps.iter().map(|gap| gap.after).fold(sequence, u64::min);
        self.up_to = self.up_to.max(complete);
        self.is_caught_up |= sequence >= self.sent_up_to.max(own_facts_up_to);
        let Some(page) = self.timed.take_if(|page| page.up_to <= sequence) else { return };
        let time = now - page.sent;
        if time <= PROMPT_TIME_MAX {
            self.slow_in_a_row = 0;
            self.is_caught_up = true;
        } else if time > PROMPT_TIME_MAX + TIME_PER_FACT * page.facts_before {
            self.slow_in_a_row = self.slow_in_a_row.saturating_add(1);
        }
        self.slow_until = (self.slow_in_a_row >= SLOW_IN_A_ROW_MAX).then_some(now + SLOW_FOR);
    }

    /// Records that the wait of a write has timed out. The member is waited for again after the pause, if it has caught up by then.
    pub(crate) fn give_up(&mut self, now: Instant) {
        self.is_caught_up &= self.has(self.sent_up_to);
        self.paused_until = Some(now + PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUICK: Duration = Duration::from_millis(100);
    const SLOW: Duration = Duration::from_millis(101);

    fn caught_up(now: Instant) -> Confirmations {
        let mut member = Confirmations::default();
        member.begin_feed(0, 0);
        assert!(!member.is_prompt(now), "it has confirmed nothing yet");
        member.record_acknowledgement(0, 0, now);
        member
    }

    /// Returns whether the member is prompt afterwards.
    fn confirm(member: &mut Confirmations, sequence: u64, sent: Instant, time: Duration) -> bool {
        member.record_page(sequence, sequence, sent);
        member.record_acknowledgement(sequence, sequence, sent + time);
        member.is_prompt(sent + time)
    }

    #[test]
    fn a_member_is_slow_after_three_slow_confirmations_and_prompt_after_a_quick_one() {
        let now = Instant::now();
        let mut member = caught_up(now);
        let times = [SLOW, SLOW, QUICK, SLOW, SLOW, SLOW, SLOW, QUICK];
        let prompt = Vec::from_iter((1..).zip(times).map(|(sequence, time)| confirm(&mut member, sequence, now, time)));
        assert_eq!(prompt, [true, true, true, true, true, false, false, true]);
    }

    #[test]
    fn a_slow_member_is_tried_again_after_a_time_without_writes() {
        let now = Instant::now();
        let mut member = caught_up(now);
        let prompt = Vec::from_iter((1..=3).map(|sequence| confirm(&mut member, sequence, now, SLOW)));
        assert_eq!(prompt, [true, true, false]);
        let later = now + SLOW + SLOW_FOR;
        assert!(member.is_prompt(later));
        assert!(!confirm(&mut member, 4, later, SLOW), "one slow confirmation shows that it has not recovered");
    }

    #[test]
    fn large_pages_make_a_member_neither_slow_nor_prompt_again() {
        let now = Instant::now();
        let mut member = caught_up(now);
        assert!((1..=5).all(|page| confirm(&mut member, page * 2_000, now, SLOW * 3)));
        assert!(!(10_001..=10_003).all(|sequence| confirm(&mut member, sequence, now, SLOW)));
        assert!(!confirm(&mut member, 12_000, now, SLOW * 3));
    }

    #[test]
    fn one_stall_is_one_slow_confirmation_however_many_pages_wait() {
        let now = Instant::now();
        let mut member = caught_up(now);
        (1..=10).for_each(|sequence| member.record_page(sequence, sequence, now));
        (1..=10).for_each(|sequence| member.record_acknowledgement(sequence, 10, now + SLOW));
        assert!(member.is_prompt(now + SLOW));
    }

    #[test]
    fn a_member_with_a_backlog_is_not_waited_for_until_it_has_caught_up() {
        let now = Instant::now();
        let mut member = caught_up(now);
        member.begin_feed(0, BACKLOG_MAX);
        assert!(member.is_prompt(now));
        member.begin_feed(0, 100_000);
        member.record_page(200, 100_000, now);
        member.record_acknowledgement(200, 100_000, now);
        assert!(!member.is_prompt(now), "a quick page of the backlog proves nothing");
        assert!(confirm(&mut member, 100_000, now, SLOW));
    }

    #[test]
    fn after_a_timeout_a_member_needs_both_the_pause_and_a_confirmation() {
        let now = Instant::now();
        let mut member = caught_up(now);
        member.record_page(1, 1, now);
        member.give_up(now);
        assert!(!member.is_prompt(now + PAUSE * 2));
        assert!(!confirm(&mut member, 1, now, QUICK));
        assert!(member.is_prompt(now + PAUSE));
    }

    /// A retry can time out for a fact of a third node.
    #[test]
    fn after_a_timeout_a_member_that_owes_no_confirmation_needs_only_the_pause() {
        let now = Instant::now();
        let mut member = caught_up(now);
        member.give_up(now);
        assert!(!member.is_prompt(now) && member.is_prompt(now + PAUSE));
    }

    #[test]
    fn a_replaced_write_is_confirmed_only_with_its_replacement() {
        let now = Instant::now();
        let mut member = caught_up(now);
        member.record_gap(4, 9);
        member.record_gap(8, 12);
        member.record_acknowledgement(8, 12, now);
        assert!(member.has(4) && !member.has(5));
        member.record_acknowledgement(9, 12, now);
        assert!(member.has(8) && !member.has(9), "a later gap does not hold back earlier writes");
        member.record_acknowledgement(12, 12, now);
        assert!(member.has(12));
    }

    #[test]
    fn a_member_that_was_restored_has_only_what_it_resumes_from() {
        let now = Instant::now();
        let mut member = caught_up(now);
        confirm(&mut member, 7, now, QUICK);
        member.begin_feed(3, 7);
        assert!(member.has(3) && !member.has(4));
    }
}
