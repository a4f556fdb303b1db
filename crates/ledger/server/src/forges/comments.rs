//! Keeps one comment of ours on a pull request.
//!
//! No forge has an idempotent way to create a comment, so each write follows a listing. A comment is ours if the token's user has written
//! it and it begins with the marker: anybody can copy the marker, and that user can quote it.

use http::Method;
use plimsoll_conventions::history::{Number, Sign};
use plimsoll_ledger_domain::validation::CommitId;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

use super::listing::Listing;
use crate::forge_api::client::{Call, Client, Response};
use crate::forge_api::forge::Forge;
use crate::forge_api::options::ForgeOptions;
use crate::forge_api::poll_error::PollError;

/// Comments of earlier versions are found by this marker, so it never changes.
const MARKER: &str = "<!-- plimsoll:deployments -->";

/// The comments of one repository.
pub(crate) struct Comments {
    pub(crate) options: ForgeOptions,
    client: Client,
}

/// What happens to a pull request without our comment.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    Create,
    Skip,
}

/// GitHub has `login`, GitLab has `username`, and Gitea has both.
#[derive(Clone, Deserialize)]
pub(crate) struct User {
    login: Option<String>,
    username: Option<String>,
}

#[derive(Clone, Deserialize)]
struct Comment {
    id: u64,
    body: Option<String>,
    #[serde(alias = "author")]
    user: Option<User>,
}

#[derive(Clone, Deserialize)]
struct PullRequest {
    state: String,
    merged: Option<bool>,
    #[serde(alias = "is_locked", alias = "discussion_locked")]
    locked: Option<bool>,
    merge_commit_sha: Option<String>,
    squash_commit_sha: Option<String>,
}

impl Comments {
    pub(crate) const fn new(options: ForgeOptions, client: Client) -> Self {
        Self { options, client }
    }

    /// Returns the user of the token. It checks that the token sees pull requests, so that a later 404 is about one number.
    pub(crate) async fn sign_in(&self) -> Result<User, PollError> {
        let any_page = format!("{}?per_page=1", self.pulls());
        self.listing().one::<IgnoredAny>(&any_page).await?;
        let user = match self.client.ask(&format!("{}/user", self.options.account.api.path()), Call::Get(None)).await {
            Err(PollError::Absent(_)) if self.options.account.forge == Forge::Github => self.app_user().await?,
            Err(PollError::Absent(_)) => None,
            found => serde_json::from_value(json_of(&found?)).ok(),
        };
        let named = user.filter(|user| user.name().is_some());
        named.ok_or_else(|| PollError::Rejected("the token may not read its own user".to_owned()))
    }

    /// Makes `text` the only comment of ours. A number that is no merged pull request is skipped, and so is a locked pull request that
    /// refuses the comment. So is a pull request whose merge commit fails `is_its_merge`: a fork gets titles with the numbers of its upstream.
    pub(crate) async fn put(
        &self,
        author: &User,
        number: Number,
        is_its_merge: impl Fn(&CommitId) -> bool,
        text: &str,
        if_missing: IfMissing,
    ) -> Result<(), PollError> {
        // GitLab redirects only reads after a rename, so the writes need the listing that has been redirected.
        let mut listing = self.listing();
        let Some(pull_request) = self.merged(&mut listing, number).await? else { return Ok(()) };
        let merge = pull_request.merge_commit_sha.as_ref().or(pull_request.squash_commit_sha.as_ref());
        if merge.and_then(|id| CommitId::parse(id).ok()).is_some_and(|merge| !is_its_merge(&merge)) {
            return Ok(());
        }
        let (list, items, edit) = match self.options.account.forge {
            Forge::Github | Forge::Gitea => {
                (format!("/issues/{}/comments", number.value), "/issues/comments".to_owned(), Method::PATCH)
            }
            Forge::Gitlab => {
                let notes = format!("/merge_requests/{}/notes", number.value);
                (notes.clone(), notes, Method::PUT)
            }
        };
        let mut ours: Vec<Comment> = listing.all(&format!("{list}?per_page=100")).await?;
        ours.retain(|comment| comment.is_marked_by(author));
        // Two leaders must keep the same comment. A comment can be on two pages, if another was added meanwhile.
        ours.sort_by_key(|comment| comment.id);
        ours.dedup_by_key(|comment| comment.id);

        let body = format!("{MARKER}\n{text}");
        let update = match ours.first() {
            Some(kept) => (kept.body.as_ref() != Some(&body)).then(|| (edit, format!("{items}/{}", kept.id))),
            None => (if_missing == IfMissing::Create).then_some((Method::POST, list)),
        };
        let mut writes = Vec::from_iter(update.map(|(method, path)| (method, path, json!({"body": body}))));
        writes.extend(
            ours.iter().skip(1).map(|duplicate| (Method::DELETE, format!("{items}/{}", duplicate.id), json!({}))),
        );
        for (method, path, content) in writes {
            self.client.wait_to_comment().await;
            match listing.send(&path, Call::Write(&method, &content)).await {
                Err(PollError::Absent(_)) if pull_request.locked == Some(true) => {
                    tracing::info!(repository = %self.options.path, %number, "cannot comment on a locked pull request");
                }
                Err(PollError::Absent(_)) => {
                    return Err(PollError::Rejected("the token may not write comments".to_owned()));
                }
                written => _ = written?,
            }
        }
        Ok(())
    }

    /// The number in a commit's title may be that of an issue. At GitLab, `#7` always is, and has nothing to do with `!7`.
    async fn merged(&self, listing: &mut Listing, number: Number) -> Result<Option<PullRequest>, PollError> {
        if matches!(
            (self.options.account.forge, number.sign),
            (Forge::Gitlab, Sign::Hash) | (Forge::Github, Sign::Bang)
        ) {
            return Ok(None);
        }
        let path = format!("{}/{}", self.pulls(), number.value);
        match listing.one::<PullRequest>(&path).await {
            Ok(found) => Ok(Some(found).filter(|found| found.merged == Some(true) || found.state == "merged")),
            Err(PollError::Absent(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The token of a GitHub App has no `/user`. Only GraphQL names its bot.
    async fn app_user(&self) -> Result<Option<User>, PollError> {
        let answer = self.client.query("{ viewer { login } }").await?;
        let name = answer["data"]["viewer"]["login"].as_str().map(|login| login.trim_end_matches("[bot]"));
        Ok(name.map(|name| User { login: Some(format!("{name}[bot]")), username: None }))
    }

    const fn pulls(&self) -> &'static str {
        match self.options.account.forge {
            Forge::Github | Forge::Gitea => "/pulls",
            Forge::Gitlab => "/merge_requests",
        }
    }

    /// A new listing for each pull request, as its cache would keep the texts of all comments.
    fn listing(&self) -> Listing {
        Listing::new(&self.client, self.options.path.as_str())
    }
}

impl User {
    fn name(&self) -> Option<&str> {
        self.login.as_deref().or(self.username.as_deref())
    }
}

impl Comment {
    fn is_marked_by(&self, author: &User) -> bool {
        self.user.as_ref().and_then(User::name) == author.name()
            && self.body.as_ref().is_some_and(|body| body.starts_with(MARKER))
    }
}

fn json_of(response: &Response) -> Value {
    serde_json::from_slice(&response.answer.body).unwrap_or_default()
}
