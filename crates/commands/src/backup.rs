//! `plimsoll backup` and `plimsoll restore`. The format is that of `plimsoll_wire::backup`.
//!
//! - `storage` keeps named bytes in a `folder`, an `archive` or a `bucket`; `repository` keeps objects and manifests there.
//! - `saving` reads a node into a repository by `copying`, and `restoring` a repository into a data directory.
//! - `earlier` has the backups that a new one finds there, `missing_writes` refuses a node that is behind them, and `lease` keeps two
//!   runs apart.
//! - `retention` decides how many backups are kept, and `pruning` removes the others.
//! - `comparison` tells what a node has that a backup lacks. `tokens` does so for managed API tokens, and `repairs` for erasures and undo marks.
//! - `withdrawals` has the later erasures and revocations that a restore applies.

mod archive;
mod bucket;
mod comparison;
mod copying;
mod earlier;
mod folder;
mod lease;
mod listed;
mod missing_writes;
mod pruning;
mod repairs;
mod repository;
mod restoring;
mod retention;
mod saving;
mod storage;
mod tokens;
mod withdrawals;

use std::path::PathBuf;

use clap::Args;
use plimsoll_node::EngineKind;

use self::retention::Keep;
use self::storage::Location;
use self::withdrawals::{Revived, Withdrawals};
use crate::failure::Failure;
use crate::options::Global;
use crate::printer::Printer;
use crate::runtime::block_on;

/// What `backup` takes.
#[derive(Debug, Args)]
pub(crate) struct BackupArguments {
    /// A folder, a file whose name ends in .tar, or s3://BUCKET/FOLDER.
    ///
    /// A bucket needs the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. AWS_SESSION_TOKEN, AWS_REGION and AWS_ENDPOINT_URL are
    /// optional.
    destination: Location,
    /// How many backups of this cluster to keep in the folder or bucket, now and in later runs. `remembered` is the number that it was
    /// last given, or else 7.
    #[arg(long, value_name = "COUNT", default_value = "remembered")]
    keep: Keep,
    /// Remove all older backups of this cluster once the new one is complete, for example after an erasure. Later runs keep as many
    /// backups as before.
    #[arg(long)]
    remove_older: bool,
    /// Back up the node even if it lacks writes that the previous backup has. A file is replaced. In a folder or bucket, this run
    /// removes no backup.
    #[arg(long, conflicts_with = "remove_older")]
    accept_missing_writes: bool,
    /// Make a full backup instead of an incremental one. Use this to repair damage found by `restore --check`, or when no earlier backup at
    /// the destination is readable.
    #[arg(long)]
    full: bool,
}

/// What `restore` takes.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct RestoreArguments {
    /// The folder, the file or the bucket that `plimsoll backup` has written.
    source: Location,
    /// The data directory. It is created if it is missing, and must not contain data.
    #[arg(long, env = "PLIMSOLL_DATA_DIR", default_value = "plimsoll-data", value_name = "PATH")]
    data_dir: PathBuf,
    /// The storage engine of the new data directory: fjall, redb or sled.
    #[arg(long, env = "PLIMSOLL_ENGINE", value_name = "NAME", value_parser = |text: &str| text.parse::<EngineKind>())]
    engine: Option<EngineKind>,
    /// The backup, by the name that --list shows. The default is the newest.
    #[arg(long, value_name = "NAME", value_parser = backup_name)]
    backup: Option<String>,
    /// Only list the backups.
    #[arg(long, conflicts_with_all = ["backup", "check", "compare", "if_empty"])]
    list: bool,
    /// Verify every hash in the backup without restoring it.
    #[arg(long, conflicts_with = "if_empty")]
    check: bool,
    /// Report data, erasures, tokens and revocations on these nodes that are missing from the backup. The restore applies their erasures
    /// and revocations. Requires the cluster key or an API token with the backup scope.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    compare: Vec<String>,
    /// Leave out the files of packages that are damaged or missing in the backup, instead of failing.
    #[arg(long, conflicts_with_all = ["list", "check"])]
    skip_damaged_files: bool,
    /// Bring back the values that were erased after the backup. By default, the restore applies the erasures that newer backups record.
    #[arg(long, conflicts_with = "list")]
    revive_erased_values: bool,
    /// Make the API tokens valid again that were revoked after the backup. By default, the restore applies the revocations that newer
    /// backups record.
    #[arg(long, conflicts_with = "list")]
    revive_revoked_tokens: bool,
    /// Continue if a newer backup cannot be read. The erasures and revocations that only its unreadable parts record are lost.
    #[arg(long, conflicts_with = "list")]
    skip_unreadable_backups: bool,
    /// Restore for a drill. The restored node runs alone, and makes no pushes, webhook calls, builds or uploads.
    #[arg(long, conflicts_with_all = ["list", "check"])]
    drill: bool,
    /// Do nothing and succeed if the directory already contains data. This is useful in an init container.
    #[arg(long)]
    if_empty: bool,
}

