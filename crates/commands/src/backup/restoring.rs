//! Lists, checks and restores the backups of a repository.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use plimsoll_client::UnixNanos;
use plimsoll_client::wire::backup::{FORMAT_WITH_AMENDMENTS, Manifest, SavedFile};
use plimsoll_client::wire::http::v1::{BackupPoint, BackupTenant};
use plimsoll_client::wire::record::v1::StoredFact;
use plimsoll_domain::tokens::TokenSet;
use plimsoll_node::EngineKind;
use plimsoll_node::platform::system_time;
use plimsoll_node::restore::{Restore, RestoreError};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;

use super::archive::incomplete_path;
use super::repairs::{amended_facts, name_of};
use super::repository::{Lost, OBJECTS_AT_ONCE, Repository, digest, facts_of, is_complete};
use super::storage::{Location, Storage};
use super::tokens;
use super::withdrawals::Withdrawals;
use crate::failure::Failure;
use crate::own_files;
use crate::printer::Printer;

pub(super) async fn list(source: &Location, printer: &mut Printer) -> Result<(), Failure> {
    let repository = Repository(Storage::open(source)?);
    for (name, manifest) in backups(&repository, source).await?.into_iter().rev() {
        match manifest {
            Ok(manifest) => {
                let (value, text) = describe(&name, &manifest);
                printer.answer(&value, || text)?;
            }
            Err(error) => printer.remark(format!("{error:#}")),
        }
    }
    Ok(())
}

/// One backup of a repository.
pub(super) struct Backup {
    source: Location,
    repository: Repository,
    name: String,
    manifest: Manifest,
    /// The names of the repository's later backups, oldest first.
    newer: Vec<String>,
    /// Why the operator may mean another backup, if none was named.
    doubt: Option<String>,
}

/// Where and how a backup is restored.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    pub(super) data_dir: &'a Path,
    pub(super) engine: Option<EngineKind>,
    pub(super) skips_damaged: bool,
    pub(super) is_drill: bool,
}

impl Backup {
    /// The backup whose name begins with `wanted`, or else the newest.
    pub(super) async fn open(source: &Location, wanted: Option<&str>) -> Result<Self, Failure> {
        let repository = Repository(Storage::open(source)?);
        let mut all = backups(&repository, source).await?;
        let doubt = if wanted.is_none() { doubt_about_newest(&all) } else { None };
        let Some(place) = all.iter().rposition(|(name, _)| name.starts_with(wanted.unwrap_or_default())) else {
            let detail = format!("{source} has no such backup: --list shows those that it has");
            return Err(Failure::Missing { detail });
        };
        let (name, manifest) = all.remove(place);
        let manifest = manifest.context("choose another backup with --list and --backup")?;
        // The runs and the times may disagree. Then either may be right.
        let newer =
            all.into_iter().enumerate().filter(|(other, (other_name, _))| *other >= place || *other_name > name);
        let newer = newer.map(|(_, (name, _))| name).collect();
        Ok(Self { source: source.clone(), repository, name, manifest, newer, doubt })
    }

    pub(super) fn refuse_doubtful_choice(&self) -> Result<(), Failure> {
        let Some(doubt) = &self.doubt else { return Ok(()) };
        Err(Failure::Refused {
            detail: format!("{doubt}. Choose a backup of {} with --list and --backup", self.source),
        })
    }

    /// Notes the erasures and revocations in all that can be read of the newer backups. It fails if the latest one of a cluster is not
    /// whole, which would have those of the earlier ones too.
    pub(super) async fn read_newer_backups(&self, withdrawals: &mut Withdrawals) -> anyhow::Result<()> {
        let mut seen = BTreeSet::from_iter(self.manifest.facts.iter().cloned());
        let mut latest = BTreeMap::new();
        let mut read = async |repository: &Repository, name: &str| {
            let (origin, outcome) = match repository.manifest(name).await {
                Ok(manifest) => {
                    let outcome = read_withdrawals(repository, &manifest, &mut seen, withdrawals).await;
                    (manifest.point.origin().to_owned(), outcome)
                }
                Err(error) => (self.point().origin().to_owned(), Err(error)),
            };
            latest.insert(origin, outcome.with_context(|| format!("cannot read the newer backup {name}")));
        };
        for name in &self.newer {
            read(&self.repository, name).await;
        }
        // A later run that lacked a file of a package has left this file alone.
        if let Location::Archive(path) = &self.source
            && incomplete_path(path).exists()
        {
            let storage = Storage::open(&Location::Archive(incomplete_path(path)));
            let beside = Repository(storage.map_err(|failure| anyhow!(failure.summary()))?);
            for name in beside.names().await?.iter().filter(|name| **name > self.name) {
                read(&beside, name).await;
            }
        }
        let revived = withdrawals.revived();
        if revived.values && revived.tokens { Ok(()) } else { latest.into_values().collect() }
    }

