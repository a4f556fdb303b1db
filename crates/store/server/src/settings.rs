//! Parses the values of settings: [`fields`] reads the tables of the file, and [`rules`] has what several products parse.
//! [`table`] has the type of the rows that name the settings.

mod broken_rule;
pub mod fields;
pub mod rules;
pub mod table;

pub use broken_rule::BrokenRule;
