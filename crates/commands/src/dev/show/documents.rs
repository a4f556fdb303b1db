//! Data for the console's list of artifacts: invented documents of a shop, and times and titles for the trace.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use plimsoll_client::wire::http::v1::{NewTransition, ProducedRef};
use plimsoll_client::{Client, UnixNanos};
use plimsoll_node::platform::system_time;
use plimsoll_node::trial;

use super::ARTIFACT;
use crate::failure::Failure;

/// An id, a title, and statuses, each with its age in hours.
type Document = (&'static str, &'static str, &'static [(&'static str, u64)]);

const DOCUMENTS: [Document; 15] = [
    ("api/rfcs/0007-catalogue-v1", "Version 1 of the catalogue API", &[("Accepted", 19_000), ("Deprecated", 820)]),
    ("api/rfcs/0016-subscriptions", "Subscriptions for repeat orders", &[("Draft", 13_900)]),
    ("api/rfcs/0037-paperless-returns", "Returns without a printed label", &[("Draft", 1_700), ("accepted", 990)]),
    ("api/rfcs/0039-graphql", "GraphQL for the storefront", &[("Draft", 1_400), ("In review", 900), ("Rejected", 360)]),
    (
        "api/rfcs/0041-stock-reservation",
        "Reserve stock during the checkout",
        &[
            ("Draft", 1_830),
            ("In review", 1_280),
            ("Draft", 1_020),
            ("On hold", 850),
            ("In review", 510),
            ("Accepted", 295),
        ],
    ),
    ("api/rfcs/0044-rate-limits", "Rate limits for each storefront", &[("Draft", 220)]),
    ("api/rfcs/0046-shipment-webhooks", "Webhooks for shipment events", &[("Draft", 400), ("In review", 98)]),
    ("payments/specs/refunds", "Refund a part of an order", &[("Accepted", 2_600), ("Implemented (2.14)", 50)]),
    ("payments/specs/saved-cards", "Pay with a saved card", &[("Draft", 310), ("In review", 5)]),
    (
        "payments/specs/vouchers",
        "Vouchers that expire",
        &[("Draft", 4_000), ("Accepted", 3_100), ("Implemented", 2_200)],
    ),
    ("web/docs/adr/0003-sessions", "Keep sessions in memory", &[("Accepted", 26_000), ("Superseded by ADR 21", 6_100)]),
    ("web/docs/adr/0021-sessions", "Keep sessions in signed cookies", &[("Proposed", 6_400), ("Accepted", 6_100)]),
    ("web/docs/adr/0027-email-design", "A design system for emails", &[("Draft", 10_400)]),
    ("web/docs/adr/0034-images", "Resize images at the edge", &[("Proposed", 140), ("Accepted.", 19)]),
    (trial::SAMPLE_ID, trial::SAMPLE_TITLE, &[(trial::STATUSES[0], 1)]),
];

/// An id, an owner, a priority, and labels.
const ATTRIBUTES: [(&str, &str, &str, &[&str]); 17] = [
    ("api/rfcs/0007-catalogue-v1", "ben", "low", &["catalogue"]),
    ("api/rfcs/0016-subscriptions", "chen", "low", &["checkout", "orders"]),
    ("api/rfcs/0037-paperless-returns", "ann", "medium", &["orders", "shipping"]),
    ("api/rfcs/0039-graphql", "ben", "low", &["catalogue"]),
    ("api/rfcs/0041-stock-reservation", "ann", "high", &["checkout", "orders"]),
    ("api/rfcs/0044-rate-limits", "ben", "medium", &["security"]),
    ("api/rfcs/0046-shipment-webhooks", "ann", "medium", &["shipping"]),
    ("payments/specs/refunds", "chen", "high", &["orders"]),
    ("payments/specs/saved-cards", "chen", "high", &["checkout", "security"]),
    ("payments/specs/vouchers", "chen", "medium", &["checkout"]),
    ("web/docs/adr/0003-sessions", "ben", "low", &["login"]),
    ("web/docs/adr/0021-sessions", "ben", "high", &["login", "security"]),
    ("web/docs/adr/0027-email-design", "ann", "low", &["design"]),
    ("web/docs/adr/0034-images", "ben", "medium", &["catalogue", "design"]),
    (trial::SAMPLE_ID, "ann", "low", &["checkout", "shipping"]),
    (ARTIFACT, "ann", "high", &["login", "security"]),
    (super::samples::CONTESTED, "ben", "medium", &["login"]),
];

