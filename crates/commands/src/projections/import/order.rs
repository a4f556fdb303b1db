//! Keeps the order of an artifact's lines where one of them is refused.
//!
//! Of two transitions without `occurred_at` the one that a node takes later decides the status. So were a line refused and the next one
//! taken, the first one, corrected and sent again, would bring an old status back. Therefore what comes after a refused line of an artifact
//! is held back, and goes to the file of refused lines with it: corrected and imported, all of them are in their order.
//!
//! Lines with a time are held back too: they may resolve a ref that the refused line opens, and its correction may drop the time.
//!
//! Invalid lines are found here, before anything is posted. If a node refuses a line, the node holds back the later ones.

use std::collections::BTreeSet;

use bytes::Bytes;
use plimsoll_client::wire::problem::{Kind, Problem};
use plimsoll_node::check_transition;
use serde::{Deserialize, Serialize};

use super::provenance;
use super::source::Text;

/// The artifacts that have a refused line.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct HeldArtifacts(BTreeSet<String>);

/// What is to be done with a line.
pub(super) enum Fate {
    /// With the text to send.
    Post(Bytes),
    Refuse(Problem),
}

const HELD_BACK: &str = "an earlier line of the same artifact was rejected: correct that line, and import both, so that they keep their order";

/// Bounds the names in the state file, which is written with each chunk.
const HELD_MAX: usize = 100_000;

impl HeldArtifacts {
    pub(super) fn is_full(&self) -> bool {
        self.0.len() > HELD_MAX
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Looks at lines before they are posted, by the rules of a node.
    pub(super) fn judge<'a>(&self, lines: impl Iterator<Item = &'a Text>) -> Vec<Fate> {
        let mut also = Self::default();
        let judge = |text: &Text| match text {
            Text::Whole(line) => {
                let post = provenance::removed_from(line).unwrap_or_else(|| line.clone());
                match check_transition(&post) {
                    Ok(artifact) if self.0.contains(&artifact) || also.0.contains(&artifact) => {
                        Fate::Refuse(Problem::new(Kind::HeldBack, HELD_BACK))
                    }
                    Ok(_) => Fate::Post(post),
                    Err(problem) => {
                        also.add(text);
                        Fate::Refuse(problem)
                    }
                }
            }
            Text::TooLong(_) => {
                also.add(text);
                Fate::Refuse(Problem::new(Kind::TooLarge, "the line is larger than 1 MiB"))
            }
        };
        lines.map(judge).collect()
    }

    /// Holds back what comes after a line that was refused.
    pub(super) fn add(&mut self, refused: &Text) {
        self.0.extend(match refused {
            Text::Whole(line) => artifact(line),
            Text::TooLong(artifact) => artifact.clone(),
        });
    }
}

/// The artifact a line names, whatever else is wrong with it.
pub(super) fn artifact(line: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Named {
        artifact_id: String,
    }
    if let Ok(named) = serde_json::from_slice::<Named>(line) {
        return Some(named.artifact_id);
    }
    let line = String::from_utf8_lossy(line);
    let (_, rest) = line.split_once("\"artifact_id\"")?;
    let value = rest.trim_start().strip_prefix(':')?;
    serde_json::Deserializer::from_str(value).into_iter().next()?.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_artifact_id_is_extracted_from_malformed_json() {
        for (line, expected) in [
            (r#"{"artifact_id":"a\"b","status": oops}"#, Some("a\"b")),
            (r#"{"status":"s","artifact_id" : "a""#, Some("a")),
            (r#"{"of":{"artifact_id":"b"},"artifact_id":"a"}"#, Some("a")),
            (r#"{"artifact_id":7}"#, None),
            (r#"{"artifact"#, None),
        ] {
            assert_eq!(artifact(line.as_bytes()).as_deref(), expected, "{line}");
        }
    }
}
