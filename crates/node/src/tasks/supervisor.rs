//! Starts and owns the periodic tasks. They hold the store open until they are stopped.

use std::cell::LazyCell;
use std::future::pending;
use std::sync::Arc;

use plimsoll_cluster::blobs::{BlobStore, Bucket};
use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::consensus::Consensus;
use plimsoll_cluster::net::Connector;
use plimsoll_dial::https::Https;
use plimsoll_domain::id::TenantId;
use plimsoll_store::blobs::Blobs;
use plimsoll_store::options::WallClock;
use plimsoll_store::projection::Projections;
use plimsoll_wire::http::v1::SourceKind;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::announcements::announcer::announcers;
use crate::environments::version_url::VersionPoller;
use crate::forge_api::account::Account;
use crate::forge_api::client::Client;
use crate::forges;
use crate::http::app::App;
use crate::http::remote_server::Dialer;
use crate::packages::PackageOptions;
use crate::packages::expiry::{self, GracePeriod};
use crate::platform::ObjectStore;
use crate::repositories::all::Repositories;
use crate::repositories::fetching;
use crate::validation::leader::webhooks::Webhook;
use crate::validation::queues::Queues;
use crate::validation::{ValidationSetup, leader};
use crate::whereabouts::lookup::Indexes;

/// A set of tasks. Dropping it aborts them.
#[derive(Debug, Default)]
pub(crate) struct Background {
    tasks: JoinSet<()>,
    has_panicked: bool,
}

impl Background {
    pub(crate) fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.tasks.spawn(task);
    }

    /// Waits until a task has panicked, as none is restarted. It is cancel safe, and may be called again.
    pub(crate) async fn panicked(&mut self) {
        while !self.has_panicked {
            match self.tasks.join_next().await {
                Some(Err(error)) if error.is_panic() => {
                    tracing::error!(%error, "a background task has failed");
                    self.has_panicked = true;
                }
                // Some have nothing to do, and end at once.
                Some(_) => {}
                None => pending().await,
            }
        }
    }

    /// Ends them, and waits for that.
    pub(crate) async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

/// Starts expiry and the maintenance of files, if there is a ledger. Returns the store of files, which is replicated in a cluster.
pub(crate) fn start_packages(
    background: &mut Background,
    (blobs, bucket, seed): (Option<Blobs>, Option<Arc<dyn ObjectStore>>, u64),
    (cluster, ledger): (Option<&Cluster>, Option<&Consensus>),
    projections: &Projections,
    options: &PackageOptions,
) -> Option<BlobStore> {
    let together = |blobs: Blobs| match cluster {
        Some(cluster) => cluster.keep_blobs(blobs, options.copies),
        None => BlobStore::alone(blobs),
    };
    let bucket = bucket.map(|storage| Bucket::new(storage, options.bucket.folder(), seed));
    let together = |blobs: Blobs| together(blobs).with_bucket(bucket);
    let Some(ledger) = ledger else { return blobs.map(together) };
    let projections = projections.clone();
    let fence = move || projections.fence();
    background.spawn(expiry::run(ledger.clone(), fence, GracePeriod::of(options)));
    let blobs = together(blobs?.with_ledger(ledger.ledger().clone()));
    background.spawn(blobs.clone().repair_replicas());
    background.spawn(blobs.clone().remove_dropped(ledger.ledger().clone()));
    background.spawn(blobs.clone().scrub(ledger.clone()));
    background.spawn(blobs.clone().maintain_bucket(ledger.clone(), options.bucket.held_bytes_max));
    Some(blobs)
}

/// Starts the pollers of connected repositories, and one for each tenant with a GitHub token, if there are a ledger and a connector.
pub(crate) fn start_forges(background: &mut Background, app: &App, connector: Option<&Arc<dyn Connector>>) {
    forges::webhook::register(app);
    let (Some(ledger), Some(connector)) = (&app.ledger, connector) else { return };
    let clock = app.clock.as_wall_clock();
    let clients = forge_clients(app, connector);
    for poller in forges::poller::pollers(ledger, &clock, &app.repositories, &app.github, &app.sources, clients) {
        background.spawn(async move { poller.run().await });
    }
}

