//! What a forge says of a pull request beats what git's messages say.

use plimsoll_domain::timestamp::UnixNanos;
use plimsoll_tests::cli::run;
use plimsoll_tests::cluster::until;
use serde_json::{Value, json};

use super::deploying::deploy;
use super::github::pull_request;
use super::gitlab::merge_request;
use super::server::Fact;
use super::team::{Team, time};

fn merged(number: u64, commit: &str, title: &str, [head, base]: [&str; 2]) -> Fact {
    let branch = |name| json!({"ref": name, "repo": {"id": 1}});
    pull_request(number, commit, &json!({"title": title, "head": branch(head), "base": branch(base)}))
}

fn titles(comparison: &Value) -> Vec<String> {
    let label =
        |item: &Value| format!("{} {}", item["pull_request"].as_str().unwrap_or("-"), item["title"].as_str().unwrap());
    comparison["items"].as_array().into_iter().flatten().map(label).collect()
}

#[test]
fn a_rebased_pull_request_has_its_own_title_and_a_number_from_upstream_is_not_its_number() {
    let mut team = Team::at("github", &["ci.yml"]);
    let rebased = team.trunk.commit("Fix lint");
    let of_upstream = team.trunk.commit("Mend a typo of upstream (#2)");
    let facts = [
        merged(1, &rebased, "Search", ["search", "main"]),
        merged(2, &"f".repeat(40), "Our next big thing", ["big", "next"]),
    ];
    team.server.add(&facts);
    team.serve(1, &(team.tables("hooked", 0) + &team.tables("polled", 1)));
    facts.iter().for_each(|fact| team.deliver("hooked", fact));
    team.until_polled("polled");
    for name in ["hooked", "polled"] {
        let comparison = team.get(&format!("/compare?repository=acme/{name}&from={}&to=main", team.commits[2]));
        assert_eq!(titles(&comparison), ["#1 Search", "- Mend a typo of upstream"]);
        assert_eq!(team.get(&format!("/where?of=https://git.example/acme/{name}.git/pull/1"))["title"], "Search");
        assert_eq!(team.steps(&format!("acme/{name}#2"), "merged"), ["merged"], "on no branch");
        assert_eq!(
            team.get(&format!("/where?of=acme/{name}@{of_upstream}"))["of"],
            format!("acme/{name}@{of_upstream}")
        );
    }
}

/// <https://github.com/BerriAI/litellm/pull/41910>
#[test]
fn a_stacked_pull_request_runs_when_its_parent_does_unless_it_came_too_late() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.trunk.git(&["switch", "--create", "feature"]);
    let [kept, late] = ["On top (#2)", "Too late (#4)"].map(|title| team.trunk.commit(title));
    team.trunk.git(&["switch", "main"]);
    let squashed = team.trunk.commit("The feature (#3)");
    team.server.add(&[
        merged(1, &"f".repeat(40), "On a deleted branch", ["tip", "top"]),
        merged(2, &kept, "On top", ["top", "feature"]),
        pull_request(3, &squashed, &json!({"head": {"ref": "feature", "sha": kept}, "base": {"ref": "main"}})),
        merged(4, &late, "Too late", ["late", "feature"]),
    ]);
    team.serve(1, &team.tables("web", 1));
    team.until_polled("web");
    let revert = team.trunk.commit(&format!("Revert \"The feature\"\n\nThis reverts commit {squashed}."));
    for (commit, state) in [(&team.commits[2], "behind"), (&squashed, "running"), (&revert, "reverted")] {
        deploy(&team.trunk, "production", commit);
        let doubt = if state == "running" { " #2 may lack it: git no longer has its branch" } else { "" };
        team.until_running("#1", &[&format!("production {state}{doubt}")]);
        for number in ["#2", "#3"] {
            team.until_running(number, &[&format!("production {state}")]);
        }
        team.until_running("#4", &["production behind"]);
    }
    let answer = run(&team.trunk.node().url, &["where", "1", "--output", "text"]).answers;
    assert!(answer.contains(", with #2"), "{answer}");
}

#[test]
fn a_merge_request_that_gitlab_has_rebased_is_found_by_the_author_and_date_of_its_last_commit() {
    let mut team = Team::at("gitlab", &["pipeline"]);
    let author = "--author=Kim <kim@example.com>";
    for date in ["--date=1700000000 +0200", "--date=1700000500 +0200"] {
        team.trunk.git(&["commit", "--allow-empty", author, date, "--message", "Fix lint"]);
    }
    let (copy, head) = (team.trunk.git(&["rev-parse", "HEAD~"]), "f".repeat(40));
    let authored_date = UnixNanos::new(1_700_000_000_000_000_000).to_text();
    let commit =
        json!({"message": "Fix lint\n\nAt last.\n", "author_email": "kim@example.com", "authored_date": authored_date});
    team.server.state().items.insert(format!("commits/{head}"), commit);
    team.server.add(&[merge_request(
        1,
        &json!({"sha": head, "title": "Search", "target_branch": "main", "merged_at": time(1)}),
    )]);
    team.serve(1, &team.tables("web", 1));
    until("the copy is found", || team.get("/where?of=acme/web!1")["steps"][0]["commit"] == copy);
    team.until_polled("web");
    assert_eq!(team.server.count("/repository/commits/"), 1);
}
