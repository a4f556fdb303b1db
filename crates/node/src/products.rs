//! The table of contents of a node: starts each product, and hands it the products that it uses.
//!
//! A product comes after those that it uses. [`crate::routes`] mounts their routes, and [`crate::metrics_page`] lists their metrics.

use std::sync::{Arc, OnceLock};

use plimsoll_cluster::net::Connector;
use plimsoll_ledger_cluster::blobs::Bucket;
use plimsoll_ledger_server::directives::comparison_cache::ComparisonCache;
use plimsoll_ledger_server::environments::kept_list::KeptLists;
use plimsoll_ledger_server::environments::state::AllEnvironments;
use plimsoll_ledger_server::forges::state::Forges;
use plimsoll_ledger_server::packages::state::{PackageSettings, Packages};
use plimsoll_ledger_server::reports::state::Reports;
use plimsoll_ledger_server::repositories::all::Repositories;
use plimsoll_ledger_server::repositories::fetching;
use plimsoll_ledger_server::validation::state::Validation;
use plimsoll_ledger_server::whereabouts::comparisons_in_progress::ComparisonsInProgress;
use plimsoll_ledger_server::whereabouts::counted_gaps::CountedGaps;
use plimsoll_ledger_server::whereabouts::lookup::Indexes;
use plimsoll_ledger_server::whereabouts::merge_times::MergeTimes;
use plimsoll_ledger_server::whereabouts::state::WhereState;
use plimsoll_ledger_server::{announcements, forges};
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_server::http::app::App;
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_server::projections::plane::{ProjectionPlane, ProjectionSettings};
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_storage::error::ReadError;

use crate::cluster::state::{Overview, OverviewSettings};
use crate::node_options::ProductOptions;
use crate::platform::entropy::Entropy;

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
            lists: KeptLists::default(),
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
            gaps: CountedGaps::default(),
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
