//! One pull request goes its way through three regions, and a node that was cut off meanwhile tells where it is.

use std::{fs, io};

use anyhow::{Context as _, anyhow, ensure};
use plimsoll_client::wire::http::v1::{
    DeploymentReport, NewTransition, ProducedRef, PutDirective, PutPullRequestState, RequestState, Whereabouts,
};
use plimsoll_client::{Consistency, PostOptions, Recording, VersionPrecondition, WhereQuery};
use serde_json::json;
use tokio::time::{Duration, Instant, sleep};

use super::validation::validate_head;
use super::{ARTIFACT, PATIENCE, Stage, Tour, samples, together};
use crate::dev::nodes::Site;
use crate::dev::repository::{QUEUE, Repository};
use crate::failure::Failure;
use crate::packages::{PushArguments, push_folder};
use crate::printer::{Format, Printer};
use crate::whereabouts::text;

/// The title of the directive, and of the commit.
const CHANGE: &str = "Bring back the six-digit login code";

/// How often the node that was cut off is asked.
const PAUSE: Duration = Duration::from_millis(50);

impl Stage<'_> {
    pub(super) async fn show_whereabouts(&mut self) -> Result<(), Failure> {
        let title = match self.tour {
            Tour::Short => "5. Where is my change?",
            Tour::Full => "6. Where is my change?",
        };
        let Some(repository) = self.repository.take() else {
            let value = json!({"shows": "where", "skipped": "git is not installed"});
            return self.say(&value, || format!("{title} This step is skipped, because git is not installed."));
        };
        let number = repository.next_pull_request().await.context("cannot read the demo's repository")?;
        let name = format!("acme/web#{number}");
        let last = self.last().region.clone();
        open(self.first(), self.last(), number).await.context("cannot open a pull request")?;
        self.say(&json!({"shows": "where", "opened": name}), || {
            format!("{title} The spec's fix, {name}, is merged and deployed while {last} is cut off again.")
        })?;

        self.control.cut(self.sites.len() - 1).await?;
        together::parted(&self.sites).await?;
        for (site, number) in [(self.first(), 51), (self.last(), 52)] {
            samples::open_pull_request(&site.client, number)
                .await
                .map_err(Failure::request("post a sample conflict"))?;
        }
        let commit =
            deliver(self.first(), &self.sites[1], &repository, number).await.context("cannot deliver the fix")?;
        let behind = self.ask_last_until(&name, Consistency::Local, |answer| answer.cut_off).await?;
        self.say_in_full_tour(&json!({"shows": "where", "delivered": commit, "answer": behind}), || {
            let message = behind.waiting_for.as_ref().map_or("nothing", |waiting_for| &waiting_for.message);
            format!("   {last} warns that it may be out of date, and answers: waiting for {message}")
        })?;

        self.control.heal().await?;
        together::joined(&self.sites).await?;
        let current = self.ask_last_until(&name, Consistency::Latest, |answer| !answer.cut_off).await?;
        self.repository = Some(repository);
        self.say(&json!({"shows": "where", "answer": current}), || {
            let answer = text(&current).replace('\n', "\n   ");
            format!("   $ plimsoll where {name}    # in {last}, after it was reconnected\n   {answer}")
        })
    }

    async fn ask_last_until(
        &self,
        name: &str,
        consistency: Consistency,
        is_wanted: impl Fn(&Whereabouts) -> bool,
    ) -> Result<Whereabouts, Failure> {
        let begun = Instant::now();
        loop {
            let answer = self.last().client.whereabouts(&WhereQuery::new(name), consistency).await;
            let answer = answer.map_err(Failure::request(format!("find {name}")))?;
            if is_wanted(&answer) {
                return Ok(answer);
            }
            if begun.elapsed() > PATIENCE {
                return Err(anyhow!(
                    "the node has not noticed the change of its network after {} s",
                    PATIENCE.as_secs()
                )
                .into());
            }
            sleep(PAUSE).await;
        }
    }
}

/// Both environments run the last green commit when the fix is asked for at one node, and its pull request is opened at another.
async fn open(asking: &Site, opening: &Site, number: u64) -> anyhow::Result<()> {
    let green =
        asking.client.validation_queue(QUEUE, Consistency::Latest).await?.last_green.context("no commit is green")?;
    let mut report = DeploymentReport::default();
    report.commit = Some(format!("acme/web@{}", green.commit));
    for environment in ["eu-production", "us-production"] {
        asking.client.report_deployment(environment, &report, Recording::Now).await?;
    }
    let url = url_of(number);
    let directive = PutDirective {
        title: Some(CHANGE.to_owned()),
        goal: "A login code has **six digits**. With four, one guess in 10,000 is right.\n\n[Passkeys](auth/passkeys) will replace most codes later.\n".to_owned(),
        pr_url: Some(url.clone()),
        ..PutDirective::default()
    };
    asking.client.put_directive(&format!("login-code-{number}"), &directive, VersionPrecondition::NotReplaced).await?;

    let (target_repo, idempotency_key) = ("acme/web".to_owned(), format!("fix-{number}"));
    let created_at = green.since;
    let pending = ProducedRef::Pending { target_repo: target_repo.clone(), idempotency_key: idempotency_key.clone() };
    let resolved = ProducedRef::Resolved { target_repo, idempotency_key, number, url, created_at };
    for (status, produced) in [("in_review", pending), ("approved", resolved)] {
        let transition =
            NewTransition::new(ARTIFACT, format!("fix-{number}-{status}"), status).with_refs(vec![produced]);
        opening.client.post(&transition, &PostOptions::default()).await?;
    }
    // So that the node has the directive before it is cut off.
    opening.client.whereabouts(&WhereQuery::new(ARTIFACT), Consistency::Latest).await?;
    Ok(())
}

/// Merges, validates and packages the fix, and deploys it to one of the two environments. Returns its commit.
async fn deliver(deploying: &Site, building: &Site, repository: &Repository, number: u64) -> anyhow::Result<String> {
    repository.merge(CHANGE, 6).await?;
    let merged = PutPullRequestState { pr_url: url_of(number), pr_state: "merged".to_owned(), merge_commit: None };
    building.client.put_pull_request_state(&merged).await?;
    let request = validate_head(building, repository).await?;
    ensure!(request.state() == RequestState::Succeeded, "{} is {}", request.id, request.state);
    let folder = tempfile::tempdir()?;
    let site = folder.path().join("site");
    fs::create_dir(&site).and_then(|()| fs::write(site.join("index.html"), "<h1>Log in</h1>\n"))?;
    let arguments = PushArguments::of(&site, "plimsoll dev", &format!("acme/web@{}", request.commit));
    let pushed =
        push_folder(&building.client, &arguments, &mut Printer::new(Format::Text, io::sink(), io::sink())).await;
    let mut report = DeploymentReport::default();
    report.manifest_digest = pushed.map_err(|failure| anyhow!(failure.summary()))?.package.manifest_digest;
    deploying.client.report_deployment("eu-production", &report, Recording::Now).await?;
    Ok(request.commit)
}

fn url_of(number: u64) -> String {
    format!("https://github.com/acme/web/pull/{number}")
}