    pub(super) const fn point(&self) -> &BackupPoint {
        &self.manifest.point
    }

    pub(super) async fn tokens(&self) -> anyhow::Result<TokenSet> {
        tokens::of_backup(&self.repository, &self.manifest.tokens).await
    }

    /// Visits the facts in the order in which the node had stored them.
    pub(super) async fn for_each_fact(&self, mut visit: impl FnMut(StoredFact)) -> anyhow::Result<()> {
        let mut objects = self.objects(&self.manifest.facts);
        while let Some(object) = objects.try_next().await? {
            facts_of(&object)?.into_iter().for_each(&mut visit);
        }
        Ok(())
    }

    /// Reads every object, and names the first that is damaged or missing. Returns what [`Backup::count_withdrawn`] would.
    pub(super) async fn check(&self, withdrawals: &Withdrawals, printer: &mut Printer) -> Result<usize, Failure> {
        let objects = self.repository.objects_of(&self.manifest).await?;
        let reads =
            stream::iter(&objects).map(|object| self.repository.object(object)).buffer_unordered(OBJECTS_AT_ONCE);
        let errors: Vec<_> = reads.filter_map(async |read| read.err()).collect().await;
        if let Some(outage) = errors.iter().find(|error| !error.is::<Lost>()) {
            return Err(anyhow!("cannot check {}: {outage:#}", self.name).into());
        }
        if let Some(first) = errors.first() {
            let lost = format!("{} of the {} objects of {} are lost", errors.len(), objects.len(), self.name);
            return Err(anyhow!(
                "{first:#}; {lost}. `plimsoll backup --full` writes those again that the node still has"
            )
            .into());
        }
        self.print("checked", withdrawals, printer).await
    }

    pub(super) async fn restore(
        &self,
        target: Target<'_>,
        withdrawals: &Withdrawals,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let Target { data_dir, engine, skips_damaged, is_drill } = target;
        if let Location::Folder(source) | Location::Archive(source) = &self.source
            && plimsoll_node::restore::would_replace(data_dir, source)
        {
            let detail =
                format!("{} is in a folder that the restore needs: move it out of {}", self.source, data_dir.display());
            return Err(Failure::Refused { detail });
        }
        own_files::keep(data_dir);
        let mut restore = Restore::begin(data_dir, engine).map_err(|error| match error {
            RestoreError::NotEmpty(_) => Failure::Refused { detail: error.to_string() },
            error => Failure::Config { detail: format!("cannot restore into {}: {error}", data_dir.display()) },
        })?;
        restore.set_origin(self.point());
        if is_drill {
            restore.make_drill();
        }
        let filling = self.fill(restore, skips_damaged, withdrawals, printer);
        let skipped = filling.await.with_context(|| format!("cannot restore {}", self.name))?;
        for file in skipped {
            printer.remark(format!("the file {file} is damaged in the backup, and was left out"));
        }
        self.print("restored", withdrawals, printer).await?;
        printer.remark(format!("changes after {:.19}Z are not in it", self.point().time));
        printer.remark(if is_drill {
            "start a node on the data directory: it runs alone, and does not push, post webhooks, build or use a bucket"
        } else {
            "start a node on the data directory: it begins a new cluster, which the others join with empty data directories"
        });
        Ok(())
    }

    /// Returns the digests of the files that were skipped.
    async fn fill(
        &self,
        mut restore: Restore,
        skips_damaged: bool,
        withdrawals: &Withdrawals,
        printer: &mut Printer,
    ) -> anyhow::Result<Vec<String>> {
        restore.look_for_stamps_ahead(
            UnixNanos::from_rfc3339(&self.point().time).context("the backup has no valid time")?,
        );
        self.add_facts_and_events(&mut restore, withdrawals).await?;
        if let Some(ahead) = restore.stamp_ahead() {
            printer.remark(format!(
                "a clock was ahead, up to {:.19}Z: its writes get new timestamps, in the same order",
                ahead.to_text()
            ));
            restore = restore.begin_again_with_new_stamps(&self.point().tenants)?;
            self.add_facts_and_events(&mut restore, withdrawals).await?;
        }
        let mut skipped = Vec::new();
        for (tenant, saved) in self.point().tenants.iter().zip(&self.manifest.tenants) {
            for list in &saved.files {
                let files = self.repository.files(list).await?;
                let copies = stream::iter(&files).map(|file| self.restore_file(&restore, tenant, file, skips_damaged));
                let copies: Vec<_> = copies.buffer_unordered(OBJECTS_AT_ONCE).try_collect().await?;
                skipped.extend(copies.into_iter().flatten());
            }
        }
        let mut tokens: Vec<_> = self.objects(&self.manifest.tokens).try_collect().await?;
        tokens.push(withdrawals.revocations(&self.tokens().await?));
        restore.add_tokens(&tokens).await?;
        if self.point().ledger.is_empty() {
            restore.finish_without_ledger().await?;
        } else {
            restore.finish(&self.point().tenants).await?;
        }
        Ok(skipped)
    }

