//! Each deletion is a write of its own, and `undelete` undoes those that hide an artifact.

use plimsoll_domain::projection::{Repair, Selection};

use super::repairs::{by, deletion_of, titled};
use super::*;
use crate::projection::{AsOf, Remainder, Then, Undelete, Undeleted, Undone, Whole};

const RETENTION: Duration = Duration::from_secs(80);

impl Fixture {
    async fn delete_as(&self, author: &str) {
        self.pass(1);
        let author = Author::parse(author).unwrap();
        self.projections.retire(&self.tenant, artifact("a"), Expectation::Any, author).await.unwrap();
    }

    pub(super) async fn undelete(&self, id: &str) -> Undeleted {
        let request =
            Undelete { artifact: artifact(id), author: author(), since: None, deleted_by: None, is_dry_run: false };
        self.projections.undelete(&self.tenant, request).await.unwrap()
    }

    pub(super) async fn whole(&self, id: &str) -> Option<Whole> {
        self.projections.projection(&self.tenant, &artifact(id)).await.unwrap()
    }

    pub(super) async fn fetch(&self, other: &Self) {
        self.now.fetch_max(other.moment().get(), Ordering::SeqCst);
        assert!(self.projections.absorb(other.all().await).await.unwrap().iter().all(Result::is_ok));
    }

    async fn hidden_ids(&self) -> (bool, Vec<String>) {
        let id = artifact("a");
        let hidden = self.projections.hidden_history(&self.tenant, &id, None, 9, Undone::LeftOut);
        let (retirement, page) = hidden.await.unwrap().unwrap();
        (retirement.is_purged, page.items.iter().map(|past| past.fact.transition().unwrap().id.to_string()).collect())
    }
}

fn node(number: u64) -> Fixture {
    Fixture::named(Arc::new(Memory::new()), number, |options| options.retention = RETENTION)
}

#[tokio::test]
async fn an_undo_leaves_the_deletion_of_another_author_and_undelete_takes_back_both() {
    let (store, other) = (node(1), node(2));
    store.accept(draft("a", "earlier-life", "old")).await;
    store.delete_as("bob").await;
    store.accept(with_refs(titled(draft("a", "t-1", "up"), "Spec"), vec![pending("k")])).await;
    store.pass(1);
    store.accept(draft("a", "t-2", "up")).await;
    let before = store.whole("a").await.unwrap();
    other.fetch(&store).await;
    store.delete_as("job").await;
    other.delete_as("ann").await;
    store.pass(1);
    assert_eq!(store.repair(Repair::Undo, by("job")).await.changed, 1);
    store.fetch(&other).await;
    assert_eq!(store.whole("a").await, None);

    store.repair(Repair::Redo, by("job")).await;
    assert_eq!(store.hidden_ids().await, (false, vec!["t-2".to_owned(), "t-1".to_owned()]));
    let facts = store.all().await.len();
    assert!(matches!(store.undelete("a").await, Undeleted::Restored { stored: Some(_), .. }));
    let after = store.whole("a").await.unwrap();
    assert_eq!((Whole { token: before.token, ..after }, store.all().await.len()), (before, facts));
    assert!(matches!(store.undelete("a").await, Undeleted::NotDeleted(Some(_))), "the first deletion stays");
    assert!(matches!(store.undelete("b").await, Undeleted::Unknown));
}

#[tokio::test]
async fn an_artifact_whose_statuses_are_undone_can_be_deleted_once_and_frees_its_quota() {
    let store = Fixture::with(Arc::new(Memory::new()), |options| options.tenant_facts_max = 2);
    for id in ["t-1", "t-2"] {
        store.accept(draft("a", id, "hunter2")).await;
    }
    assert!(matches!(store.post(draft("b", "t-3", "new")).await, Err(WriteError::QuotaExceeded { .. })));
    let job = store.job(Repair::Undo, by("ci"));
    assert_eq!(store.projections.repair(&store.tenant, &job, 0).await.unwrap().left_without_status, [artifact("a")]);
    assert!(matches!(store.undelete("a").await, Undeleted::StatusesUndone));
    store.retire("a").await;
    let again = store.projections.retire(&store.tenant, artifact("a"), Expectation::Any, author()).await;
    assert!(matches!(again, Err(WriteError::NotProjected)));
    assert!(matches!(store.undelete("a").await, Undeleted::StatusesUndone));

    let version = store.state("a").await.token;
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    assert!(!format!("{:?}", store.all().await).contains("hunter2"));
    assert_eq!(store.state("a").await.token, version);
    let usage = store.projections.usage(&store.tenant).unwrap();
    assert_eq!((usage.facts, usage.bytes), (0, 0));
    for id in ["t-3", "t-4"] {
        store.accept(draft("b", id, "new")).await;
    }
}

