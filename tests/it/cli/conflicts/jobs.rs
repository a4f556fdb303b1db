//! `plimsoll artifacts watch --conflicted`.

use std::collections::BTreeSet;
use std::fs;

use plimsoll_tests::root;
use serde_json::Value;

use super::{AP, EU, Team, US};

const SPEC: &str = "teams/web/spec";

/// Saves the script of the guide, and returns the guide's command.
fn recipe(team: &Team) -> String {
    let guide = fs::read_to_string(root().join("docs/guides/jobs.md")).unwrap();
    let section = guide.split_once("## Tell people about lost decisions").unwrap().1;
    let mut blocks = section.split("```sh\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    fs::write(team.folder.path().join("tell-them.sh"), blocks.next().unwrap()).unwrap();
    team.succeed(EU, "chmod +x tell-them.sh");
    blocks.next().unwrap().trim().to_owned()
}

#[test]
fn a_job_runs_once_for_each_lost_decision_even_if_the_winner_stays() {
    let team = Team::start();
    team.begin_partition(&[SPEC]);
    let job = team.follow(US, &recipe(&team), "following from here");
    // The earliest decision reaches the other regions last.
    team.decide(AP, "cem", SPEC, "on hold");
    team.order("stop ap");
    team.order("cut eu");
    team.decide(EU, "ann", SPEC, "approved");
    team.decide(US, "bob", SPEC, "rejected");
    team.order("heal");
    job.wait_for("ann: approved was lost");
    team.words(US, &["set", SPEC, "--title", "Partial refunds"]);
    team.order("start ap");
    job.wait_for("cem: on hold was lost");

    let settling = team.json(US, &["set", SPEC, "rejected"])["transition_id"].as_str().unwrap().to_owned();
    team.words(US, &["artifacts", "undo", "--transition", &settling, "--yes"]);
    assert_eq!(team.conflicts(), ["teams/web/spec lost: approved by ann, on hold by cem"]);
    team.order("cut ap");
    team.words(AP, &["artifacts", "delete", SPEC]);
    team.decide(US, "bob", SPEC, "done");
    team.heal();
    job.wait_for("dev: your deletion was lost");
    let expected = [
        "ann: approved was lost, and teams/web/spec is rejected",
        "cem: on hold was lost, and teams/web/spec is rejected",
        "dev: your deletion was lost, and teams/web/spec is done",
    ];
    assert_eq!(Vec::from_iter(job.printed().lines().filter(|line| line.contains("was lost"))), expected);
}

#[test]
fn a_job_skips_the_conflicts_before_its_first_start_and_retries_with_the_same_key() {
    let team = Team::start();
    let disagree = |artifacts: &[&str]| {
        team.begin_partition(artifacts);
        for artifact in artifacts {
            team.decide(EU, "ann", artifact, "approved");
            team.decide(AP, "bob", artifact, "rejected");
        }
    };
    let once = |region, options: &str| {
        let command = r#"sh -c 'echo "$PLIMSOLL_RUN_KEY $PLIMSOLL_LOST_TRANSITION_ID $(cat)"; [ ! -e fail ]'"#;
        team.run(region, &format!("plimsoll artifacts watch --conflicted --once --parallel 1 {options} -- {command}"))
    };
    disagree(&["teams/web/old"]);
    team.heal();
    // These decisions are older than the job, but their conflict is not.
    disagree(&[SPEC]);
    let first = once(AP, "--state job.state");
    assert!(first.code == 0 && first.answers.is_empty() && first.remarks.contains("skipping 1 "), "{first:?}");
    team.heal();
    team.words(AP, &["set", "teams/web/old", "--title", "Old"]);

    team.succeed(AP, "touch fail");
    let failed = once(AP, "--state job.state");
    team.succeed(AP, "rm fail");
    team.heal();
    let repeated = once(EU, "--state job.state");
    assert_eq!((failed.code, repeated.code, &failed.answers), (1, 0, &repeated.answers));
    let [_, id, input] = Vec::from_iter(repeated.answers.splitn(3, ' '))[..] else { panic!("{repeated:?}") };
    assert_eq!((id, serde_json::from_str::<Value>(input).unwrap()), ("ann-approved", team.json(EU, &["get", SPEC])));
    assert_eq!(once(US, "--state job.state").answers, "");

    let all = once(US, "--existing").answers;
    let keys = BTreeSet::from_iter(all.lines().filter_map(|line| line.split(' ').next()));
    assert!(keys.len() == 2 && all.contains(&repeated.answers), "{all}");
    assert_eq!(once(US, "--existing --status approved").answers, "");
    assert_eq!(team.run(US, "plimsoll artifacts watch --state job.state --once").code, 2, "it is another selection");
}
