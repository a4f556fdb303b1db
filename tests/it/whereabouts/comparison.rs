//! What is in this deploy?

use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use super::repositories::{change, entry, follow, follow_with, until_step};
use super::team::Team;

fn changes(comparison: &Value) -> Vec<String> {
    let words = |item: &Value| ["direction", "reason", "of"].map(|field| item[field].as_str().unwrap_or("-")).join(" ");
    comparison["items"].as_array().unwrap().iter().map(words).collect()
}

#[test]
fn a_deployment_shows_what_it_brings_and_is_stopped_before_it_undoes_a_hotfix() {
    let team = follow(1);
    let fix = change(&team, "fix", "Stop charging twice (#2)");
    let head = change(&team, "cart", "Thank <b>@all</b> for the **cart** (#3)");
    team.trunk.git(&["switch", "release-1.0"]);
    team.trunk.git(&["cherry-pick", "-x", &fix]);
    let hotfix = change(&team, "timeout", "Raise the timeout (#4)");
    team.trunk.git(&["tag", "v1.0.1"]);
    team.trunk.git(&["switch", "main"]);
    team.trunk.git(&["tag", "v1.1.0-rc1"]);
    until_step(&team, "#3", "released pre_release v1.1.0-rc1");
    team.succeeds(&["deployed", &head, "--to", "staging"]);
    team.succeeds(&["deployed", "v1.0.1", "--to", "production"]);

    let shown = team.succeeds(&["compare", "production", "--output", "text"]).answers;
    assert!(
        shown.starts_with("production (v1.0.1) → staging (v1.1.0-rc1): 1 change arrives, 1 leaves\n  + #3"),
        "{shown}"
    );
    let notes = team.succeeds(&["compare", "v1.0.1", "main", "--markdown"]).answers;
    let expected = "### New\n\n- `Thank <b>@all</b> for the **cart**` (#3)\n\n### No longer included\n\n\
                    - Raise the timeout (#4, missing: a hotfix that is not merged back)\n";
    assert!(notes.ends_with(expected), "{notes}");

    let gate =
        |allowed: &str| team.run(&["compare", "production", &head, "--fail-if-missing", "--allow", allowed]).code;
    assert_eq!(["#44", "acme/api#4"].map(gate), [4; 2]);
    let nested = ["other/acme/web#4", "acme/web/tools#4", "https://git.example/acme/web/tools/-/merge_requests/4"];
    assert_eq!(nested.map(gate), [4; 3]);
    assert_eq!(["https://git.example/acme/web/issues/4", &format!("acme/api@{hotfix}")].map(gate), [4; 2]);
    assert_eq!(["https://git.example/acme/web/pull/4/files", "git.example/acme/web/pull/4"].map(gate), [0; 2]);
    assert_eq!(["#4", "4", "Acme/Web#4", "https://git.example/acme/web/pull/4", &hotfix[..8]].map(gate), [0; 5]);
}

#[test]
fn a_deployment_is_stopped_before_it_undoes_a_revert_unless_the_change_was_applied_again() {
    let team = follow(1);
    let broken = change(&team, "login", "Add a login (#2)");
    team.trunk.git(&["switch", "-c", "release-1.1"]);
    team.trunk.git(&["revert", "--no-edit", &broken]);
    team.trunk.git(&["tag", "v1.1.1"]);
    team.trunk.git(&["switch", "main"]);
    change(&team, "cart", "Keep the cart (#3)");
    team.trunk.git(&["revert", "--no-edit", &broken]);
    team.trunk.git(&["revert", "--no-edit", "HEAD"]);
    let head = change(&team, "fix", "Mend the login (#4)");
    until_step(&team, "#4", "merged merged main");
    let gate = |to: &str| team.run(&["compare", "v1.1.1", to, "--fail-if-missing"]).code;
    assert_eq!([gate(&broken), gate(&head)], [4, 0]);
}

#[test]
fn nothing_stands_in_for_an_earlier_environment_that_runs_an_unknown_commit() {
    let team =
        follow_with(1, |_| "[[environments]]\ntenant = 'acme'\nname = 'production'\nafter = 'staging'\n".to_owned());
    team.succeeds(&["deployed", "v1.0.0", "--to", "production"]);
    team.succeeds(&["deployed", "acme/web@aaaaaaa", "--to", "staging"]);
    let answer = team.trunk.node().get("/compare?from=production");
    assert!(answer.status == 404 && answer.text.contains("name the other side"), "{}", answer.text);
}

