//! `plimsoll packages pull`.

use std::fs::{self, File, Permissions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use plimsoll_client::{
    Client, Digest, LINK_TARGET_BYTES_MAX, ManifestFile, SYMBOLIC_LINK, link_target, manifest_files,
};

use super::content::digest;
use super::extra::{self, ExtraFiles};
use super::folder::{PART, leads_out, target_at};
use super::names::shown;
use super::places::{Places, cannot_write};
use super::{FILES_AT_ONCE, bar, closed, newer};
use crate::failure::Failure;
use crate::printer::Printer;

/// Opens no links.
const NO_LINK: i32 = rustix::fs::OFlags::NOFOLLOW.bits().cast_signed();

/// How often a broken transfer is taken up again without a byte in between.
const TRIES_MAX: usize = 5;

/// What `pull` takes.
#[derive(Debug, Args)]
pub(crate) struct PullArguments {
    /// The id of the package, or the digest of its manifest.
    #[arg(value_name = "ID|DIGEST")]
    package: String,
    /// The folder. It is created if it is missing.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// Delete the files in the folder that are not in the package, such as those of an earlier one.
    #[arg(long, conflicts_with = "keep_extra")]
    delete_extra: bool,
    /// Keep the files in the folder that are not in the package.
    #[arg(long)]
    keep_extra: bool,
}

/// Pulls a package into a folder, and tells how it went.
pub(crate) async fn pull(client: &Client, arguments: &PullArguments, printer: &mut Printer) -> Result<(), Failure> {
    let PullArguments { package, folder, delete_extra, keep_extra } = arguments;
    let extra_files = match (delete_extra, keep_extra) {
        (true, _) => ExtraFiles::Delete,
        (_, true) => ExtraFiles::Keep,
        _ => ExtraFiles::Refuse,
    };
    let Pulled { files, fetched, replaced, deleted } =
        pull_package(client, package, folder, extra_files, printer).await?;
    let value = serde_json::json!({"files": files, "fetched": fetched, "replaced": replaced, "deleted": deleted});
    printer.answer(&value, || {
        let are = if files == 1 { "file is" } else { "files are" };
        let deleted = if *delete_extra { format!(", {deleted} deleted") } else { String::new() };
        format!("{files} {are} in {}: {} new, {replaced} replaced{deleted}", shown(folder), fetched - replaced)
    })
}

/// What came of it.
pub(crate) struct Pulled {
    /// The files of the package.
    pub(crate) files: usize,
    /// Those that had to be fetched.
    pub(crate) fetched: usize,
    /// Those in whose place another file was.
    replaced: usize,
    /// The files of the folder that were not in the package, and were deleted.
    deleted: usize,
}

/// Pulls a package into a folder.
pub(crate) async fn pull_package(
    client: &Client,
    name: &str,
    folder: &Path,
    extra_files: ExtraFiles,
    printer: &Printer,
) -> Result<Pulled, Failure> {
    let package = closed(client, name).await?;
    let manifest = client.manifest(&package).await.map_err(Failure::request("read the manifest"))?;
    let entries = manifest_files(&manifest).ok_or_else(newer)?;
    let (links, files): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.media_type == SYMBOLIC_LINK);
    let targets = targets(client, &links, &mut Places::new(folder)).await?;
    fs::create_dir_all(folder).map_err(|error| cannot_write(folder, &error))?;
    let deleted = extra::settle(folder, &entries, extra_files)?;
    let mut places = Places::new(folder);
    let keeps_modes = has_programs(&entries);
    let mut missing = Vec::new();
    for file in files {
        let place = places.make(&file.path)?;
        let is_file = fs::symlink_metadata(&place).is_ok_and(|found| found.is_file());
        if !is_file || digest(&place)? != (file.digest, file.size) {
            missing.push((file, place));
        } else if keeps_modes {
            set_executable(&place, file.executable).map_err(|error| cannot_write(&place, &error))?;
        }
    }
    let replaced = missing.iter().filter(|(_, place)| is_taken(place)).count();
    let progress = bar(missing.iter().map(|(file, _)| file.size).sum(), "pulling", printer);
    let fetching = missing.iter().map(|(file, place)| fetch(client, file, place, &progress));
    stream::iter(fetching).buffer_unordered(FILES_AT_ONCE).try_collect::<Vec<()>>().await?;
    progress.finish_and_clear();
    // Once all files have their places: so none is written through a link of the package.
    let (made, in_place_of_others) = make_links(&links, &targets, folder, &mut places)?;
    Ok(Pulled { files: entries.len(), fetched: missing.len() + made, replaced: replaced + in_place_of_others, deleted })
}

