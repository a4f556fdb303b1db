//! Front matter, and files in YAML, TOML, JSON or XML, as lists of keys with their values.
//!
//! Keys within a list are left out. They describe an item, such as an author or a review, and not the document.

use std::collections::BTreeMap;

use quick_xml::escape::{resolve_predefined_entity, unescape};
use quick_xml::events::{BytesRef, Event as XmlEvent};
use saphyr_parser::{Event as YamlEvent, Parser, ScalarStyle};
use serde_json::value::RawValue;
use toml::de::{DeTable, DeValue};

use super::fields::{self, Field, Found};
use super::format::Format;
use super::header_lines::value_of_invalid_data;
use super::markup::{is_item, words};
use super::outline::indent;
use super::written::Written;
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
    /// The value for an attribute.
    pub(super) written: Written,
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
    let status = wording::declared_status(&entry.status()?).filter(|status| !wording::is_sentence(status))?;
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
        Format::Json => json(text),
        Format::Toml => DeTable::parse(text)
            .ok()
            .map(|table| tree(&DeValue::Table(table.into_inner()), toml_children, toml_text, toml_written)),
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
    let entry = |found: Found<'_>| Entry {
        depth: 0,
        key: found.name.to_owned(),
        value: found.value(),
        written: written_alone(&found),
    };
    outermost.map(entry).collect()
}

/// One invalid field does not change how the others are read.
fn written_alone(found: &Found<'_>) -> Written {
    let is_inside = |line: &str| {
        indent(line) > found.indent
            || line.trim().is_empty()
            || line.starts_with('#')
            || (is_item(line) && !is_item(found.line))
    };
    let mut lines = vec![found.line];
    lines.extend(found.below.iter().take_while(|line| is_inside(line)));
    let parsed = yaml(&lines.join("\n")).and_then(|entries| entries.into_iter().next());
    parsed.filter(|entry| entry.key == found.name).map_or_else(|| value_of_invalid_data(found), |entry| entry.written)
}

/// The entries of a parsed value, level by level.
fn tree<Node: Copy>(
    root: Node,
    children: fn(Node) -> Vec<(String, Node)>,
    text: fn(Node) -> String,
    written: fn(Node) -> Written,
) -> Vec<Entry> {
    let (mut entries, mut level) = (Vec::new(), children(root));
    let mut depth = 0;
    while !level.is_empty() {
        for (key, node) in std::mem::take(&mut level) {
            entries.push(Entry { depth, key, value: text(node), written: written(node) });
            level.extend(children(node));
        }
        depth += 1;
    }
    entries
}

/// It works on raw values, which keep `1.10` as it is written.
fn json(text: &str) -> Option<Vec<Entry>> {
    // Only this parser limits the depth.
    serde_json::from_str::<serde_json::Value>(text).ok()?;
    Some(tree(serde_json::from_str(text).ok()?, json_children, json_text, json_written))
}

fn json_children(value: &RawValue) -> Vec<(String, &RawValue)> {
    serde_json::from_str::<BTreeMap<String, &RawValue>>(value.get()).into_iter().flatten().collect()
}

fn json_text(value: &RawValue) -> String {
    let json = value.get();
    serde_json::from_str::<String>(json)
        .or_else(|_| serde_json::from_str::<serde_json::Number>(json).map(|number| number.to_string()))
        .or_else(|_| serde_json::from_str::<[&RawValue; 1]>(json).map(|[only]| json_text(only)))
        .unwrap_or_default()
}

fn json_written(value: &RawValue) -> Written {
    let json = value.get();
    match json.chars().next() {
        Some('{') => Written::Nested,
        Some('[') => {
            Written::list(serde_json::from_str::<Vec<&RawValue>>(json).into_iter().flatten().map(json_written))
        }
        Some('"') => Written::text(&json_text(value)),
        _ if json == "null" => Written::Empty,
        _ => Written::text(json),
    }
}

fn toml_children<'a, 'b>(value: &'a DeValue<'b>) -> Vec<(String, &'a DeValue<'b>)> {
    value.as_table().into_iter().flatten().map(|(key, value)| (key.get_ref().to_string(), value.get_ref())).collect()
}

fn toml_text(value: &DeValue<'_>) -> String {
    match value {
        DeValue::String(text) => text.to_string(),
        DeValue::Integer(number) => {
            i64::from_str_radix(number.as_str(), number.radix()).map(|number| number.to_string()).unwrap_or_default()
        }
        DeValue::Array(items) if items.len() == 1 => toml_text(items[0].get_ref()),
        _ => String::new(),
    }
}

fn toml_written(value: &DeValue<'_>) -> Written {
    match value {
        DeValue::String(text) => Written::text(text),
        DeValue::Integer(number) => Written::Text(number.to_string()),
        DeValue::Float(number) => Written::text(number.as_str()),
        DeValue::Boolean(truth) => Written::Text(truth.to_string()),
        DeValue::Datetime(time) => Written::Text(time.to_string()),
        DeValue::Array(items) => Written::list(items.iter().map(|item| toml_written(item.get_ref()))),
        DeValue::Table(_) => Written::Nested,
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
                entries.push(Entry {
                    depth,
                    key: key.to_string(),
                    value: yaml_text(after),
                    written: yaml_written(after),
                });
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

fn yaml_written(events: &[YamlEvent<'_>]) -> Written {
    let single = |event: &YamlEvent<'_>| match event {
        YamlEvent::Scalar(text, ScalarStyle::Plain, ..) if matches!(&**text, "" | "~" | "null" | "Null" | "NULL") => {
            Written::Empty
        }
        YamlEvent::Scalar(text, ..) => Written::text(text),
        YamlEvent::Alias(_) => Written::Alias,
        _ => Written::Nested,
    };
    match events {
        [YamlEvent::SequenceStart(..), items @ ..] => {
            Written::list(items.iter().take_while(|event| !matches!(event, YamlEvent::SequenceEnd)).map(single))
        }
        _ => events.first().map_or(Written::Empty, single),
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
    loop {
        let event = reader.read_event();
        if let (Ok(XmlEvent::Start(_) | XmlEvent::Empty(_)), Some(parent)) = (&event, open.last()) {
            entries[*parent].written = Written::Nested;
        }
        let content = match event {
            Ok(XmlEvent::Start(element)) => {
                if open.is_empty() {
                    for attribute in element.attributes().flatten() {
                        let (key, value) =
                            (attribute.key.local_name().as_ref().to_owned(), attribute.value.into_owned());
                        let written = Written::text_or_empty(unescape(&value).as_deref().unwrap_or(&value));
                        entries.push(Entry { depth: 0, key, value, written });
                    }
                }
                let depth = open.len().saturating_sub(1);
                open.push(entries.len());
                let key = element.local_name().as_ref().to_owned();
                entries.push(Entry { depth, key, value: String::new(), written: Written::Empty });
                continue;
            }
            Ok(XmlEvent::End(_)) => {
                if let Some(element) = open.pop().filter(|element| entries[*element].written == Written::Empty) {
                    entries[element].written = Written::text_or_empty(&entries[element].value);
                }
                continue;
            }
            Ok(XmlEvent::Text(content)) => content.into_inner().into_owned(),
            Ok(XmlEvent::CData(content)) => content.into_inner().into_owned(),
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
        None => resolve_predefined_entity(reference).map(str::to_owned),
    }
}
