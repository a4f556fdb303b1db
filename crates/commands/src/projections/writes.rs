//! `plimsoll artifacts log`, `undo`, `redo` and `erase`: the commands that select writes.

mod log;
mod repair;
mod report;
mod search_text;
mod selection;

use clap::Subcommand;
use plimsoll_client::Client;

use self::log::LogArguments;
use self::repair::{Action, EraseArguments, RepairArguments};
use crate::failure::Failure;
use crate::printer::Printer;

#[derive(Debug, Subcommand)]
pub(crate) enum WritesCommand {
    /// List or follow writes, with their authors
    ///
    /// Each line shows a write's time, author, artifact, values and id, and whether it was superseded, undone or erased. Writes are in the
    /// order in which the node stored or last changed them. JSON output has one write per line.
    ///
    /// To run a command when an artifact gets a status, use `plimsoll artifacts watch`.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts log --author ci --since 2h
  $ plimsoll --output json artifacts log --follow --prefix specs/")]
    Log(LogArguments),
    /// Take back writes or deletions
    ///
    /// Each artifact gets the state that its remaining writes give. The command shows the effect and asks first. It is safe to interrupt
    /// and repeat. If the node lacks the writes of some regions, it does its work and exits with 3. If it cannot take back an
    /// effect, it names that and exits with 6. If no write matches, it exits with 5.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts undo --author ci --since 2026-04-24T14:00:00Z
  $ plimsoll artifacts undo --artifact spec-7 --deletions")]
    Undo(RepairArguments),
    /// Bring back writes that were undone
    ///
    /// It asks first, like `undo`. If an artifact was deleted or purged since the undo, it names that and exits with 6.
    #[command(after_help = "\
Example:
  $ plimsoll artifacts redo --artifact spec-7 --author ci")]
    Redo(RepairArguments),
    /// Remove titles, URLs or attributes from the history permanently
    ///
    /// It asks first, like `undo`, and requires an API token with the admin scope. Earlier backups keep the values. If the text of
    /// --containing-file stays somewhere, such as in a status or an id, the command names the place and exits with 6.
    #[command(after_help = "\
Examples:
  $ plimsoll artifacts erase --artifact spec-7 --field title
  $ plimsoll artifacts erase --containing-file password.txt")]
    Erase(EraseArguments),
}

pub(crate) async fn run(client: &Client, command: &WritesCommand, printer: &mut Printer) -> Result<(), Failure> {
    match command {
        WritesCommand::Log(arguments) => log::log(client, arguments, printer).await,
        WritesCommand::Undo(arguments) => repair::repair(client, &Action::Undo, arguments, printer).await,
        WritesCommand::Redo(arguments) => repair::repair(client, &Action::Redo, arguments, printer).await,
        WritesCommand::Erase(arguments) => repair::erase(client, arguments, printer).await,
    }
}
