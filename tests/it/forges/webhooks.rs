//! Which deliveries a node accepts.

use data_encoding::BASE64;
use serde_json::json;

use super::github::{deployment, merge, workflow};
use super::team::{Team, hub_signature, sign};

#[test]
fn only_an_authentic_delivery_is_accepted_even_if_it_is_of_no_interest() {
    let mut team = Team::at("github", &[]);
    team.serve(1, "");
    let body = r#"{"object_kind": "wiki_page"}"#;
    for forge in ["github", "gitlab", "gitea"] {
        assert_eq!(team.post(forge, &[], body).status, 401);
        assert_eq!(team.trunk.node().send("POST", &format!("/webhooks/{forge}/other"), &[], &[]).status, 404);
        for (secret, status) in [("hush", 204), ("hushed", 401), ("hus", 401)] {
            let (event, signature) = (format!("x-{forge}-event"), hub_signature(secret, body));
            let proof =
                if forge == "gitlab" { ("x-gitlab-token", secret) } else { ("x-hub-signature-256", &*signature) };
            assert_eq!(team.post(forge, &[(&event, "wiki"), proof], body).status, status, "{forge} {secret}");
        }
        team.until_status(&format!("{forge}_secrets"));
    }
    let signatures = format!("v1,b2xk v1,{}", BASE64.encode(sign("signing key", &format!("one.17.{body}")).as_ref()));
    for (id, time, body, status) in
        [("one", "17", body, 204), ("two", "17", body, 401), ("one", "18", body, 401), ("one", "17", "{}", 401)]
    {
        let headers = [("webhook-id", id), ("webhook-timestamp", time), ("webhook-signature", &signatures)];
        assert_eq!(team.post("gitlab", &headers, body).status, status, "{id} {time} {body}");
    }
}

#[test]
fn a_namesake_at_another_forge_does_not_count() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.serve(1, &team.tables("web", 0).replace("'github'", "'gitlab'"));
    team.deliver("web", &workflow(1, &team.commits[2], "success", &json!({})));
    team.deliver("web", &deployment(2, &team.commits[2], "success", &json!({})));
    assert!(team.knowledge("web").is_empty());
}

#[test]
fn a_node_without_a_quorum_accepts_deliveries_and_records_them_later() {
    let mut team = Team::at("github", &["ci.yml"]);
    team.serve(3, &team.tables("web", 0));
    [1, 2].into_iter().for_each(|number| team.trunk.kill_node(number));
    let c = &team.commits[2];
    for fact in [merge(1, c), workflow(2, c, "success", &json!({})), deployment(3, c, "success", &json!({}))] {
        team.deliver("web", &fact);
    }
    [1, 2].into_iter().for_each(|number| team.trunk.start_node(number));
    team.until_known("web", &["#1 is C", "C green", "production runs C"]);
}
