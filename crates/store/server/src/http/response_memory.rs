//! The memory that responses take until their clients have read them: one bound for all of them.
//!
//! A tenant may have half of it, and all clients without a token a quarter. Where a response does not fit, the node closes connections
//! that keep it waiting: those that have taken nothing for `STALLED`, and those of a tenant that holds more. If that is not enough, a
//! read is refused. Any other response is too late to refuse, and closes the slowest connections of its own tenant instead.
//!
//! Responses of up to `FREE_BYTES` are not counted, as in `body_memory`. [`super::turns`] bounds those that are being built.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::header;
use http_body::{Body as _, Frame, SizeHint};
use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;

use super::access::Caller;
use super::body_memory::{FREE_BYTES, overloaded};
use super::error::ApiError;
use super::idle_connections::Activity;
use super::response::is_event_stream;
use super::tally::Tally;

/// What a response that streams, such as a download, reserves for as long as it lasts.
pub const STREAM_RESERVE_BYTES: u64 = 256 << 10;

/// All responses together.
const BYTES_MAX: usize = 128 << 20;

/// The part of one tenant, and of all clients without a token. A larger response is sent if it is the only one of its part.
const TENANT_BYTES_MAX: usize = BYTES_MAX / 2;
const ANONYMOUS_BYTES_MAX: usize = BYTES_MAX / 4;

/// Frames of an event stream are counted from this size, because most connections of a node can be such streams.
const FREE_EVENT_BYTES: usize = 4 << 10;

/// From this many bytes on, feeds send frames that are too small to be counted. It is well below the smallest part.
const SCARCE_BYTES: usize = ANONYMOUS_BYTES_MAX / 2;

/// A client that has taken nothing for this long loses its connection when memory is short.
const STALLED: Duration = Duration::from_secs(10);

/// The memory budget of all responses. Cheap to clone.
#[derive(Clone, Default)]
pub struct ResponseMemory(Arc<Mutex<Taken>>);

/// `None` are all clients without a token.
type Holder = Option<TenantId>;

/// The client that a response goes to.
#[derive(Clone)]
pub struct Recipient {
    holder: Holder,
    connection: Arc<Activity>,
}

impl Recipient {
    pub fn new(caller: Option<Caller>, connection: Arc<Activity>) -> Self {
        Self { holder: caller.filter(|caller| caller.has_token).map(|caller| caller.tenant), connection }
    }
}

/// What becomes of a response for which there is no room.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum WhenFull {
    /// Only for a request that can be repeated.
    Refuse,
    Send,
}

/// Marks a response that a handler has had counted, because a layer around the handler hides its size.
#[derive(Clone, Copy)]
struct IsCounted;

impl ResponseMemory {
    /// How many bytes are taken.
    pub(crate) fn bytes(&self) -> usize {
        self.0.lock().bytes.total()
    }

    /// While memory is scarce, the size at which a feed should end a frame. That leaves room for one more event and a heartbeat.
    pub(crate) fn small_frame_bytes(&self) -> Option<usize> {
        (self.bytes() >= SCARCE_BYTES).then_some(FREE_EVENT_BYTES * 3 / 4)
    }

    /// How many connections were closed to make room.
    pub(crate) fn evictions(&self) -> u64 {
        self.0.lock().evictions
    }

    /// Counts a response until the HTTP library has written it. `recipient` is called only if it is large, or a stream.
    pub fn count(
        &self,
        response: Response,
        when_full: WhenFull,
        recipient: impl FnOnce() -> Recipient,
    ) -> Result<Response, ApiError> {
        let length = response.body().size_hint().exact();
        if length.is_some_and(|length| length <= FREE_BYTES as u64)
            || response.extensions().get::<IsCounted>().is_some()
        {
            return Ok(response);
        }
        let bytes = usize::try_from(length.unwrap_or_else(|| usual_frame_bytes(&response))).unwrap_or(BYTES_MAX);
        let recipient = recipient();
        let refusal =
            || overloaded("responses that clients have yet to read use all memory that this node has for them");
        let reserve = || self.reserve(&recipient, bytes, when_full).ok_or_else(refusal);
        let reserved = (bytes > FREE_BYTES).then(reserve).transpose()?;
        let free_bytes = if is_event_stream(&response) { FREE_EVENT_BYTES } else { FREE_BYTES };
        let memory = self.clone();
        let mut response = response.map(|body| Body::new(Counted { body, memory, recipient, free_bytes, reserved }));
        response.extensions_mut().insert(IsCounted);
        Ok(response)
    }

