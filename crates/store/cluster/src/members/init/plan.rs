//! Decides the next step of `plimsoll cluster init` from the answers of one round.

use plimsoll_domain::id::{LedgerId, NodeId};
use plimsoll_domain::planted::{self, Bug};
use plimsoll_wire::peer::management::{InitLedger, InitPromise, InitStage};
use plimsoll_wire::peer::v1::Member;
use thiserror::Error;

/// The answers of one round.
pub(super) struct Survey {
    pub(super) here: NodeId,
    /// This node's promise is among them, unless its disk has failed.
    pub(super) promises: Vec<(Member, InitPromise)>,
    /// The seeds and members that have given no promise, each with the reason.
    pub(super) failures: Vec<String>,
    /// A seed among those failures that belongs to another cluster.
    pub(super) foreign_seed: Option<String>,
    /// Whether members that are only restarting have had the time to do so.
    pub(super) has_waited: bool,
    /// Whether this node has a seed other than itself.
    pub(super) has_other_seed: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// This node becomes ready without the data of a member, and the others join it.
    Start,
    FormLedger {
        founder: NodeId,
    },
    Finish {
        ledger: Option<LedgerId>,
    },
}

/// The cluster is not formed. The call can be repeated in each case.
#[derive(Debug, PartialEq, Eq, Error)]
pub enum InitError {
    #[error("nothing was changed, because all seeds and members have to agree, and these have not: {0}")]
    NoPromise(String),
    #[error(
        "this node is its own only seed, so it cannot tell whether its cluster exists already. Put the other nodes into `seed`, or \
         replace `seed` with `bootstrap = true` for a cluster of one"
    )]
    OnlySeed,
    #[error(
        "{0} and {1} both have data, in separate ledgers, which cannot be merged. Stop one of them, move the folder `ledger` out of \
         its data directory, and start it again"
    )]
    TwoLedgers(String, String),
    #[error(
        "the seed {seed} belongs to another cluster than {members}: both have data, or their setting `cluster` differs. To \
         keep the statuses of both, run `plimsoll artifacts export` at that seed, start it with an empty data directory, and import \
         the files"
    )]
    TwoClusters { members: String, seed: String },
    #[error(
        "{0} runs without the ledger, and other members run with it. Set `only = \"projections\"` on all members or on none. If it \
         is not set there, see the log of that node"
    )]
    WithoutLedger(String),
    #[error(
        "another node has this node's id: one data directory is a copy of the other. Stop both, delete the data directory of the copy, \
         and start them again"
    )]
    CopiedDirectory,
    #[error("{0}")]
    UnfinishedRestore(String),
    #[error("not all members accept writes yet: {0}")]
    Unfinished(String),
}

impl Survey {
    pub(super) fn next_step(&self) -> Result<Step, InitError> {
        let Some((_, own)) = self.promises.iter().find(|(member, _)| member.node == self.here) else {
            return Err(InitError::NoPromise(self.failures.join("; ")));
        };
        self.refuse_two_ledgers()?;
        let ledger = self.ledgers().find_map(|(_, ledger)| ledger.id);
        let lacks_ledger = ledger.is_none() && self.ledgers().next().is_some();
        // A formed cluster stays formed while some of its members are down or refuse writes.
        let is_in_formed_cluster =
            self.is_formed() && !lacks_ledger && own.stage != InitStage::Waiting && self.share_ledger();
        if is_in_formed_cluster && self.has_waited {
            return Ok(Step::Finish { ledger });
        }
        if !self.is_formed() || lacks_ledger {
            self.require_all_promises()?;
        }
        if lacks_ledger && let Some((member, _)) = self.promises.iter().find(|(_, promise)| promise.ledger.is_none()) {
            return Err(InitError::WithoutLedger(member.name()));
        }
        if self.promises.iter().all(|(_, promise)| promise.stage == InitStage::Waiting) {
            return if self.has_other_seed { Ok(Step::Start) } else { Err(InitError::OnlySeed) };
        }
        self.wait_for(|promise| promise.refusal.as_deref())?;
        self.wait_for(|promise| (promise.cluster != own.cluster).then_some("it has another cluster id"))?;
        if lacks_ledger {
            // Concurrent calls choose the same founder. Two founders would refuse each other.
            let founder = self.promises.iter().map(|(member, _)| member.node).fold(self.here, NodeId::min);
            return Ok(Step::FormLedger { founder });
        }
        self.wait_for(|promise| ledger_obstacle(promise.ledger?, ledger))?;
        Ok(Step::Finish { ledger })
    }