/// An empty name, as from an unset variable, must not choose the newest backup.
fn backup_name(text: &str) -> Result<String, &'static str> {
    match text.trim().trim_end_matches(".json") {
        "" => Err("must be a name that --list shows"),
        name => Ok(name.to_owned()),
    }
}

pub(crate) fn backup(arguments: &BackupArguments, global: &Global, printer: &mut Printer) -> Result<(), Failure> {
    let BackupArguments { destination, keep, remove_older, accept_missing_writes, full } = arguments;
    let options = saving::Options {
        keep: keep.given(),
        removes_older: *remove_older,
        accepts_missing_writes: *accept_missing_writes,
        is_full: *full,
    };
    block_on(saving::save(destination, options, global, printer))
}

pub(crate) fn restore(arguments: &RestoreArguments, global: &Global, printer: &mut Printer) -> Result<(), Failure> {
    let RestoreArguments {
        source,
        data_dir,
        engine,
        backup,
        list,
        check,
        compare,
        skip_damaged_files,
        revive_erased_values,
        revive_revoked_tokens,
        skip_unreadable_backups,
        drill,
        if_empty,
    } = arguments;
    if *list {
        return block_on(restoring::list(source, printer));
    }
    if *if_empty && plimsoll_node::restore::has_store(data_dir) {
        printer.remark(format!("{} already has data: nothing is restored", data_dir.display()));
        return Ok(());
    }
    block_on(async {
        let chosen = restoring::Backup::open(source, backup.as_deref()).await?;
        if !*check {
            chosen.refuse_doubtful_choice()?;
        }
        let revived = Revived { values: *revive_erased_values, tokens: *revive_revoked_tokens };
        let mut withdrawals = Withdrawals::new(chosen.point().origin(), revived);
        if let Err(error) = chosen.read_newer_backups(&mut withdrawals).await {
            let doubt =
                format!("{error:#}. Values that it has erased and API tokens that it has revoked may come back");
            if !*skip_unreadable_backups {
                return Err(Failure::Refused {
                    detail: format!("{doubt}. To accept that, add --skip-unreadable-backups"),
                });
            }
            printer.remark(doubt);
        }
        let of_backups = withdrawals.clone();
        let silent = comparison::print(&chosen, compare, &mut withdrawals, global, printer).await?;
        if *check {
            // The nodes are usually stopped before the restore, so the check does not count on them.
            let recorded = chosen.check(&of_backups, printer).await?;
            if withdrawals != of_backups && chosen.count_withdrawn(&withdrawals).await? > recorded {
                let warning = "a compared node has erasures or revocations that no backup records. Back it up to this source before \
                               you stop it, or the restore brings those values and tokens back";
                printer.remark_or(&serde_json::json!({"warning": warning}), || warning);
            }
            Ok(())
        } else if let Some(url) = silent.first() {
            let detail = format!(
                "the erasures and revocations of {url} cannot be read. To restore without them, remove it from --compare"
            );
            Err(Failure::Refused { detail })
        } else {
            let target =
                restoring::Target { data_dir, engine: *engine, skips_damaged: *skip_damaged_files, is_drill: *drill };
            chosen.restore(target, &withdrawals, printer).await
        }
    })
}
