//! Undoing, redoing and erasing at one store.

use plimsoll_domain::projection::{Erasure, Field, Repair, Selection, SoughtText, TextPlace};

use super::*;
use crate::projection::{PurgeNeeds, Remainder, RepairJob, RepairMode, RepairOrder, RepairStep};

impl Fixture {
    pub(super) fn job(&self, repair: Repair, selection: Selection) -> RepairJob {
        let started_at = self.projections.progress().latest;
        let order = RepairOrder { repair, author: Author::parse("operator").unwrap(), started_at, is_current: true };
        RepairJob { order, selection, mode: RepairMode::Apply }
    }

    /// Takes all steps, and adds them up.
    pub(super) async fn run(&self, job: &RepairJob) -> RepairStep {
        let mut sum = RepairStep { next: Some(0), ..RepairStep::default() };
        while let Some(after) = sum.next {
            let step = self.projections.repair(&self.tenant, job, after).await.unwrap();
            sum.changed += step.changed;
            sum.unchanged += step.unchanged;
            sum.remainders.extend(step.remainders);
            sum.next = step.next;
        }
        sum
    }

    pub(super) async fn repair(&self, repair: Repair, selection: Selection) -> RepairStep {
        self.run(&self.job(repair, selection)).await
    }

    pub(super) async fn accept_from(&self, author: &str, draft: Draft) -> Accepted {
        self.projections.submit(&self.tenant, &Author::parse(author).unwrap(), post(draft)).await.unwrap()
    }

    /// The status and the title.
    async fn shown(&self, id: &str) -> Option<(String, Option<String>)> {
        let whole = self.projections.projection(&self.tenant, &artifact(id)).await.unwrap()?;
        Some((whole.winner.status.into(), whole.metadata.title.map(String::from)))
    }

    async fn status_of(&self, id: &str) -> Option<String> {
        self.shown(id).await.map(|(status, _)| status)
    }
}

pub(super) fn by(author: &str) -> Selection {
    Selection { author: Some(Author::parse(author).unwrap()), ..Selection::default() }
}

pub(super) fn deletion_of(id: &str) -> Selection {
    Selection { artifact: Some(artifact(id)), is_only_deletions: true, ..Selection::default() }
}

pub(super) fn titled(draft: Draft, title: &str) -> Draft {
    Draft { title: Some(title.into()), ..draft }
}

pub(super) fn erasure_of(text: &str) -> Repair {
    Repair::Erase(Erasure { fields: [].into(), containing: SoughtText::new(text) })
}

fn id(text: &str) -> TransitionId {
    TransitionId::parse(text).unwrap()
}

#[tokio::test]
async fn an_undo_of_several_steps_counts_each_write_once_and_can_be_repeated() {
    let store = Fixture::memory();
    let posts = (0..2_100).map(|at| post(draft(&format!("a-{}", at % 700), &format!("t-{at}"), "bad"))).collect();
    let series = crate::projection::Series::default();
    store.projections.enqueue(&store.tenant, &author(), posts, &series).await.unwrap().outcomes().await;
    store.accept_from("ann", draft("a-1", "good", "approved")).await;
    for expected in [(2_100, 0), (0, 2_100)] {
        let step = store.repair(Repair::Undo, by("ci")).await;
        assert_eq!((step.changed, step.unchanged), expected);
    }
    assert_eq!((store.status_of("a-0").await, store.status_of("a-1").await), (None, Some("approved".into())));
    assert_eq!(store.repair(Repair::Redo, by("ci")).await.changed, 2_100);
    assert_eq!(store.status_of("a-0").await.unwrap(), "bad");
}

#[tokio::test]
async fn a_retry_of_an_undone_or_erased_transition_changes_nothing_even_after_a_restart() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    store.accept_from("ann", titled(draft("a", "t-1", "new"), "Plain")).await;
    store.accept_from("ann", titled(draft("a", "t-2", "review"), "With hunter2")).await;
    store.accept(draft("a", "t-3", "bad")).await;
    store.repair(Repair::Undo, by("ci")).await;
    store.repair(erasure_of("hunter2"), Selection::default()).await;
    store.close();
    engine.crash_keeping(0);

    let store = Fixture::on(Arc::new(engine));
    let token = store.token("a").await;
    let undone = store.accept(draft("a", "t-3", "bad")).await;
    assert!(undone.repeated && undone.superseded && undone.is_undone);
    for title in ["With hunter2", "With another value"] {
        assert!(store.accept(titled(draft("a", "t-2", "review"), title)).await.repeated);
    }
    assert!(matches!(store.post(draft("a", "t-2", "other")).await, Err(WriteError::Refused(_))));
    assert_eq!(store.shown("a").await.unwrap(), ("review".into(), Some("Plain".into())));
    assert_eq!(store.token("a").await, token);
}

