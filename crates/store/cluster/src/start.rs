//! Builds the context from the stored state, and starts and stops the tasks of the cluster.

use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use plimsoll_storage::error::Fence;
use plimsoll_storage::projection::Projections;
use plimsoll_wire::peer::Frames;
use plimsoll_wire::peer::v1::{Kept, Member, decode_kept};
use thiserror::Error;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinSet;

use crate::clock::NodeClock;
use crate::context::clock_check::ClockCheck;
use crate::context::contact::Probes;
use crate::context::first_copy::FirstCopy;
use crate::context::lifecycle::Lifecycle;
use crate::context::proxy::Proxy;
use crate::context::refusals::Refusals;
use crate::context::seeds::Seeds;
use crate::context::{Acks, Context, Origin};
use crate::counters::Counters;
use crate::error::ClusterError;
use crate::ledger::Ledger;
use crate::managed_tokens::TokenStore;
use crate::members::cluster_id::{self, ClusterIdentity};
use crate::members::failure_detector::input::Input;
use crate::members::failure_detector::{self, INPUTS_MAX};
use crate::members::rivals::Rivals;
use crate::members::roster::{FormerMembers, Roster};
use crate::members::roster_sync::{ROSTER_NOTE, Snapshot};
use crate::members::{clock_fence, lost_members, probing, reconnecting, removals, roster_sync, versions};
use crate::net::certificate_reload;
use crate::net::security::{Dialer, Network};
use crate::net::transport::Listener;
use crate::options::{Bootstrap, ClusterOptions};
use crate::projection::{anti_entropy, data_of_departed, joining, promises, unacknowledged_feed};
use crate::server;

/// Stores the new generation before any task talks to a peer.
pub(crate) async fn start(
    options: ClusterOptions,
    projections: Projections,
    ledger: Arc<dyn Ledger>,
    network: Network,
    clock: NodeClock,
    seed: u64,
) -> Result<(Arc<Context>, ClusterTasks), ClusterError> {
    let Network { listener, connector, security } = network;
    let address = listener.local_addr().map_err(ClusterError::Address)?;
    security.check_port(address, options.advertise.as_deref())?;
    let mut kept = kept(&projections, &options)?;
    let (former, refusals) = if options.reunites {
        tracing::warn!("this node takes back the members that it had removed: start it without --reunite from now on");
        kept.roster.iter_mut().for_each(|entry| entry.gone = false);
        (FormerMembers::default(), Refusals::default())
    } else {
        (FormerMembers::load(&projections)?, Refusals::load(&projections)?)
    };
    // The wall time keeps the generation growing after a backup is restored, and orders two copies of one data directory.
    let generation = (kept.generation + 1).max(clock.time().get() / 1_000_000);
    let here = here(&options, &projections, address, generation);
    let knows_others = !kept.roster.is_empty();
    let origin = origin(&kept, options.bootstrap);
    if origin == Origin::Newcomer && options.seeds.is_empty() {
        return Err(ClusterError::NoSeed);
    }
    let tokens = TokenStore::open(projections.clone())?;
    tokens.begin_catching_up();
    let identity = ClusterIdentity::read(&projections, kept.joined, knows_others)?;
    let roster = Roster::new(here, kept.roster, former, options.members_max);
    let closed_time = Mutex::new(promises::expanded(&roster, projections.stored_closed_time()?));
    let (failure_detector, inputs) = mpsc::channel(INPUTS_MAX);
    let context = Arc::new(Context {
        seeds: Seeds::new(options.seeds.clone()),
        rivals: Rivals::default(),
        is_restarted: kept.generation > 0,
        refusals,
        options,
        origin,
        settings: Arc::default(),
        tokens,
        instance: seed,
        clock,
        clock_check: ClockCheck::default(),
        dialer: Dialer { connector, security, reload_certificates: Notify::new() },
        identity: Arc::new(identity),
        lifecycle: Lifecycle::default(),
        roster,
        first_copy: FirstCopy::default(),
        acks: Acks::default(),
        closed_time,
        abbreviation: Mutex::default(),
        counters: Counters::default(),
        cut: watch::Sender::default(),
        failure_detector,
        probes: Probes::default(),
        proxy: Proxy::default(),
        projections,
        ledger,
    });
    resume(&context, kept.joined, kept.has_left)?;
    versions::allow_upgrade_of_store(&context);
    context.projections.finish_agreed_purge().await?;
    let snapshot = Snapshot::of(&context);
    roster_sync::store(&context).await?;
    let tasks = spawn_tasks(&context, listener, inputs, snapshot);
    let cut = context.cut.clone();
    Ok((context, ClusterTasks { tasks, cut, has_panicked: false }))
}

