//! Retention: a package is kept until its expiry time, which can be extended, and for as long as it is on hold or an environment
//! retains it.
//!
//! An expired package is hidden. Its files are dropped later (see `dropping`), and until then it can be restored.

use plimsoll_domain::timestamp::UnixNanos;

use super::Event;
use super::command::Command;
use super::facet::Facet;
use super::package::{Package, Retention};
use crate::event::{self, EventBody};
use crate::rows::{Key, Row, RowChange, Rows};
use crate::ruling::{Refusal, Ruling};

pub(super) fn judge<State: Rows>(
    state: &State,
    package: &Package,
    wanted: &Retention,
    now: UnixNanos,
) -> Result<Ruling, State::Error> {
    let exists = match wanted {
        Retention::Restored { .. } => package.is_expired() && has_all_files(state, package)?,
        _ => !package.is_expired(),
    };
    Ok(if exists { judge_present(package, wanted, now) } else { Ruling::Refused(Refusal::NotThere) })
}

/// Whether all files of an expired package are there yet: nothing has changed it since it expired.
fn has_all_files<State: Rows>(state: &State, package: &Package) -> Result<bool, State::Error> {
    let change = Retention::Expired { files_until: UnixNanos::default() };
    let expiry = Command::ChangeRetention { package: package.id, change }.digest();
    Ok(state.origin(package.changed_by)?.is_some_and(|last| last.command_digest == expiry))
}

fn judge_present(package: &Package, wanted: &Retention, now: UnixNanos) -> Ruling {
    let is_unchanged = match wanted {
        Retention::Extended { expires_at, .. } | Retention::Restored { expires_at, .. } => {
            if package.expires_at.is_none_or(|present| present >= *expires_at) {
                return Ruling::Refused(Refusal::NotLater { present: package.expires_at });
            }
            false
        }
        Retention::Held(reason) => package.hold.as_ref() == Some(reason),
        Retention::Released => package.hold.is_none(),
        Retention::Expired { .. } => {
            if package.due_at().is_none_or(|due| due > now) {
                return Ruling::Refused(Refusal::NotDue);
            }
            false
        }
    };
    if is_unchanged {
        return Ruling::AlreadyDone(package.changed_by);
    }
    Ruling::Event(EventBody::Packages(Event::RetentionChanged { package: package.id, change: wanted.clone() }))
}

pub(super) fn fold(package: &Package, event: &event::Event, change: &Retention) -> Vec<RowChange> {
    let mut changed = package.clone();
    let (mut unlisted, mut listed) = (Vec::new(), Vec::new());
    match change {
        Retention::Extended { expires_at, .. } => changed.expires_at = Some(*expires_at),
        Retention::Held(reason) => changed.hold = Some(reason.clone()),
        Retention::Released => changed.hold = None,
        Retention::Expired { files_until } => {
            changed.files_until = Some(*files_until);
            unlisted = Facet::of(package);
        }
        Retention::Restored { expires_at, .. } => {
            (changed.expires_at, changed.files_until) = (Some(*expires_at), None);
            listed = Facet::of(package);
        }
    }
    let unlisted = unlisted.into_iter().map(|facet| RowChange::Remove(Key::Listed(facet, package.created_by)));
    let listed = listed.into_iter().map(|facet| RowChange::Add(Row::Listed(facet, package.created_by, package.id)));
    unlisted.chain(listed).chain(replaced(package, changed, event)).collect()
}

/// Replaces a package's row with its next version, and updates the index of due times.
pub(crate) fn replaced(before: &Package, after: Package, event: &event::Event) -> Vec<RowChange> {
    let after = Package { version: before.version.next(), changed_by: event.sequence, ..after };
    let (was_due, is_due) = (before.due_at(), after.due_at());
    let mut changes = Vec::with_capacity(3);
    if was_due != is_due {
        changes.extend(was_due.map(|due| RowChange::Remove(Key::Due(due, before.id))));
        changes.extend(is_due.map(|due| RowChange::Add(Row::Due(due, before.id))));
    }
    changes.push(RowChange::Put(Row::Package(after)));
    changes
}
