//! The history of requests for packages.

use std::collections::BTreeMap;
use std::time::Duration;

/// A package that was closed, and is never to go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Closed {
    /// Its id.
    pub id: String,
    /// What is in it: texts by their paths.
    pub files: BTreeMap<String, String>,
    /// Before anything of it was sent.
    pub since: Duration,
}

/// An upload with acknowledged bytes that was not completed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PendingUpload {
    /// The id of the upload.
    pub upload: String,
    /// The bytes: a text.
    pub text: String,
    /// Before anything of it was sent.
    pub since: Duration,
}

/// An upload that did not become a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stuck {
    /// The upload.
    pub held: PendingUpload,
    /// What the node answered.
    pub problem: String,
}

/// A package as a node gives it out in the end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pulled {
    /// The node.
    pub node: u8,
    /// The package.
    pub package: String,
    /// What is in it; or why it cannot be had.
    pub files: Result<BTreeMap<String, String>, String>,
}

/// All of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PackagesSeen {
    /// Packages that were closed.
    pub closed: Vec<Closed>,
    /// Uploads that wait for more.
    pub held: Vec<PendingUpload>,
    /// Answers that cannot be right.
    pub wrong: Vec<String>,
    /// Uploads that could not be completed at the end.
    pub stuck: Vec<Stuck>,
    /// What nodes gave out then.
    pub pulled: Vec<Pulled>,
}
