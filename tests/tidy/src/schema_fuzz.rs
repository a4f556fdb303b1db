//! The schema-driven fuzz: schemathesis against a real node, from the committed OpenAPI document.

use std::path::Path;
use std::process::Command;

use crate::node::{Node, TOKEN};
use crate::{Depth, Trouble, root, run, tools};

/// Which 5xx are no failures of the node, and how long it is asked to wait.
const SETTINGS: &str = "tests/tidy/schemathesis.toml";

/// Seconds for one answer. None has a reason to take one.
const ANSWER_MAX: &str = "10";

/// Operations that schemathesis cannot speak: an answer without end, and bodies of lines. And of those that name the artifact in the query
/// all but one: they are the others by another name.
const EXCLUDED: [&str; 9] = [
    "/projections/changes",
    "/projections/transitions/batch",
    "/packages/{id}/files/batch",
    "/packages/{id}/files/small",
    "/projection",
    "/projection/conflicts",
    "/projection/explanation",
    "/projection/transitions",
    "/projection/undelete",
];

/// No check, for there are rules a JSON schema cannot tell, as bounds in bytes of UTF-8: what the document allows may be
/// refused. It may not be a 500, nor an answer the document does not describe; and what it forbids must be refused.
const EXCLUDED_CHECKS: &str = "positive_data_acceptance";

/// Starts a node on an empty store and sends it what the document allows and forbids: no answer may be a 500, nor one
/// the document does not describe.
///
/// # Errors
/// [`Trouble::Failed`], with what schemathesis printed above it.
pub(crate) fn run_against_node(mut schemathesis: Command, program: &Path, depth: Depth) -> Result<(), Trouble> {
    // Requests of each kind and operation.
    let examples = match depth {
        Depth::Usual => "10",
        Depth::Long => "100",
    };
    let mut node = Node::start(program, "schema-fuzz-data")?;
    let url = node.url()?;
    // It writes `.schemathesis` into its working directory.
    schemathesis.current_dir(tools::target().join("verify"));
    schemathesis.arg("--config-file").arg(root().join(SETTINGS));
    schemathesis.arg("run").arg(root().join("docs/openapi.json")).args(["--url", &url]);
    schemathesis.args(["--header", &format!("Authorization: Bearer {TOKEN}")]);
    // The same requests each time, so no seed and no memory of earlier runs.
    schemathesis.args(["--generation-deterministic", "--max-examples", examples]);
    schemathesis.args(["--request-timeout", ANSWER_MAX, "--exclude-checks", EXCLUDED_CHECKS]);
    schemathesis.args(EXCLUDED.iter().flat_map(|path| ["--exclude-path", path]));
    run(&mut schemathesis)
}
