//! The file in which a build reports on projects: `{"projects": [{"name": "checkout", "degree": 0}], "others": "unaffected"}`.
//!
//! Every rule is checked while the JSON is parsed, so that each error names its line.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Read};

use plimsoll_domain::text::{NotText, decode};
use plimsoll_ledger_domain::validation::{CommitId, Degree, LISTED_PROJECTS_MAX, ProjectName, ResultsFile};
use serde::de::value::MapAccessDeserializer;
use serde::de::{DeserializeSeed, Error as _, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use thiserror::Error;

/// Room for 10,000 projects with 800 bytes each.
pub const FILE_BYTES_MAX: usize = 8 << 20;

#[derive(Debug, Error)]
pub enum ResultsError {
    #[error(transparent)]
    Unreadable(#[from] io::Error),
    #[error("the file is larger than {} MiB", FILE_BYTES_MAX >> 20)]
    TooLarge,
    #[error(transparent)]
    NotText(#[from] NotText),
    #[error("the file is empty")]
    Empty,
    #[error(r#"line 1: the file must be a JSON object with the key "projects""#)]
    NoObject,
    #[error("the file is cut off in line {0}")]
    CutOff(usize),
    /// The place comes first, because a message with a long value in it gets shortened.
    #[error("line {line}, column {column}: {message}")]
    Invalid { line: usize, column: usize, message: String },
}

#[derive(Deserialize)]
struct File {
    #[serde(deserialize_with = "projects")]
    projects: BTreeMap<ProjectName, Degree>,
    others: Option<String>,
    #[serde(default, deserialize_with = "base")]
    base: Option<CommitId>,
}

#[derive(Deserialize)]
struct Project {
    name: String,
    degree: serde_json::Value,
}

/// Reads the text of a file: UTF-8, or UTF-16 with a byte order mark, as Windows PowerShell writes it.
pub fn read_text(file: impl Read) -> Result<String, ResultsError> {
    let mut bytes = Vec::new();
    if file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)? > FILE_BYTES_MAX {
        return Err(ResultsError::TooLarge);
    }
    Ok(decode(&bytes)?.into_owned())
}

pub fn parse(text: &str) -> Result<ResultsFile, ResultsError> {
    // A script may send the text with the byte order mark of its file.
    let text = decode(text.as_bytes())?;
    let File { projects, others, base } = match text.trim_start().chars().next() {
        _ if text.len() > FILE_BYTES_MAX => return Err(ResultsError::TooLarge),
        None => return Err(ResultsError::Empty),
        Some('{') => serde_json::from_str(&text)?,
        Some(_) => return Err(ResultsError::NoObject),
    };
    let are_others_unaffected = others.is_some_and(|others| others.trim().eq_ignore_ascii_case("unaffected"));
    Ok(ResultsFile { projects, are_others_unaffected, base })
}

impl From<serde_json::Error> for ResultsError {
    fn from(error: serde_json::Error) -> Self {
        if error.is_eof() {
            return Self::CutOff(error.line());
        }
        let mut message = error.to_string();
        message.truncate(message.rfind(" at line ").unwrap_or(message.len()));
        Self::Invalid { line: error.line(), column: error.column(), message }
    }
}

/// An empty text is no base: `$STOVEPIPE_BASE_URI` is empty in a full build.
fn base<'de, Json: Deserializer<'de>>(json: Json) -> Result<Option<CommitId>, Json::Error> {
    let text = Option::<String>::deserialize(json)?.unwrap_or_default();
    let named = Some(text.trim()).filter(|text| !text.is_empty());
    named.map(CommitId::parse).transpose().map_err(|rule| Json::Error::custom(format_args!("base {rule}")))
}

fn projects<'de, Json: Deserializer<'de>>(json: Json) -> Result<BTreeMap<ProjectName, Degree>, Json::Error> {
    json.deserialize_any(ProjectList)
}

struct ProjectList;

impl<'de> Visitor<'de> for ProjectList {
    type Value = BTreeMap<ProjectName, Degree>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a list of projects")
    }

    /// Go writes an empty list as `null`.
    fn visit_unit<Error>(self) -> Result<Self::Value, Error> {
        Ok(BTreeMap::new())
    }

    fn visit_seq<List: SeqAccess<'de>>(self, mut list: List) -> Result<Self::Value, List::Error> {
        let mut projects = BTreeMap::new();
        while list.next_element_seed(NextProject(&mut projects))?.is_some() {}
        Ok(projects)
    }
}

/// Adds one project. It does so within that project's object, so that an error has this line and not the next one's.
struct NextProject<'a>(&'a mut BTreeMap<ProjectName, Degree>);

