//! Cuts off, hangs, kills and starts nodes, for the demo and for `dev run`.
//!
//! Each node belongs to a thread, which carries out one change at a time. The controller does not wait for the other nodes to notice a change.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use futures_util::future::join_all;
use plimsoll_domain::tokens::TokenEntry;
use plimsoll_node::node::RunningNode;
use plimsoll_node::platform::Engine;
use plimsoll_node::trial::Trial;
use tokio::runtime::{Handle, Runtime};
use tokio::sync::{Notify, mpsc, oneshot};

use super::order::Condition;
use crate::failure::Failure;

/// The stack of a main thread, on which `serve` starts its node.
const STACK_BYTES: usize = 8 * 1024 * 1024;

/// How long the writers of a killed node may take for their last sync.
pub(super) const CLOSING_TIME_MAX: Duration = Duration::from_secs(20);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The nodes, indexed in the order in which they were added.
#[derive(Default)]
pub(super) struct NodeControl {
    threads: Vec<mpsc::Sender<Job>>,
    failed: Arc<Notify>,
}

/// A node from its start to its stop.
pub(super) struct Instance {
    pub(super) node: RunningNode,
    pub(super) executor: Executor,
}

/// The runtime of a node's tasks.
pub(super) enum Executor {
    /// The multi-threaded runtime of the process, on which a node cannot be made to hang.
    Shared(Handle),
    /// A runtime that only the node's thread drives. While it does not, the node hangs: the kernel accepts connections, and no task runs.
    /// Dropping the runtime closes all the node's sockets at once.
    Own { runtime: Runtime, engines: Vec<Arc<dyn Engine>> },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Link {
    Connected,
    Cut,
}

type Job = Box<dyn FnOnce(&mut Host) + Send>;

type Start = Box<dyn Fn(Link) -> Result<Instance, Failure> + Send>;

impl NodeControl {
    /// Adds a node, which is stopped if there is no `instance`. Its thread calls `start` for each later start.
    pub(super) fn add(
        &mut self,
        region: &str,
        instance: Option<Instance>,
        start: impl Fn(Link) -> Result<Instance, Failure> + Send + 'static,
    ) -> Result<(), Failure> {
        let condition = if instance.is_some() { Condition::Running } else { Condition::Stopped };
        let failed = Arc::clone(&self.failed);
        let start = Box::new(start);
        let host = Host { start, condition, link: Link::Connected, instance, failed, tokens: Vec::new() };
        let (sender, jobs) = mpsc::channel(1);
        let builder = thread::Builder::new().name(format!("plimsoll-{region}")).stack_size(STACK_BYTES);
        builder.spawn(move || host.serve(jobs)).context("cannot start a thread")?;
        self.threads.push(sender);
        Ok(())
    }

    /// A node stops as in a crash, without a graceful shutdown.
    pub(super) async fn set_condition(&self, index: usize, condition: Condition) -> Result<(), Failure> {
        self.call(index, move |host| host.set_condition(condition)).await?
    }

    pub(super) async fn kill_all(&self) -> Result<(), Failure> {
        let kills = (0..self.threads.len()).map(|index| self.set_condition(index, Condition::Stopped));
        join_all(kills).await.into_iter().collect()
    }

    /// Cuts one node off and reconnects the others. The cut works in any condition, and survives restarts.
    pub(super) async fn cut(&self, index: usize) -> Result<(), Failure> {
        self.call(index, |host| host.set_link(Link::Cut)).await?;
        for other in (0..self.threads.len()).filter(|other| *other != index) {
            self.call(other, |host| host.set_link(Link::Connected)).await?;
        }
        Ok(())
    }

    pub(super) async fn heal(&self) -> Result<(), Failure> {
        for index in 0..self.threads.len() {
            self.call(index, |host| host.set_link(Link::Connected)).await?;
        }
        Ok(())
    }

    /// The managed tokens that the nodes had when they were last stopped.
    pub(super) async fn managed_tokens(&self) -> Result<Vec<TokenEntry>, Failure> {
        let mut tokens = Vec::new();
        for index in 0..self.threads.len() {
            tokens.extend(self.call(index, |host| host.tokens.clone()).await?);
        }
        Ok(tokens)
    }

    /// Gives managed tokens to all running nodes.
    pub(super) async fn add_managed_tokens(&self, tokens: &[TokenEntry]) -> Result<(), Failure> {
        for index in 0..self.threads.len() {
            let tokens = tokens.to_vec();
            self.call(index, |host| host.instance.as_ref().map_or(Ok(()), |node| node.add_managed_tokens(tokens)))
                .await??;
        }
        Ok(())
    }

