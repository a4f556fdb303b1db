//! The comments on pull requests at GitHub and GitLab.

use std::time::UNIX_EPOCH;

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cluster::until;
use plimsoll_tests::trunk::send;
use serde_json::{Value, json};

use super::deploying::{MARKER, announce, deploy, states, until_announced};
use super::github;
use super::gitlab::deployment;
use super::server::USER;
use super::team::{Team, with};

const IN_STAGING: &str = "staging: running; production: not running";

fn config(team: &Team) -> String {
    team.tables("web", 0).replace("deployments =", "comment = ['staging', 'production']\ndeployments =")
}

/// Both environments run `C`.
fn team_at(forge: &'static str) -> Team {
    let mut team = Team::at(forge, &["ci"]);
    team.serve(1, &config(&team));
    deploy(&team.trunk, "staging", &team.commits[2]);
    announce(&team.trunk, "acme/web/production", &team.commits[2]);
    team
}

fn merge(team: &Team, number: u32) -> String {
    let (list, item, message) = match team.forge {
        "github" => ("pulls", json!({"state": "closed", "merged": true}), format!("Change {number} (#{number})")),
        _ => (
            "merge_requests",
            json!({"state": "merged", "discussion_locked": null}),
            format!("Change {number}\n\nSee merge request acme/web!{number}"),
        ),
    };
    team.server.state().items.insert(format!("{list}/{number}"), item);
    team.trunk.commit(&message)
}

fn list_of(team: &Team, number: u32) -> String {
    if team.forge == "github" { format!("issues/{number}/comments") } else { format!("merge_requests/{number}/notes") }
}

fn comments(team: &Team, number: u32) -> Vec<Value> {
    team.server.state().lists.get(&list_of(team, number)).cloned().unwrap_or_default()
}

fn told(team: &Team, number: u32) -> Vec<String> {
    comments(team, number).iter().map(states).collect()
}

#[test]
fn our_comment_on_a_later_page_is_edited_its_duplicate_is_deleted_and_quotes_stay() {
    for team in ["github", "gitlab"].map(team_at) {
        let write = |author, body: &str| team.server.state().comment(&list_of(&team, 1), author, &json!(body));
        let commit = merge(&team, 1);
        write("visitor", MARKER);
        write(USER, &format!("> {MARKER}"));
        announce(&team.trunk, "staging", &commit);
        assert_eq!(told(&team, 1), ["", "", IN_STAGING]);

        let before = comments(&team, 1);
        write(USER, MARKER);
        announce(&team.trunk, "acme/web/production", &commit);
        assert_eq!(told(&team, 1), ["", "", "staging: running; production: running"]);
        let after = comments(&team, 1);
        assert_eq!((&after[..2], &after[2]["id"]), (&before[..2], &before[2]["id"]));

        announce(
            &team.trunk,
            "staging",
            &team.trunk.commit(&format!("Revert \"Change 1\"\n\nThis reverts commit {commit}.")),
        );
        assert_eq!(told(&team, 1), ["", "", "staging: no longer running, reverted; production: running"]);
    }
}

#[test]
fn nothing_is_written_for_the_past_a_first_deployment_or_an_unlisted_environment() {
    let mut team = Team::at("gitlab", &["ci"]);
    let [first, second] = [1, 2].map(|number| merge(&team, number));
    team.serve(1, &team.tables("web", 0));
    deploy(&team.trunk, "staging", &team.commits[2]);
    deploy(&team.trunk, "staging", &first);
    team.trunk.kill_node(0);
    team.trunk.write("plimsoll.toml", &config(&team));
    team.trunk.start_node(0);
    deploy(&team.trunk, "preview", &first);
    deploy(&team.trunk, "preview", &second);
    announce(&team.trunk, "production", &first);
    assert_eq!(team.server.count(""), 0);

    deploy(&team.trunk, "staging", &"f".repeat(40));
    announce(&team.trunk, "staging", &second);
    assert!(told(&team, 1).is_empty());
    assert_eq!(told(&team, 2), [IN_STAGING]);
}

#[test]
fn a_hidden_environment_of_the_forge_does_not_count() {
    let team = team_at("gitlab");
    let commit = merge(&team, 1);
    team.deliver("web", &deployment(1, &commit, "success", "staging"));
    announce(&team.trunk, "acme/web/production", &commit);
    assert_eq!(told(&team, 1), ["staging: not running; production: running"]);
    announce(&team.trunk, "staging", &commit);
    assert_eq!(told(&team, 1), ["staging: running; production: running"]);
}

