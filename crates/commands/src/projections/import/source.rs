//! The file an import reads, in chunks, in bounded memory.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use anyhow::Context as _;
use bytes::{Bytes, BytesMut};

use super::state::Position;
use super::{form, order};
use crate::failure::Failure;
use crate::input::{is_standard_input, open};

/// Lines a request, as many as the client takes: between two requests the node waits for the client, some 7 ms each time,
/// and a retry sends only what was not answered.
const CHUNK_LINES: u64 = plimsoll_client::BATCH_LINES_MAX as u64;

/// A chunk ends early once it has this many bytes: lines may be 1 MiB each.
const CHUNK_BYTES: usize = 4 * 1024 * 1024;

/// A node takes no longer line.
const LINE_BYTES_MAX: usize = 1024 * 1024;

/// A place in the file: between two lines, but for the file's end.
#[derive(Debug, Clone, Default)]
struct FilePosition {
    offset_bytes: u64,
    lines: u64,
    digest: blake3::Hasher,
}

impl FilePosition {
    fn pass(&mut self, bytes: &[u8]) {
        self.digest.update(bytes);
        self.offset_bytes += bytes.len() as u64;
    }

    fn position(&self) -> Position {
        let digest = self.digest.finalize().to_hex().to_string();
        Position { offset_bytes: self.offset_bytes, lines: self.lines, digest }
    }
}

/// What a line says.
#[derive(Debug)]
pub(super) enum Text {
    /// What to post, without its end.
    Whole(Bytes),
    /// Nothing that a node takes. The artifact, where its beginning names one.
    TooLong(Option<String>),
}

impl Text {
    pub(super) const fn whole(&self) -> Option<&Bytes> {
        match self {
            Self::Whole(text) => Some(text),
            Self::TooLong(_) => None,
        }
    }
}

/// A line that is not blank.
#[derive(Debug)]
pub(super) struct Line {
    /// Its number in the file, from 1.
    pub(super) number: u64,
    pub(super) text: Text,
    /// Where it begins in the chunk.
    start: usize,
}

/// Some lines of the file, in order.
#[derive(Debug)]
pub(super) struct Chunk {
    pub(super) lines: Vec<Line>,
    begin: FilePosition,
    end: FilePosition,
    /// The bytes from the beginning to the end, but for a line that is too long: that one is the last.
    raw: Bytes,
    /// The last line has no end: the file may still be growing.
    is_open: bool,
}

impl Chunk {
    /// The number of the last line, be it blank.
    pub(super) const fn last_line(&self) -> u64 {
        self.end.lines
    }

    /// Whether the last line has no end.
    pub(super) const fn is_open(&self) -> bool {
        self.is_open
    }

    /// Whether this is a line without an end.
    pub(super) const fn is_open_at(&self, index: usize) -> bool {
        self.is_open && index + 1 == self.lines.len()
    }

    /// The position before one of the lines.
    pub(super) fn before(&self, index: usize) -> Position {
        let line = &self.lines[index];
        let mut place = self.begin.clone();
        place.pass(&self.raw[..line.start]);
        place.lines = line.number - 1;
        place.position()
    }

    /// The position after all of them.
    pub(super) fn end(&self) -> Position {
        self.end.position()
    }

    /// Whether the chunk that follows fits into the same request.
    pub(super) fn has_room_for(&self, next: &Self) -> bool {
        let ends_too_long = self.lines.last().is_some_and(|line| line.text.whole().is_none());
        !ends_too_long && next.end.lines - self.begin.lines <= CHUNK_LINES && self.raw.len() < CHUNK_BYTES
    }

    /// Adds the chunk that follows, for which there must be room.
    pub(super) fn append(&mut self, next: Self) {
        let offset = self.raw.len();
        self.lines.extend(next.lines.into_iter().map(|line| Line { start: offset + line.start, ..line }));
        let mut raw = BytesMut::from(std::mem::take(&mut self.raw));
        raw.extend_from_slice(&next.raw);
        self.raw = raw.freeze();
        self.end = next.end;
        self.is_open = next.is_open;
    }
}

/// Where a chunk ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Until {
    Full,
    /// Also before a line that has not arrived in full, because reading it may block.
    BufferDrained,
}

/// What was found where a line was looked for.
enum Found {
    Nothing,
    Whole,
    TooLong(Option<String>),
}

/// Reads the file, and knows what of it was read.
pub(super) struct Source {
    reader: BufReader<Box<dyn Read + Send>>,
    length_bytes: Option<u64>,
    place: FilePosition,
    /// The end of the file was seen. What is written after that is for another run.
    is_ended: bool,
    /// Why there is no more, to be told once all before it is given.
    broken: Option<std::io::Error>,
}

impl Source {
    pub(super) fn open(file: &Path) -> Result<Self, Failure> {
        let metadata = if is_standard_input(file) { None } else { fs::metadata(file).ok() };
        let length_bytes = metadata.filter(fs::Metadata::is_file).map(|metadata| metadata.len());
        let again = || length_bytes.map(|_| open(file)).transpose();
        Ok(Self::new(form::lines(open(file)?, again)?, length_bytes))
    }

