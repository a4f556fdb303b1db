//! `plimsoll cluster forget`: removes one dead member, or all that have been down for some time.

use std::fmt;
use std::time::Duration;

use clap::Args;
use plimsoll_client::wire::http::v1::{ClusterMember, MemberState};
use plimsoll_client::{Client, Error};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::failure::Failure;
use crate::input::{can_ask, is_confirmed};
use crate::printer::age::age;
use crate::printer::{Printer, counted};
use crate::tokens::lifetime_in_seconds;

const ID_DIGITS: usize = 16;

/// A vote usually moves within seconds. It takes longer if its only possible successor is still copying the ledger.
const VOTE_MOVE_TIME_MAX: Duration = Duration::from_mins(1);
const VOTE_POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Args)]
pub(crate) struct ForgetArguments {
    /// The id of the member, or its first digits, from `plimsoll status`. Unless the node reaches most members, the command asks
    /// first, because the node could be the one that is cut off.
    #[arg(value_name = "NODE", required_unless_present = "down_for", conflicts_with = "down_for")]
    node_id: Option<String>,
    /// Remove all members that have been down for at least this long, such as 30m, 12h or 7d. The command lists them and asks first. It
    /// refuses unless the node reaches most members, because the node could be the one that is cut off.
    #[arg(long, value_name = "TIME", value_parser = lifetime_in_seconds)]
    down_for: Option<u64>,
    /// Do not ask before removing them. Without a terminal, the command refuses where it would ask.
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(client: &Client, arguments: &ForgetArguments, printer: &mut Printer) -> Result<(), Failure> {
    if let Some(wanted) = &arguments.node_id {
        let node_id = complete_id(client, wanted).await?;
        if !arguments.yes {
            confirm_if_cut_off(client, &node_id, printer).await?;
        }
        return forget(client, &[node_id], printer).await;
    }
    let down_for = Duration::from_secs(arguments.down_for.expect("clap requires it without a node"));
    let mut dead = look_for_dead(client, down_for).await?;
    if dead.is_empty() {
        let down_for = age(down_for);
        printer
            .remark(format!("no member has been down for {down_for}. A silent member counts as down after up to 35 s"));
        return Ok(());
    }
    if !arguments.yes {
        confirm(&dead, printer)?;
        // The answer may have taken hours.
        let still_dead = look_for_dead(client, down_for).await?;
        dead.retain(|member| still_dead.iter().any(|other| other.node_id == member.node_id));
    }
    forget(client, &Vec::from_iter(dead.into_iter().map(|member| member.node_id)), printer).await
}

async fn confirm_if_cut_off(client: &Client, node_id: &str, printer: &mut Printer) -> Result<(), Failure> {
    // The removal reports its own errors.
    if node_id.len() != ID_DIGITS {
        return Ok(());
    }
    let status = client.cluster_probed().await.map_err(Failure::request("list the members"))?;
    let is_present = |member: &ClusterMember| member.node_id == node_id && member.state() != MemberState::Gone;
    let reach = Reach::of(&status.members);
    if !status.members.iter().any(is_present) || reach.is_majority() {
        return Ok(());
    }
    let danger = format!("{reach}. If the member is still running, removing it here splits the cluster");
    if !can_ask(printer) {
        return Err(Failure::Refused {
            detail: format!("{danger}. Ask another node, or add --yes if the member is lost for good"),
        });
    }
    printer.remark(danger);
    if is_confirmed("Are you sure that the member is lost for good?", printer)? {
        return Ok(());
    }
    Err(Failure::Refused { detail: "no member was removed".to_owned() })
}

/// How many members a node reaches. Both numbers include the node itself, and the size includes members that are long dead.
struct Reach {
    reached: usize,
    size: usize,
}

impl Reach {
    fn of(others: &[ClusterMember]) -> Self {
        let others = || others.iter().filter(|member| member.state() != MemberState::Gone);
        let reached = others().filter(|member| member.connected && member.silent_ms.is_none());
        Self { reached: reached.count() + 1, size: others().count() + 1 }
    }

    const fn is_majority(&self) -> bool {
        self.reached * 2 > self.size
    }
}

impl fmt::Display for Reach {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { reached, size } = self;
        write!(
            formatter,
            "this node reaches only {reached} of {size} members, including itself, so it may be the one that is cut off"
        )
    }
}

async fn forget(client: &Client, node_ids: &[String], printer: &mut Printer) -> Result<(), Failure> {
    for node_id in node_ids {
        client.forget(node_id).await.map_err(Failure::request(format!("remove {node_id:?}")))?;
        printer.answer(&json!({"node_id": node_id, "forgotten": true}), || format!("removed {node_id}"))?;
    }
    printer.flush()?;
    if !matches!(timeout(VOTE_MOVE_TIME_MAX, until_votes_have_moved(client, node_ids)).await, Ok(Ok(()))) {
        let detail = "a removed member may still have a vote in the ledger. Do not stop another voter until `plimsoll cluster ledger status` no \
                      longer lists it";
        return Err(Failure::Passing { detail: detail.to_owned() });
    }
    Ok(())
}

