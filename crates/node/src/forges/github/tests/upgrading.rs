//! Reports to a real ledger, while a member of the cluster speaks an older version and after that.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use plimsoll_cluster::clock::NodeClock;
use plimsoll_cluster::consensus::{Alone, Asking, Consensus, ConsensusOptions, Peers};
use plimsoll_domain::id::{NodeId, Region, TenantId};
use plimsoll_domain::ledger::directives::{
    Command as Directives, DirectiveId, News, PullRequestState, Report, WriteDraft,
};
use plimsoll_domain::ledger::validation::CommitId;
use plimsoll_domain::ledger::{Actor, Command, CommandBody, Expected, Sequence};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_store::engine::memory::Memory;
use plimsoll_store::ledger::{LedgerDisk, LedgerWriter};
use plimsoll_wire::peer::ledger::Question;
use plimsoll_wire::peer::{HAS_LEDGER, NEWEST};

use super::url;
use crate::forge_api::forge::Forge;
use crate::forges::recorder::Recorder;

/// A cluster that is being upgraded.
struct Members {
    alone: Alone,
    are_upgraded: Arc<AtomicBool>,
}

impl Peers for Members {
    fn members(&self) -> Vec<(NodeId, Region)> {
        self.alone.members()
    }

    fn common_version(&self) -> u16 {
        if self.are_upgraded.load(Ordering::SeqCst) { NEWEST } else { HAS_LEDGER }
    }

    fn ask(&self, node: NodeId, question: Question) -> Asking<'_> {
        self.alone.ask(node, question)
    }
}

#[tokio::test(start_paused = true)]
async fn reports_use_the_old_commands_until_all_members_are_upgraded() {
    let (disk, work) = LedgerDisk::new(LedgerWriter::open(Arc::new(Memory::new())).unwrap());
    tokio::spawn(work.run_as_task(|| std::future::ready(())));
    let (node, are_upgraded) = (NodeId::new(1), Arc::new(AtomicBool::new(false)));
    let alone = Alone { node, region: Region::parse("eu").unwrap() };
    let peers = Arc::new(Members { alone, are_upgraded: are_upgraded.clone() });
    let wall_clock = Arc::new(|| UnixNanos::new(1_776_000_000_000_000_000));
    let options =
        ConsensusOptions { node, disk, peers, clock: NodeClock::start(wall_clock), forms_alone: true, seed: 1 };
    let (ledger, _tasks) = Consensus::start(options).await.unwrap();

    let tenant = TenantId::parse("acme").unwrap();
    let [named, unnamed] = [1, 2].map(|number| url("acme/web", number));
    let some = |text: &str| Some(Some(text.to_owned()));
    let draft = WriteDraft { goal: some("text"), pr_url: some(named.as_str()), ..WriteDraft::default() };
    let content = draft.into_content().unwrap();
    let put = Directives::Put { id: DirectiveId::parse("spec").unwrap(), content, expected: Expected::Unsaid };
    let (actor, body) = (Actor::parse("ci").unwrap(), CommandBody::Directives(put));
    ledger.submit(Command { tenant: tenant.clone(), actor, id: ledger.draw_command_id(), body }).await.unwrap();

    let report = async |url: &_, state, news| {
        let updated_at = Some(UnixNanos::new(5));
        let report = Report { url: Clone::clone(url), state, updated_at, repository: None };
        Recorder::new(&ledger, &tenant, Forge::Github).state(ledger.draw_command_id(), report, news).await.unwrap();
    };
    let known = |url| ledger.ledger().pull_request(&tenant, url).unwrap();
    report(&named, PullRequestState::Open, News::Seen).await;
    report(&named, PullRequestState::Closed, News::State).await;
    report(&unnamed, PullRequestState::Merged, News::State).await;
    let seen = known(&named).unwrap();
    assert_eq!((seen.state, seen.since, seen.updated_at), (PullRequestState::Closed, Sequence::new(2), None));
    assert_eq!(known(&unnamed), None);
    let merge = async || {
        Recorder::new(&ledger, &tenant, Forge::Github)
            .merge(unnamed.clone(), CommitId::parse(&"a".repeat(40)).unwrap())
            .await
            .unwrap();
        ledger.ledger().merge_commit(&tenant, &unnamed).unwrap()
    };
    assert_eq!(merge().await, None);

    are_upgraded.store(true, Ordering::SeqCst);
    report(&unnamed, PullRequestState::Merged, News::State).await;
    assert!(known(&unnamed).is_some() && merge().await.is_some());
}
