//! The report of an import: the refused lines, the repeats of undone transitions, and the totals.

use std::fs::File;
use std::io::{self, BufWriter, Seek as _, SeekFrom, Write as _};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use bytes::Bytes;
use plimsoll_client::wire::http::v1::Accepted;
use plimsoll_client::wire::problem::Problem;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::source::Line;
use super::state::Progress;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// More refused lines than this are counted but not shown.
const SHOWN_MAX: u64 = 20;

/// The same for repeats of undone transitions.
const UNDONE_SHOWN_MAX: u64 = 5;

/// A pipe may stay open for days, so there these limits apply to each period of this length.
const SHOWN_PERIOD: Duration = Duration::from_secs(1);

/// A line that was refused.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Refusal {
    /// Its number in the file, from 1.
    pub(super) line: u64,
    transition_id: Option<String>,
    status: u16,
    #[serde(rename = "type")]
    kind: String,
    detail: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<String>,
    #[serde(skip)]
    content: Option<Bytes>,
    #[serde(skip)]
    exit: Exit,
}

impl Refusal {
    pub(super) fn new(line: &Line, status: u16, problem: &Problem) -> Self {
        #[derive(Deserialize)]
        struct Named {
            transition_id: String,
        }
        let content = line.text.whole();
        let named = content.and_then(|content| serde_json::from_slice::<Named>(content).ok());
        Self {
            line: line.number,
            transition_id: named.map(|named| named.transition_id),
            status,
            kind: problem.kind.clone(),
            detail: problem.detail.clone(),
            field: problem.field.clone(),
            content: content.cloned(),
            exit: Exit::of_problem(problem),
        }
    }

    pub(super) fn is_conflict(&self) -> bool {
        self.exit == Exit::Conflict
    }

    pub(super) fn print(&self, printer: &mut Printer) {
        printer.remark_or(self, || {
            let transition_id = self.transition_id.as_deref().unwrap_or("no transition_id");
            let field = self.field.as_ref().map(|field| format!(" ({field})")).unwrap_or_default();
            // The only line that counts is that of the file.
            let detail = self.detail.replace("at line 1 column", "at column");
            format!("line {}, {transition_id}: {} {}: {detail}{field}", self.line, self.status, self.kind)
        });
    }
}

/// Where refused lines go.
pub(super) struct Report {
    file: Option<BufWriter<File>>,
    /// A pipe or a device cannot be cut off, nor synced.
    is_regular: bool,
    length_bytes: u64,
    noted: u64,
    noted_undone: u64,
    noted_since: Instant,
}

impl Report {
    /// Begins a report, or goes on with the one of an interrupted import where its state ends: what was written after
    /// that is written again.
    pub(super) fn open(path: Option<&Path>, resumed_at: Option<u64>) -> Result<Self, Failure> {
        let length_bytes = resumed_at.unwrap_or_default();
        let Some(path) = path else {
            return Ok(Self {
                file: None,
                is_regular: false,
                length_bytes,
                noted: 0,
                noted_undone: 0,
                noted_since: Instant::now(),
            });
        };
        let cannot = |error: io::Error| Failure::Config { detail: format!("cannot write {}: {error}", path.display()) };
        let mut file = File::options().create(true).write(true).truncate(false).open(path).map_err(cannot)?;
        let metadata = file.metadata().map_err(cannot)?;
        let is_regular = metadata.is_file();
        if is_regular {
            if metadata.len() < length_bytes {
                return Err(Failure::Config {
                    detail: format!(
                        "{} has changed since the import began: it is shorter than {length_bytes} bytes\n  \
                         Use the file with which the import began, or leave out --refused.",
                        path.display()
                    ),
                });
            }
            file.set_len(length_bytes).and_then(|()| file.seek(SeekFrom::End(0))).map_err(cannot)?;
        }
        Ok(Self {
            file: Some(BufWriter::new(file)),
            is_regular,
            length_bytes,
            noted: 0,
            noted_undone: 0,
            noted_since: Instant::now(),
        })
    }

    /// Takes note of a refusal, and shows it if there are not too many.
    pub(super) fn note(&mut self, refusal: &Refusal, show: impl FnOnce(&Refusal)) -> Result<(), Failure> {
        if let (Some(file), Some(content)) = (&mut self.file, &refusal.content) {
            file.write_all(content).and_then(|()| file.write_all(b"\n")).context(CANNOT_WRITE)?;
            self.length_bytes += content.len() as u64 + 1;
        }
        self.noted += 1;
        if self.noted <= SHOWN_MAX {
            show(refusal);
        }
        Ok(())
    }

