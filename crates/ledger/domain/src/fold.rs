//! Folds events into the state. No rules are checked here: an event is already decided.

use std::cell::RefCell;
use std::collections::BTreeMap;

use plimsoll_domain::digester::Digester;

use super::command::CommandId;
use super::environments::{Deployment, EnvironmentName};
use super::event::{Event, EventBody, Origin};
use super::numbers::{Epoch, Sequence};
use super::rows::{self, Key, RetryAnswer, Row, RowChange, Rows, StreamHead};
use super::{directives, environments, epochs, packages, validation};

/// Counts up when there is another type of event, or when events lead to another state than before. Nodes of one version compare their
/// states.
pub const FOLD_VERSION: u64 = 8;

/// How long the answer to a command is kept for retries, at least: seven days after its event.
pub const REMEMBERED_FOR_NANOS: u64 = 7 * 24 * 3_600 * 1_000_000_000;

/// The most answers that one event expires. It is more than one, so that a backlog shrinks.
const EXPIRED_AT_ONCE: usize = 2;

/// The row changes of a tenant's next event.
///
/// # Panics
/// If it is not the next one.
pub(super) fn fold<State: Rows>(state: &State, event: &Event) -> Result<Vec<RowChange>, State::Error> {
    let before = rows::stream_head(state)?;
    assert_eq!(event.sequence, before.last.next(), "events are folded in their order");
    let mut changes = match &event.body {
        EventBody::FoundDone { .. } => Vec::new(),
        &EventBody::EpochBegun { ledger, floor } => {
            epochs::fold(state, Epoch { ledger, first: event.sequence, floor })?
        }
        EventBody::Directives(body) => directives::fold(state, event, body)?,
        EventBody::Packages(body) => packages::fold(state, event, body)?,
        EventBody::Validation(body) => validation::fold(state, body)?,
        EventBody::Environments(body) => environments::fold(state, event, body)?,
        EventBody::Announcements(advance) => advance.fold(),
    };
    epochs::lift_package_versions(state, &mut changes)?;
    let answer = RetryAnswer { command_digest: event.origin.command_digest, by: event.answered_by() };
    changes.push(RowChange::Add(Row::Answer(event.origin.command.clone(), answer)));
    let remembered_from = expire_answers(state, event, before.remembered_from, &mut changes)?;
    changes.push(RowChange::Put(Row::StreamHead(StreamHead {
        last: event.sequence,
        last_at: event.origin.created_at,
        remembered_from,
        history: history(before.history, event),
    })));
    Ok(changes)
}

/// Removes the answers of old commands. Returns the first event whose answer is still kept.
fn expire_answers<State: Rows>(
    state: &State,
    event: &Event,
    from: Sequence,
    changes: &mut Vec<RowChange>,
) -> Result<Sequence, State::Error> {
    let mut from = from.max(Sequence::new(1));
    for _ in 0..EXPIRED_AT_ONCE {
        let Some(Origin { command, created_at, .. }) = state.origin(from)? else { break };
        if created_at.get().saturating_add(REMEMBERED_FOR_NANOS) >= event.origin.created_at.get() {
            break;
        }
        if command != event.origin.command {
            changes.push(RowChange::Remove(Key::Answer(command)));
        }
        from = from.next();
    }
    Ok(from)
}

/// The digest of all events up to one, from that of those before it.
fn history(before: u128, event: &Event) -> u128 {
    let mut digester = Digester::new("plimsoll ledger history 1");
    digester.wide_number(before);
    digester.number(event.sequence.number());
    digester.number(event.origin.created_at.get());
    digester.text(event.origin.actor.as_str());
    match &event.origin.command {
        CommandId::Given(key) => digester.text(key.as_str()),
        CommandId::Drawn(number) => digester.wide_number(*number),
    }
    digester.wide_number(event.origin.command_digest);
    digester.finish_128()
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Applied {
    /// It was the next one.
    Folded,
    /// It was applied before, by a snapshot transfer.
    Known,
    /// Its number is taken, or its predecessor is missing: it was decided on stale state. It has no effect on any node.
    Void,
}

/// An overlay of unwritten events on the state of a tenant.
///
/// It caches its reads of the base state, because commands and events read mostly the same rows.
#[derive(Debug)]
pub struct Draft<'a, State> {
    base: &'a State,
    rows: BTreeMap<Key, Pending>,
    base_rows: RefCell<BTreeMap<Key, Option<Row>>>,
    origins: RefCell<BTreeMap<Sequence, Option<Origin>>>,
}

