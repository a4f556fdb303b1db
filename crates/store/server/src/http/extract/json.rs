//! JSON bodies: parsed once when they are right; looked at again, to say what is wrong, only when they are not.

use plimsoll_domain::projection::Submission;
use plimsoll_wire::http::v1::NewTransition;
use plimsoll_wire::problem::Kind;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::mistaken_version::explain_field;
use crate::http::error::ApiError;

/// Limits how much of a client's input an error repeats.
const DETAIL_CHARACTERS_MAX: usize = 300;

/// Reads a transition, whole and valid.
pub(crate) fn submission(text: &[u8]) -> Result<Submission, ApiError> {
    let post: NewTransition = from_json(text).map_err(|error| explain_field(error, text))?;
    Submission::parse(post.into()).map_err(|invalid| explain_field(invalid.into(), text))
}

/// Reads a JSON object.
pub fn from_json<T: DeserializeOwned>(text: &[u8]) -> Result<T, ApiError> {
    // A derived reader of a struct would take an array, too.
    if text.trim_ascii_start().first() != Some(&b'{') {
        return Err(explain::<T>(text));
    }
    serde_json::from_slice(text).map_err(|_| explain::<T>(text))
}

/// Reads a text as a `T` again, and notes the path to the field that fails.
fn explain<T: DeserializeOwned>(text: &[u8]) -> ApiError {
    problem_with(text, |json| serde_path_to_error::deserialize::<_, T>(json).err())
}

type Json<'a> = serde_json::Deserializer<serde_json::de::SliceRead<'a>>;
type ErrorAtPath = serde_path_to_error::Error<serde_json::Error>;

/// Why `read` refuses a text. Invalid JSON is reported before any error in a field.
fn problem_with(text: &[u8], read: fn(&mut Json<'_>) -> Option<ErrorAtPath>) -> ApiError {
    if let Err(error) = std::str::from_utf8(text) {
        let detail =
            format!("the body is not UTF-8 from byte {} on: save or send it as UTF-8", error.valid_up_to() + 1);
        return ApiError::new(Kind::NotJson, detail);
    }
    if let Err(error) = serde_json::from_slice::<IgnoredAny>(text) {
        return not_json(&error);
    }
    if text.trim_ascii_start().first() != Some(&b'{') {
        return ApiError::new(Kind::InvalidField, "the body must be a JSON object");
    }
    match read(&mut Json::from_slice(text)) {
        Some(error) if error.inner().is_data() => {
            let message = error.inner().to_string();
            let message = message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message);
            let field = field(&error.path().to_string(), message);
            let names_it = message.ends_with(&format!("field `{field}`"));
            let detail = if names_it { message.to_owned() } else { format!("{field}: {message}") };
            ApiError::new(Kind::InvalidField, shorten(&detail)).in_field(shorten(&field))
        }
        Some(error) => not_json(error.inner()),
        None => ApiError::new(Kind::NotJson, "the body is not one JSON text"),
    }
}

fn not_json(error: &serde_json::Error) -> ApiError {
    ApiError::new(Kind::NotJson, shorten(&format!("the body is not JSON: {error}")))
}

/// The field an error is about: the path to it, and the name in the message where the path ends at its object.
fn field(path: &str, message: &str) -> String {
    let object = path.trim_end_matches(['.', '?']);
    let name = ["missing field `", "unknown field `", "duplicate field `"]
        .iter()
        .find_map(|prefix| message.strip_prefix(prefix))
        .and_then(|rest| rest.split_once('`'))
        .map(|(name, _)| name);
    match name {
        None => object.to_owned(),
        Some(name) if object.is_empty() => name.to_owned(),
        Some(name) if object == name || object.ends_with(&format!(".{name}")) => object.to_owned(),
        Some(name) => format!("{object}.{name}"),
    }
}

