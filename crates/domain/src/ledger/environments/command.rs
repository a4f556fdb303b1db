//! The commands of environments.

use super::environment::{EnvironmentName, EnvironmentUrl};
use crate::digester::Digester;
use crate::ledger::numbers::Expected;
use crate::ledger::packages::{PackageId, Subject};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    /// Records what runs there, and creates the environment if it is new.
    Deploy {
        name: EnvironmentName,
        /// What runs.
        target: Target,
        url: Option<EnvironmentUrl>,
        expected: Expected,
    },
    Delete {
        name: EnvironmentName,
        expected: Expected,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// A finalised package.
    Package(PackageId),
    /// A commit, such as `acme/web@4f1c2e9`, whose build is not in Plimsoll.
    Commit(Subject),
}

impl Command {
    pub(in crate::ledger) fn digest(&self) -> u128 {
        let mut digester = Digester::new("plimsoll environments command 1");
        let (Self::Deploy { name, expected, .. } | Self::Delete { name, expected }) = self;
        digester.text(name.as_str());
        expected.add_to(&mut digester);
        if let Self::Deploy { target, url, .. } = self {
            let (kind, text) = match target {
                Target::Package(id) => ("package", id.to_string()),
                Target::Commit(commit) => ("commit", commit.to_string()),
            };
            [kind, &text, url.as_ref().map_or("", EnvironmentUrl::as_str)].iter().for_each(|text| digester.text(text));
        }
        digester.finish_128()
    }

    pub(in crate::ledger) fn event_bytes(&self) -> usize {
        match self {
            // A subject, the name of a package, and ids.
            Self::Deploy { url, .. } => 1_024 + url.as_ref().map_or(0, |url| url.as_str().len()),
            Self::Delete { .. } => 0,
        }
    }
}
