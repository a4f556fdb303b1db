//! The files of a push on their way.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use data_encoding::BASE64;
use futures_util::future::try_join;
use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use indicatif::ProgressBar;
use plimsoll_client::wire::http::v1::{
    NewPackageFile, Package, SMALL_FILE_BYTES_MAX, SMALL_FILES_MAX, SmallPackageFile,
};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, Digest, RelativePath};

use super::content::Content;
use super::folder::cannot_read;
use super::names::shown;
use super::{FILES_AT_ONCE, bar};
use crate::failure::Failure;
use crate::printer::Printer;

/// How many files one request adds.
const FILES_OF_REQUEST: usize = 1_000;

/// The size of a batch of small files. By default, nginx refuses a body of over 1 MiB.
const BATCH_BYTES_MAX: u64 = 1_000_000;

/// The names of the fields, the digest and the media type in a line of such a batch.
const LINE_OVERHEAD_BYTES: u64 = 256;

/// The node works on one batch while another waits for its round trips.
const BATCHES_AT_ONCE: usize = 2;

/// How much of a file is read at once.
const PIECE_BYTES: usize = 256 << 10;

/// From this size on, a file is sent as a resumable upload.
const LARGE_FILE_BYTES: u64 = 64 << 20;

/// A file that is to be in the package.
pub(super) struct Wanted {
    content: Content,
    digest: Digest,
    size: u64,
    /// As a node is told of it.
    pub(super) file: NewPackageFile,
}

impl Wanted {
    pub(super) fn of((path, content): (RelativePath, Content)) -> Result<Self, Failure> {
        let (digest, size) = content.digest()?;
        let file = NewPackageFile {
            relative_path: path.to_string(),
            media_type: content.media_type(),
            content_address: digest.to_string(),
            executable: content.is_program(),
        };
        Ok(Self { content, digest, size, file })
    }

    fn with_content(&self) -> Result<SmallPackageFile, Failure> {
        let mut bytes = Vec::new();
        let read = self.content.read_from(0).and_then(|opened| opened.take(self.size).read_to_end(&mut bytes));
        read.map_err(|error| cannot_read(self.content.place(), &error))?;
        Ok(SmallPackageFile::new(self.file.clone(), BASE64.encode(&bytes)))
    }

    /// About the length of its line in a batch of small files.
    const fn line_bytes(&self) -> u64 {
        self.size.div_ceil(3) * 4 + self.file.relative_path.len() as u64 + LINE_OVERHEAD_BYTES
    }
}

/// Adds files, and sends the bytes that are not stored yet. Returns how many files were sent.
pub(super) async fn add(
    client: &Client,
    package: &Package,
    files: Vec<&Wanted>,
    printer: &Printer,
) -> Result<usize, Failure> {
    let unknown = add_stored(client, package, files).await?;
    // Equal files are sent once.
    let mut digests = BTreeSet::new();
    let (mut sent, mut repeated) = (Vec::new(), Vec::new());
    for file in unknown {
        if digests.insert(file.digest) { sent.push(file) } else { repeated.push(file) }
    }
    let progress = bar(sent.iter().map(|file| file.size).sum(), "pushing", printer);
    let (small, large): (Vec<&Wanted>, Vec<&Wanted>) = sent.iter().partition(|file| file.size <= SMALL_FILE_BYTES_MAX);
    let sending_small = send_small(client, package, &small, &progress);
    let (left_over, ()) = try_join(sending_small, send_each(client, package, &large, &progress)).await?;
    send_each(client, package, &left_over, &progress).await?;
    progress.finish_and_clear();
    match add_stored(client, package, repeated).await?.first() {
        None => Ok(sent.len()),
        Some(file) => Err(changed(file)),
    }
}

/// Adds the files whose bytes are stored. Returns the others.
async fn add_stored<'a>(
    client: &Client,
    package: &Package,
    files: Vec<&'a Wanted>,
) -> Result<Vec<&'a Wanted>, Failure> {
    let mut unknown = Vec::new();
    for files in files.chunks(FILES_OF_REQUEST) {
        let posts: Vec<NewPackageFile> = files.iter().map(|file| file.file.clone()).collect();
        let answers = client.add_package_files(&package.id, &posts).await.map_err(Failure::request("add files"))?;
        for (file, answer) in files.iter().zip(answers) {
            match answer.problem {
                None => {}
                Some(problem) if is_done(problem.known_kind()) => {}
                Some(problem) if problem.known_kind() == Some(Kind::BytesNotHere) => unknown.push(*file),
                Some(problem) => return Err(refused(file, problem)),
            }
        }
    }
    Ok(unknown)
}

async fn send_each(
    client: &Client,
    package: &Package,
    files: &[&Wanted],
    progress: &ProgressBar,
) -> Result<(), Failure> {
    let sending = files.iter().map(|file| send(client, package, file, progress));
    stream::iter(sending).buffer_unordered(FILES_AT_ONCE).try_collect().await
}

