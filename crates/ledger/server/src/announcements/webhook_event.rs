//! The JSON of `environment.deployed`, in the envelope of the other webhook events.

use plimsoll_conventions::history::Direction;
use plimsoll_ledger_domain::environments::Environment;
use plimsoll_ledger_storage::LedgerError;
use plimsoll_ledger_wire::http::v1::{ComparedChange, Deployment};
use serde::Serialize;
use serde_json::json;

use super::rollout::{Context, Rollout};
use crate::validation::leader::webhooks::{DEPLOYED, Message};

const SOURCE: &str = "plimsoll";

/// The most changes that an event lists in each direction. With titles of usual length they take 30 kB.
const CHANGES_MAX: usize = 100;

#[derive(Serialize)]
struct Payload<'a> {
    tenant: &'a str,
    environment: &'a str,
    deployment: Deployment,
    repository: Option<String>,
    commit: Option<String>,
    changes: Option<Changes>,
}

#[derive(Serialize)]
struct Changes {
    previous_commit: String,
    arrives: Vec<ComparedChange>,
    leaves: Vec<ComparedChange>,
    complete: bool,
}

pub(super) async fn message(
    context: &Context,
    environment: &Environment,
    rollout: Option<&Rollout>,
) -> Result<Message, LedgerError> {
    let environments = context.environments()?;
    let deployment = environments.deployment_json(&environment.current, &environments.epochs()?);
    // No other deployment of the tenant has this version, also after a restore.
    let id = format!("{SOURCE}/{DEPLOYED}/{}/{}", context.tenant, deployment.version);
    let payload = Payload {
        tenant: context.tenant.as_str(),
        environment: environment.name.as_str(),
        deployment,
        repository: rollout.and_then(|rollout| rollout.comparer.repository.name.as_ref()).map(ToString::to_string),
        commit: rollout.map(|rollout| rollout.comparer.history.id(rollout.to).to_string()),
        changes: match rollout {
            Some(rollout) => changes(context, rollout).await?,
            None => None,
        },
    };
    let body = json!({
        "id": id,
        "source": SOURCE,
        "type": DEPLOYED,
        "timestamp_ms": (environment.current.deployed_at.get() / 1_000_000).to_string(),
        "version": 0,
        "payload": payload,
    });
    Ok(Message { id, kind: DEPLOYED, body: body.to_string().into() })
}

/// The changes of a rollout; `None` if they are not known.
async fn changes(
    context: &Context,
    Rollout { comparer, from, to, is_first, .. }: &Rollout,
) -> Result<Option<Changes>, LedgerError> {
    let Some(from) = from.filter(|_| !is_first) else { return Ok(None) };
    let Ok(differences) = comparer.between(context.ledger.ledger(), from, *to).await? else { return Ok(None) };
    let (mut arrives, mut leaves) = (Vec::new(), Vec::new());
    for difference in &differences {
        let list = if difference.direction == Direction::Arrives { &mut arrives } else { &mut leaves };
        if list.len() < CHANGES_MAX {
            list.push(comparer.describe(context.ledger.ledger(), *difference).await?);
        }
    }
    let complete = arrives.len() + leaves.len() == differences.len();
    Ok(Some(Changes { previous_commit: comparer.history.id(from).to_string(), arrives, leaves, complete }))
}
