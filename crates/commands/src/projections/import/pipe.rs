//! Input that arrives over time: standard input, or a named pipe.
//!
//! A thread reads the lines as they come, so that the runtime keeps serving the client's connections during a pause. Lines that
//! arrive close together are joined into one chunk, which gives a fast pipe requests as large as those of a file. No request is
//! open during a pause, so a pause may have any length.

use std::thread;
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::source::{Chunk, Source};
use crate::failure::Failure;

/// A pause of this length ends a chunk. A busy writer's pauses are shorter.
const PAUSE: Duration = Duration::from_millis(20);

/// How long lines are collected if the writer never pauses.
const COLLECTING_MAX: Duration = Duration::from_millis(500);

/// How far the thread reads ahead. A read of a pipe has up to 64 KiB, so this is about one request.
const READS_AHEAD_MAX: usize = 32;

/// The lines of one read; `None` at the end of the input.
type Arrival = Result<Option<Chunk>, Failure>;

/// Hands out the lines of a source soon after they arrive.
pub(super) struct Pipe {
    arrivals: mpsc::Receiver<Arrival>,
    /// An arrival that could not be joined to the previous chunk.
    left_over: Option<Arrival>,
}

impl Pipe {
    pub(super) fn start(mut source: Source) -> Result<Self, Failure> {
        let (sender, arrivals) = mpsc::channel(READS_AHEAD_MAX);
        let read = move || {
            loop {
                let arrival = source.next_available();
                let is_last = !matches!(arrival, Ok(Some(_)));
                if sender.blocking_send(arrival).is_err() || is_last {
                    return;
                }
            }
        };
        // The thread is not joined: a failed import must exit even if the writer keeps the pipe open.
        thread::Builder::new().name("import-input".to_owned()).spawn(read).context("cannot start the input thread")?;
        Ok(Self { arrivals, left_over: None })
    }

    /// The next lines; `None` at the end.
    pub(super) async fn next_chunk(&mut self) -> Result<Option<Chunk>, Failure> {
        let Some(mut chunk) = self.receive().await? else { return Ok(None) };
        let began = Instant::now();
        while began.elapsed() < COLLECTING_MAX {
            let Ok(arrival) = timeout(PAUSE, self.receive()).await else { break };
            match arrival {
                Ok(Some(next)) if chunk.has_room_for(&next) => chunk.append(next),
                other => {
                    self.left_over = Some(other);
                    break;
                }
            }
        }
        Ok(Some(chunk))
    }

    async fn receive(&mut self) -> Arrival {
        match self.left_over.take() {
            Some(arrival) => arrival,
            None => self.arrivals.recv().await.context("the input thread has stopped")?,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{self, Cursor, Write as _};

    use super::super::form;
    use super::*;

    async fn next_texts(pipe: &mut Pipe) -> Vec<String> {
        let chunk = pipe.next_chunk().await.unwrap().unwrap();
        chunk.lines.iter().map(|line| String::from_utf8_lossy(line.text.whole().unwrap()).replace(' ', "")).collect()
    }

    #[tokio::test]
    async fn a_line_is_handed_out_while_the_next_one_is_incomplete() {
        for (first, rest) in [
            ("{\"a\":1}\n", "{\"a\":2}\n"),
            ("{\"a\":1}\n\n{\"a\"", ":2}\n"),
            ("[{\"a\":1},{\"a\"", ":2}]"),
            ("{\n\"a\":1\n}\n{\n", "\"a\":2\n}\n"),
        ] {
            let (reader, mut writer) = io::pipe().unwrap();
            writer.write_all(first.as_bytes()).unwrap();
            let lines = form::lines(Box::new(reader), || Ok(None)).unwrap();
            let mut pipe = Pipe::start(Source::new(lines, None)).unwrap();
            assert_eq!(next_texts(&mut pipe).await, [r#"{"a":1}"#]);
            writer.write_all(rest.as_bytes()).unwrap();
            assert_eq!(next_texts(&mut pipe).await, [r#"{"a":2}"#]);
            drop(writer);
            assert!(pipe.next_chunk().await.unwrap().is_none());
        }
    }

    #[tokio::test]
    async fn a_fast_pipe_fills_its_requests_and_has_the_positions_of_a_file() {
        let text = format!("{}\n", "x".repeat(99)).repeat(25_000);
        let open = || Source::new(Box::new(Cursor::new(text.clone())), None);
        let mut pipe = Pipe::start(open()).unwrap();
        while !pipe.arrivals.is_closed() {
            tokio::task::yield_now().await;
        }
        tokio::time::pause();
        let mut counts = Vec::new();
        while let Some(chunk) = pipe.next_chunk().await.unwrap() {
            let position = chunk.before(chunk.lines.len() - 1);
            assert_eq!(position.offset_bytes, 100 * position.lines);
            open().skip_to(&position).unwrap();
            counts.push(chunk.lines.len());
        }
        assert_eq!(counts.len(), 3);
        assert_eq!(counts.iter().sum::<usize>(), 25_000);
        assert!(counts.iter().all(|count| *count <= plimsoll_client::BATCH_LINES_MAX));
    }
}