    async fn add_facts_and_events(&self, restore: &mut Restore, withdrawals: &Withdrawals) -> anyhow::Result<()> {
        let mut facts = self.objects(&self.manifest.facts);
        while let Some(object) = facts.try_next().await? {
            restore.add_facts(&withdrawals.erase_from(object)?).await?;
        }
        for (tenant, saved) in self.point().tenants.iter().zip(&self.manifest.tenants) {
            let mut events = self.objects(&saved.events);
            while let Some(object) = events.try_next().await? {
                restore.add_events(tenant, &object)?;
            }
        }
        Ok(())
    }

    /// Returns the digest of the file if it was skipped.
    async fn restore_file(
        &self,
        restore: &Restore,
        tenant: &BackupTenant,
        saved: &SavedFile,
        skips_damaged: bool,
    ) -> anyhow::Result<Option<String>> {
        let mut file = restore.begin_file(tenant)?;
        for piece in &saved.pieces {
            match self.repository.object(&digest(piece)?).await {
                Ok(piece) => file.write(&piece)?,
                Err(error) if !error.is::<Lost>() => return Err(error),
                Err(_) if skips_damaged => return Ok(Some(saved.digest.clone())),
                Err(error) => {
                    bail!("{error:#}. It is part of a package's file: --skip-damaged-files restores the rest")
                }
            }
        }
        let digest = digest(&saved.digest)?;
        // On its own thread, so that several files are synced at once.
        spawn_blocking(move || file.finish(&digest)).await??;
        Ok(None)
    }

    /// Reads ahead, and keeps the order.
    fn objects(
        &self,
        names: &[String],
    ) -> impl futures_util::TryStream<Ok = bytes::Bytes, Error = anyhow::Error> + Unpin {
        stream::iter(names).map(async |name| self.repository.object(&digest(name)?).await).buffered(OBJECTS_AT_ONCE)
    }

    /// Returns how many values and tokens are withdrawn.
    async fn print(&self, done: &str, withdrawals: &Withdrawals, printer: &mut Printer) -> Result<usize, Failure> {
        for file in self.manifest.tenants.iter().flat_map(|tenant| &tenant.missing_files) {
            printer.remark(format!("the backup lacks the file {file}, which no node could supply"));
        }
        if let Some(complete) = self.complete_predecessor().await {
            printer.remark(format!("the older backup {complete} lacks no file: --backup chooses it"));
        }
        if let Some(warning) = &self.point().warning {
            printer.remark(format!("the backup may be incomplete: {warning}"));
        }
        let (saved_tokens, now) = (self.tokens().await?, system_time());
        let valid = tokens::valid_where(&saved_tokens, now, |id| !withdrawals.revokes(id));
        let revoked = tokens::valid_where(&saved_tokens, now, |id| withdrawals.revokes(id));
        let erased = self.count_erased_values(withdrawals).await?;
        let (mut value, text) = describe(&self.name, &self.manifest);
        value["valid_tokens"] = json!(valid);
        value["applied_revocations"] = json!(revoked);
        value["applied_erasures"] = json!(erased);
        printer.answer(&value, || format!("{done} {text}"))?;
        printer.flush()?;
        if erased > 0 {
            printer.remark(format!(
                "this restore leaves out values that were erased after this backup: {erased}. --revive-erased-values brings them back"
            ));
        }
        if !revoked.is_empty() {
            printer.remark(format!(
                "this restore revokes API tokens that were revoked after this backup: {}. --revive-revoked-tokens leaves them valid",
                Vec::from_iter(revoked.iter().map(tokens::Named::describe)).join(", ")
            ));
        }
        printer.remark(if self.manifest.tokens.is_empty() {
            "the backup has no managed API tokens. If the cluster had some, create new ones"
        } else if valid.is_empty() {
            "all managed API tokens of the backup are revoked or have expired"
        } else {
            "these API tokens are valid after a restore. If you have revoked any of them since the newest backup, they work again until you repeat that:"
        });
        for token in valid {
            printer.remark(format!("  {}", token.describe()));
        }
        Ok(revoked.len() + erased)
    }