fn shorten(text: &str) -> String {
    match text.char_indices().nth(DETAIL_CHARACTERS_MAX) {
        None => text.to_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = r#"{"artifact_id":"a","transition_id":"t","status":"s","produced_refs":[
        {"kind":"pending","target_repo":"r","idempotency_key":"k"},
        {"kind":"resolved","target_repo":"r","idempotency_key":"k","number":1,"url":"u",
            "created_at":"2026-04-22T18:04:11Z"}
    ]}"#;

    fn refusal(text: &str) -> (Kind, String) {
        let error = submission(text.as_bytes()).expect_err("the text is refused");
        (error.kind(), error.problem.field.unwrap_or_default())
    }

    #[test]
    fn a_valid_submission_parses() {
        assert!(submission(GOOD.as_bytes()).is_ok());
        assert!(submission(GOOD.replace(r#""status":"s","#, "").as_bytes()).is_ok());
        assert!(submission(GOOD.replace("]}", r#"],"committed_version":null}"#).as_bytes()).is_ok());
    }

    #[test]
    fn a_post_without_produced_refs_is_the_same_as_one_with_an_empty_list() {
        let parse =
            |refs| submission(format!(r#"{{"artifact_id":"a","transition_id":"t",{refs}"status":"s"}}"#).as_bytes());
        assert_eq!(parse("").unwrap().transition, parse(r#""produced_refs":[],"#).unwrap().transition);
        assert_eq!(refusal(r#"{"artifact_id":"a","transition_id":"t"}"#), (Kind::InvalidField, "status".to_owned()));
    }

    #[test]
    fn malformed_json_is_refused_as_not_json() {
        for text in ["", " ", "{", "nonsense", "{\"a\":}", "\u{feff}{}", &format!("{GOOD} x"), r#"{"unknown": "#] {
            assert_eq!(refusal(text).0, Kind::NotJson, "{text}");
        }
        assert_eq!(submission(b"{\"artifact_id\":\"\xff\"}").unwrap_err().kind(), Kind::NotJson);
    }

    #[test]
    fn an_invalid_field_is_named_in_the_problem() {
        for (from, to, field) in [
            (r#""status":"s""#, r#""status":"s","status":"s""#, "status"),
            (r#""status":"s""#, r#""status":1"#, "status"),
            (r#""status":"s""#, r#""status":"s","extra":1"#, "extra"),
            (r#""status":"s""#, r#""status":"s","committed_version":7"#, "committed_version"),
            (r#""status":"s""#, r#""status":"s","committed_version":"x""#, "committed_version"),
            (r#""status":"s""#, r#""status":"""#, "status"),
            (r#""status":"s""#, r#""status":"merged\nopen""#, "status"),
            (r#""pending""#, r#""open""#, "produced_refs[0].kind"),
            (r#""kind":"pending","#, "", "produced_refs[0].kind"),
            (r#""pending""#, r#""resolved""#, "produced_refs[0].number"),
            (r#""resolved""#, r#""pending""#, "produced_refs[1].number"),
            (r#""number":1"#, r#""number":"1""#, "produced_refs[1].number"),
            (r#""number":1"#, r#""number":0"#, "produced_refs[1].number"),
            (r#""number":1"#, r#""number":-1"#, "produced_refs[1].number"),
            (r#""number":1"#, r#""number":1,"more":1"#, "produced_refs[1].more"),
            (r#""number":1"#, r#""number":1,"number":1"#, "produced_refs[1].number"),
            (r#"{"kind":"pending","target_repo":"r","idempotency_key":"k"}"#, "[]", "produced_refs[0]"),
        ] {
            let text = GOOD.replacen(from, to, 1);
            assert_ne!(text, GOOD, "{from}");
            assert_eq!(refusal(&text), (Kind::InvalidField, field.to_owned()), "{text}");
        }
        let empty = r#"{"artifact_id":"a","transition_id":"t","produced_refs":[]}"#;
        for text in [empty, &empty.replace("[]", r#"[],"status":null"#)] {
            assert_eq!(refusal(text), (Kind::InvalidField, "status".to_owned()), "{text}");
        }
        for text in ["[]", "1", "\"x\"", "null", r#"["a","t","s",[]]"#] {
            assert_eq!(refusal(text), (Kind::InvalidField, String::new()), "{text}");
        }
    }

    #[test]
    fn a_commit_or_a_time_as_the_version_is_pointed_to_the_right_field() {
        for (value, advice) in [
            (r#""4f1c2e9""#, "transition_id"),
            (r#""2026-04-22T18:04:11Z""#, "occurred_at"),
            ("1776881051", "occurred_at"),
            (r#""v1""#, "left out"),
        ] {
            let text = GOOD.replace("]}", &format!(r#"],"committed_version":{value}}}"#));
            assert_eq!(refusal(&text), (Kind::InvalidField, "committed_version".to_owned()));
            let error = submission(text.as_bytes()).unwrap_err();
            assert!(error.problem.detail.contains(advice), "{error:?}");
        }
    }

    #[test]
    fn a_refusal_does_not_echo_a_large_input() {
        let error = submission(format!(r#"{{"{}":1}}"#, "x".repeat(100_000)).as_bytes()).unwrap_err();
        assert!(serde_json::to_vec(&error.problem).unwrap().len() < 2_000);
    }
}
