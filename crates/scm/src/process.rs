//! Runs a child process with bounds on time and output, and ends its whole process group if the caller gives up.

use std::io;
use std::process::{Output, Stdio};
use std::thread;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, ChildStderr, ChildStdout, Command};
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

/// Each process needs four file descriptors, and a usual limit is 1,024.
const PROCESSES_MAX: usize = 64;

/// Enough to fetch tens of GB.
pub(crate) const RUN_TIME_MAX: Duration = Duration::from_secs(3_600);

/// Enough for the graph of three million commits.
const STDOUT_BYTES_MAX: usize = 256 << 20;

/// The capacity of a pipe.
const CHUNK_BYTES: usize = 64 << 10;

/// Only the end is kept: errors follow the progress reports.
const STDERR_BYTES_MAX: usize = 16 << 10;

/// The time between SIGTERM and SIGKILL. A push to a path must get the chance to remove its locks from the user's repository.
const GRACE_PERIOD: Duration = Duration::from_secs(1);

static PROCESSES: Semaphore = Semaphore::const_new(PROCESSES_MAX);

/// What becomes of the standard output.
pub(crate) enum Stdout {
    /// It is returned, with at most `field_bytes_max` between two NUL bytes.
    Kept { field_bytes_max: usize },
    /// It is passed on in chunks, however long it is. The process is ended if the receiver is dropped.
    Streamed(mpsc::Sender<Vec<u8>>),
}

/// Runs a command to its end. It times out if it writes nothing to stderr for `silence_max`.
pub(crate) async fn run(
    command: &mut Command,
    input: &[u8],
    silence_max: Duration,
    destination: &Stdout,
) -> io::Result<Output> {
    let _permit = PROCESSES.acquire().await;
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let mut group = ProcessGroup { leader: None };
    let child = group.leader.insert(command.spawn()?);
    let pipes = child.stdin.take().zip(child.stdout.take()).zip(child.stderr.take());
    let ((mut stdin, stdout), stderr) = pipes.expect("all three are piped");
    let writing = async move {
        // If the process stops reading, its exit status tells why.
        let _ = stdin.write_all(input).await;
        Ok(())
    };
    let reading = async {
        match destination {
            Stdout::Kept { field_bytes_max } => read_fields(stdout, *field_bytes_max).await,
            Stdout::Streamed(chunks) => pass_on(stdout, chunks).await.map(|()| Vec::new()),
        }
    };
    let running = async {
        let ((), stdout, stderr) = tokio::try_join!(writing, reading, read_tail(stderr, silence_max))?;
        Ok(Output { status: child.wait().await?, stdout, stderr })
    };
    timeout(RUN_TIME_MAX, running).await.map_err(|_| timed_out(RUN_TIME_MAX))?
}

async fn read_fields(mut stdout: ChildStdout, field_bytes_max: usize) -> io::Result<Vec<u8>> {
    let (mut kept, mut chunk, mut field_bytes) = (Vec::new(), Vec::with_capacity(CHUNK_BYTES), 0_usize);
    while stdout.read_buf(&mut chunk).await? > 0 {
        for part in chunk.split_inclusive(|byte| *byte == 0) {
            let text = part.strip_suffix(&[0]).unwrap_or(part);
            kept.extend_from_slice(&text[..text.len().min(field_bytes_max.saturating_sub(field_bytes))]);
            field_bytes += text.len();
            if text.len() < part.len() {
                kept.push(0);
                field_bytes = 0;
            }
        }
        chunk.clear();
        if kept.len() > STDOUT_BYTES_MAX {
            return Err(io::Error::other(format!("the output exceeds {} MiB", STDOUT_BYTES_MAX >> 20)));
        }
    }
    Ok(kept)
}

async fn pass_on(mut stdout: ChildStdout, chunks: &mpsc::Sender<Vec<u8>>) -> io::Result<()> {
    loop {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        if stdout.read_buf(&mut chunk).await? == 0 {
            return Ok(());
        }
        chunks.send(chunk).await.map_err(|_| io::Error::other("its output is no longer read"))?;
    }
}

async fn read_tail(mut stderr: ChildStderr, silence_max: Duration) -> io::Result<Vec<u8>> {
    let mut tail = Vec::new();
    while timeout(silence_max, stderr.read_buf(&mut tail)).await.map_err(|_| timed_out(silence_max))?? > 0 {
        tail.drain(..tail.len().saturating_sub(STDERR_BYTES_MAX));
    }
    Ok(tail)
}

fn timed_out(after: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("timed out after {} s", after.as_secs()))
}

struct ProcessGroup {
    leader: Option<Child>,
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        let Some(mut leader) = self.leader.take() else { return };
        let Some(group) = leader.id().and_then(|id| Pid::from_raw(id.cast_signed())) else { return };
        let _ = kill_process_group(group, Signal::TERM);
        // A thread, because the runtime may be shutting down. The leader is reaped last, so the group's id cannot be reused before.
        let _ = thread::Builder::new().name("git-reaper".into()).spawn(move || {
            thread::sleep(GRACE_PERIOD);
            let _ = kill_process_group(group, Signal::KILL);
            let _ = leader.try_wait();
        });
    }
}