/// Whether a manifest says which files may be run. Those of earlier versions do not, and then modes stay as they are.
pub(super) fn has_programs(files: &[ManifestFile]) -> bool {
    files.iter().any(|file| file.executable)
}

/// Lets all users run a file who may read it, or takes that away from all.
fn set_executable(place: &Path, executable: bool) -> io::Result<()> {
    let permissions = fs::metadata(place)?.permissions();
    let mode = permissions.mode();
    let wanted = if executable { mode | (mode & 0o444) >> 2 } else { mode & !0o111 };
    if (mode & 0o111 != 0) == executable { Ok(()) } else { fs::set_permissions(place, Permissions::from_mode(wanted)) }
}

fn is_taken(place: &Path) -> bool {
    fs::symlink_metadata(place).is_ok()
}

/// Where the links of a package lead. Targets that are there already are not fetched.
async fn targets(client: &Client, links: &[&ManifestFile], places: &mut Places<'_>) -> Result<Vec<String>, Failure> {
    let there: Vec<Option<String>> = links.iter().map(|link| target_at(&places.find(&link.path))).collect();
    let fetching = links.iter().zip(there).map(async |(link, there)| {
        let target = match there.filter(|target| Digest::of(target.as_bytes()) == link.digest) {
            Some(target) => target.into_bytes(),
            None => fetch_target(client, link).await?,
        };
        let stays = link_target(&link.path, &target).map(str::to_owned);
        stays.ok_or_else(|| refused(link, &format!("its target is {:?}", String::from_utf8_lossy(&target))))
    });
    stream::iter(fetching).buffered(FILES_AT_ONCE).try_collect().await
}

async fn fetch_target(client: &Client, link: &ManifestFile) -> Result<Vec<u8>, Failure> {
    if link.size > LINK_TARGET_BYTES_MAX as u64 {
        return Err(refused(link, "its target is too long"));
    }
    for _ in 0..TRIES_MAX {
        let asked = client.download(&link.digest, 0).await;
        let mut download = asked.map_err(Failure::request(format!("download {}", link.path)))?;
        let mut target = Vec::new();
        while target.len() as u64 <= link.size
            && let Ok(Some(bytes)) = download.next().await
        {
            target.extend_from_slice(&bytes);
        }
        if Digest::of(&target) == link.digest {
            return Ok(target);
        }
    }
    Err(Failure::Passing { detail: format!("cannot download {}: the data does not match the manifest", link.path) })
}

fn refused(link: &ManifestFile, why: &str) -> Failure {
    Failure::Refused {
        detail: format!("the link {} may lead out of the folder, so nothing was written: {why}", link.path),
    }
}

