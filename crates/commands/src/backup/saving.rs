//! One run of `plimsoll backup`: takes the destination, checks the node against the earlier backups, copies it, and prunes.

use std::collections::VecDeque;
use std::num::{NonZeroU32, NonZeroUsize};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use futures_util::future::OptionFuture;
use indicatif::HumanBytes;
use plimsoll_client::wire::backup::Manifest;
use plimsoll_client::wire::http::v1::BackupPoint;
use plimsoll_client::{Client, RetryPolicy};
use serde_json::json;
use tokio::time::timeout;

use super::archive::incomplete_path;
use super::copying::{OnErasure, Saver};
use super::earlier::{Earlier, Reusable};
use super::lease::Lease;
use super::missing_writes;
use super::pruning::{collect_garbage, remove_old_backups};
use super::repository::{Lost, Repository, is_complete};
use super::retention;
use super::storage::{Location, Storage};
use crate::failure::Failure;
use crate::options::Global;
use crate::printer::Printer;
use crate::serve::Signals;

/// A backup outlasts a restart of its node.
const RETRY: RetryPolicy = RetryPolicy {
    base: Duration::from_millis(100),
    cap: Duration::from_secs(10),
    budget: Duration::from_mins(2),
    attempts_max: const { NonZeroU32::new(9).expect("nine is not zero") },
};

/// How long a run that has failed or was stopped tries to remove its objects. The next run removes the rest.
const CLEANUP_TIME_MAX: Duration = Duration::from_secs(20);

/// How often a backup starts over because values were erased meanwhile. After that, the erasure is evidently still under way.
const RESTARTS_MAX: usize = 3;

#[derive(Clone, Copy)]
pub(super) struct Options {
    pub(super) keep: Option<NonZeroUsize>,
    pub(super) removes_older: bool,
    pub(super) accepts_missing_writes: bool,
    pub(super) is_full: bool,
}

/// A backup that is in its repository.
struct Saved {
    name: String,
    manifest: Manifest,
    files: usize,
    written_bytes: u64,
    /// How many older backups were removed.
    pruned: anyhow::Result<u64>,
}

/// Backs up the first node that is ready and is not refused. A node that may lack data of its cluster is tried after all others.
pub(super) async fn save(
    destination: &Location,
    options: Options,
    global: &Global,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let all = global.client(RETRY, printer.notices())?;
    let mut urls = VecDeque::from_iter(all.urls());
    let mut postponed = Vec::new();
    let (mut refusal, mut outage) = (None, None);
    while let Some(url) = urls.pop_front() {
        match one_node(&all, url).await {
            Err(failure) => outage = Some(failure),
            Ok((_, point)) if point.warning.is_some() && !urls.is_empty() && !postponed.contains(&url) => {
                postponed.push(url);
                urls.push_back(url);
            }
            Ok((client, point)) => match save_node(&client, &point, destination, options, printer).await {
                Err(failure @ Failure::Refused { .. }) => {
                    if !urls.is_empty() {
                        printer.remark(format!("{url} is skipped: {}", failure.summary()));
                    }
                    refusal = Some(failure);
                }
                outcome => return outcome,
            },
        }
    }
    Err(refusal.or(outage).expect("a client has a URL, and each one has failed"))
}

async fn save_node(
    client: &Client,
    point: &BackupPoint,
    destination: &Location,
    options: Options,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut restarts = 0;
    loop {
        let on_erasure = if restarts < RESTARTS_MAX { OnErasure::GiveUp } else { OnErasure::Continue };
        if on_erasure == OnErasure::Continue && options.removes_older {
            let detail = "values are still being erased, so the backup that --remove-older would leave may have some";
            return Err(Failure::Passing { detail: detail.to_owned() });
        }
        if let Some(saved) = attempt(client, point, destination, options, on_erasure, printer).await? {
            return report(client, saved, options, printer).await;
        }
        printer.remark("values were erased during the backup, so it starts over");
        restarts += 1;
    }
}

/// `None` if it has given up. Each attempt opens the destination anew, because nothing can be removed from an archive.
async fn attempt(
    client: &Client,
    point: &BackupPoint,
    destination: &Location,
    options: Options,
    on_erasure: OnErasure,
    printer: &mut Printer,
) -> Result<Option<Saved>, Failure> {
    let repository = Repository(Storage::create(destination)?);
    let in_destination = |error: anyhow::Error| error.context(format!("cannot back up to {destination}"));
    let lease = match destination {
        Location::Bucket(_) => {
            Some(Lease::take(&repository.0).await.map_err(in_destination)?.ok_or_else(|| destination.in_use())?)
        }
        Location::Folder(_) | Location::Archive(_) => None,
    };
    // The node's data may have changed while this run has waited for its turn, and the other run may have saved that.
    let point = client.backup_point().await.unwrap_or_else(|_| point.clone());
    let run = Run { client, destination, repository: &repository, lease: lease.as_ref(), options, on_erasure };
    let saved = run.until_stopped(&point, printer).await.map_err(|failure| match failure {
        Failure::Other(error) => Failure::Other(in_destination(error)),
        failure => failure,
    })?;
    if let Some(saved) = &saved {
        repository.0.close(is_complete(&saved.manifest)).map_err(in_destination)?;
    }
    Ok(saved)
}

