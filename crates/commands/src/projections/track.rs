//! `plimsoll track`: an emitter for documents in git, on the public API.
//!
//! The rules are in [`plimsoll_conventions::tracking`]. Here, [`repository`] reads git, [`store`] asks the node, and [`report`] tells the user.

mod arguments;
mod ci_job;
mod foreign;
mod report;
mod repository;
mod store;
mod task_lists;

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

use plimsoll_client::Client;
use plimsoll_conventions::tracking::{
    self, Difference, Force, History, MetadataTransition, MovedRefs, StatusTransition, Stored, Timeline, Timelines,
};

pub(crate) use self::arguments::TrackArguments;
use self::foreign::Findings;
use self::report::{Report, Totals};
use self::repository::Repository;
use self::store::Store;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

pub(crate) async fn track(client: &Client, arguments: &TrackArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut report = Report::begin(arguments, printer);
    let client = &client.with_ack(arguments.replication.ack);
    let store = Store { client, progress: report.progress(), undone: BTreeSet::new(), purged: BTreeSet::new() };
    let (repository, stored) = Repository::read(arguments, &store, &mut report).await?;
    let timelines = &repository.timelines;
    report.files(timelines);
    let mut run =
        Run { arguments, repository: &repository, store, stored, findings: Findings::default(), report, new: 0 };
    run.check_ownership().await?;
    run.post_history().await?;
    run.read_back().await?;
    let differences = run.settle().await?;
    run.post_moved_statuses().await?;
    run.read_erasures().await?;
    let titles = run.post_titles().await?;
    run.record_repository().await?;
    run.name_erased_values();
    run.name_unusable_values();
    let attributes = run.post_attributes().await?;
    run.post_moved_attributes().await?;
    run.post_moved_refs().await?;
    run.mark_moved_past().await?;
    run.name_stale_statuses();
    run.name_leftovers();
    run.report.undone(&(&run.store.undone - &run.store.purged));
    run.report.purged(&run.store.purged);
    let documents = || timelines.artifacts.iter().filter(|timeline| !timeline.is_former_name);
    let totals = Totals {
        artifacts: documents().count(),
        transitions: documents().map(Timeline::count_changes).sum(),
        new: run.new,
        titles,
        attributes: (!arguments.wanted_fields()?.is_empty()).then_some(attributes),
        undone: NonZeroUsize::new(run.store.undone.len()),
        without_status: timelines.without_status.len() + timelines.lost_status.len(),
        skipped: timelines.skipped.len(),
        different: differences.len() + run.count_left_undone(),
    };
    run.report.conclude(&differences, &totals)?;
    if timelines.skipped.is_empty() { Ok(()) } else { Err(Failure::Lines(Exit::Other)) }
}

struct Run<'a> {
    arguments: &'a TrackArguments,
    repository: &'a Repository,
    store: Store<'a>,
    /// What was read from the node, by artifact. A dry run adds its transitions here instead of posting them.
    stored: BTreeMap<String, Stored>,
    /// A run that goes on has only templates and files without a status among the foreign ones.
    findings: Findings,
    report: Report<'a>,
    new: usize,
}

