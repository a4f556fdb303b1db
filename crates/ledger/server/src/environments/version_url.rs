//! Asks a running service for its version, while this node leads the ledger. The answer is neither stored nor logged.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode, header};
use plimsoll_conventions::history::has_version;
use plimsoll_domain::id::Actor;
use plimsoll_domain::text::decode_lossy;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_ledger_cluster::consensus::{Consensus, SubmitError};
use plimsoll_ledger_domain::environments::{Command, Source, Target, Timeline};
use plimsoll_ledger_domain::packages::Subject;
use plimsoll_ledger_domain::whereabouts::{CommitRef, TagRef, commit_digits_in, tags_for};
use plimsoll_ledger_domain::{self as ledger, Expected};
use plimsoll_ledger_storage::LedgerError;
use plimsoll_server::http::remote_server::{Dialer, Keep, Unanswered, Url};
use serde_json::Value;
use thiserror::Error;
use tokio::time::sleep;

use super::reported_commit::{candidates, in_repository};
use super::settings::EnvironmentSettings;
use crate::ledger::leader::while_leading;
use crate::reports::sources::SourceHealth;
use crate::repositories::all::Repositories;
use crate::repositories::followed::Followed;

/// A rollout serves two versions in turn, so a version counts only after this many equal answers in a row.
const EQUAL_ANSWERS: usize = 3;

/// For this long after a job's report, the version before it is taken for a rollout that has not ended, and not for a rollback.
const ROLLOUT_TIME: Duration = Duration::from_secs(5 * 60);

/// Enough for a home page that has the commit in a comment.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The names that services give to their own version, without separators.
const VERSION_FIELDS: [&str; 8] =
    ["version", "tag", "release", "appversion", "buildversion", "gitversion", "gittag", "describe"];

pub(crate) struct VersionPoller {
    pub(crate) settings: EnvironmentSettings,
    pub(crate) url: Url,
    pub(crate) dialer: Dialer,
    pub(crate) ledger: Consensus,
    pub(crate) repositories: Repositories,
    pub(crate) health: Arc<SourceHealth>,
}

