//! Lets tests make a supervised task panic. Only builds with debug assertions have this: those of tests and of the simulator.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use tokio::sync::Notify;

use super::health::Product;

/// Has an entry for each supervised task.
#[derive(Debug, Default)]
pub struct Faults(Vec<(Product, Arc<Notify>)>);

impl Faults {
    pub fn products(&self) -> impl Iterator<Item = Product> {
        self.0.iter().map(|(product, _)| *product)
    }

    /// Makes each running task of a product panic, wherever it happens to wait.
    pub fn strike(&self, product: &str) {
        for (_, fault) in self.0.iter().filter(|(owner, _)| *owner == product) {
            fault.notify_waiters();
        }
    }

    pub(super) fn wrap<State, Task: Future<Output = ()> + Send + 'static, Start: Fn(State) -> Task>(
        &mut self,
        product: Product,
        task: Start,
    ) -> impl Fn(State) -> BoxFuture<'static, ()> + use<State, Task, Start> {
        let fault = Arc::new(Notify::new());
        self.0.push((product, Arc::clone(&fault)));
        move |state| {
            let task = task(state);
            let fault = Arc::clone(&fault);
            let task_or_fault = async move {
                tokio::select! {
                    biased;
                    () = task => {}
                    () = fault.notified() => panic!("on purpose"),
                }
            };
            task_or_fault.boxed()
        }
    }
}
