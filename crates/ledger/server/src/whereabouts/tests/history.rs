//! A node in memory with both planes and two branches of one repository, and what a team does to them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use plimsoll_cluster::clock::NodeClock;
use plimsoll_domain::digest::Digest;
use plimsoll_domain::id::{Actor, ArtifactId, Author, TenantId};
use plimsoll_domain::projection::{Draft, Expectation, RefDraft, Submission};
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::directives::{self, DirectiveId, PullRequestState, PullRequestUrl, WriteDraft};
use plimsoll_ledger_domain::environments::{self, EnvironmentName, Target};
use plimsoll_ledger_domain::packages::{self, CreateDraft, Manifest, PackageId, Reason, Retention, Subject, Texts};
use plimsoll_ledger_domain::validation::{Action, AttemptEnd, AttemptId, AttemptOutcome, CommitId, Label, QueueName};
use plimsoll_ledger_domain::{Command, CommandBody, Expected, Version};
use plimsoll_ledger_wire::http::v1::Whereabouts;
use plimsoll_scm::FakeRepository;
use plimsoll_storage::engine::memory::Memory;
use plimsoll_storage::options::{Options, WallClock};
use plimsoll_storage::projection::Projections;
use plimsoll_wire::record::v1::StoredIdentity;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::environments::kept_list::{KeptLists, ListedEnvironment};
use crate::environments::settings::ConfiguredEnvironments;
use crate::environments::view::Environments;
use crate::repositories::all::Repositories;
use crate::sole_voter;
use crate::validation::ingest::{Ingest, ingest};
use crate::validation::queue_handle::QueueHandle;
use crate::validation::queues::Queues;
use crate::validation::{QueueSettings, QueueSetup};
use crate::whereabouts::answer;
use crate::whereabouts::lookup::{Indexes, Lookup};

pub(super) const PULL_REQUESTS: RangeInclusive<u64> = 1..=3;

/// The queues, and the names of their branches.
pub(super) const QUEUES: [&str; 2] = ["main", "release"];

const NOW: UnixNanos = UnixNanos::new(1_776_000_000_000_000_000);

/// An `age` counts back from the newest commit or package. An operation that makes no sense at its time does nothing.
#[derive(Debug, Clone, Copy)]
pub(super) enum Operation {
    Direct(u64),
    Track {
        artifact: u8,
        number: u64,
    },
    Retire(u8),
    Close(u64),
    /// A second merge is a backport, or follows a revert.
    Merge {
        number: u64,
        queue: usize,
        style: Style,
    },
    /// Reports the first merge.
    ReportMerge(u64),
    Revert {
        number: u64,
        queue: usize,
        by_forge: bool,
    },
    /// A force push, unless nothing is dropped.
    Push {
        queue: usize,
        dropped: usize,
    },
    Build {
        queue: usize,
        is_green: bool,
    },
    Package {
        name: u8,
        age: usize,
        digits: usize,
    },
    Expire(usize),
    Restore(usize),
    DeletePackage(usize),
    Deploy {
        environment: u8,
        age: usize,
        is_package: bool,
    },
    DeleteEnvironment(u8),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    Squash,
    MergeCommit,
    /// The title has no number.
    Rebase,
}

/// What the author of a commit meant. The oracle knows this, and so reads no titles.
#[derive(Debug, Clone)]
pub(super) struct Intent {
    pub(super) number: u64,
    /// `None` for a revert.
    pub(super) style: Option<Style>,
    title: String,
}

pub(super) struct History {
    pub(super) tenant: TenantId,
    pub(super) consensus: Consensus,
    pub(super) projections: Projections,
    pub(super) intents: BTreeMap<CommitId, Intent>,
    queues: Queues,
    lists: KeptLists,
    repository: Arc<FakeRepository>,
    commits: Vec<CommitId>,
    packages: Vec<PackageId>,
    first_merges: BTreeMap<u64, CommitId>,
    operations: u64,
    _running: (JoinSet<()>, watch::Sender<bool>),
}

pub(super) fn url_of(number: u64) -> PullRequestUrl {
    PullRequestUrl::parse(&format!("https://github.com/acme/web/pull/{number}")).unwrap()
}

