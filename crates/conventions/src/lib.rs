//! Internal crate, without a stable API: what the conventions of documents and commit messages say about statuses and changes.
//!
//! Like those of `plimsoll_domain`, these rules are pure functions. But they read what people have written, so they are heuristics, and they
//! change often. The store and the cluster do not depend on them.
//!
//! - [`documents`]: the status and the title of a text.
//! - [`tracking`]: the transitions that a document's history in git becomes.
//! - [`history`]: the commits of a repository, and which of them contain a change.

pub mod documents;
pub mod history;
pub mod tracking;