impl<'a> Run<'a> {
    fn timelines(&self) -> &'a [Timeline] {
        &self.repository.timelines.artifacts
    }

    const fn force(&self) -> Force {
        if self.arguments.force { Force::Yes } else { Force::No }
    }

    fn all_ids(&self) -> Vec<&'a str> {
        self.repository.timelines.all_ids()
    }

    /// Refuses to write to the documents of another repository. A forced run names them instead.
    async fn check_ownership(&mut self) -> Result<(), Failure> {
        // Only their hidden transitions name commits.
        let undeleted = self.all_ids().into_iter().filter(|id| self.stored[*id].is_undeleted()).collect();
        self.read_retirements(undeleted).await?;
        let findings = foreign::find(self.repository, &self.stored).await;
        let mut taken = self.timelines().iter().filter_map(|one| findings.foreign.get_key_value(&one.artifact));
        if self.arguments.force {
            self.report.taken_over(&taken.map(|(id, _)| id).collect::<Vec<_>>());
            return Ok(());
        }
        if let Some((id, sign)) = taken.next() {
            return Err(foreign::refusal(id, sign, taken.count()));
        }
        self.findings = findings;
        self.forget_foreign();
        Ok(())
    }

    /// The documents of another repository get no transition, and no advice to delete them.
    fn forget_foreign(&mut self) {
        self.stored.extend(self.findings.foreign.keys().map(|id| (id.clone(), Stored::default())));
    }

    async fn post_history(&mut self) -> Result<(), Failure> {
        let plan = |timeline: &Timeline| tracking::transitions(timeline, self.stored.get(&timeline.artifact));
        let mut transitions: Vec<StatusTransition> = self.timelines().iter().flat_map(plan).collect();
        let timelines = &self.repository.timelines;
        let lost = tracking::statuses_lost_before_clone(timelines, &self.stored);
        for (path, _) in timelines.without_status.iter().filter(|(_, id)| lost.iter().any(|one| one.artifact == **id)) {
            self.report.lost_status(path);
        }
        transitions.extend(lost);
        self.post(&transitions).await
    }

    /// Reads what the node has after the posts.
    async fn read_back(&mut self) -> Result<(), Failure> {
        if !self.arguments.dry_run {
            self.stored = self.store.read(self.all_ids()).await?;
            self.forget_foreign();
            self.confirm_stored().await?;
        }
        let links = self.repository.links.as_ref();
        let needs_more =
            |timeline: &&Timeline| tracking::needs_hidden_history(timeline, &self.stored[&timeline.artifact], links);
        let ids = self.timelines().iter().filter(needs_more).map(|timeline| timeline.artifact.as_str()).collect();
        self.read_retirements(ids).await
    }

    /// A history lacks the erasures of hidden and undone transitions. They matter only where a value is about to be posted.
    async fn read_erasures(&mut self) -> Result<(), Failure> {
        let Repository { line, links, .. } = self.repository;
        let lacks_a_value = |timeline: &&Timeline| {
            let stored = &self.stored[&timeline.artifact];
            tracking::metadata_transition(timeline, stored, line, links.as_ref(), self.force()).is_some()
                || !tracking::attribute_transitions(timeline, stored, line, self.force()).is_empty()
        };
        let ids = self.timelines().iter().filter(lacks_a_value).map(|timeline| timeline.artifact.as_str()).collect();
        for (artifact, erased) in self.store.read_erasures(ids).await? {
            self.stored.entry(artifact).or_default().erased = erased;
        }
        Ok(())
    }

    async fn read_retirements(&mut self, ids: Vec<&str>) -> Result<(), Failure> {
        for (artifact, retired) in self.store.read_retirements(ids).await? {
            self.stored.entry(artifact).or_default().retired = retired;
        }
        Ok(())
    }

    /// Corrects the artifacts that this run may correct, and returns the others that differ from their files.
    async fn settle(&mut self) -> Result<Vec<Difference>, Failure> {
        let (mut corrections, mut differences) = (Vec::new(), Vec::new());
        // A correction has a new id, so it would defeat the undo.
        for timeline in self.timelines().iter().filter(|timeline| !self.ends_undone(timeline)) {
            let stored = &self.stored[&timeline.artifact];
            let settlement = tracking::settle(timeline, stored, &self.repository.line, self.force());
            corrections.extend(settlement.corrections);
            differences.extend(settlement.difference);
        }
        self.post(&corrections).await?;
        Ok(differences)
    }

    /// Whether the transition for the last change of a status is undone.
    fn ends_undone(&self, timeline: &Timeline) -> bool {
        let last = || tracking::transitions(timeline, None).pop();
        !self.store.undone.is_empty() && last().is_some_and(|last| self.store.is_undone(&last.artifact, &last.id))
    }

    /// How many artifacts have another status than their files because of an undo.
    fn count_left_undone(&self) -> usize {
        let differs = |timeline: &&Timeline| {
            self.stored[&timeline.artifact].winner().is_none_or(|winner| winner.status != timeline.status())
        };
        self.timelines().iter().filter(|timeline| self.ends_undone(timeline)).filter(differs).count()
    }

    /// Returns how many artifacts have got a new title or URL.
    async fn post_titles(&mut self) -> Result<usize, Failure> {
        let Repository { line, links, .. } = self.repository;
        let plan = |timeline: &Timeline| {
            tracking::metadata_transition(
                timeline,
                &self.stored[&timeline.artifact],
                line,
                links.as_ref(),
                self.force(),
            )
        };
        let mut transitions: Vec<_> = self.timelines().iter().filter_map(plan).collect();
        self.post_metadata(&transitions).await?;
        transitions.retain(|transition| !self.store.is_undone(&transition.artifact, &transition.id));
        for transition in &transitions {
            self.report.new_title(transition);
            self.remember(transition);
        }
        Ok(transitions.len())
    }

    /// Later runs then need no commits to tell whether a document is theirs.
    async fn record_repository(&mut self) -> Result<(), Failure> {
        let remote = self.repository.remote.as_deref();
        let plan = |timeline: &Timeline| {
            tracking::repository_transition(timeline, &self.stored[&timeline.artifact], remote, self.force())
        };
        let own = self.timelines().iter().filter(|timeline| !self.findings.unproven.contains(&timeline.artifact));
        let records: Vec<_> = own.filter_map(plan).collect();
        self.post_metadata(&records).await.map(drop)
    }

    /// A value that this run has posted may have displaced one that was set by hand, which a later step then copies.
    fn remember(&mut self, posted: &MetadataTransition) {
        let history = &mut self.stored.entry(posted.artifact.clone()).or_default().visible.metadata;
        history.insert(history.partition_point(|other| other.time > posted.time), posted.clone());
    }

    fn name_erased_values(&mut self) {
        for timeline in self.timelines() {
            for field in tracking::erased_fields(timeline, &self.stored[&timeline.artifact]) {
                self.report.erased(&timeline.artifact, &field.to_string());
            }
        }
    }

    fn name_unusable_values(&mut self) {
        for timeline in self.timelines() {
            for (name, reading) in timeline.attributes() {
                if let Err(reason) = reading {
                    self.report.skipped_attribute(&timeline.artifact, name.as_str(), &reason.to_string());
                }
            }
        }
    }

    /// Returns how many attributes were set or removed.
    async fn post_attributes(&mut self) -> Result<usize, Failure> {
        let plan = |timeline: &Timeline| {
            tracking::attribute_transitions(
                timeline,
                &self.stored[&timeline.artifact],
                &self.repository.line,
                self.force(),
            )
        };
        let transitions = self.timelines().iter().flat_map(plan).collect();
        self.post_each_attribute(transitions, Report::new_attributes).await
    }

    /// Gives moved documents the titles and attributes that people have set under their former names.
    async fn post_moved_attributes(&mut self) -> Result<(), Failure> {
        let line = &self.repository.line;
        let lacks_some = |timeline: &&Timeline| !tracking::moved_attributes(timeline, &self.stored, line).is_empty();
        let lacking: Vec<&Timeline> = self.timelines().iter().filter(lacks_some).collect();
        let ids = Vec::from_iter(lacking.iter().map(|timeline| timeline.artifact.as_str()));
        if !self.arguments.dry_run {
            // This run may just have posted their fields.
            self.stored.extend(self.store.read(ids.clone()).await?);
        }
        self.read_retirements(ids).await?;
        let copies = lacking.into_iter().flat_map(|timeline| tracking::moved_attributes(timeline, &self.stored, line));
        self.post_each_attribute(copies.collect(), Report::moved_attribute).await.map(drop)
    }

    /// Returns how many attributes were set or removed. `tell` reports an accepted transition.
    async fn post_each_attribute(
        &mut self,
        mut open: Vec<MetadataTransition>,
        tell: fn(&mut Report<'a>, &MetadataTransition),
    ) -> Result<usize, Failure> {
        let mut changed = 0;
        // A transition that was accepted may have made room for one that was refused before it.
        let refusals = loop {
            let refusals = self.post_metadata(&open).await?;
            if refusals.len() == open.len() {
                break refusals;
            }
            for accepted in open.extract_if(.., |transition| !refusals.contains_key(&transition.id)) {
                if !self.store.is_undone(&accepted.artifact, &accepted.id) {
                    changed += accepted.attributes.len();
                    tell(&mut self.report, &accepted);
                    self.remember(&accepted);
                }
            }
        };
        for refused in &open {
            for name in refused.attributes.keys() {
                self.report.skipped_attribute(&refused.artifact, name, &refusals[&refused.id]);
            }
        }
        Ok(changed)
    }

    async fn post_metadata(&mut self, transitions: &[MetadataTransition]) -> Result<BTreeMap<String, String>, Failure> {
        if self.arguments.dry_run {
            self.store.read_undone(transitions.iter().map(|one| (&*one.artifact, &*one.id)).collect()).await?;
            return Ok(BTreeMap::new());
        }
        self.store.post_metadata(transitions).await
    }

    fn moved_refs(&self, timeline: &Timeline) -> MovedRefs {
        tracking::moved_refs(timeline, &self.stored, &self.repository.line)
    }

    /// Gives moved documents the refs of their former names.
    async fn post_moved_refs(&mut self) -> Result<(), Failure> {
        let lacking: Vec<&Timeline> =
            self.timelines().iter().filter(|timeline| self.moved_refs(timeline) != MovedRefs::default()).collect();
        let ids = lacking.iter().map(|timeline| timeline.artifact.as_str()).collect();
        self.read_retirements(ids).await?;
        let mut all = MovedRefs::default();
        for MovedRefs { marks, copies } in lacking.into_iter().map(|timeline| self.moved_refs(timeline)) {
            all.marks.extend(marks);
            all.copies.extend(copies);
        }
        if !self.arguments.dry_run {
            self.store.post_refs(&all.marks, &all.copies).await?;
        }
        for copy in &all.copies {
            self.report.moved_ref(copy);
        }
        for mark in &all.marks {
            self.report.moved_mark(mark);
        }
        Ok(())
    }

    /// Gives moved documents the statuses that people have set under their former names.
    async fn post_moved_statuses(&mut self) -> Result<(), Failure> {
        let copy = |timeline| tracking::moved_status(timeline, &self.stored, &self.repository.line);
        let copies: Vec<StatusTransition> = self.timelines().iter().filter_map(copy).collect();
        self.post(&copies).await?;
        for copy in copies.iter().filter(|copy| !self.store.is_undone(&copy.artifact, &copy.id)) {
            self.report.moved_status(copy);
        }
        Ok(())
    }

    async fn mark_moved_past(&mut self) -> Result<(), Failure> {
        let marks = self.timelines().iter().flat_map(|timeline| tracking::moved_past(timeline, &self.stored));
        self.post_metadata(&marks.collect::<Vec<_>>()).await.map(drop)
    }

    /// Names the files in which this run finds no status, although an earlier run has posted one.
    fn name_stale_statuses(&mut self) {
        let Timelines { without_status, gone_without_status, .. } = &self.repository.timelines;
        let is_stale = |id: &str| self.stored[id].is_tracked() && !self.stored[id].is_removed_or_unknown();
        for (path, _) in without_status.iter().filter(|(_, id)| is_stale(id)) {
            self.report.lost_status(path);
        }
        let ids: Vec<&String> = without_status.values().chain(gone_without_status).filter(|id| is_stale(id)).collect();
        self.report.stale_statuses(&ids);
    }

    /// Names the templates and the former names of moved files that are artifacts in the store.
    fn name_leftovers(&mut self) {
        let former_names = self.timelines().iter().filter(|timeline| timeline.is_former_name && timeline.is_gone());
        let former_names = former_names.map(|timeline| &timeline.artifact).filter(|id| self.stored[*id].is_removed());
        // A retired artifact would refuse the callback that resolves its ref.
        let former_names = former_names.filter(|id| !self.stored[*id].has_pending_ref());
        let templates = self.repository.timelines.templates.iter().filter(|id| self.stored[*id].is_tracked());
        self.report.leftovers(&templates.chain(former_names).collect::<Vec<_>>());
    }

    /// With `--ack`, repeats the transitions of earlier runs, and the node then waits for their replicas. The plan leaves out corrections,
    /// titles, attributes, refs, and what a shallow clone finds stored, although an earlier run may have got no acknowledgement for them.
    async fn confirm_stored(&mut self) -> Result<(), Failure> {
        if self.arguments.replication.ack.is_none() {
            return Ok(());
        }
        let mut all = History::default();
        for own in self.stored.values().map(Stored::own) {
            all.statuses.extend(own.statuses);
            all.metadata.extend(own.metadata);
            all.refs.extend(own.refs);
            all.marks.extend(own.marks);
        }
        self.store.post(&all.statuses).await?;
        self.store.post_refs(&all.marks, &all.refs).await?;
        self.store.post_metadata(&all.metadata).await.map(drop)
    }

    async fn post(&mut self, transitions: &[StatusTransition]) -> Result<(), Failure> {
        if self.arguments.dry_run {
            let is_missing = |one: &&StatusTransition| self.stored[&one.artifact].find(&one.id).is_none();
            let missing = transitions.iter().filter(is_missing).map(|one| (&*one.artifact, &*one.id)).collect();
            self.store.read_undone(missing).await?;
        }
        let accept = |transition: &StatusTransition| {
            !self.store.is_undone(&transition.artifact, &transition.id)
                && self.stored.entry(transition.artifact.clone()).or_default().accept(transition)
        };
        let mut are_new: Vec<bool> = transitions.iter().map(accept).collect();
        if !self.arguments.dry_run {
            are_new = self.store.post(transitions).await?;
        }
        for (transition, _) in transitions.iter().zip(are_new).filter(|(_, is_new)| *is_new) {
            self.new += 1;
            self.report.new_transition(transition);
        }
        Ok(())
    }
}
