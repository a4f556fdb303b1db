//! Tags as people and deploy jobs name them: `acme/web@v1.4.2`.

use plimsoll_domain::repository_name::RepositoryName;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TagRef {
    pub repository: RepositoryName,
    /// Without `refs/tags/`.
    pub tag: String,
}

impl TagRef {
    /// The repository may be a URL with a user, and the tag may have an `@` of its own.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        // No tag has a colon.
        let mut from = text.rfind(':').map_or(0, |colon| colon + 1);
        if let Some(address) = text[from..].strip_prefix("//") {
            from += 2 + address.find('/')?;
        }
        let (repository, tag) = text.split_at(from + text[from..].find('@')?);
        let tag = tag[1..].strip_prefix("refs/tags/").unwrap_or(&tag[1..]);
        let repository = RepositoryName::new(repository);
        (!repository.as_str().is_empty() && !tag.is_empty()).then(|| Self { repository, tag: tag.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_follows_the_first_at_sign_after_the_repository() {
        for repository in ["Acme/Web", "git@forge.example:acme/web.git", "ssh://git@forge.example/acme/web"] {
            for tag in ["v1.4.2", "@acme/cart@1.0.0"] {
                let expected = TagRef { repository: RepositoryName::new("acme/web"), tag: tag.to_owned() };
                assert_eq!(TagRef::parse(&format!("{repository}@{tag}")), Some(expected));
            }
        }
        assert_eq!(["v1.4.2", "acme/web@", "@v1"].map(TagRef::parse), [None, None, None]);
    }
}
