//! Decisions that are lost in a partition, at the three regions of a `dev run`.

mod jobs;
mod tools;

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

use plimsoll_tests::cli::{Background, Run, finish, run_with};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Client, Start, TOKEN, binary};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};

use super::dev_run::{DEV_TOKEN, Regions};

const EU: usize = 0;
const US: usize = 1;
const AP: usize = 2;

/// The regions, and a folder in which commands run. Its reviewers can write below `teams/web/`.
struct Team {
    regions: Regions,
    folder: TempDir,
}

impl Team {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        // The program's own folder must not be searched: `cargo verify` keeps a test suite named `git` there.
        fs::create_dir(folder.path().join("bin")).unwrap();
        symlink(binary(), folder.path().join("bin/plimsoll")).unwrap();
        Self { regions: Regions::start(), folder }
    }

    fn order(&self, order: &str) {
        self.regions.order(order);
    }

    fn heal(&self) {
        assert_eq!(self.regions.order("heal")["equal"], true);
    }

    fn shell(&self, region: usize, line: &str) -> Command {
        let path = format!("{}:{}", self.folder.path().join("bin").display(), std::env::var("PATH").unwrap());
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).current_dir(&self.folder).env("PATH", path);
        shell.env("PLIMSOLL_URL", &self.regions.urls[region]).env("PLIMSOLL_TOKEN", DEV_TOKEN);
        shell
    }

    fn run(&self, region: usize, line: &str) -> Run {
        finish(self.shell(region, line), "")
    }

    #[track_caller]
    fn succeed(&self, region: usize, line: &str) -> String {
        let done = self.run(region, line);
        assert_eq!(done.code, 0, "{line}: {done:?}");
        done.answers
    }

    /// Runs a command without a shell, with the output for people.
    #[track_caller]
    fn words(&self, region: usize, arguments: &[&str]) -> String {
        let done = self.regions.in_words(&self.regions.urls[region], arguments);
        assert_eq!(done.code, 0, "{arguments:?}: {done:?}");
        done.answers
    }

    fn json(&self, region: usize, arguments: &[&str]) -> Value {
        self.regions.run(&self.regions.urls[region], arguments).json()
    }

    /// Starts a command, and waits until it has printed a text.
    fn follow(&self, region: usize, line: &str, ready: &str) -> Following {
        let output = NamedTempFile::new_in(&self.folder).unwrap();
        let line = format!("exec {line} >> '{}' 2>&1", output.path().display());
        let following = Following { _process: Background::start(self.shell(region, &line)), output };
        following.wait_for(ready);
        following
    }

    fn token_of(&self, reviewer: &str) -> String {
        self.regions.order(&format!("token {reviewer} --claim groups=web"))["token"].as_str().unwrap().to_owned()
    }

    fn post(&self, region: usize, token: &str, transition: &Value, condition: &[(&str, &str)]) -> Answer {
        let bearer = format!("Bearer {token}");
        let headers = [&[("authorization", &*bearer), ("content-type", "application/json")], condition].concat();
        let client = Client::new(&self.regions.urls[region], Duration::from_mins(1));
        client.send("POST", "/projections/transitions", &headers, transition.to_string().as_bytes()).unwrap()
    }

    /// A reviewer reads the artifact in a region, and posts a status with `If-Match`.
    #[track_caller]
    fn decide(&self, region: usize, reviewer: &str, artifact: &str, status: &str) {
        let version = self.json(region, &["get", artifact])["committed_version"].to_string();
        let transition =
            json!({"artifact_id": artifact, "transition_id": format!("{reviewer}-{status}"), "status": status});
        let answer = self.post(region, &self.token_of(reviewer), &transition, &[("if-match", &version)]);
        assert_eq!(answer.status, 201, "{answer:?}");
    }

    /// Gives all regions these artifacts in review, and then cuts ap off.
    fn begin_partition(&self, artifacts: &[&str]) {
        for artifact in artifacts {
            self.words(EU, &["set", artifact, "in review", "--title", "Refunds"]);
        }
        self.heal();
        self.order("cut ap");
    }

    /// The lines of `artifacts conflicts` with single spaces, once all regions have the same writes. They must all agree.
    #[track_caller]
    fn conflicts(&self) -> Vec<String> {
        self.heal();
        let [eu, us, ap] = [EU, US, AP].map(|region| self.words(region, &["artifacts", "conflicts"]));
        assert!(eu == us && eu == ap, "{eu}\n{us}\n{ap}");
        let mut lines = Vec::from_iter(eu.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ")));
        lines.sort();
        lines
    }
}

