//! Lets the show act on the running nodes: cut one off, kill one, start it again, and offer the trial of a partition.

use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use plimsoll_node::config::Sources;
use plimsoll_node::node::RunningNode;
use plimsoll_node::trial::Trial;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use super::nodes::start_one;
use crate::failure::Failure;

/// How long the data of a killed node may be in use still.
const PATIENCE: Duration = Duration::from_secs(20);

/// How soon it is tried again.
const PAUSE: Duration = Duration::from_millis(100);

/// The orders that the owner of the nodes receives.
pub(super) type Orders = mpsc::Receiver<Order>;

/// Sends orders to the owner of the nodes.
pub(super) struct NodeControl(mpsc::Sender<Order>);

/// Something that is to be done to the nodes.
pub(super) struct Order {
    task: Task,
    done: oneshot::Sender<Result<(), Failure>>,
}

enum Task {
    CutLast,
    Heal,
    Kill { place: usize },
    Start { place: usize, settings: Sources },
    OfferTrial(Arc<dyn Trial>),
}

impl NodeControl {
    pub(super) fn new() -> (Self, Orders) {
        let (orders, taken) = mpsc::channel(1);
        (Self(orders), taken)
    }

    pub(super) async fn cut_last(&self) -> Result<(), Failure> {
        self.order(Task::CutLast).await
    }

    pub(super) async fn heal(&self) -> Result<(), Failure> {
        self.order(Task::Heal).await
    }

    /// Kills the node at this index without a graceful shutdown, as a power cut does.
    pub(super) async fn kill(&self, place: usize) -> Result<(), Failure> {
        self.order(Task::Kill { place }).await
    }

    /// Starts it again. No other one may have been killed meanwhile.
    pub(super) async fn start(&self, place: usize, settings: Sources) -> Result<(), Failure> {
        self.order(Task::Start { place, settings }).await
    }

    pub(super) async fn offer_trial(&self, trial: Arc<dyn Trial>) -> Result<(), Failure> {
        self.order(Task::OfferTrial(trial)).await
    }

    async fn order(&self, task: Task) -> Result<(), Failure> {
        let (done, is_done) = oneshot::channel();
        let gone = || Failure::Other(anyhow!("the nodes are stopping"));
        self.0.send(Order { task, done }).await.map_err(|_| gone())?;
        is_done.await.map_err(|_| gone())?
    }
}

impl Order {
    pub(super) async fn carry_out(self, running: &mut Vec<RunningNode>) {
        let Self { task, done } = self;
        let outcome = match task {
            Task::CutLast => {
                if let Some(last) = running.last() {
                    last.set_cut(true);
                }
                Ok(())
            }
            Task::Heal => {
                for node in running {
                    node.set_cut(false);
                }
                Ok(())
            }
            Task::Kill { place } => {
                drop(running.remove(place));
                Ok(())
            }
            Task::Start { place, settings } => start_again(settings).await.map(|node| running.insert(place, node)),
            Task::OfferTrial(trial) => {
                for node in running {
                    node.offer_trial(Arc::clone(&trial));
                }
                Ok(())
            }
        };
        // The show may have been ended.
        let _ = done.send(outcome);
    }
}

/// What a killed node had open is closed a moment later.
async fn start_again(settings: Sources) -> Result<RunningNode, Failure> {
    let begun = Instant::now();
    loop {
        match start_one(&settings).await {
            Err(Failure::Passing { .. }) if begun.elapsed() < PATIENCE => sleep(PAUSE).await,
            started => return started,
        }
    }
}
