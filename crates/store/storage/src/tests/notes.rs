//! Notes and the fence.

use super::*;
use crate::error::Fence;

#[tokio::test]
async fn a_note_outlives_a_crash() {
    let engine = Memory::new();
    let store = Fixture::on(Arc::new(engine.clone()));
    assert_eq!(store.projections.note("roster").unwrap(), None);
    store.projections.set_notes(vec![("roster", b"one".to_vec())]).await.unwrap();
    store.projections.set_notes(vec![("roster", b"two".to_vec())]).await.unwrap();
    store.projections.set_notes(vec![("id", b"7".to_vec()), ("region", b"eu".to_vec())]).await.unwrap();
    store.close();
    engine.crash();
    let store = Fixture::on(Arc::new(engine));
    let note = |name| store.projections.note(name).unwrap();
    assert_eq!(note("roster").as_deref(), Some(&b"two"[..]));
    assert_eq!((note("id").as_deref(), note("region").as_deref()), (Some(&b"7"[..]), Some(&b"eu"[..])));
    store.close();
}

#[tokio::test]
async fn a_fence_keeps_clients_out_and_lets_them_in_again() {
    let store = Fixture::memory();
    store.projections.set_fence(Some(Fence::Clock));
    let refused = store.post(draft("a", "t", "s")).await;
    assert!(matches!(refused, Err(WriteError::Fenced(Fence::Clock))), "{refused:?}");
    store.projections.set_fence(None);
    store.post(draft("a", "t", "s")).await.unwrap();
    store.close();
}
