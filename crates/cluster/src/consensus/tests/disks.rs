//! Disks that take long.

use super::*;

/// Another one would have the same disks to wait for.
#[tokio::test(start_paused = true)]
async fn a_leader_with_slow_disks_stays_until_it_dies() {
    let net = Net::default();
    let mut nodes = net.three().await;
    for millis in [200, 800] {
        net.0.lock().unwrap().slowness = Duration::from_millis(millis);
        let term = nodes[0].term();
        for round in 0..30 {
            let node = &nodes[round % 3];
            let put = async |part| node.put(&format!("spec-{millis}-{round}-{part}"), "text").await;
            let written = join_all((0..4).map(put)).await;
            assert!(written.iter().all(Result::is_ok), "{round}: {written:?}");
            sleep(Duration::from_millis(millis * (round as u64 % 4))).await;
        }
        assert_eq!(nodes[0].term(), term, "no new leader was elected");
        let dead = nodes.remove(nodes.iter().position(Node::leads).unwrap());
        let (number, engine) = (dead.id.number(), dead.crash(&net).await);
        let begun = Instant::now();
        let key = format!("after-{millis}");
        while let Err(error) = nodes[0].put_with(Some(&key), &key, "text", Expected::Unsaid).await {
            assert!(begun.elapsed() < Duration::from_secs(30), "{error:?}");
        }
        nodes.push(net.start(number, engine, false).await);
        until("there is a leader", || nodes.iter().any(Node::leads)).await;
    }
    agree(&nodes).await;
}
