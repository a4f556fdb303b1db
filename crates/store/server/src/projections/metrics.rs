//! Metrics of the projection store. Its state is read at each scrape, and a value that cannot be read is `NaN`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use plimsoll_domain::projection::Repair;
use plimsoll_storage::Accepted;
use plimsoll_storage::projection::{ConflictedArtifacts, IndexStatistics, Projections};
use plimsoll_wire::problem::{Kind, Problem};

use super::artifact_index::ArtifactIndex;
use crate::http::app::App;
use crate::metrics::load;
use crate::metrics::text_format::{counter, gauge, or_nan};

/// Counts transitions and retirements, also those of batches.
pub(crate) struct WriteCounters {
    accepted: AtomicU64,
    repeated: AtomicU64,
    refused: BTreeMap<&'static str, AtomicU64>,
    undone: AtomicU64,
    redone: AtomicU64,
    erased: AtomicU64,
}

impl Default for WriteCounters {
    fn default() -> Self {
        let refused = Kind::ALL.iter().map(|kind| (kind.name(), AtomicU64::new(0))).collect();
        let zero = AtomicU64::default;
        Self { accepted: zero(), repeated: zero(), refused, undone: zero(), redone: zero(), erased: zero() }
    }
}

impl WriteCounters {
    /// A write was accepted, or had been before.
    pub(super) fn accepted(&self, accepted: &Accepted) {
        let writes = if accepted.repeated { &self.repeated } else { &self.accepted };
        writes.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn repaired(&self, repair: &Repair, writes: u64) {
        let counter = match repair {
            Repair::Undo => &self.undone,
            Repair::Redo => &self.redone,
            Repair::Erase(_) => &self.erased,
        };
        counter.fetch_add(writes, Ordering::Relaxed);
    }

    pub(super) fn refused(&self, problem: &Problem) {
        let kind = problem.known_kind().unwrap_or(Kind::Internal);
        self.refused[kind.name()].fetch_add(1, Ordering::Relaxed);
    }
}

pub(super) fn render(app: &App, writes: &WriteCounters, index: &ArtifactIndex, text: &mut String) {
    let projections = &app.projections;
    counter(text, "plimsoll_writes_total", "Accepted writes, and repeated writes that had been accepted before.")
        .by("outcome", [("accepted", load(&writes.accepted)), ("repeated", load(&writes.repeated))]);
    counter(text, "plimsoll_writes_refused_total", "Refused writes by the name of the problem.")
        .by("problem", writes.refused.iter().map(|(problem, count)| (problem, load(count))));
    counter(text, "plimsoll_writes_repaired_total", "Writes that requests to this node have undone, redone or erased.")
        .by(
            "repair",
            [("undo", load(&writes.undone)), ("redo", load(&writes.redone)), ("erase", load(&writes.erased))],
        );
    render_store(projections, text);
    render_lists(projections.index_statistics(), text);

    let tenants = app.access.tenants();
    let usages: Vec<_> = tenants.iter().map(|tenant| (tenant, projections.usage(tenant).ok())).collect();
    gauge(
        text,
        "plimsoll_tenant_bytes",
        "Size of the tenant's transitions that count towards its quota, without indexes.",
    )
    .by("tenant", usages.iter().map(|(tenant, usage)| (tenant, or_nan(usage.map(|usage| usage.bytes)))));
    gauge(text, "plimsoll_tenant_transitions", "Transitions of the tenant that count towards its quota.")
        .by("tenant", usages.iter().map(|(tenant, usage)| (tenant, or_nan(usage.map(|usage| usage.facts)))));
    render_conflicts(app, text);
    let help = "Writes that the index of GET /where has yet to read. It is rebuilt after each start.";
    gauge(text, "plimsoll_where_index_lag_facts", help).value(index.lag(projections));
}

fn render_conflicts(app: &App, text: &mut String) {
    let tenants = app.access.tenants();
    let of_tenants = tenants.iter().map(|tenant| (tenant, app.projections.conflicted_artifacts(tenant).ok()));
    let of_tenants = Vec::from_iter(of_tenants);
    let samples = |value: &dyn Fn(ConflictedArtifacts) -> u64| {
        Vec::from_iter(of_tenants.iter().map(|(tenant, conflicted)| (tenant, or_nan(conflicted.map(value)))))
    };
    let help = "Artifacts of the tenant that have a lost decision which is not settled yet, without deleted ones.";
    gauge(text, "plimsoll_conflicted_artifacts", help).by("tenant", samples(&|conflicted| conflicted.count));
    let now = app.clock.time();
    let age = |conflicted: ConflictedArtifacts| conflicted.oldest.map_or(0, |oldest| now.since(oldest.time).as_secs());
    let help = "Time since the oldest conflict among those artifacts began. 0 if there is none.";
    gauge(text, "plimsoll_oldest_conflict_age_seconds", help).by("tenant", samples(&age));
}

fn render_lists(index: IndexStatistics, text: &mut String) {
    let help =
        "Lists and counts of artifacts, by whether they used an index, read only the range of their page, or scanned.";
    counter(text, "plimsoll_artifact_lists_total", help)
        .by("source", [("index", index.indexed_reads), ("range", index.range_reads), ("scan", index.scans)]);
    gauge(text, "plimsoll_list_index_bytes", "Memory used by the indexes of lists, and by their cached rows.")
        .value(index.bytes);
    gauge(text, "plimsoll_list_index_budget_bytes", "The most memory that those may use: the setting index_mib.")
        .value(index.budget_bytes);
    counter(
        text,
        "plimsoll_list_index_evictions_total",
        "Parts of the indexes of lists that were dropped to make room.",
    )
    .value(index.evictions);
}

fn render_store(projections: &Projections, text: &mut String) {
    let help = "Free space that the storage engine needs to merge its files, in addition to reserve_mib.";
    gauge(text, "plimsoll_disk_needed_bytes", help).value(projections.room_needed());
    let help = "Sequence of the latest change that is on this node's disk.";
    gauge(text, "plimsoll_durable_sequence", help).value(projections.progress().durable);
    let help = "Disk space used by transitions, without the ledger and the files of packages.";
    gauge(text, "plimsoll_store_disk_bytes", help).value(or_nan(projections.disk_bytes().ok()));
    gauge(text, "plimsoll_store_facts", "Transitions and tombstones of all tenants.")
        .value(or_nan(projections.fingerprint().ok().map(|fingerprint| fingerprint.count)));
    let help = "1 while the store refuses writes because its disk fails, is full, or hangs.";
    gauge(text, "plimsoll_store_failed", help).value(u8::from(projections.failure().is_some()));
    let help = "1 if this node has found damage in its statuses or its ledger, until that is repaired.";
    gauge(text, "plimsoll_data_damaged", help).value(u8::from(projections.damage().is_some()));
    gauge(text, "plimsoll_write_queue_requests", "Writes that wait for the disk.").value(projections.queue_length());

    let conflicts = projections.conflict_counts();
    let help = "Refs that two nodes resolved differently (rule 3), and transition ids that they used twice (rule 6).";
    counter(text, "plimsoll_conflicts_total", help).by("rule", [(3, conflicts.disputes()), (6, conflicts.reuses())]);
    let help = "Transitions of deleted artifacts that were purged.";
    counter(text, "plimsoll_forgotten_facts_total", help).value(projections.purged_transitions());
    let help = "Artifacts that were deleted before this time are purged. 0 before the first purge since the start.";
    gauge(text, "plimsoll_horizon_timestamp_seconds", help).value(projections.purged_until().get() / 1_000_000_000);

    let compactions = projections.compaction_counts();
    let help = "Compactions of the files of statuses, which remove erased and purged values.";
    counter(text, "plimsoll_compactions_total", help)
        .by("outcome", [("completed", compactions.completed), ("failed", compactions.failed)]);
    let help = "1 while the files of statuses may have values that were erased or purged.";
    gauge(text, "plimsoll_compaction_needed", help).value(u8::from(compactions.is_needed));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writes_and_tenants_are_rendered_with_their_labels() {
        let (app, _writer) = App::in_memory();
        let writes = WriteCounters::default();
        let mut text = String::new();
        writes.refused(&Problem::new(Kind::DiskFull, ""));
        render(&app, &writes, &ArtifactIndex::default(), &mut text);
        for line in [
            r#"plimsoll_writes_refused_total{problem="disk-full"} 1"#,
            r#"plimsoll_writes_total{outcome="accepted"} 0"#,
            r#"plimsoll_tenant_transitions{tenant="default"} 0"#,
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
        }
    }
}
