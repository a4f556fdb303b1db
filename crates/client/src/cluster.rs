//! Reads the status of a cluster, removes members, and compacts their files.
//!
//! Each of these requests is about one node: with several URLs it goes to the one that the client uses at the moment,
//! and is retried only there. Otherwise the result could be about the wrong node, or the wrong node could leave.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use http::header::CONNECTION;
use http::{HeaderValue, Method};
use plimsoll_wire::http::v1::{ClusterCompaction, ClusterFormed, ClusterStatus, Health};
use plimsoll_wire::problem::Kind;

use crate::attempts::Repeat;
use crate::call::{Call, Client, decode, no_content};
use crate::error::{Cause, Error, Outcome};
use crate::route::Affinity;

/// A load balancer that picks one of two nodes at random looks like one node once in 2¹⁶ times.
const SAMPLES: usize = 16;

/// A node that leaves waits up to 30 s each for its files to be copied, for another node to have the rest, and for another one to lead the ledger.
const LEAVING_TIME_MAX: Duration = Duration::from_secs(95);

/// A node waits a minute for its cluster to accept writes, and then finishes its last round of requests.
const INIT_TIME_MAX: Duration = Duration::from_secs(90);

/// A node fetches the members' writes for up to 10 s, and then waits up to 15 s for each to begin, or 5 s for its state.
const COMPACTION_START_TIME_MAX: Duration = Duration::from_secs(25);
const COMPACTION_REPORT_TIME_MAX: Duration = Duration::from_secs(5);

const PROBING_TIME_MAX: Duration = Duration::from_secs(3);

impl Client {
    /// The ids of the nodes that answer at the URL that the client uses, over 17 connections. Several ids mean a load balancer. One
    /// that sends each client to a fixed node looks like that node. This needs no API token.
    ///
    /// # Errors
    /// The retries are exhausted.
    pub async fn node_ids(&self) -> Result<BTreeSet<String>, Error> {
        let any = self.with_affinity(Affinity::Any);
        let mut call = Call::get("/healthz".to_owned());
        call.headers.insert(CONNECTION, HeaderValue::from_static("close"));
        let (route, first) = any.call_somewhere(&call).await;
        let first: Health = decode(&first?, Repeat::Read)?;
        let samples = join_all((0..SAMPLES).map(|_| any.call_once(route.at, &call))).await;
        let others = samples.into_iter().flatten().filter_map(|answer| decode(&answer, Repeat::Read).ok());
        Ok(others.chain([first]).map(|health| health.node_id).collect())
    }

    /// Reads the state of the node that the client uses, and of its cluster as that node sees it. Like all methods
    /// below, it needs an API token with the scope `admin`.
    ///
    /// With several URLs, each call can be about another node: see [`ClusterStatus::node_id`].
    ///
    /// # Errors
    /// `forbidden` without that scope, or the retries are exhausted.
    pub async fn cluster(&self) -> Result<ClusterStatus, Error> {
        decode(&self.call_here(Call::get("/cluster".to_owned())).await?, Repeat::Read)
    }

    /// The same, after the node has probed its members: one that has not answered for two seconds has `silent_ms`. So the call can take
    /// that long.
    ///
    /// # Errors
    /// As for [`Client::cluster`].
    pub async fn cluster_probed(&self) -> Result<ClusterStatus, Error> {
        let call = Call { takes: PROBING_TIME_MAX, ..Call::get("/cluster?probe=wait".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::Read)
    }

    /// Starts a new cluster and its ledger, and returns once all members accept writes. A cluster that is formed stays as it is.
    ///
    /// # Errors
    /// `member-disagrees` if a seed or a member does not answer or refuses; `ledger-formed` if two members have separate ledgers with
    /// data; `bad-request` if the settings of the nodes do not allow it; `forbidden`; or the retries are exhausted.
    pub async fn init_cluster(&self) -> Result<ClusterFormed, Error> {
        let call = Call { takes: INIT_TIME_MAX, ..command(Method::POST, "/cluster/init".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::Idempotent)
    }

    /// Takes the node that the client uses out of its cluster for good. The response comes when another member has all
    /// of its data, which can take a minute and a half in addition to the timeout. Then you can stop the node.
    ///
    /// A repetition has no effect, so the request is retried after any temporary failure, at that node only. Use a
    /// client with this one URL: with several, the nearest node leaves, and behind a load balancer any
    /// node. [`Client::node_ids`] detects a balancer, and [`Client::at_node`] chooses a node behind it.
    ///
    /// # Errors
    /// `under-replicated` if no other member had all data in time: the node has not left, and continues as before.
    /// `no-such-route` for a single node; `forbidden`; or the retries are exhausted.
    pub async fn leave(&self) -> Result<(), Error> {
        let call = command(Method::POST, "/cluster/leave".to_owned());
        let call = Call { takes: LEAVING_TIME_MAX, repeat: Repeat::IdempotentHere, ..call };
        self.command(call).await.map_err(|error| match error.kind() {
            // Of a transition it says that it stands; of this, that nothing is changed.
            Some(Kind::UnderReplicated) => error.with_outcome(Outcome::NotApplied),
            _ => error,
        })
    }

    /// Removes a member that will not come back; the other members are informed. The request is retried after any
    /// temporary failure.
    ///
    /// # Errors
    /// `no-such-member`; `member-connected` if the member is connected: let it leave, or stop it first; `forbidden`;
    /// the id is invalid, and nothing was sent; or the retries are exhausted.
    pub async fn forget(&self, node_id: &str) -> Result<(), Error> {
        if node_id.len() != 16 || !node_id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
            return Err(Error::unsent(Cause::InvalidArgument { argument: "the node id", rule: "it is 16 hex digits" }));
        }
        self.command(command(Method::DELETE, format!("/cluster/members/{node_id}"))).await
    }

    /// Has all members rewrite the files of their statuses, without erased values and purged artifacts. It returns once they have begun.
    /// Call [`Client::compaction`] until none is running. A member that is not running in this response has not got the request.
    ///
    /// # Errors
    /// `forbidden`, or the retries are exhausted.
    pub async fn start_compaction(&self) -> Result<ClusterCompaction, Error> {
        let call = Call { takes: COMPACTION_START_TIME_MAX, ..command(Method::POST, "/cluster/compaction".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::Idempotent)
    }

    /// Reads where each member stands with compacting its files.
    ///
    /// # Errors
    /// `forbidden`, or the retries are exhausted.
    pub async fn compaction(&self) -> Result<ClusterCompaction, Error> {
        let call = Call { takes: COMPACTION_REPORT_TIME_MAX, ..Call::get("/cluster/compaction".to_owned()) };
        decode(&self.call_here(call).await?, Repeat::Read)
    }

    /// Disconnects the node that the client uses from the other nodes, or reconnects it, for tests. Only nodes of
    /// `plimsoll dev` support this. The request is retried after any temporary failure.
    ///
    /// # Errors
    /// `no-such-route` for any other node, `forbidden`, or the retries are exhausted.
    pub async fn set_cut(&self, is_cut: bool) -> Result<(), Error> {
        let method = if is_cut { Method::PUT } else { Method::DELETE };
        self.command(command(method, "/cluster/cut".to_owned())).await
    }

    async fn command(&self, call: Call) -> Result<(), Error> {
        no_content(&self.call_here(call).await?)
    }
}

fn command(method: Method, path: String) -> Call {
    Call { method, repeat: Repeat::Idempotent, ..Call::get(path) }
}