/// A command that keeps running, with both of its outputs in one file.
struct Following {
    _process: Background,
    output: NamedTempFile,
}

impl Following {
    fn printed(&self) -> String {
        fs::read_to_string(&self.output).unwrap()
    }

    fn wait_for(&self, text: &str) {
        until(&format!("it prints {text:?}"), || self.printed().contains(text));
    }
}

/// The command that a text advises after these words.
#[track_caller]
fn advised<'a>(text: &'a str, purpose: &str) -> &'a str {
    let command = text.lines().find_map(|line| line.split_once(&format!("{purpose}, run: ")));
    command.unwrap_or_else(|| panic!("{text}")).1
}

/// The lines that have the mark of a lost decision.
fn marked(text: &str) -> Vec<&str> {
    text.lines().filter(|line| line.contains("(lost in a conflict)")).collect()
}

#[test]
fn every_region_reports_the_reviewer_who_lost_until_a_printed_command_settles_it() {
    let team = Team::start();
    let (kept, restored, agreed) = ("teams/web/ann's $HOME", "teams/web/restored", "teams/web/agreed");
    team.begin_partition(&[kept, restored, agreed]);
    for (artifact, later) in [(kept, "won't do"), (restored, "rejected"), (agreed, "-approved")] {
        team.decide(EU, "ann", artifact, "-approved");
        team.decide(AP, "bob", artifact, later);
    }
    assert_eq!(team.conflicts(), [kept, restored].map(|artifact| format!("{artifact} lost: -approved by ann")));
    let version = team.json(EU, &["get", kept])["committed_version"].clone();
    for region in [EU, US, AP] {
        let shown = team.json(region, &["get", kept]);
        assert_eq!([&shown["status"], &shown["committed_version"]], [&json!("won't do"), &version]);
        assert_eq!([&shown["lost"][0]["transition_id"], &shown["lost"][0]["author"]], ["ann--approved", "ann"]);
        let list = team.words(region, &["list", "--conflicted"]);
        assert!(
            list.lines().count() == 2 && list.matches("Refunds  (lost: -approved by ann)\n").count() == 2,
            "{list}"
        );
    }
    let counts = team.json(US, &["list", "--conflicted", "--count", "--except-status", "rejected"]);
    assert!(counts["items"].as_array().unwrap().len() == 1 && counts["items"][0]["count"] == 1, "{counts}");
    assert_eq!(team.run(US, "plimsoll list --conflicted --as-of 1h").code, 2);

    // Neither a title nor a late status is a decision about the conflict.
    for options in [&["--title", "Partial refunds"][..], &["draft", "--at", "2020-01-01"]] {
        let said = team.words(US, &[&["set", restored], options].concat());
        assert!(said.ends_with("  (lost: -approved by ann)\n") && said.lines().count() == 1, "{said}");
    }
    for (artifact, purpose, status) in
        [(kept, "To keep the status", "won't do"), (restored, "To bring back the lost status", "-approved")]
    {
        let (shown, explained) =
            (team.words(US, &["get", artifact]), team.words(US, &["artifacts", "explain", artifact]));
        assert!(shown.contains("\nlost        -approved by ann at 20"), "{shown}");
        assert!(
            explained.contains("\nlost      -approved by ann at 20") && !explained.contains("(settled)"),
            "{explained}"
        );
        assert_eq!(advised(&explained, purpose), advised(&shown, purpose));
        let said = team.succeed(US, advised(&shown, purpose));
        assert!(said.ends_with("\nThis settles the conflict with -approved by ann.\n"), "{said}");
        team.heal();
        let after = team.json(AP, &["get", artifact]);
        assert!(after["status"] == status && after.get("lost").is_none(), "{after}");
        for command in [&["history", artifact][..], &["artifacts", "log", "--artifact", artifact]] {
            let text = team.words(AP, command);
            assert!(matches!(marked(&text)[..], [line] if line.contains("ann--approved")), "{text}");
        }
        let history = team.words(AP, &["history", artifact]);
        let latest = history.lines().next().unwrap();
        assert!(latest.contains(status) && latest.ends_with("  (settles a conflict)"), "{history}");
        let explained = team.words(AP, &["artifacts", "explain", artifact]);
        assert!(explained.contains("  ann--approved  (settled)\n") && !explained.contains("run: "), "{explained}");
    }
    assert_eq!(team.conflicts(), [""; 0]);
    assert_eq!(team.words(EU, &["list", "--conflicted"]), "");
}