/// Sends small files in batches. Returns those that were not added: a request of their own is retried, or explains the refusal.
///
/// After a batch of which nothing was added, no more are begun. The node may not know them, or they may be too large for the way there.
async fn send_small<'a>(
    client: &Client,
    package: &Package,
    files: &[&'a Wanted],
    progress: &ProgressBar,
) -> Result<Vec<&'a Wanted>, Failure> {
    let mut batches = batches(files).into_iter();
    let mut sending = FuturesUnordered::new();
    let mut left_over = Vec::new();
    let mut do_batches_work = true;
    loop {
        while do_batches_work
            && sending.len() < BATCHES_AT_ONCE
            && let Some(batch) = batches.next()
        {
            let count = batch.len();
            sending.push(send_batch(client, package, batch, progress).map_ok(move |not_added| (count, not_added)));
        }
        let Some((count, not_added)) = sending.try_next().await? else { break };
        do_batches_work &= not_added.len() < count;
        left_over.extend(not_added);
    }
    left_over.extend(batches.flatten());
    Ok(left_over)
}

fn batches<'a>(files: &[&'a Wanted]) -> Vec<Vec<&'a Wanted>> {
    let mut batches: Vec<Vec<&Wanted>> = Vec::new();
    let mut bytes = 0;
    for file in files {
        bytes += file.line_bytes();
        match batches.last_mut() {
            Some(batch) if batch.len() < SMALL_FILES_MAX && bytes <= BATCH_BYTES_MAX => batch.push(file),
            _ => {
                batches.push(vec![file]);
                bytes = file.line_bytes();
            }
        }
    }
    batches
}

/// Returns the files that were not added.
async fn send_batch<'a>(
    client: &Client,
    package: &Package,
    files: Vec<&'a Wanted>,
    progress: &ProgressBar,
) -> Result<Vec<&'a Wanted>, Failure> {
    let lines = files.iter().map(|file| file.with_content()).collect::<Result<Vec<_>, _>>()?;
    let Ok(answers) = client.send_small_package_files(&package.id, &lines).await else { return Ok(files) };
    let mut not_added = Vec::new();
    for (file, answer) in files.into_iter().zip(answers) {
        if answer.problem.is_none_or(|problem| is_done(problem.known_kind())) {
            progress.inc(file.size);
        } else {
            not_added.push(file);
        }
    }
    Ok(not_added)
}

/// Whether a file is there already: the same push runs elsewhere, or has closed the package, or an answer was lost.
fn is_done(problem: Option<Kind>) -> bool {
    matches!(problem, Some(Kind::DuplicatePath | Kind::PackageFinalized))
}

async fn send(client: &Client, package: &Package, file: &Wanted, progress: &ProgressBar) -> Result<(), Failure> {
    file.content.read_from(0).map_err(|error| cannot_read(file.content.place(), &error))?;
    let shown = FileProgress { bar: progress.clone(), come: Arc::default() };
    let sent = if file.size >= LARGE_FILE_BYTES {
        let large = (&file.file, file.size);
        client.send_large_package_file(&package.id, large, |from| pieces(file, from, shown.clone())).await
    } else {
        client.send_package_file(&package.id, &file.file, || pieces(file, 0, shown.clone())).await
    };
    match sent {
        Ok(_) => Ok(()),
        Err(error) if is_done(error.kind()) => Ok(()),
        Err(error) if error.problem().is_some_and(|problem| problem.field.as_deref() == Some("content_address")) => {
            Err(changed(file))
        }
        Err(error) => Err(Failure::request(format!("send {}", file.file.relative_path))(error)),
    }
}

fn refused(file: &Wanted, mut problem: Problem) -> Failure {
    problem.detail = format!("cannot add {}: {}", file.file.relative_path, problem.detail);
    Failure::Input(problem)
}

fn changed(file: &Wanted) -> Failure {
    Failure::Config { detail: format!("{} changed during the push: push again", shown(file.content.place())) }
}

/// How much of a file has come, as the bar shows it.
#[derive(Clone)]
struct FileProgress {
    bar: ProgressBar,
    come: Arc<AtomicU64>,
}

impl FileProgress {
    /// Sets the progress: an earlier push may have sent some bytes, and lost ones are sent again.
    fn is_at(&self, bytes: u64) {
        let before = self.come.swap(bytes, Ordering::Relaxed);
        self.bar.inc(bytes.saturating_sub(before));
        self.bar.dec(before.saturating_sub(bytes));
    }
}

/// The bytes of a file from a place on. Where they end too early, the node finds out by their digest.
fn pieces(file: &Wanted, from: u64, shown: FileProgress) -> impl Stream<Item = Bytes> + Send + use<> {
    // One that grows is sent as it was.
    let opened = file.content.read_from(from).ok().map(|opened| opened.take(file.size - from));
    let (mut file, mut at) = (opened, from);
    shown.is_at(at);
    stream::iter(std::iter::from_fn(move || {
        let mut piece = vec![0; PIECE_BYTES];
        let read = file.as_mut()?.read(&mut piece).ok().filter(|read| *read > 0)?;
        piece.truncate(read);
        at += read as u64;
        shown.is_at(at);
        Some(Bytes::from(piece))
    }))
}
