//! Records the repository of an artifact where no link tells it: the id of a transition with a title or a link ends in a digest of the remote.
//!
//! Those transitions are posted only if the store lacks their values. The ids of statuses must not depend on the clone.

use plimsoll_domain::command_ids;

use super::ids;
use super::links::path_at_unknown_forge;
use super::stored::{MetadataTransition, Stored};

/// The folders that Azure DevOps and Gerrit have in their https addresses, but not in those for ssh.
const HTTPS_FOLDERS: [&str; 2] = ["_git", "a"];

const PART_DIGITS: usize = 8;

/// A digest of the name of a repository, followed by one of its owner if the address has one. The host and the further folders are left
/// out, because they often differ between the addresses of one repository.
#[derive(Debug)]
pub struct RemoteMark(String);

impl RemoteMark {
    /// `None` for a folder on this machine, and for a known forge, where the links tell the repository.
    pub fn of(remote: &str) -> Option<Self> {
        let path = path_at_unknown_forge(remote)?.to_lowercase();
        let mut parts = path.rsplit('/');
        let name = parts.next()?;
        let owner = parts.find(|folder| !HTTPS_FOLDERS.contains(folder));
        Some(Self([name].into_iter().chain(owner).map(|part| ids::digest(&[part])[..PART_DIGITS].to_owned()).collect()))
    }

    pub fn add_to(&self, transition: &mut MetadataTransition) {
        transition.id = format!("{}-{}", transition.id, self.0);
    }

    /// Whether the artifact was posted from this remote. `None` if it has no mark.
    pub(super) fn matches(&self, stored: &Stored) -> Option<bool> {
        let mark = stored.visible.metadata.iter().find_map(mark_in)?;
        Some(mark.starts_with(&self.0) || self.0.starts_with(mark))
    }

    /// For a forced run: a repeat of a stored title or link that gives the artifact this mark, if it has another one or none.
    pub fn takeover(&self, stored: &Stored) -> Option<MetadataTransition> {
        if self.matches(stored) == Some(true) {
            return None;
        }
        let metadata = || stored.visible.metadata.iter();
        let is_own_title_or_link =
            |one: &&MetadataTransition| command_ids::is_of_track(&one.id) && one.attributes.is_empty();
        let last = metadata().find(|one| mark_in(one).is_some()).or_else(|| metadata().find(is_own_title_or_link))?;
        // With the same time, it overrides nothing but its original.
        let mut repeat = MetadataTransition { id: ids::of_repeat(&last.id)?, ..last.clone() };
        self.add_to(&mut repeat);
        Some(repeat)
    }
}

/// It follows the prefix, the commit and the digest of the content.
fn mark_in(transition: &MetadataTransition) -> Option<&str> {
    transition.id.split('-').nth(3).filter(|mark| command_ids::is_of_track(&transition.id) && mark.len() >= PART_DIGITS)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored_from(remote: &str) -> Stored {
        let mut title = MetadataTransition { id: "track-0123456789ab-cd".to_owned(), ..MetadataTransition::default() };
        RemoteMark::of(remote).unwrap().add_to(&mut title);
        let mut stored = Stored::default();
        stored.visible.metadata.push(title);
        stored
    }

    #[test]
    fn all_addresses_of_a_repository_match_and_those_of_others_do_not() {
        for (first, second, expected) in [
            ("https://ci:secret@git.example/scm/Acme/web.git", "ssh://git@git.example:7999/acme/web", true),
            ("https://dev.example/org/acme/_git/web", "git@ssh.dev.example:v3/org/acme/web", true),
            ("https://git.example/git/web", "git@git.example:web.git", true),
            ("https://git.example/acme/web", "https://git.example/acme/api", false),
            ("https://git.example/acme/web", "https://git.example/fork/web", false),
        ] {
            assert_eq!(RemoteMark::of(second).unwrap().matches(&stored_from(first)), Some(expected), "{second}");
        }
    }
}
