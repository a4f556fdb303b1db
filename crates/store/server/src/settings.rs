//! Parses the values of settings: [`fields`] reads the tables of the file, and [`rules`] has what several products parse.

mod broken_rule;
pub mod fields;
pub mod rules;

pub use broken_rule::BrokenRule;