#[test]
fn a_late_report_hides_no_change() {
    let team = team_at("gitlab");
    let [first, second, third] = [1, 2, 3].map(|number| merge(&team, number));
    team.server.state().faults.insert("POST ", (429, "retry-after: 1\r\n".into()));
    deploy(&team.trunk, "staging", &first);
    let between = UnixNanos::new(0).after(UNIX_EPOCH.elapsed().unwrap()).to_text();
    let event = deploy(&team.trunk, "staging", &third);
    let late = json!({"commit": format!("acme/web@{second}"), "deployed_at": between});
    assert_eq!(send(team.trunk.node(), "PUT", "/environments/staging", &late).json()["current"], false);
    team.server.state().faults.clear();
    until_announced(&team.trunk, event);
    assert_eq!([1, 2, 3].map(|number| told(&team, number)), [[IN_STAGING]; 3]);
}

#[test]
fn a_deployment_makes_at_most_100_comments_and_a_rollback_edits_all() {
    let team = team_at("gitlab");
    let commits: Vec<_> = (1..=103).map(|number| merge(&team, number)).collect();
    deploy(&team.trunk, "staging", &commits[0]);
    announce(&team.trunk, "staging", &commits[102]);
    let others = |text: &str| (1..=103).filter(|number| told(&team, *number) != [text]).collect::<Vec<_>>();
    assert_eq!(others(IN_STAGING), [2, 3]);
    announce(&team.trunk, "staging", &team.commits[2]);
    assert_eq!(others("staging: no longer running, rolled back; production: not running"), [2, 3]);
    assert!(told(&team, 2).is_empty());
}

/// <https://github.com/semantic-release/github/issues/221>
#[test]
fn an_issue_an_open_pull_request_and_a_locked_one_hold_up_nothing() {
    let team = team_at("github");
    let [.., head] = [1, 2, 3, 4].map(|number| merge(&team, number));
    let mut state = team.server.state();
    state.items.remove("pulls/2");
    state.items.insert("pulls/3".into(), json!({"state": "open", "merged": false}));
    let locked = with(state.items["pulls/4"].clone(), &json!({"locked": true}));
    state.items.insert("pulls/4".into(), locked);
    state.faults.insert("POST /repos/acme/web/issues/4", (403, String::new()));
    drop(state);
    announce(&team.trunk, "staging", &head);
    assert_eq!([1, 2, 3, 4].map(|number| told(&team, number).len()), [1, 0, 0, 0]);
}

/// <https://github.com/semantic-release/semantic-release/issues/2204>,
/// <https://github.com/marocchino/sticky-pull-request-comment/issues/1107>
#[test]
fn a_secondary_rate_limit_and_a_read_only_token_show_in_the_status_and_lose_no_comment() {
    let team = team_at("github");
    for (number, head, error) in [(1, "retry-after: 1\r\n", "rate limit"), (2, "", "the token may not write comments")]
    {
        team.server.state().faults.insert("POST ", (403, head.into()));
        let event = deploy(&team.trunk, "staging", &merge(&team, number));
        team.until_status(error);
        team.server.state().faults.clear();
        until_announced(&team.trunk, event);
        assert_eq!(told(&team, number), [IN_STAGING]);
    }
}

#[test]
fn an_app_without_a_user_finds_its_comment_after_a_crash_in_the_middle_of_a_deployment() {
    let mut team = team_at("github");
    let faults = [("GET /user", (403, String::new())), ("issues/1/", (502, String::new()))];
    team.server.state().faults.extend(faults);
    let [_, head] = [1, 2].map(|number| merge(&team, number));
    let event = deploy(&team.trunk, "staging", &head);
    until("one comment is written", || told(&team, 2) == [IN_STAGING]);
    team.trunk.kill_node(0);
    team.server.state().faults.remove("issues/1/");
    team.trunk.start_node(0);
    until_announced(&team.trunk, event);
    assert_eq!([1, 2].map(|number| told(&team, number)), [[IN_STAGING]; 2]);
    assert_eq!(team.server.count("issues/comments"), 0, "a true comment is not edited");
}

#[test]
fn no_comment_is_written_for_a_number_from_upstream_or_with_a_doubt() {
    let team = team_at("github");
    let [_, doubted, _] = [1, 2, 3].map(|number| merge(&team, number));
    let own = json!({"state": "closed", "merged": true, "merge_commit_sha": team.commits[0]});
    team.server.state().items.insert("pulls/1".into(), own);
    announce(
        &team.trunk,
        "staging",
        &team.trunk.commit(&format!("Calm the pager\n\nThis reverts commit {doubted}, in part.")),
    );
    assert_eq!([1, 2, 3].map(|number| told(&team, number).len()), [0, 0, 1]);
}

#[test]
fn a_comment_shows_the_doubt_about_another_environment() {
    let mut team = Team::at("github", &["ci"]);
    let commit = merge(&team, 1);
    team.serve(1, &config(&team));
    announce(&team.trunk, "staging", &team.commits[2]);
    for (second, state) in [(1, "success"), (2, "failure")] {
        team.deliver("web", &github::deployment(second, &commit, state, &json!({"id": 1})));
    }
    announce(&team.trunk, "staging", &commit);
    let body = comments(&team, 1)[0]["body"].as_str().unwrap().to_owned();
    assert!(body.contains("(a deployment of this commit has failed since)"), "{body}");
}
