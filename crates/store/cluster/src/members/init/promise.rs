//! A member's side of `plimsoll cluster init`.

use std::sync::atomic::Ordering;
use std::time::Duration;

use plimsoll_storage::error::WriteError;
use plimsoll_wire::peer::management::{InitLedger, InitPromise, InitRequest, InitStage};
use tokio::time::timeout;

use crate::consensus::{Consensus, LedgerState, WeakConsensus};
use crate::context::{Context, Origin};
use crate::members::{condition, roster_sync};
use crate::projection::joining::must_join;

/// This note exists once an `init` has succeeded.
const FORMED_NOTE: &str = "formed";

/// Members go on joining a new ledger after this time, and the next rounds see that.
const FORMING_TIME_MAX: Duration = Duration::from_secs(6);

pub(crate) async fn give(context: &Context, request: InitRequest) -> Result<InitPromise, WriteError> {
    let ledger = context.ledger.get().and_then(WeakConsensus::upgrade);
    match (request, &ledger) {
        (InitRequest::FormLedger, Some(ledger)) => {
            if let Ok(Err(error)) = timeout(FORMING_TIME_MAX, ledger.form()).await {
                tracing::info!(%error, "cannot form the ledger yet");
            }
        }
        (InitRequest::Finish, _) => context.projections.set_notes(vec![(FORMED_NOTE, vec![1])]).await?,
        (InitRequest::PromiseOnly, _) | (InitRequest::FormLedger, None) => {}
    }
    let runs_ledger = !context.runs_without_ledger.load(Ordering::Relaxed);
    let mut unmet_seeds = context.unmet_seeds();
    if must_join(context) {
        unmet_seeds.extend(context.seeds.strangers());
    }
    let promise = InitPromise {
        cluster: context.identity.id(),
        stage: stage(context, ledger.as_ref())?,
        refusal: refusal(context).map(str::to_owned),
        ledger: runs_ledger.then(|| ledger.as_ref().and_then(describe_ledger).unwrap_or_default()),
        unmet_seeds,
    };
    // Last, so that a crash cannot take back the stage that was reported.
    roster_sync::store(context).await?;
    Ok(promise)
}

fn stage(context: &Context, ledger: Option<&Consensus>) -> Result<InitStage, WriteError> {
    if !context.lifecycle.has_joined() {
        return Ok(InitStage::Waiting);
    }
    // A cluster that was formed in another way, or by an earlier release, has no note.
    let is_in_use = |ledger: &Consensus| ledger.status().is_ok_and(|status| status.voters.len() > 1);
    let is_established = context.origin == Origin::Member && ledger.is_some_and(is_in_use);
    let is_formed = is_established || context.projections.note(FORMED_NOTE)?.is_some();
    Ok(if is_formed { InitStage::Formed } else { InitStage::Started })
}

fn refusal(context: &Context) -> Option<&'static str> {
    if let Some(refused) = condition::current(context).refuses_posts {
        return Some(condition::describe(refused));
    }
    let is_starting = !context.lifecycle.is_ready() || context.projections.fence().is_some();
    is_starting.then_some("it is still starting")
}

fn describe_ledger(ledger: &Consensus) -> Option<InitLedger> {
    let status = ledger.status().ok()?;
    Some(InitLedger {
        id: status.id,
        has_events: status.applied > 0,
        accepts_writes: status.state == LedgerState::Ready,
    })
}
