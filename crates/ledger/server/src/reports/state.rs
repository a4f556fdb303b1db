//! The backlog and the sources of a node, and the start of the backlog's task.

use std::sync::Arc;

use plimsoll_server::http::app::App;
use plimsoll_server::tasks::supervisor::Supervisor;
use plimsoll_storage::error::ReadError;

use super::backlog::Backlog;
use super::sources::Sources;
use crate::ledger::node_ledger::consensus_of;

pub struct Reports {
    pub backlog: Arc<Backlog>,
    pub sources: Sources,
}

impl Reports {
    /// While its task is down, reports are still accepted: they wait on the disk.
    pub fn start(app: &App, supervisor: &mut Supervisor) -> Result<Arc<Self>, ReadError> {
        let backlog = Backlog::open(&app.projections)?;
        if let Some(ledger) = consensus_of(app).cloned() {
            supervisor.spawn("backlog", (Arc::clone(&backlog), ledger), |(backlog, ledger)| backlog.hand_on(ledger));
        }
        Ok(Arc::new(Self { backlog, sources: Sources::default() }))
    }
}
