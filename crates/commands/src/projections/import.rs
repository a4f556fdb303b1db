//! `plimsoll artifacts import`.
//!
//! The file is posted in chunks, one request at a time, so that a retry is small and order is kept. A line is done once
//! it was answered for good; the import ends at the first line that is not, for what follows may be of the same artifact
//! and must not overtake it. After each chunk the state file, if there is one, says how far it came.
//!
//! A line that was accepted may be posted again at any time. One that was refused may not, once a later transition of
//! its artifact was accepted: accepted now without a time, it would be the newest. So what was answered is not posted again as long as
//! the state tells, and the state tells nothing that is not on the disk; and what follows a refused line is held back: see [`order`].
//!
//! With several nodes a chunk may go on at another one. A line that both have taken is one transition; one that was
//! refused is not posted again there either, for the client goes on behind it.

mod form;
mod order;
mod pipe;
mod provenance;
mod report;
mod source;
mod state;
#[cfg(test)]
mod tests;

use std::fs;
use std::num::NonZeroU32;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use indicatif::ProgressBar;
use plimsoll_client::wire::http::v1::{BatchBody, BatchLine};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{BatchFailure, Client, RetryPolicy};

use super::arguments::ImportArguments;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::input::is_standard_input;
use crate::options::Token;
use crate::printer::Printer;
use order::Fate;
use pipe::Pipe;
use report::{Refusal, Report};
use source::{Chunk, Line, Source};
use state::{Origin, Position, Progress, State};

/// A long import sits out a restart of the node.
pub(crate) const RETRY: RetryPolicy = RetryPolicy {
    base: Duration::from_millis(100),
    cap: Duration::from_secs(10),
    budget: Duration::from_mins(5),
    attempts_max: const { NonZeroU32::new(60).expect("sixty is not zero") },
};

/// Imports a file.
pub(crate) async fn import(
    client: &Client,
    arguments: &ImportArguments,
    token: &Token,
    printer: &mut Printer,
) -> Result<(), Failure> {
    if arguments.resume.is_some() && is_standard_input(&arguments.file) {
        return Err(Failure::Config {
            detail: "--resume needs a file: standard input cannot be read twice".to_owned(),
        });
    }
    let client = &client.with_ack(arguments.replication.ack);
    let found = arguments.resume.as_deref().map(State::load).transpose()?.flatten();
    let mut source = Source::open(&arguments.file)?;
    let (client, saved) = match &arguments.resume {
        None => (client.clone(), None),
        Some(file) => {
            let identity = token.identity()?;
            let (narrowed, here) = Origin::ask(client, &identity, found.as_ref().map(|found| &found.origin)).await?;
            for url in client.urls().filter(|url| narrowed.urls().all(|kept| kept != *url)) {
                printer.remark(format!("plimsoll: {url} does not respond, and is left out."));
            }
            let origin = match &found {
                None => here,
                Some(found) => {
                    found.check_origin(&here, &identity)?;
                    source.skip_to(&found.progress.position)?;
                    printer.remark(format!("Continuing after line {}.", found.progress.position.lines));
                    found.origin.clone()
                }
            };
            (narrowed, Some(Saved { file, origin }))
        }
    };
    if arguments.refused.as_deref().is_some_and(|refused| is_same_file(refused, &arguments.file)) {
        return Err(Failure::Config {
            detail: "--refused would overwrite the file that is imported: choose another file".to_owned(),
        });
    }
    let report = Report::open(arguments.refused.as_deref(), found.as_ref().map(|found| found.progress.report_bytes))?;
    let progress = found.map(|found| found.progress).unwrap_or_default();
    let bar = progress_bar(source.length_bytes(), progress.position.offset_bytes, printer);
    let (began, lines_before) = (Instant::now(), progress.position.lines);
    let mut import = Import { client, saved, progress, report, bar, printer, has_left_out_authors: false };
    if source.length_bytes().is_some() {
        while let Some(chunk) = source.next_chunk()? {
            import.post_chunk(&chunk).await?;
            import.show_progress(lines_before, began.elapsed());
        }
    } else {
        let mut pipe = Pipe::start(source)?;
        while let Some(chunk) = pipe.next_chunk().await? {
            import.report.renew_limit(import.printer);
            import.post_chunk(&chunk).await?;
            import.report.flush()?;
            import.show_progress(lines_before, began.elapsed());
        }
    }
    import.conclude(lines_before, began.elapsed())
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let place = |file: &Path| fs::metadata(file).ok().map(|metadata| (metadata.dev(), metadata.ino()));
    place(one).is_some_and(|one| place(other) == Some(one))
}

/// Where the state goes, and what it is bound to.
struct Saved<'a> {
    file: &'a Path,
    origin: Origin,
}

/// An import under way.
struct Import<'a> {
    client: Client,
    saved: Option<Saved<'a>>,
    progress: Progress,
    report: Report,
    bar: ProgressBar,
    printer: &'a mut Printer,
    has_left_out_authors: bool,
}

