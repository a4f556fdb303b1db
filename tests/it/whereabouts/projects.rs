//! Reported results for projects, and the environments that wait for them.

use plimsoll_tests::cli::text;
use plimsoll_tests::trunk::{QUEUE, Trunk, send};
use serde_json::{Value, json};

use super::repositories::until_step;
use super::team::Team;

const CONFIG: &str = "runner = 'external'\nrepository = 'acme/web'\npoll_s = 0
[[environments]]\nname = 'search-production'\ntenant = 'acme'\nproject = 'search'
[[environments]]\nname = 'cart-production'\ntenant = 'acme'\nproject = 'cart'";

fn report_red(team: &Team, commit: &str, file: &str) -> Value {
    team.trunk.write("results.json", file);
    let file = team.trunk.path("results.json");
    team.succeeds(&["validation", "report", "red", "--commit", commit, "--results", text(&file)]).json()
}

fn has_gauge(team: &Team, name: &str, value: u32) -> bool {
    let (name, value) = (format!("plimsoll_validation_{name}{{"), format!("}} {value}"));
    team.trunk.node().get("/metrics").text.lines().any(|line| line.starts_with(&name) && line.ends_with(&value))
}

#[test]
fn an_environment_waits_for_its_own_project() {
    let mut team = Team { trunk: Trunk::empty() };
    team.trunk.serve(1, &format!("anon_read = 'acme'\n{}", team.trunk.queue_table("main", CONFIG)));
    let [old, new] = ["One (#1)", "Two (#2)"].map(|title| team.trunk.commit(title));
    report_red(&team, &new, r#"{"projects": [{"name": "cart", "degree": 0}, {"name": "search", "degree": 1}]}"#);
    let deploy = |name: &str| team.put(&format!("/environments/{name}"), &json!({"commit": format!("acme/web@{old}")}));
    let wait = |name: &str| {
        team.run(&["where", "#2", "--wait", &format!("running:{name}"), "--fail-on-red", "--timeout", "0"])
    };

    deploy("cart-production");
    let waiting = until_step(&team, "#2", "running behind cart-production")["waiting_for"].take();
    assert_eq!(
        waiting["message"],
        format!("cart-production: it runs {old:.7}, 1 commit older; {new:.7} is green for cart")
    );
    deploy("search-production");
    assert_eq!(team.find("#2")["waiting_for"]["reason"], format!("{new:.7} is red for search, with degree 1"));
    assert_eq!(wait("search-production").code, 4);
    let cart = wait("cart-production");
    assert!(cart.code == 3 && cart.remarks.contains("green for cart"), "{cart:?}");
    assert_eq!(team.succeeds(&["compare", "cart-production"]).json()["to"]["commit"], new);

    let page = |query: &str| team.trunk.node().get(&format!("/console/trunk?queue=web/main{query}")).text;
    assert!(page("").contains("project=search") && !page("").contains("project=cart"), "it links what is broken");
    assert!(page("&project=cart").contains("Green for this project"));
    assert!(has_gauge(&team, "broken_projects", 1) && has_gauge(&team, "results_unreadable", 0));
}

#[test]
fn a_report_with_a_missing_or_contradictory_file_still_gives_the_verdict_of_the_repository() {
    let team = Team { trunk: Trunk::start(1, CONFIG) };
    let commit = team.trunk.commit("One");
    let report =
        |colour| team.succeeds(&["validation", "report", colour, "--commit", &commit, "--results", "none.json"]).json();
    let (green, red) = (report("green"), report("red"));
    assert!(green["reason"] == "green" && green["request"]["results"].is_null(), "{green}");
    assert!(red["reason"] == "failed" && red["message"].as_str().unwrap().contains("none.json"), "{red}");
    let text = r#"{"projects": [{"name": "cart", "degree": 0}, {"name": "cart", "degree": 1}]}"#;
    let why =
        team.trunk.post("/requests", &json!({"commit": commit, "colour": "red", "results": {"text": text}})).json();
    assert!(why["reason"] == "failed" && why["message"].as_str().unwrap().contains("listed twice"), "{why}");
    assert_eq!(team.trunk.get(&format!("/green?contains={commit}&project=cart")).json()["green"], Value::Null);
    assert_eq!(team.trunk.get("/why?project=").status, 400);
    assert!(has_gauge(&team, "results_unreadable", 1));
}

#[test]
fn ten_changes_among_10000_projects_add_under_10_kb_also_if_half_of_them_are_broken() {
    let team = Team { trunk: Trunk::start(1, CONFIG) };
    let build = |repaired: u32, step: usize| {
        let project = |number: u32| {
            let degree = u32::from(number % 2 == 1 && number > 2 * repaired);
            json!({"name": format!("{}{number:04}", "services/".repeat(12)), "degree": degree})
        };
        let file = json!({"projects": (0..10_000).step_by(step).map(project).collect::<Value>()});
        report_red(&team, &team.trunk.commit("A change"), &file.to_string())["request"]["results"].take()
    };
    let get = |path: &str| send(team.trunk.node(), "GET", path, &Value::Null);
    build(0, 1);
    for (step, listed, broken) in [(1, 10_000, 4_990), (2, 5_000, 0)] {
        let events = get("/cluster/ledger/verification").json()["events"].take();
        assert_eq!(build(10, step), json!({"listed": listed, "broken": broken, "base": null, "error": null}));
        let added = team
            .trunk
            .node()
            .send("GET", &format!("/events?since={events}"), &[("accept", "application/json")], &[])
            .text;
        assert!(added.contains("results_recorded") && added.len() < 10_000, "{added}");
    }

    let red = format!("{QUEUE}/requests/2/projects?colour=red&limit=1000");
    let second_page = get(&format!("{red}&page={}", get(&red).json()["next"].as_str().unwrap())).json();
    assert!(second_page["items"][0]["name"].as_str().unwrap().ends_with("/2021"));
}

#[test]
fn neither_a_later_base_nor_a_replaced_report_makes_a_project_green() {
    let trunk = Trunk::start(1, CONFIG);
    let [broken, repaired] = ["Break it", "Repair it"].map(|title| trunk.commit(title));
    trunk.post("/requests", &json!({"commit": repaired, "colour": "green"}));
    for (file, degree) in [
        (json!({"projects": [{"name": "cart", "degree": 0}]}), json!(0.0)),
        (json!({"projects": [], "others": "unaffected", "base": repaired}), Value::Null),
    ] {
        let results = json!({"text": file.to_string()});
        trunk.post(
            "/requests",
            &json!({"commit": broken, "colour": "red", "finished_at": "2026-01-01T00:00:00Z", "results": results}),
        );
        assert_eq!(trunk.get(&format!("/commits/{broken}?project=cart")).json()["degree"], degree);
    }
}
