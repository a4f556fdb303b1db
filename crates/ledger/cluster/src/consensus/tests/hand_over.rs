//! A leader that stops.

use super::*;

/// How long a write at `node` takes that begins as `leader` stops.
async fn pause_at(node: &Node, leader: &Node) -> Duration {
    leader.consensus.hand_over().await;
    let begun = Instant::now();
    node.put("spec", "text").await.unwrap();
    begun.elapsed()
}

#[tokio::test(start_paused = true)]
async fn no_write_waits_for_an_election_or_fails_while_the_leader_stops() {
    let net = Net::default();
    let nodes = net.by_role().await;
    let write = async |node: &Node| {
        for round in 0..40 {
            let begun = Instant::now();
            node.put(&format!("spec-{}-{round}", node.id), "text").await.unwrap();
            assert!(begun.elapsed() < Timing::WITHIN_REGION.election / 2, "it took {:?}", begun.elapsed());
        }
    };
    let stop = async {
        sleep(Duration::from_millis(50)).await;
        nodes[0].consensus.hand_over().await;
    };
    tokio::join!(join_all(nodes.iter().map(write)), stop);
    assert!(!nodes[0].leads() && nodes[1..].iter().any(Node::leads));
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn the_lead_goes_to_the_voter_that_is_up() {
    for down in [1, 2] {
        let net = Net::default();
        let nodes = net.by_role().await;
        net.0.lock().unwrap().gone = Some(nodes[down].id);
        assert!(pause_at(&nodes[3 - down], &nodes[0]).await < Timing::WITHIN_REGION.heartbeat);
        assert!(nodes[3 - down].leads());
    }
}

#[tokio::test(start_paused = true)]
async fn the_lead_does_not_go_to_a_voter_that_is_unfit_or_stops_too() {
    for (other, stops) in [(1, false), (2, false), (1, true), (2, true)] {
        let net = Net::default();
        let nodes = net.by_role().await;
        if stops {
            nodes[other].consensus.hand_over().await;
        } else {
            net.0.lock().unwrap().unfit = Some(nodes[other].id);
        }
        pause_at(&nodes[other], &nodes[0]).await;
        assert!(nodes[3 - other].leads());
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_a_successor_serves_until_it_has_stopped() {
    let alone = Net::default().start(1, Memory::new(), true).await;
    alone.put("first", "text").await.unwrap();
    pause_at(&alone, &alone).await;
}