fn branch(queue: usize) -> String {
    format!("refs/heads/{}", QUEUES[queue])
}

fn artifact_id(artifact: u8) -> String {
    format!("spec-{artifact}")
}

fn environment_name(environment: u8) -> EnvironmentName {
    EnvironmentName::parse(format!("region-{environment}")).unwrap()
}

fn recent<Item: Clone>(items: &[Item], age: usize) -> Option<Item> {
    items.iter().rev().nth(age).cloned()
}

impl History {
    pub(super) async fn start() -> Self {
        let (mut tasks, node, tenant) = (JoinSet::new(), sole_voter::NODE, TenantId::parse("acme").unwrap());
        let wall_clock: WallClock = Arc::new(|| NOW);
        let (fresh, options) = (StoredIdentity { node, incarnation: 1 }, Options::unlimited(Arc::clone(&wall_clock)));
        let (projections, writer) = Projections::open(Arc::new(Memory::new()), fresh, &options).unwrap();
        tasks.spawn(writer.run_as_tasks(|| async {}));

        let options = sole_voter::options(Memory::new(), NodeClock::start(wall_clock), &mut tasks);
        let consensus = sole_voter::start(options, &mut tasks).await;

        let (repository, (stop, stopping)) = (Arc::new(FakeRepository::default()), watch::channel(false));
        let setup = |queue: usize| {
            let defaults = QueueSettings::new(tenant.clone(), QueueName::parse(QUEUES[queue]).unwrap());
            let settings =
                QueueSettings { repository: Some("acme/web".to_owned()), branch: QUEUES[queue].to_owned(), ..defaults };
            QueueSetup::new(settings, Arc::<FakeRepository>::clone(&repository), None)
        };
        let queues = Queues::new(vec![setup(0), setup(1)], &consensus, None, &stopping);
        tasks.spawn(queues.clone().follow(consensus.clone()));
        let root = repository.commit(&branch(0), "Begin");
        repository.set_ref(&branch(1), Some(&root));
        for queue in queues.all() {
            Box::pin(ingest(queue, Ingest::own(queue))).await.unwrap();
        }
        let (intents, first_merges, packages) = Default::default();
        let (commits, running) = (vec![root], (tasks, stop));
        Self {
            tenant,
            consensus,
            projections,
            intents,
            queues,
            lists: KeptLists::default(),
            repository,
            commits,
            packages,
            first_merges,
            operations: 0,
            _running: running,
        }
    }

    pub(super) async fn ask(&self, indexes: &Indexes, text: &str) -> Option<Whereabouts> {
        let Self { tenant, consensus, projections, queues, lists, .. } = self;
        let (repositories, configured) = (Repositories::of_queues(queues), ConfiguredEnvironments::default());
        let environments = Environments::new(consensus, tenant, &configured, &repositories, lists, &[]).unwrap();
        answer(&Lookup::new(tenant, consensus, projections, indexes, environments), text, None).await.unwrap()
    }

    pub(super) async fn environments(&self) -> Arc<[ListedEnvironment]> {
        let Self { tenant, consensus, queues, lists, .. } = self;
        let (repositories, configured) = (Repositories::of_queues(queues), ConfiguredEnvironments::default());
        Environments::new(consensus, tenant, &configured, &repositories, lists, &[]).unwrap().in_order().await.unwrap()
    }

