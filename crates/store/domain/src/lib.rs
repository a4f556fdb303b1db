//! Internal crate, without a stable API: the rules of plimsoll, as pure functions.
//!
//! All decisions are made here. Disks, sockets, clocks and entropy belong to drivers in other crates. A function of this crate takes `now`
//! and a reader, and returns the outcome. It cannot wait, do I/O or read a clock, which `clippy.toml` and the layering test enforce.
//!
//! - [`id`]: validated identifiers.
//! - [`timestamp`] and [`clock`]: hybrid logical time.
//! - [`skew`]: how far apart clocks are.
//! - [`clock_history`]: which times are past for sure, though the wall clock may jump.
//! - [`projection`]: transitions, the facts they become, and the projection folded from them.
//! - [`changelog`]: what happened to an artifact, as people read it. [`command_ids`]: which command has posted a transition.
//! - [`tokens`]: the API tokens that a cluster manages.
//! - [`back_off`]: the pause before a retry.
//! - [`text`], [`duration`] and [`shell`]: how all crates decode text, read durations and quote words for a shell.
//! - [`planted`]: faults that a simulation has to find; never in a release.
//! - [`coverage`]: rare branches that a simulation has to reach.

pub mod back_off;
pub mod changelog;
pub mod checked_clock;
pub mod clock;
pub mod clock_history;
pub mod command_ids;
pub mod coverage;
pub mod digest;
pub mod digester;
pub mod duration;
pub mod id;
mod newtype;
pub mod planted;
pub mod prefixes;
pub mod projection;
pub mod repository_name;
pub mod shell;
pub mod skew;
pub mod split_mix;
pub mod text;
pub mod time_span;
pub mod timestamp;
pub mod tokens;

pub use smol_str::SmolStr;