    fn reserve(&self, recipient: &Recipient, bytes: usize, when_full: WhenFull) -> Option<Arc<Reservation>> {
        let mut taken = self.0.lock();
        if !taken.make_room(&recipient.holder, bytes, when_full) && when_full == WhenFull::Refuse {
            return None;
        }
        let number = taken.insert(Share { recipient: recipient.clone(), bytes });
        Some(Arc::new(Reservation { memory: self.clone(), number, bytes }))
    }
}

/// What a stream reserves for as long as it lasts, so that an overload refuses new downloads and does not break those under way. A stream
/// of events is mostly idle, and a compressed one has small frames: those reserve nothing.
fn usual_frame_bytes(stream: &Response) -> u64 {
    let text = |name| stream.headers().get(name).and_then(|value| value.to_str().ok());
    if is_event_stream(stream) || text(header::CONTENT_ENCODING).is_some() {
        return 0;
    }
    text(header::CONTENT_LENGTH).and_then(|length| length.parse().ok()).unwrap_or(u64::MAX).min(STREAM_RESERVE_BYTES)
}

#[derive(Default)]
struct Taken {
    bytes: Tally<Holder>,
    shares: BTreeMap<u64, Share>,
    next_number: u64,
    evictions: u64,
}

struct Share {
    recipient: Recipient,
    bytes: usize,
}

impl Taken {
    fn insert(&mut self, share: Share) -> u64 {
        self.bytes.add(&share.recipient.holder, share.bytes);
        self.next_number += 1;
        self.shares.insert(self.next_number, share);
        self.next_number
    }

    fn remove(&mut self, number: u64) -> Option<Share> {
        let share = self.shares.remove(&number)?;
        self.bytes.release(&share.recipient.holder, share.bytes);
        Some(share)
    }

    /// Closes connections until `bytes` more fit, and returns whether they do. Stalled ones go first, then the slowest of the
    /// greatest holder.
    fn make_room(&mut self, holder: &Holder, bytes: usize, when_full: WhenFull) -> bool {
        let part = if holder.is_some() { TENANT_BYTES_MAX } else { ANONYMOUS_BYTES_MAX };
        let bytes = bytes.min(part);
        loop {
            let wanted = self.bytes.of(holder) + bytes;
            if wanted <= part && self.bytes.total() + bytes <= BYTES_MAX {
                return true;
            }
            let evictable = self.shares.iter().filter_map(|(number, Share { recipient, .. })| {
                let waited = recipient.connection.held_up_for()?;
                let is_stalled = waited >= STALLED;
                let held = self.bytes.of(&recipient.holder);
                let may_go = if recipient.holder == *holder {
                    is_stalled || when_full == WhenFull::Send
                } else {
                    wanted <= part && (is_stalled || held > wanted)
                };
                may_go.then_some(((is_stalled, held, waited), *number))
            });
            let Some(share) = evictable.max().and_then(|(_, number)| self.remove(number)) else { return false };
            share.recipient.connection.close();
            self.evictions += 1;
        }
    }
}

/// A share, until it is dropped or evicted.
struct Reservation {
    memory: ResponseMemory,
    number: u64,
    bytes: usize,
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.memory.0.lock().remove(self.number);
    }
}

/// A body whose large frames carry a reservation: the HTTP library drops a body before it has written the last frame.
struct Counted {
    body: Body,
    memory: ResponseMemory,
    recipient: Recipient,
    /// A frame of up to this size is not counted.
    free_bytes: usize,
    /// Covers each frame that is no larger.
    reserved: Option<Arc<Reservation>>,
}

struct CountedFrame {
    bytes: Bytes,
    _reservation: Option<Arc<Reservation>>,
}

impl AsRef<[u8]> for CountedFrame {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Counted {
    fn count(&self, bytes: Bytes) -> Bytes {
        if bytes.len() <= self.free_bytes {
            return bytes;
        }
        let covering = self.reserved.clone().filter(|reserved| bytes.len() <= reserved.bytes);
        let reservation = covering.or_else(|| self.memory.reserve(&self.recipient, bytes.len(), WhenFull::Send));
        Bytes::from_owner(CountedFrame { bytes, _reservation: reservation })
    }
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = Pin::new(&mut self.body).poll_frame(context);
        frame.map_ok(|frame| frame.map_data(|bytes| self.count(bytes)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
