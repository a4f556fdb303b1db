//! Detects the format of a file before anything is posted: NDJSON, other JSON that can be converted, or neither.
//!
//! Programs write their data as one JSON array, or each object over several lines. Both are read as if each object were a line. Other
//! formats are refused as a whole: of a table whose last row happens to fit, only that would be taken.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use plimsoll_client::wire::problem::{Kind, Problem};
use serde::de::IgnoredAny;

use crate::failure::Failure;

/// How much of a file is inspected.
const HEAD_BYTES_MAX: usize = 64 * 1024;

/// How compressed files begin, what they are called, and what writes out what is in them.
const COMPRESSED: &[(&[u8], &str, &str)] = &[
    (b"\x1f\x8b", "gzip", "gzip -dc"),
    (b"\x28\xb5\x2f\xfd", "zstd", "zstd -dc"),
    (b"\xfd7zXZ\0", "xz", "xz -dc"),
    (b"BZh", "bzip2", "bzip2 -dc"),
    (b"PK\x03\x04", "zip", "unzip -p"),
];

/// A file as lines, each a JSON text. `again` opens it once more, where that can be done: of objects over several lines one that has no end
/// would swallow those behind it.
pub(super) fn lines(
    mut file: Box<dyn Read + Send>,
    again: impl FnOnce() -> Result<Option<Box<dyn Read + Send>>, Failure>,
) -> Result<Box<dyn Read + Send>, Failure> {
    let cannot_read = |error: io::Error| Failure::Other(anyhow::Error::new(error).context("cannot read the file"));
    let head = read_head(&mut file).map_err(cannot_read)?;
    let not_json = |detail| Failure::Input(Problem::new(Kind::NotJson, detail));
    let form = Form::of(&head).map_err(not_json)?;
    if form == Form::Objects
        && let Some(file) = again()?
    {
        check(BufReader::new(file)).map_err(not_json)?;
    }
    let whole = Cursor::new(head).chain(file);
    Ok(match form {
        Form::Lines => Box::new(whole),
        Form::Objects => Box::new(Objects::new(BufReader::new(whole))),
    })
}

