//! The writes that the activity page shows, as its address, as a request to the API, and as a command.

use plimsoll_domain::id::Actor;
use plimsoll_domain::time_span::{end_text, start_text};
use plimsoll_domain::timestamp::UnixNanos;

use super::times;
use crate::context::Context;
use crate::links::{self, Url};
use crate::shell::Command;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Selection<'a> {
    pub(super) author: Option<&'a str>,
    pub(super) since: Option<UnixNanos>,
    pub(super) until: Option<UnixNanos>,
    pub(super) prefix: Option<&'a str>,
    pub(super) artifact: Option<&'a str>,
}

impl<'a> Selection<'a> {
    /// The error is a text that is not a time.
    pub(super) fn of(Context { query, now, .. }: &'a Context) -> Result<Self, &'a str> {
        let time = |name| query.trimmed(name).map(|text| times::parse(text, *now).ok_or(text)).transpose();
        Ok(Self {
            author: query.get("author"),
            since: time("since")?.map(|span| span.first),
            until: time("until")?.map(|span| span.last),
            prefix: query.get("prefix"),
            artifact: query.get("artifact"),
        })
    }

    /// The selections to try if this one matches nothing, because people paste white space around names. An id or an author can also
    /// really have it, so the author is trimmed first, and then the ids too.
    pub(super) fn trimmed(&self) -> Vec<Self> {
        let trim = |text: Option<&'a str>| text.map(str::trim).filter(|text| !text.is_empty());
        let by_author = Self { author: trim(self.author), ..*self };
        let mut others =
            vec![by_author, Self { prefix: trim(self.prefix), artifact: trim(self.artifact), ..by_author }];
        others.dedup();
        others.retain(|other| other != self);
        others
    }

    pub(super) fn is_everything(&self) -> bool {
        *self == Self::default()
    }

    pub(super) fn includes(&self, author: Option<&str>, time: UnixNanos) -> bool {
        let is_author = |name| Actor::shortened(name).is_ok_and(|name| Some(name.as_str()) == author);
        self.author.is_none_or(is_author)
            && self.since.is_none_or(|since| since <= time)
            && self.until.is_none_or(|until| time <= until)
    }

    pub(super) fn address(&self) -> Url {
        self.added_to(Url::new(links::ACTIVITY)).with_some("artifact", self.artifact)
    }

    pub(super) fn api_url(&self) -> Url {
        self.added_to(Url::new("/writes")).with_some("artifact_id", self.artifact)
    }

    pub(super) fn command(&self, verb: &str) -> Command {
        Command::new(&format!("artifacts {verb}"))
            .option("author", self.author)
            .option("since", self.since.map(start_text).as_deref())
            .option("until", self.until.map(end_text).as_deref())
            .option("prefix", self.prefix)
            .option("artifact", self.artifact)
    }

    fn added_to(&self, url: Url) -> Url {
        url.with_some("author", self.author)
            .with_some("since", self.since.map(start_text))
            .with_some("until", self.until.map(end_text))
            .with_some("prefix", self.prefix)
    }
}