/// Sets the flags and fences that follow from the stored state.
fn resume(context: &Context, has_joined: bool, has_left: bool) -> Result<(), ClusterError> {
    let knows_others = !context.roster.is_empty();
    if context.seeds.addresses.is_empty() || knows_others {
        context.lifecycle.set_contacted();
    }
    // A founder accepts writes at once, and must be recorded as joined before the first of them.
    let is_founder = context.seeds.addresses.is_empty() && !knows_others;
    if has_joined || is_founder {
        context.lifecycle.set_joined();
    }
    if knows_others {
        context.projections.set_fence(Some(Fence::Uncompared));
    }
    if has_left {
        context.fence_gone();
    }
    removals::judge(context);
    if context.projections.is_restored()? {
        context.roster.set_lacks_own_facts();
    }
    Ok(())
}

fn origin(kept: &Kept, bootstrap: Bootstrap) -> Origin {
    let knows_others = !kept.roster.is_empty();
    if kept.joined && knows_others {
        Origin::Member
    } else if !kept.joined && !knows_others && bootstrap == Bootstrap::Never {
        Origin::Newcomer
    } else {
        Origin::Undecided
    }
}

fn kept(projections: &Projections, options: &ClusterOptions) -> Result<Kept, ClusterError> {
    let told = &options.cluster;
    let Some(note) = projections.note(ROSTER_NOTE)? else {
        return Ok(Kept {
            cluster: told.clone(),
            generation: 0,
            // A node that has data and no roster has served on its own. One that has only an id was restored from a backup.
            joined: projections.fingerprint()?.count > 0 || projections.note(cluster_id::NOTE)?.is_some(),
            roster: options.legacy.clone(),
            has_left: false,
        });
    };
    let kept = decode_kept(Frames::only(&note)?)?;
    if kept.cluster != *told {
        return Err(ClusterError::OtherCluster { kept: kept.cluster, told: told.clone() });
    }
    Ok(kept)
}

fn spawn_tasks(
    context: &Arc<Context>,
    listener: Box<dyn Listener>,
    inputs: mpsc::Receiver<Input>,
    kept: Snapshot,
) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    tasks.spawn(server::serve(Arc::clone(context), listener));
    tasks.spawn(failure_detector::run(Arc::clone(context), inputs, context.instance));
    tasks.spawn(lost_members::run(Arc::clone(context)));
    tasks.spawn(reconnecting::run(Arc::clone(context)));
    tasks.spawn(anti_entropy::run(Arc::clone(context)));
    tasks.spawn(data_of_departed::run(Arc::clone(context)));
    tasks.spawn(roster_sync::run(Arc::clone(context), kept));
    tasks.spawn(certificate_reload::watch(Arc::clone(context)));
    tasks.spawn(clock_fence::watch(Arc::clone(context)));
    tasks.spawn(unacknowledged_feed::run(Arc::clone(context)));
    tasks.spawn(promises::run(Arc::clone(context)));
    tasks.spawn(joining::run(Arc::clone(context)));
    tasks.spawn(removals::run(Arc::clone(context)));
    tasks.spawn(probing::run(Arc::clone(context)));
    tasks
}

fn here(options: &ClusterOptions, projections: &Projections, listens: SocketAddr, generation: u64) -> Member {
    let identity = projections.identity();
    Member {
        node: identity.node,
        incarnation: identity.incarnation,
        generation,
        region: options.region.clone(),
        peer: options.advertise.clone().unwrap_or_else(|| listens.to_string()),
        http: options.http.clone(),
        software: options.software.clone(),
        versions: options.versions,
    }
}

/// A task of the cluster panicked. All acknowledged writes are durable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("a task of the cluster has panicked")]
pub struct Panicked;

/// The tasks of a cluster. Dropping it ends them.
#[derive(Debug)]
pub struct ClusterTasks {
    tasks: JoinSet<()>,
    cut: watch::Sender<bool>,
    has_panicked: bool,
}

impl ClusterTasks {
    /// Waits until a task panics, after which the node must shut down. Cancel-safe.
    pub async fn panicked(&mut self) {
        while let Some(ended) = self.tasks.join_next().await {
            if let Err(error) = ended
                && error.is_panic()
            {
                tracing::error!(%error, "a task of the cluster has failed");
                self.has_panicked = true;
                return;
            }
        }
        std::future::pending::<()>().await;
    }

    /// Stops the tasks. Request handlers end a moment later, with their connections.
    pub async fn stop(mut self) -> Result<(), Panicked> {
        // Outgoing feeds are not in the set, and end on this signal.
        self.cut.send_replace(true);
        self.tasks.shutdown().await;
        if self.has_panicked { Err(Panicked) } else { Ok(()) }
    }
}
