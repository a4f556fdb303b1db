//! `plimsoll artifacts post`.

use std::io::Read as _;

use anyhow::Context as _;
use plimsoll_client::wire::http::v1::{Accepted, NewTransition};
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_client::{Client, PostOptions, Posted, Precondition};

use super::arguments::PostArguments;
use super::retired::{command_for, redo_command};
use crate::failure::Failure;
use crate::input::open;
use crate::printer::{Printer, shell_word};

/// A node takes no more.
const BODY_BYTES_MAX: u64 = 1024 * 1024;

pub(crate) async fn post(client: &Client, arguments: &PostArguments, printer: &mut Printer) -> Result<(), Failure> {
    let mut text = Vec::new();
    open(&arguments.file)?
        .take(BODY_BYTES_MAX + 1)
        .read_to_end(&mut text)
        .with_context(|| format!("cannot read {}", arguments.file.display()))?;
    let transition = parse(&text).map_err(Failure::Input)?;
    let precondition = match &arguments.if_match {
        Some(version) => Precondition::Token(version.clone()),
        None if arguments.if_not_projected => Precondition::NotProjected,
        None => Precondition::Always,
    };
    let options = PostOptions { precondition, ack: None };
    let posted = client
        .with_ack(arguments.replication.ack)
        .post(&transition, &options)
        .await
        .map_err(Failure::request(format!("post {:?}", transition.transition_id)))?;
    printer.answer(posted.body(), || match &posted {
        Posted::Accepted(body) => format!("accepted {}", body.committed_version),
        Posted::Repeated(body) => format!("repeated {}", body.committed_version),
    })?;
    if posted.body().undone || posted.body().purged {
        return remark_undone(posted.body(), printer);
    }
    // A callback never gives the status.
    if posted.body().superseded && transition.status.is_some() {
        printer.flush()?;
        printer.remark(format!(
            "It is superseded: a transition or a deletion that happened later decides the status. See: {}",
            command_for("artifacts explain", &transition.artifact_id)
        ));
    }
    Ok(())
}

/// Says that a post has repeated a transition that is undone or purged.
pub(super) fn remark_undone(accepted: &Accepted, printer: &mut Printer) -> Result<(), Failure> {
    printer.flush()?;
    printer.remark(if accepted.purged {
        "Nothing was stored: the transition with this id is purged, and its id stays taken. Post it with a new id."
            .to_owned()
    } else {
        let command = redo_command(&accepted.artifact_id, &accepted.transition_id);
        format!("This transition was undone, and a repeat does not change that. To bring it back, run: {command}")
    });
    Ok(())
}

pub(super) fn command_to_retire(ids: &[&String]) -> String {
    let end_of_options = if ids.iter().any(|id| id.starts_with('-')) { "-- " } else { "" };
    let words: Vec<String> = ids.iter().map(|id| shell_word(id)).collect();
    format!("plimsoll artifacts delete {end_of_options}{}", words.join(" "))
}

/// Reads a transition; what is no transition is refused as the node would.
fn parse(text: &[u8]) -> Result<NewTransition, Problem> {
    if u64::try_from(text.len()).unwrap_or(u64::MAX) > BODY_BYTES_MAX {
        return Err(Problem::new(Kind::TooLarge, "the transition is larger than 1 MiB"));
    }
    serde_json::from_slice(text).map_err(|error| {
        let kind = if error.is_data() { Kind::InvalidField } else { Kind::NotJson };
        Problem::new(kind, format!("the file is not one transition: {error}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_transition_is_refused_with_the_same_problem_kind_as_at_the_node() {
        let kind = |text: &[u8]| parse(text).unwrap_err().known_kind().unwrap();
        assert_eq!(kind(b"{"), Kind::NotJson);
        assert_eq!(kind(b""), Kind::NotJson);
        assert_eq!(kind(b"{}"), Kind::InvalidField);
        assert_eq!(kind(b"{\"artifact_id\": 1}"), Kind::InvalidField);
        assert_eq!(kind(&vec![b' '; 1024 * 1024 + 1]), Kind::TooLarge);
    }
}
