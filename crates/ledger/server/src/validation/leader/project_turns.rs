//! Finds the projects that have turned red or green on the trunk, and records that for webhooks.
//!
//! It compares states, because many things turn a project: a verdict, late results, those of a base, a force push.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll_ledger_domain::validation::{
    Action, Colour, Degree, Layers, ProjectIndex, ProjectNumber, ProjectSet, ProjectTurns,
};
use plimsoll_ledger_storage::LedgerError;
use tokio::time::sleep;

use crate::validation::error::QueueError;
use crate::validation::queue_handle::{LocalState, QueueHandle, RETRY_PAUSE};

/// The most projects of each colour in one event: 30 kB with names of usual length. The others follow in further events.
const PROJECTS_MAX: usize = 500;

pub(super) async fn run(queue: Arc<QueueHandle>) {
    let mut changes = queue.subscribe();
    loop {
        match announce(&queue).await {
            Ok(()) => changes.next().await,
            Err(error) => {
                tracing::warn!(queue = %queue.settings.name, %error, "cannot announce the projects that have turned");
                sleep(RETRY_PAUSE).await;
            }
        }
    }
}

async fn announce(queue: &QueueHandle) -> Result<(), QueueError> {
    if queue.has_projects().await?
        && let Some(turns) = queue.read_with_index(turns).await?
    {
        queue.submit_until_decided(Action::AnnounceProjects(turns)).await?;
    }
    Ok(())
}

fn turns(state: &LocalState<'_>, index: &ProjectIndex) -> Result<Option<ProjectTurns>, LedgerError> {
    let Some(newest) = &index.queue().last_validated else { return Ok(None) };
    let was_red = state.announced_red()?;
    let others = (0..state.project_count()?).filter(|project| !was_red.contains(*project));
    let red = of_colour(Layers::of_trunk(index).degrees(state, others.collect())?, Colour::Red);
    // Only the newest verdict shows a repair. A project may also just have lost its red one, to a report without results.
    let of_newest = Layers::of_verdict(state, index, newest.verdict)?;
    let green = of_colour(of_newest.degrees(state, was_red.iter().collect())?, Colour::Green);
    Ok((red.count() + green.count() > 0).then_some(ProjectTurns { request: newest.verdict.request, red, green }))
}

fn of_colour(degrees: BTreeMap<ProjectNumber, Degree>, colour: Colour) -> ProjectSet {
    let projects = degrees.into_iter().filter(|(_, degree)| degree.colour() == colour);
    projects.map(|(project, _)| project).take(PROJECTS_MAX).collect()
}
