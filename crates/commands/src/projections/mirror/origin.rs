//! Where the rows of a file come from, and whether a node may update them.
//!
//! The mirror clears the rows that its source lacks, and copies of the file take that over. So a wrong token or URL is refused before any
//! row changes. The file records its tenant and its cluster. Where the file or the node is of release 0.1 and names neither, other evidence
//! decides.

use plimsoll_client::wire::problem::Kind;
use plimsoll_client::{Cause, Changes, Client, Error, PageQuery};

use super::database::Database;
use crate::failure::Failure;
use crate::options::Token;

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
        let cluster_ids = origin.cluster_id.as_deref().zip(self.changes.cluster_id());
        let has_statuses = database.has_statuses()?;
        let needs_evidence = has_statuses && (origin.access.is_none() || cluster_ids.is_none());
        let shares_version = needs_evidence && self.shares_a_version(database).await?;
        let has_history = self.accepts(origin.last_position).await?;
        let tenant = &self.access.tenant;
        let other_source = match (&origin.access, cluster_ids) {
            (Some(known), _) if known.tenant != *tenant => {
                Some(format!("the statuses of the tenant {}, but the token belongs to {tenant}", known.tenant))
            }
            (_, Some((known, found))) if known != found => Some(format!(
                "the statuses of the cluster {known}, but the node belongs to {found}: another cluster, or one that was restored or \
                 started on an empty data directory"
            )),
            (None, _) if !shares_version && origin.reader != Some(self.reader()?) => {
                Some(format!("statuses that were read with another token, and the tenant {tenant} has none of them"))
            }
            (_, None) if !shares_version && !has_history => {
                Some("statuses from another cluster, it seems: the node has none of them".to_owned())
            }
            _ => None,
        };
        match (other_source, database.first_row_outside(self.access)?) {
            (Some(statuses), _) if has_statuses => Err(refusal(database, &statuses)),
            (_, Some(artifact)) => Err(refusal(
                database,
                &format!("statuses outside the prefixes that the token can read, such as that of {artifact:?}"),
            )),
            (None, None) if has_history && (origin.access.is_some() || shares_version) => Ok(Versions::Comparable),
            _ => Ok(Versions::Void),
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
            let page = reader.list(None, &query).await.map_err(Failure::request("list the artifacts"))?;
            let is_shared = database.has_any_version(&page.items)?;
            if is_shared || page.next.is_none() {
                return Ok(is_shared);
            }
            query.page = page.next;
        }
    }

    /// Whether the node could resume at a position. If not, it may have lost changes, as on an earlier copy of its disk.
    async fn accepts(&self, position: Option<String>) -> Result<bool, Failure> {
        let followed = self.client.narrowed(|url| Some(url) == self.changes.url());
        let Some((position, client)) = position.zip(followed) else { return Ok(false) };
        match client.changes(Some(position)).begin().await {
            Ok(()) => Ok(true),
            Err(error) if has_gap(&error) => Ok(false),
            Err(error) => Err(Failure::request("list the artifacts")(error)),
        }
    }
}

/// Whether changes were missed.
pub(super) fn has_gap(error: &Error) -> bool {
    // A node that was rolled back to an earlier release may not be able to read the position.
    let is_unreadable = error.problem().is_some_and(|problem| {
        problem.known_kind() == Some(Kind::BadRequest)
            && matches!(problem.field.as_deref(), Some("last-event-id" | "position"))
    });
    is_unreadable || error.kind() == Some(Kind::PositionGone) || matches!(error.cause(), Cause::FeedMoved { .. })
}

fn refusal(database: &Database, statuses: &str) -> Failure {
    let file = database.file().display();
    let detail = format!(
        "{file} has {statuses}. Its rows were left alone. Check the token and the URL, or choose another file. To replace the rows with \
         those of this source, run the command once with --replace-rows"
    );
    Failure::Refused { detail }
}
