//! Who sees a conflict between two artifacts.

use super::*;
use crate::tests::old_conflict;

async fn with_conflict(winner: &str, loser: &str) -> Node {
    let engine = Arc::new(Memory::new());
    let options = Options::unlimited(Arc::new(|| UnixNanos::new(1_776_000_000_000_000_000)));
    let identity = StoredIdentity { node: NodeId::new(7), incarnation: 9 };
    let (projections, writer) = Projections::open(Arc::clone(&engine) as _, identity, &options).unwrap();
    tokio::spawn(writer.run_as_tasks(|| async {}));
    old_conflict::store(&projections, &*engine, winner, loser).await;
    let access = Access::new(vec!["one:all-of-it:projections:read".parse().unwrap(), limited_token()], None);
    let app = App::new(Inner { projections, access, ..App::in_memory().0.into_inner() });
    let router = crate::tests::router(Router::new(), &app, &CorsOrigins::None);
    Node { app, router, stop: watch::Sender::new(false) }
}

#[tokio::test(start_paused = true)]
async fn a_limited_token_sees_a_conflict_of_two_artifacts_only_if_it_can_read_both() {
    for (winner, loser, is_shown) in
        [("ours/1", "theirs/1", false), ("theirs/1", "ours/1", false), ("ours/1", "ours/2", true)]
    {
        let node = with_conflict(winner, loser).await;
        let items = async |token| {
            let answer = node.send(get("/projections/ours%2F1/conflicts").token(token)).await;
            assert_eq!(answer.status, 200, "{answer:?}");
            answer.json()["items"].take()
        };
        let all = items(ALL).await;
        assert_eq!(all[0]["lost"]["artifact_id"], loser, "{all}");
        assert_eq!(items(LIMITED).await, if is_shown { all } else { json!([]) }, "{loser} lost to {winner}");
    }
}
