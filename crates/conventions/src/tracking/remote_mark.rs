//! Records the repository of an artifact where no link tells it, with a transition whose id ends in a digest of the remote.
//!
//! That transition only removes an attribute that no artifact has, so it changes no value. The other ids must not depend on the clone.

use std::collections::BTreeMap;

use plimsoll_domain::command_ids;
use serde_json::Value;

use super::ids;
use super::links::{path_of_remote, repository_of_link};
use super::plan::{Force, NANOSECOND};
use super::stored::{MetadataTransition, Stored};
use super::timeline::Timeline;

const ATTRIBUTE: &str = "track.repository";

/// The folders that Azure DevOps and Gerrit have in their https addresses, but not in those for ssh.
const HTTPS_FOLDERS: [&str; 2] = ["_git", "a"];

const PART_DIGITS: usize = 8;

/// What a forced run records if its clone has no address. Only commits then tell the repository.
const NO_ADDRESS: &str = "none";

/// A digest of the name of a repository, followed by one of its owner if the address has one. The host and the further folders are left
/// out, because they often differ between the addresses of one repository.
#[derive(Debug)]
pub(super) struct RemoteMark(String);

impl RemoteMark {
    /// `None` for a folder on this machine.
    pub(super) fn of(remote: &str) -> Option<Self> {
        path_of_remote(remote).map(Self::of_path)
    }

    /// `None` unless the link leads to a file at a known forge.
    pub(super) fn of_link(link: &str) -> Option<Self> {
        repository_of_link(link).map(|(_, path)| Self::of_path(path))
    }

    fn of_path(path: &str) -> Self {
        let path = path.to_lowercase();
        let mut parts = path.rsplit('/');
        let (name, owner) = (parts.next(), parts.find(|folder| !HTTPS_FOLDERS.contains(folder)));
        Self(name.into_iter().chain(owner).map(|part| ids::digest(&[part])[..PART_DIGITS].to_owned()).collect())
    }

    /// The latest one that was posted for an artifact.
    pub(super) fn recorded(stored: &Stored) -> Option<Self> {
        last_record(stored).map(|(_, mark)| Self(mark.to_owned()))
    }

    pub(super) fn has_address(&self) -> bool {
        self.0 != NO_ADDRESS
    }

    pub(super) fn matches(&self, other: &Self) -> bool {
        self.0.starts_with(&other.0) || other.0.starts_with(&self.0)
    }
}

/// The transition that records `remote` as the repository of an artifact, if nothing tells that yet. With force, it replaces another one.
pub fn repository_transition(
    timeline: &Timeline,
    stored: &Stored,
    remote: Option<&str>,
    force: Force,
) -> Option<MetadataTransition> {
    let winner = stored.winner()?;
    let own = remote.and_then(RemoteMark::of);
    let mark = match RemoteMark::recorded(stored).or_else(|| RemoteMark::of_link(stored.tracked_link()?)) {
        None => own?,
        Some(_) if force == Force::No => return None,
        Some(standing) => {
            Some(own.unwrap_or(RemoteMark(NO_ADDRESS.to_owned()))).filter(|own| !own.matches(&standing))?
        }
    };
    // An earlier time than the winner's might be hidden by a retirement.
    let time = last_record(stored).map_or(winner.time, |(last, _)| winner.time.max(last.time.after(NANOSECOND)));
    let attributes = BTreeMap::from([(ATTRIBUTE.to_owned(), Value::Null)]);
    let id = ids::of_attributes(&timeline.artifact, &timeline.last().revision.commit, &attributes, time);
    let (artifact, id) = (timeline.artifact.clone(), format!("{id}-{}", mark.0));
    Some(MetadataTransition { artifact, id, title: None, url: None, attributes, time })
}

/// In an id, the mark follows the prefix, the commit and the digest of the content.
fn last_record(stored: &Stored) -> Option<(&MetadataTransition, &str)> {
    let mut own = stored.visible.metadata.iter().filter(|transition| command_ids::is_of_track(&transition.id));
    let is_mark = |end: &&str| end.len() >= PART_DIGITS || *end == NO_ADDRESS;
    own.find_map(|transition| Some((transition, transition.id.split('-').nth(3).filter(is_mark)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_addresses_of_a_repository_match_and_those_of_others_do_not() {
        for (first, second, expected) in [
            ("https://ci:secret@git.example/scm/Acme/web.git", "ssh://git@git.example:7999/acme/web", true),
            ("https://dev.example/org/acme/_git/web", "git@ssh.dev.example:v3/org/acme/web", true),
            ("https://git.example/git/web", "git@git.example:web.git", true),
            ("https://github.com/acme/web", "work:acme/web.git", true),
            ("https://git.example/acme/web", "https://git.example/acme/api", false),
            ("https://git.example/acme/web", "https://git.example/fork/web", false),
            ("git@server:acme/web", "git@server:acme/api", false),
        ] {
            assert_eq!(RemoteMark::of(second).unwrap().matches(&RemoteMark::of(first).unwrap()), expected, "{second}");
        }
        for folder in ["/srv/web", "../web", "/srv/a:b", "file:///srv/web"] {
            assert!(RemoteMark::of(folder).is_none(), "{folder}");
        }
    }

    #[test]
    fn a_link_to_a_file_at_a_forge_has_the_mark_of_its_repository() {
        for (link, remote) in [
            ("https://github.com/Acme/web/blob/main/blob/1.md", "git@git.example:acme/web"),
            ("https://gitlab.example/git/acme/web/-/blob/main/1.md", "git@gitlab.example:acme/web"),
            ("https://bitbucket.org/acme/src/src/main/1.md", "git@bitbucket.org:acme/src"),
        ] {
            assert!(RemoteMark::of_link(link).unwrap().matches(&RemoteMark::of(remote).unwrap()), "{link}");
        }
        assert!(RemoteMark::of_link("https://acme.github.io/web/adr/1.md").is_none());
    }
}
