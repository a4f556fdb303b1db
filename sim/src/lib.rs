//! Whole clusters of the product in one thread: simulated time, sockets, clocks and disks, everything drawn from a seed.
//!
//! Compile a program that uses this crate with `RUSTFLAGS='--cfg tokio_unstable'`. Otherwise a seed does not give the same run twice.
//!
//! - [`world`]: one run: hosts, clients, faults, then recovery, then the checks.
//! - [`host`], [`net`]: simulated machines and their network.
//! - [`scenario`], [`plan`], [`faults`]: the setup of a run, and its faults.
//! - [`invariants`]: properties of every run; [`assertions`]: further ones of a scenario.
//! - [`impact`]: what the users of each region saw.
//! - [`job`]: the input and outcome of a run; [`child_processes`] performs jobs in parallel.
//! - [`measured`], [`scale`]: the cost of a run, and how it grows with nodes and regions.
//! - [`report`], [`junit`]: results for people and CI systems.
//! - [`workload`], [`client`], [`history`]: clients, and their observations.
//! - `validation`: the repositories, developers, CI system and workers around validation queues.
//! - [`trace`]: a run, line by line.
//! - [`record`], [`timeline`]: the events of a run, and a page that shows them.
//! - [`shrink`], [`smallest`]: the smallest run that reproduces a failure, and its scenario file.

#![deny(missing_docs)]

pub mod assertions;
pub mod child_processes;
pub mod client;
pub mod clock;
pub mod disk;
pub mod faults;
pub mod history;
pub mod host;
pub mod impact;
pub mod invariants;
pub mod job;
pub mod junit;
pub mod measured;
pub mod net;
pub mod plan;
pub mod record;
pub mod report;
pub mod scale;
pub mod scenario;
pub mod shrink;
pub mod smallest;
pub mod timeline;
pub mod trace;
mod validation;
pub mod verdict;
pub mod votes;
pub mod workload;
pub mod world;
