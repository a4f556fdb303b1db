//! `plimsoll cluster init`: turns waiting nodes into one cluster with one ledger.
//!
//! It works in rounds. Each round asks all seeds and members for a fresh `promise`, and then takes the one step that `plan` finds to
//! be missing. The caller keeps no state between rounds, so a call can be repeated after a crash, and two calls can run at once.
//!
//! A member promises by storing its roster, which has the caller. Two calls that share a member therefore learn of each other, and nodes
//! that know each other agree on one cluster id. A seed that is silent may have the real cluster, so it stops the call. So does
//! a member of a running cluster that calls a waiting node.

mod plan;
pub(crate) mod promise;

use std::time::Duration;

use futures_util::future::{join, join_all};
use plimsoll_domain::id::{ClusterId, LedgerId, NodeId};
use plimsoll_storage::error::Fence;
use plimsoll_wire::peer::management::{Frame as _, InitPromise, InitRequest};
use plimsoll_wire::peer::v1::{HelloRefusal, Member};
use tokio::time::{Instant, sleep};

pub use self::plan::InitError;
use self::plan::{Step, Survey};
use crate::context::Context;
use crate::members::outage::{BACKOFF_MAX, REFUSED_BACKOFF};
use crate::members::roster_sync;
use crate::members::seeding::{self, Seed};
use crate::net::endpoint::Endpoint;
use crate::net::link::{Call, LinkError};
use crate::projection::joining::must_join;

/// How long a call waits for the promises, and how long for the whole cluster to accept writes.
const PROMISES_TIME_MAX: Duration = Duration::from_secs(15);
const TIME_MAX: Duration = Duration::from_secs(60);

/// The time that a call of another node may take, on top of its back-off.
const CALL_TIME: Duration = Duration::from_secs(1);

const ROUND_PAUSE: Duration = Duration::from_millis(250);
const ANSWER_TIME_MAX: Duration = Duration::from_secs(10);

/// A cluster whose members accept writes.
#[derive(Debug, Clone)]
pub struct Formed {
    pub cluster: ClusterId,
    /// `None` if the members run only projections.
    pub ledger: Option<LedgerId>,
    /// Whether an earlier call had formed it.
    pub was_formed: bool,
    /// All members, including this node.
    pub members: Vec<Member>,
}

/// How long after its start a node has been called by the members of a running cluster. Its previous process may have refused them.
fn called_within(context: &Context) -> Duration {
    let back_off = if context.is_restarted { REFUSED_BACKOFF } else { BACKOFF_MAX };
    back_off + CALL_TIME
}

pub(crate) async fn run(context: &Context) -> Result<Formed, InitError> {
    if must_join(context) {
        sleep(called_within(context).saturating_sub(context.clock.uptime())).await;
    }
    let began = Instant::now();
    let mut had_all_promises = false;
    loop {
        let survey = survey(context, began).await;
        if context.projections.fence() == Some(Fence::Identity) {
            return Err(InitError::CopiedDirectory);
        }
        if let Some(advice) = context.restore_conflict() {
            return Err(InitError::UnfinishedRestore(advice));
        }
        let obstacle = match survey.next_step() {
            Ok(Step::Finish { ledger }) => return Ok(finish(context, &survey, ledger).await),
            Ok(Step::Start) => {
                tracing::info!(
                    members = survey.promises.len(),
                    "all members have agreed: this node starts the cluster"
                );
                context.lifecycle.set_joined();
                InitError::Unfinished("the cluster has only just started".to_owned())
            }
            Ok(Step::FormLedger { founder }) => {
                let failure = ask(context, founder, InitRequest::FormLedger).await.err();
                InitError::Unfinished(failure.unwrap_or_else(|| "the members have not agreed on a ledger".to_owned()))
            }
            // An earlier round may have changed something.
            Err(InitError::NoPromise(reasons)) if had_all_promises => InitError::Unfinished(reasons),
            Err(obstacle) => obstacle,
        };
        let time_max = match obstacle {
            // A new node may refuse this one as another cluster until it has called its own seeds.
            InitError::NoPromise(_) | InitError::TwoClusters { .. } => PROMISES_TIME_MAX,
            InitError::Unfinished(_) => {
                had_all_promises = true;
                TIME_MAX
            }
            InitError::OnlySeed
            | InitError::CopiedDirectory
            | InitError::UnfinishedRestore(_)
            | InitError::TwoLedgers(..)
            | InitError::WithoutLedger(_) => return Err(obstacle),
        };
        if began.elapsed() >= time_max {
            return Err(obstacle);
        }
        sleep(ROUND_PAUSE).await;
    }
}

