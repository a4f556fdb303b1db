//! Each artifact of the editors is what the manual's rules make of the posts that were accepted (*Merged*).
//!
//! The responses usually say which posts count, and with which stamps. Where they leave that open, as after a timeout or a lost disk,
//! the node's history decides, provided that it shows something that was posted. Artifacts that got two contents under one
//! transition id only have to converge.

pub(super) mod fold;

use std::collections::BTreeMap;

use super::Run;
use crate::history::Outcome;
use crate::history::edits::{Edited, Edits, Post, ProducedRef, Shown, Transition, View, may_be_stored};

/// Artifacts that two nodes show differently.
pub(super) fn diverged(views: &[View]) -> Vec<String> {
    let mut firsts: BTreeMap<&str, &View> = BTreeMap::new();
    let mut broken = Vec::new();
    for view in views {
        let first = *firsts.entry(&view.artifact).or_insert(view);
        if first.shown != view.shown {
            broken.push(format!("n{} and n{} show {} differently", first.node, view.node, view.artifact));
        }
    }
    broken
}

/// Artifacts that differ from the fold of their posts. One node is enough, as [`diverged`] compares the others with it.
pub(super) fn broken(run: &Run, edits: &Edits) -> Vec<String> {
    let mut broken = Vec::new();
    for (artifact, edited) in edits.artifacts.iter().filter(|(_, edited)| !edited.has_two_contents) {
        broken.append(&mut refused_without_reason(run, edited));
        let Some(view) = edits.views.iter().find(|view| view.artifact == *artifact) else { continue };
        if let Err(wrong) = check(run, edited, &view.shown) {
            broken.push(format!("n{} shows {artifact} {wrong}", view.node));
        }
    }
    broken
}

fn check(run: &Run, edited: &Edited, shown: &Shown) -> Result<(), String> {
    check_tombstone(run, edited, shown.tombstone.as_deref())?;
    let mut stored = Vec::new();
    for (id, posts) in &edited.posts {
        stored.extend(stored_transition(run, id, posts, shown)?);
    }
    let history = fold::visible(stored, shown.tombstone.as_deref());
    let state = fold::state(&history);
    if shown.state != state {
        return Err(format!("as {:?}, and its posts give {state:?}", shown.state));
    }
    if state.is_some() && shown.history != history {
        let at = shown.history.iter().zip(&history).take_while(|(one, other)| one == other).count();
        return Err(format!(
            "with {:?} in its history, and its posts give {:?}",
            shown.history.get(at),
            history.get(at)
        ));
    }
    Ok(())
}

/// The response to a deletion has no stamp. But that stamp is later than all that its node had given before.
fn check_tombstone(run: &Run, edited: &Edited, tombstone: Option<&str>) -> Result<(), String> {
    if tombstone.is_some() && !edited.deletions.iter().any(may_be_stored) {
        return Err("with a deletion that no node has accepted".to_owned());
    }
    for deletion in edited.deletions.iter().filter(|deletion| run.is_kept(deletion)) {
        let attempts = edited.posts.values().flatten().map(|post| &post.attempt);
        let earlier = attempts.filter(|attempt| attempt.store == deletion.store && attempt.told < deletion.asked);
        if tombstone <= earlier.filter_map(|attempt| attempt.stamp.as_deref()).max() {
            return Err(format!("without the deletion that n{} acknowledged at {:?}", deletion.store.0, deletion.told));
        }
    }
    Ok(())
}

/// The transition that the attempts under one id have left. `None` if they were refused, or may have been lost or hidden.
fn stored_transition(run: &Run, id: &str, posts: &[Post], shown: &Shown) -> Result<Option<Transition>, String> {
    let posts: Vec<&Post> = posts.iter().filter(|post| may_be_stored(&post.attempt)).collect();
    // A node can purge one acceptance before it learns of another, which then counts alone.
    let may_be_split = posts.len() > 1 && shown.tombstone.is_some();
    if !may_be_split && !posts.is_empty() && posts.iter().all(|post| run.is_kept(&post.attempt)) {
        return joined(id, &posts).map(Some).ok_or_else(|| format!("although {id} was only acknowledged as a repeat"));
    }
    if let Some(listed) = shown.history.iter().find(|transition| transition.id == id) {
        if !posts.iter().any(|post| post.content == listed.content) {
            return Err(format!("with {listed:?}, which no node has accepted"));
        }
        return Ok(Some(listed.clone()));
    }
    // Without a status, an artifact has no history to read.
    let must_be_listed =
        |post: &&Post| run.is_kept(&post.attempt) && (shown.state.is_some() || post.content.status.is_some());
    if shown.tombstone.is_none() && posts.iter().any(must_be_listed) {
        return Err(format!("without {id}, which was acknowledged"));
    }
    Ok(None)
}

/// Rules 1 and 3: acceptances under one id are one transition, with the earliest stamp and time, and the highest number of its ref.
fn joined(id: &str, posts: &[&Post]) -> Option<Transition> {
    let stamp = posts.iter().filter_map(|post| post.attempt.stamp.clone()).min()?;
    let earliest = posts.iter().filter_map(|post| post.occurred_at.clone()).min();
    let occurred_at = earliest.filter(|time| time.as_str() < fold::time_of(&stamp));
    let contents = posts.iter().map(|post| &post.content);
    let content = contents.max_by_key(|content| content.produced_refs.first().and_then(ProducedRef::number))?.clone();
    Some(Transition { id: id.to_owned(), stamp, occurred_at, content })
}

/// Posts that were refused for good, although only a precondition, a resolved ref or a wrong clock can be a reason for that.
fn refused_without_reason(run: &Run, edited: &Edited) -> Vec<String> {
    let mut broken = Vec::new();
    for (id, posts) in &edited.posts {
        for Post { content, attempt, .. } in posts {
            let Outcome::Refused { problem, is_final: true } = &attempt.outcome else { continue };
            let node = attempt.store.0;
            let has_reason = match problem.split(' ').next() {
                Some("409") => content.produced_refs.iter().any(|produced| produced.number().is_some()),
                Some("412") => true,
                Some("422") => !run.right_clocks.contains(&node),
                _ => false,
            };
            if !has_reason {
                broken.push(format!("n{node} refused {id} for good: {problem}"));
            }
        }
    }
    broken
}

#[cfg(test)]
mod tests;