/// One run of the command, which has its destination to itself.
struct Run<'a> {
    client: &'a Client,
    destination: &'a Location,
    repository: &'a Repository,
    lease: Option<&'a Lease<'a>>,
    options: Options,
    on_erasure: OnErasure,
}

impl Run<'_> {
    /// After a failure or a signal it removes what it has written.
    async fn until_stopped(&self, point: &BackupPoint, printer: &mut Printer) -> Result<Option<Saved>, Failure> {
        let mut signals = Signals::new().context("cannot handle signals")?;
        let heartbeat = OptionFuture::from(self.lease.map(Lease::keep));
        let saved = tokio::select! {
            biased;
            // A backup that keeps the thread busy must still notice a signal.
            signal = signals.next() => Err(Failure::Other(anyhow!("stopped by {signal}"))),
            Some(()) = heartbeat => unreachable!("the heartbeat has no end"),
            saved = Box::pin(self.save(point, printer)) => saved,
        };
        let cleanup = async {
            if matches!(saved, Err(Failure::Other(_) | Failure::Request { .. })) {
                let _ = self.collect_garbage().await;
            }
            OptionFuture::from(self.lease.map(Lease::release)).await;
        };
        let _ = timeout(CLEANUP_TIME_MAX, cleanup).await;
        saved
    }

    async fn save(&self, point: &BackupPoint, printer: &mut Printer) -> Result<Option<Saved>, Failure> {
        let mut earlier = Vec::from_iter(self.earlier_backups().await?);
        if let Location::Archive(path) = self.destination {
            // This run may replace that file, too.
            earlier.extend(Earlier::open(&Location::Archive(incomplete_path(path))).await.ok().flatten());
        }
        // Of a file and the incomplete one beside it, the later one has the writes of both.
        let latest = earlier.iter().max_by_key(|earlier| &earlier.manifests()[0].point.time);
        if let Some(latest) = latest.filter(|_| !self.options.accepts_missing_writes) {
            missing_writes::refuse(self.client, point, latest, self.destination).await?;
        }
        // A killed run may have filled the disk. If this fails, it fails again after the backup, and is reported then.
        let _ = self.collect_garbage().await;
        let is_incremental = !self.options.is_full && !matches!(self.destination, Location::Archive(_));
        let mut reusable = Reusable::default();
        if let Some(earlier) = earlier.first().filter(|_| is_incremental) {
            match earlier.reusable().await {
                Ok(found) => reusable = found,
                Err(error) => printer
                    .remark(format!("everything is written again, as the previous backup cannot be read: {error:#}")),
            }
        }
        let saver = Saver::new(self.client, self.repository, &earlier, reusable);
        let Some(mut manifest) = saver.save(point, self.on_erasure).await? else { return Ok(None) };
        if saver.may_have_erased_values.get() {
            let warning = "values were erased while it was copied, and it may still have them";
            let warnings = manifest.point.warning.take().into_iter().chain([warning.to_owned()]);
            manifest.point.warning = Some(Vec::from_iter(warnings).join("; "));
        }
        let earlier_manifests = earlier.first().map(Earlier::manifests).unwrap_or_default();
        manifest.retention = retention::choose(self.options.keep, earlier_manifests, point.origin());
        if manifest.retention.is_none() && !self.options.removes_older {
            printer.remark(
                "no backup is removed until you give --keep once: the newest backup does not record its number",
            );
        }
        for file in saver.rescued.borrow().iter() {
            printer.remark(format!("no node can supply the file {file}, so it was taken from an earlier backup"));
        }
        let name = commit(self.repository, &manifest).await?;
        // An incomplete backup must not replace a complete one.
        let may_prune = is_complete(&manifest) && !self.options.accepts_missing_writes;
        let pruned = if may_prune { self.prune(&name, &manifest).await } else { Ok(0) };
        let files = saver.files.borrow().len();
        Ok(Some(Saved { name, manifest, files, written_bytes: saver.written_bytes.get(), pruned }))
    }

    async fn earlier_backups(&self) -> Result<Option<Earlier>, Failure> {
        match Earlier::open(self.destination).await {
            Ok(earlier) => Ok(earlier),
            Err(error) if !error.is::<Lost>() && !matches!(self.destination, Location::Archive(_)) => Err(error.into()),
            Err(_) if self.options.is_full => Ok(None),
            Err(error) => Err(Failure::Refused {
                detail: format!(
                    "no backup in {} can be read, so it is unknown whether this node has lost its data: {error:#}. If the node is sound, \
                     add --full",
                    self.destination
                ),
            }),
        }
    }

    async fn prune(&self, name: &str, newest: &Manifest) -> anyhow::Result<u64> {
        self.confirm_lease().await?;
        let once = self.options.removes_older.then_some(NonZeroUsize::MIN);
        let removed = match once.or(newest.retention.map(|retention| retention.keep)) {
            Some(keep) => remove_old_backups(self.repository, &newest.point, keep).await?,
            None => 0,
        };
        collect_garbage(self.repository).await?;
        if self.options.removes_older {
            self.ensure_none_remains(name).await?;
        }
        Ok(removed)
    }

    /// A backup that remains may have the erased value that the operator wants to be rid of.
    async fn ensure_none_remains(&self, newest: &str) -> anyhow::Result<()> {
        let others = self.repository.names().await?.into_iter().filter(|other| other != newest);
        let files = Vec::from_iter(others.map(|other| format!("backups/{other}.json"))).join(", ");
        ensure!(
            files.is_empty(),
            "some are of another cluster, or have events that this node lacks. To remove them, delete {files}, and back up again"
        );
        if let Location::Archive(path) = self.destination {
            let beside = incomplete_path(path);
            ensure!(!beside.exists(), "delete {} by hand", beside.display());
        }
        Ok(())
    }

    async fn collect_garbage(&self) -> anyhow::Result<()> {
        self.confirm_lease().await?;
        collect_garbage(self.repository).await
    }

    async fn confirm_lease(&self) -> anyhow::Result<()> {
        OptionFuture::from(self.lease.map(Lease::confirm)).await.unwrap_or(Ok(()))
    }
}

