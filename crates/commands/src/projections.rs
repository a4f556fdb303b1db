//! The commands of the projection plane.

mod amendments;
pub(crate) mod arguments;
pub(crate) mod conflicts;
pub(crate) mod delete;
pub(crate) mod explain;
pub(crate) mod export;
pub(crate) mod filters;
pub(crate) mod history;
pub(crate) mod import;
pub(crate) mod list;
pub(crate) mod mirror;
mod past;
pub(crate) mod post;
pub(crate) mod read;
mod repair_access;
mod retired;
pub(crate) mod set;
mod staleness;
#[cfg(test)]
mod tests;
pub(crate) mod times;
pub(crate) mod track;
pub(crate) mod undelete;
pub(crate) mod watch;
pub(crate) mod writes;