    pub(super) async fn apply(&mut self, operation: Operation) {
        self.operations += 1;
        match operation {
            Operation::Direct(number) => self.direct(number).await,
            Operation::Track { artifact, number } => self.track(artifact, number).await,
            Operation::Retire(artifact) => {
                let id = ArtifactId::parse(artifact_id(artifact)).unwrap();
                drop(self.projections.retire(&self.tenant, id, Expectation::Any, Author::parse("ci").unwrap()).await);
            }
            Operation::Close(number) => {
                let (url, state) = (url_of(number), PullRequestState::Closed);
                self.submit(directives::Command::ReportPullRequest { url, state }).await;
            }
            Operation::Merge { number, queue, style } => self.merge(number, queue, style).await,
            Operation::ReportMerge(number) => {
                let Some(commit) = self.first_merges.get(&number).cloned() else { return };
                self.submit(directives::Command::RecordMerge { url: url_of(number), commit }).await;
            }
            Operation::Revert { number, queue, by_forge } => self.revert(number, queue, by_forge).await,
            Operation::Push { queue, dropped } => {
                let line = self.repository.line(&branch(queue));
                self.repository.set_ref(&branch(queue), line.get(dropped).or(line.last()));
                self.pushed(queue, self.repository.commit(&branch(queue), "Fix #1 and #2"), None).await;
            }
            Operation::Build { queue, is_green } => self.build(queue, is_green).await,
            Operation::Package { name, age, digits } => self.package(name, age, digits).await,
            Operation::Expire(age) => self.retain(age, Retention::Expired { files_until: NOW }).await,
            Operation::Restore(age) => {
                let (expires_at, reason) = (UnixNanos::new(1 + self.operations), Reason::parse("needed").unwrap());
                self.retain(age, Retention::Restored { expires_at, reason }).await;
            }
            Operation::DeletePackage(age) => {
                let Some(package) = recent(&self.packages, age) else { return };
                self.submit(packages::Command::Delete(package)).await;
            }
            Operation::Deploy { environment, age, is_package } => self.deploy(environment, age, is_package).await,
            Operation::DeleteEnvironment(environment) => {
                let (name, expected) = (environment_name(environment), Expected::Unsaid);
                self.submit(environments::Command::Delete { name, expected, keeps_time: false }).await;
            }
        }
    }

    /// A refusal leaves no event, so the oracle needs no word of it.
    async fn submit(&self, body: impl Into<CommandBody>) {
        let (tenant, actor) = (self.tenant.clone(), Actor::parse("ci").unwrap());
        let command = Command { tenant, actor, id: self.consensus.draw_command_id(), body: body.into() };
        let decided = self.consensus.submit(command).await;
        assert!(matches!(decided, Ok(_) | Err(SubmitError::Refused(_))), "{decided:?}");
    }

    async fn direct(&self, number: u64) {
        let (goal, pr_url) = (Some(Some("A goal".to_owned())), Some(Some(url_of(number).to_string())));
        let content = WriteDraft { goal, pr_url, ..WriteDraft::default() }.into_content().unwrap();
        let id = DirectiveId::parse(format!("goal-{number}")).unwrap();
        self.submit(directives::Command::Put { id, content, expected: Expected::Unsaid }).await;
    }

    async fn track(&self, artifact: u8, number: u64) {
        let resolution = Some((number, url_of(number).to_string().into(), NOW.to_text().into()));
        let draft = Draft {
            artifact_id: artifact_id(artifact),
            transition_id: format!("t{}", self.operations),
            status: Some(format!("status-{}", self.operations)),
            produced_refs: vec![RefDraft {
                target_repo: "acme/web".into(),
                idempotency_key: format!("k{number}").into(),
                resolution,
            }],
            ..Draft::default()
        };
        let post = Submission::parse(draft).unwrap();
        drop(self.projections.submit(&self.tenant, &Author::parse("ci").unwrap(), post).await);
    }

    /// The commit that has merged a pull request into a branch, unless it is reverted.
    fn merged(&self, number: u64, queue: usize) -> Option<&Intent> {
        let line = self.repository.line(&branch(queue));
        let newest = line.iter().filter_map(|id| self.intents.get(id)).find(|intent| intent.number == number);
        newest.filter(|intent| intent.style.is_some())
    }

    async fn merge(&mut self, number: u64, queue: usize, style: Style) {
        // A pull request keeps its title. With another one, it would be another pull request with the same number.
        // `Change 3` comes again as `Change 3 (#3)`: a merge commit has that title in its body, which a queue does not keep.
        let earlier = self.intents.values().filter(|intent| intent.number == number).find_map(|intent| intent.style);
        let style = earlier.map_or(style, |earlier| if earlier == Style::Rebase { Style::Squash } else { earlier });
        let title = match style {
            _ if self.merged(number, queue).is_some() => return,
            Style::Squash => format!("Change {number} (#{number})"),
            Style::MergeCommit => format!("Merge pull request #{number} from acme/topic"),
            Style::Rebase => format!("Change {number}"),
        };
        let commit = if style == Style::MergeCommit {
            self.repository.set_ref("topic", self.repository.get_ref(&branch(queue)).as_ref());
            self.repository.merge(&branch(queue), &self.repository.commit("topic", "Work"), &title)
        } else {
            self.repository.commit(&branch(queue), &title)
        };
        self.first_merges.entry(number).or_insert_with(|| commit.clone());
        self.pushed(queue, commit, Some(Intent { number, style: Some(style), title })).await;
    }