/// Makes the links that are not there yet. Returns how many, and how many of them in place of another file or link.
fn make_links(
    links: &[&ManifestFile],
    targets: &[String],
    folder: &Path,
    places: &mut Places<'_>,
) -> Result<(usize, usize), Failure> {
    let (mut made, mut replaced) = (Vec::new(), 0);
    for (link, target) in links.iter().zip(targets) {
        let place = places.make(&link.path)?;
        if target_at(&place).as_ref() != Some(target) {
            replaced += usize::from(is_taken(&place));
            make_link(link, target, &place)?;
            made.push(place);
        }
    }
    // By its own target none does. But the folder may have had other links before.
    let root = folder.canonicalize().map_err(|error| cannot_write(folder, &error))?;
    let out: Vec<&PathBuf> = made.iter().filter(|place| leads_out(place, &root)).collect();
    out.iter().try_for_each(|place| fs::remove_file(place).map_err(|error| cannot_write(place, &error)))?;
    let why = "was not created, because it would lead out of the folder through another link that existed before";
    let refused = out.first().map(|place| Failure::Refused { detail: format!("the link {} {why}", shown(place)) });
    refused.map_or(Ok((made.len(), replaced)), Err)
}

/// Makes a link in place of whatever file or link is there.
fn make_link(link: &ManifestFile, target: &str, place: &Path) -> Result<(), Failure> {
    let part = part(link, place);
    let cannot = |error| cannot_write(place, &error);
    if is_taken(&part) {
        fs::remove_file(&part).map_err(cannot)?;
    }
    symlink(target, &part).and_then(|()| fs::rename(&part, place)).map_err(cannot)
}

/// Where a file is until it is whole.
fn part(file: &ManifestFile, place: &Path) -> PathBuf {
    let name = blake3::hash(format!("{} {}", file.path, file.digest).as_bytes()).to_hex();
    place.with_file_name(format!("{PART}{name}"))
}

/// Opens a file that is not whole yet, for this process alone.
fn open_part(part: &Path) -> Result<File, Failure> {
    let mut open = File::options();
    // A link would lead to another file.
    open.create(true).append(true).custom_flags(NO_LINK);
    let written = open.open(part).map_err(|error| cannot_write(part, &error))?;
    // It may have got its name, and be another file's, while this process waited.
    let is_it = || Some(fs::symlink_metadata(part).ok()?.ino() == written.metadata().ok()?.ino());
    // Some file systems know no locks.
    let is_locked = matches!(written.try_lock(), Err(TryLockError::WouldBlock));
    if is_locked || is_it() != Some(true) {
        let detail = format!("another pull is writing to {}", shown(part.parent().unwrap_or(part)));
        return Err(Failure::Passing { detail });
    }
    Ok(written)
}

/// Fetches a file, and gives it its name once it is right. What an earlier pull has left of it is not fetched again.
async fn fetch(client: &Client, file: &ManifestFile, place: &Path, progress: &ProgressBar) -> Result<(), Failure> {
    let part = part(file, place);
    let cannot = |error| cannot_write(place, &error);
    let mut written = open_part(&part)?;
    let mut there = written.metadata().map_err(cannot)?.len();
    if there > file.size {
        there = 0;
    }
    written.set_len(there).map_err(cannot)?;
    progress.inc(there);
    let mut tries = 0;
    while there < file.size {
        let asked = client.download(&file.digest, there).await;
        let mut download = asked.map_err(Failure::request(format!("download {}", file.path)))?;
        let before = there;
        let ended = loop {
            match download.next().await {
                Ok(Some(bytes)) => {
                    written.write_all(&bytes).map_err(cannot)?;
                    there += bytes.len() as u64;
                    progress.inc(bytes.len() as u64);
                }
                Ok(None) => break None,
                Err(cause) => break Some(cause),
            }
        };
        tries = if there > before { 0 } else { tries + 1 };
        if tries == TRIES_MAX {
            let why = ended.map_or_else(|| "the node sent too little data".to_owned(), |cause| cause.to_string());
            return Err(Failure::Passing { detail: format!("cannot download {}: {why}", file.path) });
        }
    }
    if digest(&part)? != (file.digest, file.size) {
        fs::remove_file(&part).map_err(cannot)?;
        let detail = format!("the downloaded data of {} does not match the manifest, and was removed", file.path);
        return Err(Failure::Passing { detail });
    }
    set_executable(&part, file.executable).and_then(|()| fs::rename(&part, place)).map_err(cannot)
}