#[test]
fn a_lost_repeat_of_the_status_has_a_line_in_the_history() {
    let team = Team::start();
    team.begin_partition(&["bare", "with-owner"]);
    team.succeed(EU, "plimsoll set bare 'in review' && plimsoll set with-owner 'in review' --attribute owner=ann");
    team.succeed(AP, "plimsoll set bare rejected && plimsoll set with-owner rejected");
    team.heal();
    for artifact in ["bare", "with-owner"] {
        let history = team.words(US, &["history", artifact]);
        assert!(matches!(marked(&history)[..], [line] if line.contains("  in review")), "{history}");
        assert_eq!(history.lines().count(), 3, "{history}");
    }
}

#[test]
fn a_deletion_is_reported_whether_it_loses_or_wins() {
    let team = Team::start();
    let (back, undeleted, set_again) = ("teams/web/back", "teams/web/undeleted", "teams/web/set-again");
    team.begin_partition(&[back, undeleted, set_again]);
    team.words(EU, &["artifacts", "delete", back]);
    for artifact in [back, undeleted, set_again] {
        team.decide(AP, "ann", artifact, "approved");
    }
    team.words(EU, &["artifacts", "delete", undeleted, set_again]);
    let expected = [
        "teams/web/back lost: a deletion by dev",
        "teams/web/set-again lost to a deletion: approved by ann",
        "teams/web/undeleted lost to a deletion: approved by ann",
    ];
    assert_eq!(team.conflicts(), expected);
    let paged = team.regions.run(&team.regions.urls[US], &["artifacts", "conflicts", "--all", "--limit", "1"]).lines();
    assert_eq!((paged.len(), paged.iter().filter(|item| item["deleted"] == true).count()), (3, 2));

    let log = team.words(US, &["artifacts", "log", "--artifact", back]);
    assert!(matches!(marked(&log)[..], [line] if line.contains("  deleted")), "{log}");
    team.succeed(US, advised(&team.words(US, &["get", back]), "To delete it after all"));

    let explained = team.words(US, &["artifacts", "explain", undeleted]);
    assert!(explained.contains("\nlost      approved by ann at 20"), "{explained}");
    assert_eq!(team.json(US, &["artifacts", "explain", undeleted])["lost"][0]["status"], "approved");
    let missing = team.run(US, &format!("plimsoll get {undeleted}"));
    assert!(missing.code == 5 && missing.remarks.contains("now lost: approved by ann."), "{missing:?}");
    team.succeed(US, advised(&missing.remarks, "To bring it back"));

    assert_eq!(team.json(US, &["set", set_again, "draft"])["settled"][0]["transition_id"], "ann-approved");
    assert_eq!(team.conflicts(), [""; 0]);
    let listed = team.regions.run(&team.regions.urls[AP], &["list", "--all"]).lines();
    let statuses = Vec::from_iter(listed.iter().map(|item| [&item["artifact_id"], &item["status"]]));
    assert_eq!(statuses, [[set_again, "draft"], [undeleted, "approved"]]);
}