    pub(super) fn is_formed(&self) -> bool {
        self.promises.iter().any(|(_, promise)| promise.stage == InitStage::Formed)
    }

    fn ledgers(&self) -> impl Iterator<Item = (&Member, InitLedger)> {
        self.promises.iter().filter_map(|(member, promise)| Some((member, promise.ledger?)))
    }

    fn share_ledger(&self) -> bool {
        let mut ids = self.ledgers().map(|(_, ledger)| ledger.id);
        ids.next().is_none_or(|first| ids.all(|id| id == first))
    }

    fn require_all_promises(&self) -> Result<(), InitError> {
        if let Some(seed) = &self.foreign_seed {
            let members = Vec::from_iter(self.promises.iter().map(|(member, _)| member.name()));
            return Err(InitError::TwoClusters { members: members.join(", "), seed: seed.clone() });
        }
        let mut reasons = self.failures.clone();
        // Members usually have the same seeds, so theirs are only worth naming if this node has reached all of its own.
        if reasons.is_empty() {
            for (member, promise) in self.promises.iter().filter(|(member, _)| member.node != self.here) {
                let unmet = promise.unmet_seeds.iter();
                reasons.extend(unmet.map(|(seed, reason)| format!("the seed {seed} of {}: {reason}", member.name())));
            }
        }
        if reasons.is_empty() || planted::has(Bug::SilentSeedIgnored) {
            return Ok(());
        }
        Err(InitError::NoPromise(reasons.join("; ")))
    }

    /// An empty ledger yields to another by itself.
    fn refuse_two_ledgers(&self) -> Result<(), InitError> {
        let mut used = self.ledgers().filter(|(_, ledger)| ledger.has_events && ledger.id.is_some());
        let Some((first, its_ledger)) = used.next() else { return Ok(()) };
        match used.find(|(_, ledger)| ledger.id != its_ledger.id) {
            Some((second, _)) => Err(InitError::TwoLedgers(first.name(), second.name())),
            None => Ok(()),
        }
    }

    fn wait_for(&self, obstacle: impl Fn(&InitPromise) -> Option<&str>) -> Result<(), InitError> {
        let reasons = self
            .promises
            .iter()
            .filter_map(|(member, promise)| Some(format!("{}: {}", member.name(), obstacle(promise)?)));
        let reasons = Vec::from_iter(reasons);
        if reasons.is_empty() { Ok(()) } else { Err(InitError::Unfinished(reasons.join("; "))) }
    }
}

