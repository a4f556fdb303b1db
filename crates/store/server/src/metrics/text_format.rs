//! Writes metric families in the text format of Prometheus.

use std::fmt::{Display, Write as _};

/// A metric family whose `HELP` and `TYPE` lines are written. Its samples follow.
pub struct Family<'a> {
    text: &'a mut String,
    name: &'static str,
}

pub fn counter<'a>(text: &'a mut String, name: &'static str, help: &str) -> Family<'a> {
    Family::begin(text, "counter", name, help)
}

pub fn gauge<'a>(text: &'a mut String, name: &'static str, help: &str) -> Family<'a> {
    Family::begin(text, "gauge", name, help)
}

impl<'a> Family<'a> {
    pub(crate) fn begin(text: &'a mut String, kind: &str, name: &'static str, help: &str) -> Self {
        write_line(text, format_args!("# HELP {name} {help}\n# TYPE {name} {kind}"));
        Self { text, name }
    }

    /// Writes the only sample, which has no labels.
    pub fn value(self, value: impl Display) {
        write_line(self.text, format_args!("{} {value}", self.name));
    }

    /// Writes a sample. `labels` are as in the text format, without braces.
    pub fn sample(&mut self, labels: impl Display, value: impl Display) {
        write_line(self.text, format_args!("{}{{{labels}}} {value}", self.name));
    }

    /// Writes a sample for each item that has a value. The items come with their labels.
    pub fn each<Item, Value: Display>(mut self, items: &[(String, Item)], value: impl Fn(&Item) -> Option<Value>) {
        for (labels, item) in items {
            if let Some(value) = value(item) {
                self.sample(labels, value);
            }
        }
    }

    /// Writes samples that differ in one label, whose values need no escapes.
    pub fn by(mut self, label: &str, samples: impl IntoIterator<Item = (impl Display, impl Display)>) {
        for (key, value) in samples {
            self.sample(format_args!("{label}=\"{key}\""), value);
        }
    }
}

/// Escapes the value of a label.
pub fn escaped(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n")
}

/// An unknown value is `NaN`.
pub fn or_nan(value: Option<impl Display>) -> String {
    value.map_or_else(|| "NaN".to_owned(), |value| value.to_string())
}

pub(crate) fn write_line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("a string takes every write");
}
