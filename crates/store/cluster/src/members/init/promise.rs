//! A member's side of `plimsoll cluster init`.

use plimsoll_storage::error::WriteError;
use plimsoll_wire::peer::management::{InitPromise, InitRequest, InitStage};

use crate::context::{Context, Origin};
use crate::members::{condition, roster_sync};
use crate::projection::joining::must_join;

/// This note exists once an `init` has succeeded.
const FORMED_NOTE: &str = "formed";

pub(crate) async fn give(context: &Context, request: InitRequest) -> Result<InitPromise, WriteError> {
    match request {
        InitRequest::FormLedger => context.ledger.form().await,
        InitRequest::Finish => context.projections.set_notes(vec![(FORMED_NOTE, vec![1])]).await?,
        InitRequest::PromiseOnly => {}
    }
    let mut unmet_seeds = context.unmet_seeds();
    if must_join(context) {
        unmet_seeds.extend(context.seeds.strangers());
    }
    let promise = InitPromise {
        cluster: context.identity.id(),
        stage: stage(context)?,
        refusal: refusal(context).map(str::to_owned),
        ledger: context.ledger.init_status(),
        unmet_seeds,
    };
    // Last, so that a crash cannot take back the stage that was reported.
    roster_sync::store(context).await?;
    Ok(promise)
}

fn stage(context: &Context) -> Result<InitStage, WriteError> {
    if !context.lifecycle.has_joined() {
        return Ok(InitStage::Waiting);
    }
    // A cluster that was formed in another way, or by an earlier release, has no note.
    let is_established = context.origin == Origin::Member && context.ledger.has_several_voters();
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
