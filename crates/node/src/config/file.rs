//! The file of settings: TOML, each key a setting.

use std::path::Path;

use plimsoll_ledger_server::{environments, repositories, validation};
use plimsoll_server::http::access::{BearerToken, Scopes, TokenRule};
use plimsoll_server::http::{issuers, secret_forms};
use plimsoll_server::settings::BrokenRule;
use plimsoll_server::settings::table::TOKENS;
use toml::{Table, Value};

use super::settings::SETTINGS;
use super::{Config, ConfigError, Origin};
use crate::config::Setting;

/// The parts of a file that can be read only when the API tokens are known.
#[derive(Default)]
pub(super) struct Deferred {
    pub(super) validation: Option<Value>,
    pub(super) repositories: Option<Value>,
    pub(super) environments: Option<Value>,
}

/// Applies the settings of a file. The errors of the TOML library quote the line they are about, which may hold a
/// secret, so only what they say and where is taken from them.
pub(super) fn apply(path: &Path, text: &str, config: &mut Config) -> Result<Deferred, ConfigError> {
    let mut table: Table = text.parse().map_err(|error: toml::de::Error| {
        let line = error.span().map_or(1, |span| line_of(text, span.start));
        let hint = text.lines().nth(line - 1).and_then(typography_hint).unwrap_or_default();
        ConfigError::Syntax {
            path: path.to_path_buf(),
            line,
            rule: format!("{}{hint}", secret_forms::redact(error.message())),
        }
    })?;
    let origin = Origin::File(path.to_path_buf());
    for key in
        [validation::settings::KEY, repositories::settings::KEY, environments::settings::KEY, issuers::options::KEY]
    {
        if let Some(tables) = table.get(key) {
            refuse_secrets(tables).map_err(|rule| ConfigError::of_rule(key, origin.clone(), &rule))?;
            config.compared.note_tables(key, tables);
        }
    }
    let deferred = Deferred {
        validation: table.remove(validation::settings::KEY),
        repositories: table.remove(repositories::settings::KEY),
        environments: table.remove(environments::settings::KEY),
    };
    if let Some(list) = table.remove(issuers::options::KEY) {
        let invalid = |rule| ConfigError::of_rule(issuers::options::KEY, origin.clone(), &rule);
        config.issuers = issuers::options::parse(&list).map_err(invalid)?;
    }
    for (key, value) in table {
        let Some(setting) = SETTINGS.iter().find(|setting| setting.key == key) else {
            return Err(ConfigError::UnknownKey { path: path.to_path_buf(), key: secret_forms::redact(&key) });
        };
        match tables(setting, &value) {
            Some(tables) => {
                set_tokens(config, tables).map_err(|rule| ConfigError::of_rule(setting.key, origin.clone(), &rule))?;
            }
            None => {
                let text = text_of(&value).map_err(|rule| ConfigError::of_rule(setting.key, origin.clone(), &rule))?;
                config.apply(setting, &text, &origin)?;
            }
        }
    }
    Ok(deferred)
}

/// Tables name files with secrets, and have none themselves.
fn refuse_secrets(value: &Value) -> Result<(), BrokenRule> {
    let check = |text: &str| secret_forms::misplaced(text).map_or(Ok(()), |rule| Err(rule.into()));
    match value {
        Value::String(text) => check(text),
        Value::Array(values) => values.iter().try_for_each(refuse_secrets),
        Value::Table(table) => table.iter().try_for_each(|(key, value)| {
            check(key)?;
            refuse_secrets(value).map_err(|rule| rule.at(key.clone()))
        }),
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_) => Ok(()),
    }
}

/// Word processors, wikis and chats replace characters with ones that look the same.
fn typography_hint(line: &str) -> Option<&'static str> {
    line.chars().find_map(|character| match character {
        '\u{2018}'..='\u{201f}' => Some("; the line has curly quotes: replace them with straight ones"),
        '\u{a0}' | '\u{2000}'..='\u{200b}' | '\u{202f}' => {
            Some("; the line has a no-break or other special space: replace it with a plain one")
        }
        _ => None,
    })
}

fn line_of(text: &str, at: usize) -> usize {
    text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1
}

/// The `[[tokens]]` of a file.
fn tables<'a>(setting: &Setting, value: &'a Value) -> Option<&'a [Value]> {
    let is_table = |value: &Value| value.is_table();
    value.as_array().filter(|values| setting.key == TOKENS && values.iter().all(is_table)).map(Vec::as_slice)
}

/// A value as a variable would have it.
fn text_of(value: &Value) -> Result<String, BrokenRule> {
    match value {
        Value::String(text) => Ok(text.clone()),
        Value::Integer(number) => Ok(number.to_string()),
        Value::Boolean(truth) => Ok(truth.to_string()),
        Value::Array(values) => {
            let texts = values.iter().map(|value| match value {
                Value::String(text) if !text.contains(',') => Ok(text.as_str()),
                _ => Err("must be a list of texts without commas".to_owned()),
            });
            Ok(texts.collect::<Result<Vec<_>, _>>()?.join(","))
        }
        Value::Float(_) | Value::Datetime(_) | Value::Table(_) => {
            Err("must be a text, a whole number, true, false, or a list of texts".into())
        }
    }
}

fn set_tokens(config: &mut Config, tables: &[Value]) -> Result<(), BrokenRule> {
    let tokens = (1..).zip(tables).map(|(place, table)| token(table).map_err(|rule| rule.at(format!("token {place}"))));
    let tokens = tokens.collect::<Result<_, _>>()?;
    config.set_tokens(tokens)
}

/// One of `[[tokens]]`. Its fields are read by hand: a derived reader's errors quote what they did not expect, and that
/// may be the secret, even as the name of a field.
fn token(table: &Value) -> Result<BearerToken, BrokenRule> {
    if !table.as_table().into_iter().flat_map(Table::keys).all(|key| TOKEN_KEYS.contains(&key.as_str())) {
        return Err(format!("must have no keys but {}", TOKEN_KEYS.join(", ")).into());
    }
    let [tenant, secret] = ["tenant", "secret"].map(|key| match table.get(key) {
        Some(Value::String(text)) => Ok(text),
        Some(_) => Err(format!("its {key} must be a text")),
        None => Err(format!("must have a {key}")),
    });
    let scopes = match table.get("scopes").map(scopes_text) {
        Some(text) => text?.parse().map_err(|rule: TokenRule| rule.to_string())?,
        None => Scopes::READ_WRITE,
    };
    let token = BearerToken::new(tenant?, secret?, scopes);
    let named = match table.get("name") {
        None => token,
        Some(Value::String(name)) => token.and_then(|token| token.named(name)),
        Some(_) => return Err("its name must be a text".into()),
    };
    named.map_err(BrokenRule::new)?.limited(issuers::options::prefix_lists(table)?).map_err(BrokenRule::new)
}

/// The keys of `[[tokens]]`.
const TOKEN_KEYS: [&str; 7] = ["tenant", "secret", "scopes", "name", "prefixes", "write_prefixes", "literal_prefixes"];

/// Scopes as a line of tokens has them.
fn scopes_text(value: &Value) -> Result<String, BrokenRule> {
    let texts = value.as_array().and_then(|values| values.iter().map(Value::as_str).collect::<Option<Vec<_>>>());
    texts.map(|texts| texts.join("+")).ok_or_else(|| "its scopes must be a list of texts".into())
}