async fn survey(context: &Context, began: Instant) -> Survey {
    let members = all_members(context);
    let (known_seeds, other_seeds): (Vec<&String>, Vec<&String>) =
        context.seeds.addresses.iter().partition(|seed| members.iter().any(|member| member.peer == **seed));
    let calls = other_seeds.iter().map(|seed| seeding::meet_seed(context, Call::to(seed)));
    let requests = members.iter().map(|member| ask(context, member.node, InitRequest::PromiseOnly));
    let (calls, answers) = join(join_all(calls), join_all(requests)).await;

    let here = context.roster.here();
    let has_other_seed = known_seeds.iter().any(|seed| **seed != here.peer)
        || calls.iter().any(|call| !matches!(call, Ok(Seed::ThisNode)));
    let mut survey = Survey {
        here: here.node,
        promises: Vec::new(),
        failures: Vec::new(),
        foreign_seed: None,
        has_waited: began.elapsed() >= PROMISES_TIME_MAX,
        has_other_seed,
    };
    for (seed, call) in other_seeds.into_iter().zip(calls) {
        if matches!(call, Err(LinkError::Refused(HelloRefusal::OtherCluster { .. }))) {
            survey.foreign_seed = Some(seed.clone());
        }
        if let Err(error) = call {
            survey.failures.push(format!("the seed {seed}: {error}"));
        }
    }
    if must_join(context) {
        let strangers = context.seeds.strangers().into_iter();
        survey.failures.extend(strangers.map(|(address, reason)| format!("{address}: {reason}")));
    }
    for (member, answer) in members.iter().zip(answers) {
        match answer {
            Ok(promise) => survey.promises.push((member.clone(), promise)),
            Err(reason) => survey.failures.push(format!("{} at {}: {reason}", member.name(), member.peer)),
        }
    }
    for member in all_members(context) {
        if members.iter().all(|asked| asked.node != member.node) {
            survey.failures.push(format!("{} at {}: it has only just appeared", member.name(), member.peer));
        }
    }
    survey
}

/// Gets the promise of a member, and then learns of all members that it knows. The error is the reason, for the operator.
async fn ask(context: &Context, member: NodeId, request: InitRequest) -> Result<InitPromise, String> {
    if member == context.node() {
        return promise::give(context, request).await.map_err(|error| error.to_string());
    }
    let Some(link) = context.roster.link(member) else {
        let trouble = context.roster.peer(member, |peer| peer.trouble.clone()).flatten();
        return Err(trouble.unwrap_or_else(|| "it is not connected".to_owned()));
    };
    let asking = async {
        let promise = link.ask_for(Endpoint::Init, request.encode(), ANSWER_TIME_MAX, InitPromise::decode).await?;
        roster_sync::exchange(context, &link).await.map(|()| promise)
    };
    asking.await.map_err(|error| error.to_string())
}

async fn finish(context: &Context, survey: &Survey, ledger: Option<LedgerId>) -> Formed {
    // A member that misses this is only stricter at the next call.
    join_all(survey.promises.iter().map(|(member, _)| ask(context, member.node, InitRequest::Finish))).await;
    Formed { cluster: context.identity.id(), ledger, was_formed: survey.is_formed(), members: all_members(context) }
}

fn all_members(context: &Context) -> Vec<Member> {
    let mut members = context.other_members();
    members.push(context.roster.here().clone());
    members
}