async fn report(client: &Client, saved: Saved, options: Options, printer: &mut Printer) -> Result<(), Failure> {
    let Saved { name, manifest: Manifest { point, tenants, retention, .. }, files, written_bytes, pruned } = saved;
    let missing: Vec<&String> = tenants.iter().flat_map(|tenant| &tenant.missing_files).collect();
    if let Some(first) = missing.first() {
        let count = missing.len();
        return Err(anyhow!(
            "the backup {name} lacks files of packages that no node can supply: {count}, such as {first}"
        )
        .into());
    }
    client.report_backup(&point).await.map_err(Failure::request("tell the node of its backup, which is complete"))?;
    if let Some(warning) = &point.warning {
        printer.remark(format!("the backup may be incomplete: {warning}"));
    }
    let events = point.events();
    let value = json!({
        "name": name, "time": point.time, "facts": point.facts, "events": events, "files": files, "written_bytes": written_bytes,
        "tokens": point.tokens, "warning": point.warning, "keep": retention.map(|retention| retention.keep),
    });
    printer.answer(&value, || {
        let contents =
            format!("transitions: {}, events: {events}, files: {files}, tokens: {}", point.facts, point.tokens);
        let removal = match (&pruned, retention.filter(|_| !options.removes_older)) {
            (Ok(removed @ 1..), Some(retention)) => format!("; removed {removed} older, to keep {}", retention.keep),
            (Ok(removed @ 1..), None) => format!("; removed {removed} older"),
            _ => String::new(),
        };
        format!("saved and verified {name} ({contents}); {} written{removal}", HumanBytes(written_bytes))
    })?;
    pruned.context("the backup is complete, but older ones cannot be removed")?;
    Ok(())
}

/// A client of one node, also behind a load balancer: the cursors of a backup are valid at one node only.
async fn one_node(all: &Client, url: &str) -> Result<(Client, BackupPoint), Failure> {
    let client = all.narrowed(|other| other == url).expect("the URL is one of the client's");
    let pinned = client.backup_point().await.and_then(|point| Ok((client.at_node(&point.node_id)?, point)));
    pinned.map_err(Failure::request("read the node for a backup"))
}

/// Writes the manifest once all its objects are listed: a backup by an earlier release takes no lock, and may have removed some.
async fn commit(repository: &Repository, manifest: &Manifest) -> anyhow::Result<String> {
    let needed = repository.objects_of(manifest).await?;
    let stored = repository.objects().await?;
    let is_whole = needed.iter().all(|object| stored.contains_key(object));
    ensure!(is_whole, "objects have disappeared: another program removes them there");
    repository.put_manifest(manifest).await
}
