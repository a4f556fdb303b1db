//! What `list` does about the filters that a node finds suspect.

use plimsoll_client::wire::http::v1::FilterWarning;
use serde_json::json;

use super::ListArguments;
use crate::failure::Failure;
use crate::printer::{Printer, shell_option};

/// Refuses a filter that was meant otherwise, because a script would take its empty list for the truth. An attribute that no artifact has
/// at present is no mistake.
pub(super) fn refuse_mistakes(warnings: &[FilterWarning], arguments: &ListArguments) -> Result<(), Failure> {
    let is_mistake = |warning: &&FilterWarning| warning.mistake || !warning.suggestion.is_empty();
    let mistakes = Vec::from_iter(warnings.iter().filter(is_mistake).map(text));
    if mistakes.is_empty() || arguments.literal {
        return Ok(());
    }
    let mistakes = mistakes.join(" ");
    Err(Failure::Refused {
        detail: format!("a filter looks like a mistake. {mistakes} To apply it as it is written, add --literal"),
    })
}

pub(super) fn print(warnings: &[FilterWarning], printer: &mut Printer) -> Result<(), Failure> {
    for warning in warnings {
        printer.flush()?;
        printer.remark_or(&json!({"warning": warning}), || format!("plimsoll: warning: {}", text(warning)));
    }
    Ok(())
}

fn text(FilterWarning { detail, suggestion, .. }: &FilterWarning) -> String {
    let options = Vec::from_iter(suggestion.iter().map(|parameter| option_for(parameter)));
    if options.is_empty() { detail.clone() } else { format!("{detail} Did you mean {}?", options.join(" ")) }
}

/// `--except-attribute owner=ann` for `except_attribute=owner=ann`.
fn option_for(parameter: &str) -> String {
    match parameter.split_once('=').unwrap_or((parameter, "")) {
        ("order", value) => shell_option("sort", value),
        ("name", value) => shell_option("count-by", value),
        (name, value) => shell_option(&name.replace('_', "-"), value),
    }
}
