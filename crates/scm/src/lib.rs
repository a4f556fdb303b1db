//! Internal crate, without a stable API: source control, as validation needs it.

mod repository;

pub use repository::{Repository, ScmError};