#[tokio::test]
async fn a_repeat_that_backdates_or_resolves_an_erased_transition_stores_no_erased_value() {
    let store = Fixture::memory();
    let posted = with_refs(titled(draft("a", "t", "new"), "hunter2"), vec![pending("k")]);
    store.accept(posted.clone()).await;
    store.repair(erasure_of("hunter2"), Selection::default()).await;
    let backdated = Draft { occurred_at: Some("2020-01-01T00:00:00Z".into()), ..posted.clone() };
    for repeat in [backdated, with_refs(posted, vec![resolved("k", 1)])] {
        assert!(store.accept(repeat).await.stored_at.is_some());
        assert!(!format!("{:?}", store.all().await).contains("hunter2"));
    }
}

#[tokio::test]
async fn an_erasure_reaches_hidden_and_undone_transitions_and_the_contents_that_lost() {
    let (store, other) = (Fixture::memory(), Fixture::named(Arc::new(Memory::new()), 8, |_| {}));
    store.accept(titled(draft("a", "hidden", "new"), "hunter2")).await;
    store.retire("a").await;
    store.accept_from("bot", titled(draft("a", "undone", "new"), "hunter2")).await;
    store.repair(Repair::Undo, by("bot")).await;
    other.pass(1);
    for (node, status) in [(&store, "stands"), (&other, "loses")] {
        node.accept(titled(draft("a", "both", status), "hunter2")).await;
        node.accept(titled(draft("a", "only-lost", status), if status == "loses" { "hunter2" } else { "Plain" })).await;
    }
    store.pass(1);
    store.projections.absorb(other.all().await).await.unwrap();
    assert_eq!(store.repair(erasure_of("hunter2"), Selection::default()).await.changed, 3);
    let lost = store.projections.reused(&store.tenant, &artifact("a")).await.unwrap();
    assert_eq!(lost.len(), 2);
    assert!(!format!("{lost:?} {:?}", store.all().await).contains("hunter2"));
}

#[tokio::test]
async fn a_deletion_is_undone_with_its_age_even_after_a_later_post() {
    let store = Fixture::memory();
    store.accept(with_refs(titled(draft("a", "t-1", "approved"), "Spec"), vec![pending("k")])).await;
    let before = store.projections.projection(&store.tenant, &artifact("a")).await.unwrap().unwrap();
    store.pass(60);
    store.retire("a").await;
    store.accept(Draft { status: None, url: Some("https://docs.example/a".into()), ..draft("a", "t-2", "") }).await;
    assert_eq!(store.repair(Repair::Undo, deletion_of("a")).await.changed, 1);
    let after = store.projections.projection(&store.tenant, &artifact("a")).await.unwrap().unwrap();
    assert_eq!(
        (&after.winner, &after.refs, &after.metadata.title),
        (&before.winner, &before.refs, &before.metadata.title)
    );
    assert!(after.metadata.url.is_some() && after.token.stamp > before.token.stamp);
    assert_eq!(store.projections.retirement(&store.tenant, &artifact("a")).await.unwrap(), None);

    store.pass(60);
    store.projections.purge(store.moment()).await.unwrap();
    assert_eq!(store.projections.purged_transitions(), 0);
}

#[tokio::test]
async fn the_deletion_of_a_purged_artifact_stays_and_is_named() {
    for is_purged_here in [true, false] {
        let retention = if is_purged_here { Duration::MAX } else { Duration::from_secs(20) };
        let store = Fixture::with(Arc::new(Memory::new()), |options| options.retention = retention);
        store.accept(draft("a", "t", "new")).await;
        store.retire("a").await;
        store.pass(60);
        let job = store.job(Repair::Undo, deletion_of("a"));
        if is_purged_here {
            store.projections.purge(store.moment()).await.unwrap();
        }
        let step = store.run(&job).await;
        assert_eq!((step.changed, step.remainders), (0, vec![(artifact("a"), Remainder::Purged)]));
    }
}