/// An operator who replaces nodes in turn stops the next one as soon as this returns. If both had votes, the ledger would lose its quorum.
async fn until_votes_have_moved(client: &Client, node_ids: &[String]) -> Result<(), Error> {
    loop {
        match client.cluster().await {
            Ok(status)
                if !status.ledger.iter().flat_map(|ledger| &ledger.voters).any(|voter| node_ids.contains(voter)) =>
            {
                return Ok(());
            }
            Err(error) if !error.is_transient() => return Err(error),
            _ => sleep(VOTE_POLL_INTERVAL).await,
        }
    }
}

async fn look_for_dead(client: &Client, down_for: Duration) -> Result<Vec<ClusterMember>, Failure> {
    let status = client.cluster_probed().await.map_err(Failure::request("list the members"))?;
    dead_members(status.members, down_for)
}

fn dead_members(mut others: Vec<ClusterMember>, down_for: Duration) -> Result<Vec<ClusterMember>, Failure> {
    let reach = Reach::of(&others);
    if !reach.is_majority() {
        return Err(Failure::Refused { detail: format!("{reach}. Check the network, or ask another node") });
    }
    others.retain(|member| downtime(member) >= Some(down_for));
    Ok(others)
}

/// For how long a member has certainly been down. Its data may have come through another member after this node had lost it.
fn downtime(member: &ClusterMember) -> Option<Duration> {
    let silent_ms = member.silent_ms.filter(|_| member.state() == MemberState::Down)?;
    Some(Duration::from_millis(silent_ms.min(member.lag_ms.unwrap_or(u64::MAX))))
}

fn confirm(dead: &[ClusterMember], printer: &mut Printer) -> Result<(), Failure> {
    for member in dead {
        let downtime = age(downtime(member).unwrap_or_default());
        printer.remark(format!("{} at {} has been down for {downtime}", member.name(), member.peer));
    }
    let members = counted(dead.len() as u64, "member");
    if !can_ask(printer) {
        let names = Vec::from_iter(dead.iter().map(|member| member.name().to_string())).join(", ");
        return Err(Failure::Refused { detail: format!("this would remove {members}: {names}. Add --yes to confirm") });
    }
    let question = format!("Writes that no other member has received will be lost. Remove {members} for good?");
    if is_confirmed(&question, printer)? {
        return Ok(());
    }
    Err(Failure::Refused { detail: "no member was removed".to_owned() })
}

/// The id of the one member that begins with these digits. Any other text is left to the checks of the request.
async fn complete_id(client: &Client, wanted: &str) -> Result<String, Failure> {
    let prefix = wanted.to_ascii_lowercase();
    let is_prefix = (1..ID_DIGITS).contains(&prefix.len()) && prefix.bytes().all(|byte| byte.is_ascii_hexdigit());
    if !is_prefix {
        return Ok(prefix);
    }
    let status = client.cluster().await.map_err(Failure::request("list the members"))?;
    let matching = Vec::from_iter(status.names().map(|name| name.node_id).filter(|id| id.starts_with(&prefix)));
    match &matching[..] {
        [id] => Ok(id.clone()),
        [] => Err(Failure::Missing {
            detail: format!("no member has an id that begins with {prefix}: see `plimsoll status`"),
        }),
        ids => Err(Failure::Ambiguous {
            detail: format!("several members match, so give more digits: {}", ids.join(", ")),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(node_id: &str, state: &str, silent_s: Option<u64>, lag_s: u64) -> ClusterMember {
        let member = json!({
            "node_id": node_id, "region": "eu", "state": state, "http": "", "peer": "", "version": "",
            "connected": silent_s.is_none(), "silent_ms": silent_s.map(|seconds| seconds * 1_000), "lag_ms": lag_s * 1_000,
        });
        serde_json::from_value(member).unwrap()
    }

    fn down_for_a_minute(others: Vec<ClusterMember>) -> Option<Vec<String>> {
        let dead = dead_members(others, Duration::from_mins(1)).ok()?;
        Some(dead.into_iter().map(|member| member.node_id).collect())
    }

    #[test]
    fn only_members_that_have_certainly_been_down_for_long_enough_are_chosen() {
        let mut others = vec![member("up", "alive", None, 1); 4];
        others.push(member("dead", "down", Some(60), 64));
        others.push(member("lately", "down", Some(59), 63));
        others.push(member("relayed", "down", Some(600), 30));
        others.push(member("seen-by-others", "alive", Some(600), 600));
        others.push(member("removed", "gone", Some(600), 600));
        assert_eq!(down_for_a_minute(others).unwrap(), ["dead"]);
    }

    #[test]
    fn half_of_the_members_are_not_enough() {
        let dead = member("dead", "down", Some(600), 600);
        let mut others = vec![member("up", "alive", None, 1), dead.clone(), dead];
        assert_eq!(down_for_a_minute(others.clone()), None);
        others.pop();
        assert_eq!(down_for_a_minute(others).unwrap(), ["dead"]);
    }
}
