//! On the leader of the ledger: expires packages, and later drops their files and the parts of ended uploads.
//!
//! A clock that is wrong for a while must end nothing, so a time counts only once it is past for sure: see [`ClockHistory`].

use std::time::Duration;

use plimsoll_cluster::ticker::Ticker;
use plimsoll_domain::clock_history::ClockHistory;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::packages::{
    self, DROPPED_AT_ONCE, EXPIRY_DELAY_MAX, Package, Retention, UploadCommand, UploadId,
};
use plimsoll_ledger_domain::{Command, CommandBody};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_storage::error::Fence;
use thiserror::Error;
use tokio::sync::watch;
use tokio::time::Instant;

use super::PackageOptions;
use crate::ledger::leader::while_leading;

const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// How many packages are read at once.
const PACKAGES_AT_ONCE: usize = 100;

/// How many uploads are read at once.
const UPLOADS_AT_ONCE: usize = 100;

#[derive(Debug, Error)]
enum ExpiryError {
    #[error(transparent)]
    Read(#[from] LedgerError),
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

impl ExpiryError {
    /// Whether it is of one thing alone, such as a damaged row, and others can go on.
    const fn is_of_one(&self) -> bool {
        matches!(self, Self::Read(_) | Self::Submit(SubmitError::Unreadable))
    }
}

/// The delay between a deadline and the removal.
#[derive(Debug, Clone, Copy)]
pub(crate) struct GracePeriod {
    /// For how long files outlive their package.
    files_kept: Duration,
    /// No package waits for less.
    shortest: Duration,
}

impl GracePeriod {
    pub(crate) fn of(options: &PackageOptions) -> Self {
        let shortest =
            options.classes.shortest().unwrap_or(EXPIRY_DELAY_MAX).min(options.files_kept).min(EXPIRY_DELAY_MAX);
        Self { files_kept: options.files_kept, shortest }
    }

    /// That of a package: it waits as long as it was to be kept, and an hour at most. So do its files.
    fn with(self, package: &Package) -> Duration {
        if package.is_expired() { self.files_kept.min(EXPIRY_DELAY_MAX) } else { package.expires_after() }
    }
}

/// Works until it is dropped. `fence` tells why the node takes no writes, if it does not.
pub(crate) async fn run(ledger: Consensus, ticker: Ticker, fence: impl Fn() -> Option<Fence>, grace: GracePeriod) {
    // Followers keep the history too, so that a new leader need not wait for it.
    let history = watch::Sender::new(ClockHistory::default());
    let keep_history = async {
        let begun = Instant::now();
        loop {
            ticker.tick(SWEEP_INTERVAL).await;
            history.send_modify(|history| match fence() {
                None | Some(Fence::Ahead) => history.record(begun.elapsed(), ledger.now()),
                // The clock differs from those of the other members, or has not been compared yet.
                Some(_) => *history = ClockHistory::default(),
            });
        }
    };
    let sweep = while_leading(&ledger, || async {
        let mut readings = history.subscribe();
        while readings.changed().await.is_ok() {
            let history = readings.borrow_and_update().clone();
            if let Err(error) = (Sweep { ledger: &ledger, history: &history, grace }).run().await {
                tracing::warn!(%error, "expired packages are not removed yet");
            }
        }
    });
    tokio::join!(biased; keep_history, sweep);
}

/// One pass over the packages and uploads that are due.
struct Sweep<'a> {
    ledger: &'a Consensus,
    history: &'a ClockHistory,
    grace: GracePeriod,
}

impl Sweep<'_> {
    /// Does all that is due: some for each tenant, in turn.
    async fn run(&self) -> Result<(), ExpiryError> {
        let mut tenants: Vec<TenantId> =
            self.ledger.ledger().stream_heads()?.into_iter().map(|(tenant, _)| tenant).collect();
        while !tenants.is_empty() {
            let mut left = Vec::new();
            for tenant in tenants {
                if skip_unreadable(&tenant, self.at(&tenant).await)? {
                    left.push(tenant);
                }
            }
            tenants = left;
        }
        Ok(())
    }

