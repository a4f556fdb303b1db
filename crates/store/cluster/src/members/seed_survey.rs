//! Before an empty node joins the first seed that answers, it asks all of them for their clusters. It joins none while two are
//! [rivals](super::rivals).
//!
//! The question is a `hello` that the seed refuses with its cluster id, so it changes nothing on either side.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::ready;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use tokio::time::{Instant, sleep};

use super::cluster_id::{Claim, ClusterIdentity};
use super::rivals::{Answers, Lineage, Rival};
use crate::context::Context;
use crate::net::link::{Call, Greeting, Link};

/// A seed that takes longer counts as unreachable. Callers wait for a round, within the timeout of their handshake.
const ROUND_TIME_MAX: Duration = Duration::from_secs(2);

/// For the addresses of one name.
const CALLS_AT_ONCE: usize = 16;

/// Call it before each handshake. Returns why the node must not join a cluster now, if it must not. Concurrent callers share one round.
pub(crate) async fn objection(context: &Context) -> Option<String> {
    if context.lifecycle.has_joined() || !context.roster.is_empty() {
        return None;
    }
    let arrived_at = Instant::now();
    let mut survey = context.seeds.survey.lock().await;
    if survey.ended_at < Some(arrived_at) {
        let answers = ask_all(context, &survey.restored).await;
        // A restored node that is silent is remembered. It may only be restarting, and must not leave the former cluster as the only choice.
        survey.restored.extend(answers.clone());
        survey.restored.retain(|_, lineage| lineage.replaces.is_some());
        // A node of the former cluster may have missed this round, and still be in a handshake with this one.
        context.identity.set_replaced(survey.restored.values().filter_map(|lineage| lineage.replaces).collect());
        survey.ended_at = Some(Instant::now());
        context.seeds.set_conflict(reason_to_wait(&survey.restored, &answers));
    }
    context.seeds.conflict()
}

fn reason_to_wait(restored: &Answers, answers: &Answers) -> Option<String> {
    const GIVE_UP: &str = "To give up a restore instead, stop its nodes and restart this one";
    if let Some(advice) = conflict(restored, answers) {
        return Some(format!(
            "this node is empty, and joins neither of the two clusters among its seeds: {advice}. {GIVE_UP}"
        ));
    }
    // While the restored cluster is silent, this node must not join a caller from the former cluster, or start a third cluster.
    let has_answered = |lineage: &Lineage| answers.values().any(|answer| answer.id == lineage.id);
    let address = restored.keys().next().filter(|_| !restored.values().any(has_answered))?;
    Some(format!(
        "this node is empty, and waits for the restored cluster at {address}, which no longer answers. {GIVE_UP}"
    ))
}

fn conflict(restored: &Answers, answers: &Answers) -> Option<String> {
    for (here, own) in restored {
        for (there, theirs) in answers {
            match own.rivalry(*theirs) {
                Some(rival @ Rival::Former) => return Some(rival.advice(here, there)),
                Some(rival @ Rival::Sibling) if answers.get(here) == Some(own) => {
                    return Some(rival.advice(here, there));
                }
                Some(Rival::Sibling | Rival::Successor) | None => {}
            }
        }
    }
    None
}

async fn ask_all(context: &Context, restored: &Answers) -> Answers {
    let own = &context.roster.here().peer;
    let seeds = BTreeSet::from_iter(context.seeds.addresses.iter().filter(|seed| *seed != own));
    let may_skip_single_node = seeds.len() == 1 && restored.is_empty();
    let of_seeds = Vec::from_iter(seeds.into_iter().map(|seed| {
        let asking = async move {
            let mut addresses = context.dialer.connector.resolve(seed).await.unwrap_or_default();
            if may_skip_single_node && addresses.len() == 1 {
                // One node cannot be in two clusters.
                addresses.clear();
            }
            let calls = Vec::from_iter(addresses.into_iter().map(|address| ask(context, seed, address)));
            stream::iter(calls).buffer_unordered(CALLS_AT_ONCE)
        };
        asking.flatten_stream().boxed()
    }));
    stream::select_all(of_seeds).take_until(sleep(ROUND_TIME_MAX)).filter_map(ready).collect().await
}

pub(crate) async fn ask(context: &Context, seed: &str, address: String) -> Option<(String, Lineage)> {
    let call = Call { address: &address, ..Call::to(seed) };
    let refusal = Link::connect(&context.dialer, call, || question(context)).await.err()?;
    Some((address, Lineage::of_refusal(&refusal)?))
}

/// The greeting of an unsettled node without members. This node may gain members or settle during a round. If the greeting
/// showed either, the seed would take it for a real handshake.
fn question(context: &Context) -> Greeting {
    let mut greeting = context.greeting(false);
    greeting.hello.roster.retain(|entry| entry.member.node == context.node());
    // With a copy of the identity, no answer can change this node's cluster id.
    let claim = Claim { is_settled: false, ..context.identity.claim() };
    greeting.identity = Arc::new(ClusterIdentity::new(claim));
    greeting
}
