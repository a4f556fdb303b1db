//! `plimsoll artifacts watch`.

use plimsoll_client::{Cause, ChangesQuery, Client, Error};
use serde_json::json;

use super::read::attribute_text;
use super::staleness::FeedWarnings;
use crate::failure::Failure;
use crate::printer::Printer;

/// Prints each change until it is stopped, or the feed is refused. A gap is printed among the changes, so that their reader cannot miss it.
pub(crate) async fn watch(
    client: &Client,
    prefix: &str,
    from: Option<String>,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let mut has_position = from.is_some();
    let mut changes = client.changes(ChangesQuery { prefix: prefix.to_owned(), position: from });
    let mut warnings = FeedWarnings::new(printer.notices());
    let mut last_trouble = String::new();
    loop {
        let next = async {
            if !has_position {
                warnings.begin(&mut changes).await?;
                printer.remark(format!("{}  following from here", changes.position().unwrap_or_default()));
                has_position = true;
            }
            warnings.next(&mut changes).await
        };
        match next.await {
            Ok(event) => {
                last_trouble.clear();
                let change = &event.change;
                let value = json!({
                    "position": event.position,
                    "artifact_id": change.artifact_id,
                    "committed_version": change.committed_version,
                    "status": change.status,
                    "since": change.since,
                    "title": change.title,
                    "url": change.url,
                    "attributes": change.attributes,
                    "retired_version": change.retired_version,
                });
                printer.answer(&value, || {
                    // Scripts match this word, which the help promises.
                    let token = change.committed_version.as_deref().unwrap_or("retired");
                    let line = format!("{}  {}  {token}", event.position, change.artifact_id);
                    let attributes = change.attributes.iter().map(|(name, value)| attribute_text(name, value));
                    change.status.iter().cloned().chain(attributes).fold(line, |line, part| line + "  " + &part)
                })?;
                // The reader of a pipe needs the change at once.
                printer.flush()?;
            }
            Err(error) if error.is_transient() => {
                let text = format!("plimsoll: cannot follow the changes at the moment ({error}); still trying");
                if text != last_trouble {
                    printer.remark(text.clone());
                    last_trouble = text;
                }
            }
            Err(error) => {
                moved(error, printer)?;
                printer.flush()?;
            }
        }
    }
}

fn moved(error: Error, printer: &mut Printer) -> Result<(), Failure> {
    let Cause::FeedMoved { from, to } = error.cause() else {
        return Err(Failure::request("follow the changes")(error));
    };
    printer.answer(&json!({"moved": {"from": from.as_deref(), "to": to.as_ref()}}), || {
        format!("moved to {to}: changes since the line before are missing; read the list again (plimsoll list --all)")
    })
}