    /// Does some of what is due for a tenant. Returns whether there may be more.
    async fn at(&self, tenant: &TenantId) -> Result<bool, ExpiryError> {
        let (ledger, mut has_done) = (self.ledger, false);
        for package in self.due_packages(tenant)? {
            has_done |= skip_unreadable(tenant, self.end_package(tenant, &package).await)?;
        }
        for upload in ledger.ledger().due_uploads(tenant, self.past_for(EXPIRY_DELAY_MAX), UPLOADS_AT_ONCE)? {
            has_done |= skip_unreadable(tenant, self.drop_parts(tenant, upload.id).await)?;
        }
        Ok(has_done)
    }

    async fn end_package(&self, tenant: &TenantId, package: &Package) -> Result<bool, ExpiryError> {
        let wanted = next(self.ledger, tenant, package, self.grace.files_kept)?;
        if matches!(&wanted, packages::Command::ChangeRetention { .. }) {
            tracing::info!(%tenant, package = %package.id, name = %package.name, "a package has expired");
        }
        Ok(submit(self.ledger, tenant, wanted).await?)
    }

    async fn drop_parts(&self, tenant: &TenantId, upload: UploadId) -> Result<bool, ExpiryError> {
        let parts = self.ledger.ledger().parts(tenant, upload, DROPPED_AT_ONCE)?;
        let parts = parts.into_iter().map(|(offset, _)| offset).collect();
        let wanted = UploadCommand::DropParts { upload, parts };
        Ok(submit(self.ledger, tenant, packages::Command::Upload(wanted)).await?)
    }

    /// The latest time that has been past for this long. Until one is known, only packages that need not wait are due.
    fn past_for(&self, duration: Duration) -> UnixNanos {
        self.history.past_for(duration).unwrap_or_default()
    }

    /// Packages for which something is due, and has waited long enough.
    fn due_packages(&self, tenant: &TenantId) -> Result<Vec<Package>, LedgerError> {
        let until = self.past_for(self.grace.shortest);
        let (mut due, mut after) = (Vec::new(), None);
        loop {
            let page = self.ledger.ledger().due_packages(tenant, after, until, PACKAGES_AT_ONCE)?;
            after = page.last().and_then(|last| Some((last.due_at()?, last.id)));
            let is_last = page.len() < PACKAGES_AT_ONCE;
            let has_waited = |package: &Package| package.due_at() <= Some(self.past_for(self.grace.with(package)));
            due.extend(page.into_iter().filter(has_waited));
            if is_last || due.len() >= PACKAGES_AT_ONCE {
                return Ok(due);
            }
        }
    }
}

/// Logs and skips an unreadable item, so that the sweep continues.
fn skip_unreadable(tenant: &TenantId, done: Result<bool, ExpiryError>) -> Result<bool, ExpiryError> {
    match done {
        Err(error) if error.is_of_one() => {
            tracing::warn!(%error, %tenant, "cannot read something that has expired: it is not removed yet");
            Ok(false)
        }
        done => done,
    }
}

/// What is to be done next about a package.
fn next(
    ledger: &Consensus,
    tenant: &TenantId,
    package: &Package,
    files_kept: Duration,
) -> Result<packages::Command, LedgerError> {
    if !package.is_expired() {
        let change = Retention::Expired { files_until: ledger.kept_from().after(files_kept) };
        return Ok(packages::Command::ChangeRetention { package: package.id, change });
    }
    let files = ledger.ledger().package_files(tenant, package.id, None, DROPPED_AT_ONCE)?.files;
    let paths = files.into_iter().map(|file| file.path).collect();
    Ok(packages::Command::DropFiles { package: package.id, paths })
}

/// Submits a command as the actor `retention`. Returns `false` if it is refused: a client may have changed the item meanwhile.
async fn submit(ledger: &Consensus, tenant: &TenantId, wanted: packages::Command) -> Result<bool, SubmitError> {
    let actor = Actor::parse("retention").expect("it has no control characters");
    let (tenant, id) = (tenant.clone(), ledger.draw_command_id());
    match ledger.submit(Command { tenant, actor, id, body: CommandBody::Packages(wanted) }).await {
        Ok(_) => Ok(true),
        Err(SubmitError::Refused(refusal)) => {
            tracing::debug!(%refusal, "a package or upload has changed before it was removed");
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests;
