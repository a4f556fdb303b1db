//! Follows the deployments of a tenant for one consumer, while this node leads the ledger.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::slice;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use plimsoll_domain::id::{Actor, TenantId};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::announcements::{Advance, Baseline, Consumer, Cursor};
use plimsoll_ledger_domain::environments::Environment;
use plimsoll_ledger_domain::{Command, CommandBody, EventBody, Sequence};
use plimsoll_ledger_storage::{LedgerError, unfoldable};
use plimsoll_server::http::remote_server::Dialer;
use plimsoll_wire::http::v1::SourceKind;
use thiserror::Error;
use tokio::task::yield_now;
use tokio::time::sleep;

use super::commenter::{Commenter, Writes};
use super::rollout::Context;
use super::webhook_event;
use crate::environments::order::short_name;
use crate::environments::state::AllEnvironments;
use crate::forges::comments::Comments;
use crate::forges::state::Forges;
use crate::ledger::leader::while_leading;
use crate::validation::leader::webhooks::Webhook;

/// New events are read in batches at least this far apart.
const BATCH_INTERVAL: Duration = Duration::from_millis(250);

/// The pause after the ledger has failed.
const RESTART_PAUSE: Duration = Duration::from_secs(2);

/// The most events, and the most bytes, that are read before other tasks run.
const PAGE_MAX: (usize, usize) = (1_000, 1 << 20);

/// A cursor is stored after this many events without a deployment, so that the next leader need not read them again.
const UNSTORED_EVENTS_MAX: u64 = 100_000;

/// An older deployment is no news: its consumer was turned off meanwhile. An outage over a weekend is shorter.
const NEWS_AGE_MAX: Duration = Duration::from_secs(3 * 86_400);

pub(crate) struct Announcer {
    context: Context,
    audience: Audience,
    started_at: UnixNanos,
}

enum Audience {
    PullRequests(Box<Commenter>),
    Webhook(Arc<Webhook>),
}

