//! The failure detector: SWIM (Das, Gupta and Motivala, DSN 2002), implemented by `foca`.
//!
//! SWIM knows only ids and generations; addresses and regions are in the roster. A datagram travels as a request on the peer
//! connection, and the reply to it as the response. The verdict is shown to operators and spares waiting for dead members. It never
//! decides what is stored, and removes no member.
//!
//! SWIM alone can take minutes to reach a verdict at all nodes of a large cluster. `lost_members` bounds that time.

pub(crate) mod input;
mod suspicions;

use std::num::{NonZeroU8, NonZeroUsize};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut};
use foca::{
    Codec, Config, Foca, Header, Member, NoCustomBroadcast, Notification, PeriodicParams, Runtime, State, Timer,
};
use plimsoll_domain::id::NodeId;
use plimsoll_wire::peer::v1::{Datagrams, decode_datagrams, encode_datagrams};
use plimsoll_wire::peer::{FrameError, decode_bare, encode_bare};
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::sync::{mpsc, oneshot};

use crate::context::Context;
use crate::members::failure_detector::input::{Due, Input, RENEWALS_MAX, SwimId};
use crate::members::failure_detector::suspicions::Suspicions;
use crate::net::endpoint::Endpoint;

/// The bound of the queue. Datagrams beyond it are dropped, which SWIM tolerates.
pub(crate) const INPUTS_MAX: usize = 256;

/// How often a member is probed, at random. Slow: a broken connection is seen at once, and each probe costs an idle cluster
/// some three hundred bytes.
const PROBE_PERIOD: Duration = Duration::from_secs(10);

/// The timeout of a direct probe, after which indirect probes follow: more than any round trip.
const PROBE_TIME_MAX: Duration = Duration::from_millis(1_500);

/// How long a suspected member has to refute the suspicion.
const SUSPICION: Duration = Duration::from_secs(15);

/// How often a node announces itself to a member that is down, which heals partitions.
const ANNOUNCE_TO_DOWN: Duration = Duration::from_secs(30);

/// The most bytes of a datagram: some hundreds of members' states.
const DATAGRAM_BYTES_MAX: usize = 8 << 10;

type Swim = Foca<SwimId, SwimCodec, StdRng, NoCustomBroadcast>;

struct SwimCodec;

impl Codec<SwimId> for SwimCodec {
    type Error = FrameError;

    fn encode_header(&mut self, header: &Header<SwimId>, mut buffer: impl BufMut) -> Result<(), FrameError> {
        put(&encode_bare(header), &mut buffer)
    }

    fn decode_header(&mut self, buffer: impl Buf) -> Result<Header<SwimId>, FrameError> {
        decode(buffer)
    }

    fn encode_member(&mut self, member: &Member<SwimId>, mut buffer: impl BufMut) -> Result<(), FrameError> {
        put(&encode_bare(member), &mut buffer)
    }

    fn decode_member(&mut self, buffer: impl Buf) -> Result<Member<SwimId>, FrameError> {
        decode(buffer)
    }
}

fn put(body: &[u8], buffer: &mut impl BufMut) -> Result<(), FrameError> {
    if buffer.remaining_mut() < body.len() {
        return Err(FrameError::TooLong { length: body.len() });
    }
    buffer.put_slice(body);
    Ok(())
}

fn decode<Body: serde::de::DeserializeOwned>(mut buffer: impl Buf) -> Result<Body, FrameError> {
    let (body, used) = decode_bare(buffer.chunk())?;
    buffer.advance(used);
    Ok(body)
}

/// The messages and timers that `foca` asks for while it handles one input.
#[derive(Default)]
struct Effects {
    sends: Vec<(SwimId, Vec<u8>)>,
    timers: Vec<(Timer<SwimId>, Duration)>,
}

impl Runtime<SwimId> for Effects {
    fn notify(&mut self, notification: Notification<'_, SwimId>) {
        tracing::debug!(?notification, "membership");
    }

    fn send_to(&mut self, to: SwimId, data: &[u8]) {
        self.sends.push((to, data.to_vec()));
    }

    fn submit_after(&mut self, event: Timer<SwimId>, after: Duration) {
        self.timers.push((event, after));
    }
}

fn config() -> Config {
    let often = |frequency, members| {
        Some(PeriodicParams { frequency, num_members: NonZeroUsize::new(members).expect("more than none") })
    };
    Config {
        probe_period: PROBE_PERIOD,
        probe_rtt: PROBE_TIME_MAX,
        num_indirect_probes: NonZeroUsize::new(3).expect("more than none"),
        max_transmissions: NonZeroU8::new(6).expect("more than none"),
        suspect_to_down_after: SUSPICION,
        remove_down_after: None,
        max_packet_size: NonZeroUsize::new(DATAGRAM_BYTES_MAX).expect("more than none"),
        notify_down_members: true,
        periodic_announce: None,
        periodic_announce_to_down_members: often(ANNOUNCE_TO_DOWN, 1),
        periodic_gossip: None,
    }
}

