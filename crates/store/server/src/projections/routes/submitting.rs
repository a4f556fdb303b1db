//! Submits transitions to the store, with read repair for unknown refs.
//!
//! A transition that resolves a ref this node does not know may rest on one that has not come here yet. Before it is refused
//! with 409 the members are asked; if one of them cannot be, it is refused with 503, for a 409 must never be a guess.

use std::iter;
use std::time::Duration;

use plimsoll_cluster::projection::read_repair::Asked;
use plimsoll_domain::id::TenantId;
use plimsoll_domain::planted::{self, Bug};
use plimsoll_domain::projection::{RefKey, Refusal, Submission, Transition};
use plimsoll_storage::error::WriteError;
use plimsoll_storage::projection::Outcome;
use plimsoll_wire::peer::v1::REFS_MAX;
use plimsoll_wire::problem::Kind;

use crate::http::error::ApiError;
use crate::http::prefix_access::Poster;
use crate::projections::plane::ProjectionPlane;

/// When a member that was silent may answer again.
const RETRY: Duration = Duration::from_secs(1);

/// When a node may be among its members again that was started without them.
const NO_PEER_PORT_RETRY: Duration = Duration::from_secs(30);

/// Submits a transition. If it resolves a ref that is unknown here, the members are asked for all of its refs at once. A ref that is still
/// unknown is then asked for alone: only that answer proves that no member knows it.
pub(super) async fn submit(plane: &ProjectionPlane, poster: &Poster, post: Submission) -> Result<Outcome, ApiError> {
    let Poster { tenant, author, .. } = poster;
    plane.clock_checked().await;
    if !may_need_members(plane, &post.transition) {
        return Ok(plane.app.projections.submit(tenant, author, post).await);
    }
    let transition = &post.transition;
    let mut last = None;
    loop {
        let outcome = plane.app.projections.submit(tenant, author, post.clone()).await;
        let Some(unknown) = unknown_ref(&outcome) else { return Ok(outcome) };
        let keys = match next(unknown, transition, last.as_ref()) {
            Next::Decide(asked) => return check_unknown_everywhere(asked).map(|()| outcome),
            Next::Ask(keys) => keys,
        };
        let asked = ask(plane, tenant, transition, keys.clone()).await?;
        last = Some((keys, asked));
    }
}

/// What to do about a transition that was refused for an unknown ref.
enum Next<'a> {
    /// Ask the members for these refs, and put it to the store again.
    Ask(Vec<RefKey>),
    /// What they said of this ref alone decides.
    Decide(&'a Asked),
}

/// `last` is what the members were asked for last, and what they said.
fn next<'a>(unknown: &RefKey, transition: &Transition, last: Option<&'a (Vec<RefKey>, Asked)>) -> Next<'a> {
    match last {
        None => Next::Ask(resolved_with(unknown, transition)),
        Some((keys, asked)) if *keys == [unknown.clone()] => Next::Decide(asked),
        Some(_) => Next::Ask(vec![unknown.clone()]),
    }
}

/// A ref, and the others that the transition resolves, as many as one question may have.
fn resolved_with(key: &RefKey, transition: &Transition) -> Vec<RefKey> {
    let resolved = transition.refs().iter().filter(|produced| produced.resolution.is_some());
    let others = resolved.map(|produced| &produced.key).filter(|other| *other != key);
    iter::once(key).chain(others).take(REFS_MAX).cloned().collect()
}

/// Whether the transition resolves a ref, and other members could know it.
pub(super) fn may_need_members(plane: &ProjectionPlane, transition: &Transition) -> bool {
    let resolves = || transition.refs().iter().any(|produced| produced.resolution.is_some());
    (plane.app.lacks_peer_port || plane.app.cluster.is_some())
        && resolves()
        && !planted::has(Bug::ConflictWithoutAsking)
}

/// The ref for which a transition was refused, because it is not known here.
pub(super) const fn unknown_ref(outcome: &Outcome) -> Option<&RefKey> {
    match outcome {
        Err(WriteError::Refused(Refusal::UnknownPendingRef { key })) => Some(key),
        _ => None,
    }
}