#[test]
fn a_printed_command_brings_back_what_a_lost_deletion_hides() {
    let team = Team::start();
    team.begin_partition(&["spec"]);
    team.words(EU, &["artifacts", "delete", "spec"]);
    team.succeed(AP, "plimsoll set spec approved");
    team.heal();
    assert!(team.json(US, &["get", "spec"]).get("title").is_none());
    let shown = team.words(US, &["get", "spec"]);
    team.succeed(US, &format!("{} --yes", advised(&shown, "To bring back what the deletion hides")));
    let whole = team.json(US, &["get", "spec"]);
    assert!(whole["status"] == "approved" && whole["title"] == "Refunds" && whole.get("lost").is_none(), "{whole}");
}

#[test]
fn a_mirror_and_the_feed_get_a_version_that_only_a_lost_decision_has_changed() {
    let team = Team::start();
    team.begin_partition(&["spec"]);
    team.words(EU, &["set", "spec", "approved"]);
    let before = team.json(AP, &["set", "spec", "rejected"]);
    let in_mirror = || {
        let file = rusqlite::Connection::open(team.folder.path().join("mirror.db")).ok()?;
        file.query_row("SELECT committed_version FROM artifact_projections", [], |row| row.get::<_, String>(0)).ok()
    };
    let _mirror = team.follow(AP, "plimsoll artifacts mirror --sqlite mirror.db", "is up to date");
    assert_eq!(in_mirror().as_deref(), before["committed_version"].as_str());
    let feed = team.follow(AP, "plimsoll artifacts watch", "following from here");
    team.heal();
    let after = team.json(AP, &["get", "spec"]);
    assert!(after["updated_at"] == before["updated_at"] && after["committed_version"] != before["committed_version"]);
    let version = after["committed_version"].as_str().unwrap();
    until("the mirror has the new version", || in_mirror().as_deref() == Some(version));
    feed.wait_for(&format!("  spec  {version}  rejected  (lost: approved by dev)\n"));
}

#[test]
fn a_restore_keeps_an_open_conflict_and_its_version() {
    let team = Team::start();
    team.begin_partition(&["spec"]);
    team.words(EU, &["set", "spec", "approved"]);
    team.words(AP, &["set", "spec", "rejected"]);
    assert_eq!(team.conflicts(), ["spec lost: approved by dev"]);
    let job = "plimsoll artifacts watch --conflicted --state job.state --once";
    assert_eq!(team.succeed(US, &format!("{job} --existing")), "spec  rejected  (lost: approved by dev)\n");
    team.succeed(US, "plimsoll backup backups && plimsoll restore backups --data-dir restored");

    let start = Start::on(&team.folder.path().join("restored")).variable("PLIMSOLL_TOKENS", &format!("dev:{TOKEN}"));
    let restored = start.start().unwrap();
    assert_eq!(restored.get("/projections/spec").json(), team.json(US, &["get", "spec"]));
    let there = |line: &str| team.succeed(US, &format!("{line} --url {} --token {TOKEN}", restored.url));
    assert_eq!(there(job), "", "the job has reported it before the restore");
    assert!(there("plimsoll set spec rejected").contains("This settles the conflict with approved by dev."));
    assert_eq!(there("plimsoll artifacts conflicts"), "");

    // An export leaves the conflict behind, but none of its lines is refused.
    assert!(restored.stop().success());
    team.succeed(US, "plimsoll artifacts export --data-dir restored exported");
    let exported = fs::read_to_string(team.folder.path().join("exported/dev.ndjson")).unwrap();
    let (other, _data) = super::node();
    let imported = run_with(&other.url, &["artifacts", "import", "-"], &exported).json();
    assert_eq!([&imported["accepted"], &imported["refused"]], [4, 0], "{imported}");
}