fn ledger_obstacle(ledger: InitLedger, expected: Option<LedgerId>) -> Option<&'static str> {
    if ledger.id != expected {
        return Some("it has not joined the ledger of the other members");
    }
    (!ledger.accepts_writes).then_some("its ledger accepts no writes")
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::ClusterId;

    use super::*;
    use crate::members::roster::fixture::member;

    const LEDGER: Option<LedgerId> = Some(LedgerId::new(7));
    const NO_LEDGER_YET: InitLedger = InitLedger { id: None, has_events: false, accepts_writes: false };
    const WRITABLE: InitLedger = InitLedger { id: LEDGER, has_events: true, accepts_writes: true };

    /// Nodes 1 to 3, as node 2 sees them.
    fn survey(stage: InitStage, ledger: Option<InitLedger>) -> Survey {
        let promise = InitPromise { cluster: ClusterId::new(1), stage, refusal: None, ledger, unmet_seeds: Vec::new() };
        let promises = (1..=3).map(|node| (member(node, 1), promise.clone())).collect();
        Survey {
            here: NodeId::new(2),
            promises,
            failures: Vec::new(),
            foreign_seed: None,
            has_waited: false,
            has_other_seed: true,
        }
    }

    #[test]
    fn the_cluster_starts_first_and_then_the_lowest_node_forms_the_ledger() {
        assert_eq!(survey(InitStage::Waiting, Some(NO_LEDGER_YET)).next_step(), Ok(Step::Start));
        let founder = NodeId::new(1);
        assert_eq!(survey(InitStage::Started, Some(NO_LEDGER_YET)).next_step(), Ok(Step::FormLedger { founder }));
        assert_eq!(survey(InitStage::Started, Some(WRITABLE)).next_step(), Ok(Step::Finish { ledger: LEDGER }));
        assert_eq!(survey(InitStage::Started, None).next_step(), Ok(Step::Finish { ledger: None }));
    }

    #[test]
    fn a_silent_member_stops_each_step_until_the_cluster_is_formed() {
        let with_silent =
            |stage, ledger| Survey { failures: vec!["lima".to_owned()], ..survey(stage, Some(ledger)) }.next_step();
        let refusal = Err(InitError::NoPromise("lima".to_owned()));
        assert_eq!(with_silent(InitStage::Waiting, NO_LEDGER_YET), refusal);
        assert_eq!(with_silent(InitStage::Started, WRITABLE), refusal);
        assert_eq!(with_silent(InitStage::Formed, NO_LEDGER_YET), refusal);
        assert_eq!(with_silent(InitStage::Formed, WRITABLE), Ok(Step::Finish { ledger: LEDGER }));
    }

    #[test]
    fn a_formed_cluster_without_a_quorum_is_waited_for_only_briefly() {
        let mut survey = survey(InitStage::Formed, Some(InitLedger { accepts_writes: false, ..WRITABLE }));
        assert!(matches!(survey.next_step(), Err(InitError::Unfinished(_))));
        survey.has_waited = true;
        assert_eq!(survey.next_step(), Ok(Step::Finish { ledger: LEDGER }));
    }

    #[test]
    fn a_seed_that_only_another_member_lists_has_to_answer_too() {
        let mut survey = survey(InitStage::Waiting, None);
        survey.promises[0].1.unmet_seeds.push(("lima:7172".to_owned(), "cannot connect".to_owned()));
        assert!(matches!(survey.next_step(), Err(InitError::NoPromise(reason)) if reason.contains("lima:7172")));
    }

    #[test]
    fn a_waiting_node_joins_a_member_that_has_started() {
        let mut survey = survey(InitStage::Waiting, None);
        survey.promises[0].1.stage = InitStage::Formed;
        survey.promises[1].1.refusal = Some("it is still starting".to_owned());
        assert!(matches!(survey.next_step(), Err(InitError::Unfinished(_))));
    }

    #[test]
    fn mistakes_are_refused_before_the_cluster_starts() {
        let alone = Survey { has_other_seed: false, ..survey(InitStage::Waiting, None) };
        assert_eq!(alone.next_step(), Err(InitError::OnlySeed));

        let mut mixed = survey(InitStage::Waiting, Some(NO_LEDGER_YET));
        mixed.promises[2].1.ledger = None;
        assert!(matches!(mixed.next_step(), Err(InitError::WithoutLedger(_))));

        let mut two_ledgers = survey(InitStage::Waiting, Some(WRITABLE));
        two_ledgers.promises[2].1.ledger = Some(InitLedger { id: Some(LedgerId::new(8)), ..WRITABLE });
        assert!(matches!(two_ledgers.next_step(), Err(InitError::TwoLedgers(..))));
    }
}
