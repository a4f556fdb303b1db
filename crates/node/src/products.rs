//! The table of contents of a node: starts each product, and hands it the products that it uses.
//!
//! A product comes after those that it uses. [`crate::routes`] mounts their routes, and [`crate::metrics_page`] lists their metrics.

use std::sync::{Arc, OnceLock};

use plimsoll_cluster::blobs::Bucket;
use plimsoll_cluster::net::Connector;
use plimsoll_server::http::app::App;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::projections::plane::{ProjectionPlane, ProjectionSettings};
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_storage::blobs::Blobs;
use plimsoll_storage::error::ReadError;

use crate::cluster::state::{Overview, OverviewSettings};
use crate::directives::comparison_cache::ComparisonCache;
use crate::environments::state::AllEnvironments;
use crate::forges::state::Forges;
use crate::node_options::ProductOptions;
use crate::packages::state::{PackageSettings, Packages};
use crate::platform::entropy::Entropy;
use crate::reports::state::Reports;
use crate::repositories::all::Repositories;
use crate::repositories::fetching;
use crate::validation::state::Validation;
use crate::whereabouts::comparisons_in_progress::ComparisonsInProgress;
use crate::whereabouts::lookup::Indexes;
use crate::whereabouts::merge_times::MergeTimes;
use crate::whereabouts::state::WhereState;
use crate::{announcements, forges};

/// What the products start with. [`crate::node`] takes it from the options and the platform.
#[cfg_attr(test, derive(Default))]
pub(crate) struct Settings {
    pub(crate) projections: ProjectionSettings,
    pub(crate) options: ProductOptions,
    pub(crate) blobs: Option<Blobs>,
    pub(crate) bucket: Option<Bucket>,
    pub(crate) entropy: Entropy,
    pub(crate) overview: OverviewSettings,
    /// The way to forges and to URLs that show a version. Without it, as in a drill, nothing is polled or announced.
    pub(crate) connector: Option<Arc<dyn Connector>>,
}

pub(crate) struct Products {
    pub(crate) projections: Arc<ProjectionPlane>,
    pub(crate) entropy: Arc<Entropy>,
    pub(crate) directives: Arc<ComparisonCache>,
    pub(crate) packages: Arc<Packages>,
    pub(crate) repositories: Repositories,
    pub(crate) validation: Arc<Validation>,
    pub(crate) reports: Arc<Reports>,
    pub(crate) environments: Arc<AllEnvironments>,
    pub(crate) forges: Arc<Forges>,
    pub(crate) whereabouts: Arc<WhereState>,
    pub(crate) overview: Arc<Overview>,
}

impl Products {
    /// A product starts no task if it has no ledger, or nothing is configured for it.
    pub(crate) fn start(app: &App, supervisor: &mut Supervisor, settings: Settings) -> Result<Self, ReadError> {
        let options = settings.options;
        let dialer = settings.connector.map(Dialer::new);

        let projections = ProjectionPlane::start(app, supervisor, settings.projections);

        let packages = PackageSettings { options: options.packages, blobs: settings.blobs, bucket: settings.bucket };
        let packages = Packages::start(app, supervisor, packages);

        let queues = Validation::queues(app, options.queues, packages.blobs.as_ref());
        let repositories = Repositories::new(&options.repositories, &queues);
        fetching::start(supervisor, &repositories, &app.clock.as_wall_clock());
        let tags = Box::new(repositories.clone());
        let validation = Validation::start(app, supervisor, queues, options.webhooks.clone(), tags);

        let reports = Reports::start(app, supervisor)?;

        let environments = AllEnvironments {
            configured: options.environments,
            repositories: repositories.clone(),
            reports: Arc::clone(&reports),
        };
        let environments = environments.start(app, supervisor, dialer.as_ref());

        let forges = Arc::new(Forges {
            app: app.clone(),
            github: options.github,
            secrets: options.forge_secrets,
            sessions: options.forge_sessions,
            repositories: repositories.clone(),
            reports: Arc::clone(&reports),
            metrics: Arc::default(),
            dialer,
        });
        forges::start(&forges, supervisor);

        let whereabouts = Arc::new(WhereState {
            indexes: Indexes { artifacts: Arc::clone(&projections.index), packages: Arc::clone(&packages.index) },
            repositories: repositories.clone(),
            environments: Arc::clone(&environments),
            merge_times: MergeTimes::default(),
            comparisons: ComparisonsInProgress::default(),
        });

        announcements::start(supervisor, &forges, &environments, &options.webhooks);

        let overview = Arc::new(Overview {
            is_in_tour: false.into(),
            settings: settings.overview,
            index: Arc::clone(&projections.index),
            blobs: packages.blobs.clone(),
            reports: Arc::clone(&reports),
            program: OnceLock::new(),
        });

        let directives = Arc::default();
        Ok(Self {
            projections,
            entropy: Arc::new(settings.entropy),
            directives,
            packages,
            repositories,
            validation,
            reports,
            environments,
            forges,
            whereabouts,
            overview,
        })
    }

    /// With nothing configured, and without tasks.
    #[cfg(test)]
    pub(crate) fn idle(app: &App) -> Self {
        Self::start(app, &mut Supervisor::default(), Settings::default()).unwrap()
    }
}