/// Asks the members about a line of a batch, which was refused for this ref. It is not put to the store once more: lines
/// after it are there already, and would be decided before it. So if it turns out that the ref is known it is to be sent
/// again.
///
/// # Errors
/// What the line is answered with, if not with the refusal.
pub(super) async fn ask_about_line(
    plane: &ProjectionPlane,
    tenant: &TenantId,
    transition: &Transition,
    key: &RefKey,
) -> Result<(), ApiError> {
    let asked = ask(plane, tenant, transition, vec![key.clone()]).await?;
    let all = resolved_with(key, transition);
    if asked.is_known && all.len() > 1 {
        // It is to be sent once more, and not once for each ref.
        ask(plane, tenant, transition, all).await?;
    }
    check_unknown_everywhere(&asked)
}

async fn ask(
    plane: &ProjectionPlane,
    tenant: &TenantId,
    transition: &Transition,
    keys: Vec<RefKey>,
) -> Result<Asked, ApiError> {
    let Some(cluster) = &plane.app.cluster else {
        let detail = "this node does not know the ref, and cannot ask the other members: it was started without \
                     peer_listen";
        return Err(ApiError::new(Kind::UnverifiableRef, detail).retry_after(NO_PEER_PORT_RETRY));
    };
    let _permit = plane.app.requests.limits.questions.acquire_for(tenant)?;
    Ok(cluster.ask_refs(tenant, &transition.artifact, keys).await?)
}

/// A 409 must never be a guess: a ref is unknown only if all members have answered, and none knows it.
fn check_unknown_everywhere(asked: &Asked) -> Result<(), ApiError> {
    let unverifiable = |detail: String| ApiError::new(Kind::UnverifiableRef, detail).retry_after(RETRY);
    if asked.is_known {
        return Err(unverifiable(
            "this node did not know the ref, but another member does: send the transition again".to_owned(),
        ));
    }
    if asked.is_catching_up {
        return Err(unverifiable(
            "this node does not know the ref, and has not fetched all data of the other members yet".to_owned(),
        ));
    }
    if asked.silent.is_empty() {
        return Ok(());
    }
    let silent: Vec<String> = asked.silent.iter().map(ToString::to_string).collect();
    Err(unverifiable(format!(
        "this node does not know the ref, and cannot ask these members: {}. If one of them will not come back, \
         remove it with `plimsoll cluster forget`",
        silent.join(", ")
    )))
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::projection::RefDraft;

    use plimsoll_domain::projection::Metadata;

    use super::*;

    #[test]
    fn refs_are_requested_together_and_an_unknown_one_again_individually() {
        let key = |number: usize| RefKey { target_repo: "r".into(), idempotency_key: format!("k-{number}").into() };
        let draft = |number: usize| RefDraft {
            target_repo: "r".into(),
            idempotency_key: format!("k-{number}").into(),
            resolution: Some((1, "u".into(), "2026-04-22T18:04:11Z".into())),
        };
        let asked = |transition: &Transition, unknown, last: Option<Vec<RefKey>>| {
            let said = Asked { silent: Vec::new(), is_catching_up: false, is_known: true };
            match next(&key(unknown), transition, last.map(|keys| (keys, said)).as_ref()) {
                Next::Ask(keys) => Some(keys),
                Next::Decide(_) => None,
            }
        };
        let of = |refs| Transition::parse("a", "t", Some("s"), refs, Metadata::default()).unwrap();
        let many = of((0..9).map(draft).collect());
        let all = asked(&many, 3, None).unwrap();
        assert_eq!((all.len(), &all[0]), (9, &key(3)));
        assert_eq!(asked(&many, 5, Some(all)), Some(vec![key(5)]));
        assert_eq!(asked(&many, 5, Some(vec![key(5)])), None);
        let one = of(vec![draft(0)]);
        assert_eq!(asked(&one, 0, asked(&one, 0, None)), None, "one question is enough");
    }
}
