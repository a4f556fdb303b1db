//! The frames of a feed, and the acknowledgements of its followers.

use plimsoll_domain::id::NodeId;
use plimsoll_domain::projection::Fingerprint;
use plimsoll_domain::timestamp::UnixNanos;
use serde::{Deserialize, Serialize};

use super::super::{Blob, FrameError, decode, decode_whole, encode, encode_bare};
use super::recent::Recent;
use super::{FIRST, ROSTER_MAX};
use crate::compact;

/// The version that brought the question `tip`.
const SCHEMA_TIP: u8 = 15;

/// Which facts of a feed are wanted, by the node that stamped them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wanted {
    /// The facts that the feed's node stamped itself.
    Own,
    /// All but those that only these nodes have stamped.
    AllBut(#[serde(with = "compact")] Vec<NodeId>),
}

/// Asks for a node's feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Follow {
    /// The incarnation `after` is of.
    pub incarnation: u64,
    /// Begin after this sequence.
    pub after: u64,
    pub wanted: Wanted,
}

/// A part of a feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The sequence it begins after.
    pub after: u64,
    /// Everything that was wanted up to here is in `facts`.
    pub up_to: u64,
    /// The sender's clock, in nanoseconds since 1970: what it had durable then is here once this page and those before are. 0
    /// where more was durable than this page tells.
    pub clock: u64,
    /// Whether a write waits for it, so that it must be acknowledged at once.
    pub awaited: bool,
    /// Facts as stored records, each with its sequence, in order.
    pub facts: Vec<(u64, Vec<u8>)>,
}

/// A node's watermark in another's feed, relayed to nodes that do not follow that feed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relayed {
    #[serde(with = "compact")]
    pub node: NodeId,
    /// The incarnation of its data directory.
    pub incarnation: u64,
    /// Everything it stamped itself, up to this sequence of its feed, has passed.
    pub sequence: u64,
    /// When that was so at the latest, by the sender's clock.
    pub clock: u64,
}

/// The follower has every fact that a node has stamped up to a time, and that node will stamp no more as early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Promise {
    #[serde(with = "compact")]
    pub node: NodeId,
    #[serde(with = "compact")]
    pub time: UnixNanos,
}

/// The end of a node's feed: the answer to the question `tip`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tip {
    pub incarnation: u64,
    /// The sequence of its latest durable fact.
    pub sequence: u64,
    /// Its facts at that moment, or a little later.
    pub facts: Fingerprint,
}

/// The heartbeat of a feed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pulse {
    /// The feed has sent all wanted facts up to this sequence.
    pub told: u64,
    /// The sequence of the latest durable fact.
    pub durable: u64,
    /// The sender's clock, in nanoseconds since 1970.
    pub clock: u64,
    /// The times of the last frame that the sender received, to estimate the clock offset.
    pub echo: Option<Echo>,
    /// The facts of the sender: their number and their digest, where they have changed since it said so last.
    pub facts: Option<(u64, u128)>,
    /// Whether the sender is ready to serve.
    pub ready: bool,
    /// The watermarks that it relays.
    pub relayed: Vec<Relayed>,
}

/// Two readings of NTP's four (RFC 5905, section 8): the others are the receiver's own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Echo {
    /// When the peer sent it, by the peer's clock.
    pub sent: u64,
    /// When it arrived, by this node's clock.
    pub received: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Downstream {
    /// Where it begins: not where it was asked to, if it does not know that place.
    Begins {
        /// The incarnation of the feed.
        incarnation: u64,
        /// It begins after this sequence.
        after: u64,
    },
    Page(Page),
    Pulse(Pulse),
    /// The sender's own promise, and those that it relays. They hold once the pages before them are applied.
    Promises(Vec<Promise>),
}

/// A follower's acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Upstream {
    /// Everything up to this sequence is on the follower's disk.
    pub sequence: u64,
    /// The follower's clock, in nanoseconds since 1970.
    pub clock: u64,
}

/// Sequences are differences, each from the one before.
type FactsV1 = Vec<(u64, Blob)>;

#[derive(Serialize, Deserialize)]
struct PulseV1 {
    sent_up_to: u64,
    ahead: u64,
    clock: u64,
    echo: Option<Echo>,
    facts: Option<(u64, u128)>,
    ready: bool,
    relayed: Vec<Relayed>,
}

#[derive(Serialize, Deserialize)]
enum DownstreamV1 {
    Begins {
        incarnation: u64,
        after: u64,
    },
    /// Of version 1, which no release speaks. It keeps the numbers of the other variants.
    Page1,
    Pulse(PulseV1),
    /// Of version 2.
    Page2,
    /// The facts are compressed by LZ4. The end of the earlier pages is the dictionary.
    Page {
        after: u64,
        /// `up_to` minus `after`.
        span: u64,
        clock: u64,
        awaited: bool,
        /// The bytes of the facts once they are decompressed.
        length: u64,
        facts: Blob,
    },
    Promises(Vec<Promise>),
}

