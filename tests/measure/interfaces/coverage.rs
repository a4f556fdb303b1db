//! Finds the routes, pages and commands that no job times.

use std::collections::BTreeSet;
use std::fs;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use plimsoll_tests::node::binary;
use plimsoll_tests::root;
use serde_json::Value;

use super::job::Line;

/// What is not timed, and why. A command stands for its subcommands too.
const EXCLUSIONS: [(&str, &str); 15] = [
    ("PUT /cluster/cut", "only `plimsoll dev` has it"),
    ("DELETE /cluster/cut", "only `plimsoll dev` has it"),
    ("POST /console/trial", "only `plimsoll dev` has it"),
    ("POST /cluster/init", "it needs peers, and a cluster is formed only once"),
    ("POST /cluster/leave", "it needs peers, and cannot be repeated"),
    ("DELETE /cluster/members/{node_id}", "it needs a lost peer, and cannot be repeated"),
    ("POST /cluster/ledger", "a cluster forms its ledger only once"),
    ("POST /cluster/ledger/recovery", "it needs a lost quorum"),
    ("plimsoll cluster init", "it needs peers, and a cluster is formed only once"),
    ("plimsoll cluster leave", "it needs peers, and cannot be repeated"),
    ("plimsoll cluster forget", "it needs a lost peer, and cannot be repeated"),
    ("plimsoll cluster ledger init", "a cluster forms its ledger only once"),
    ("plimsoll cluster ledger recover", "it needs a lost quorum"),
    ("plimsoll cluster bench", "it runs for as long as it is told to"),
    ("plimsoll dev", "it starts nodes of its own, without this data"),
];

/// A sentence for each operation that is neither timed nor excluded, and for each exclusion that is not needed.
pub(super) fn gaps(lines: &[Line]) -> Result<Vec<String>, String> {
    let mut operations = BTreeSet::from_iter(routes()?.into_iter().chain(pages()?));
    add_commands("plimsoll", &mut operations)?;
    let mut untimed = operations.clone();
    for action in lines.iter().filter(|line| line.job.is_some()).map(Line::action) {
        // `/projections/changes` is also a case of `/projections/{artifact_id}`, which the router tries later.
        let matching = operations.iter().filter(|operation| is_case_of(action, operation));
        if let Some(operation) = matching.min_by_key(|operation| operation.matches('{').count()) {
            untimed.remove(operation);
        }
    }
    let needless = Vec::from_iter(EXCLUSIONS.into_iter().filter(|(operation, _)| !untimed.remove(*operation)));
    let needless = needless.iter().map(|(operation, why)| format!("`{operation}` needs no exclusion ({why})."));
    Ok(needless.chain(untimed.iter().map(|operation| format!("No job times `{operation}`."))).collect())
}

fn is_case_of(action: &str, operation: &str) -> bool {
    if operation.starts_with("plimsoll") {
        return format!("{action} ").starts_with(&format!("{operation} "));
    }
    let request = Vec::from_iter(action.split([' ', '?']).take(2)).join(" ");
    let (given, wanted) = (request.split('/'), operation.split('/'));
    given.clone().count() == wanted.clone().count()
        && given.zip(wanted).all(|(given, wanted)| given == wanted || wanted.starts_with('{'))
}

fn read(path: &str) -> Result<String, String> {
    fs::read_to_string(root().join(path)).map_err(|error| format!("{path}: {error}"))
}

fn routes() -> Result<Vec<String>, String> {
    let document: Value = serde_json::from_str(&read("docs/openapi.json")?).map_err(|error| error.to_string())?;
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().ok_or("the API has no paths")? {
        let methods = methods.as_object().into_iter().flatten();
        routes.extend(methods.map(|(method, _)| format!("{} {path}", method.to_uppercase())));
    }
    Ok(routes)
}

/// The console has no description of its addresses, but one file names them all.
fn pages() -> Result<Vec<String>, String> {
    let page = |path: &str| {
        let is_form = ["/console/sign-out", "/console/trial"].contains(&path);
        format!("{} {path}", if is_form { "POST" } else { "GET" })
    };
    let source = read("crates/console/src/links.rs")?;
    Ok(source.split('"').filter(|text| text.starts_with("/console")).map(page).collect())
}

/// Adds the subcommands that the help of a command lists, or else the command itself.
fn add_commands(name: &str, commands: &mut BTreeSet<String>) -> Result<(), String> {
    let help = command(text(binary()), &Vec::from_iter(name.split(' ').skip(1).chain(["--help"])))?;
    let listed = help.lines().filter_map(|line| Some(line.strip_prefix("  ")?.split_once("  ")?.0));
    let is_name = |word: &&str| word.starts_with(char::is_lowercase) && !word.contains(' ') && *word != "help";
    let subcommands = Vec::from_iter(listed.filter(is_name));
    let has_subcommands = help.lines().any(|line| line.starts_with("Usage:") && line.ends_with("<COMMAND>"));
    if !has_subcommands || EXCLUSIONS.iter().any(|(excluded, _)| *excluded == name) {
        commands.insert(name.to_owned());
        return Ok(());
    }
    if subcommands.is_empty() {
        return Err(format!("the help of `{name}` lists no commands"));
    }
    subcommands.into_iter().try_for_each(|subcommand| add_commands(&format!("{name} {subcommand}"), commands))
}
