//! The list of members that an earlier release may have left in the data directory.
//!
//! Those releases reset a node that had been away for longer than the retention, and saved its members for the new node to contact. The
//! file remains if the process stopped in between.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use plimsoll_wire::peer::Frames;
pub use plimsoll_wire::peer::v1::RosterEntry;
use plimsoll_wire::peer::v1::decode_roster;
use thiserror::Error;

/// The name of the file in the data directory.
const MEMBERS: &str = "members";

/// The members file cannot be read.
#[derive(Debug, Error)]
#[error(
    "cannot read the list of members in {}: {reason}. Delete the file, and name a member with --seed",
    path.display()
)]
pub struct UnreadableMembers {
    /// The file.
    pub path: PathBuf,
    /// What is wrong with it.
    pub reason: String,
}

/// Reads the members file. The list is empty if there is no file.
///
/// # Errors
/// [`UnreadableMembers`].
pub fn read(data_dir: &Path) -> Result<Vec<RosterEntry>, UnreadableMembers> {
    let path = data_dir.join(MEMBERS);
    let unreadable = |reason: String| UnreadableMembers { path: path.clone(), reason };
    match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(unreadable(error.to_string())),
        Ok(frame) => Frames::only(&frame).and_then(decode_roster).map_err(|error| unreadable(error.to_string())),
    }
}

/// Removes the file, once the store has the members. If it cannot be removed, its content is ignored from then on.
pub fn remove(data_dir: &Path) {
    match fs::remove_file(data_dir.join(MEMBERS)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            tracing::warn!(%error, "cannot delete the outdated list of members in the data directory");
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use plimsoll_domain::id::{NodeId, Region};
    use plimsoll_wire::peer::v1::{Member, SPOKEN, encode_roster};

    use super::*;

    #[test]
    fn the_members_file_is_read_until_removed_and_refused_if_malformed() {
        let parent = tempfile::tempdir().unwrap();
        assert_eq!(read(parent.path()).unwrap(), []);
        let member = Member {
            node: NodeId::new(1),
            incarnation: 1,
            generation: 1,
            region: Region::parse("eu").unwrap(),
            peer: "eu.example:7172".into(),
            http: "eu.example:7171".into(),
            software: "0.1.0".into(),
            versions: SPOKEN,
        };
        let roster = [RosterEntry { member, gone: false }];
        fs::write(parent.path().join(MEMBERS), encode_roster(&roster)).unwrap();
        assert_eq!(read(parent.path()).unwrap(), roster);
        remove(parent.path());
        assert_eq!(read(parent.path()).unwrap(), []);
        remove(parent.path());
        fs::write(parent.path().join(MEMBERS), "eu.example").unwrap();
        let error = read(parent.path()).unwrap_err().to_string();
        assert!(error.contains("cannot read the list of members") && error.contains("--seed"), "{error}");
    }
}
