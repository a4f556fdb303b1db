//! The state of the routes of packages, and the start of their tasks.

use std::sync::Arc;

use plimsoll_ledger_cluster::blobs::{BlobStore, Bucket};
use plimsoll_ledger_storage::blobs::Blobs;
use plimsoll_server::http::app::App;
use plimsoll_server::http::concurrency_limits::ConcurrencyLimit;
use plimsoll_server::http::error::ApiError;
use plimsoll_server::http::turns::Turns;
use plimsoll_server::metrics::text_format::{counter, gauge};
use plimsoll_server::tasks::health::Product;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_wire::problem::Kind;

use super::PackageOptions;
use super::expiry::{self, GracePeriod};
use super::file_quota::FileQuota;
use super::package_index::PackageIndex;
use super::upload_joins::UploadJoins;
use super::upload_leases::UploadLeases;
use crate::ledger::node_ledger::{NodeLedger, consensus_of};

pub const PACKAGES: Product = "packages";

/// Files that come in. Each holds a thread that hashes and writes, and a megabyte.
const UPLOADS_MAX: usize = 128;

/// Requests with many small files. Each holds some megabytes.
const SMALL_FILE_BATCHES_MAX: usize = 32;

pub struct Packages {
    pub(super) app: App,
    pub(super) options: PackageOptions,
    /// The bytes of files, replicated in a cluster; `None` if this node keeps none.
    pub blobs: Option<BlobStore>,
    pub index: Arc<PackageIndex>,
    /// For the reads of a backup, whose routes share this state.
    pub backup_turns: Turns,
    pub(super) upload_limit: ConcurrencyLimit,
    pub(super) small_files_limit: ConcurrencyLimit,
    pub(super) upload_leases: UploadLeases,
    pub(super) upload_joins: UploadJoins,
    pub(super) file_quota: Arc<FileQuota>,
}

pub struct PackageSettings {
    pub options: PackageOptions,
    pub blobs: Option<Blobs>,
    pub bucket: Option<Bucket>,
}

impl Packages {
    /// Starts expiry and the upkeep of files, if there is a ledger.
    pub fn start(app: &App, supervisor: &mut Supervisor, settings: PackageSettings) -> Arc<Self> {
        let PackageSettings { options, blobs, bucket } = settings;
        let blobs = blobs.map(|mut blobs| {
            blobs = blobs.with_reserve(Arc::clone(&app.free_bytes), app.reserve_bytes);
            if let Some(ledger) = consensus_of(app) {
                blobs = blobs.with_ledger(ledger.ledger().clone());
            }
            match app.cluster.as_ref().zip(NodeLedger::of(app)) {
                Some((cluster, ledger)) => {
                    ledger.member.keep_blobs(cluster.for_ledger(), blobs, options.copies).with_bucket(bucket)
                }
                None => BlobStore::alone(blobs).with_bucket(bucket),
            }
        });
        if let Some(ledger) = consensus_of(app) {
            let grace = GracePeriod::of(&options);
            let ticker = app.clock.ticker();
            supervisor.spawn(PACKAGES, (ledger.clone(), app.projections.clone()), move |(ledger, projections)| {
                expiry::run(ledger, ticker, move || projections.fence(), grace)
            });
        }
        if let Some(files) = blobs.clone().zip(consensus_of(app).cloned()) {
            let held_bytes_max = options.bucket.held_bytes_max;
            supervisor.spawn(PACKAGES, files.clone(), |(blobs, _)| blobs.repair_replicas());
            supervisor.spawn(PACKAGES, files.clone(), |(blobs, ledger)| blobs.remove_dropped(ledger.ledger().clone()));
            supervisor.spawn(PACKAGES, files.clone(), |(blobs, ledger)| blobs.scrub(ledger));
            supervisor.spawn(PACKAGES, files, move |(blobs, ledger)| blobs.maintain_bucket(ledger, held_bytes_max));
        }
        Arc::new(Self {
            app: app.clone(),
            options,
            blobs,
            index: Arc::default(),
            backup_turns: Turns::default(),
            upload_limit: ConcurrencyLimit::new("incoming files", UPLOADS_MAX),
            small_files_limit: ConcurrencyLimit::new("batches of small files", SMALL_FILE_BATCHES_MAX),
            upload_leases: UploadLeases::default(),
            upload_joins: UploadJoins::default(),
            file_quota: Arc::default(),
        })
    }

    pub fn blob_store(&self) -> Result<&BlobStore, ApiError> {
        self.blobs.as_ref().ok_or_else(|| ApiError::new(Kind::NotReady, "this node cannot store files: see its log"))
    }

    pub fn render_metrics(&self, text: &mut String) {
        counter(text, "plimsoll_damaged_files_total", "Damaged files of packages that were found on this disk.")
            .value(self.blobs.as_ref().map_or(0, BlobStore::damaged));
        let help = "Files of packages with fewer copies on living members than blob_copies. It is a lower bound.";
        gauge(text, "plimsoll_files_short_of_copies", help)
            .value(self.blobs.as_ref().map_or(0, BlobStore::files_short_of_copies));
    }
}
