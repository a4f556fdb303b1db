//! The token of a command: a fixed one, or the current content of a file.

use std::path::{Path, PathBuf};
use std::{fs, io};

use data_encoding::BASE64URL_NOPAD;
use serde_json::Value;

use crate::input::read_text;

/// Nodes take tokens of up to 16 KiB. A much longer file is the wrong one.
const FILE_BYTES_MAX: u64 = 64 * 1024;

/// The claims that differ between two tokens of one holder, as JSON pointers. Any other claim may decide the tenant.
const PASSING_CLAIMS: [&[&str]; 5] = [
    // JWT and OpenID Connect.
    &["/exp", "/iat", "/nbf", "/jti", "/auth_time", "/nonce", "/at_hash", "/sid"],
    &["/kubernetes.io/warnafter", "/kubernetes.io/pod", "/kubernetes.io/node"],
    // GitHub Actions.
    &["/run_id", "/run_number", "/run_attempt", "/check_run_id"],
    // GitLab CI.
    &["/job_id", "/pipeline_id", "/runner_id"],
    // Microsoft Entra.
    &["/aio", "/rh", "/uti"],
];

/// Where a command gets its token. It has no `Debug`, which would show the secret.
#[derive(Clone)]
pub(crate) enum Token {
    None,
    Fixed(String),
    File(PathBuf),
}

/// A token file that has no token at the moment. The text never has its content.
#[derive(Debug, thiserror::Error)]
#[error("the token file {} {defect}", .path.display())]
pub(crate) struct TokenFileError {
    path: PathBuf,
    defect: Defect,
}

#[derive(Debug, thiserror::Error)]
enum Defect {
    #[error("cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("is not a regular file, so it cannot be read for each request")]
    Irregular,
    #[error("is empty")]
    Empty,
    #[error("must have only the token: one line of visible ASCII without spaces")]
    NoToken,
}

impl Token {
    pub(crate) fn current(&self) -> Result<Option<String>, TokenFileError> {
        match self {
            Self::None => Ok(None),
            Self::Fixed(secret) => Ok(Some(secret.clone())),
            Self::File(path) => read_file(path).map(Some),
        }
    }

    /// A text that is the same for two tokens only if they open the same tenant. It is an API token itself, or the lasting claims of a
    /// JWT. Store only a digest of it.
    pub(crate) fn identity(&self) -> Result<String, TokenFileError> {
        let secret = self.current()?.unwrap_or_default();
        Ok(lasting_claims(&secret).unwrap_or(secret))
    }
}

/// Opens the path anew, because Kubernetes replaces the file by swapping a symbolic link.
pub(super) fn read_file(path: &Path) -> Result<String, TokenFileError> {
    content(path).map_err(|defect| TokenFileError { path: path.to_owned(), defect })
}

fn content(path: &Path) -> Result<String, Defect> {
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(Defect::Irregular);
    }
    if metadata.len() > FILE_BYTES_MAX {
        return Err(Defect::NoToken);
    }
    match read_text(path)?.trim() {
        "" => Err(Defect::Empty),
        secret if secret.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(secret.to_owned()),
        _ => Err(Defect::NoToken),
    }
}

/// `None` if the token is no JWT. The node checks the signature.
fn lasting_claims(secret: &str) -> Option<String> {
    let [_header, payload, _signature] = secret.split('.').collect::<Vec<_>>()[..] else { return None };
    let mut claims: Value = serde_json::from_slice(&BASE64URL_NOPAD.decode(payload.as_bytes()).ok()?).ok()?;
    claims.get("iss")?;
    for (parent, name) in PASSING_CLAIMS.into_iter().flatten().filter_map(|pointer| pointer.rsplit_once('/')) {
        if let Some(Value::Object(parent)) = claims.pointer_mut(parent) {
            parent.remove(name);
        }
    }
    claims.sort_all_objects();
    Some(claims.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(content: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, content).unwrap();
        read_file(file.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_token_file_may_have_a_byte_order_mark_and_a_line_break() {
        for content in [&b"a.b"[..], b"a.b\n", b"\xef\xbb\xbfa.b\r\n", b"\xff\xfea\0.\0b\0\r\0\n\0"] {
            assert_eq!(read(content).as_deref(), Ok("a.b"), "{content:?}");
        }
    }

    #[test]
    fn a_file_without_a_token_is_refused_with_the_cause_and_without_its_content() {
        assert!(read(b"\n").unwrap_err().ends_with("is empty"));
        assert!(read(b"sesam\xe9").unwrap_err().ends_with("line 1 is not UTF-8: save the file as UTF-8"));
        let refusal = read(b"sesame\nsesame").unwrap_err();
        assert!(refusal.contains("only the token") && !refusal.contains("sesame"), "{refusal}");
    }

    #[test]
    fn a_renewed_jwt_keeps_its_identity_unless_a_lasting_claim_changes() {
        let identity = |secret: &str| Token::Fixed(secret.to_owned()).identity().unwrap();
        let of_payload = |payload: &str| identity(&format!("e30.{payload}.c2ln"));
        // {"iss":"i","exp":1,"kubernetes.io":{"namespace":"a","pod":"p"}}
        let first = of_payload("eyJpc3MiOiJpIiwiZXhwIjoxLCJrdWJlcm5ldGVzLmlvIjp7Im5hbWVzcGFjZSI6ImEiLCJwb2QiOiJwIn19");
        // {"kubernetes.io":{"namespace":"a"},"iss":"i","exp":22}
        let renewed = of_payload("eyJrdWJlcm5ldGVzLmlvIjp7Im5hbWVzcGFjZSI6ImEifSwiaXNzIjoiaSIsImV4cCI6MjJ9");
        // {"iss":"i","exp":1,"kubernetes.io":{"namespace":"b"}}
        let of_another_namespace =
            of_payload("eyJpc3MiOiJpIiwiZXhwIjoxLCJrdWJlcm5ldGVzLmlvIjp7Im5hbWVzcGFjZSI6ImIifX0");
        assert_eq!(first, r#"{"iss":"i","kubernetes.io":{"namespace":"a"}}"#);
        assert_eq!(renewed, first);
        assert_ne!(of_another_namespace, first);
        for api_token in ["sesame", "a.b.c", "e30.e30.c2ln"] {
            assert_eq!(identity(api_token), api_token);
        }
    }
}
