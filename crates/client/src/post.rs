//! Posting one transition.

use std::borrow::Cow;

use http::StatusCode;
use http::header::{IF_MATCH, IF_NONE_MATCH};
use plimsoll_wire::http::v1::{Accepted, NewTransition};
use tokio::time::Instant;

use crate::ack::Ack;
use crate::attempts::Repeat;
use crate::call::{Answer, Call, Client, decode, unexpected};
use crate::error::Error;
use crate::route::Route;
use crate::transport::header_value;

/// The condition for a transition. The node checks it against its own state.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Precondition {
    /// Nothing.
    #[default]
    Always,
    /// The artifact has this version on the node: `If-Match`.
    Token(String),
    /// The node does not have the artifact: `If-None-Match: *`.
    NotProjected,
}

/// Options for a transition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PostOptions {
    /// The condition for the transition.
    pub precondition: Precondition,
    /// The disks that must have it before the response: `Plimsoll-Ack`. The default is that of [`Client::with_ack`].
    pub ack: Option<Ack>,
}

/// The result of a transition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Posted {
    /// It was accepted now: 201.
    Accepted(Accepted),
    /// It was accepted before, perhaps by an attempt whose response was lost: 200. Only an earlier `occurred_at` changes anything.
    Repeated(Accepted),
}

impl Posted {
    /// The body of the response.
    #[must_use]
    pub const fn body(&self) -> &Accepted {
        match self {
            Self::Accepted(body) | Self::Repeated(body) => body,
        }
    }
}

const PATH: &str = "/projections/transitions";

impl Client {
    /// Posts a transition, and retries if necessary: its `transition_id` makes this safe, on any node.
    ///
    /// With a [`Precondition`], a retry goes to another node only if the transition was certainly not applied.
    /// Otherwise it stays with the same node, because only that one recognises the repetition before it checks the
    /// condition. So 412 means that this transition is not on the responding node now, though a lost attempt may
    /// [still arrive](Error::follows_lost_attempt). The node compares with its own state, and after a switch it can be behind the node from which you read
    /// the version. Read the artifact again, with the same client, before you post again.
    ///
    /// If the client has posted to the artifact before, and you give no `committed_version`, it adds
    /// the latest version that it received: so a later post gets a later time, even on a node whose clock is behind. If
    /// that clock is too far behind (`max_drift`), the node answers `ahead-of-clock`, which is retried, or
    /// beyond a minute 422 with the field `committed_version`.
    ///
    /// # Errors
    /// The transition was rejected, or the retries are exhausted. [`Error::outcome`] says what is known about the
    /// effect.
    pub async fn post(&self, transition: &NewTransition, options: &PostOptions) -> Result<Posted, Error> {
        let mut call = Call::post_json(PATH, &self.after_own_writes(transition), Repeat::Idempotent);
        if let Some(ack) = options.ack.or(self.ack()) {
            ack.add_to(&mut call.headers);
        }
        match &options.precondition {
            Precondition::Always => {}
            Precondition::Token(version) => {
                let value = header_value("the version", &format!("\"{version}\"")).map_err(Error::unsent)?;
                call.headers.insert(IF_MATCH, value);
                call.repeat = Repeat::IdempotentHere;
            }
            Precondition::NotProjected => {
                call.headers.insert(IF_NONE_MATCH, http::HeaderValue::from_static("*"));
                call.repeat = Repeat::IdempotentHere;
            }
        }
        let (route, result) = self.call_somewhere(&call).await;
        let posted = posted(&result?)?;
        self.remember(&route, &posted);
        Ok(posted)
    }

    fn after_own_writes<'a>(&self, transition: &'a NewTransition) -> Cow<'a, NewTransition> {
        let is_silent = transition.committed_version.is_none();
        match self.last_written(&transition.artifact_id).filter(|_| is_silent) {
            Some(written) => {
                let mut transition = transition.clone();
                transition.committed_version = Some(written.committed_version);
                Cow::Owned(transition)
            }
            None => Cow::Borrowed(transition),
        }
    }

    fn remember(&self, route: &Route, posted: &Posted) {
        let mut recent_writes = self.shared().recent_writes();
        match posted {
            Posted::Accepted(answer) => recent_writes.accepted(answer),
            Posted::Repeated(answer) => recent_writes.repeated(answer),
        }
        recent_writes.record_node(route.at, route.node(), Instant::now());
    }
}

fn posted(answer: &Answer) -> Result<Posted, Error> {
    match answer.status {
        StatusCode::CREATED => decode(answer, Repeat::Idempotent).map(Posted::Accepted),
        StatusCode::OK => decode(answer, Repeat::Idempotent).map(Posted::Repeated),
        status => Err(unexpected(status, "neither 200 nor 201", Repeat::Idempotent)),
    }
}
