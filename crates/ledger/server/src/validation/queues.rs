//! All queues of a node.

use std::collections::BTreeMap;
use std::sync::Arc;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_cluster::blobs::BlobStore;
use plimsoll_ledger_cluster::consensus::Consensus;
use plimsoll_ledger_domain::Sequence;
use plimsoll_ledger_domain::validation::QueueName;
use plimsoll_ledger_storage::{Ledger, LedgerError};
use plimsoll_ledger_wire::record::QUEUE_SUBJECT;
use tokio::sync::{Mutex, Semaphore, watch};

use super::queue_handle::QueueHandle;
use super::setup::QueueSetup;

/// The most events, and their bytes, that are read to find the queues that have changed. After more, all queues are woken.
const EVENTS_MAX: (usize, usize) = (1_000, 1 << 20);

/// One ingest runs, and one waits. A third caller that gives up loses no push, because the second has yet to read the head.
const PENDING_INGESTS_MAX: usize = 2;

type ByName = BTreeMap<QueueName, Arc<QueueHandle>>;

/// The queues by tenant and name. Cheap to clone.
#[derive(Clone, Default)]
pub struct Queues(Arc<BTreeMap<TenantId, ByName>>);

impl Queues {
    pub(crate) fn new(
        setups: Vec<QueueSetup>,
        ledger: &Consensus,
        blobs: Option<&BlobStore>,
        stopping: &watch::Receiver<bool>,
    ) -> Self {
        let mut tenants = BTreeMap::<_, ByName>::new();
        for QueueSetup { settings, source, runner } in setups {
            let queue = QueueHandle {
                settings,
                source,
                runner,
                ledger: ledger.clone(),
                blobs: blobs.cloned(),
                changes: watch::Sender::new(()),
                ingesting: Mutex::default(),
                project_index: Mutex::default(),
                pending_ingests: Arc::new(Semaphore::new(PENDING_INGESTS_MAX)),
                stopping: stopping.clone(),
            };
            tenants
                .entry(queue.settings.tenant.clone())
                .or_default()
                .insert(queue.settings.name.clone(), Arc::new(queue));
        }
        Self(Arc::new(tenants))
    }

    pub(crate) fn get(&self, tenant: &TenantId, name: &QueueName) -> Option<&Arc<QueueHandle>> {
        self.0.get(tenant)?.get(name)
    }

    /// The queues of a tenant, by name.
    pub(crate) fn of(&self, tenant: &TenantId) -> impl Iterator<Item = &Arc<QueueHandle>> {
        self.0.get(tenant).into_iter().flat_map(BTreeMap::values)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Arc<QueueHandle>> {
        self.0.values().flat_map(BTreeMap::values)
    }

    /// Follows the ledger, and wakes the subscribers of each queue that changes. So an idle queue costs nothing on a busy ledger.
    pub(crate) async fn follow(self, ledger: Consensus) {
        let mut progress = ledger.watch_progress();
        let mut seen = vec![Sequence::default(); self.0.len()];
        loop {
            for ((tenant, queues), seen) in self.0.iter().zip(&mut seen) {
                let wake = |queue: &Arc<QueueHandle>| queue.changes.send_replace(());
                match changed_since(ledger.ledger(), tenant, seen) {
                    Ok(Some(names)) => names.iter().filter_map(|name| queues.get(name)).for_each(wake),
                    // The subscribers report a replica that cannot be read.
                    Ok(None) | Err(_) => queues.values().for_each(wake),
                }
            }
            if progress.changed().await.is_err() {
                return;
            }
        }
    }
}

/// The queues with events after `seen`, which is advanced. `None` after too many events, or if the replica was replaced.
fn changed_since(
    ledger: &Ledger,
    tenant: &TenantId,
    seen: &mut Sequence,
) -> Result<Option<Vec<QueueName>>, LedgerError> {
    let before = std::mem::replace(seen, ledger.stream_head(tenant)?.last);
    if before == *seen {
        return Ok(Some(Vec::new()));
    }
    let page = ledger.events(tenant, before, EVENTS_MAX, |event| event.kind.subject_kind == QUEUE_SUBJECT)?;
    let names = page.events.into_iter().filter_map(|event| QueueName::parse(event.kind.subject_id).ok());
    Ok((before..=page.up_to).contains(seen).then(|| names.collect()))
}
