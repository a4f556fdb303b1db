//! What writes and elections cost between distant regions. Time is paused, so only the network takes any.

use super::*;

const ROUND_TRIP: Duration = Duration::from_millis(200);

async fn distant(net: &Net) -> Vec<Node> {
    let nodes = net.by_role().await;
    net.0.lock().unwrap().round_trip = ROUND_TRIP;
    sleep(Duration::from_secs(3)).await;
    nodes
}

#[tokio::test(start_paused = true)]
async fn an_entry_does_not_wait_for_the_announcement_of_the_one_before() {
    let net = Net::default();
    let nodes = distant(&net).await;
    for (node, round_trips) in [(&nodes[0], 1.1), (&nodes[1], 2.1)] {
        for pause_ms in [0, 0, 10, 100, 190] {
            sleep(Duration::from_millis(pause_ms)).await;
            let began = Instant::now();
            node.put(&format!("spec-{}", node.consensus.draw_package_id()), "text").await.unwrap();
            assert!(began.elapsed() < ROUND_TRIP.mul_f64(round_trips), "{:?} after {pause_ms} ms", began.elapsed());
        }
    }
    agree(&nodes).await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_leader_has_a_successor_within_four_seconds() {
    for round in 0..8 {
        let net = Net::default();
        // The seeds of the election timeouts.
        net.0.lock().unwrap().starts = round * 100;
        let nodes = distant(&net).await;
        let term = nodes[0].term();
        nodes[0].put("before", "text").await.unwrap();
        net.0.lock().unwrap().gone = Some(nodes[0].id);
        let began = Instant::now();
        until("another node leads", || nodes[1..].iter().any(Node::leads)).await;
        nodes[1..].iter().find(|node| node.leads()).unwrap().put("after", "text").await.unwrap();
        assert!(began.elapsed() < Duration::from_secs(4), "{:?} in round {round}", began.elapsed());
        assert_eq!(nodes[1].term(), term + 1, "in round {round}");
    }
}
