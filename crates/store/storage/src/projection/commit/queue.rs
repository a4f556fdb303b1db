//! The requests that wait for the writer: how many may wait, in which order they are taken, and how many go into one group.
//!
//! They are taken in the order of their arrival, until a group is full. The owner of the request that filled it then goes to the back with
//! all its requests. So the expensive writes of one tenant delay those of another by about one group, however many are waiting. The requests
//! of one owner never overtake each other.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use plimsoll_domain::projection::Transition;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::projection::commit::request::{Owner, Request, Work, bytes_of};

/// The memory of the requests of one owner, and of all, until they are answered.
const OWNER_BYTES_MAX: u32 = 64 << 20;
const BYTES_MAX: u32 = 96 << 20;

/// The most requests of one owner. A request is a single write, or a part of a batch or of a peer's feed.
pub(crate) const QUEUE_REQUESTS_MAX: u32 = 8_192;

/// A full group of ordinary posts takes a little less.
pub(super) const GROUP_TIME_MAX: Duration = Duration::from_millis(50);

/// Each multiple of this size counts as one more write.
const POST_BYTES_USUAL: usize = 4 << 10;

/// Hands out room in the queue.
pub(crate) struct Admission {
    of_all: Arc<Semaphore>,
    of_owners: Mutex<BTreeMap<Owner, Arc<Semaphore>>>,
    /// See [`Request::_waiting`].
    pub(crate) waiting: Arc<()>,
}

/// The room of one request, until it is dropped.
pub(crate) struct Ticket {
    _of_owner: OwnedSemaphorePermit,
    _of_all: OwnedSemaphorePermit,
}

impl Admission {
    pub(crate) fn new() -> Self {
        let of_all = Arc::new(Semaphore::new(BYTES_MAX as usize));
        Self { of_all, of_owners: Mutex::default(), waiting: Arc::default() }
    }

    /// `None` if there is no room.
    pub(crate) fn try_admit(&self, work: &Work) -> Option<Ticket> {
        let charge = Charge::of(work);
        let of_owner = self.of_owner(work).try_acquire_many_owned(charge.to_owner).ok()?;
        let of_all = Arc::clone(&self.of_all).try_acquire_many_owned(charge.to_all).ok()?;
        Some(Ticket { _of_owner: of_owner, _of_all: of_all })
    }

    /// Waits for room. Requests of one owner get it in the order in which they have asked.
    pub(crate) async fn admit(&self, work: &Work) -> Ticket {
        const NEVER_CLOSED: &str = "the semaphores are never closed";
        let charge = Charge::of(work);
        let of_owner = self.of_owner(work).acquire_many_owned(charge.to_owner).await.expect(NEVER_CLOSED);
        // A small request waits here too. If it were free, it would overtake a large one of its owner.
        let of_all = Arc::clone(&self.of_all).acquire_many_owned(charge.to_owner).await.expect(NEVER_CLOSED);
        Ticket { _of_owner: of_owner, _of_all: of_all }
    }

    fn of_owner(&self, work: &Work) -> Arc<Semaphore> {
        let mut of_owners = self.of_owners.lock();
        Arc::clone(of_owners.entry(work.owner()).or_insert_with(|| Arc::new(Semaphore::new(OWNER_BYTES_MAX as usize))))
    }
}

/// The bytes that a request is charged.
struct Charge {
    to_owner: u32,
    to_all: u32,
}

impl Charge {
    /// A small request costs its owner more than it takes, which limits their number. It costs nothing of the common memory, so an ordinary
    /// post is admitted however many others are importing.
    fn of(work: &Work) -> Self {
        const SMALL_BYTES: u32 = OWNER_BYTES_MAX / QUEUE_REQUESTS_MAX;
        let bytes = u32::try_from(work.bytes()).unwrap_or(u32::MAX).min(OWNER_BYTES_MAX);
        if bytes <= SMALL_BYTES {
            Self { to_owner: SMALL_BYTES, to_all: 0 }
        } else {
            Self { to_owner: bytes, to_all: bytes }
        }
    }
}

/// The writer's end of the queue.
pub(crate) struct Queue {
    /// Each request has a [`Ticket`], so this is bounded.
    arriving: mpsc::UnboundedReceiver<Request>,
    pub(super) waiting: VecDeque<Request>,
    /// Who has filled the last group.
    pub(super) filled_by: Option<Owner>,
}

impl Queue {
    pub(crate) const fn new(arriving: mpsc::UnboundedReceiver<Request>) -> Self {
        Self { arriving, waiting: VecDeque::new(), filled_by: None }
    }

    /// Waits for requests, and puts them in order for the next group. Returns `false` once the store is closed and none is left.
    pub(super) async fn fill(&mut self) -> bool {
        if self.waiting.is_empty() {
            self.waiting.extend(self.arriving.recv().await);
        }
        self.waiting.extend(std::iter::from_fn(|| self.arriving.try_recv().ok()));
        if let Some(owner) = self.filled_by.take() {
            // The sort is stable.
            self.waiting.make_contiguous().sort_by_cached_key(|request| request.work.owner() == owner);
        }
        !self.waiting.is_empty()
    }

    /// Whether the store is open, and no request waits.
    pub(super) fn is_idle(&self) -> bool {
        self.waiting.is_empty() && self.arriving.is_empty() && !self.arriving.is_closed()
    }
}

/// How much work one group may do before it is committed, so that the requests behind it do not wait for long.
///
/// The size of a write says little about its cost: a short post can meet an artifact with megabytes of attributes, or make the merge read a
/// long history. So a group also ends by the time that it has taken.
pub(super) struct Budget {
    writes_left: usize,
    /// `None` in simulated time, where a run must not depend on the speed of the machine.
    deadline: Option<Instant>,
}

impl Budget {
    pub(super) fn new(writes: usize, time: Option<Duration>) -> Self {
        Self { writes_left: writes, deadline: time.map(|time| Instant::now() + time) }
    }

    /// It is false until something was spent, so each group makes progress.
    pub(super) const fn is_spent(&self) -> bool {
        self.writes_left == 0
    }

    pub(super) const fn writes_left(&self) -> usize {
        self.writes_left
    }

    /// Accounts for writes that were just decided.
    pub(super) fn spend(&mut self, writes: usize) {
        let is_late = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        self.writes_left = if is_late { 0 } else { self.writes_left.saturating_sub(writes) };
    }
}

/// How many writes a fact counts as. One without a transition is a deletion.
pub(super) fn weight_of(transition: Option<&Transition>) -> usize {
    1 + transition.map_or(0, |transition| bytes_of(transition) / POST_BYTES_USUAL)
}
