//! Stores the roster whenever it changes, and sends each connected peer the entries that it may lack.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use plimsoll_domain::back_off::BackOff;
use plimsoll_domain::split_mix::mix;
use plimsoll_storage::error::{Fence, WriteError};
use plimsoll_wire::peer::management::Frame as _;
use plimsoll_wire::peer::membership::{AskDeparted, Departed, DepartedMember, Removers};
use plimsoll_wire::peer::v1::{Kept, RosterEntry, decode_roster, encode_cluster_id, encode_kept, encode_roster};
use tokio::time::sleep;

use crate::context::{Context, refusals};
use crate::members::cluster_id::{self, Claim};
use crate::members::roster::FormerMembers;
use crate::members::standing;
use crate::net::endpoint::Endpoint;
use crate::net::link::{Link, LinkError};

/// The name under which the roster is stored.
pub(crate) const ROSTER_NOTE: &str = "cluster";

/// How long a peer may take to exchange rosters.
pub(super) const EXCHANGE_TIME_MAX: Duration = Duration::from_secs(5);

/// The list of departed members can have megabytes.
const DEPARTED_TIME_MAX: Duration = Duration::from_secs(30);

const LEARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The pause after storing has failed.
const RETRY: Duration = Duration::from_secs(1);

/// The pause after each request with changes. While many nodes start, their entries then share requests.
const SEND_BACK_OFF: BackOff = BackOff::new(Duration::from_millis(250), Duration::from_secs(10));

/// The state whose changes trigger a write.
#[derive(PartialEq)]
pub(crate) struct Snapshot {
    roster: Vec<RosterEntry>,
    identity: Claim,
    is_ready: bool,
    fence: Option<Fence>,
    has_left: bool,
    former: FormerMembers,
    removers: Removers,
}

impl Snapshot {
    pub(crate) fn of(context: &Context) -> Self {
        Self {
            roster: context.roster.entries(),
            identity: context.identity.claim(),
            is_ready: context.lifecycle.is_ready(),
            fence: context.projections.fence(),
            has_left: context.lifecycle.has_left(),
            former: context.roster.former(),
            removers: context.refusals.stored_form(),
        }
    }
}

/// Stores the roster, the cluster id and the lifecycle flags.
pub(crate) async fn store(context: &Context) -> Result<(), WriteError> {
    let _storing = context.lifecycle.storing.lock().await;
    // Read before `has_joined`, which is set before a node settles by itself.
    let identity = context.identity.claim();
    let here = context.roster.here();
    let entries = context.roster.entries();
    let others = entries.into_iter().filter(|entry| entry.member.node != here.node);
    let stored = Kept {
        cluster: context.options.cluster.clone(),
        generation: here.generation,
        joined: context.lifecycle.has_joined(),
        has_left: context.lifecycle.has_left(),
        roster: others.collect(),
    };
    let id = encode_cluster_id(identity.id);
    // A new node that is still alone may join another cluster after a restart.
    let has_cluster = identity.is_settled || !stored.roster.is_empty();
    let mut notes = vec![(ROSTER_NOTE, encode_kept(&stored))];
    if has_cluster && context.projections.note(cluster_id::NOTE)?.as_ref() != Some(&id) {
        // In one write: with an id but without `joined`, the node could take its data into another cluster.
        notes.push((cluster_id::NOTE, id));
    }
    notes.extend(identity.replaces.map(|former| (cluster_id::REPLACED_NOTE, encode_cluster_id(former))));
    // Read after the entries, so that a member that is evicted meanwhile is not missing from both.
    let mut rare = context.roster.former().notes();
    rare.push((refusals::NOTE.to_owned(), context.refusals.stored_form().encode()));
    for (name, note) in &rare {
        // Most clusters never need these notes. An empty list has the same frame for both.
        let before = context.projections.note(name)?.unwrap_or_else(|| Departed::default().encode());
        if before != *note {
            notes.push((name, note.clone()));
        }
    }
    context.projections.set_notes(notes).await
}

/// Stores each change from the given snapshot on.
pub(crate) async fn run(context: Arc<Context>, mut stored: Snapshot) {
    let mut changed = context.roster.watch();
    let mut ready = context.lifecycle.watch_ready();
    let mut identity = context.identity.watch();
    loop {
        let latest = Snapshot::of(&context);
        if latest != stored {
            if let Err(error) = store(&context).await {
                tracing::warn!(%error, "cannot store the list of members");
                sleep(RETRY).await;
                continue;
            }
            stored = latest;
        }
        tokio::select! {
            biased;
            changed = changed.changed() => if changed.is_err() { return },
            changed = ready.changed() => if changed.is_err() { return },
            changed = identity.changed() => if changed.is_err() { return },
        }
    }
}

