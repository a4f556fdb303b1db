//! Clients whose one URL is a real nginx, which sends each request to the next of three nodes that are 200 ms apart.

mod commands;
mod positions;
mod readers;
mod writes;

use plimsoll_tests::balancer::Balancer;
use plimsoll_tests::cluster::{BOUND, until};
use plimsoll_tests::distant_nodes::DistantNodes;
use plimsoll_tests::machine::not_run;
use plimsoll_tests::node::Client;
use serde_json::json;

/// Three nodes behind nginx; says so where this machine has none.
fn balanced(test: &str, arguments: &[&str]) -> Option<(DistantNodes, Balancer)> {
    let nodes = DistantNodes::start_all(3, arguments);
    let balancer = Balancer::start(&nodes.urls()).map_err(|why| not_run(test, &why)).ok()?;
    Some((nodes, balancer))
}

#[test]
fn requests_go_to_each_node_in_turn_also_to_one_that_is_cut_off_but_not_to_a_dead_one() {
    let Some((nodes, balancer)) = balanced("the turns of a load balancer", &[]) else { return };
    let client = Client::new(&balancer.url, BOUND);
    let statuses = || [(); 3].map(|()| client.get("/projections/spec").unwrap().status);
    nodes.cut_off(3);
    let transition = json!({"artifact_id": "spec", "transition_id": "first", "status": "open", "produced_refs": []});
    assert_eq!(nodes.client(3).post(&transition).unwrap().status, 201);
    until("the others miss the third node", || {
        nodes.status(1)["members"].as_array().unwrap().iter().any(|member| member["connected"] == false)
    });
    assert_eq!(statuses(), [404, 404, 200]);

    nodes.heal();
    nodes.converged();
    nodes.kill(2);
    assert_eq!(statuses(), [200; 3]);
}
