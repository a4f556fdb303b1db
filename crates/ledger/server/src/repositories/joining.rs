//! Makes one entry of all the setups and queues of a repository.

use std::collections::BTreeSet;
use std::sync::Arc;

use plimsoll_ledger_domain::whereabouts::RepositoryName;
use plimsoll_scm::Upstream;

use super::setup::{RepositorySettings, RepositorySetup};
use crate::validation::queue_handle::QueueHandle;

/// All that is known about a repository before it is read.
pub(super) struct Entry {
    pub(super) settings: RepositorySettings,
    pub(super) name: Option<RepositoryName>,
    pub(super) upstream: Option<Arc<dyn Upstream>>,
    pub(super) queues: Vec<Arc<QueueHandle>>,
    /// Those of all its setups.
    locations: Vec<String>,
}

/// Joins the setups and queues of one tenant. Each entry comes with a label that no other has, and they are sorted by it.
pub(super) fn join(setups: &[&RepositorySetup], queues: &[&Arc<QueueHandle>]) -> Vec<(String, Entry)> {
    let mut entries = Vec::new();
    for setup in setups {
        add_setup(&mut entries, setup, setups);
    }
    // Those with a name go first, so that the others find their entries.
    let (named, unnamed): (Vec<_>, Vec<_>) =
        queues.iter().copied().partition(|queue| queue.settings.repository.is_some());
    for queue in named.into_iter().chain(unnamed) {
        add_queue(&mut entries, queue);
    }
    entries.sort_by_key(|entry| entry.name.is_none());
    let mut taken = BTreeSet::new();
    let mut labelled = Vec::new();
    for mut entry in entries {
        entry.queues.sort_by(|left, right| left.settings.name.cmp(&right.settings.name));
        let first_queue = entry.queues.first().map(|queue| queue.settings.name.as_str());
        let base = entry.name.as_ref().map(RepositoryName::as_str).or(first_queue).unwrap_or("unnamed");
        let (mut label, mut count) = (base.to_owned(), 1);
        while !taken.insert(label.clone()) {
            count += 1;
            label = format!("{base} ({count})");
        }
        labelled.push((label, entry));
    }
    labelled.sort_by(|(left, _), (right, _)| left.cmp(right));
    labelled
}

fn location_of(setup: &RepositorySetup) -> Option<&str> {
    setup.upstream.as_deref().map(Upstream::location)
}

fn add_setup(entries: &mut Vec<Entry>, setup: &RepositorySetup, all: &[&RepositorySetup]) {
    let location = location_of(setup);
    let mut at_location = all.iter().filter(|other| location.is_some() && location_of(other) == location);
    let name = setup.settings.name.as_deref().or_else(|| at_location.find_map(|other| other.settings.name.as_deref()));
    let index = match (name.map(RepositoryName::new), location) {
        (Some(name), _) => entries.iter().position(|entry| entry.name.as_ref() == Some(&name)),
        (None, Some(location)) => entries.iter().position(|entry| entry.is_at(location)),
        // Nothing could be read from it, and no queue could be found to belong to it.
        (None, None) => return,
    };
    let index = index.unwrap_or_else(|| {
        entries.push(Entry::new(RepositorySettings { name: name.map(str::to_owned), ..setup.settings.clone() }));
        entries.len() - 1
    });
    entries[index].absorb(setup);
}

fn add_queue(entries: &mut Vec<Entry>, queue: &Arc<QueueHandle>) {
    let name = queue.settings.repository.as_deref().map(RepositoryName::new);
    let shares_source = |entry: &Entry| entry.queues.iter().any(|other| Arc::ptr_eq(&other.source, &queue.source));
    let index = (entries.iter().position(|entry| name.is_some() && entry.name == name))
        .or_else(|| entries.iter().position(|entry| entry.is_at(queue.source.location())))
        .or_else(|| entries.iter().position(|entry| name.is_none() && shares_source(entry)));
    let index = index.unwrap_or_else(|| {
        let defaults = RepositorySettings::new(queue.settings.tenant.clone());
        entries.push(Entry::new(RepositorySettings { shows_default_branch: false, poll: None, ..defaults }));
        entries.len() - 1
    });
    let entry = &mut entries[index];
    if entry.name.is_none() {
        entry.name = name;
        entry.settings.name.clone_from(&queue.settings.repository);
    }
    add_new(&mut entry.settings.branches, std::slice::from_ref(&queue.settings.branch));
    entry.queues.push(Arc::clone(queue));
}

impl Entry {
    fn new(settings: RepositorySettings) -> Self {
        let name = settings.name.as_deref().map(RepositoryName::new);
        Self { settings, name, upstream: None, queues: Vec::new(), locations: Vec::new() }
    }

    fn is_at(&self, location: &str) -> bool {
        self.locations.iter().any(|own| own == location)
    }

    /// The first upstream and the first forge win, patterns add up, and the shortest poll counts.
    fn absorb(&mut self, setup: &RepositorySetup) {
        let (own, other) = (&mut self.settings, &setup.settings);
        add_new(&mut own.branches, &other.branches);
        add_new(&mut own.tags, &other.tags);
        own.shows_default_branch |= other.shows_default_branch;
        own.poll = own.poll.into_iter().chain(other.poll).min();
        own.forge = own.forge.take().or_else(|| other.forge.clone());
        self.locations.extend(location_of(setup).map(str::to_owned));
        if self.upstream.is_none() {
            self.upstream.clone_from(&setup.upstream);
        }
    }
}

fn add_new(patterns: &mut Vec<String>, more: &[String]) {
    for pattern in more {
        if !patterns.contains(pattern) {
            patterns.push(pattern.clone());
        }
    }
}