impl NextProject<'_> {
    fn add(self, Project { name, degree }: Project) -> Result<(), String> {
        let name = ProjectName::parse(name.trim()).map_err(|rule| format!("name {rule}"))?;
        let Some(degree) = degree.as_f64().and_then(Degree::new) else {
            return Err(format!("the degree of {name:?} must be a number from 0 to 1, not {degree}"));
        };
        if let Some(first) = self.0.insert(name.clone(), degree).filter(|first| *first != degree) {
            return Err(format!("{name:?} is listed twice, with the degrees {} and {}", first.get(), degree.get()));
        }
        if self.0.len() > LISTED_PROJECTS_MAX {
            return Err(format!("the file may list at most {LISTED_PROJECTS_MAX} projects"));
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for NextProject<'_> {
    type Value = ();

    fn deserialize<Json: Deserializer<'de>>(self, json: Json) -> Result<(), Json::Error> {
        json.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for NextProject<'_> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object with name and degree")
    }

    fn visit_map<Object: MapAccess<'de>>(self, object: Object) -> Result<(), Object::Error> {
        self.add(Project::deserialize(MapAccessDeserializer::new(object))?).map_err(Object::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = r#"{"projects": [
        {"name": "café", "degree": 0},
        {"name": "search", "degree": 1}
    ], "others": "unaffected"}"#;

    fn read(bytes: impl AsRef<[u8]>) -> Result<ResultsFile, String> {
        read_text(bytes.as_ref()).and_then(|text| parse(&text)).map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_as_tools_write_it_is_read_like_a_clean_one() {
        let clean = read(CLEAN).unwrap();
        assert!(clean.are_others_unaffected && clean.projects.values().eq(&[Degree::GREEN, Degree::BROKEN]));
        let marked = format!("\u{feff}{}\r\n", CLEAN.replace('\n', "\r\n"));
        for (old, new) in [
            ("1}", "1.0}"),
            ("0}", "-0e0}"),
            ("1}", r#"1, "tests": [{"name": null}]}"#),
            ("1}", r#"1}, {"name": " search\r", "degree": 1.0}"#),
            ("],", r#"], "base": "", "version": 2,"#),
            ("unaffected", "Unaffected"),
        ] {
            assert_eq!(read(marked.replace(old, new)).as_ref(), Ok(&clean), "{new}");
        }
        assert_eq!(parse(&marked).unwrap(), clean);
        for unit in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(read(marked.encode_utf16().flat_map(unit).collect::<Vec<_>>()).as_ref(), Ok(&clean));
        }
        assert_eq!(read(r#"{"projects": null, "others": "skipped", "base": null}"#), Ok(ResultsFile::default()));
    }

    #[test]
    fn an_error_names_its_line_and_its_cause() {
        for (old, new, line, cause) in [
            ("search", "café", 3, r#""café" is listed twice, with the degrees 0 and 1"#),
            ("0}", "1.5}", 2, "from 0 to 1, not 1.5"),
            ("0}", "null}", 2, "from 0 to 1, not null"),
            (r#", "degree": 0"#, "", 2, "missing field `degree`"),
            ("search", " ", 3, "name must"),
            ("],", r#"], "base": "origin/main","#, 4, "base must be a full commit id"),
            (r#"ted"}"#, r#"ted"} {}"#, 4, "trailing characters"),
        ] {
            let error = read(CLEAN.replace(old, new)).unwrap_err();
            assert!(error.starts_with(&format!("line {line},")) && error.contains(cause), "{error}");
        }
        assert_eq!(read(b"{\n\"caf\xe9\"").unwrap_err(), "line 2 is not UTF-8: save the file as UTF-8");
    }

    #[test]
    fn a_file_that_is_cut_off_anywhere_is_refused() {
        assert!((0..CLEAN.len()).all(|length| read(&CLEAN.as_bytes()[..length]).is_err()));
        assert_eq!(read(&CLEAN[..70]).unwrap_err(), "the file is cut off in line 3");
    }

    #[test]
    fn the_size_and_the_number_of_projects_are_limited() {
        let file = |count| {
            let projects: Vec<_> = (0..count).map(|name| format!(r#"{{"name": "{name}", "degree": 0}}"#)).collect();
            read(format!(r#"{{"projects": [{}]}}"#, projects.join(",")))
        };
        assert_eq!(file(10_000).unwrap().projects.len(), 10_000);
        assert!(file(10_001).unwrap_err().ends_with("at most 10000 projects"));
        assert!(matches!(read_text(io::repeat(b' ')), Err(ResultsError::TooLarge)));
    }

    #[test]
    fn a_tiny_degree_is_not_rounded_to_green() {
        let file = read(CLEAN.replace("0}", "1e-30}")).unwrap();
        assert!(file.projects.values().all(|degree| *degree != Degree::GREEN));
    }
}
