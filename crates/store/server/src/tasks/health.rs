//! Which products of a node are down because a task has panicked.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::metrics::text_format::{counter, gauge};

/// The name of a product in errors, `status` and metrics.
pub type Product = &'static str;

/// The tasks of the consensus are supervised as a product of this name.
pub const LEDGER: Product = "ledger";

/// Has an entry for each product with a supervised task.
#[derive(Debug, Default)]
pub struct Health(Mutex<BTreeMap<Product, Failures>>);

#[derive(Debug, Default)]
struct Failures {
    /// The tasks that wait for their restart.
    waiting: u32,
    total: u64,
}

impl Health {
    /// Makes the metrics of a product start at zero, so that Prometheus sees its first failure as an increase.
    pub(super) fn register(&self, product: Product) {
        self.0.lock().entry(product).or_default();
    }

    /// Counts a panic that takes nothing down.
    pub fn count_panic(&self, product: Product) {
        self.0.lock().entry(product).or_default().total += 1;
    }

    pub(super) fn task_failed(&self, product: Product) {
        let mut products = self.0.lock();
        let failures = products.entry(product).or_default();
        failures.waiting += 1;
        failures.total += 1;
    }

    pub(super) fn task_restarted(&self, product: Product) {
        self.0.lock().entry(product).or_default().waiting -= 1;
    }

    /// Says which of these products are down, if any is.
    pub fn trouble(&self, is_wanted: impl Fn(Product) -> bool) -> Option<String> {
        let products = self.0.lock();
        let down = products.iter().filter(|(product, failures)| failures.waiting > 0 && is_wanted(product));
        let names: Vec<Product> = down.map(|(product, _)| *product).collect();
        (!names.is_empty()).then(|| format!("down until a failed task has restarted: {}", names.join(", ")))
    }

    pub(crate) fn render(&self, text: &mut String) {
        let products = self.0.lock();
        gauge(text, "plimsoll_product_down", "1 while a task of the subsystem waits for its restart after a panic.")
            .by("product", products.iter().map(|(product, failures)| (product, u8::from(failures.waiting > 0))));
        counter(text, "plimsoll_product_failures_total", "Panics in the tasks of the subsystem.")
            .by("product", products.iter().map(|(product, failures)| (product, failures.total)));
    }
}
