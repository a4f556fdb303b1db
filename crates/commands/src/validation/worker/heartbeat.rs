//! Renews the lease on an attempt, and streams the build's output with the renewals.

use std::pin::pin;
use std::time::Duration;

use plimsoll_client::wire::http::v1::{Assignment, RenewLease};
use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Client, Error};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::output::Output;

/// The time between renewals while there is new output, or while they fail. It is a quarter of the shortest lease.
const INTERVAL_MIN: Duration = Duration::from_millis(250);

/// The renewals of one lease. They are sent only while one of its methods is awaited, which may be cancelled at any time.
pub(super) struct Heartbeat<'a> {
    client: &'a Client,
    assignment: &'a Assignment,
    secret: &'a str,
    output: Output,
    /// The offset up to which the nodes have the output.
    acknowledged: u64,
    is_preparing: bool,
    /// The time of the next renewal if there is new output.
    earliest: Instant,
    /// Its time otherwise.
    latest: Instant,
}

impl<'a> Heartbeat<'a> {
    /// The first renewal is due at once: after a repeated take, part of the lease has passed.
    pub(super) fn new(client: &'a Client, assignment: &'a Assignment, secret: &'a str, output: Output) -> Self {
        let now = Instant::now();
        Self { client, assignment, secret, output, acknowledged: 0, is_preparing: true, earliest: now, latest: now }
    }

    /// Makes a renewal due that tells the nodes that the command runs.
    pub(super) fn announce_start(&mut self) {
        self.is_preparing = false;
        self.earliest = Instant::now();
        self.latest = self.earliest;
    }

    /// Renews the lease until a node answers `lease-lost`.
    pub(super) async fn until_lost(&mut self) -> Error {
        loop {
            sleep_until(self.earliest).await;
            let _ = timeout_at(self.latest, self.output.grown_beyond(self.acknowledged)).await;
            let sent_at = Instant::now();
            let interval = match self.renew().await {
                Ok(()) => Duration::from_secs(self.assignment.lease_s) / 4,
                Err(error) if error.kind() == Some(Kind::LeaseLost) => return error,
                Err(_) => INTERVAL_MIN,
            };
            self.earliest = sent_at + INTERVAL_MIN;
            self.latest = sent_at + interval;
        }
    }

    /// Renews the lease during a step that has to complete even without it. A successful finish, for one, ends the lease before its
    /// response arrives.
    pub(super) async fn during<Step: Future>(&mut self, step: Step) -> Step::Output {
        let mut step = pin!(step);
        tokio::select! {
            biased;
            // A step that is done needs no further renewal.
            done = &mut step => done,
            _ = self.until_lost() => step.await,
        }
    }

    async fn renew(&mut self) -> Result<(), Error> {
        let (output_offset, output) = self.output.chunk_from(self.acknowledged);
        let renewal = RenewLease {
            lease: self.secret.to_owned(),
            preparing: self.is_preparing,
            url: None,
            output,
            output_offset,
        };
        self.client.renew_lease(self.assignment, &renewal).await?;
        self.acknowledged = output_offset + renewal.output.len() as u64;
        Ok(())
    }
}
