//! Environments as forges and people name them: `acme/web/production` and `production`.

use super::RepositoryName;
use crate::environments::EnvironmentName;

/// The repository whose name precedes the names of its environments at a forge. `None` stands for a repository without a name.
///
/// Environments belong to a tenant, so a forge's `production` is recorded as `acme/web/production`. People may write either name.
///
/// Letter case matters wherever a name selects one environment, because the ledger can have both `production` and `Production`. Only
/// [`EnvironmentPrefix::matches_in_any_case`] ignores it, for lists that select every environment that matches.
#[derive(Debug, Clone, Copy)]
pub struct EnvironmentPrefix<'a>(pub Option<&'a RepositoryName>);

impl EnvironmentPrefix<'_> {
    /// `acme/web/production` for `production`; `None` if the result is no valid name.
    pub fn full_name(self, short_name: &str) -> Option<EnvironmentName> {
        EnvironmentName::parse(format!("{}/{short_name}", self.0?)).ok()
    }

    /// `production` for `acme/web/production`; `None` if the name lacks the prefix.
    pub fn short_name(self, full_name: &str) -> Option<&str> {
        full_name.strip_prefix(self.0?.as_str())?.strip_prefix('/').filter(|rest| !rest.is_empty())
    }

    /// Whether two names are equal apart from the prefix and letter case, as `production` and `acme/web/Production` are.
    pub fn matches_in_any_case(self, left: &EnvironmentName, right: &EnvironmentName) -> bool {
        let [left, right] = [left.as_str(), right.as_str()].map(|name| self.short_name(name).unwrap_or(name));
        left.eq_ignore_ascii_case(right)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> EnvironmentName {
        EnvironmentName::parse(text).unwrap()
    }

    #[test]
    fn the_prefix_is_added_and_removed_without_changing_the_letter_case() {
        let repository = RepositoryName::new("acme/web");
        let prefix = EnvironmentPrefix(Some(&repository));
        assert_eq!(prefix.full_name("eu/Production"), Some(name("acme/web/eu/Production")));
        assert_eq!(prefix.short_name("acme/web/eu/Production"), Some("eu/Production"));
        assert_eq!(prefix.full_name(&"x".repeat(128)), None);
        for other in ["production", "acme/web", "acme/web/", "acme/website/production", "Acme/Web/production"] {
            assert_eq!(prefix.short_name(other), None, "{other}");
        }
    }

    #[test]
    fn a_repository_without_a_name_has_no_prefix() {
        let prefix = EnvironmentPrefix(None);
        assert_eq!(prefix.full_name("production"), None);
        assert_eq!(prefix.short_name("/production"), None);
        assert!(prefix.matches_in_any_case(&name("production"), &name("Production")));
    }

    #[test]
    fn names_match_with_or_without_the_prefix_of_their_own_repository() {
        let repository = RepositoryName::new("acme/web");
        let matches = |left, right| EnvironmentPrefix(Some(&repository)).matches_in_any_case(&name(left), &name(right));
        assert!(matches("production", "acme/web/Production"));
        assert!(matches("acme/web/production", "PRODUCTION"));
        assert!(!matches("production", "acme/api/production"));
        assert!(!matches("production", "acme/web/staging"));
    }
}
