//! The transitions that bring one artifact back.
//!
//! They happen nanoseconds after the retirement, and not now: a commit that was made since then wins, even if it is posted later. Their
//! ids follow from the retirement and from their content. So a second run repeats them, and one at a node that knows more does not
//! conflict with them.

use std::time::Duration;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::{NewTransition, ProducedRef};
use plimsoll_client::{PRODUCED_REFS_MAX, REFS_TEXT_BYTES_MAX, UnixNanos};
use plimsoll_domain::tracking::UNDELETE_PREFIX;

use super::super::retired::{Life, key_of};
use crate::failure::Failure;

/// 128 bits of a digest.
const NAME_DIGITS: usize = 32;

pub(super) struct Plan {
    /// Each id is this name, and then `-1-of-3`.
    name: String,
    pub(super) first: NewTransition,
    pub(super) rest: Vec<NewTransition>,
}

impl Plan {
    pub(super) fn of(life: &Life) -> Result<Self, Failure> {
        let Life { retirement, status, title, url, refs, .. } = life;
        let retired_at = UnixNanos::parse(&retirement.retired_at).context("the retirement has no time")?;
        let content = serde_json::to_vec(&(&retirement.artifact_id, &retirement.stamp, status, refs));
        let mut content = content.context("cannot write the refs as JSON")?;
        // Without title and URL, the ids are those of earlier releases.
        if title.is_some() || url.is_some() {
            content.extend(serde_json::to_vec(&(title, url)).context("cannot write the title as JSON")?);
        }
        let digest = blake3::hash(&content).to_hex();
        let name = format!("{UNDELETE_PREFIX}{}", &digest[..NAME_DIGITS]);
        let parts = parts(refs);
        let count = parts.len();
        let mut transitions = (1..).zip(parts).map(|(number, refs)| {
            let mut transition =
                NewTransition::new(&retirement.artifact_id, format!("{name}-{number}-of-{count}"), status)
                    .with_refs(refs)
                    .occurred_at(retired_at.after(Duration::from_nanos(number)).to_text());
            // Only the stamp of a version counts. It moves a clock that is behind past the retirement, also in a post without a time.
            transition.committed_version = Some(format!("{}/{:016x}", retirement.stamp, 0));
            transition
        });
        let mut first = transitions.next().expect("there is a part even without refs");
        (first.title, first.url) = (title.clone(), url.clone());
        let rest = transitions.collect();
        Ok(Self { name, first, rest })
    }

    pub(super) fn has(&self, transition_id: &str) -> bool {
        transition_id.starts_with(&self.name)
    }
}

/// The refs of each transition: at least one list. A resolved ref stands beside its pending form, without which a node refuses it.
fn parts(refs: &[ProducedRef]) -> Vec<Vec<ProducedRef>> {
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
