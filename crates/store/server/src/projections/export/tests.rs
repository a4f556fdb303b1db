use plimsoll_domain::id::Author;
use plimsoll_domain::projection::{Body, Fact, IdScope, Metadata, RefDraft, Submission, Transition};
use plimsoll_domain::timestamp::{Timestamp, UnixNanos};
use plimsoll_storage::engine::memory::Memory;
use plimsoll_wire::http::v1::{NewTransition, ProducedRef};
use serde_json::Value;

use super::*;

fn stored(body: Body, time: u64) -> StoredFact {
    let stamp = Timestamp { time: UnixNanos::new(time), node: NodeId::new(7) };
    StoredFact { tenant: TenantId::parse("acme").unwrap(), fact: Fact::new(body, stamp) }
}

fn transition(artifact: &str, id: &str, time: u64) -> StoredFact {
    let transition = Transition::parse(artifact, id, Some("x"), Vec::new(), Metadata::default());
    stored(Body::Transition(transition.unwrap()), time)
}

/// The lines for the facts of one artifact, at the time 100.
fn lines_of(facts: &[StoredFact]) -> Vec<NewTransition> {
    let mut artifact = Artifact::default();
    facts.iter().for_each(|stored| artifact.observe(&stored.fact));
    artifact.settle();
    facts.iter().flat_map(|stored| artifact.lines(&stored.fact, UnixNanos::new(100))).collect()
}

#[tokio::test]
async fn an_export_is_in_stamp_order_and_omits_retired_transitions() {
    let fresh = StoredIdentity { node: NodeId::new(1), incarnation: 1 };
    let (projections, writer) =
        Projections::open(Arc::new(Memory::new()), fresh, &Options::unlimited(Arc::new(system_time))).unwrap();
    thread::spawn(|| writer.run());
    let retired = stored(Body::Tombstone(ArtifactId::parse("b").unwrap()), 30);
    // As they come where nodes were apart for a while.
    let facts = [
        transition("a", "third", 40),
        transition("b", "back", 50),
        retired,
        transition("a", "first", 10),
        transition("b", "gone", 20),
        transition("c", "second", 25),
        transition("d", "withdrawn", 26),
        stored(Body::Tombstone(ArtifactId::parse("d").unwrap()), 27),
    ];
    for fact in facts {
        projections.absorb(vec![fact]).await.unwrap().remove(0).unwrap();
    }
    let folder = tempfile::tempdir().unwrap();
    let exported = write(&projections, folder.path(), Authors::Included).await.unwrap();
    let file = folder.path().join("acme.ndjson");
    assert_eq!(exported, Exported { transitions: 4, conflicted: 0, files: vec![file.clone()] });
    let retired = lists_of_retired(folder.path()).unwrap();
    assert_eq!(retired, [folder.path().join("acme.retired")]);
    assert_eq!(fs::read_to_string(&retired[0]).unwrap(), "d\n");
    let lines = fs::read_to_string(file).unwrap();
    let posts = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["transition_id"].take());
    assert_eq!(posts.collect::<Vec<_>>(), ["first", "second", "third", "back"]);
    assert!(
        matches!(write(&projections, folder.path(), Authors::Included).await, Err(ExportError::Write { .. })),
        "nothing is overwritten"
    );
}

#[tokio::test]
async fn an_export_counts_the_artifacts_whose_conflicts_it_drops() {
    let tenant = TenantId::parse("acme").unwrap();
    let mut stores = Vec::new();
    for (node, author, status) in [(1, "ann", "approved"), (2, "bob", "rejected")] {
        let fresh = StoredIdentity { node: NodeId::new(node), incarnation: 1 };
        let (projections, writer) =
            Projections::open(Arc::new(Memory::new()), fresh, &Options::unlimited(Arc::new(system_time))).unwrap();
        thread::spawn(|| writer.run());
        for (artifact, status) in [("disputed", status), ("agreed", "done")] {
            let post = Submission::parse(NewTransition::new(artifact, format!("{artifact}-{author}"), status).into());
            projections.submit(&tenant, &Author::parse(author).unwrap(), post.unwrap()).await.unwrap();
        }
        stores.push(projections);
    }
    let facts = Reader { projections: &stores[0], pages: VecDeque::new() }.read(0).await.unwrap();
    stores[1].absorb(facts.iter().map(|(_, fact)| decode_fact(fact).unwrap()).collect()).await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let exported = write(&stores[1], folder.path(), Authors::Omitted).await.unwrap();
    assert_eq!((exported.transitions, exported.conflicted), (4, 1));
}

/// The callback was accepted in a region that had not heard of the retirement.
#[test]
fn a_callback_whose_ref_was_opened_before_a_retirement_can_be_imported() {
    let resolution = Some((7, "u".into(), "2026-04-22T18:04:11Z".into()));
    let refs = vec![RefDraft { target_repo: "r".into(), idempotency_key: "k".into(), resolution }];
    let callback = Transition::parse("a", "callback", None, refs, Metadata::default()).unwrap();
    let facts = [
        stored(Body::Tombstone(ArtifactId::parse("a").unwrap()), 10),
        stored(Body::Transition(callback), 20),
        transition("a", "back", 30),
    ];
    let lines = lines_of(&facts);
    let [opening, callback, back] = &lines[..] else { panic!("{lines:?}") };
    assert!(matches!(opening.produced_refs[..], [ProducedRef::Pending { .. }]));
    assert_eq!((&opening.transition_id, &opening.status), (&callback.transition_id, &None), "it copies nothing");
    assert_eq!((&callback.status, back.transition_id.as_str()), (&None, "back"));
    assert!(lines.into_iter().all(|line| Submission::parse(line.into()).is_ok()));
}

#[tokio::test]
async fn exporting_a_missing_store_fails_and_creates_nothing() {
    let parent = tempfile::tempdir().unwrap();
    let path = parent.path().join("none");
    assert!(matches!(export(&path, None, &path, Authors::Included).await, Err(ExportError::NoStore { .. })));
    assert!(!path.exists());
}

#[test]
fn only_an_id_that_another_artifact_has_too_is_marked() {
    let mut facts = [("a", "shared"), ("b", "shared"), ("c", "own")].map(|(artifact, id)| transition(artifact, id, 10));
    facts[1..].iter_mut().for_each(|stored| stored.fact.id_scope = IdScope::Artifact);
    let mut ids = SharedIds::default();
    facts.iter().for_each(|stored| ids.observe(&stored.tenant, &stored.fact));
    ids.observe(&TenantId::parse("other").unwrap(), &facts[2].fact);
    ids.settle();
    assert_eq!(facts.map(|stored| ids.is_shared(&stored.tenant, &stored.fact)), [false, true, false]);
}

#[test]
fn a_stamp_from_a_clock_that_was_ahead_gives_no_time_that_an_import_would_refuse() {
    let lines = lines_of(&[transition("a", "sound", 100), transition("a", "ahead", 101)]);
    let times: Vec<_> = lines.into_iter().map(|line| line.occurred_at).collect();
    assert_eq!(times, [Some(UnixNanos::new(100).to_text()), None]);
}
