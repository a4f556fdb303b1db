//! CBOR in its one form.

use std::collections::BTreeMap;

use super::{DEPTH_MAX, INTEGER_MAX, NotCanonical, Value};

/// The kinds of RFC 8949, section 3.1, as they stand in the first three bits.
const POSITIVE: u8 = 0;
const NEGATIVE: u8 = 1;
const TEXT: u8 = 3;
pub(super) const LIST: u8 = 4;
pub(super) const MAP: u8 = 5;
const FALSE: u8 = 0xf4;
const TRUE: u8 = 0xf5;

pub(super) fn write(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Boolean(true) => out.push(TRUE),
        Value::Boolean(false) => out.push(FALSE),
        Value::Integer(number) => match u64::try_from(*number) {
            Ok(number) => write_head(POSITIVE, number, out),
            Err(_) => write_head(NEGATIVE, number.unsigned_abs() - 1, out),
        },
        Value::Text(text) => write_text(text, out),
        Value::List(values) => {
            write_head(LIST, values.len() as u64, out);
            values.iter().for_each(|value| write(value, out));
        }
        Value::Map(fields) => {
            write_head(MAP, fields.len() as u64, out);
            let mut fields: Vec<(&String, &Value)> = fields.iter().collect();
            fields.sort_by(|(left, _), (right, _)| order(left).cmp(&order(right)));
            for (name, value) in fields {
                write_text(name, out);
                write(value, out);
            }
        }
    }
}

/// Keys are in the order of their bytes, and a text begins with its length.
fn order(name: &str) -> (usize, &str) {
    (name.len(), name)
}

fn write_text(text: &str, out: &mut Vec<u8>) {
    write_head(TEXT, text.len() as u64, out);
    out.extend_from_slice(text.as_bytes());
}

pub(super) fn head(kind: u8, number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_head(kind, number, &mut bytes);
    bytes
}

/// A kind with its number, in as few bytes as hold it.
#[expect(clippy::cast_possible_truncation, reason = "each arm is of numbers that fit")]
fn write_head(kind: u8, number: u64, out: &mut Vec<u8>) {
    let kind = kind << 5;
    match number {
        0..24 => out.push(kind | number as u8),
        24..0x100 => out.extend([kind | 24, number as u8]),
        0x100..0x1_0000 => {
            out.push(kind | 25);
            out.extend((number as u16).to_be_bytes());
        }
        0x1_0000..0x1_0000_0000 => {
            out.push(kind | 26);
            out.extend((number as u32).to_be_bytes());
        }
        _ => {
            out.push(kind | 27);
            out.extend(number.to_be_bytes());
        }
    }
}

pub(super) fn read(bytes: &[u8]) -> Result<Value, NotCanonical> {
    let mut reader = Reader { bytes, at: 0 };
    let value = reader.value(0)?;
    match bytes.len() - reader.at {
        0 => Ok(value),
        more => Err(NotCanonical::Trailing(more)),
    }
}

struct Reader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], NotCanonical> {
        let end = self.at.checked_add(length).ok_or(NotCanonical::CutShort)?;
        let taken = self.bytes.get(self.at..end).ok_or(NotCanonical::CutShort)?;
        self.at = end;
        Ok(taken)
    }

    /// A kind with its number, which must be in as few bytes as hold it.
    fn head(&mut self) -> Result<(u8, u64), NotCanonical> {
        let at = self.at;
        let first = self.take(1)?[0];
        let (length, least) = match first & 0x1f {
            number @ 0..24 => return Ok((first >> 5, number.into())),
            24 => (1, 24),
            25 => (2, 0x100),
            26 => (4, 0x1_0000),
            27 => (8, 0x1_0000_0000),
            _ => return Err(NotCanonical::Kind { at }),
        };
        let number = self.take(length)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte));
        if number < least { Err(NotCanonical::Form { at }) } else { Ok((first >> 5, number)) }
    }

    /// A length of things that have a byte at least.
    fn length(&self, number: u64) -> Result<usize, NotCanonical> {
        let length = usize::try_from(number).ok().filter(|length| *length <= self.bytes.len() - self.at);
        length.ok_or(NotCanonical::CutShort)
    }

    fn text(&mut self, at: usize, number: u64) -> Result<&'a str, NotCanonical> {
        let length = self.length(number)?;
        std::str::from_utf8(self.take(length)?).map_err(|_| NotCanonical::Kind { at })
    }

    fn value(&mut self, depth: usize) -> Result<Value, NotCanonical> {
        let at = self.at;
        if depth == DEPTH_MAX {
            return Err(NotCanonical::Depth { at });
        }
        match self.bytes.get(at) {
            Some(&TRUE) => return self.take(1).map(|_| Value::Boolean(true)),
            Some(&FALSE) => return self.take(1).map(|_| Value::Boolean(false)),
            _ => {}
        }
        let (kind, number) = self.head()?;
        let integer = || i64::try_from(number).ok().filter(|number| *number <= INTEGER_MAX);
        match kind {
            POSITIVE => Ok(Value::Integer(integer().ok_or(NotCanonical::Form { at })?)),
            NEGATIVE => {
                let below = integer().filter(|number| *number < INTEGER_MAX).ok_or(NotCanonical::Form { at })?;
                Ok(Value::Integer(-1 - below))
            }
            TEXT => Ok(Value::Text(self.text(at, number)?.to_owned())),
            LIST => (0..self.length(number)?).map(|_| self.value(depth + 1)).collect::<Result<_, _>>().map(Value::List),
            MAP => self.map(number, depth),
            _ => Err(NotCanonical::Kind { at }),
        }
    }

    fn map(&mut self, number: u64, depth: usize) -> Result<Value, NotCanonical> {
        let mut fields = BTreeMap::new();
        let mut before = None;
        for _ in 0..self.length(number)? {
            let at = self.at;
            let (TEXT, length) = self.head()? else { return Err(NotCanonical::Kind { at }) };
            let name = self.text(at, length)?;
            if before.is_some_and(|before| before >= order(name)) {
                return Err(NotCanonical::Form { at });
            }
            before = Some(order(name));
            fields.insert(name.to_owned(), self.value(depth + 1)?);
        }
        Ok(Value::Map(fields))
    }
}
