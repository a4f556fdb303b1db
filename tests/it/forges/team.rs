//! A team with a repository at GitHub or GitLab, and what its nodes know about that.

use std::sync::LazyLock;
use std::time::{Duration, UNIX_EPOCH};

use data_encoding::HEXLOWER;
use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::run;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::Answer;
use plimsoll_tests::trunk::{Trunk, send};
use ring::hmac;
use serde_json::{Value, json};

use super::server::{Fact, Server, TOKEN};

const GUESS: &str = "deployed_by = 'guess'";

/// The key of the signing token is `signing key`.
const SECRETS: &str = "github_secrets = 'acme:hush'\ngitea_secrets = 'acme:hush'\ngitlab_secrets = 'acme:hush,acme:whsec_c2lnbmluZyBrZXk='\n";

/// A time of yesterday in RFC 3339, by the number of its second.
pub(super) fn time(second: u64) -> String {
    static YESTERDAY: LazyLock<u64> = LazyLock::new(|| UNIX_EPOCH.elapsed().unwrap().as_secs() - 86_400);
    UnixNanos::new(0).after(Duration::from_secs(*YESTERDAY + second)).to_text().replace(".000000000+00:00", "Z")
}

pub(super) fn sign(key: &str, text: &str) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), text.as_bytes())
}

pub(super) fn hub_signature(key: &str, body: &str) -> String {
    format!("sha256={}", HEXLOWER.encode(sign(key, body).as_ref()))
}

/// An object with some fields replaced.
pub(super) fn with(mut object: Value, changes: &Value) -> Value {
    object.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    object
}

pub(super) struct Team {
    pub(super) trunk: Trunk,
    pub(super) server: Server,
    /// The commits of `main`, oldest first.
    pub(super) commits: [String; 3],
    pub(super) forge: &'static str,
    checks: &'static [&'static str],
}

/// The verdicts of the commits, the merge commits of pull requests, and what runs where. Commits are called `A` to `C`.
pub(super) type Knowledge = Vec<String>;