#[tokio::test]
async fn a_transition_that_is_undone_or_erased_is_reduced_by_a_purge() {
    let store = Fixture::memory();
    store.accept_from("bot", draft("a", "undone", "new")).await;
    store.accept(titled(draft("a", "erased", "new"), "hunter2")).await;
    store.accept(draft("a", "plain", "new")).await;
    store.repair(Repair::Undo, by("bot")).await;
    store.repair(Repair::Erase(Erasure { fields: [Field::Title].into(), containing: None }), by("ci")).await;
    store.retire("a").await;
    store.pass(60);
    let full_copies = store.all().await;
    for _ in 0..2 {
        store.projections.purge(store.moment()).await.unwrap();
        assert_eq!(store.projections.purged_transitions(), 3);
        let again = store.projections.absorb(full_copies.clone()).await.unwrap();
        assert!(again.iter().all(|outcome| outcome.as_ref().unwrap().repeated));
    }
    assert_eq!(store.all().await.iter().filter(|stored| stored.fact.is_remainder).count(), 2);
    assert_eq!(store.repair(Repair::Redo, by("bot")).await.changed, 0, "the log does not list a remainder");
    let left = store.repair(erasure_of("undone"), Selection::default()).await.remainders;
    assert_eq!(left, [(artifact("a"), Remainder::Text(TextPlace::TransitionId, None, PurgeNeeds::OnlyTime))]);
    assert!(store.accept(titled(draft("a", "erased", "new"), "hunter2")).await.repeated);
    assert_eq!(store.shown("a").await, None);
}

#[tokio::test]
async fn an_undo_names_what_it_cannot_take_back() {
    let store = Fixture::memory();
    for name in ["repeated", "replaced", "resolved", "backdated"] {
        store.accept_from("ann", with_refs(draft(name, name, "good"), vec![pending("k")])).await;
    }
    store.pass(1);
    for (name, next) in [("repeated", "bad"), ("replaced", "fine")] {
        store.accept(draft(name, &format!("{name}-bad"), "bad")).await;
        store.accept_from("bob", draft(name, &format!("{name}-next"), next)).await;
    }
    store.accept(with_refs(draft("resolved", "resolved", "good"), vec![resolved("k", 1)])).await;
    let repeat = with_refs(draft("backdated", "backdated", "good"), vec![pending("k")]);
    store.accept(Draft { occurred_at: Some("2020-01-01T00:00:00Z".into()), ..repeat }).await;

    // This member gets the transitions only after the repeats have changed them.
    let other = Fixture::named(Arc::new(Memory::new()), 8, |_| {});
    other.pass(1);
    other.projections.absorb(store.all().await).await.unwrap();

    let expected = [
        (artifact("backdated"), Remainder::EarlierTime(id("backdated"))),
        (artifact("repeated"), Remainder::RepeatedStatus(id("repeated-next"))),
        (artifact("resolved"), Remainder::ResolvedRef(id("resolved"))),
    ];
    for member in [store, other] {
        let mut step = member.repair(Repair::Undo, by("ci")).await;
        step.remainders.sort_by_key(|(artifact, _)| artifact.clone());
        assert_eq!((step.changed, step.remainders.as_slice()), (2, expected.as_slice()));
        assert_eq!(member.status_of("resolved").await.unwrap(), "good");
    }
}

#[tokio::test]
async fn a_repeat_at_a_node_that_lacked_the_original_is_named_at_a_third_member() {
    let [store, cut_off, third] = [7, 8, 9].map(|node| Fixture::named(Arc::new(Memory::new()), node, |_| {}));
    store.accept_from("ann", draft("a", "t", "good")).await;
    cut_off.pass(1);
    third.pass(1);
    cut_off.accept(Draft { occurred_at: Some("2020-01-01T00:00:00Z".into()), ..draft("a", "t", "good") }).await;
    cut_off.projections.absorb(store.all().await).await.unwrap();
    third.projections.absorb(cut_off.all().await).await.unwrap();
    let step = third.repair(Repair::Undo, by("ci")).await;
    assert_eq!(step.remainders, [(artifact("a"), Remainder::EarlierTime(id("t")))]);
}

#[tokio::test]
async fn an_undo_names_the_copy_of_a_status_that_a_link_has_needed() {
    let store = Fixture::memory();
    for name in ["copied", "corrected"] {
        let posted_at = store.accept(draft(name, name, "bad")).await.token.stamp.time;
        let just_before = posted_at.before(Duration::from_nanos(1)).to_text();
        let copy = draft(name, &format!("set-repeat-{name}"), "bad");
        store.accept_from("ann", Draft { occurred_at: Some(just_before), ..copy }).await;
    }
    store.accept_from("ann", draft("corrected", "correction", "good")).await;
    for _ in 0..2 {
        let step = store.repair(Repair::Undo, by("ci")).await;
        assert_eq!(step.remainders, [(artifact("copied"), Remainder::CopiedStatus(id("set-repeat-copied")))]);
    }
}

