//! What all products of the ledger share.
//!
//! - [`requests`] and [`tagged_reads`]: the steps of every read and write.
//! - [`errors`] and [`documented_problems`]: the problems that they answer with.
//! - [`leader`]: a task that runs only at the leader.

pub(crate) mod documented_problems;
pub(crate) mod errors;
pub(crate) mod leader;
pub(crate) mod requests;
pub(crate) mod tagged_reads;