/// A poll has recorded nothing. The next one may.
#[derive(Debug, Error)]
enum PollError {
    #[error(transparent)]
    Unanswered(#[from] Unanswered),
    #[error("the URL answers {0}, and must answer 200 without a redirect")]
    Status(StatusCode),
    #[error("the answer is no JSON with a text in the field {0}")]
    NoField(String),
    #[error("its repository is not followed: add it to [[repositories]]")]
    NotFollowed,
    #[error(
        "the answer names no commit or tag that this node knows, or an unknown commit beside it: see version_field"
    )]
    NoVersion,
    #[error("the answer names several commits or tags: choose one with version_field, or set repository")]
    SeveralVersions,
    #[error(transparent)]
    Submit(#[from] SubmitError),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

/// The latest answers, if they are equal, each with the time at which it was asked for.
#[derive(Default)]
struct Streak(VecDeque<(Subject, UnixNanos)>);

impl Streak {
    /// Returns the time of the first of the answers, if there are enough.
    fn add(&mut self, version: &Subject, at: UnixNanos) -> Option<UnixNanos> {
        self.0.retain(|(earlier, _)| earlier == version);
        self.0.push_back((version.clone(), at));
        if self.0.len() == EQUAL_ANSWERS { self.0.pop_front().map(|(_, since)| since) } else { None }
    }
}

impl VersionPoller {
    pub(crate) async fn run(self: Arc<Self>) {
        while_leading(&self.ledger, || self.poll_forever()).await;
    }

    async fn poll_forever(&self) {
        let mut streak = Streak::default();
        loop {
            if let Err(error) = self.poll(&mut streak).await {
                streak = Streak::default();
                self.health.failed(error);
            } else {
                self.health.delivered(self.ledger.now());
            }
            sleep(self.settings.poll).await;
        }
    }

    async fn poll(&self, streak: &mut Streak) -> Result<(), PollError> {
        let asked_at = self.ledger.now();
        let candidates = candidates(&self.repositories, &self.settings.tenant, self.settings.repository.as_ref());
        let version = version_in(&self.ask().await?, candidates)?;
        match streak.add(&version, asked_at) {
            Some(since) => self.record(version, since).await,
            None => Ok(()),
        }
    }

    /// The body, or its configured field.
    async fn ask(&self) -> Result<String, PollError> {
        let request = self.url.request(Method::GET).header(header::CACHE_CONTROL, "no-cache").body(Bytes::new());
        let request = request.map_err(Unanswered::from)?;
        let answer = self.dialer.open(&self.url).await?.send(request, Keep::UpTo(BODY_BYTES_MAX)).await?;
        if answer.status != StatusCode::OK {
            return Err(PollError::Status(answer.status));
        }
        let body = decode_lossy(&answer.body).text;
        match &self.settings.version_field {
            Some(path) => field_of(&body, path).ok_or_else(|| PollError::NoField(path.clone())),
            None => Ok(body.into_owned()),
        }
    }

    /// Records only a change. After another report, the service has to show its version anew.
    async fn record(&self, version: Subject, since: UnixNanos) -> Result<(), PollError> {
        let EnvironmentSettings { tenant, name, .. } = &self.settings;
        let mut reports = Timeline::of(&self.ledger.ledger().tenant(tenant), name)?.reports;
        let newest = reports.pop();
        if let Some(newest) = newest.as_ref().filter(|newest| !newest.source().is_forge()) {
            let replaced = reports.iter().rfind(|earlier| !earlier.is_same(newest));
            let is_rolling_out = newest.source() == Source::Job && since.since(newest.deployed_at) < ROLLOUT_TIME;
            let mut expected = [newest].into_iter().chain(replaced.filter(|_| is_rolling_out));
            if newest.deployed_at >= since || expected.any(|one| self.is_same_commit(&one.subject, &version)) {
                return Ok(());
            }
        }
        let url = newest.and_then(|newest| newest.url);
        let deploy = Command::Deploy {
            name: name.clone(),
            target: Target::Commit(version),
            url,
            expected: Expected::Unsaid,
            timing: None,
        };
        let command = ledger::Command {
            tenant: tenant.clone(),
            actor: Actor::parse("version_url").expect("it has no control characters"),
            id: self.ledger.draw_command_id(),
            body: deploy.timed(Source::Url, since, None).into(),
        };
        self.ledger.submit(command).await?;
        Ok(())
    }

    /// The subject of a package may name a tag.
    fn is_same_commit(&self, reported: &Subject, shown: &Subject) -> bool {
        let tagged = || {
            let TagRef { repository, tag } = TagRef::parse(reported.as_str())?;
            Some(CommitRef::new(
                None,
                &self.repositories.named(&self.settings.tenant, &repository)?.history().tagged(&tag)?,
            ))
        };
        let reported = CommitRef::at_end_of(reported.as_str()).or_else(tagged);
        reported.zip(CommitRef::at_end_of(shown.as_str())).is_some_and(|(reported, shown)| reported.is_same(&shown))
    }
}

/// `git.commit.id` is a path, or one key with dots.
fn field_of(body: &str, path: &str) -> Option<String> {
    let json: Value = serde_json::from_str(body).ok()?;
    let value = json.get(path).or_else(|| json.pointer(&format!("/{}", path.replace('.', "/"))))?;
    value.as_str().map(str::to_owned)
}

/// The tags that a text may name. Most answers have other numbers too, such as `"api_version": "1.0"`, and an old tag `v1.0` may match. So
/// only the service's own version is read: its field in JSON, the first version in other text, and none in HTML.
fn tags_in(text: &str) -> BTreeSet<String> {
    let text = text.trim();
    let texts = match serde_json::from_str(text) {
        Ok(json @ (Value::Object(_) | Value::Array(_))) => own_versions(&json),
        _ if text.starts_with('<') => Vec::new(),
        _ => vec![text.to_owned()],
    };
    let first_version = |text: &String| {
        let mut words = text.split(|letter: char| !letter.is_alphanumeric() && !"._-+/@".contains(letter));
        words.find(|word| word == text || has_version(word)).map(|word| word.trim_end_matches('.').to_owned())
    };
    texts.iter().filter_map(first_version).flat_map(|word| tags_for(&word).collect::<Vec<_>>()).collect()
}

/// The texts of the outermost fields that are named like a version: `build.version` does not count beside `version`. If there are none,
/// the only text with a version, unless its name tells that it belongs to something else: `"app": "v1.4.2"`.
fn own_versions(json: &Value) -> Vec<String> {
    let mut levels = Vec::new();
    let mut fields = vec![(String::new(), json)];
    while !fields.is_empty() {
        let inner = fields.iter().flat_map(|(_, value)| {
            let named = value.as_object().into_iter().flatten();
            let named = named.map(|(name, value)| (name.to_ascii_lowercase().replace(['_', '-', '.'], ""), value));
            named.chain(value.as_array().into_iter().flatten().map(|item| (String::new(), item)))
        });
        let inner = inner.collect();
        levels.push(std::mem::replace(&mut fields, inner));
    }
    let outermost = |is_meant: fn(&str, &str) -> bool| {
        levels.iter().find_map(|level| {
            let texts = level.iter().filter_map(|(name, value)| value.as_str().filter(|text| is_meant(name, text)));
            Some(texts.map(str::to_owned).collect::<Vec<_>>()).filter(|texts| !texts.is_empty())
        })
    };
    let only_other = || {
        outermost(|name, text| has_version(text) && !name.contains("version") && !name.contains("api"))
            .filter(|texts| texts.len() == 1)
    };
    outermost(|name, _| VERSION_FIELDS.contains(&name)).or_else(only_other).unwrap_or_default()
}

/// The one commit that a text names.
fn version_in(text: &str, candidates: &[Arc<Followed>]) -> Result<Subject, PollError> {
    let mut tags = tags_in(text);
    // Beside a commit that is not fetched yet, a version is likely that of the release before it.
    let is_unknown = |digits: String| {
        !digits.bytes().all(|byte| byte.is_ascii_digit())
            && candidates.iter().all(|one| one.history().find(&digits).is_none())
    };
    if commit_digits_in(text).any(is_unknown) {
        tags.clear();
    }
    let mut named = BTreeSet::new();
    for followed in candidates {
        let history = followed.history();
        let commits = commit_digits_in(text).filter_map(|digits| Some(history.id(history.find(&digits)?)));
        let tagged = tags.iter().filter_map(|tag| history.tagged(tag));
        named.extend(commits.chain(tagged).map(|commit| in_repository(followed, commit)));
    }
    match named.pop_first() {
        Some(only) if named.is_empty() => Subject::parse(only).map_err(|_| PollError::NoVersion),
        Some(_) => Err(PollError::SeveralVersions),
        None if candidates.is_empty() => Err(PollError::NotFollowed),
        None => {
            candidates.iter().for_each(|followed| followed.fetch_soon());
            Err(PollError::NoVersion)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_counts_from_the_first_of_three_equal_answers_in_a_row() {
        let mut streak = Streak::default();
        let mut add =
            |(at, version): (u64, char)| streak.add(&Subject::parse(version.to_string()).unwrap(), UnixNanos::new(at));
        let counted: Vec<u64> = (0..).zip("AABABBABBBB".chars()).filter_map(&mut add).map(UnixNanos::get).collect();
        assert_eq!(counted, [7, 8]);
    }

    #[test]
    fn only_the_own_version_of_a_service_is_taken_for_a_tag() {
        for (answer, tag) in [
            (r#"{"version": "v1.4.3-SNAPSHOT", "api_version": "1.0"}"#, Some("v1.4.3-SNAPSHOT")),
            (r#"{"uptime": 1.0, "Version": "v1.5.0", "db": {"version": "1.0"}}"#, Some("v1.5.0")),
            (r#"{"build": {"version": "shop v1.5.0"}, "go": "1.22"}"#, Some("v1.5.0")),
            (r#"{"app": "v1.5.0", "status": "up"}"#, Some("v1.5.0")),
            (r#"{"status": "up", "api_version": "1.0", "load": 1.0}"#, None),
            ("shop v1.5.0, API 1.0.\n", Some("v1.5.0")),
            ("deploy-7", Some("deploy-7")),
            ("<script src=\"jquery-1.0.js\">", None),
        ] {
            assert_eq!(Vec::from_iter(tags_in(answer)), Vec::from_iter(tag), "{answer}");
        }
    }

    #[test]
    fn a_field_is_found_by_its_path_or_by_a_key_with_dots() {
        for body in ["{\"git\": {\"id\": \"4f1c2e9\"}}", "\u{feff}{\"git.id\": \"4f1c2e9\"}\r\n"] {
            assert_eq!(field_of(&decode_lossy(body.as_bytes()).text, "git.id").as_deref(), Some("4f1c2e9"));
        }
        assert_eq!([field_of("<html>", "git"), field_of("{\"git\": {}}", "git")], [None, None]);
    }
}
