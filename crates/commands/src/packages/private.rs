//! The files that people do not mean to hand on: the history of a folder, and its secrets.

use std::collections::BTreeSet;

use ignore::gitignore::GitignoreBuilder;
use unicode_normalization::UnicodeNormalization as _;

use super::folder::Folder;
use super::warning::refuse_any;
use crate::failure::Failure;

/// Everything in a folder with such a name is private.
const FOLDERS: [&str; 8] = [".aws", ".env", ".envs", ".git", ".gnupg", ".hg", ".ssh", ".svn"];

/// The ends of the paths of private files.
const FILES: [&str; 12] = [
    ".docker/config.json",
    ".envrc",
    ".git-credentials",
    ".kube/config",
    ".netrc",
    ".npmrc",
    ".pgpass",
    ".pypirc",
    "id_dsa",
    "id_ecdsa",
    "id_ed25519",
    "id_rsa",
];

/// A copy with such an ending is as private as its original.
const COPY_ENDINGS: [&str; 6] = [".backup", ".bak", ".old", ".orig", ".save", "~"];

/// With one of these words in its name, a `.env` file is a template.
const TEMPLATE_WORDS: [&str; 7] = ["dist", "example", "sample", "schema", "template", "tmpl", "tpl"];

/// Refuses the private files that no pattern of `--include-private` matches.
pub(super) fn check(found: &Folder, included: &[String]) -> Result<(), Failure> {
    let invalid = |error: ignore::Error| Failure::Config { detail: format!("--include-private: {error}") };
    let mut patterns = GitignoreBuilder::new("");
    for pattern in included {
        patterns.add_line(None, &pattern.nfc().collect::<String>()).map_err(invalid)?;
    }
    let patterns = patterns.build().map_err(invalid)?;
    let refused = found.files.keys().filter_map(|path| {
        private_part(path.as_str()).filter(|_| !patterns.matched_path_or_any_parents(path.as_str(), false).is_ignore())
    });
    refuse_any(
        "nothing was pushed, because these files may be private",
        BTreeSet::from_iter(refused).into_iter().map(str::to_owned),
        "Leave them out with --exclude PATTERN. If every reader may have them, add --include-private PATTERN",
    )
}

/// The private folder that a file is in, or else its whole path if the file itself is private.
pub(super) fn private_part(path: &str) -> Option<&str> {
    let mut end = 0;
    for name in path.split('/') {
        end += name.len();
        if FOLDERS.iter().any(|folder| name.eq_ignore_ascii_case(folder)) {
            return Some(&path[..end]);
        }
        end += '/'.len_utf8();
    }
    let lower = format!("/{}", path.to_ascii_lowercase());
    let original = COPY_ENDINGS.iter().find_map(|ending| lower.strip_suffix(ending)).unwrap_or(&lower);
    let is_listed = FILES.iter().any(|file| original.strip_suffix(file).is_some_and(|folder| folder.ends_with('/')));
    let name = original.rsplit('/').next()?;
    (is_listed || name.ends_with(".tfstate") || is_environment(name)).then_some(path)
}

/// Such as `.env.production`, `production.env` or `.dev.vars`.
fn is_environment(name: &str) -> bool {
    let after = name.strip_prefix(".env").or_else(|| name.strip_prefix(".dev.vars"));
    let after = after.filter(|after| !after.starts_with(char::is_alphanumeric));
    let rest = after.or_else(|| name.strip_suffix(".env"));
    rest.is_some_and(|rest| !rest.split(['.', '-', '_']).any(|word| TEMPLATE_WORDS.contains(&word)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_histories_are_private_in_any_folder() {
        for path in [".env", "api/.env.production", ".ENV", ".env~", ".env-local", "sub/.git", "keys/id_rsa", ".netrc"]
        {
            assert_eq!(private_part(path), Some(path));
        }
        for path in ["production.env", ".envrc"] {
            assert_eq!(private_part(path), Some(path));
        }
        assert_eq!(private_part(".env/production"), Some(".env"));
        assert_eq!(private_part("größe/.git/objects/ab"), Some("größe/.git"));
    }

    #[test]
    fn the_credentials_of_tools_and_copies_of_private_files_are_private() {
        let of_tools =
            [".npmrc", ".docker/config.json", "home/.kube/config", "id_dsa", ".dev.vars", "terraform.tfstate"];
        let copies = ["prod.env.bak", "terraform.tfstate.backup", "id_rsa.old", ".netrc~"];
        for path in of_tools.into_iter().chain(copies) {
            assert_eq!(private_part(path), Some(path));
        }
        for path in ["config.json", ".docker/Dockerfile", "my.kube/config", ".dev.vars.example", "app.env.js", "a.bak"]
        {
            assert_eq!(private_part(path), None, "{path}");
        }
    }

    #[test]
    fn templates_and_other_hidden_files_are_not_private() {
        let templates = [".env.example", "api/.env.local.sample", ".env.dist", ".env-template", "example.env"];
        let others =
            [".gitignore", ".github/ci.yml", ".well-known/a", ".nojekyll", ".environment", "id_rsa.pub", "env.js"];
        for path in templates.into_iter().chain(others) {
            assert_eq!(private_part(path), None, "{path}");
        }
    }
}
