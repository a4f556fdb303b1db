//! A tool has no conflict with its own posts, wherever they land.

use std::fs;

use serde_json::json;

use super::{AP, DEV_TOKEN, EU, Team, US};

#[test]
fn one_token_behind_a_load_balancer_has_a_conflict_only_if_people_share_it() {
    let team = Team::start();
    team.begin_partition(&["shared"]);
    // The posts alternate between the sides, and some are retried across the partition. The last one does not know the one before.
    let attempts = [&[EU, AP][..], &[AP], &[US], &[AP, EU], &[EU, US], &[AP], &[US]];
    for (artifact, by_person) in [("build", false), ("review", true)] {
        for (number, regions) in attempts.iter().enumerate() {
            let (id, status) = (format!("{artifact}-{number}"), format!("step {number}"));
            let post = json!({"artifact_id": artifact, "transition_id": id, "status": status, "by_person": by_person});
            for region in *regions {
                let answer = team.post(*region, DEV_TOKEN, &post, &[]);
                assert!(answer.status < 300, "{answer:?}");
            }
        }
    }
    team.words(EU, &["set", "shared", "approved"]);
    team.words(AP, &["set", "shared", "rejected"]);
    assert_eq!(team.conflicts(), ["review lost: step 5 by dev", "shared lost: approved by dev"]);
    assert_eq!(team.json(AP, &["get", "build"])["status"], "step 6");
}

#[test]
fn track_and_an_import_have_no_conflict_with_their_own_posts() {
    let team = Team::start();
    team.succeed(EU, "git init -q --initial-branch=main");
    let write = |name: &str, text: String| fs::write(team.folder.path().join(name), text).unwrap();
    let post_in = |region, day: u8, status: &str| {
        let time = format!("2026-01-0{day}T00:00:00Z");
        write("spec.md", format!("# Refunds\n\nStatus: {status}\n"));
        let git = "git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false";
        team.succeed(region, &format!("git add spec.md && GIT_COMMITTER_DATE={time} {git} commit -qm {status}"));
        team.succeed(region, "plimsoll track '*.md'");
        write("lines", json!({"artifact_id": "row", "transition_id": status, "status": status}).to_string());
        team.succeed(region, "plimsoll artifacts import lines");
    };
    post_in(EU, 1, "draft");
    team.begin_partition(&[]);
    post_in(EU, 2, "approved");
    // The commit is replaced, or `track` would repeat the approval in ap, and its next post would know that.
    team.succeed(AP, "git reset -q --soft HEAD~");
    post_in(AP, 3, "rejected");
    assert_eq!(team.conflicts(), [""; 0]);
    for artifact in ["spec", "row"] {
        let history = team.regions.run(&team.regions.urls[US], &["history", artifact, "--all"]).lines();
        let statuses = history.iter().filter(|entry| entry["callback"] != true).map(|entry| &entry["status"]);
        assert_eq!(Vec::from_iter(statuses), ["rejected", "approved", "draft"], "{artifact}");
    }
}
