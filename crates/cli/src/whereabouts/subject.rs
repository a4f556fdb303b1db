//! Tells people when `plimsoll where` will not understand the commit that they have named.

use std::time::Duration;

use plimsoll_client::{Client, CommitRef, Consistency, PageQuery, RepositoryName};
use tokio::time::timeout;

/// How long the queues are waited for, which are needed only for a remark.
const QUEUES_TIMEOUT: Duration = Duration::from_secs(5);

/// The remark on the subject of a package or a deployment. That is stored, so a failure to read is ignored.
pub(crate) async fn remark(client: &Client, subject: &str) -> Option<String> {
    let Some(commit) = CommitRef::at_end_of(subject) else {
        let remark = "`plimsoll where` finds a commit only at the end of a subject, as in acme/web@4f1c2e9.";
        return hides_commit(subject).then(|| remark.to_owned());
    };
    let repository = commit.repository.as_ref()?;
    let query = PageQuery { limit: Some(1_000), page: None };
    let queues = timeout(QUEUES_TIMEOUT, client.validation_queues(&query, Consistency::Local)).await.ok()?.ok()?;
    let mut known = queues.items.iter().map(|queue| queue.repository.as_deref().map(RepositoryName::new));
    let is_unknown =
        !queues.items.is_empty() && queues.next.is_none() && !known.any(|known| commit.may_be_in(known.as_ref()));
    is_unknown
        .then(|| format!("No queue has the repository {repository}, so `plimsoll where` counts only this very commit."))
}

/// Whether a text has a whole id of a commit, or its first digits after `@`.
fn hides_commit(subject: &str) -> bool {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_hexdigit).count();
    subject.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|word| digits(word) == 40)
        || subject.split('@').skip(1).any(|rest| digits(rest) >= 7)
}
