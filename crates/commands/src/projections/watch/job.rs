//! A job: it acts once for each artifact that enters a selection.
//!
//! Like a controller of Kubernetes, it has two halves and a queue between them. [`super::follower`] reads the change feed, and only queues the
//! artifacts that have changed. [`super::worker`] reads the present state of each, and acts if [`super::entry`] says that it has entered.
//! So a slow command never holds up the feed, and an event that is old by the time of its turn causes nothing.
//!
//! With `--conflicted`, the worker asks [`super::lost`] instead.

use std::cell::RefCell;
use std::path::Path;

use plimsoll_client::Client;
use plimsoll_client::wire::http::v1::Rights;
use tokio::sync::watch;

use super::selection::Selection;
use super::state::{Owner, State};
use crate::failure::Failure;
use crate::printer::Notices;

/// What the two halves share.
pub(super) struct Job {
    pub(super) selection: Selection,
    pub(super) state: RefCell<State>,
    /// A client that reads at least what the feed has told. It is `None` while the job must not act, because the feed is disconnected or
    /// catching up. It is set again whenever the queue may have grown.
    pub(super) reader: watch::Sender<Option<Client>>,
    pub(super) is_stopping: watch::Sender<bool>,
    pub(super) notices: Notices,
}

impl Job {
    pub(super) fn open(selection: Selection, file: Option<&Path>, notices: Notices) -> Result<Self, Failure> {
        let mut state = State::open(file)?;
        if let Some(owner) = state.owner()?.filter(|owner| owner.selection != selection.name()) {
            let known = if owner.selection.is_empty() { "all artifacts" } else { &owner.selection };
            return Err(mismatch(state.file(), &format!("another selection: {known}")));
        }
        let (reader, is_stopping) = (watch::Sender::new(None), watch::Sender::new(false));
        Ok(Self { selection, state: RefCell::new(state), reader, is_stopping, notices })
    }

    /// Asks for the rights of the token, which can be replaced at any time, and refuses those of another tenant.
    pub(super) async fn rights(&self, client: &Client) -> Result<(Rights, Option<Owner>), Failure> {
        let rights = client.rights().await.map_err(Failure::request("ask for the rights of the token"))?;
        let mut state = self.state.borrow_mut();
        let owner = state.owner()?;
        if let Some(Owner { tenant, .. }) = owner.as_ref().filter(|owner| owner.tenant != rights.tenant) {
            let other = format!("the tenant {tenant}, but the token belongs to {}", rights.tenant);
            return Err(mismatch(state.file(), &other));
        }
        Ok((rights, owner))
    }

    pub(super) async fn stopping(&self) {
        // The channel cannot close: the job has its sender.
        let _ = self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await;
    }
}

fn mismatch(file: &Path, owner: &str) -> Failure {
    let detail = format!("the state file {} belongs to {owner}. Give each job a file of its own", file.display());
    Failure::Config { detail }
}
