//! Recognises our own keys and tokens in a text, so that one in the wrong place can be refused without being repeated.

use std::ops::Range;

use super::managed_token::PREFIX;

/// Half of the shortest secret, so that one that was cut short still counts. A date or an id in the name of a file has fewer.
const RANDOM_DIGITS_MIN: usize = 24;

const TOKEN_ID_DIGITS: usize = 16;

/// The rule that a text breaks, if it has a secret but does not take one.
pub fn misplaced(text: &str) -> Option<&'static str> {
    let secret = &text[find(text)?];
    Some(if secret[PREFIX.len()..].starts_with(['k', 'K']) {
        "contains a cluster key, which is not shown here. Keep the key in a file, and give the path of that file with --cluster-key-file"
    } else {
        "contains the secret of a token, which is not shown here. Commands take it from PLIMSOLL_TOKEN, or from the file that \
         --token-file names"
    })
}

/// The text with `<secret>` in place of each secret.
pub fn redact(text: &str) -> String {
    let mut text = text.to_owned();
    while let Some(secret) = find(&text) {
        text.replace_range(secret, "<secret>");
    }
    text
}

/// Each secret is `plimsoll_`, its kind or the id of its token, `_`, and hex digits.
fn find(text: &str) -> Option<Range<usize>> {
    let text = text.to_ascii_lowercase();
    let digits_in = |text: &str| text.bytes().take_while(u8::is_ascii_hexdigit).count();
    text.match_indices(PREFIX).find_map(|(start, _)| {
        let (kind, rest) = text[start + PREFIX.len()..].split_once('_')?;
        let is_known = matches!(kind, "key" | "operator" | "local") || digits_in(kind) == TOKEN_ID_DIGITS;
        let digits = digits_in(rest);
        (is_known && digits >= RANDOM_DIGITS_MIN).then(|| start..text.len() - rest.len() + digits)
    })
}

#[cfg(test)]
mod tests {
    use plimsoll_cluster::net::cluster_key::ClusterKey;

    use super::*;
    use crate::http::api_token::GENERATED_PREFIX;
    use crate::http::managed_token::NewSecret;

    #[test]
    fn each_kind_of_secret_is_found_in_any_case_and_even_if_it_is_cut_short() {
        let key = ClusterKey::new([0xab; 32]);
        let generated = format!("{GENERATED_PREFIX}{}", "ab".repeat(32));
        for secret in [key.reveal(), key.operator_token(), NewSecret::of([0xab; 32], None).text, generated] {
            let text = format!("é/plimsoll_{secret}:7172,{} {}", secret.to_uppercase(), &secret[..secret.len() - 9]);
            assert_eq!(redact(&text), "é/plimsoll_<secret>:7172,<secret> <secret>");
            assert_eq!(misplaced(&text).unwrap().contains("cluster key"), secret == key.reveal());
        }
    }

    #[test]
    fn ordinary_names_are_no_secrets() {
        let of_commit = format!("plimsoll_build_{}", "ab".repeat(20));
        for text in
            ["plimsoll_key_20270102", "/run/secrets/plimsoll_key_file", "plimsoll_node=debug", "plimsoll_", &of_commit]
        {
            assert_eq!(misplaced(text), None, "{text}");
        }
    }
}
