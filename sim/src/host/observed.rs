//! What the simulator sees inside a node: when the users' posts arrive, which decisions it has and reports as lost, whether it is ready
//! and upgraded, and whether it leads the ledger.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::Range;
use std::time::Duration;

use futures_util::future::join;
use parking_lot::Mutex;
use plimsoll_node::{Observation, Observer};
use tokio::time::sleep;

use crate::clock::now;
use crate::history::Store;
use crate::history::decisions::Recorder;

/// The ids of the users' transitions begin with this.
pub(crate) const USER_PREFIX: &str = "u";

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The first time that a transition was durable in one store of a host.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Arrival {
    pub(crate) store: u64,
    pub(crate) at: Duration,
}

/// The observations of all nodes that have run on one host.
#[derive(Debug, Default)]
pub(crate) struct Observed {
    arrivals: BTreeMap<String, Vec<Arrival>>,
    last_ready: Option<Duration>,
    waits_until_ready: Vec<Range<Duration>>,
    /// The store that the latest node has upgraded or found upgraded.
    upgraded: Option<u64>,
    pub(crate) decisions: Recorder,
    /// When it was last seen to lead the ledger, and in which term.
    leadership: Option<(Duration, u64)>,
    /// The three voters when it was last seen to lead, with the term.
    voters: Option<(u64, Vec<String>)>,
    /// The changes from three voters to three others that it has made as the leader.
    pub(crate) vote_moves: Vec<VoteMove>,
}

/// Voters are named by the addresses of their hosts.
#[derive(Debug, Clone)]
pub(crate) struct VoteMove {
    pub(crate) at: Duration,
    pub(crate) from: Vec<String>,
    pub(crate) to: Vec<String>,
}

impl Observed {
    /// In order of time.
    pub(crate) fn arrivals(&self, id: &str) -> &[Arrival] {
        self.arrivals.get(id).map_or(&[], Vec::as_slice)
    }

    pub(crate) const fn has_been_ready(&self) -> bool {
        self.last_ready.is_some()
    }

    /// `false` while that store keeps the format of the previous release.
    pub(crate) fn is_upgraded(&self, store: u64) -> bool {
        self.upgraded == Some(store)
    }

    /// The periods in which the node was down or not ready, and after which it was ready.
    pub(crate) fn waits_until_ready(&self) -> &[Range<Duration>] {
        &self.waits_until_ready
    }

    /// The host with the greatest claim is the leader, or was the last one. Of two that believe to lead now, the later term wins.
    pub(crate) fn claim_to_lead(&self, now: Duration) -> Option<(Duration, u64)> {
        let (seen, term) = self.leadership?;
        Some(((seen + POLL_INTERVAL).min(now), term))
    }

    fn observe(&mut self, store: Store, observation: Observation) {
        match observation {
            Observation::Facts(part) => {
                for transition in part.facts.iter().filter_map(|(_, fact)| fact.transition()) {
                    self.arrive(transition.id.as_str(), Arrival { store: store.1, at: now() });
                }
                self.decisions.follow(store, &part);
            }
            Observation::Lost(artifact, lost) => self.decisions.sample(artifact.as_str(), lost),
        }
    }

    fn arrive(&mut self, id: &str, arrival: Arrival) {
        if id.starts_with(USER_PREFIX) && self.arrivals(id).iter().all(|earlier| earlier.store != arrival.store) {
            self.arrivals.entry(id.to_owned()).or_default().push(arrival);
        }
    }

    fn poll(&mut self, observer: &Observer, store: u64, now: Duration) {
        if observer.is_upgraded() && self.upgraded.replace(store).is_none() {
            tracing::info!("the store has the newest format");
        }
        if observer.is_ready() {
            let since = self.last_ready.replace(now).unwrap_or_default();
            if now >= since + POLL_INTERVAL * 2 {
                self.waits_until_ready.push(since..now);
            }
        }
        if let Some(term) = observer.led_term() {
            self.leadership = Some((now, term));
            self.record_voters(observer.voters(), term, now);
        }
    }

    fn record_voters(&mut self, voters: Vec<String>, term: u64, now: Duration) {
        // During a change, the former and the new voters count together.
        if voters.len() != 3 {
            return;
        }
        if let Some((earlier_term, from)) = self.voters.replace((term, voters.clone()))
            && earlier_term == term
            && from != voters
        {
            self.vote_moves.push(VoteMove { at: now, from, to: voters });
        }
    }
}

/// Watches a node until the future is dropped.
pub(super) async fn watch(observer: Observer, store: Store, observed: &Mutex<Observed>) -> Infallible {
    let observed = || observed.lock();
    observed().upgraded = None;
    let following = observer.follow_log(|observation| observed().observe(store, observation));
    let polling = async {
        loop {
            observed().poll(&observer, store.1, now());
            sleep(POLL_INTERVAL).await;
        }
    };
    join(following, polling).await.1
}