/// The trace, in which both lines of a pull request have the time of that pull request.
pub(super) fn dated(trace: &str) -> Result<String, Failure> {
    let transitions = parse(trace)?;
    let mut times = BTreeMap::new();
    for produced in transitions.iter().flat_map(|transition| &transition.produced_refs) {
        if let ProducedRef::Resolved { idempotency_key, created_at, .. } = produced {
            times.insert(idempotency_key, created_at);
        }
    }
    let mut lines = String::new();
    for transition in &transitions {
        let mut dated = transition.clone();
        if let Some(ProducedRef::Pending { idempotency_key, .. } | ProducedRef::Resolved { idempotency_key, .. }) =
            transition.produced_refs.first()
        {
            dated.occurred_at = times.get(idempotency_key).map(ToString::to_string);
        }
        lines.push_str(&json(&dated)?);
        lines.push('\n');
    }
    Ok(lines)
}

/// Posts the documents with their attributes, and the titles of the other artifacts. For a second demo, all are repeats.
pub(super) async fn post(client: &Client, trace: &str) -> Result<(), Failure> {
    let now = system_time();
    let ago = |hours: u64| {
        UnixNanos::new(now.get().saturating_sub(UnixNanos::new(0).after(Duration::from_hours(hours)).get()))
    };
    let mut transitions = Vec::new();
    for (id, title, statuses) in DOCUMENTS {
        for (index, (status, hours)) in statuses.iter().enumerate() {
            let transition =
                NewTransition::new(id, format!("{id}-{index}"), *status).occurred_at(ago(*hours).to_text());
            let url = format!("https://git.example/shop/{id}.md");
            transitions.push(if index == 0 { transition.with_title(title).with_url(url) } else { transition });
        }
    }
    // These are transitions of their own, because a kept data directory may have the others without attributes.
    for (id, owner, priority, labels) in ATTRIBUTES {
        let transition = NewTransition::without_status(id, format!("{id}-attributes"))
            .with_attribute("owner", owner)
            .with_attribute("priority", priority)
            .with_attribute("labels", labels);
        transitions.push(transition);
    }
    let titled = |id: &str, title: String| NewTransition::without_status(id, format!("{id}-title")).with_title(title);
    transitions.push(titled(ARTIFACT, "Log in with a code from the mail".to_owned()));
    transitions.push(titled(super::samples::CONTESTED, "Remember a device for 30 days".to_owned()));
    for id in parse(trace)?.into_iter().map(|transition| transition.artifact_id).collect::<BTreeSet<_>>() {
        let title = format!("Changes to {}", id.trim_start_matches("submitqueue/"));
        transitions.push(titled(&id, title).with_url("https://github.com/uber/submitqueue"));
    }
    let lines: Vec<Bytes> =
        transitions.iter().map(|transition| json(transition).map(Bytes::from)).collect::<Result<_, _>>()?;
    client.post_batch(&lines).await.map_err(|failure| Failure::request("post the sample documents")(failure.error))?;
    Ok(())
}

fn parse(trace: &str) -> Result<Vec<NewTransition>, Failure> {
    Ok(trace.lines().map(serde_json::from_str).collect::<Result<_, _>>().context("the trace is not NDJSON")?)
}

fn json(transition: &NewTransition) -> Result<String, Failure> {
    Ok(serde_json::to_string(transition).context("cannot write a transition as JSON")?)
}
