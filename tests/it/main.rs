//! Tests of the whole: one binary, a module for each area.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]

mod access;
mod archives;
mod backup;
mod balancer;
mod bucket;
mod cli;
mod client_program;
mod comparison;
mod contract;
mod crash;
mod damage;
mod deletion;
mod deploy;
mod engine_damage;
mod folders;
mod forges;
mod format;
mod forming;
mod fuzz;
mod golden;
mod grpc;
mod history;
mod hung_disk;
mod issuers;
mod order;
mod overview;
mod packages;
mod partition;
mod planted;
mod power;
mod process;
mod proxy;
mod replicas;
mod shortages;
mod slow_readers;
mod uploads;
mod validation;
mod whereabouts;
