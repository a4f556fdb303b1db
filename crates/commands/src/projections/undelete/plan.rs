//! The transitions that bring one artifact back.
//!
//! They happen nanoseconds after the retirement, and not now: a commit that was made since then wins, even if it is posted later. Their
//! ids follow from the retirement and from their content. So a second run repeats them, and one at a node that knows more does not
//! conflict with them.
//!
//! Removals of attributes are not repeated: the retirement already hides every value that they could win against.

use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::{Attributes, NewTransition, ProducedRef};
use plimsoll_client::{PRODUCED_REFS_MAX, REFS_TEXT_BYTES_MAX, UnixNanos};
use plimsoll_domain::id::UNDELETE_PREFIX;
use plimsoll_domain::projection::{
    ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX, AttributeName, AttributeRule, AttributeValue, REF_MARKS_MAX,
};

use super::super::retired::{Life, key_of};
use crate::failure::Failure;

/// 128 bits of a digest.
const NAME_DIGITS: usize = 32;

pub(super) struct Plan {
    pub(super) first: NewTransition,
    pub(super) rest: Vec<NewTransition>,
}

impl Plan {
    pub(super) fn of(life: &Life) -> Result<Self, Failure> {
        let Life { retirement, status, title, url, .. } = life;
        let retired_at = UnixNanos::parse(&retirement.retired_at).context("the deletion has no time")?;
        let since = life.since.map(UnixNanos::to_text);
        let name = name_of(life, since.as_deref()).context("cannot write the artifact as JSON")?;
        let mut refs = ref_parts(&life.refs).into_iter();
        let mut attributes = attribute_parts(&life.attributes).context("an attribute is invalid")?.into_iter();
        let mut removed_refs = life.removed_refs.chunks(REF_MARKS_MAX);
        let count = refs.len().max(attributes.len()).max(removed_refs.len());
        let mut transitions = (1..=count as u64).map(|number| {
            let mut transition =
                NewTransition::new(&retirement.artifact_id, format!("{name}-{number}-of-{count}"), status)
                    .with_refs(refs.next().unwrap_or_default())
                    .occurred_at(retired_at.after(Duration::from_nanos(number)).to_text());
            transition.since.clone_from(&since);
            transition.attributes = attributes.next().unwrap_or_default();
            transition.removed_refs = removed_refs.next().unwrap_or_default().to_vec();
            // Even a few may exceed the limits, together with those that were posted without a status after the retirement.
            transition.exceed_limits = !transition.attributes.is_empty() || !transition.removed_refs.is_empty();
            // Only the stamp of a version counts. It moves a clock that is behind past the retirement, also in a post without a time.
            transition.committed_version = Some(format!("{}/{:016x}", retirement.stamp, 0));
            transition
        });
        let mut first = transitions.next().expect("there is a part even without refs");
        (first.title, first.url) = (title.clone(), url.clone());
        let rest = transitions.collect();
        Ok(Self { first, rest })
    }
}

/// Each id is this name, and then `-1-of-3`. The digest must not change, so that a run continues after an upgrade.
fn name_of(life: &Life, since: Option<&str>) -> serde_json::Result<String> {
    let Life { retirement, status, title, url, attributes, refs, removed_refs, .. } = life;
    let mut content = serde_json::to_vec(&(&retirement.artifact_id, &retirement.stamp, status, refs))?;
    if title.is_some() || url.is_some() {
        serde_json::to_writer(&mut content, &(title, url))?;
    }
    if !attributes.is_empty() || !removed_refs.is_empty() {
        serde_json::to_writer(&mut content, &(attributes, removed_refs))?;
    }
    if let Some(since) = since {
        serde_json::to_writer(&mut content, since)?;
    }
    let digest = blake3::hash(&content).to_hex();
    Ok(format!("{UNDELETE_PREFIX}{}", &digest[..NAME_DIGITS]))
}

/// The attributes of each transition. After a merge, an artifact can have more than fit into one.
fn attribute_parts(attributes: &Attributes) -> Result<Vec<Attributes>, AttributeRule> {
    let mut parts = Vec::new();
    let mut part = Attributes::new();
    let mut part_bytes = 0;
    for (name, value) in attributes {
        let bytes = AttributeName::parse(name)?.bytes_with(AttributeValue::parse(value.clone())?.as_ref());
        if part.len() == ATTRIBUTES_MAX || part_bytes + bytes > ATTRIBUTES_BYTES_MAX {
            parts.push(std::mem::take(&mut part));
            part_bytes = 0;
        }
        part.insert(name.clone(), value.clone());
        part_bytes += bytes;
    }
    parts.push(part);
    Ok(parts)
}

/// The refs of each transition: at least one list. A resolved ref stands beside its pending form, without which a node refuses it.
fn ref_parts(refs: &[ProducedRef]) -> Vec<Vec<ProducedRef>> {
    let (mut parts, mut part, mut part_bytes) = (Vec::new(), Vec::new(), 0);
    for produced in refs {
        let (target_repo, idempotency_key) = key_of(produced);
        let pending =
            ProducedRef::Pending { target_repo: target_repo.to_owned(), idempotency_key: idempotency_key.to_owned() };
        let forms = if *produced == pending { vec![pending] } else { vec![pending, produced.clone()] };
        let bytes: usize = forms.iter().map(text_bytes).sum();
        if part.len() + forms.len() > PRODUCED_REFS_MAX || part_bytes + bytes > REFS_TEXT_BYTES_MAX {
            parts.push(std::mem::take(&mut part));
            part_bytes = 0;
        }
        part.extend(forms);
        part_bytes += bytes;
    }
    parts.push(part);
    parts
}

fn text_bytes(produced: &ProducedRef) -> usize {
    let (target_repo, idempotency_key) = key_of(produced);
    let resolution = match produced {
        ProducedRef::Pending { .. } => 0,
        ProducedRef::Resolved { url, created_at, .. } => url.len() + created_at.len(),
    };
    target_repo.len() + idempotency_key.len() + resolution
}
