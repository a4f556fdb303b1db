//! Front matter, and files in YAML, TOML, JSON or XML, as lists of keys with their values.
//!
//! Keys within a list are left out. They describe an item, such as an author or a review, and not the document.

use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesRef, Event as XmlEvent};
use saphyr_parser::{Event as YamlEvent, Parser};

use super::fields::{self, Field};
use super::format::Format;
use super::markup::words;
use super::{vocabulary, wording};

/// A file with one of these keys at its top level describes an API or a data model.
const SCHEMA_KEYS: &str = "$defs asyncapi components definitions openapi paths properties swagger";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    /// 0 for a key at the top level.
    pub(super) depth: usize,
    pub(super) key: String,
    /// Empty unless it is one text or number, or a list of one.
    pub(super) value: String,
}

impl Entry {
    pub(super) fn status(&self) -> Option<String> {
        Some(words(&self.value)).filter(|status| vocabulary::may_be_status(status))
    }
}

/// The least nested entry with this key, and of several the first.
pub(super) fn least_nested<'a>(entries: &'a [Entry], field: &Field) -> Option<&'a Entry> {
    entries.iter().filter(|entry| field.is(&entry.key)).min_by_key(|entry| entry.depth)
}

/// The status below another key. One level down, that key is a header such as `metadata`. Further down, the value has to be a known
/// status, and no example in a schema.
pub(super) fn nested_status(entries: &[Entry], field: &Field) -> Option<String> {
    let entry = least_nested(entries, field)?;
    let is_schema = entries.iter().any(|entry| entry.depth == 0 && vocabulary::has(SCHEMA_KEYS, &entry.key));
    let status = wording::declared_status(&entry.status()?)?;
    (entry.depth <= 1 || (wording::is_known_status(&status) && !is_schema)).then_some(status)
}

/// The entries of the front matter, and the lines after it.
pub(super) fn split_front_matter<'a, 'b>(lines: &'a [&'b str]) -> (Vec<Entry>, &'a [&'b str]) {
    let start = lines.iter().position(|line| !line.trim().is_empty()).unwrap_or_default();
    let (format, ends) = match lines.get(start).map(|line| line.trim_end()) {
        Some("---") => (Format::Yaml, ["---", "..."]),
        Some("+++") => (Format::Toml, ["+++", "+++"]),
        _ => return (Vec::new(), lines),
    };
    let below = &lines[start + 1..];
    let Some(end) = below.iter().position(|line| ends.contains(&line.trim_end())) else { return (Vec::new(), lines) };
    let inside = &below[..end];
    // A rule above a title is no front matter.
    if !inside.iter().any(|line| fields::is_field(line)) || inside.iter().any(|line| line.starts_with("## ")) {
        return (Vec::new(), lines);
    }
    (entries(&inside.join("\n"), format), &below[end + 1..])
}

/// A text that does not parse is read by lines.
pub(super) fn entries(text: &str, format: Format) -> Vec<Entry> {
    let parsed = match format {
        Format::Xml => return xml(text),
        Format::Json => serde_json::from_str(text).ok().map(|value| tree(&value, json_children, json_text)),
        Format::Toml => {
            toml::from_str(text).ok().map(|table| tree(&toml::Value::Table(table), toml_children, toml_text))
        }
        _ => yaml(text),
    };
    parsed.filter(|entries| !entries.is_empty()).unwrap_or_else(|| by_lines(text))
}

/// Only the least indented fields: the others may belong to an item of a list.
fn by_lines(text: &str) -> Vec<Entry> {
    let lines: Vec<&str> = text.lines().collect();
    let found = fields::all(&lines);
    let top = found.iter().map(|found| found.indent).min();
    let outermost = found.into_iter().filter(|found| Some(found.indent) == top);
    outermost.map(|found| Entry { depth: 0, key: found.name.to_owned(), value: found.value() }).collect()
}

/// The entries of a parsed value, level by level.
fn tree<Value>(root: &Value, children: fn(&Value) -> Vec<(&String, &Value)>, text: fn(&Value) -> String) -> Vec<Entry> {
    let (mut entries, mut level) = (Vec::new(), children(root));
    let mut depth = 0;
    while !level.is_empty() {
        entries.extend(level.iter().map(|(key, value)| Entry { depth, key: (*key).clone(), value: text(value) }));
        level = level.into_iter().flat_map(|(_, value)| children(value)).collect();
        depth += 1;
    }
    entries
}

fn json_children(value: &serde_json::Value) -> Vec<(&String, &serde_json::Value)> {
    value.as_object().into_iter().flatten().collect()
}

