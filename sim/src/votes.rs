//! The votes of the ledger's seats, and the seats that were given up as rolled back, as nodes say in their logs.

use std::cell::{Cell, RefCell};
use std::fmt;

use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;

/// A seat stands by a candidate from now on, and by none before it in this order: term, candidate, whether that one was elected.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Vote {
    /// The seat.
    pub seat: String,
    /// The ballot that the seat voted for.
    pub ballot: (u64, u64, bool),
}

thread_local! {
    static VOTES: RefCell<Vec<Vote>> = const { RefCell::new(Vec::new()) };
    static ROLLED_BACK: Cell<usize> = const { Cell::new(0) };
}

/// The module whose only warning is that a node gives up a rolled-back seat.
const ROLLBACK: &str = "plimsoll_ledger_cluster::consensus::rollback";

/// Writes votes down.
struct Counter;

/// A layer that has the votes written down.
pub(crate) fn counter<S>() -> impl Layer<S>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
{
    let votes = Targets::new().with_target("plimsoll_ledger_cluster::consensus::log_store", LevelFilter::DEBUG);
    Counter.with_filter(votes.with_target(ROLLBACK, LevelFilter::WARN))
}

impl<S: Subscriber> Layer<S> for Counter {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        if event.metadata().target() == ROLLBACK {
            return ROLLED_BACK.set(ROLLED_BACK.get() + 1);
        }
        let mut vote = Vote::default();
        event.record(&mut vote);
        if !vote.seat.is_empty() {
            VOTES.with_borrow_mut(|votes| votes.push(vote));
        }
    }
}

impl Visit for Vote {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "term" => self.ballot.0 = value,
            "candidate" => self.ballot.1 = value,
            _ => {}
        }
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        if field.name() == "is_elected" {
            self.ballot.2 = value;
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        if field.name() == "seat" {
            self.seat = format!("{value:?}");
        }
    }
}

/// A node that starts on an old copy of its disk no longer knows its votes, so it cannot be held to them.
pub(crate) fn forget_all() {
    VOTES.take();
}

/// How often a node was told that it has lost entries of its log, in the last run on this thread.
pub(crate) fn rolled_back_seats() -> usize {
    ROLLED_BACK.get()
}

/// Runs something on this thread, and returns with it all votes of it.
pub(crate) fn counted<T>(run: impl FnOnce() -> T) -> (T, Vec<Vote>) {
    VOTES.take();
    ROLLED_BACK.set(0);
    let is_listening = tracing::dispatcher::get_default(|dispatch| dispatch.downcast_ref::<Counter>().is_some());
    let outcome = match is_listening {
        true => run(),
        false => tracing::subscriber::with_default(tracing_subscriber::registry().with(counter()), run),
    };
    (outcome, VOTES.take())
}
