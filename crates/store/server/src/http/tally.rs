//! How much of a limited resource each client holds.

use std::collections::BTreeMap;

/// It has no entry for a holder of nothing, so it does not grow with the clients that come and go.
pub(super) struct Tally<Holder>(BTreeMap<Holder, usize>);

impl<Holder> Default for Tally<Holder> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<Holder: Ord + Clone> Tally<Holder> {
    pub(super) fn of(&self, holder: &Holder) -> usize {
        self.0.get(holder).copied().unwrap_or_default()
    }

    pub(super) fn total(&self) -> usize {
        self.0.values().sum()
    }

    pub(super) fn add(&mut self, holder: &Holder, amount: usize) {
        *self.0.entry(holder.clone()).or_default() += amount;
    }

    pub(super) fn release(&mut self, holder: &Holder, amount: usize) {
        match self.of(holder) - amount {
            0 => self.0.remove(holder),
            rest => self.0.insert(holder.clone(), rest),
        };
    }
}

#[cfg(test)]
mod fixture {
    impl<Holder> super::Tally<Holder> {
        pub(in crate::http) fn is_empty(&self) -> bool {
            self.0.is_empty()
        }
    }
}
