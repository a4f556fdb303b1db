//! Tells people when `plimsoll where` will not understand the commit that they have named.

use std::time::Duration;

use plimsoll_client::{Client, CommitRef, PageQuery, RepositoryName};
use tokio::time::timeout;

/// How long the repositories are waited for, which are needed only for a remark.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);

/// The remark on the subject of a package. That is stored, so a failure to read is ignored.
pub(crate) async fn remark(client: &Client, subject: &str) -> Option<String> {
    let Some(commit) = CommitRef::at_end_of(subject) else {
        let remark = "`plimsoll where` finds a commit only at the end of a subject, as in acme/web@4f1c2e9.";
        return hides_commit(subject).then(|| remark.to_owned());
    };
    let repository = commit.repository.as_ref()?;
    let followed = timeout(LIST_TIMEOUT, followed(client)).await.ok()??;
    let may_have_it = |name: &Option<String>| commit.may_be_in(name.as_deref().map(RepositoryName::new).as_ref());
    (!followed.is_empty() && !followed.iter().any(may_have_it)).then(|| {
        format!(
            "No queue has the repository {repository}, and it is not among `plimsoll repositories`, so `plimsoll where` counts only this \
             very commit."
        )
    })
}

/// The names of the followed repositories, if one page has them all.
async fn followed(client: &Client) -> Option<Vec<Option<String>>> {
    let query = PageQuery { limit: Some(1_000), page: None };
    let page = client.repositories(&query).await.ok()?;
    page.next.is_none().then(|| page.items.into_iter().map(|one| one.name).collect())
}

/// Whether a text has a whole id of a commit, or its first digits after `@`.
fn hides_commit(subject: &str) -> bool {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_hexdigit).count();
    subject.split(|letter: char| !letter.is_ascii_alphanumeric()).any(|word| digits(word) == 40)
        || subject.split('@').skip(1).any(|rest| digits(rest) >= 7)
}
