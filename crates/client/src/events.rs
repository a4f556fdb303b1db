//! The events of the ledger.

use std::time::Duration;

use http::header::{ACCEPT, HeaderName};
use http::{HeaderValue, Method};
use plimsoll_ledger_wire::http::v1::{EventPage, LedgerFormed, LedgerVerification};

use crate::attempts::Repeat;
use crate::call::{Call, Client, decode};
use crate::endpoint::push_query;
use crate::error::Error;

/// Which events to read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventQuery {
    /// The number of the last known event: [`EventPage::next_since`] of the previous page, or 0.
    pub since: u64,
    /// The ledger to which this number belongs: [`EventPage::ledger`] of the previous page. After a recovery, the same
    /// number can be a different event.
    pub ledger: Option<String>,
    /// The maximum number of events. The default is that of the node.
    pub limit: Option<u32>,
    /// If there are no more events, the longest time to wait for the next one: at most 50 s.
    pub wait: Duration,
    /// Only events of this type.
    pub event_type: Option<String>,
    /// Only events about this kind of subject.
    pub subject_kind: Option<String>,
    /// Only events about the subject with this id.
    pub subject_id: Option<String>,
}

/// How long a node may take to fold all events again.
const VERIFICATION_TIME_MAX: Duration = Duration::from_secs(600);

/// A page has about a megabyte of events and one event more, in which a text may take six times its bytes.
const PAGE_BYTES_MAX: usize = 16 << 20;

/// The longest that a node waits.
const WAIT_MAX: Duration = Duration::from_secs(50);

impl Client {
    /// Reads events, in order. All nodes have the same events, so any node can respond.
    ///
    /// # Errors
    /// `position-gone` if the ledger has been replaced by another one, or has no such event; or the retries are
    /// exhausted.
    pub async fn events(&self, query: &EventQuery) -> Result<EventPage, Error> {
        let mut path = "/events".to_owned();
        push_query(&mut path, "since", &query.since.to_string());
        let limit = query.limit.map(|limit| limit.to_string());
        let filters = [
            ("ledger", &query.ledger),
            ("limit", &limit),
            ("event_type", &query.event_type),
            ("subject_kind", &query.subject_kind),
            ("subject_id", &query.subject_id),
        ];
        for (name, value) in filters {
            value.iter().for_each(|value| push_query(&mut path, name, value));
        }
        let mut call = Call { answer_bytes_max: PAGE_BYTES_MAX, wait: query.wait.min(WAIT_MAX), ..Call::get(path) };
        call.headers.insert(ACCEPT, HeaderValue::from_static("application/json"));
        if query.wait.is_zero() {
            // By default a node waits for half a minute.
            call.headers.insert(HeaderName::from_static("prefer"), HeaderValue::from_static("wait=0"));
        }
        self.call_json(&call).await
    }

    /// Forms the ledger of the cluster. Do this once, at any node. It needs an API token with the scope `admin`.
    ///
    /// # Errors
    /// `ledger-formed` if there is one, `member-disagrees` if a member does not respond or agree, `forbidden`, or the
    /// retries are exhausted.
    pub async fn form_ledger(&self) -> Result<LedgerFormed, Error> {
        let call =
            Call { method: Method::POST, repeat: Repeat::IfNotApplied, ..Call::get("/cluster/ledger".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::IfNotApplied)
    }

    /// Continues a ledger whose quorum is lost for good, with the data of this node. It needs an API token with the
    /// scope `admin`.
    ///
    /// # Errors
    /// `ledger-formed` if the ledger has a quorum, `member-disagrees` if another member has more of it, `forbidden`, or
    /// the retries are exhausted.
    pub async fn recover_ledger(&self) -> Result<LedgerFormed, Error> {
        let path = "/cluster/ledger/recovery".to_owned();
        let call = Call { method: Method::POST, repeat: Repeat::IfNotApplied, ..Call::get(path) };
        decode(&self.call_here(call).await?, Repeat::IfNotApplied)
    }

    /// Checks the ledger of the node: it replays all events, and compares the result with its state. It needs an API
    /// token with the scope `admin`.
    ///
    /// # Errors
    /// `forbidden`, or the retries are exhausted.
    pub async fn verify_ledger(&self) -> Result<LedgerVerification, Error> {
        let call = Call { takes: VERIFICATION_TIME_MAX, ..Call::get("/cluster/ledger/verification".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::Read)
    }
}