impl Team {
    pub(super) fn at(forge: &'static str, checks: &'static [&'static str]) -> Self {
        let trunk = Trunk::empty();
        trunk.write("token", &format!("user:{TOKEN}\n"));
        Self {
            commits: ["A", "B", "C"].map(|title| trunk.commit(title)),
            trunk,
            server: Server::start(),
            forge,
            checks,
        }
    }

    /// The configuration of the repository `acme/<name>` with its queue `<name>`.
    pub(super) fn tables(&self, name: &str, poll_s: u32) -> String {
        let Self { trunk, server, forge, checks, .. } = self;
        let shared = format!("tenant = 'acme'\ngit = {:?}", trunk.path("web"));
        format!(
            "[[repositories]]\n{shared}\nname = 'acme/{name}'\npoll_s = {poll_s}\nforge = '{forge}'\nforge_api = '{}'\n\
             forge_token_file = {:?}\ndeployments = ['production', 'stag*', 'review*']\n{GUESS}\n\
             [[validation.queues]]\n{shared}\nname = '{name}'\nrepository = 'acme/{name}'\nrunner = 'external'\nchecks = {checks:?}\n",
            server.url,
            trunk.path("token"),
        )
    }

    /// The same with more keys of the repository.
    pub(super) fn tables_with(&self, name: &str, poll_s: u32, keys: &str) -> String {
        let guess = if keys.contains("deployed_by") { "" } else { GUESS };
        self.tables(name, poll_s).replace(GUESS, &format!("{guess}\n{keys}"))
    }

    pub(super) fn serve(&mut self, nodes: usize, config: &str) {
        self.trunk.serve(nodes, &format!("{SECRETS}{config}"));
        until("the queues have read their branch", || {
            self.get("/validation/queues")["items"].as_array().unwrap().iter().all(|queue| !queue["head"].is_null())
        });
    }

    pub(super) fn get(&self, path: &str) -> Value {
        send(self.trunk.node(), "GET", path, &Value::Null).json()
    }

    pub(super) fn events(&self) -> Vec<Value> {
        let page = self.trunk.node().send("GET", "/events?limit=1000", &[("accept", "application/json")], &[]).json();
        page["events"].as_array().unwrap().clone()
    }

    pub(super) fn post(&self, forge: &str, headers: &[(&str, &str)], body: &str) -> Answer {
        let headers = [headers, &[("content-type", "application/json")]].concat();
        self.trunk.node().send("POST", &format!("/webhooks/{forge}/acme"), &headers, body.as_bytes())
    }

    pub(super) fn deliver(&self, name: &str, fact: &Fact) {
        let path = format!("acme/{name}");
        let body = |envelope| with(envelope, &fact.delivery).to_string().replace("acme/$name", &path);
        let answer = if self.forge == "github" {
            let body = body(json!({"repository": {"full_name": path}}));
            self.post(
                "github",
                &[("x-github-event", fact.event), ("x-hub-signature-256", &hub_signature("hush", &body))],
                &body,
            )
        } else {
            let body = body(json!({"object_kind": fact.event, "project": {"path_with_namespace": path}}));
            self.post("gitlab", &[("x-gitlab-token", "hush")], &body)
        };
        assert_eq!(answer.status, 204, "{fact:?}: {}", answer.text);
    }

    pub(super) fn knowledge(&self, name: &str) -> Knowledge {
        let mut known = Vec::new();
        for commit in &self.commits {
            let why = self.get(&format!("/validation/queues/{name}/why?commit={commit}"));
            let verdict = why["reason"].as_str().filter(|reason| ["green", "failed"].contains(reason));
            known.extend(verdict.map(|verdict| format!("{commit} {verdict}")));
        }
        known.extend(self.events().iter().filter_map(|event| merge(name, event)));
        for environment in self.get("/environments")["items"].as_array().unwrap() {
            if let Some(short) = environment["name"].as_str().unwrap().strip_prefix(&format!("acme/{name}/")) {
                known.push(format!(
                    "{short} runs {}",
                    environment["commit"].as_str().unwrap().rsplit('@').next().unwrap()
                ));
            }
        }
        for (commit, title) in self.commits.iter().zip(["A", "B", "C"]) {
            known.iter_mut().for_each(|line| *line = line.replace(commit, title));
        }
        known.sort();
        known
    }

    #[track_caller]
    pub(super) fn until_known(&self, name: &str, expected: &[&str]) {
        let mut last = None;
        until(&format!("{name} has {expected:?}"), || {
            let known = self.knowledge(name);
            if last.as_ref() != Some(&known) {
                println!("{name} has {known:?}");
            }
            *last.insert(known) == expected
        });
    }

    /// The steps of a kind, each as its name, state and doubt.
    pub(super) fn steps(&self, change: &str, kind: &str) -> Vec<String> {
        let answer = self.get(&format!("/where?of={}", change.replace('#', "%23")));
        let steps = answer["steps"].as_array().into_iter().flatten().filter(|step| step["kind"] == kind);
        let words = |step: &Value| {
            ["name", "state", "doubt"]
                .map(|field| step[field].as_str())
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(" ")
        };
        steps.map(|step| words(step).rsplit('/').next().unwrap().to_owned()).collect()
    }

    #[track_caller]
    pub(super) fn until_running(&self, change: &str, expected: &[&str]) {
        let mut last = None;
        until(&format!("{change} has {expected:?}"), || {
            let steps = self.steps(change, "running");
            if last.as_ref() != Some(&steps) {
                println!("{change} has {steps:?}");
            }
            *last.insert(steps) == expected
        });
    }

    /// Waits until `plimsoll status` shows a text.
    #[track_caller]
    pub(super) fn until_status(&self, text: &str) {
        until(text, || run(&self.trunk.node().url, &["status", "--output", "text"]).answers.contains(text));
    }

    /// Asserts that webhooks alone and polling alone both learn this from the facts.
    #[track_caller]
    pub(super) fn learns(&mut self, facts: &[Fact], expected: &[&str]) {
        self.server.add(facts);
        self.serve(1, &(self.tables("hooked", 0) + &self.tables("polled", 1)));
        facts.iter().for_each(|fact| self.deliver("hooked", fact));
        self.until_known("hooked", expected);
        self.until_known("polled", expected);
        self.until_polled("polled");
        assert_eq!(self.knowledge("polled"), expected);
        assert_eq!(self.server.count("hooked"), 0);
    }

    /// Waits until a whole poll has begun and ended. Each asks once for the first page of pull requests.
    pub(super) fn until_polled(&self, name: &str) {
        let lists = [format!("{name}/pulls?"), format!("{name}/merge_requests?")];
        let is_first = |target: &str| lists.iter().any(|list| target.contains(list)) && !target.contains("&page=");
        let polls = || self.server.state().requests.iter().filter(|request| is_first(&request.target)).count();
        let before = polls();
        until("the forge is polled", || polls() >= before + 2);
    }
}

fn merge(name: &str, event: &Value) -> Option<String> {
    let url = event["subject_id"].as_str().filter(|url| url.contains(&format!("/acme/{name}/")))?;
    Some(format!("#{} is {}", url.rsplit('/').next()?, event["payload"]["merge_commit"].as_str()?))
}