    pub(super) fn new(reader: Box<dyn Read + Send>, length_bytes: Option<u64>) -> Self {
        let reader = BufReader::with_capacity(256 * 1024, reader);
        Self { reader, length_bytes, place: FilePosition::default(), is_ended: false, broken: None }
    }

    pub(super) const fn length_bytes(&self) -> Option<u64> {
        self.length_bytes
    }

    /// Reads over what was imported before; refuses a file that has changed there.
    pub(super) fn skip_to(&mut self, position: &Position) -> Result<(), Failure> {
        let mut imported = self.reader.by_ref().take(position.offset_bytes.saturating_sub(self.place.offset_bytes));
        self.place.offset_bytes +=
            std::io::copy(&mut imported, &mut self.place.digest).context("cannot read the file")?;
        self.place.lines = position.lines;
        if self.place.position() == *position {
            return Ok(());
        }
        Err(Failure::Config {
            detail: format!(
                "the file has changed in its first {} bytes, which are already imported\n  \
                 Import corrected and new lines as a separate file. --refused FILE saves the lines that were rejected.",
                position.offset_bytes
            ),
        })
    }

    /// The next lines; `None` at the end.
    pub(super) fn next_chunk(&mut self) -> Result<Option<Chunk>, Failure> {
        self.read_chunk(Until::Full)
    }

    /// Like [`Self::next_chunk`], but waits only for the first line.
    pub(super) fn next_available(&mut self) -> Result<Option<Chunk>, Failure> {
        self.read_chunk(Until::BufferDrained)
    }

    fn read_chunk(&mut self, until: Until) -> Result<Option<Chunk>, Failure> {
        if let Some(error) = self.broken.take() {
            return Err(anyhow::Error::new(error).context("cannot read the file").into());
        }
        let begin = self.place.clone();
        let (mut raw, mut found, mut is_open) = (Vec::new(), Vec::new(), false);
        while !self.is_ended && self.place.lines - begin.lines < CHUNK_LINES && raw.len() < CHUNK_BYTES {
            let start = raw.len();
            let line = match self.read_line(&mut raw) {
                Err(error) if !found.is_empty() => {
                    raw.truncate(start);
                    self.broken = Some(error);
                    break;
                }
                line => line.context("cannot read the file")?,
            };
            match line {
                Found::Nothing => break,
                Found::Whole if raw[start..].trim_ascii().is_empty() => {}
                Found::Whole => found.push((self.place.lines, start, Ok(raw.len()))),
                Found::TooLong(artifact) => {
                    found.push((self.place.lines, start, Err(artifact)));
                    is_open = self.is_ended;
                    break;
                }
            }
            is_open = self.is_ended;
            if until == Until::BufferDrained && !self.reader.buffer().contains(&b'\n') {
                break;
            }
        }
        let raw = Bytes::from(raw);
        let line = |(number, start, end): (u64, usize, Result<usize, Option<String>>)| {
            let text = match end {
                Ok(end) => Text::Whole(raw.slice_ref(raw[start..end].trim_ascii())),
                Err(artifact) => Text::TooLong(artifact),
            };
            Line { number, text, start }
        };
        let lines = found.into_iter().map(line).collect();
        let is_empty = self.place.lines == begin.lines;
        Ok((!is_empty).then(|| Chunk { lines, begin, end: self.place.clone(), raw: raw.clone(), is_open }))
    }

    /// Reads a line with its end; one that is too long is left out. Blanks at the end of the file are no line.
    fn read_line(&mut self, raw: &mut Vec<u8>) -> std::io::Result<Found> {
        let start = raw.len();
        let limit = LINE_BYTES_MAX as u64 + 1;
        self.reader.by_ref().take(limit).read_until(b'\n', raw)?;
        let line = &raw[start..];
        let has_end = line.last() == Some(&b'\n');
        let is_whole = has_end || line.len() <= LINE_BYTES_MAX;
        self.is_ended = is_whole && !has_end;
        if self.is_ended && line.trim_ascii().is_empty() {
            raw.truncate(start);
            return Ok(Found::Nothing);
        }
        self.place.pass(line);
        self.place.lines += 1;
        if is_whole {
            return Ok(Found::Whole);
        }
        let artifact = order::artifact(line);
        raw.truncate(start);
        self.skip_line()?;
        Ok(Found::TooLong(artifact))
    }

    fn skip_line(&mut self) -> std::io::Result<()> {
        loop {
            let buffer = self.reader.fill_buf()?;
            if buffer.is_empty() {
                self.is_ended = true;
                return Ok(());
            }
            let end = buffer.iter().position(|byte| *byte == b'\n');
            let taken = end.map_or(buffer.len(), |end| end + 1);
            self.place.pass(&buffer[..taken]);
            self.reader.consume(taken);
            if end.is_some() {
                return Ok(());
            }
        }
    }
}
