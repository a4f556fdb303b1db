//! Keeps a repair from taking the writes of two tokens that share a name.
//!
//! Creating such a token is refused, but that cannot cover everything: tokens in the settings, those of earlier releases, those created
//! on both sides of a partition, and the names in the claims of JWTs. A write shows only its artifact, and whether its token was limited
//! to prefixes. So a repair by author is refused if two writers with that name may write the same selected artifact. If their prefixes
//! keep them apart, the node first reads the selected writes, and refuses unless one token can have made them all.

use plimsoll_domain::id::TenantId;
use plimsoll_domain::projection::{Fact, IdScope, Selection};
use serde::{Deserialize, Serialize};

use crate::http::app::App;
use crate::http::error::{ApiError, invalid};
use crate::http::limited_writer::LimitedWriter;
use crate::http::namesakes;

/// One step of the check reads about as long as one step of a repair writes.
const PAGES_MAX: usize = 10;
const PAGE_WRITES_MAX: usize = 1_000;

const SHARED_NAME: &str = "is the name of several writers, such as two API tokens, and their writes cannot be told apart. Select only the \
                           writes that you mean, and set shared_author to true (--shared-author on the command line)";

/// What the check passes from one step to the next.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct AuthorCheck {
    has_passed: bool,
    /// `None` before the first write.
    candidates: Option<Candidates>,
}

/// How a step of a repair goes on.
pub(super) enum Checked {
    /// The check has used up the step, and continues after this sequence.
    UpTo(u64),
    /// The check has passed, and the repair continues after this sequence.
    Passed(u64),
}

/// The tokens that can have made all writes so far.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Candidates {
    limited: Vec<LimitedWriter>,
    /// Whether it can be a token without limits, or one that the node no longer knows.
    may_be_other: bool,
    /// The artifact of the latest write that has ruled out a token.
    example: String,
}

impl AuthorCheck {
    /// `after` is the sequence at which the previous step has ended.
    pub(super) async fn advance(
        &mut self,
        app: &App,
        tenant: &TenantId,
        selection: &Selection,
        mut after: u64,
    ) -> Result<Checked, ApiError> {
        if self.has_passed {
            return Ok(Checked::Passed(after));
        }
        let author = selection.author.as_ref().filter(|_| selection.transition.is_none());
        if author.is_some_and(|author| namesakes::overlap_in(&app.access.namesakes(tenant, author.as_str()), selection))
        {
            return Err(invalid("selection.author", SHARED_NAME));
        }
        let author = selection.author.as_ref().filter(|_| selection.artifact.is_none());
        let writers = author.map(|author| app.access.limited_writers(tenant, author)).unwrap_or_default();
        let mut is_at_end = writers.is_empty();
        for _ in 0..PAGES_MAX {
            if is_at_end {
                break;
            }
            let page = app.projections.writes_after(tenant, selection, after, PAGE_WRITES_MAX).await?;
            for write in page.writes.iter().filter(|write| selection.matches(&write.fact)) {
                self.add(&write.fact, selection, &writers)?;
            }
            (after, is_at_end) = (page.reached, page.is_last);
        }
        if !is_at_end {
            return Ok(Checked::UpTo(after));
        }
        *self = Self { has_passed: true, candidates: None };
        Ok(Checked::Passed(0))
    }

    fn add(&mut self, fact: &Fact, selection: &Selection, writers: &[LimitedWriter]) -> Result<(), ApiError> {
        let artifact = fact.artifact().as_str();
        let is_limited = fact.id_scope == IdScope::Artifact && writers.iter().any(|writer| writer.covers(artifact));
        // A token without limits can write below any prefix, so no narrower selection could leave it out.
        if !is_limited && !selection.prefix.is_empty() {
            return Ok(());
        }
        let everybody = || Candidates { limited: writers.to_vec(), may_be_other: true, example: artifact.to_owned() };
        let Candidates { limited, may_be_other, example } = self.candidates.get_or_insert_with(everybody);
        let before = (limited.len(), *may_be_other);
        // A deletion does not show whether its token was limited.
        limited.retain_mut(|writer| (is_limited || fact.transition().is_none()) && writer.takes(artifact));
        *may_be_other &= !is_limited;
        if limited.is_empty() && !*may_be_other {
            let rule = format!(
                "is the name of several tokens with different rights: one has written {example:?}, and another {artifact:?}. Add the \
                 prefix of the one that you mean (--prefix on the command line)"
            );
            return Err(invalid("selection.author", rule));
        }
        if before != (limited.len(), *may_be_other) {
            artifact.clone_into(example);
        }
        Ok(())
    }
}