fn json_text(value: &serde_json::Value) -> String {
    match value {
        serde_json::Value::String(text) => text.clone(),
        serde_json::Value::Number(number) => number.to_string(),
        serde_json::Value::Array(items) if items.len() == 1 => json_text(&items[0]),
        _ => String::new(),
    }
}

fn toml_children(value: &toml::Value) -> Vec<(&String, &toml::Value)> {
    value.as_table().into_iter().flatten().collect()
}

fn toml_text(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => text.clone(),
        toml::Value::Integer(number) => number.to_string(),
        toml::Value::Array(items) if items.len() == 1 => toml_text(&items[0]),
        _ => String::new(),
    }
}

/// Reads the first document of a stream. It works on events, so it expands no alias, and keeps `1.10` and `no` as they are written.
fn yaml(text: &str) -> Option<Vec<Entry>> {
    let mut events = Vec::new();
    for event in Parser::new_from_str(text) {
        match event.ok()?.0 {
            YamlEvent::DocumentEnd => break,
            event => events.push(event),
        }
    }
    let (mut entries, mut depth) = (Vec::new(), 0);
    let root =
        events.iter().position(|event| !matches!(event, YamlEvent::StreamStart | YamlEvent::DocumentStart(_)))?;
    let [YamlEvent::MappingStart(..), pairs @ ..] = &events[root..] else { return None };
    let mut rest = pairs;
    loop {
        rest = match rest {
            [YamlEvent::MappingEnd, ..] if depth == 0 => return Some(entries),
            [YamlEvent::MappingEnd, after @ ..] => {
                depth -= 1;
                after
            }
            [YamlEvent::Scalar(key, ..), after @ ..] => {
                entries.push(Entry { depth, key: key.to_string(), value: yaml_text(after) });
                let is_mapping = matches!(after.first()?, YamlEvent::MappingStart(..));
                depth += usize::from(is_mapping);
                if is_mapping { &after[1..] } else { after_yaml_node(after)? }
            }
            // A key that is no text, as in `{{ title }}`.
            _ => after_yaml_node(after_yaml_node(rest)?)?,
        };
    }
}

/// The text of the node that these events begin with.
fn yaml_text(events: &[YamlEvent<'_>]) -> String {
    match events {
        [YamlEvent::Scalar(text, ..), ..]
        | [YamlEvent::SequenceStart(..), YamlEvent::Scalar(text, ..), YamlEvent::SequenceEnd, ..] => text.to_string(),
        _ => String::new(),
    }
}

fn after_yaml_node<'a, 'b>(events: &'a [YamlEvent<'b>]) -> Option<&'a [YamlEvent<'b>]> {
    let mut open = 0_usize;
    for (index, event) in events.iter().enumerate() {
        match event {
            YamlEvent::MappingStart(..) | YamlEvent::SequenceStart(..) => open += 1,
            YamlEvent::MappingEnd | YamlEvent::SequenceEnd => open = open.checked_sub(1)?,
            _ => {}
        }
        if open == 0 {
            return Some(&events[index + 1..]);
        }
    }
    None
}

/// Elements with their own text, and the attributes of the root. It stops at the first error, so a file that was cut still has its header.
fn xml(text: &str) -> Vec<Entry> {
    let mut reader = quick_xml::Reader::from_str(text);
    // For each open element, its index among the entries.
    let (mut entries, mut open) = (Vec::<Entry>::new(), Vec::<usize>::new());
    let string = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    loop {
        let content = match reader.read_event() {
            Ok(XmlEvent::Start(element)) => {
                if open.is_empty() {
                    for attribute in element.attributes().flatten() {
                        let (key, value) = (string(attribute.key.local_name().as_ref()), string(&attribute.value));
                        entries.push(Entry { depth: 0, key, value });
                    }
                }
                let depth = open.len().saturating_sub(1);
                open.push(entries.len());
                entries.push(Entry { depth, key: string(element.local_name().as_ref()), value: String::new() });
                continue;
            }
            Ok(XmlEvent::End(_)) => {
                open.pop();
                continue;
            }
            Ok(XmlEvent::Text(content)) => string(&content),
            Ok(XmlEvent::CData(content)) => string(&content),
            Ok(XmlEvent::GeneralRef(reference)) => xml_entity(&reference).unwrap_or_default(),
            Ok(XmlEvent::Eof) | Err(_) => return entries,
            Ok(_) => continue,
        };
        if let Some(element) = open.last() {
            entries[*element].value.push_str(&content);
        }
    }
}

/// `None` for an entity that the document defines itself.
fn xml_entity(reference: &BytesRef<'_>) -> Option<String> {
    match reference.resolve_char_ref().ok()? {
        Some(character) => Some(character.to_string()),
        None => resolve_predefined_entity(&reference.decode().ok()?).map(str::to_owned),
    }
}
