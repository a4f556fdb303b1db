//! `plimsoll backup` and `plimsoll restore`. The format is that of `plimsoll_wire::backup`.
//!
//! - `storage` keeps named bytes in a `folder`, an `archive` or a `bucket`; `repository` keeps objects and manifests there.
//! - `saving` reads a node into a repository by `copying`, and `restoring` a repository into a data directory.
//! - `earlier` has the backups that a new one finds there, `pruning` removes what is no longer kept, and `lease` keeps two runs apart.
//! - `comparison` tells what a node has that a backup lacks.

mod archive;
mod bucket;
mod comparison;
mod copying;
mod earlier;
mod folder;
mod lease;
mod listed;
mod pruning;
mod repository;
mod restoring;
mod saving;
mod storage;

use std::num::NonZeroUsize;
use std::path::PathBuf;

use clap::Args;
use plimsoll_node::EngineKind;

use self::storage::Location;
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
    /// How many backups of this cluster stay in the folder or bucket.
    #[arg(long, value_name = "COUNT", default_value = "7")]
    keep: NonZeroUsize,
    /// Write everything again, also what the previous backup has. This repairs damage that `restore --check` has found.
    /// It also backs up to a destination where no earlier backup can be read.
    #[arg(long)]
    full: bool,
}

/// What `restore` takes.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct RestoreArguments {
    /// The folder, the file or the bucket that `plimsoll backup` has written.
    source: Location,
    /// The data directory. It is created if it is missing, and must have no data.
    #[arg(long, env = "PLIMSOLL_DATA_DIR", default_value = "plimsoll-data", value_name = "PATH")]
    data_dir: PathBuf,
    /// The storage engine of the new data directory: fjall, redb or sled.
    #[arg(long, env = "PLIMSOLL_ENGINE", value_name = "NAME", value_parser = |text: &str| text.parse::<EngineKind>())]
    engine: Option<EngineKind>,
    /// The backup, by the name that --list shows. The default is the newest.
    #[arg(long, value_name = "NAME")]
    backup: Option<String>,
    /// Only list the backups.
    #[arg(long, conflicts_with_all = ["backup", "check", "compare", "if_empty"])]
    list: bool,
    /// Only read the whole backup, and check each hash.
    #[arg(long, conflicts_with = "if_empty")]
    check: bool,
    /// Ask these nodes what they have that the backup lacks. The API token needs the scope backup.
    #[arg(long, value_name = "URL", value_delimiter = ',')]
    compare: Vec<String>,
    /// Leave out the files of packages that are damaged or missing in the backup, instead of failing.
    #[arg(long, conflicts_with_all = ["list", "check"])]
    skip_damaged_files: bool,
    /// Restore for a drill. A node on that directory runs alone, and has no effect outside: no push, webhook, build or upload.
    #[arg(long, conflicts_with_all = ["list", "check"])]
    drill: bool,
    /// Succeed without a change if the data directory has data, as an init container needs it.
    #[arg(long)]
    if_empty: bool,
}

pub(crate) fn backup(arguments: &BackupArguments, global: &Global, printer: &mut Printer) -> Result<(), Failure> {
    let BackupArguments { destination, keep, full } = arguments;
    let options = saving::Options { keep: *keep, is_full: *full };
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
        comparison::print(chosen.point(), compare, global, printer).await?;
        if *check {
            chosen.check(printer).await
        } else {
            let target =
                restoring::Target { data_dir, engine: *engine, skips_damaged: *skip_damaged_files, is_drill: *drill };
            chosen.restore(target, printer).await
        }
    })
}