/// Reads until the format is clear, and no further: the next line of a pipe may take hours.
fn read_head(file: impl Read) -> io::Result<Vec<u8>> {
    let mut file = file.take(HEAD_BYTES_MAX as u64);
    let mut buffer = vec![0; HEAD_BYTES_MAX];
    let mut head = Vec::new();
    while !shows_form(&head) {
        match file.read(&mut buffer) {
            Ok(0) => break,
            Ok(length) => head.extend_from_slice(&buffer[..length]),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(head)
}

/// Whether `head` has all the lines that [`Form::of`] looks at.
fn shows_form(head: &[u8]) -> bool {
    if head.trim_ascii_start().starts_with(b"[") {
        return true;
    }
    let complete = head.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
    let mut lines = complete.map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
    let Some(first) = lines.next() else { return false };
    !is_begun(first) || lines.next().is_some()
}

/// Refuses what is not JSON to its end.
fn check(mut file: impl BufRead) -> Result<(), String> {
    let texts = serde_json::Deserializer::from_reader(&mut file).into_iter::<IgnoredAny>();
    let broken = texts.filter_map(Result::err).next();
    broken.map_or(Ok(()), |error| Err(format!("the file is not valid JSON: {error}. Nothing was imported")))
}

#[derive(Debug, PartialEq, Eq)]
enum Form {
    /// Each line is a JSON text, or is to be one.
    Lines,
    /// Objects, in an array or one after the other, over any number of lines.
    Objects,
}

impl Form {
    fn of(head: &[u8]) -> Result<Self, String> {
        if let Some((_, name, command)) = COMPRESSED.iter().find(|(magic, ..)| head.starts_with(magic)) {
            return Err(format!("the file is compressed ({name}): {command} FILE | plimsoll artifacts import -"));
        }
        if head.contains(&0) {
            return Err("the file is not text, or is UTF-16 without a byte order mark: save it as UTF-8".to_owned());
        }
        // What is longer than the head is a line like others.
        let is_cut = head.len() == HEAD_BYTES_MAX && !head.contains(&b'\n') && !head.contains(&b'\r');
        let mut lines = head.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii).filter(|line| !line.is_empty());
        let Some(first) = lines.next() else { return Ok(Self::Lines) };
        match first[0] {
            b'[' => Ok(Self::Objects),
            b'{' if is_cut => Ok(Self::Lines),
            // Lines may end in a carriage return alone.
            b'{' if !head.contains(&b'\n') && head.contains(&b'\r') => Ok(Self::Objects),
            // One that is cut off is a line like others, if a whole one comes next.
            b'{' if is_begun(first) && !lines.next().is_some_and(is_whole) => Ok(Self::Objects),
            b'{' => Ok(Self::Lines),
            _ => Err(format!(
                "the file is not JSON: its first line begins with {:?}. Write each transition as a JSON object, as in `plimsoll artifacts post --help`, \
                 one a line or all in an array",
                String::from_utf8_lossy(first).chars().take(20).collect::<String>()
            )),
        }
    }
}

fn is_whole(text: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(text).is_ok()
}

fn is_begun(text: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(text).is_err_and(|error| error.is_eof())
}

/// Objects as lines. What stands between them, the brackets of an array among it, is left out; what is no object is a line of its own.
struct Objects<Reader> {
    reader: Reader,
    /// What has begun and not ended: how each begins.
    open: Vec<u8>,
    is_text: bool,
    is_escaped: bool,
    /// A text or a number that is no object has begun.
    is_other: bool,
    begun: u64,
    out: Vec<u8>,
    given: usize,
}

impl<Reader: BufRead> Objects<Reader> {
    const fn new(reader: Reader) -> Self {
        Self {
            reader,
            open: Vec::new(),
            is_text: false,
            is_escaped: false,
            is_other: false,
            begun: 0,
            out: Vec::new(),
            given: 0,
        }
    }

    fn scan(&mut self, byte: u8) {
        if self.is_text {
            self.is_text = self.is_escaped || byte != b'"';
            self.is_escaped = byte == b'\\' && !self.is_escaped;
            return self.out.push(byte);
        }
        let is_between = self.open.is_empty() && (byte.is_ascii_whitespace() || b",[]".contains(&byte));
        if is_between {
            if std::mem::take(&mut self.is_other) {
                self.out.push(b'\n');
            }
            return;
        }
        self.is_text = byte == b'"';
        self.begun += u64::from(self.open.is_empty() && byte == b'{');
        match byte {
            b'{' | b'[' => self.open.push(byte),
            b'}' => drop(self.open.pop_if(|begun| *begun == b'{')),
            b']' => drop(self.open.pop_if(|begun| *begun == b'[')),
            _ => self.is_other |= self.open.is_empty(),
        }
        self.out.push(if matches!(byte, b'\n' | b'\r') { b' ' } else { byte });
        if byte == b'}' && self.open.is_empty() {
            self.is_other = false;
            self.out.push(b'\n');
        }
    }
}

impl<Reader: BufRead> Read for Objects<Reader> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.given == self.out.len() {
            (self.given, self.out) = (0, std::mem::take(&mut self.out));
            self.out.clear();
            let bytes = self.reader.fill_buf()?;
            if bytes.is_empty() && (self.is_text || !self.open.is_empty()) {
                let which = format!("object {} has no end, and what stands behind it was not read", self.begun);
                return Err(io::Error::new(io::ErrorKind::UnexpectedEof, which));
            }
            if bytes.is_empty() {
                return Ok(0);
            }
            let taken = bytes.to_vec();
            self.reader.consume(taken.len());
            taken.into_iter().for_each(|byte| self.scan(byte));
        }
        let length = (&self.out[self.given..]).read(buffer)?;
        self.given += length;
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    fn read(text: &str) -> Result<String, String> {
        let file = Box::new(Cursor::new(text.as_bytes().to_vec()));
        let mut lines = String::new();
        let reader = super::lines(file, || Ok(None)).map_err(|failure| failure.text().unwrap());
        reader?.read_to_string(&mut lines).map_err(|error| error.to_string())?;
        Ok(lines)
    }

    #[test]
    fn arrays_and_objects_over_several_lines_are_read_as_lines() {
        let lines = "{\"a\":\"x,]\\\"\"}\n{\"b\":[1,{}]}\n";
        for text in [
            "[{\"a\":\"x,]\\\"\"},{\"b\":[1,{}]}]",
            "{\"a\":\"x,]\\\"\"}\r{\"b\":[1,{}]}\r",
            "\n[\n{\"a\":\"x,]\\\"\"},\r\n{\"b\":[1,{}]}\n]\n",
            lines,
        ] {
            assert_eq!(read(text).unwrap(), lines, "{text}");
        }
        let pretty: Vec<Value> = read("{\n  \"a\": 1\n}\n{\n  \"a\": 2\n}\n")
            .unwrap()
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        assert_eq!(pretty, [serde_json::json!({"a": 1}), serde_json::json!({"a": 2})]);
        assert_eq!(read("[1, {}, \"x\"]").unwrap(), "1\n{}\n\"x\"\n", "each is refused for itself");
    }

    #[test]
    fn a_line_that_is_cut_off_is_a_line() {
        for text in ["{\n{}\n", "{\"a\":\n{\"a\":1}\n{}\n", "{} x\n", ""] {
            assert_eq!(read(text).unwrap(), text);
        }
    }

    #[test]
    fn an_object_without_an_end_does_not_swallow_those_behind_it() {
        let text = "[{\"a\":1},\n{\"a\":{\"b\":2},\n{\"a\":3}]";
        assert!(read(text).unwrap_err().contains("object 2 has no end"));
        let open = || Box::new(Cursor::new(text.as_bytes().to_vec())) as Box<dyn Read + Send>;
        let refusal = lines(open(), || Ok(Some(open()))).err().and_then(|failure| failure.text()).unwrap();
        assert!(refusal.contains("line 3 column 1"), "{refusal}");
    }

    #[test]
    fn a_first_line_longer_than_the_detection_window_is_read_as_ndjson() {
        let text = format!("{{\"a\":\"{}\"}}\n{{\n{{}}\n", "x".repeat(100_000));
        assert_eq!(read(&text).unwrap(), text);
    }

    #[test]
    fn a_file_that_is_not_json_is_refused_as_a_whole() {
        for (text, word) in
            [("artifact_id,status\na,b\n", "artifact_id,status"), ("\x1f\u{8b}", "JSON"), ("{\0\"\0", "UTF-16")]
        {
            let refusal = read(text).unwrap_err();
            assert!(refusal.contains(word), "{refusal}");
        }
        assert!(Form::of(b"\x1f\x8b\x08").unwrap_err().contains("gzip -dc FILE | plimsoll artifacts import -"));
    }

    fn values() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![any::<i32>().prop_map(Value::from), ".{0,9}".prop_map(Value::from), Just(Value::Null)];
        leaf.prop_recursive(3, 16, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::btree_map(".{0,5}", inner, 0..4).prop_map(Value::from_iter),
            ]
        })
    }

    proptest! {
        #[test]
        fn objects_are_the_same_however_they_are_laid_out(
            objects in prop::collection::vec(prop::collection::btree_map(".{0,5}", values(), 1..4), 1..5),
        ) {
            let objects: Vec<Value> = objects.into_iter().map(Value::from_iter).collect();
            let array = serde_json::to_string_pretty(&objects).unwrap();
            let apart: String = objects.iter().map(|object| serde_json::to_string_pretty(object).unwrap() + "\n").collect();
            for text in [array, apart] {
                let lines = read(&text).unwrap();
                let found: Vec<Value> = lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
                prop_assert_eq!(&found, &objects);
            }
        }
    }
}
