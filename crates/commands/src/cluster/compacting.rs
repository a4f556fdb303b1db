//! `plimsoll cluster compact`: starts a compaction at all members, and waits for them.

use std::time::Duration;

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::{ClusterCompaction, CompactionState, MemberCompaction};
use tokio::time::sleep;

use crate::failure::Failure;
use crate::printer::{Printer, counted};

const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn run(client: &Client, printer: &mut Printer) -> Result<(), Failure> {
    let mut members = client.start_compaction().await.map_err(Failure::request("start the compaction"))?.members;
    let running = members.iter().filter(|member| is_running(member)).count();
    if running > 0 {
        printer.remark(format!("compacting {}; this goes on if you interrupt", counted(running as u64, "node")));
    }
    while members.iter().any(is_running) {
        sleep(POLL_INTERVAL).await;
        let latest = client.compaction().await.map_err(Failure::request("follow the compaction"))?;
        update(&mut members, &latest);
    }
    for member in &members {
        printer.answer(member, || line(member))?;
    }
    verdict(&members)
}

fn is_running(member: &MemberCompaction) -> bool {
    member.state() == CompactionState::Running
}

/// Takes the news of the members that were running. The state of the others is not about this request.
fn update(members: &mut [MemberCompaction], latest: &ClusterCompaction) {
    for member in members.iter_mut().filter(|member| is_running(member)) {
        let Some(news) = latest.members.iter().find(|news| news.member == member.member) else {
            member.state = CompactionState::Unreachable.to_string();
            continue;
        };
        member.detail.clone_from(&news.detail);
        member.state = match news.state() {
            // The next compaction is for later changes.
            CompactionState::Scheduled => CompactionState::Done.to_string(),
            _ => news.state.clone(),
        };
    }
}

fn line(member: &MemberCompaction) -> String {
    let outcome = match member.state() {
        CompactionState::Done if member.behind => "compacted, but could not fetch the latest erasures first".to_owned(),
        CompactionState::Done => "compacted".to_owned(),
        CompactionState::Failed => format!("failed: {}", member.detail.as_deref().unwrap_or("see its log")),
        CompactionState::Unreachable => "cannot be reached".to_owned(),
        CompactionState::Unsupported => "has a release that cannot compact its storage engine".to_owned(),
        _ => member.state.clone(),
    };
    format!("{}: {outcome}", member.member)
}

fn verdict(members: &[MemberCompaction]) -> Result<(), Failure> {
    let unfinished =
        Vec::from_iter(members.iter().filter(|member| member.behind || member.state() != CompactionState::Done));
    if unfinished.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(unfinished.iter().map(|member| member.member.to_string())).join(", ");
    let detail = format!("erased and purged values may still be in the files of {names}");
    if unfinished.iter().all(|member| member.state() == CompactionState::Unsupported) {
        return Err(Failure::Refused { detail: format!("{detail}. Upgrade them, and run this command again") });
    }
    Err(Failure::Passing { detail })
}

#[cfg(test)]
mod tests {
    use plimsoll_client::wire::http::v1::MemberName;

    use super::*;
    use crate::exit::Exit;

    fn members(states: &[&str]) -> Vec<MemberCompaction> {
        let member = |(number, state): (usize, &&str)| MemberCompaction {
            member: MemberName { node_id: number.to_string(), region: "lima".to_owned() },
            state: (*state).to_owned(),
            detail: None,
            behind: false,
        };
        states.iter().enumerate().map(member).collect()
    }

    #[test]
    fn a_member_that_missed_the_start_does_not_count_as_compacted_later() {
        let mut known = members(&["unreachable", "running", "running", "running"]);
        update(&mut known, &ClusterCompaction { members: members(&["done", "scheduled", "running"]) });
        assert_eq!(known, members(&["unreachable", "done", "running", "unreachable"]));
    }

    #[test]
    fn the_exit_code_is_3_if_a_repeat_may_help() {
        let exit = |members: &[MemberCompaction]| verdict(members).err().map(|failure| failure.exit());
        assert_eq!(exit(&members(&["done", "done"])), None);
        assert_eq!(exit(&members(&["done", "unsupported"])), Some(Exit::Refused));
        for state in ["failed", "unreachable"] {
            assert_eq!(exit(&members(&["unsupported", state])), Some(Exit::Transient));
        }
        let mut behind = members(&["done"]);
        behind[0].behind = true;
        assert_eq!(exit(&behind), Some(Exit::Transient));
    }
}