/// Exchanges whole rosters with a peer.
pub(crate) async fn exchange(context: &Context, link: &Link) -> Result<(), LinkError> {
    send_and_merge(context, link, &context.roster_for_peers()).await
}

/// Merges the whole roster of a peer, and the departed members that it no longer lists.
pub(crate) async fn fetch(context: &Context, link: &Link) -> Result<(), LinkError> {
    send_and_merge(context, link, &[]).await?;
    fetch_departed(context, link).await
}

/// Learns of the departures that a full roster no longer shows.
pub(crate) async fn fetch_departed(context: &Context, link: &Link) -> Result<(), LinkError> {
    if !context.roster.has_evicted() {
        return Ok(());
    }
    let ask = AskDeparted { digest: digest_of(&context.roster.all_departed()) };
    let Departed(departed) =
        link.ask_for(Endpoint::Departed, ask.encode(), DEPARTED_TIME_MAX, Departed::decode).await?;
    context.roster.merge_departed(&departed);
    if departed.iter().any(|member| member.node == context.node()) {
        context.fence_gone();
    }
    Ok(())
}

/// Answers the request `departed`.
pub(crate) fn departed(context: &Context, ask: AskDeparted) -> Departed {
    let departed = context.roster.all_departed();
    if digest_of(&departed) == ask.digest { Departed::default() } else { Departed(departed) }
}

fn digest_of(departed: &[DepartedMember]) -> u64 {
    departed.iter().fold(0, |digest, member| mix(mix(digest ^ member.node.number()) ^ member.generation))
}

/// Learns from a peer what the entries of its roster do not say.
pub(crate) async fn keep_learning(context: &Context, link: &Link) -> Infallible {
    loop {
        if let Err(error) = standing::learn_absences(context, link).await {
            tracing::debug!(%error, "cannot ask for the members that are absent");
        }
        sleep(LEARNING_INTERVAL).await;
        // A roster that is full of dead members evicts a gone one so soon that its entry may never be sent.
        if let Err(error) = fetch_departed(context, link).await {
            tracing::debug!(%error, "cannot fetch the departed members");
        }
    }
}

async fn send_and_merge(context: &Context, link: &Link, entries: &[RosterEntry]) -> Result<(), LinkError> {
    let frame = encode_roster(entries);
    context.merge_roster(link.ask_for(Endpoint::Roster, frame, EXCHANGE_TIME_MAX, decode_roster).await?);
    Ok(())
}

/// Keeps a peer's roster current for as long as the connection lasts. The handshake has carried both rosters.
pub(crate) async fn keep_telling(context: &Context, link: &Link) -> Infallible {
    let mut entries = context.roster.watch_entries();
    let mut identity = context.identity.watch();
    let mut back_off = SEND_BACK_OFF;
    loop {
        if let Err(error) = tell_changes(context, link).await {
            tracing::debug!(%error, "cannot send the changes of the list of members");
            sleep(back_off.failed()).await;
            continue;
        }
        back_off.reset();
        sleep(back_off.next_pause()).await;
        // The context owns both senders, so the channels cannot close.
        tokio::select! {
            biased;
            _changed = entries.changed() => {}
            _changed = identity.changed() => {}
        }
    }
}

/// Returns once the peer has all that this node knows about the members and the cluster id.
pub(crate) async fn tell_changes(context: &Context, link: &Link) -> Result<(), LinkError> {
    let mut told = link.told.lock().await;
    let claim = context.identity.claim();
    let changes = context.roster.view(|peers| {
        told.retain(|node| peers.contains_key(node));
        Vec::from_iter(peers.values().map(|peer| &peer.entry).filter(|entry| told.lacks(entry)).cloned())
    });
    let changes = context.refusals.undisputed(changes);
    if changes.is_empty() && told.has_claim(claim) {
        return Ok(());
    }
    let theirs =
        link.ask_for(Endpoint::RosterChanges, encode_roster(&changes), EXCHANGE_TIME_MAX, decode_roster).await?;
    told.record(changes.iter().chain(&theirs), claim);
    context.merge_roster(theirs);
    Ok(())
}
