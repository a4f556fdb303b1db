//! Writes that wait for the disks of other members or regions.

use std::num::NonZeroU32;
use std::sync::Arc;

use plimsoll_wire::problem::Kind;

use super::batches::{NDJSON, line, ok, refused};
use super::node::{Node, Reply};
use super::{TOKEN, accepted, transition};
use crate::{Ack, Client, Outcome, PostOptions};

fn in_two_regions(node: &Arc<Node>) -> Client {
    node.client().with_ack("regions=2".parse::<Ack>().unwrap())
}

#[tokio::test(start_paused = true)]
async fn posts_batches_and_retirements_ask_for_the_regions_of_the_client() {
    let posted = || Reply::json(201, &accepted());
    let node = Node::new([posted(), posted(), Reply::stream(NDJSON, &[&ok("a", "1")]), Reply::empty(204)]);
    let client = in_two_regions(&node);
    client.post(&transition(), &PostOptions::default()).await.unwrap();
    let on_three_members = PostOptions { ack: NonZeroU32::new(3).map(Ack::Members), ..PostOptions::default() };
    client.post(&transition(), &on_three_members).await.unwrap();
    client.post_batch(&[line("a", "1")]).await.unwrap();
    client.delete("a", None).await.unwrap();
    let seen = node.finished();
    let acks: Vec<_> = seen.iter().map(|request| request.header("plimsoll-ack").unwrap()).collect();
    assert_eq!(acks, ["regions=2", "3", "regions=2", "regions=2"]);
}

#[tokio::test(start_paused = true)]
async fn an_under_replicated_line_fails_its_batch_without_a_retry() {
    let answers = [ok("a", "1"), refused(Kind::UnderReplicated), ok("a", "3")].concat();
    let node = Node::new([Reply::stream(NDJSON, &[&answers])]);
    let lines = [line("a", "1"), line("a", "2"), line("a", "3")];
    let failure = in_two_regions(&node).post_batch_in_order(&lines).await.unwrap_err();
    assert_eq!((failure.error.kind(), failure.error.outcome()), (Some(Kind::UnderReplicated), Outcome::Applied));
    assert_eq!(failure.answers.iter().position(Option::is_none), Some(1));
}

#[tokio::test(start_paused = true)]
async fn a_retirement_without_its_acknowledgement_is_no_success() {
    let gone = Reply::retired;
    let too_few = vec![Reply::problem(Kind::UnderReplicated)];
    let response_lost = vec![Reply::Drop, Reply::problem(Kind::ProjectionMoved), gone()];
    for script in [too_few, response_lost] {
        let node = Node::new(script);
        let error = in_two_regions(&node).delete("a", Some(TOKEN)).await.unwrap_err();
        assert_eq!((error.kind(), error.outcome()), (Some(Kind::UnderReplicated), Outcome::Applied));
        node.finished();
    }
}

#[tokio::test(start_paused = true)]
async fn a_retirement_whose_response_was_lost_is_confirmed_by_the_404_of_its_retry() {
    let gone = Reply::retired;
    let node = Node::new([Reply::Drop, gone(), gone()]);
    in_two_regions(&node).delete("a", Some(TOKEN)).await.unwrap();
    node.finished();
}
