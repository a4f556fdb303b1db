//! Parses the values of settings: [`fields`] reads the tables of the file, and [`rules`] has what several products parse.

pub mod fields;
pub mod rules;
