//! Metrics of the cluster and its members.
//!
//! Members come and go, so their series are built at each scrape.

use plimsoll_cluster::cluster::Cluster;
use plimsoll_cluster::status::{MemberStatus, NodeState};
use plimsoll_server::metrics::text_format::{counter, gauge, or_nan};

pub(crate) fn render(cluster: &Cluster, text: &mut String) {
    let counts = cluster.counts();
    counter(text, "plimsoll_peer_sent_bytes_total", "Feed bytes sent to other nodes, before encryption.")
        .value(counts.bytes_sent.get());
    counter(text, "plimsoll_peer_received_bytes_total", "Feed bytes received from other nodes.")
        .value(counts.bytes_received.get());
    counter(text, "plimsoll_peer_sent_facts_total", "Writes (transitions and tombstones) sent to other nodes.")
        .value(counts.facts_sent.get());
    counter(text, "plimsoll_peer_received_facts_total", "Writes received from other nodes.")
        .value(counts.facts_received.get());
    counter(text, "plimsoll_peer_received_far_facts_total", "Writes received from nodes in other regions.")
        .value(counts.facts_from_afar.get());
    counter(
        text,
        "plimsoll_peer_refused_facts_total",
        "Writes from other nodes that could not be applied when they arrived. They are requested again.",
    )
    .value(counts.facts_refused.get());
    counter(text, "plimsoll_peer_connections_made_total", "Connections that this node made to other nodes.")
        .value(counts.links_made.get());
    counter(
        text,
        "plimsoll_peer_probes_total",
        "Probes of other nodes, for open pages of the console and for `plimsoll status`.",
    )
    .value(counts.probes_sent.get());
    counter(
        text,
        "plimsoll_peer_connections_failed_total",
        "Connections to other nodes that failed, and failed attempts to connect.",
    )
    .value(counts.links_failed.get());
    counter(text, "plimsoll_peer_callers_refused_total", "Refused connections to the peer port.")
        .value(counts.callers_refused.get());
    counter(text, "plimsoll_repair_questions_total", "Requests of anti-entropy to find differences.")
        .value(counts.repair_questions.get());
    counter(text, "plimsoll_repair_facts_total", "Missing writes that anti-entropy fetched from other nodes.")
        .value(counts.repair_facts.get());
    counter(text, "plimsoll_refs_asked_total", "Times that this node asked all members for a ref.")
        .value(counts.refs_asked.get());
    counter(text, "plimsoll_refs_repaired_total", "Times that a member knew the ref.")
        .value(counts.refs_repaired.get());
    counter(
        text,
        "plimsoll_writes_answered_alone_total",
        "Writes without `Plimsoll-Ack` that were acknowledged with one copy, although the region has another member.",
    )
    .value(counts.writes_answered_alone.get());
    node(cluster, text);
    members(&cluster.members(), text);
}

fn node(cluster: &Cluster, text: &mut String) {
    let state = cluster.state();
    let freshness = cluster.freshness();
    gauge(
        text,
        "plimsoll_unheard_seconds",
        "Duration for which no other member has received this node's writes. 0 if one does.",
    )
    .value(cluster.unacknowledged_for().unwrap_or_default().as_secs());
    gauge(
        text,
        "plimsoll_answering_alone_seconds",
        "Duration for which this node has acknowledged writes with one copy, although its region has another member. 0 if it waits for one.",
    )
    .value(cluster.answering_alone_for().unwrap_or_default().as_secs());
    gauge(text, "plimsoll_ready", "1 while the node has caught up with the cluster and accepts writes.")
        .value(u8::from(state == NodeState::Ready));
    gauge(text, "plimsoll_clock_fenced", "1 while the node refuses writes because its clock is wrong.")
        .value(u8::from(state == NodeState::ClockFenced));
    gauge(
        text,
        "plimsoll_staleness_seconds",
        "Greatest age of projections that are read on this node. NaN if a member has not been reached since the start.",
    )
    .value(or_nan(freshness.staleness.map(|staleness| staleness.as_secs_f64())));
    gauge(text, "plimsoll_regions_missing", "Regions from which this node has received nothing lately.")
        .value(freshness.regions_missing.len());
}

fn members(members: &[MemberStatus], text: &mut String) {
    let labels =
        |status: &MemberStatus| format!("member=\"{}\",region=\"{}\"", status.member.node, status.member.region);
    let members: Vec<_> =
        members.iter().filter(|member| !member.is_gone).map(|member| (labels(member), member)).collect();
    gauge(text, "plimsoll_member_connected", "1 while this node is connected to the member.")
        .each(&members, |member| Some(u8::from(member.is_connected)));
    gauge(text, "plimsoll_member_lag_changes", "Changes of the member that this node has not received yet.")
        .each(&members, |member| Some(or_nan(member.lag_facts)));
    let help = "Greatest age of the member's data on this node. NaN if this node gets its data from another one.";
    gauge(text, "plimsoll_member_lag_seconds", help)
        .each(&members, |member| Some(or_nan(member.lag.map(|lag| lag.as_secs_f64()))));
    let help = "Difference between the member's clock and this node's. Positive if the member's clock is ahead.";
    gauge(text, "plimsoll_member_clock_offset_seconds", help)
        .each(&members, |member| Some(or_nan(member.clock_offset.map(|skew| skew.0 as f64 / 1e9))));
    let help = "1 for each setting that must be equal on all members, and in which the member differs from this node.";
    let mut differs = gauge(text, "plimsoll_member_setting_differs", help);
    for (labels, member) in &members {
        for setting in &member.different_settings {
            differs.sample(format_args!("{labels},setting=\"{setting}\""), 1);
        }
    }
}
