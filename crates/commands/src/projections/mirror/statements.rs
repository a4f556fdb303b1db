//! Writes the rows of a mirror as SQL that D1 and SQLite from 3.24 on accept.
//!
//! The `sqlite3` shell cannot be used for this: from 3.50 on, it writes a line break as a call of `unistr`, which they lack.
//!
//! A row is updated in place, and only if it differs. `INSERT OR REPLACE` would delete it first, and with it the target's own columns and the
//! rows that refer to it.

use std::path::Path;

use data_encoding::HEXLOWER;
use rusqlite::types::ValueRef;
use rusqlite::{Connection, OpenFlags};

use crate::failure::Failure;
use crate::printer::Printer;

const TABLES: [&str; 3] = ["artifact_projections", "artifact_produced_refs", "artifact_attributes"];

/// Prints one statement for each row, each on one line.
pub(super) fn print(file: &Path, printer: &mut Printer) -> Result<(), Failure> {
    let cannot =
        |error: rusqlite::Error| Failure::Config { detail: format!("cannot read {}: {error}", file.display()) };
    let mut connection = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_WRITE).map_err(cannot)?;
    // All tables are read as of one moment, even while a mirror writes.
    let transaction = connection.transaction().map_err(cannot)?;
    for table in TABLES {
        let upsert = Upsert::of(&transaction, table).map_err(cannot)?;
        let mut select = transaction.prepare(&format!("SELECT {} FROM {table}", upsert.columns)).map_err(cannot)?;
        let columns = select.column_count();
        let mut rows = select.query([]).map_err(cannot)?;
        while let Some(row) = rows.next().map_err(cannot)? {
            let values: Result<Vec<String>, _> = (0..columns).map(|column| row.get_ref(column).map(literal)).collect();
            let values = values.map_err(cannot)?.join(",");
            let Upsert { columns, on_conflict } = &upsert;
            printer.raw(format!("INSERT INTO {table}({columns}) VALUES({values}) {on_conflict};\n").as_bytes())?;
        }
    }
    Ok(())
}

/// The parts of a statement that are the same for all rows of a table.
struct Upsert {
    columns: String,
    on_conflict: String,
}

impl Upsert {
    fn of(connection: &Connection, table: &str) -> rusqlite::Result<Self> {
        // Fails with the table's name if the file is no mirror.
        connection.prepare(&format!("SELECT * FROM {table}"))?;
        let names = |condition: &str| -> rusqlite::Result<Vec<String>> {
            let mut names = connection.prepare(&format!("SELECT name FROM pragma_table_info(?1) WHERE {condition}"))?;
            // Unlike a name in double quotes, one in backticks is never taken for a text.
            names.query_map([table], |row| Ok(format!("`{}`", row.get::<_, String>(0)?.replace('`', "``"))))?.collect()
        };
        let (key, others) = (names("pk > 0")?.join(","), names("pk = 0")?);
        let new = Vec::from_iter(others.iter().map(|name| format!("excluded.{name}"))).join(",");
        let others = others.join(",");
        Ok(Self {
            columns: format!("{key},{others}"),
            on_conflict: format!("ON CONFLICT({key}) DO UPDATE SET ({others})=({new}) WHERE ({others}) IS NOT ({new})"),
        })
    }
}

fn literal(value: ValueRef<'_>) -> String {
    match value {
        ValueRef::Null => "NULL".to_owned(),
        ValueRef::Integer(number) => number.to_string(),
        ValueRef::Real(number) => format!("{number:?}").replace("inf", "9e999"),
        ValueRef::Blob(bytes) => format!("x'{}'", HEXLOWER.encode(bytes)),
        ValueRef::Text(bytes) => match str::from_utf8(bytes) {
            Ok(text) if !text.contains(char::is_control) => format!("'{}'", text.replace('\'', "''")),
            _ => format!("CAST(x'{}' AS TEXT)", HEXLOWER.encode(bytes)),
        },
    }
}

#[cfg(test)]
mod tests {
    use rusqlite::types::Value;

    use super::*;

    #[test]
    fn each_value_comes_back_from_a_literal_on_one_line() {
        let connection = Connection::open_in_memory().unwrap();
        let texts = ["", "it's", "a\r\nINSERT b\t", "a\0b", "größer\\n"].map(|text| Value::Text(text.to_owned()));
        let others =
            [Value::Null, Value::Integer(-7), Value::Real(2.0), Value::Real(1e-300), Value::Blob(vec![0, 255])];
        for value in texts.into_iter().chain(others) {
            let sql = literal(ValueRef::from(&value));
            assert!(!sql.contains(char::is_control), "{sql}");
            assert_eq!(
                connection.query_row(&format!("SELECT {sql}"), [], |row| row.get::<_, Value>(0)).unwrap(),
                value
            );
        }
    }
}