    pub(super) async fn offer_trial(&self, trial: Arc<dyn Trial>) -> Result<(), Failure> {
        for index in 0..self.threads.len() {
            let trial = Arc::clone(&trial);
            self.call(index, move |host| host.offer_trial(trial)).await?;
        }
        Ok(())
    }

    /// Waits until a node on the shared runtime has ended by itself.
    pub(super) async fn failed(&self) {
        self.failed.notified().await;
    }

    /// Returns the running nodes for a graceful shutdown. They must be on the shared runtime, which outlives their threads.
    pub(super) async fn into_running(self) -> Vec<RunningNode> {
        let mut running = Vec::new();
        for index in 0..self.threads.len() {
            // A thread that has panicked has dropped its node.
            if let Ok(Some(instance)) = self.call(index, |host| host.instance.take()).await {
                running.push(instance.node);
            }
        }
        running
    }

    /// Runs `work` on the thread of a node.
    async fn call<Outcome: Send + 'static>(
        &self,
        index: usize,
        work: impl FnOnce(&mut Host) -> Outcome + Send + 'static,
    ) -> Result<Outcome, Failure> {
        let (done, outcome) = oneshot::channel::<Outcome>();
        let job: Job = Box::new(move |host: &mut Host| {
            // A signal may have cancelled the caller.
            let _ = done.send(work(host));
        });
        // If this fails, `done` is dropped, and the next line reports it.
        let _ = self.threads[index].send(job).await;
        Ok(outcome.await.context("the thread of a node has panicked")?)
    }
}

/// The state of a node's thread.
struct Host {
    start: Start,
    condition: Condition,
    link: Link,
    instance: Option<Instance>,
    failed: Arc<Notify>,
    /// The node's managed tokens at its last stop.
    tokens: Vec<TokenEntry>,
}

impl Host {
    fn serve(mut self, mut jobs: mpsc::Receiver<Job>) {
        loop {
            let job = match (&mut self.instance, self.condition) {
                (Some(instance), Condition::Running) => instance.run_until_job(&mut jobs, &self.failed),
                _ => jobs.blocking_recv(),
            };
            let Some(job) = job else { return };
            job(&mut self);
        }
    }

    fn set_condition(&mut self, condition: Condition) -> Result<(), Failure> {
        if condition == Condition::Stopped {
            if let Some(instance) = self.instance.take() {
                self.tokens = instance.node.managed_tokens();
                instance.kill()?;
            }
        } else if self.instance.is_none() {
            self.instance = Some((self.start)(self.link)?);
        }
        self.condition = condition;
        Ok(())
    }

    fn set_link(&mut self, link: Link) {
        self.link = link;
        if let Some(instance) = &self.instance {
            instance.node.set_cut(link == Link::Cut);
        }
    }

    fn offer_trial(&self, trial: Arc<dyn Trial>) {
        if let Some(instance) = &self.instance {
            instance.node.offer_trial(trial);
        }
    }
}

impl Instance {
    fn run_until_job(&mut self, jobs: &mut mpsc::Receiver<Job>, failed: &Notify) -> Option<Job> {
        let Self { node, executor } = self;
        match executor {
            Executor::Own { runtime, .. } => runtime.block_on(jobs.recv()),
            Executor::Shared(runtime) => runtime.block_on(async {
                tokio::select! {
                    biased;
                    // A failure is reported even if the next job would kill the node.
                    () = node.ended() => failed.notify_one(),
                    job = jobs.recv() => return job,
                }
                jobs.recv().await
            }),
        }
    }

    fn add_managed_tokens(&self, tokens: Vec<TokenEntry>) -> Result<(), Failure> {
        let adding = self.node.add_managed_tokens(tokens);
        let added = match &self.executor {
            Executor::Own { runtime, .. } => runtime.block_on(adding),
            Executor::Shared(runtime) => runtime.block_on(adding),
        };
        Ok(added.context("cannot store the managed tokens")?)
    }

    /// With its own runtime, the node has closed its engines on return, so the data can be opened again or deleted. On the shared
    /// runtime, they close a moment later.
    fn kill(self) -> Result<(), Failure> {
        let Self { node, executor } = self;
        let context = match &executor {
            Executor::Shared(runtime) => runtime.enter(),
            Executor::Own { runtime, .. } => runtime.enter(),
        };
        drop(node);
        drop(context);
        let Executor::Own { runtime, engines } = executor else { return Ok(()) };
        runtime.shutdown_timeout(CLOSING_TIME_MAX);
        let begun = Instant::now();
        while engines.iter().any(|engine| Arc::strong_count(engine) > 1) {
            if begun.elapsed() > CLOSING_TIME_MAX {
                return Err(anyhow!("the node has not closed its data after {} s", CLOSING_TIME_MAX.as_secs()).into());
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }
}
