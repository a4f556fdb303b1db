//! JSON in its one form: no blanks, names in the order of their UTF-16 units, and as few escapes as there can be.

use std::fmt::Write as _;

use super::Value;

pub(super) fn write(value: &Value, out: &mut String) {
    match value {
        Value::Boolean(value) => drop(write!(out, "{value}")),
        Value::Integer(number) => drop(write!(out, "{number}")),
        Value::Text(text) => write_text(text, out),
        Value::List(values) => {
            out.push('[');
            for (index, value) in values.iter().enumerate() {
                if index > 0 {
                    out.push(',');
                }
                write(value, out);
            }
            out.push(']');
        }
        Value::Map(fields) => {
            let mut fields: Vec<(&String, &Value)> = fields.iter().collect();
            fields.sort_by(|(left, _), (right, _)| left.encode_utf16().cmp(right.encode_utf16()));
            out.push('{');
            for (index, (name, value)) in fields.into_iter().enumerate() {
                if index > 0 {
                    out.push(',');
                }
                write_text(name, out);
                out.push(':');
                write(value, out);
            }
            out.push('}');
        }
    }
}

/// The JSON library escapes what has to be escaped, in the form that JCS asks for.
fn write_text(text: &str, out: &mut String) {
    out.push_str(&serde_json::to_string(text).expect("a text is JSON"));
}