/// The pending value of a key; `None` removes the row.
#[derive(Debug)]
struct Pending {
    row: Option<Row>,
    /// Whether the base state has no row under the key.
    is_new: bool,
}

impl<'a, State: Rows> Draft<'a, State> {
    pub const fn over(base: &'a State) -> Self {
        let base_rows = RefCell::new(BTreeMap::new());
        Self { base, rows: BTreeMap::new(), base_rows, origins: RefCell::new(BTreeMap::new()) }
    }

    /// Folds an event in, if it is the next one.
    ///
    /// # Errors
    /// The state cannot be read; then the draft is as it was.
    pub fn apply(&mut self, event: &Event) -> Result<Applied, State::Error> {
        let last = rows::stream_head(self)?.last;
        if event.sequence != last.next() {
            let is_known = event.sequence <= last && self.origin(event.sequence)?.as_ref() == Some(&event.origin);
            return Ok(if is_known { Applied::Known } else { Applied::Void });
        }
        for change in fold(self, event)? {
            let (key, row, is_new) = match change {
                RowChange::Add(row) => (row.key(), Some(row), true),
                RowChange::Put(row) => (row.key(), Some(row), false),
                RowChange::Remove(key) => (key, None, false),
            };
            self.rows.entry(key).or_insert(Pending { row: None, is_new }).row = row;
        }
        self.origins.get_mut().insert(event.sequence, Some(event.origin.clone()));
        Ok(Applied::Folded)
    }

    /// The changes in key order, and the cached rows of the base state, with `None` for a missing row.
    pub fn into_changes(self) -> (impl Iterator<Item = RowChange>, BTreeMap<Key, Option<Row>>) {
        let changes = self.rows.into_iter().filter_map(|(key, Pending { row, is_new })| match row {
            Some(row) => Some(if is_new { RowChange::Add(row) } else { RowChange::Put(row) }),
            None => (!is_new).then_some(RowChange::Remove(key)),
        });
        (changes, self.base_rows.into_inner())
    }
}

impl<State: Rows> Rows for Draft<'_, State> {
    type Error = State::Error;

    fn row(&self, key: &Key) -> Result<Option<Row>, State::Error> {
        if let Some(pending) = self.rows.get(key) {
            return Ok(pending.row.clone());
        }
        read_once(&self.base_rows, key, || self.base.row(key))
    }

    fn origin(&self, event: Sequence) -> Result<Option<Origin>, State::Error> {
        read_once(&self.origins, &event, || self.base.origin(event))
    }

    /// These rows are only ever added, so the pending ones are the newest. The base may have got them meanwhile.
    fn untimed_deployments(&self, name: &EnvironmentName, limit: usize) -> Result<Vec<Deployment>, State::Error> {
        let pending = self.rows.range(Key::untimed_deployments(name)).rev();
        let pending = pending.filter_map(|(_, pending)| pending.row.clone()?.into_deployment());
        let mut stored = self.base.untimed_deployments(name, limit)?;
        stored.retain(|stored| !self.rows.contains_key(&Key::Deployment(name.clone(), stored.sequence)));
        Ok(pending.chain(stored).take(limit).collect())
    }

    fn damaged(&self, what: &'static str) -> State::Error {
        self.base.damaged(what)
    }
}

fn read_once<Key: Ord + Clone, Value: Clone, Error>(
    known: &RefCell<BTreeMap<Key, Option<Value>>>,
    key: &Key,
    read: impl FnOnce() -> Result<Option<Value>, Error>,
) -> Result<Option<Value>, Error> {
    if let Some(value) = known.borrow().get(key) {
        return Ok(value.clone());
    }
    let value = read()?;
    known.borrow_mut().insert(key.clone(), value.clone());
    Ok(value)
}