#[test]
fn the_count_of_waiting_changes_follows_a_reported_merge_and_a_new_commit() {
    let team = follow(1);
    team.succeeds(&["deployed", "v1.0.0", "--to", "eu"]);
    team.trunk.git(&["switch", "-c", "cart"]);
    change(&team, "cart", "Add a cart");
    change(&team, "cart", "Mend the cart");
    team.trunk.git(&["switch", "main"]);
    team.trunk.git(&["merge", "--no-ff", "--message", "Bring the cart", "cart"]);
    let merge = team.trunk.git(&["rev-parse", "HEAD"]);
    change(&team, "fix", "Stop charging twice (#2)");
    until_step(&team, "#2", "merged merged main");
    let arriving = || team.trunk.node().get("/rollout/environments").json()["items"][0]["gap"]["arrives"].clone();
    assert_eq!([arriving(), arriving()], [3, 3]);

    let url = "https://github.com/acme/web/pull/7";
    team.put("/pull-requests/state", &json!({"pr_url": url, "pr_state": "merged", "merge_commit": merge.trim()}));
    assert_eq!(arriving(), 2);

    change(&team, "login", "Add a login (#3)");
    until_step(&team, "#3", "merged merged main");
    assert_eq!(arriving(), 3);
}

#[test]
fn later_pages_compare_the_same_commits_after_the_environment_has_moved() {
    let team = follow(1);
    let [.., head] = [2, 3].map(|number| change(&team, "file", &format!("Change (#{number})")));
    until_step(&team, "#3", "merged merged main");
    team.succeeds(&["deployed", "v1.0.0", "--to", "eu"]);
    let first = team.trunk.node().get("/compare?from=eu&limit=1").json();
    team.succeeds(&["deployed", &head, "--to", "eu"]);
    let second =
        team.trunk.node().get(&format!("/compare?from=eu&limit=1&page={}", first["next"].as_str().unwrap())).json();
    assert_eq!([changes(&first), changes(&second)], [["arrives - acme/web#2"], ["arrives - acme/web#3"]]);
    assert_eq!((&second["arrives"], &second["next"]), (&json!(2), &Value::Null));
}

#[test]
fn a_later_page_is_refused_where_the_list_of_changes_differs() {
    let team = follow(1);
    let first_commit = change(&team, "file", "Prepare the cart");
    let [.., head] = ["Keep the cart", "Round each line"].map(|title| change(&team, "file", title));
    until_step(&team, &head, "merged merged main");
    let node = team.trunk.node();
    let first = node.get("/compare?from=v1.0.0&to=main&limit=1").json();
    assert_eq!((&first["arrives"], &first["items"][0]["commit"]), (&json!(3), &json!(first_commit)));
    let later = |page: &str| node.get(&format!("/compare?from=v1.0.0&to=main&page={page}"));
    let page = first["next"].as_str().unwrap();
    assert_eq!(later(page).json()["items"].as_array().unwrap().len(), 2);

    // These are the pages of a member that knows other merges, and of one that has a commit which git no longer has.
    let text = String::from_utf8(HEXLOWER.decode(&page.as_bytes()[1..]).unwrap()).unwrap();
    for other in [format!("{text}0"), text.replace(&head, &"f".repeat(40))] {
        assert_eq!(later(&format!("m{}", HEXLOWER.encode(other.as_bytes()))).problem(), "position-gone");
    }
}

#[test]
fn a_name_is_an_environment_first_and_an_unknown_side_names_its_cause() {
    let team = follow_with(1, |trunk| entry(trunk, "acme", "acme/fork", "web"));
    until_step(&team, "acme/fork#1", "released released v1.0.0");
    team.succeeds(&["deployed", "acme/web@aaaaaaa", "--to", "main"]);
    for (query, status, words) in [
        ("from=v1.0.0&to=branch:main", 422, "several have both sides"),
        ("from=v1.0.0&to=branch:main&repository=acme/web", 200, "\"kind\":\"branch\""),
        ("from=acme/fork@v1.0.0", 200, "\"repository\":\"acme/fork\""),
        ("from=v1.0.0&to=main", 404, "main runs acme/web@aaaaaaa"),
        ("from=tag:main", 404, "there is no tag main"),
        ("from=green", 404, "has a green commit"),
        ("from=v1.0.0&repository=acme/api", 404, "is not followed"),
    ] {
        let answer = team.trunk.node().get(&format!("/compare?{query}"));
        assert!(answer.status == status && answer.text.contains(words), "{query}: {}", answer.text);
    }
}

#[test]
fn the_first_environment_is_compared_with_last_green_and_a_rebased_pull_request_has_its_number() {
    let team = Team::start(1);
    team.succeeds(&["deployed", &team.push("Begin"), "--to", "eu"]);
    let rebased = team.push("Ignore accents");
    team.trunk.wait_for(&rebased, "green");
    team.put(
        "/pull-requests/state",
        &json!({"pr_url": "https://github.com/acme/web/pull/7", "pr_state": "merged", "merge_commit": rebased}),
    );
    let comparison = team.succeeds(&["compare", "eu"]).json();
    assert_eq!(changes(&comparison), ["arrives - acme/web#7"]);
    assert_eq!([&comparison["to"]["kind"], &comparison["items"][0]["validation"]], ["green"; 2]);
}