#[tokio::test]
async fn what_returns_with_an_old_member_is_not_taken_for_the_whole_history() {
    let (store, old) = (node(1), node(2));
    store.accept(draft("a", "t-1", "draft")).await;
    old.fetch(&store).await;
    store.accept(draft("a", "t-2", "approved")).await;
    store.pass(1);
    let as_of = AsOf { time: store.moment() };
    store.delete_as("ann").await;
    store.pass(3 * RETENTION.as_secs());
    assert!(matches!(store.undelete("a").await, Undeleted::Purged(_)), "other members may have purged it");
    store.projections.purge(store.moment()).await.unwrap();
    store.accept(draft("a", "t-3", "again")).await;
    store.fetch(&old).await;

    assert_eq!(store.hidden_ids().await, (true, Vec::new()));
    assert_eq!(store.projections.projection_as_of(&store.tenant, &artifact("a"), as_of).await.unwrap(), Then::Unknown);
    let step = store.repair(Repair::Undo, deletion_of("a")).await;
    assert_eq!((step.changed, step.remainders), (0, vec![(artifact("a"), Remainder::Purged)]));
}

#[tokio::test]
async fn an_old_deletion_can_be_undone_if_its_artifact_came_back_in_time() {
    let store = node(1);
    store.accept(titled(draft("a", "t-1", "draft"), "Spec")).await;
    store.delete_as("ann").await;
    store.accept(draft("a", "t-2", "again")).await;
    store.pass(3 * RETENTION.as_secs());
    store.projections.purge(store.moment()).await.unwrap();
    let mut redo_with_a_member_down = store.job(Repair::Redo, by("ci"));
    redo_with_a_member_down.order.is_current = false;
    store.run(&redo_with_a_member_down).await;
    assert_eq!(store.repair(Repair::Undo, Selection { is_only_deletions: true, ..by("ann") }).await.changed, 1);
    assert!(store.whole("a").await.unwrap().metadata.title.is_some());
}

#[tokio::test]
async fn a_post_without_a_status_opens_a_ref_that_a_callback_resolves() {
    let store = node(1);
    let without_status = |id, refs| with_refs(Draft { status: None, ..draft("a", id, "") }, refs);
    store.accept(without_status("opens", vec![pending("k")])).await;
    store.accept(without_status("resolves", vec![resolved("k", 1)])).await;
    store.accept(without_status("links", vec![pending("l"), resolved("l", 2)])).await;
    assert_eq!(store.whole("a").await, None);
    store.accept(draft("a", "t", "new")).await;
    let refs = store.whole("a").await.unwrap().refs;
    assert_eq!(Vec::from_iter(refs.iter().map(|one| one.resolution.as_ref().unwrap().number)), [1, 2]);
}

#[tokio::test]
async fn undone_posts_without_a_status_can_be_deleted_and_purged() {
    let store = node(1);
    store.accept(titled(Draft { status: None, ..draft("a", "t", "") }, "hunter2")).await;
    let job = store.job(Repair::Undo, by("ci"));
    assert_eq!(store.projections.repair(&store.tenant, &job, 0).await.unwrap().left_without_status, [artifact("a")]);
    store.delete_as("ann").await;
    assert!(!store.hidden_ids().await.0, "it is not purged yet");
    store.pass(1);
    store.projections.purge(store.moment()).await.unwrap();
    assert!(!format!("{:?}", store.all().await).contains("hunter2"));

    let joined_later = node(2);
    joined_later.fetch(&store).await;
    joined_later.projections.purge(store.moment()).await.unwrap();
    let head = joined_later.projections.head(&store.tenant, &artifact("a")).unwrap().unwrap();
    assert_eq!(head.purged_up_to, head.projection.floor(), "later purges do not read the remainder again");
}