/// The other side has redone the write meanwhile, so leaving it alone as "already undone" would let the earlier command win.
#[tokio::test]
async fn an_undo_at_a_node_that_is_cut_off_beats_an_earlier_redo_that_it_has_not_seen() {
    let (store, other) = (Fixture::memory(), Fixture::named(Arc::new(Memory::new()), 8, |_| {}));
    store.accept(draft("a", "t", "bad")).await;
    store.repair(Repair::Undo, by("ci")).await;
    other.projections.absorb(store.all().await).await.unwrap();
    other.repair(Repair::Redo, by("ci")).await;
    store.pass(1);
    let mut job = store.job(Repair::Undo, by("ci"));
    job.order.is_current = false;
    assert_eq!(store.run(&job).await.unchanged, 1);
    store.projections.absorb(other.all().await).await.unwrap();
    assert_eq!(store.status_of("a").await, None);
}

#[tokio::test]
async fn a_dry_run_and_a_repair_that_changes_nothing_keep_the_version() {
    let store = Fixture::memory();
    store.accept(draft("a", "t", "new")).await;
    let before = store.token("a").await;
    let dry_run = RepairJob { mode: RepairMode::CountWithExamples, ..store.job(Repair::Undo, by("ci")) };
    assert_eq!(store.run(&dry_run).await.changed, 1);
    assert_eq!(store.repair(Repair::Redo, by("ci")).await.unchanged, 1);
    assert_eq!(store.token("a").await, before);
}

#[tokio::test]
async fn a_redo_names_a_deletion_that_came_after_the_undo_and_no_other() {
    let store = Fixture::memory();
    for name in ["before", "after", "by-job"] {
        store.accept_from("job", draft(name, name, "bad")).await;
    }
    store.retire("before").await;
    let job = Author::parse("job").unwrap();
    store.projections.retire(&store.tenant, artifact("by-job"), Expectation::Any, job).await.unwrap();
    assert_eq!(store.repair(Repair::Undo, by("job")).await.changed, 4);
    store.retire("after").await;
    let redone = store.repair(Repair::Redo, by("job")).await;
    assert_eq!((redone.changed, redone.remainders), (4, vec![(artifact("after"), Remainder::DeletedWhileUndone)]));
}

fn dated(hundredths: u32, draft: Draft) -> Draft {
    Draft { occurred_at: Some(format!("1970-01-01T00:00:00.{hundredths:02}Z")), ..draft }
}

#[tokio::test]
async fn the_copies_of_a_move_are_named_in_any_step_and_similar_writes_are_not() {
    let store = Fixture::memory();
    for (name, hundredths) in [("old", 10), ("other", 11)] {
        store.accept(dated(1, draft(name, &format!("track-1-{name}"), "draft"))).await;
        store.accept_from("job", dated(hundredths, titled(draft(name, name, "bad"), "hunter2"))).await;
        store.accept(dated(20, draft(name, &format!("track-2-{name}"), "removed"))).await;
    }
    for at in 0..1_000 {
        store.accept_from("job", dated(10, draft(&format!("untracked-{at}"), &format!("t-{at}"), "bad"))).await;
    }
    store.accept(dated(10, draft("new", "moved-status-1", "bad"))).await;
    let title = Draft { status: None, ..titled(draft("new", "set-repeat-moved-1", ""), "hunter2") };
    store.accept(dated(10, title)).await;
    let copy = |copy| (artifact("new"), Remainder::CopiedByTrack { copy: id(copy), former_name: artifact("old") });

    let of_other = Selection { artifact: Some(artifact("other")), ..by("job") };
    assert_eq!(store.repair(Repair::Undo, of_other).await.remainders, []);
    let within = plimsoll_domain::prefixes::Prefixes::of([artifact("old")]);
    assert_eq!(store.repair(Repair::Undo, Selection { within, ..by("job") }).await.remainders, []);
    assert_eq!(
        store.repair(Repair::Undo, by("job")).await.remainders,
        [copy("moved-status-1"), copy("set-repeat-moved-1")]
    );
    for _ in 0..2 {
        let of_old = Selection { artifact: Some(artifact("old")), ..Selection::default() };
        assert_eq!(store.repair(erasure_of("hunter2"), of_old).await.remainders, [copy("set-repeat-moved-1")]);
    }
}
