//! Finds entries that are valid by themselves, but contradict each other.

use std::collections::{BTreeMap, BTreeSet};

use crate::validation::leader::webhooks::WebhookOptions;
use crate::validation::options::QueueOptions;

pub(super) fn check(queues: &[QueueOptions], webhooks: &[WebhookOptions]) -> Result<(), String> {
    check_names(queues)?;
    check_promotions(queues)?;
    check_webhooks(queues, webhooks)
}

fn check_names(queues: &[QueueOptions]) -> Result<(), String> {
    let mut by_name = BTreeMap::<_, Vec<&QueueOptions>>::new();
    for queue in queues {
        let (name, tenant) = (queue.settings.name.as_str(), &queue.settings.tenant);
        let namesakes = by_name.entry(name).or_default();
        for QueueOptions { settings: other, .. } in &*namesakes {
            if other.tenant == *tenant {
                return Err(format!("queue {name:?}: name: must be unique within the tenant {tenant}"));
            }
            // A call without a token names no tenant.
            if other.open_ingest || queue.settings.open_ingest {
                return Err(format!(
                    "queue {name:?}: open_ingest: needs a name that is unique over all tenants, but {} and {tenant} both use it",
                    other.tenant
                ));
            }
        }
        namesakes.push(queue);
    }
    Ok(())
}

/// A promotion may move its ref backwards. On a validated branch that would drop commits, and two queues would undo each other's moves.
fn check_promotions(queues: &[QueueOptions]) -> Result<(), String> {
    let mut used = BTreeMap::new();
    for queue in queues {
        let usage = (queue.settings.name.as_str(), "validates");
        used.extend(repository_names(queue).map(|repository| ((repository, queue.settings.branch_ref()), usage)));
    }
    for queue in queues {
        let (name, Some(promoted)) = (queue.settings.name.as_str(), &queue.settings.promote) else { continue };
        for repository in repository_names(queue) {
            if let Some((other, uses)) = used.insert((repository, promoted.clone()), (name, "promotes")) {
                return Err(format!(
                    "queue {name:?}: promote: must not be {promoted}, which the queue {other:?} {uses}"
                ));
            }
        }
    }
    Ok(())
}

/// With a misspelt filter, a webhook would silently get no events.
fn check_webhooks(queues: &[QueueOptions], webhooks: &[WebhookOptions]) -> Result<(), String> {
    let mut names = BTreeSet::new();
    for webhook in webhooks {
        let name = webhook.name.as_str();
        if !names.insert(name) {
            return Err(format!("webhook {name:?}: name: must be unique"));
        }
        let covered = queues.iter().filter(|queue| webhook.covers(&queue.settings));
        let count = covered.clone().count();
        let covered: BTreeSet<_> = covered.map(|queue| &queue.settings.name).collect();
        if let Some(unknown) = webhook.queues.iter().flatten().find(|queue| !covered.contains(queue)) {
            return Err(format!("webhook {name:?}: queues: must name queues of its tenant, and {unknown} is not one"));
        }
        if webhook.queues.is_some() && count > covered.len() {
            return Err(format!(
                "webhook {name:?}: tenant: must be set, because several tenants have one of its queues"
            ));
        }
        if webhook.tenant.is_some() && covered.is_empty() {
            return Err(format!("webhook {name:?}: tenant: must have a queue"));
        }
    }
    Ok(())
}

/// Two queues have the same repository if they share one of these.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum RepositoryName<'a> {
    Location(&'a str),
    AtForge(String),
}

fn repository_names(queue: &QueueOptions) -> impl Iterator<Item = RepositoryName<'_>> {
    let location = queue.git.location.trim_end_matches('/').trim_end_matches(".git").trim_end_matches('/');
    let at_forge = queue.settings.repository.as_ref().map(|name| RepositoryName::AtForge(name.to_ascii_lowercase()));
    at_forge.into_iter().chain([RepositoryName::Location(location)])
}
