//! Decides which transitions `set` posts.

use std::collections::BTreeMap;

use anyhow::Context as _;
use plimsoll_client::UnixNanos;
use plimsoll_client::wire::http::v1::{Attributes, NewTransition, Projection};
use plimsoll_domain::command_ids::SET_REPEAT_PREFIX;
use plimsoll_node::platform::system_time;
use serde_json::{Value, json};

use super::SetArguments;
use crate::failure::Failure;

/// Which of the given values are posted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Values {
    Changed,
    /// Another node may have accepted other values, and the last writer has to win.
    All,
    /// The status, the title and the link, without `since`, and other values only if they have changed.
    StatusTitleAndLink,
}

/// `winner_at` is when the transition that gives the stored status happened.
pub(super) fn transitions(
    arguments: &SetArguments,
    stored: Option<&Projection>,
    winner_at: Option<UnixNanos>,
    values: Values,
) -> Result<Vec<NewTransition>, Failure> {
    let mut main = with_values(arguments, stored, values);
    main.transition_id = draw_id("set-")?;
    main.occurred_at = arguments.at.map(UnixNanos::to_text);
    // So it is later than what was read, also at a node whose clock is behind.
    main.committed_version = stored.map(|stored| stored.committed_version.clone());
    let unlinked = arguments.pull_request.as_ref().filter(|pull_request| pull_request.refs_in(stored).is_empty());
    let refs = unlinked.map(|pull_request| pull_request.new_refs(arguments.at.unwrap_or_else(system_time)));
    let mut link = None;
    match (refs, stored) {
        (Some(refs), Some(stored)) if main.status.is_none() => {
            link = Some(below_winner(stored, winner_at)?.with_refs(refs));
        }
        (Some(refs), _) => main.produced_refs = refs,
        (None, _) => {}
    }
    // The link comes last, so that nothing is stored if a value is refused.
    let mut transitions = Vec::from_iter(Some(main).filter(NewTransition::has_values).into_iter().chain(link));
    // An earlier attempt may have been stored without its acknowledgement, so the same values are written again.
    if let Some(stored) = stored
        && transitions.is_empty()
        && arguments.replication.ack.is_some()
    {
        let given = with_given_values(arguments, Some(stored));
        let mut repeat = below_winner(stored, winner_at)?;
        repeat.title = given.title;
        repeat.url = given.url;
        repeat.attributes = given.attributes;
        repeat.removed_refs = given.removed_refs;
        transitions.push(repeat);
    }
    Ok(transitions)
}

/// Whether the artifact lacks one of the given values.
pub(super) fn changes_a_value(arguments: &SetArguments, stored: &Projection) -> bool {
    with_values(arguments, Some(stored), Values::Changed).has_values()
}

/// Whether the artifact has one of the given values already.
pub(super) fn repeats_a_value(arguments: &SetArguments, stored: &Projection) -> bool {
    with_values(arguments, Some(stored), Values::Changed) != with_given_values(arguments, Some(stored))
}

fn with_values(arguments: &SetArguments, stored: Option<&Projection>, values: Values) -> NewTransition {
    let mut post = with_given_values(arguments, stored);
    if values == Values::All {
        let repeated = stored.filter(|stored| arguments.at.is_none() && post.status.as_ref() == Some(&stored.status));
        post.since = repeated.map(|stored| stored.since.clone());
        return post;
    }
    post.restored_refs.retain(|name| stored.is_some_and(|stored| stored.removed_refs.contains(name)));
    let Some(stored) = stored else { return post };
    post.removed_refs.retain(|name| !stored.removed_refs.contains(name));
    post.attributes.retain(|name, value| *stored.attributes.get(name).unwrap_or(&Value::Null) != *value);
    if values == Values::Changed {
        post.status.take_if(|status| *status == stored.status);
        post.title.take_if(|title| stored.title.as_ref() == Some(&*title));
        post.url.take_if(|url| stored.url.as_ref() == Some(&*url));
    }
    post
}

/// A transition with all values of the command line. It has no id yet.
fn with_given_values(arguments: &SetArguments, stored: Option<&Projection>) -> NewTransition {
    let mut post = NewTransition::without_status(&arguments.artifact_id, "");
    post.status = arguments.status.as_ref().map(ToString::to_string);
    post.title = arguments.title.as_ref().map(ToString::to_string);
    post.url = arguments.link.as_ref().map(ToString::to_string);
    post.attributes = attributes(arguments);
    if let Some(pull_request) = &arguments.remove_pull_request {
        post.removed_refs = pull_request.refs_in(stored);
    }
    if let Some(pull_request) = &arguments.pull_request {
        post.restored_refs = pull_request.refs_in(stored);
        // Another node may have linked it, and removed it again.
        if post.restored_refs.is_empty() {
            post.restored_refs.push(pull_request.new_ref_name());
        }
    }
    post
}

fn attributes(arguments: &SetArguments) -> Attributes {
    let mut texts: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for given in &arguments.attribute {
        texts.entry(given.name.to_string()).or_default().push(&given.value);
    }
    let values = texts.into_iter().map(|(name, texts)| match &texts[..] {
        [only] => (name, json!(only)),
        several => (name, json!(several)),
    });
    let removals = arguments.remove_attribute.iter().map(|name| (name.to_string(), Value::Null));
    values.chain(removals).collect()
}

/// Only a transition with a status can open a ref. This one repeats the status a nanosecond before the winner, so the winner and `since` stay.
fn below_winner(stored: &Projection, winner_at: Option<UnixNanos>) -> Result<NewTransition, Failure> {
    let winner_at = winner_at.context("the node has sent no valid time for the status")?;
    let before = UnixNanos::new(winner_at.get().saturating_sub(1));
    Ok(NewTransition::new(&stored.artifact_id, draw_id(SET_REPEAT_PREFIX)?, &stored.status)
        .occurred_at(before.to_text()))
}

fn draw_id(prefix: &str) -> Result<String, Failure> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).ok().context("the system has no random numbers")?;
    Ok(format!("{prefix}{:032x}", u128::from_be_bytes(bytes)))
}