    /// Shows a line that has repeated an undone or purged transition, if there are not too many.
    pub(super) fn note_undone(&mut self, line: &Line, accepted: &Accepted, printer: &mut Printer) {
        self.noted_undone += 1;
        if self.noted_undone <= UNDONE_SHOWN_MAX {
            let Accepted { artifact_id, transition_id, undone, purged, .. } = accepted;
            let detail = if *purged {
                "it was not stored, because a purged transition keeps this id: give it a new one"
            } else {
                "it was undone, and stays so until `plimsoll artifacts redo` brings it back"
            };
            let value = json!({
                "line": line.number, "artifact_id": artifact_id, "transition_id": transition_id, "undone": undone,
                "purged": purged, "detail": detail,
            });
            printer.remark_or(&value, || format!("line {}, {transition_id}: {detail}", line.number));
        }
    }

    /// Begins to show refusals again, if [`SHOWN_PERIOD`] has passed.
    pub(super) fn renew_limit(&mut self, printer: &mut Printer) {
        if self.noted_since.elapsed() >= SHOWN_PERIOD {
            self.conclude(printer);
            self.noted = 0;
            self.noted_undone = 0;
            self.noted_since = Instant::now();
        }
    }

    /// Says how many refused lines were not shown.
    pub(super) fn conclude(&self, printer: &mut Printer) {
        if self.noted > SHOWN_MAX {
            let hidden = self.noted - SHOWN_MAX;
            printer
                .remark(format!("{hidden} more rejected lines are not shown. The file of --refused gets all of them."));
        }
    }

    /// Hands on what was written.
    pub(super) fn flush(&mut self) -> Result<(), Failure> {
        if let Some(file) = &mut self.file {
            file.flush().context(CANNOT_WRITE)?;
        }
        Ok(())
    }

    /// Brings what was written to the disk; gives the length of all of it.
    pub(super) fn sync(&mut self) -> Result<u64, Failure> {
        self.flush()?;
        if let Some(file) = self.file.as_ref().filter(|_| self.is_regular) {
            file.get_ref().sync_data().context(CANNOT_WRITE)?;
        }
        Ok(self.length_bytes)
    }
}

const CANNOT_WRITE: &str = "cannot write the file of rejected lines";

/// Prints the sum over all runs, and the speed of this one.
pub(super) fn print_summary(
    progress: &Progress,
    lines_now: u64,
    elapsed: Duration,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let Progress { accepted, repeated, undone, purged, refused, held_back, conflicts, .. } = progress;
    // Blank ones are none.
    let lines = accepted + repeated + refused;
    let rate = per_second(lines_now, elapsed);
    let seconds = elapsed.as_secs_f64();
    let value = json!({
        "lines": lines, "accepted": accepted, "repeated": repeated, "refused": refused, "held_back": held_back,
        "conflicts": conflicts, "undone": undone, "purged": purged,
        "seconds": seconds, "lines_per_second": rate,
    });
    printer.answer(&value, || {
        let of_them =
            |count: u64, what: &str| if count > 0 { format!(", {count} of them {what}") } else { String::new() };
        let conflicting = of_them(*held_back, "held back") + &of_them(*conflicts, "conflicts");
        format!(
            "imported {lines} lines in {seconds:.1} s ({rate} a second): \
             {accepted} accepted, {repeated} repeated, {refused} refused{conflicting}"
        )
    })?;
    if *undone > 0 {
        printer.flush()?;
        printer.remark(format!(
            "Repeats of undone transitions, which have no effect: {undone}. To bring those back, run `plimsoll artifacts redo`."
        ));
    }
    if *purged > 0 {
        printer.flush()?;
        printer.remark(format!(
            "Repeats of purged transitions, which were not stored: {purged}. To store those lines, give them new transition ids."
        ));
    }
    Ok(())
}

/// Lines a second, whole.
pub(super) fn per_second(lines: u64, elapsed: Duration) -> u64 {
    let milliseconds = elapsed.as_millis().max(1);
    u64::try_from(u128::from(lines) * 1000 / milliseconds).unwrap_or(u64::MAX)
}