/// Runs SWIM until the queue closes. `seed` decides the order of probes.
pub(crate) async fn run(context: Arc<Context>, mut inputs: mpsc::Receiver<Input>, seed: u64) {
    let here = context.roster.here();
    let identity = SwimId { node: here.node.number(), generation: here.generation.saturating_mul(RENEWALS_MAX) };
    let mut protocol = Foca::new(identity, config(), StdRng::seed_from_u64(seed), SwimCodec);
    let mut suspicions = Suspicions::default();
    while let Some(input) = inputs.recv().await {
        let mut effects = Effects::default();
        let mut caller = None;
        if let Err(error) = dismiss_departed(&context, &mut protocol, &mut effects) {
            tracing::debug!(%error, "cannot remove a departed member from the failure detector");
        }
        let outcome = match input {
            Input::Met { node, generation } => {
                let id = SwimId { node: node.number(), generation: generation.saturating_mul(RENEWALS_MAX) };
                // The answer to an announcement lists all members, so it is spared if gossip has brought this process already.
                let is_known =
                    |member: &Member<SwimId>| member.id().node == id.node && member.id().generation >= id.generation;
                if protocol.iter_members().any(is_known) { Ok(()) } else { protocol.announce(id, &mut effects) }
            }
            Input::Received(datagrams, asked) => {
                caller = asked;
                datagrams.iter().try_for_each(|datagram| protocol.handle_data(datagram, &mut effects))
            }
            Input::Lost(lost) => declare_down(&mut protocol, |node| node == lost, &mut effects),
            Input::Due(Due(timer)) => protocol.handle_timer(timer, &mut effects),
            Input::Leave => protocol.leave_cluster(&mut effects),
        };
        if let Err(error) = outcome {
            tracing::debug!(%error, "ignored a message of the membership");
        }
        for (timer, after) in effects.timers {
            schedule(&context, timer, after);
        }
        dispatch(&context, effects.sends, caller);
        record_liveness(&context, &protocol, &mut suspicions);
    }
}

/// Stops probing the members that are gone, and forgets them once the roster has. Their probes would delay those of the others.
fn dismiss_departed(context: &Context, protocol: &mut Swim, effects: &mut Effects) -> Result<(), foca::Error> {
    let is_evicted = |id: &SwimId| context.roster.peer(NodeId::new(id.node), |_| ()).is_none();
    let down = protocol.iter_membership_state().filter(|member| member.state() == State::Down);
    for id in Vec::from_iter(down.map(|member| *member.id()).filter(is_evicted)) {
        protocol.handle_timer(Timer::RemoveDown(id), &mut *effects)?;
    }
    declare_down(protocol, |node| context.roster.peer(node, |peer| peer.entry.gone) == Some(true), effects)
}

/// The verdict is not gossiped, because each node reaches it by itself. A member that is alive refutes it with its next message.
fn declare_down(
    protocol: &mut Swim,
    is_down: impl Fn(NodeId) -> bool,
    effects: &mut Effects,
) -> Result<(), foca::Error> {
    let ids = protocol.iter_members().map(|member| *member.id());
    let down = Vec::from_iter(ids.filter(|id| is_down(NodeId::new(id.node))).map(Member::down));
    if down.is_empty() { Ok(()) } else { protocol.apply_many(down.into_iter(), false, effects) }
}

fn schedule(context: &Arc<Context>, timer: Timer<SwimId>, after: Duration) {
    let failure_detector = context.failure_detector.clone();
    tokio::spawn(async move {
        tokio::time::sleep(after).await;
        // The node may have stopped meanwhile.
        let _ = failure_detector.send(Input::Due(Due(timer))).await;
    });
}

/// Sends datagrams: to the caller in the response, and to other members as new requests.
fn dispatch(
    context: &Arc<Context>,
    sends: Vec<(SwimId, Vec<u8>)>,
    caller: Option<(NodeId, oneshot::Sender<Datagrams>)>,
) {
    let asker = caller.as_ref().map(|(node, _)| node.number());
    let (answers, others): (Vec<_>, Vec<_>) = sends.into_iter().partition(|(to, _)| Some(to.node) == asker);
    if let Some((_, reply)) = caller {
        // The caller may have timed out.
        let _ = reply.send(answers.into_iter().map(|(_, datagram)| datagram).collect());
    }
    for (to, datagram) in others {
        let context = Arc::clone(context);
        tokio::spawn(async move { send(&context, NodeId::new(to.node), datagram).await });
    }
}

async fn send(context: &Context, to: NodeId, datagram: Vec<u8>) {
    let Some(link) = context.roster.link(to) else { return };
    let frame = encode_datagrams(&vec![datagram]);
    let datagrams = match link.ask_for(Endpoint::Swim, frame, PROBE_TIME_MAX, decode_datagrams).await {
        Ok(datagrams) => datagrams,
        Err(error) => return tracing::debug!(peer = %to, %error, "a message of the membership was not answered"),
    };
    context.roster.set_last_seen(to, context.clock.time());
    if !datagrams.is_empty() {
        drop(context.failure_detector.send(Input::Received(datagrams, None)).await);
    }
}

/// Copies SWIM's verdicts to the roster.
fn record_liveness(context: &Context, protocol: &Swim, suspicions: &mut Suspicions) {
    for member in protocol.iter_membership_state() {
        let node = NodeId::new(member.id().node);
        let known = context.roster.peer(node, |peer| (peer.liveness, context.unheard_for(peer)));
        let Some((before, unheard_for)) = known else {
            suspicions.forget(node);
            continue;
        };
        let liveness = suspicions.liveness(node, member.state(), unheard_for);
        if before != liveness {
            tracing::info!(peer = %node, state = ?liveness, "a member's state has changed");
            context.roster.update_and_notify(node, |peer| peer.liveness = liveness);
        }
    }
}
