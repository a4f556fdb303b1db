//! Finds entries that are valid by themselves, but contradict each other.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use plimsoll_server::http::remote_server::Url;
use plimsoll_server::settings::BrokenRule;

use crate::validation::leader::webhooks::{DEPLOYED, WebhookOptions};
use crate::validation::options::QueueOptions;

pub(super) fn check(queues: &[QueueOptions], webhooks: &[WebhookOptions]) -> Result<(), BrokenRule> {
    check_names(queues)?;
    check_promotions(queues)?;
    check_webhooks(queues, webhooks)
}

fn check_names(queues: &[QueueOptions]) -> Result<(), BrokenRule> {
    let mut by_name = BTreeMap::<_, Vec<&QueueOptions>>::new();
    for queue in queues {
        let name = queue.settings.name.as_str();
        let tenant = &queue.settings.tenant;
        let namesakes = by_name.entry(name).or_default();
        for QueueOptions { settings: other, .. } in &*namesakes {
            if other.tenant == *tenant {
                return Err(format!("queue {name:?}: name: must be unique within the tenant {tenant}").into());
            }
            // A call without a token names no tenant.
            if other.open_ingest || queue.settings.open_ingest {
                return Err(format!(
                    "queue {name:?}: open_ingest: needs a name that is unique over all tenants, but {} and {tenant} both use it",
                    other.tenant
                ).into());
            }
        }
        namesakes.push(queue);
    }
    Ok(())
}

/// A promotion may move its ref backwards. On a validated branch that would drop commits, and two queues would undo each other's moves.
fn check_promotions(queues: &[QueueOptions]) -> Result<(), BrokenRule> {
    let mut used = BTreeMap::<_, Vec<_>>::new();
    for queue in queues {
        for repository in repository_names(queue) {
            used.entry((repository, queue.settings.branch_ref())).or_default().push((queue, "validates"));
        }
    }
    for queue in queues {
        let (name, Some(promoted)) = (queue.settings.name.as_str(), &queue.settings.promote) else { continue };
        for repository in repository_names(queue) {
            let is_by_name = matches!(repository, RepositoryName::AtForge(_));
            let users = used.entry((repository, promoted.clone())).or_default();
            if let Some((other, uses)) =
                users.iter().find(|(other, _)| is_by_name || !are_two_web_servers(queue, other))
            {
                let other = other.settings.name.as_str();
                return Err(format!(
                    "queue {name:?}: promote: must not be {promoted}, which the queue {other:?} {uses}"
                )
                .into());
            }
            users.push((queue, "promotes"));
        }
    }
    Ok(())
}

/// Two ports of one host may serve two forges. A port of ssh says nothing about that.
fn are_two_web_servers(one: &QueueOptions, other: &QueueOptions) -> bool {
    let port = |queue: &QueueOptions| Some(Url::parse(&queue.git.location).ok()?.server().1);
    port(one).zip(port(other)).is_some_and(|(one, other)| one != other)
}

/// With a misspelt filter, a webhook would silently get no events.
fn check_webhooks(queues: &[QueueOptions], webhooks: &[WebhookOptions]) -> Result<(), BrokenRule> {
    let mut names = BTreeSet::new();
    for webhook in webhooks {
        let name = webhook.name.as_str();
        if !names.insert(name) {
            return Err(format!("webhook {name:?}: name: must be unique").into());
        }
        if webhook.queues.is_some() && webhook.events == [DEPLOYED] {
            return Err(format!("webhook {name:?}: queues: must not be set, as deployments belong to no queue").into());
        }
        if webhook.queues.is_some() && webhook.tenant.is_none() && webhook.events.contains(&DEPLOYED) {
            return Err(format!("webhook {name:?}: tenant: must be set, as `queues` does not limit deployments").into());
        }
        let covered = queues.iter().filter(|queue| webhook.covers(&queue.settings));
        let count = covered.clone().count();
        let covered: BTreeSet<_> = covered.map(|queue| &queue.settings.name).collect();
        if let Some(unknown) = webhook.queues.iter().flatten().find(|queue| !covered.contains(queue)) {
            return Err(
                format!("webhook {name:?}: queues: must name queues of its tenant, and {unknown} is not one").into()
            );
        }
        if webhook.queues.is_some() && count > covered.len() {
            return Err(format!(
                "webhook {name:?}: tenant: must be set, because several tenants have one of its queues"
            )
            .into());
        }
        if webhook.tenant.is_some() && covered.is_empty() && !webhook.events.contains(&DEPLOYED) {
            return Err(format!("webhook {name:?}: tenant: must have a queue").into());
        }
    }
    Ok(())
}

/// Two queues have the same repository if they share one of these.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum RepositoryName {
    Path(PathBuf),
    /// The host without its port, and the path there. Forges serve a repository by https and by ssh, in any letter case.
    Remote(String, String),
    AtForge(String),
}

fn repository_names(queue: &QueueOptions) -> impl Iterator<Item = RepositoryName> {
    let at_forge = queue.settings.repository.as_ref().map(|name| RepositoryName::AtForge(name.to_ascii_lowercase()));
    at_forge.into_iter().chain([name_of(&queue.git.location)])
}

/// Links and aliases of hosts are not resolved. The promoter itself refuses to overwrite a commit that is not its own.
fn name_of(location: &str) -> RepositoryName {
    let location = location.trim_end_matches('/').trim_end_matches(".git").trim_end_matches('/');
    let location = location.strip_prefix("file://").unwrap_or(location);
    let remote = match location.split_once("://") {
        Some((_, address)) => address.split_once('/'),
        None => location.split_once(':').filter(|(host, _)| !host.contains('/')),
    };
    let Some((authority, path)) = remote else { return RepositoryName::Path(location.into()) };
    let host = authority.rsplit('@').next().unwrap_or(authority);
    let host = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(host, _)| host);
    RepositoryName::Remote(host.to_ascii_lowercase(), path.trim_start_matches('/').to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_repository_have_one_name() {
        let remote = [
            "https://forge.example/acme/web.git",
            "ssh://git@Forge.example:2222/Acme/Web",
            "git@forge.example:acme/web/",
        ];
        let local = ["/srv/git/web", "file:///srv/git/web.git", "/srv//git/./web/.git/"];
        for spellings in [remote, local] {
            assert!(spellings.iter().all(|spelling| name_of(spelling) == name_of(spellings[0])), "{spellings:?}");
        }
        for other in ["https://other.example/acme/web", "https://forge.example/acme/api", "/srv/git/Web"] {
            assert!(name_of(other) != name_of(remote[0]) && name_of(other) != name_of(local[0]), "{other}");
        }
    }
}
