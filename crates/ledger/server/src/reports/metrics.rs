//! Metrics of the backlog and of the sources.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_server::http::app::App;
use plimsoll_server::metrics::text_format::{counter, escaped, gauge};
use plimsoll_wire::http::v1::SourceStatus;

use super::state::Reports;
use crate::ledger::node_ledger::consensus_of;

pub fn render(app: &App, reports: &Reports, text: &mut String) {
    let age_of = |time: &Option<String>| Some(app.clock.time().since(UnixNanos::parse(time.as_ref()?)?).as_secs_f64());
    let backlog = reports.backlog.status(None).unwrap_or_default();
    gauge(text, "plimsoll_backlog_reports", "Reports that wait on this node's disk for a quorum.")
        .value(backlog.reports);
    gauge(text, "plimsoll_backlog_age_seconds", "How long the oldest of them has waited.")
        .value(age_of(&backlog.oldest_at).unwrap_or_default());
    counter(text, "plimsoll_backlog_refusals_total", "Reports that this node accepted, and the ledger refused later.")
        .value(backlog.refused);

    let sources = reports.sources.status(consensus_of(app));
    let labels = |SourceStatus { tenant, kind, name, .. }: &SourceStatus| {
        format!("tenant=\"{tenant}\",kind=\"{kind}\",source=\"{}\"", escaped(name))
    };
    let sources: Vec<_> = sources.iter().map(|source| (labels(source), source)).collect();
    gauge(text, "plimsoll_source_failing", "1 if the latest delivery or poll of a source has failed.")
        .each(&sources, |source| Some(u8::from(source.error.is_some())));
    gauge(text, "plimsoll_source_delivery_age_seconds", "Time since a source last delivered to this node.")
        .each(&sources, |source| age_of(&source.delivered_at));
}
