//! Reads the values of a TOML table. Errors name the key and the rule. Those of a derived reader would quote the value, which may be a secret.

use std::fmt::Display;
use std::ops::{RangeBounds, RangeInclusive};
use std::time::Duration;

use toml::{Table, Value};

use super::BrokenRule;

/// A table without unknown keys.
pub struct Fields<'a>(&'a Table);

impl<'a> Fields<'a> {
    pub fn new(value: &'a Value, keys: &[&str]) -> Result<Self, BrokenRule> {
        let table = value.as_table().ok_or("must be a table")?;
        match table.keys().find(|key| !keys.contains(&key.as_str())) {
            Some(unknown) => Err(format!("the key {unknown:?} is unknown; the keys are {}", keys.join(", ")).into()),
            None => Ok(Self(table)),
        }
    }

    /// Reads a value of any type, if the table has it.
    pub fn value<Parsed, Rule: Display>(
        &self,
        key: &str,
        parse: impl FnOnce(&'a Value) -> Result<Parsed, Rule>,
    ) -> Result<Option<Parsed>, BrokenRule> {
        self.0.get(key).map(parse).transpose().map_err(|rule| BrokenRule::new(rule).at(key))
    }

    pub fn text<Parsed, Rule: Display>(
        &self,
        key: &str,
        parse: impl FnOnce(&'a str) -> Result<Parsed, Rule>,
    ) -> Result<Option<Parsed>, BrokenRule> {
        self.value(key, |value| parse(value.as_str().ok_or("must be a text")?).map_err(BrokenRule::new))
    }

    pub fn required_text<Parsed, Rule: Display>(
        &self,
        key: &str,
        parse: impl FnOnce(&'a str) -> Result<Parsed, Rule>,
    ) -> Result<Parsed, BrokenRule> {
        self.text(key, parse)?.ok_or_else(|| BrokenRule::new("must be set").at(key))
    }

    pub fn number(&self, key: &str, bounds: RangeInclusive<u32>) -> Result<Option<u32>, BrokenRule> {
        let rule = || format!("must be a whole number from {} to {}", bounds.start(), bounds.end());
        self.value(key, |value| {
            let number = value.as_integer().and_then(|number| u32::try_from(number).ok());
            number.filter(|number| bounds.contains(number)).ok_or_else(rule)
        })
    }

    pub fn seconds(&self, key: &str, bounds: RangeInclusive<u32>) -> Result<Option<Duration>, BrokenRule> {
        Ok(self.number(key, bounds)?.map(|seconds| Duration::from_secs(seconds.into())))
    }

    pub fn boolean(&self, key: &str) -> Result<Option<bool>, BrokenRule> {
        self.value(key, |value| value.as_bool().ok_or("must be true or false"))
    }

    /// The entries of an array of tables.
    pub fn tables(&self, key: &str, count_max: usize) -> Result<&'a [Value], BrokenRule> {
        Ok(self.value(key, |list| tables(list, count_max))?.unwrap_or_default())
    }
}

/// The entries of an array of tables.
pub fn tables(list: &Value, count_max: usize) -> Result<&[Value], BrokenRule> {
    match list.as_array() {
        Some(tables) if tables.len() <= count_max => Ok(tables.as_slice()),
        Some(tables) => Err(format!("must have at most {count_max} entries, and has {}", tables.len()).into()),
        None => Err("must be a list of tables, each with a header in double brackets".into()),
    }
}

/// Reads a list of tables. An error has the name of its table, or else its position.
pub fn each<Parsed>(
    noun: &str,
    tables: &[Value],
    parse: impl Fn(&Value) -> Result<Parsed, BrokenRule>,
) -> Result<Vec<Parsed>, BrokenRule> {
    let parsed = (1..).zip(tables).map(|(position, table)| {
        parse(table).map_err(|rule| match table.get("name").and_then(Value::as_str) {
            Some(name) => rule.at(format!("{noun} {name:?}")),
            None => rule.at(format!("{noun} {position}")),
        })
    });
    parsed.collect()
}

/// Reads a list of texts; `None` if it has another length, or an entry that `parse` refuses.
pub fn texts<Parsed>(
    list: &Value,
    lengths: impl RangeBounds<usize>,
    parse: impl Fn(&str) -> Option<Parsed>,
) -> Option<Vec<Parsed>> {
    let values = list.as_array().filter(|values| lengths.contains(&values.len()))?;
    values.iter().map(|value| parse(value.as_str()?)).collect()
}