/// Makes clients of forges. The certificate authorities are read only if one is needed.
fn forge_clients(app: &App, connector: &Arc<dyn Connector>) -> impl Fn(&TenantId, &Account) -> Client {
    let warn = |error: &String| tracing::warn!(%error, "forges cannot be called over HTTPS: the system has no usable certificate authorities");
    let https = LazyCell::new(move || Https::of_the_system().inspect_err(warn).ok());
    move |tenant, account| {
        let dialer = Dialer { connector: Arc::clone(connector), https: https.clone() };
        Client::new(account.clone(), dialer, app.clock.as_wall_clock()).counted(&app.metrics.github, tenant)
    }
}

/// Starts the tasks of the validation queues, if there are any, and a ledger.
pub(crate) fn start_validation(
    background: &mut Background,
    setup: &ValidationSetup,
    (ledger, blobs): (Option<&Consensus>, Option<&BlobStore>),
    stopping: &watch::Receiver<bool>,
) -> Queues {
    let Some(ledger) = ledger.filter(|_| !setup.queues.is_empty()) else { return Queues::default() };
    for name in setup.queues.iter().map(|queue| queue.settings.name.as_str()).filter(|name| *name != name.trim()) {
        tracing::warn!(queue = ?name, "the name of a queue begins or ends with white space, which clients have to send too");
    }
    let queues = Queues::new(setup.queues.clone(), ledger, blobs, stopping);
    background.spawn(queues.clone().follow(ledger.clone()));
    background.spawn(leader::run(queues.clone(), ledger.clone(), setup.webhooks.clone()));
    queues
}

/// Starts to fetch the repositories. That needs no ledger.
pub(crate) fn start_repositories(
    background: &mut Background,
    setup: &ValidationSetup,
    queues: &Queues,
    wall_clock: &WallClock,
) -> Repositories {
    let repositories = Repositories::new(&setup.repositories, queues);
    for task in fetching::tasks(&repositories, wall_clock) {
        background.spawn(task);
    }
    repositories
}

/// Starts to hand on the backlog, and to poll the URLs that show a version.
pub(crate) fn start_reports(background: &mut Background, app: &App, connector: Option<&Arc<dyn Connector>>) {
    let Some(ledger) = &app.ledger else { return };
    background.spawn(Arc::clone(&app.backlog).hand_on(ledger.clone()));
    let https = LazyCell::new(|| Https::of_the_system().ok());
    for settings in app.configured_environments.iter() {
        let (Some(url), Some(connector)) = (&settings.version_url, connector) else { continue };
        let poller = VersionPoller {
            settings: settings.clone(),
            url: url.clone(),
            dialer: Dialer { connector: Arc::clone(connector), https: https.clone() },
            ledger: ledger.clone(),
            repositories: app.repositories.clone(),
            health: app.sources.get(&settings.tenant, SourceKind::VersionUrl, settings.name.as_str()),
        };
        background.spawn(poller.run());
    }
}

/// Starts to tell pull requests and webhooks about deployments. A drill has no connector, and so tells nothing.
pub(crate) fn start_announcements(
    background: &mut Background,
    app: &App,
    webhooks: &[Arc<Webhook>],
    connector: Option<&Arc<dyn Connector>>,
) {
    let (Some(ledger), Some(connector)) = (&app.ledger, connector) else { return };
    for announcer in announcers(app, ledger, webhooks, forge_clients(app, connector)) {
        background.spawn(async move { announcer.run().await });
    }
}

/// Starts the index of artifacts, the only one that is kept up to date in the background.
pub(crate) fn start_indexes(background: &mut Background, projections: &Projections) -> Indexes {
    let indexes = Indexes::default();
    background.spawn(Arc::clone(&indexes.artifacts).follow(projections.clone()));
    indexes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_panic_is_detected_among_finished_and_running_tasks() {
        let mut background = Background::default();
        background.spawn(async {});
        background.spawn(async { panic!("on purpose") });
        background.spawn(pending());
        background.panicked().await;
        background.stop().await;
    }
}
