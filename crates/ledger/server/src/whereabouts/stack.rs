//! Stacked pull requests: #2 is merged into the branch of #1, and reaches the trunk when #1 does.
//!
//! After a squash, git has no trace of that. The forge names both branches.

use plimsoll_conventions::history::{History, Presence, Vertex};
use plimsoll_ledger_domain::directives::MergeDescription;
use plimsoll_ledger_domain::whereabouts::PullRequestName;
use plimsoll_ledger_storage::LedgerError;

use super::lookup::Lookup;

/// Branches that are merged back and forth would make a stack without end.
const HEIGHT_MAX: usize = 32;

/// A pull request that has squashed or rebased the branch of a change.
pub(super) struct Carrier {
    pub(super) number: u64,
    pub(super) merge: Vertex,
    /// Whether the branch is known to have had the change at that time. Git cannot tell once the branch is deleted.
    pub(super) is_certain: bool,
}

/// The carriers of a pull request, nearest first. `merge` is its own merge commit, which git lacks once the base branch is deleted.
pub(super) fn carriers(
    lookup: &Lookup<'_>,
    history: &History,
    description: &MergeDescription,
    mut merge: Option<Vertex>,
) -> Result<Vec<Carrier>, LedgerError> {
    let (ledger, tenant) = (lookup.ledger(), lookup.tenant);
    let mut carriers = Vec::new();
    let mut child = description.clone();
    let mut is_certain = true;
    for _ in 0..HEIGHT_MAX {
        if child.base.as_ref().is_none_or(|base| Some(base.as_str()) == history.default_branch()) {
            break;
        }
        // The change may have been reverted on the branch, or dropped by a force push.
        let own_merge = ledger.merge_commit(tenant, &child.url)?.map(|reported| reported.commit);
        let has_it = |parent: &MergeDescription| {
            let head = parent.head_commit.as_ref()?;
            if Some(head) == own_merge.as_ref() {
                return Some(true);
            }
            Some(history.follow_commit(merge?).at(history.find(head.as_str())?).presence == Presence::Present)
        };
        let mut parents = ledger.merges_of_base(tenant, &child)?.into_iter().map(|parent| (has_it(&parent), parent));
        let Some((has_it, parent)) = parents.find(|(has_it, _)| *has_it != Some(false)) else { break };
        is_certain &= has_it.is_some();
        let reported = ledger.merge_commit(tenant, &parent.url)?;
        if let Some(of_parent) = reported.and_then(|reported| history.find(reported.commit.as_str())) {
            // A merge commit needs no help: git knows what it has brought in.
            if merge.is_none_or(|merge| !history.is_ancestor(merge, of_parent)) {
                let number = PullRequestName::of(&parent.url).map(|name| name.number);
                carriers.extend(number.map(|number| Carrier { number, merge: of_parent, is_certain }));
            }
            merge = Some(of_parent);
        }
        child = parent;
    }
    Ok(carriers)
}