    async fn revert(&mut self, number: u64, queue: usize, by_forge: bool) {
        let Some(merge) = self.merged(number, queue) else { return };
        let own = 100 + self.operations;
        let title = match (by_forge, merge.style) {
            (true, Some(Style::MergeCommit)) => format!("Merge pull request #{own} from acme/revert-{number}-topic"),
            (true, _) => {
                format!("Revert \"{}\" (#{own})", merge.title.rsplit_once(" (").map_or(&*merge.title, |(rest, _)| rest))
            }
            (false, _) => format!("Revert \"{}\"", merge.title),
        };
        let commit = self.repository.commit(&branch(queue), &title);
        self.pushed(queue, commit, Some(Intent { number, style: None, title })).await;
    }

    async fn pushed(&mut self, queue: usize, commit: CommitId, intent: Option<Intent>) {
        self.intents.extend(intent.map(|intent| (commit.clone(), intent)));
        self.commits.push(commit);
        let queue = self.queue(queue);
        Box::pin(ingest(queue, Ingest::own(queue))).await.unwrap();
    }

    fn queue(&self, queue: usize) -> &Arc<QueueHandle> {
        self.queues.all().nth(queue).unwrap()
    }

    async fn build(&self, queue: usize, is_green: bool) {
        let queue = self.queue(queue);
        let Some(&request) = queue.state().await.unwrap().processing.first() else { return };
        let attempt = AttemptId { request, mark: self.consensus.draw_mark() };
        let outcome = if is_green { AttemptOutcome::Succeeded } else { AttemptOutcome::Failed };
        self.submit(queue.command(Action::Take { attempt, runner: Label::new("w1"), lease: None })).await;
        self.submit(queue.command(Action::Finish { attempt, end: AttemptEnd::new(outcome, "built") })).await;
    }

    async fn package(&mut self, name: u8, age: usize, digits: usize) {
        let Some(commit) = recent(&self.commits, age) else { return };
        let (name, subject) = (format!("site-{name}"), format!("acme/web@{}", &commit.as_str()[..digits]));
        let [name, subject, producer, retention_class] = [name, subject, "ci".to_owned(), "ci".to_owned()].map(Some);
        let content = CreateDraft { name, producer, subject, retention_class, metadata: None }.into_content().unwrap();
        let package = self.consensus.draw_package_id();
        self.submit(packages::Command::Create { id: package, content, expires_at: Some(UnixNanos::new(1)) }).await;
        let manifest = Manifest { digest: Digest::of(&self.operations.to_be_bytes()), size: 8, whole: None };
        let (provenance, version) = (Texts::default(), Version::new(1));
        self.submit(packages::Command::Finalize { package, provenance, version, manifest }).await;
        self.packages.push(package);
    }

    async fn retain(&self, age: usize, change: Retention) {
        let Some(package) = recent(&self.packages, age) else { return };
        self.submit(packages::Command::ChangeRetention { package, change }).await;
    }

    async fn deploy(&self, environment: u8, age: usize, is_package: bool) {
        let of_commit = |commit| Target::Commit(Subject::parse(format!("acme/web@{commit}")).unwrap());
        let target = if is_package {
            recent(&self.packages, age).map(Target::Package)
        } else {
            recent(&self.commits, age).map(of_commit)
        };
        let (Some(target), name) = (target, environment_name(environment)) else { return };
        self.submit(environments::Command::Deploy {
            name,
            target,
            url: None,
            expected: Expected::Unsaid,
            timing: None,
        })
        .await;
    }
}
