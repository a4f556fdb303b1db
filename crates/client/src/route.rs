//! Reaches one node at a URL that may be a load balancer.
//!
//! A response names its node in `Plimsoll-Node`. If a request names a node in that header, any other node refuses it without an effect,
//! and closes the connection. So the client sends the request again until the balancer picks the right node.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode};

use crate::endpoint_choice::EndpointIndex;
use crate::transport::Transport;

const NODE: HeaderName = HeaderName::from_static("plimsoll-node");

/// No node has this id, so the first one refuses the request and names itself.
const UNKNOWN: HeaderValue = HeaderValue::from_static("unknown");

/// A node counts as unreachable once another one has had this many turns in its place. A balancer that picks at random passes over a
/// node so often about once in 2¹⁶ requests, for each other node.
const TURNS_MAX: u32 = 16;

/// Ends the search among more nodes than a cluster has.
const OTHER_NODES_MAX: usize = 256;

/// Which node at a URL a client wants.
#[derive(Debug, Clone)]
pub(crate) enum Affinity {
    Any,
    /// The one that has answered before, until it fails.
    Sticky,
    Only(HeaderValue),
}

/// Where one attempt goes.
#[derive(Debug)]
pub(crate) struct Route {
    pub(crate) at: EndpointIndex,
    /// Whether the attempt is abandoned if its node hangs.
    pub(crate) skips_hung_node: bool,
    target: Target,
    /// How often each other node has refused.
    refusals: BTreeMap<HeaderValue, u32>,
}

#[derive(Debug)]
enum Target {
    Any,
    /// Any node, but the client must know which before the request has an effect.
    Unidentified,
    /// Another node takes its place, once, if it is unreachable.
    Preferred(HeaderValue),
    Required(HeaderValue),
}

impl Route {
    pub(crate) fn new(at: EndpointIndex, affinity: &Affinity, transport: &Transport) -> Self {
        let target = match affinity {
            Affinity::Any => Target::Any,
            Affinity::Sticky => transport.node().map_or(Target::Any, Target::Preferred),
            Affinity::Only(node) => Target::Required(node.clone()),
        };
        Self { at, skips_hung_node: false, target, refusals: BTreeMap::new() }
    }

    /// For a request whose retry has to reach the same node, even if no response arrives.
    pub(crate) fn identified(mut self, transport: &Transport) -> Self {
        if matches!(self.target, Target::Any) {
            self.target = transport.node().map_or(Target::Unidentified, Target::Preferred);
        }
        self
    }

    /// The node that the last request went to, if it is known.
    pub(crate) const fn node(&self) -> Option<&HeaderValue> {
        match &self.target {
            Target::Any | Target::Unidentified => None,
            Target::Preferred(node) | Target::Required(node) => Some(node),
        }
    }

    /// Later requests go to the node of the last one, and to no other.
    pub(crate) fn hold(&mut self) {
        self.refusals.clear();
        self.require(self.node().cloned());
    }

    /// Requests go to this node, if there is one, unless the client is bound to another.
    pub(crate) fn require(&mut self, node: Option<HeaderValue>) {
        if let Some(node) = node.filter(|_| !matches!(self.target, Target::Required(_))) {
            self.target = Target::Required(node);
        }
    }

    /// Adds the node to the headers of a request.
    pub(crate) fn address(&self, headers: &mut HeaderMap) {
        let unknown = matches!(self.target, Target::Unidentified).then_some(UNKNOWN);
        if let Some(node) = self.node().cloned().or(unknown) {
            headers.insert(NODE, node);
        }
    }

    /// Takes note of the node of a response. Returns whether the request has missed its node, and is to be sent again at once.
    pub(crate) fn has_missed<Body>(&mut self, response: &Response<Body>, transport: &Transport) -> bool {
        let Some(node) = response.headers().get(NODE) else { return false };
        // A header that is kept would keep the whole buffer of its connection.
        let copy = || HeaderValue::from_bytes(node.as_bytes()).expect("it is a header already");
        let is_refused = response.status() == StatusCode::MISDIRECTED_REQUEST;
        if self.node().is_some() && (!is_refused || self.count_refusal(copy())) {
            return is_refused;
        }
        self.target = match self.target {
            Target::Any | Target::Unidentified => Target::Preferred(copy()),
            Target::Preferred(_) => Target::Required(copy()),
            Target::Required(_) => return false,
        };
        self.refusals.clear();
        transport.set_node(self.node().cloned());
        is_refused
    }

    /// Returns whether the search goes on.
    fn count_refusal(&mut self, node: HeaderValue) -> bool {
        let turns = self.refusals.entry(node).or_default();
        *turns += 1;
        *turns < TURNS_MAX && self.refusals.len() < OTHER_NODES_MAX
    }
}
