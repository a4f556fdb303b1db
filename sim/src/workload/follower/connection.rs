//! One connection to the change feed, which is read an event at a time.

use std::net::SocketAddr;
use std::time::Duration;

use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use plimsoll_client::sse;
use serde_json::Value;
use tokio::time::{Instant, sleep, timeout_at};

use crate::client::{Asking, open};
use crate::clock::now;
use crate::history::followed::Version;
use crate::net::Weather;

/// An event of the feed.
pub(super) struct Event {
    pub(super) id: String,
    /// `None` for a `position` event.
    pub(super) change: Option<Change>,
    /// Whether it is a `position` event with the freshness `current`.
    is_current: bool,
}

pub(super) struct Change {
    pub(super) artifact: String,
    pub(super) version: Version,
}

impl Event {
    fn parse(event: &sse::Event) -> Option<Self> {
        let data: Value = serde_json::from_str(event.data.as_ref()?).ok()?;
        let change = match data["artifact_id"].as_str() {
            Some(artifact) => Some(Change { artifact: artifact.to_owned(), version: Version::of(&data)? }),
            None => None,
        };
        Some(Self { id: event.id.clone()?, change, is_current: data["freshness"]["state"] == "current" })
    }

    /// How far the end of the feed was ahead of this event. `None` if the position is valid only at its own node, and does not say.
    pub(super) fn facts_ahead(&self) -> Option<u64> {
        self.id.split('-').nth(3)?.parse().ok()
    }

    /// Whether the reader now has everything that the node had when the connection was opened.
    pub(super) fn is_at_end(&self) -> bool {
        self.is_current || self.facts_ahead() == Some(0)
    }
}

pub(super) struct Connection<'a> {
    pub(super) status: u16,
    weather: &'a Weather,
    /// The follower's end of the connection.
    address: SocketAddr,
    body: Incoming,
    parser: sse::Parser,
    until: Instant,
}

impl<'a> Connection<'a> {
    /// Opens a connection that lasts for the patience of the request, and for its pauses.
    pub(super) async fn open(weather: &'a Weather, asking: Asking<'_>) -> Option<Self> {
        let until = Instant::now() + asking.patience;
        let opened = timeout_at(until, open(weather, &asking)).await.ok()?.ok()?;
        let status = opened.response.status().as_u16();
        let body = opened.response.into_body();
        Some(Self { status, weather, address: opened.address, body, parser: sse::Parser::new(), until })
    }

    /// `None` once the time is up, or the stream has ended.
    ///
    /// # Panics
    /// If the node has sent a malformed event.
    pub(super) async fn next(&mut self) -> Option<Event> {
        loop {
            if let Some(event) = self.parser.next_event() {
                return Some(
                    Event::parse(&event).unwrap_or_else(|| panic!("the feed has a malformed event: {event:?}")),
                );
            }
            let frame = timeout_at(self.until, self.body.frame()).await.ok()??.ok()?;
            self.parser
                .push(&frame.into_data().unwrap_or_default())
                .expect("the events of the feed are within the limits");
        }
    }

    /// Stops reading. The node cannot write meanwhile, as if the buffers of the connection were full.
    pub(super) async fn pause(&mut self, lasting: Duration) {
        self.weather.outages().close_window(self.address, now() + lasting);
        self.until += lasting;
        sleep(lasting).await;
        self.weather.outages().open_window(self.address);
    }
}