pub fn encode_follow(follow: &Follow) -> Vec<u8> {
    encode(FIRST, follow)
}

pub fn decode_follow(frame: &[u8]) -> Result<Follow, FrameError> {
    let follow: Follow = decode(FIRST, frame)?;
    if let Wanted::AllBut(nodes) = &follow.wanted {
        check_members("wanted", nodes)?;
    }
    Ok(follow)
}

/// Writes a frame of a feed, with its length. `recent` is the conversation's, and new at its beginning.
#[must_use]
pub fn encode_downstream(recent: &mut Recent, frame: &Downstream) -> Vec<u8> {
    let body = match frame {
        Downstream::Begins { incarnation, after } => DownstreamV1::Begins { incarnation: *incarnation, after: *after },
        Downstream::Pulse(pulse) => DownstreamV1::Pulse(PulseV1 {
            sent_up_to: pulse.told,
            ahead: pulse.durable - pulse.told,
            clock: pulse.clock,
            echo: pulse.echo,
            facts: pulse.facts,
            ready: pulse.ready,
            relayed: pulse.relayed.clone(),
        }),
        Downstream::Page(page) => page_body(recent, page),
        Downstream::Promises(promises) => DownstreamV1::Promises(promises.clone()),
    };
    encode(FIRST, &body)
}

fn page_body(recent: &mut Recent, page: &Page) -> DownstreamV1 {
    let Page { after, up_to, clock, awaited, ref facts } = *page;
    let mut before = after;
    let facts: FactsV1 = facts
        .iter()
        .map(|(sequence, fact)| (sequence - std::mem::replace(&mut before, *sequence), Blob(fact.clone())))
        .collect();
    let plain = encode_bare(&facts);
    let (length, facts) = (plain.len() as u64, Blob(recent.compress(&plain)));
    recent.push(&plain);
    DownstreamV1::Page { after, span: up_to - after, clock, awaited, length, facts }
}

/// Reads a frame of a feed. `recent` is the conversation's, and new at its beginning.
pub fn decode_downstream(recent: &mut Recent, frame: &[u8]) -> Result<Downstream, FrameError> {
    Ok(match decode(FIRST, frame)? {
        DownstreamV1::Begins { incarnation, after } => Downstream::Begins { incarnation, after },
        DownstreamV1::Page1 | DownstreamV1::Page2 => {
            let rule = "must be one of protocol version 4 or later".to_owned();
            return Err(FrameError::Field { field: "page", rule });
        }
        DownstreamV1::Page { after, span, clock, awaited, length, facts } => {
            let plain = recent.decompress(&facts.0, length)?;
            recent.push(&plain);
            let up_to = after.checked_add(span).ok_or_else(order)?;
            Downstream::Page(page(after, up_to, clock, awaited, decode_whole(&plain)?)?)
        }
        DownstreamV1::Pulse(PulseV1 { sent_up_to, ahead, clock, echo, facts, ready, relayed }) => {
            let durable = sent_up_to.saturating_add(ahead);
            check_members("relayed", &relayed)?;
            Downstream::Pulse(Pulse { told: sent_up_to, durable, clock, echo, facts, ready, relayed })
        }
        DownstreamV1::Promises(promises) => {
            check_members("promises", &promises)?;
            Downstream::Promises(promises)
        }
    })
}

/// Checks a list that has at most one item for each member.
fn check_members<Item>(field: &'static str, items: &[Item]) -> Result<(), FrameError> {
    if items.len() > ROSTER_MAX {
        return Err(FrameError::Field { field, rule: format!("must name at most {ROSTER_MAX} nodes") });
    }
    Ok(())
}

/// Writes the answer to the question `tip`, with its length.
pub fn encode_tip(tip: Tip) -> Vec<u8> {
    encode(SCHEMA_TIP, &(tip.incarnation, tip.sequence, tip.facts.count, tip.facts.sum))
}

pub fn decode_tip(frame: &[u8]) -> Result<Tip, FrameError> {
    let (incarnation, sequence, count, sum) = decode(SCHEMA_TIP, frame)?;
    Ok(Tip { incarnation, sequence, facts: Fingerprint { sum, count } })
}

fn order() -> FrameError {
    FrameError::Field { field: "facts", rule: "must be in order, up to the page's end".to_owned() }
}

fn page(after: u64, up_to: u64, clock: u64, awaited: bool, facts: FactsV1) -> Result<Page, FrameError> {
    let mut before = after;
    let facts = facts.into_iter().map(|(difference, Blob(fact))| {
        if difference == 0 {
            return Err(order());
        }
        before = before.checked_add(difference).filter(|sequence| *sequence <= up_to).ok_or_else(order)?;
        Ok((before, fact))
    });
    let facts = facts.collect::<Result<_, _>>()?;
    Ok(Page { after, up_to, clock, awaited, facts })
}

pub fn encode_upstream(frame: &Upstream) -> Vec<u8> {
    encode(FIRST, frame)
}

pub fn decode_upstream(frame: &[u8]) -> Result<Upstream, FrameError> {
    decode(FIRST, frame)
}