    /// How many values and tokens of this backup a restore would leave out. It reads all facts if there are erasures.
    pub(super) async fn count_withdrawn(&self, withdrawals: &Withdrawals) -> anyhow::Result<usize> {
        let revoked = tokens::valid_where(&self.tokens().await?, system_time(), |id| withdrawals.revokes(id));
        Ok(revoked.len() + self.count_erased_values(withdrawals).await?)
    }

    async fn count_erased_values(&self, withdrawals: &Withdrawals) -> anyhow::Result<usize> {
        let mut erased = BTreeSet::new();
        if withdrawals.has_erasures() {
            let note = |saved: StoredFact| {
                let fields = withdrawals.erasures_of(&saved).into_keys();
                let present = fields.filter(|field| saved.fact.transition().is_some_and(|of| of.metadata.names(field)));
                erased.extend(present.map(|field| (name_of(&saved), field)));
            };
            self.for_each_fact(note).await?;
        }
        Ok(erased.len())
    }

    /// The newest complete backup before this one, if this one is incomplete.
    async fn complete_predecessor(&self) -> Option<String> {
        if is_complete(&self.manifest) {
            return None;
        }
        for name in self.repository.names().await.ok()?.into_iter().rev().filter(|name| *name < self.name) {
            if self.repository.manifest(&name).await.is_ok_and(|manifest| is_complete(&manifest)) {
                return Some(name);
            }
        }
        None
    }
}

/// Reads on after an object that cannot be read. `seen` has the objects with facts that need not be read again.
async fn read_withdrawals(
    repository: &Repository,
    manifest: &Manifest,
    seen: &mut BTreeSet<String>,
    withdrawals: &mut Withdrawals,
) -> anyhow::Result<()> {
    let revived = withdrawals.revived();
    let mut outcome = Ok(());
    if !revived.tokens {
        outcome =
            tokens::of_backup(repository, &manifest.tokens).await.map(|tokens| withdrawals.add_revocations(&tokens));
    }
    // Earlier formats have no erasures.
    let may_erase = !revived.values && manifest.format >= FORMAT_WITH_AMENDMENTS;
    let unseen = Vec::from_iter(manifest.facts.iter().filter(|object| may_erase && !seen.contains(*object)));
    let read = async |object: &str| amended_facts(&repository.object(&digest(object)?).await?);
    let mut objects = stream::iter(unseen).map(async |object| (object, read(object).await)).buffered(OBJECTS_AT_ONCE);
    while let Some((object, facts)) = objects.next().await {
        match facts {
            Ok(facts) => {
                withdrawals.add_erasures(manifest.point.origin(), &facts);
                seen.insert(object.clone());
            }
            Err(error) => outcome = Err(error),
        }
    }
    outcome
}

/// Why the last of `backups` may not be the one to restore.
fn doubt_about_newest(backups: &[(String, anyhow::Result<Manifest>)]) -> Option<String> {
    let mut points = Vec::from_iter(backups.iter().filter_map(|(_, manifest)| Some(&manifest.as_ref().ok()?.point)));
    let newest = points.pop()?;
    // A time in the future is evidently wrong.
    let now = system_time().to_text();
    if points.iter().any(|point| point.time > newest.time && point.time <= now) {
        let doubt =
            "the backup of the last run does not have the latest time: a clock was wrong, or two folders were merged";
        return Some(doubt.to_owned());
    }
    let mut since_first = points.iter().map(|point| point.origin()).skip_while(|origin| *origin != newest.origin());
    let other = since_first.find(|origin| *origin != newest.origin())?;
    Some(format!("the clusters {} and {other} have made backups in turns", newest.origin()))
}

async fn backups(
    repository: &Repository,
    source: &Location,
) -> Result<Vec<(String, anyhow::Result<Manifest>)>, Failure> {
    let backups = repository.backups().await.with_context(|| format!("cannot read {source}"))?;
    if backups.is_empty() {
        let cause = match source {
            Location::Archive(_) => "it is another kind of archive, or it is truncated",
            _ => "none has finished there, or it is not the folder that has `backups` and `objects`",
        };
        return Err(Failure::Missing { detail: format!("{source} has no complete backup: {cause}") });
    }
    Ok(backups)
}

fn describe(name: &str, Manifest { point, tenants, .. }: &Manifest) -> (Value, String) {
    let events = point.events();
    let missing: usize = tenants.iter().map(|tenant| tenant.missing_files.len()).sum();
    let value = json!({
        "name": name, "time": point.time, "node_id": point.node_id, "cluster_id": point.cluster_id, "facts": point.facts, "events": events,
        "missing_files": missing,
    });
    let lacks = if missing > 0 { format!(", missing files: {missing}") } else { String::new() };
    (value, format!("{name} of cluster {} (transitions: {}, events: {events}{lacks})", point.origin(), point.facts))
}
