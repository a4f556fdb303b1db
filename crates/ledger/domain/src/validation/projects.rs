//! Verdicts for the projects of a monorepo.
//!
//! The [`Results`] of a build are recorded by themselves, before or after its outcome. The verdict of a project is never stored: it
//! follows from the verdict of the repository, the results of the build that gave it, and the same at their base. So neither the order of
//! arrival nor a force push can leave a wrong one behind.
//!
//! - `recording` decides and folds the commands. Projects have numbers, and `degree_log` keeps only the degrees that change.
//! - `index` has the commits of the line and their bases in memory. From it, `one_project` derives a project's verdicts at all commits,
//!   and `layers` those of all projects at one.

mod degree;
mod degree_log;
mod index;
mod layers;
mod one_project;
pub(super) mod recording;
mod results;
mod set;

pub use degree::Degree;
pub use degree_log::{DegreeLog, DegreePage};
pub use index::ProjectIndex;
pub use layers::Layers;
pub use one_project::ProjectVerdicts;
pub use results::{BuildId, LISTED_PROJECTS_MAX, NewResults, ProjectTurns, Results, ResultsFile};
pub use set::{KNOWN_PROJECTS_MAX, ProjectNumber, ProjectSet};
