//! Post-merge validation: the drivers around the rules of `plimsoll_ledger_domain::validation`.
//!
//! Any node answers reads, ingests heads, and serves workers. The leader of the ledger does the work that is due by itself. That work is
//! derived from the ledger, so the next leader continues it.
//!
//! - `setup`: the queues of a node, with their repositories and runners. [`crate::real_setup`] makes them from the configured `options`, and a
//!   simulation brings its own. `state` starts their tasks.
//! - `queues` has a `QueueHandle` for each, and wakes those whose state has changed.
//! - `ingest` follows the branch. `worker_protocol` takes, renews and finishes attempts. `logs` keeps their output. `views` makes JSON.
//! - `results` records what a build says about projects. `verdicts` reads a queue for its repository or for one project, and
//!   `project_list` the projects of one request.
//! - `routes` is the HTTP API, and `stovepipe` the gRPC API. `settings` reads the table of the configuration file.
//! - `leader`: polling, deadlines, builds at CI systems, promotion.
//! - `runner` is the interface to a CI system, and `runners` has its implementations.

pub(crate) mod error;
pub(crate) mod ingest;
pub mod leader;
pub(crate) mod logs;
mod metrics;
pub mod options;
mod project_list;
pub(crate) mod queue_handle;
pub mod queue_in_path;
pub(crate) mod queues;
mod results;
pub mod routes;
mod runner;
pub mod runners;
pub mod settings;
mod setup;
pub mod state;
pub mod stovepipe;
pub(crate) mod verdicts;
pub(crate) mod views;
pub(crate) mod worker_protocol;

pub use runner::{Build, RunStatus, Runner, RunnerError};
pub use runners::fake::FakeRunner;
pub use setup::{QueueSettings, QueueSetup};
