//! Tells what nodes that are still running have, and a backup lacks.

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::BackupPoint;
use plimsoll_client::wire::record::v1::StoredFact;
use plimsoll_client::{Client, RetryPolicy, UnixNanos};
use plimsoll_domain::tokens::TokenSet;
use serde_json::json;

use super::repairs::{LostRepairs, amended_facts_of_node};
use super::restoring::Backup;
use super::tokens::{self, Undone};
use super::withdrawals::Withdrawals;
use crate::balancer::refuse_balancer;
use crate::failure::Failure;
use crate::options::Global;
use crate::printer::Printer;

/// Also notes their erasures and revocations. Returns the nodes that do not answer. If none of them answers, that is a failure.
pub(super) async fn print<'a>(
    backup: &Backup,
    urls: &'a [String],
    withdrawals: &mut Withdrawals,
    global: &Global,
    printer: &mut Printer,
) -> Result<Vec<&'a String>, Failure> {
    let mut failures = Vec::new();
    for url in urls {
        let client = Global { url: vec![url.clone()], ..global.clone() }
            .as_operator()?
            .client(RetryPolicy::never(), printer.notices())?;
        // A node that does not answer is named below.
        if let Err(refusal @ Failure::Config { .. }) = refuse_balancer(&client, "restore --compare").await {
            return Err(refusal);
        }
        match read_node(&client, backup.point()).await {
            Ok(RunningNode { point: running, tokens: running_tokens, amended }) => {
                withdrawals.add_erasures(running.origin(), &amended);
                withdrawals.add_revocations(&running_tokens);
                let now = UnixNanos::from_rfc3339(&running.time).context("the node has sent no valid time")?;
                let undone = Undone::between(&backup.tokens().await?, &running_tokens, now);
                let mut newer = newer(backup.point(), &running);
                let repairs = LostRepairs::between(backup, amended).await?;
                newer.extend(repairs.describe());
                newer.extend(undone.describe());
                let value = json!({
                    "url": url, "newer": newer, "revoked_tokens": undone.revoked, "newer_tokens": undone.created,
                    "erasures": repairs.erasures, "undone_writes": repairs.undone, "redone_writes": repairs.redone,
                });
                printer.answer(&value, || match &newer[..] {
                    [] => format!("{url} has nothing that the backup lacks"),
                    newer => format!("{url} has {}", newer.join("; ")),
                })?;
            }
            Err(Failure::Request { error, .. }) => {
                let cause = error.cause().to_string();
                printer
                    .answer(&json!({"url": url, "error": cause}), || format!("{url} cannot be compared: {cause}"))?;
                failures.push((url, *error));
            }
            Err(failure) => return Err(failure),
        }
    }
    if failures.len() == urls.len()
        && let Some((_, error)) = failures.pop()
    {
        return Err(Failure::request("compare any node with the backup")(error));
    }
    Ok(failures.into_iter().map(|(url, _)| url).collect())
}

struct RunningNode {
    point: BackupPoint,
    tokens: TokenSet,
    /// Its facts with erasures or undo marks. Empty if the backup has the same facts.
    amended: Vec<StoredFact>,
}

async fn read_node(client: &Client, saved: &BackupPoint) -> Result<RunningNode, Failure> {
    let point = client.backup_point().await.map_err(Failure::request("read the node"))?;
    let mut node = RunningNode { tokens: tokens::of_node(client, &point).await?, point, amended: Vec::new() };
    if node.point.facts_digest != saved.facts_digest {
        node.amended = amended_facts_of_node(client, &node.point).await?;
    }
    Ok(node)
}

/// Counts and hashes are compared, so the number of transitions is the least that the backup lacks.
fn newer(saved: &BackupPoint, running: &BackupPoint) -> Vec<String> {
    let mut newer = Vec::new();
    match running.facts.checked_sub(saved.facts) {
        _ if running.facts_digest == saved.facts_digest || running.facts == 0 => {}
        Some(more @ 1..) => newer.push(format!("newer transitions: {more}")),
        Some(0) => newer.push("as many transitions as the backup, but some of them differ".to_owned()),
        None => newer.push(format!("other transitions: {}, where the backup has {}", running.facts, saved.facts)),
    }
    for tenant in &running.tenants {
        let name = &tenant.name;
        let known = saved.tenants.iter().find(|known| known.name == tenant.name);
        let events = known.map_or(0, |known| known.events);
        if known.is_some_and(|known| known.events_digest == tenant.events_digest) {
            continue;
        }
        if running.ledger != saved.ledger && known.is_some() {
            newer.push(format!(
                "another ledger, with other events of {name}: {}, where the backup has {events}",
                tenant.events
            ));
        } else if tenant.events > events {
            newer.push(format!("newer events of {name}: {}", tenant.events - events));
        }
    }
    newer
}
