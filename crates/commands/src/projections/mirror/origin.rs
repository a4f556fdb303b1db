//! Where the rows of a file come from, and whether a node may update them.
//!
//! The mirror clears the rows that its source lacks, and copies of the file take that over. So a wrong token or URL is refused before any
//! row changes. The file records its tenant and its cluster. A file of release 0.1 names neither, so other evidence decides.

use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Changes, ChangesQuery, Client, ListQuery, PageQuery};

use super::database::Database;
use crate::failure::Failure;
use crate::options::Token;
use crate::projections::staleness::has_gap;

/// The context of the digest by which a file of release 0.1 names its token.
const READER_CONTEXT: &str = "plimsoll mirror 2026-12-22 reader of a file";

/// What the token can read.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Access {
    pub(super) tenant: String,
    /// `[""]` for all artifacts.
    pub(super) prefixes: Vec<String>,
}

impl Access {
    pub(super) async fn ask(client: &Client) -> Result<Self, Failure> {
        let rights = client.rights().await.map_err(Failure::request("ask for the rights of the token"))?;
        Ok(Self { tenant: rights.tenant, prefixes: rights.read_prefixes })
    }

    pub(super) fn covers(&self, artifact: &str) -> bool {
        self.prefixes.iter().any(|prefix| artifact.starts_with(prefix))
    }
}

/// What a file has recorded about the source of its rows.
pub(super) struct Origin {
    pub(super) access: Option<Access>,
    pub(super) cluster_id: Option<String>,
    /// The position at which rows were last written.
    pub(super) last_position: Option<String>,
    /// The digest of the token with which release 0.1 has written the file.
    pub(super) reader: Option<String>,
}

impl Origin {
    /// The ids of the file's cluster and of a node's, if both are known and they differ.
    pub(super) fn other_cluster<'a>(&'a self, of_node: Option<&'a str>) -> Option<(&'a str, &'a str)> {
        self.cluster_id.as_deref().zip(of_node).filter(|(known, found)| known != found)
    }
}

/// What the versions in a file are worth at a source.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Versions {
    /// A row that the node lacks, or has in an older version, is on its way there.
    Comparable,
    /// The source may never get them, so every row is read again.
    Void,
}

/// A source with which the file is about to be compared.
pub(super) struct Candidate<'a> {
    pub(super) client: &'a Client,
    /// It has begun without a position.
    pub(super) changes: &'a Changes,
    pub(super) access: &'a Access,
    pub(super) token: &'a Token,
}

impl Candidate<'_> {
    /// Refuses a source that would take away statuses which the file has from elsewhere.
    pub(super) async fn check(&self, database: &mut Database) -> Result<Versions, Failure> {
        let origin = database.origin()?;
        let has_history = self.accepts(origin.last_position.as_deref()).await?;
        let Some(artifact) = database.any_artifact()? else {
            // The file has only the versions of deletions to lose.
            let is_same = has_history && origin.access.as_ref() == Some(self.access);
            return Ok(if is_same { Versions::Comparable } else { Versions::Void });
        };
        let tenant = &self.access.tenant;
        if let Some(known) = origin.access.as_ref().map(|known| &known.tenant).filter(|known| *known != tenant) {
            let statuses = format!("the statuses of the tenant {known}, but the token belongs to {tenant}");
            return Err(refusal(database, &statuses));
        }
        // A node that accepts the position has the same data, even if it has joined others and taken their id.
        if !has_history && let Some((known, found)) = origin.other_cluster(self.changes.cluster_id()) {
            let statuses = format!(
                "the statuses of the cluster {known}, but the node belongs to {found}: another cluster, or one that was restored or \
                 started on an empty data directory"
            );
            return Err(refusal(database, &statuses));
        }
        if let Some(outside) = database.first_row_outside(self.access)? {
            let statuses =
                format!("statuses outside the prefixes that the token can read, such as that of {outside:?}");
            return Err(refusal(database, &statuses));
        }
        let knows_cluster = has_history || origin.cluster_id.is_some();
        let needs_evidence = origin.access.is_none() || !knows_cluster;
        if needs_evidence && !self.shares_a_version(database).await? {
            if !knows_cluster {
                return Err(refusal(database, "statuses from another cluster, it seems: the node has none of them"));
            }
            // Each artifact may have changed since the last run.
            if origin.reader != Some(self.reader()?) || !self.knows(&artifact).await? {
                let statuses = format!("statuses of another tenant, it seems: the tenant {tenant} has none of them");
                return Err(refusal(database, &statuses));
            }
            return Ok(Versions::Void);
        }
        Ok(if has_history { Versions::Comparable } else { Versions::Void })
    }

    /// Whether the tenant has an artifact, or has deleted it.
    async fn knows(&self, artifact: &str) -> Result<bool, Failure> {
        match self.changes.reader().projection(artifact).await {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == Some(Kind::NotProjected) => Ok(error.retired_version().is_some()),
            Err(error) => Err(Failure::request(format!("read {artifact:?}"))(error)),
        }
    }

    fn reader(&self) -> Result<String, Failure> {
        let digest = blake3::derive_key(READER_CONTEXT, self.token.identity()?.as_bytes());
        Ok(blake3::Hash::from(digest).to_hex().to_string())
    }

    /// A version has the time, the node and the digest of a write, so no other tenant or cluster has the same.
    async fn shares_a_version(&self, database: &mut Database) -> Result<bool, Failure> {
        let reader = self.changes.reader();
        let mut query = PageQuery::default();
        loop {
            let page =
                reader.list(&ListQuery::default(), &query).await.map_err(Failure::request("list the artifacts"))?;
            let is_shared = database.has_any_version(&page.items)?;
            if is_shared || page.next.is_none() {
                return Ok(is_shared);
            }
            query.page = page.next;
        }
    }

    /// Whether the node could resume at a position. If not, it may have lost changes, as on an earlier copy of its disk.
    async fn accepts(&self, position: Option<&str>) -> Result<bool, Failure> {
        // What follows a dot binds the position to the rights of its token, and those may have grown.
        let position = position.and_then(|position| position.split('.').next()).map(str::to_owned);
        let followed = self.client.narrowed(|url| Some(url) == self.changes.url());
        let Some((position, client)) = position.zip(followed) else { return Ok(false) };
        match client.changes(ChangesQuery { position: Some(position), ..ChangesQuery::default() }).begin().await {
            Ok(()) => Ok(true),
            Err(error) if has_gap(&error) => Ok(false),
            Err(error) => Err(Failure::request("list the artifacts")(error)),
        }
    }
}

fn refusal(database: &Database, statuses: &str) -> Failure {
    let file = database.file().display();
    let detail = format!(
        "{file} has {statuses}. Its rows were left alone. Check the token and the URL, or choose another file. To replace the rows with \
         those of this source, keep a copy of the file, and run the command once with --replace-rows"
    );
    Failure::Refused { detail }
}
