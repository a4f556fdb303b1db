//! The memory that bodies of requests take while they arrive and are worked on: one bound for all of them.
//!
//! A tenant may have half of it, and all clients without a token a quarter, so none of them can keep the others out. Within a part, a body
//! that stops arriving gives its memory back once the part is half taken.
//!
//! Bodies of up to [`FREE_BYTES`] are not counted: the number of connections bounds those. So most requests never meet the bound.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use plimsoll_domain::id::TenantId;
use plimsoll_wire::problem::Kind;

use super::access::Caller;
use super::error::ApiError;
use super::tally::Tally;

/// All bodies together.
const BYTES_MAX: usize = 192 << 20;

/// The part of one tenant, and of all clients without a token.
const TENANT_BYTES_MAX: usize = BYTES_MAX / 2;
const ANONYMOUS_BYTES_MAX: usize = BYTES_MAX / 4;

/// As much as the HTTP library may have read of a connection anyway.
pub(crate) const FREE_BYTES: usize = 32 << 10;

/// Bodies take some seconds at most.
const RETRY: Duration = Duration::from_secs(1);

/// The memory budget of all request bodies. Cheap to clone.
#[derive(Clone, Default)]
pub struct BodyMemory(Arc<Mutex<Tally<Sender>>>);

/// `None` are all clients without a token.
type Sender = Option<TenantId>;

impl BodyMemory {
    /// How many bytes are taken.
    pub(crate) fn bytes(&self) -> usize {
        self.0.lock().total()
    }

    /// Memory for a body that a tenant's token came with.
    pub fn of_tenant(&self, tenant: &TenantId) -> BodyReservation {
        BodyReservation { memory: self.clone(), sender: Some(tenant.clone()), bytes: 0 }
    }

    /// Memory for the body of a request that may have no token.
    pub(crate) fn of(&self, caller: &Caller) -> BodyReservation {
        if caller.has_token { self.of_tenant(&caller.tenant) } else { self.of_anonymous() }
    }

    /// Memory for the body of an unauthenticated request.
    pub fn of_anonymous(&self) -> BodyReservation {
        BodyReservation { memory: self.clone(), sender: None, bytes: 0 }
    }
}

/// The memory of one body, until it is dropped. None yet, at first.
#[must_use]
pub struct BodyReservation {
    memory: BodyMemory,
    sender: Sender,
    bytes: usize,
}

impl BodyReservation {
    /// Grows the reservation to `bytes`, if the budget allows it.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), ApiError> {
        let more = bytes.saturating_sub(self.bytes);
        let mut taken = self.memory.0.lock();
        if taken.of(&self.sender) + more > self.most() || taken.total() + more > BYTES_MAX {
            return Err(overloaded("the bodies of requests use all memory that this node has for them"));
        }
        taken.add(&self.sender, more);
        self.bytes += more;
        Ok(())
    }

    /// Whether the body takes memory that others are likely to need.
    pub(crate) fn is_scarce(&self) -> bool {
        self.bytes > 0 && self.memory.0.lock().of(&self.sender) > self.most() / 2
    }

    const fn most(&self) -> usize {
        if self.sender.is_some() { TENANT_BYTES_MAX } else { ANONYMOUS_BYTES_MAX }
    }
}

impl Drop for BodyReservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.memory.0.lock().release(&self.sender, self.bytes);
        }
    }
}

/// The answer where memory is short.
pub(crate) fn overloaded(detail: &str) -> ApiError {
    ApiError::new(Kind::Overloaded, detail).retry_after(RETRY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn body_memory_is_capped_per_sender_and_in_total_and_is_released_on_drop() {
        let (memory, [a, b, c]) = (BodyMemory::default(), ["a", "b", "c"].map(|name| TenantId::parse(name).unwrap()));
        let mut first = memory.of_tenant(&a);
        first.grow_to(TENANT_BYTES_MAX - 10).unwrap();
        let mut second = memory.of_tenant(&a);
        assert!(!second.is_scarce(), "it has none to give back");
        assert_eq!(second.grow_to(11).unwrap_err().kind(), Kind::Overloaded);
        second.grow_to(10).unwrap();
        assert!(first.is_scarce() && second.is_scarce());
        let mut anonymous = memory.of_anonymous();
        assert!(anonymous.grow_to(ANONYMOUS_BYTES_MAX + 1).is_err());
        anonymous.grow_to(ANONYMOUS_BYTES_MAX).unwrap();
        let mut other = memory.of_tenant(&b);
        other.grow_to(BYTES_MAX / 4).unwrap();
        assert!(!other.is_scarce());
        assert!(memory.of_tenant(&c).grow_to(1).is_err(), "there is no more for anyone");
        drop((first, second, anonymous, other));
        assert_eq!((memory.bytes(), memory.0.lock().is_empty()), (0, true));
    }
}
