//! The steps on the branches: where a change was merged, and whether it is green there.

use plimsoll_domain::ledger::directives::PullRequestState;
use plimsoll_store::ledger::LedgerError;
use plimsoll_wire::http::v1::{StepKind, StepState};

use super::branches::{Branches, Landing, Validation};
use super::change::Change;
use super::lookup::Lookup;
use super::report::{Need, Report};

/// Returns the branches that the change is on, or was.
pub(super) async fn add_steps(
    lookup: &Lookup<'_>,
    change: &Change,
    report: &mut Report,
) -> Result<Vec<Landing>, LedgerError> {
    let branches = Branches::new(lookup, change);
    let landings = branches.landings().await?;
    if landings.is_empty() {
        add_pull_request(lookup, change, &branches.own_queues, report)?;
    }
    add_merges(&landings, report);
    add_validations(&landings, report);
    Ok(landings)
}

fn add_merges(landings: &[Landing], report: &mut Report) {
    let is_reverted_everywhere = landings.iter().all(|landing| landing.presence.is_reverted());
    for Landing { queue, presence, .. } in landings {
        let (first, last) = (presence.first(), presence.last());
        report.title.get_or_insert_with(|| first.title.to_string());
        for (commit, has_it) in presence.turns() {
            let state = if has_it { StepState::Merged } else { StepState::Reverted };
            let step = report.add(
                StepKind::Merged,
                state,
                Some(commit.committed_at),
                format!("{} on {queue}", commit.id.short()),
            );
            step.name = Some(queue.to_string());
            step.commit = Some(commit.id.to_string());
        }
        if is_reverted_everywhere {
            report.wait_for(Need::Merge, None, &format!("{} reverted it on {queue}", last.id.short()));
        }
    }
}

fn add_validations(landings: &[Landing], report: &mut Report) {
    let validations = || landings.iter().filter_map(|landing| Some((&landing.queue, landing.validation.as_ref()?)));
    let is_green_somewhere = validations().any(|(_, validation)| validation.state == StepState::Green);
    for (queue, Validation { state, since, commit, request, explanation }) in validations() {
        let step = report.add(StepKind::Validated, *state, *since, format!("{} on {queue}", commit.short()));
        step.name = Some(queue.to_string());
        step.commit = Some(commit.to_string());
        step.request_id = request.map(|request| request.id(queue));
        if *state != StepState::Green {
            let need = if is_green_somewhere { Need::AnotherValidation } else { Need::Validation };
            report.wait_for(need, Some(queue.as_str()), explanation.trim_end_matches('.'));
        }
    }
}

/// What was reported of a pull request that is on no branch. `queues` are those of its repository.
fn add_pull_request(
    lookup: &Lookup<'_>,
    change: &Change,
    queues: &[&str],
    report: &mut Report,
) -> Result<(), LedgerError> {
    let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
    let (state, since) = match (&change.merge, &change.record) {
        (Some(merge), _) => (PullRequestState::Merged, Some(merge.reported_at)),
        (None, Some(known)) => (known.state, ledger.event(tenant, known.since)?.map(|event| event.origin.created_at)),
        (None, None) => {
            if !queues.is_empty() && !report.is_empty() {
                let reason =
                    format!("no merge commit was reported, and no title on {} has the number", queues.join(" or "));
                report.wait_for(Need::Merge, None, &reason);
            }
            return Ok(());
        }
    };
    let commit = change.merge.as_ref().map(|merge| &merge.commit);
    let mut message = commit.map_or_else(|| format!("the pull request is {state}"), |commit| commit.short().to_owned());
    let has_unnamed_queue = || lookup.queues().iter().any(|(_, repository)| repository.is_none());
    if let Some(repository) = change.repository().filter(|_| queues.is_empty() && has_unnamed_queue()) {
        message = format!("{message} (no queue has repository = \"{repository}\")");
    }
    report.add(StepKind::Merged, StepState::of(state.name()), since, message).commit = commit.map(ToString::to_string);
    match (state, queues.first(), commit) {
        (PullRequestState::Open, ..) => report.wait_for(Need::Merge, None, "the pull request is open"),
        (PullRequestState::Merged, Some(queue), Some(commit)) => {
            let reason = format!("{} is not among the commits that the queue knows", commit.short());
            report.wait_for(Need::Validation, Some(queue), &reason);
        }
        (PullRequestState::Merged, Some(queue), None) => {
            let reason = "no commit has the number of the pull request in its title, and no merge commit was reported";
            report.wait_for(Need::Validation, Some(queue), reason);
        }
        (PullRequestState::Merged, None, _) | (PullRequestState::Closed, ..) => {}
    }
    Ok(())
}