impl Import<'_> {
    /// Posts a chunk, counts its answers, and says how far that is.
    async fn post_chunk(&mut self, chunk: &Chunk) -> Result<(), Failure> {
        if self.progress.held.is_full() {
            let detail =
                "lines of more than 100,000 artifacts were rejected: correct their common problem, and start again";
            return Err(Failure::Config { detail: detail.to_owned() });
        }
        let fates = self.progress.held.judge(chunk.lines.iter().map(|line| &line.text));
        let mut posted: Vec<Bytes> = Vec::new();
        for (line, fate) in chunk.lines.iter().zip(&fates) {
            let Fate::Post(post) = fate else { continue };
            if !self.has_left_out_authors && line.text.whole().is_some_and(|text| text.len() != post.len()) {
                self.has_left_out_authors = true;
                self.printer
                    .remark("The file's `author` and `accepted_at` are not imported: the author is the API token.");
            }
            posted.push(post.clone());
        }
        let answered = if posted.is_empty() { Ok(Vec::new()) } else { self.client.post_batch_in_order(&posted).await };
        match answered {
            Ok(answers) => self.record_answers(chunk, fates, answers.into_iter().map(Some)),
            Err(failure) => {
                let BatchFailure { answers, error } = *failure;
                self.record_answers(chunk, fates, answers)?;
                self.bar.abandon();
                self.report.conclude(self.printer);
                let line = self.progress.position.lines + 1;
                self.printer.remark(match self.saved {
                    Some(_) => format!("plimsoll: stopped at line {line}; the same command continues there."),
                    None => format!("plimsoll: stopped at line {line}; all lines before it are imported."),
                });
                Err(Failure::request(format!("import lines {line} to {}", chunk.last_line()))(error))
            }
        }
    }

    /// Takes note of the answers up to the first line that has none.
    fn record_answers(
        &mut self,
        chunk: &Chunk,
        fates: Vec<Fate>,
        answers: impl IntoIterator<Item = Option<BatchLine>>,
    ) -> Result<(), Failure> {
        let mut answers = answers.into_iter();
        for ((index, line), fate) in chunk.lines.iter().enumerate().zip(fates) {
            if chunk.is_open_at(index) {
                // It may be the beginning of a longer one: the state does not have it, nor what becomes of it.
                self.reach(chunk.before(index))?;
            }
            match fate {
                Fate::Post(_) => match answers.next().flatten() {
                    None => return self.reach(chunk.before(index)),
                    Some(answer) => self.count(line, answer)?,
                },
                Fate::Refuse(problem) => self.refuse(line, problem.status, &problem)?,
            }
        }
        if chunk.is_open() {
            self.progress.position = chunk.end();
            return Ok(());
        }
        self.reach(chunk.end())
    }

    fn count(&mut self, line: &Line, answer: BatchLine) -> Result<(), Failure> {
        if let BatchBody::Accepted(accepted) = &answer.body
            && (accepted.undone || accepted.purged)
        {
            *(if accepted.purged { &mut self.progress.purged } else { &mut self.progress.undone }) += 1;
            self.report.note_undone(line, accepted, self.printer);
        }
        match answer.body {
            BatchBody::Accepted(_) if answer.status == 201 => self.progress.accepted += 1,
            BatchBody::Accepted(_) => self.progress.repeated += 1,
            BatchBody::Problem(problem) => self.refuse(line, answer.status, &problem)?,
        }
        Ok(())
    }

    fn refuse(&mut self, line: &Line, status: u16, problem: &Problem) -> Result<(), Failure> {
        let kind = problem.known_kind();
        // Of a transition with other content the first one stands: no step is missing.
        if kind != Some(Kind::TransitionConflict) {
            self.progress.held.add(&line.text);
        }
        let refusal = Refusal::new(line, status, problem);
        self.progress.refused += 1;
        self.progress.held_back += u64::from(kind == Some(Kind::HeldBack));
        self.progress.conflicts += u64::from(refusal.is_conflict());
        self.report.note(&refusal, |refusal| refusal.print(self.printer))
    }

    /// Says that all before `position` is done. The report goes to the disk first, so that the state never tells of a
    /// refused line that the report has lost.
    fn reach(&mut self, position: Position) -> Result<(), Failure> {
        self.progress.position = position;
        let Some(saved) = &self.saved else { return Ok(()) };
        self.progress.report_bytes = self.report.sync()?;
        State::new(saved.origin.clone(), self.progress.clone()).save(saved.file)
    }

    fn show_progress(&self, lines_before: u64, elapsed: Duration) {
        let Position { lines, offset_bytes, .. } = self.progress.position;
        let rate = report::per_second(lines - lines_before, elapsed);
        self.bar.set_message(format!("{lines} lines, {} refused, {rate} lines a second", self.progress.refused));
        self.bar.set_position(offset_bytes);
    }

    fn conclude(mut self, lines_before: u64, elapsed: Duration) -> Result<(), Failure> {
        self.bar.finish_and_clear();
        self.report.flush()?;
        self.report.conclude(self.printer);
        let lines_now = self.progress.position.lines - lines_before;
        report::print_summary(&self.progress, lines_now, elapsed, self.printer)?;
        match (self.progress.refused, self.progress.conflicts) {
            (0, _) => Ok(()),
            (refused, conflicts) if refused == conflicts => Err(Failure::Lines(Exit::Conflict)),
            _ => Err(Failure::Lines(Exit::Refused)),
        }
    }
}

/// A bar on a terminal, nothing elsewhere.
fn progress_bar(length_bytes: Option<u64>, position_bytes: u64, printer: &Printer) -> ProgressBar {
    let template = match length_bytes {
        Some(_) => "{bar:30} {percent:>3} %  {msg}  {eta} left",
        None => "{spinner} {bytes}  {msg}",
    };
    let bar = printer.progress_bar(length_bytes, template);
    bar.set_position(position_bytes);
    bar.reset_eta();
    bar
}