/// After such an error, the announcer starts again from its stored cursor.
#[derive(Debug, Error)]
enum FollowError {
    #[error("cannot read the ledger: {0}")]
    Read(#[from] LedgerError),
    #[error(transparent)]
    Submit(#[from] SubmitError),
}

/// What all announcers of a node share.
#[derive(Clone)]
pub(crate) struct Announcers {
    pub(crate) forges: Arc<Forges>,
    pub(crate) environments: Arc<AllEnvironments>,
    pub(crate) ledger: Consensus,
    pub(crate) started_at: UnixNanos,
}

impl Announcers {
    /// An announcer for each repository with `comment`.
    pub(crate) fn of_repositories(&self, dialer: &Dialer) -> Vec<Announcer> {
        let mut announcers = Vec::new();
        for repository in self.forges.repositories.all() {
            let Some(options) = repository.settings.forge.as_ref().filter(|forge| !forge.comment.is_empty()) else {
                continue;
            };
            let tenant = &repository.settings.tenant;
            let forge = Comments::new(options.clone(), self.forges.client(tenant, &options.account, dialer));
            let commenter = Commenter::new(Arc::clone(repository), forge);
            let name = format!("comments:{}", repository.name.as_ref().unwrap_or(&options.path));
            announcers.extend(self.announcer(tenant, name, Audience::PullRequests(Box::new(commenter))));
        }
        announcers
    }

    /// Runs an announcer for each tenant of a webhook, including tenants that get their first token later.
    pub(crate) async fn run_webhook(self, webhook: Arc<Webhook>) {
        let access = &self.forges.app.access;
        let mut served = BTreeSet::new();
        let mut running = FuturesUnordered::new();
        loop {
            let tokens_changed = access.tokens_changed();
            let tenants = webhook.options.tenant.clone().map_or_else(|| access.tenants(), |only| [only].into());
            for tenant in &tenants - &served {
                let name = format!("webhook:{}", webhook.options.name);
                if let Some(announcer) = self.announcer(&tenant, name, Audience::Webhook(Arc::clone(&webhook))) {
                    running.push(async move { announcer.run().await });
                }
                served.insert(tenant);
            }
            tokio::select! {
                biased;
                () = tokens_changed => {}
                Some(()) = running.next() => {}
            }
        }
    }

    fn announcer(&self, tenant: &TenantId, name: String, audience: Audience) -> Option<Announcer> {
        let health = self.forges.reports.sources.get(tenant, SourceKind::Announcer, &name);
        let consumer = Consumer::parse(name).inspect_err(|rule| health.failed(format_args!("its name {rule}"))).ok()?;
        let context = Context {
            all: Arc::clone(&self.environments),
            ledger: self.ledger.clone(),
            tenant: tenant.clone(),
            consumer,
            health,
        };
        Some(Announcer { context, audience, started_at: self.started_at })
    }
}

impl Announcer {
    /// Runs for ever.
    pub(crate) async fn run(&self) {
        while_leading(&self.context.ledger, || self.follow_with_restarts()).await;
    }

    async fn follow_with_restarts(&self) {
        loop {
            let Err(error) = self.follow().await;
            self.context.health.failed(error);
            sleep(RESTART_PAUSE).await;
        }
    }

    async fn follow(&self) -> Result<Infallible, FollowError> {
        let Context { ledger, tenant, .. } = &self.context;
        // After a failure, a cursor may have been stored without an answer.
        ledger.catch_up_with_latest().await?;
        let mut cursor = self.cursor().await?;
        let mut read_up_to = cursor.up_to;
        self.context.succeeded();
        let mut progress = ledger.watch_progress();
        loop {
            progress.mark_unchanged();
            let page = ledger
                .ledger()
                .events(tenant, read_up_to, PAGE_MAX, |event| event.kind.subject_kind == "environment")?;
            for event in page.events {
                if let EventBody::Environments(body) = event.event().map_err(unfoldable)?.body
                    && let Some(environment) = body.deployed()
                    && let Some(advance) =
                        self.announce(environment, Cursor { up_to: event.sequence, ..cursor.clone() }).await?
                {
                    cursor = self.store(advance).await?;
                }
            }
            if page.up_to.number() >= cursor.up_to.number() + UNSTORED_EVENTS_MAX {
                cursor = self.store(Advance { cursor: Cursor { up_to: page.up_to, ..cursor }, baseline: None }).await?;
            }
            if page.up_to == read_up_to {
                sleep(BATCH_INTERVAL).await;
                // `ledger` holds the sender, so the channel cannot close.
                let _has_applied = progress.changed().await;
            }
            read_up_to = page.up_to;
            yield_now().await;
        }
    }

    /// A new consumer begins at the start of this node, as a deployment can arrive before its cursor is stored.
    async fn cursor(&self) -> Result<Cursor, FollowError> {
        let Context { ledger, tenant, consumer, .. } = &self.context;
        if let Some(stored) = consumer.cursor(&ledger.ledger().tenant(tenant))? {
            return Ok(stored);
        }
        let mut up_to = ledger.ledger().stream_head(tenant)?.last;
        while ledger.ledger().event(tenant, up_to)?.is_some_and(|event| event.origin.created_at >= self.started_at) {
            up_to = Sequence::new(up_to.number() - 1);
            yield_now().await;
        }
        let cursor = Cursor { consumer: consumer.clone(), since: self.started_at, up_to };
        Ok(self.store(Advance { cursor, baseline: None }).await?)
    }

    /// Returns what to store, or `None` if the deployment does not concern this consumer.
    async fn announce(&self, environment: &Environment, cursor: Cursor) -> Result<Option<Advance>, LedgerError> {
        let (context, deployment) = (&self.context, &environment.current);
        if context.environments()?.is_hidden(environment)? {
            return Ok(None);
        }
        let is_news =
            deployment.deployed_at >= cursor.since && context.ledger.now().since(deployment.deployed_at) < NEWS_AGE_MAX;
        let rollout = match &self.audience {
            Audience::PullRequests(commenter) => {
                let name = short_name(environment).unwrap_or_else(|| environment.name.clone());
                if !commenter.lists(&name) {
                    return Ok(None);
                }
                let found = context.rollout(slice::from_ref(&commenter.repository), environment, name).await?;
                let Some(rollout) = found else { return Ok(None) };
                let writes = if is_news && !rollout.is_first { Writes::All } else { Writes::EditsOnly };
                commenter.announce(context, &rollout, writes).await?;
                Some(rollout)
            }
            Audience::Webhook(webhook) => {
                let repositories = context.all.repositories.of(&context.tenant);
                let rollout = context.rollout(repositories, environment, environment.name.clone()).await?;
                if is_news {
                    webhook.deliver(&webhook_event::message(context, environment, rollout.as_ref()).await?).await;
                    context.succeeded();
                }
                rollout
            }
        };
        let baseline =
            rollout.map(|rollout| Baseline { environment: rollout.environment, subject: deployment.subject.clone() });
        Ok(Some(Advance { cursor, baseline }))
    }

    async fn store(&self, advance: Advance) -> Result<Cursor, SubmitError> {
        let Context { ledger, tenant, .. } = &self.context;
        let actor = Actor::parse("announcer").expect("it has no control characters");
        let body = CommandBody::Announcements(advance.clone());
        ledger.submit(Command { tenant: tenant.clone(), actor, id: ledger.draw_command_id(), body }).await?;
        Ok(advance.cursor)
    }
}
