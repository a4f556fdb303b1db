//! The scope `projections:repair`.

use super::*;

const ALL_TIMES: &str = "2000-01-01T00:00:00Z";

impl Teams {
    async fn call(&self, path: &str, token: &str, body: &Value) -> (u16, Value) {
        let (status, text) = self.send("POST", path, token, &body.to_string()).await;
        (status, serde_json::from_str(text.split_once('\n').unwrap().1).unwrap())
    }

    /// How many writes an undo or a redo has changed.
    async fn changed(&self, verb: &str, token: &str, selection: Value) -> Value {
        let (status, step) = self.call(&format!("/writes/{verb}"), token, &json!({"selection": selection})).await;
        assert_eq!((status, &step["next"]), (200, &Value::Null), "{step}");
        step["changed"].clone()
    }

    async fn versioned(&self, artifact: &str) -> Value {
        let version = &self.json(&about("/projection", artifact), ALL).await["committed_version"];
        json!({"artifact_id": artifact, "committed_version": version})
    }

    async fn token(&self, scopes: &[&str]) -> String {
        let request = json!({"name": "cleanup", "tenant": "acme", "scopes": scopes, "write_prefixes": ["teams/web/"]});
        managed_tokens::call(&self.node, "POST", "/tokens", &request).await.1["secret"].as_str().unwrap().to_owned()
    }

    /// Aims a route at the other team's artifacts, and returns the responses. It leaves the token's own artifacts as they were.
    pub(super) async fn try_repairs(&self, method: &str, path: &str, token: &str) -> Vec<String> {
        let version = self.versioned(THEIRS[0]).await["committed_version"].take();
        let ask = async |artifact: &str| {
            let (address, body) = match path {
                "/retirements" => {
                    (path.to_owned(), json!({"artifacts": [{"artifact_id": artifact, "committed_version": version}]}))
                }
                "/writes/undo" | "/writes/redo" => (path.to_owned(), json!({"selection": {"artifact_id": artifact}})),
                _ => (about(path, artifact), json!({})),
            };
            let (status, text) = self.send(method, &address, token, &body.to_string()).await;
            (status, body_without(&text, artifact))
        };
        let of_unknown = ask("unknown").await;
        assert_eq!(of_unknown.0, 403, "{path}");
        for artifact in THEIRS {
            assert_eq!(ask(artifact).await, of_unknown, "{path}");
        }
        let mut texts = Vec::new();
        if path == "/writes/undo" {
            for (path, dry_run) in [(path, true), (path, false), ("/writes/redo", true), ("/writes/redo", false)] {
                let (_, step) =
                    self.call(path, token, &json!({"selection": {"since": ALL_TIMES}, "dry_run": dry_run})).await;
                assert_eq!((&step["changed"], &step["unchanged"]), (&json!(OURS.len()), &json!(0)), "{step}");
                assert_eq!(step["examples"].is_array(), dry_run);
                texts.push(step.to_string());
            }
        }
        texts
    }
}

#[tokio::test(start_paused = true)]
async fn a_token_that_reads_everything_selects_only_within_its_prefixes_for_writing() {
    let teams = Teams::start().await;
    let token = &teams.token(&["projections:read", "projections:repair"]).await;
    assert_eq!(teams.changed("undo", ALL, json!({"artifact_id": THEIRS[1]})).await, 1);
    let before = teams.writes_of_theirs().await;
    for selection in [json!({"since": ALL_TIMES}), json!({"prefix": "teams/"}), json!({"author": "acme"})] {
        for verb in ["undo", "redo"] {
            assert_eq!(teams.changed(verb, token, selection.clone()).await, 2, "{verb} {selection}");
        }
    }
    for selection in [json!({"deletions": true}), json!({"transition_id": "id-of-a-marker/1"})] {
        assert_eq!(teams.changed("undo", token, selection).await, 0);
    }
    for (selection, status) in [(json!({"prefix": "shared/"}), 403), (json!({}), 422)] {
        assert_eq!(teams.call("/writes/undo", token, &json!({"selection": selection})).await.0, status);
    }
    let erasure = json!({"selection": {"prefix": "teams/web/"}, "fields": ["title"]});
    assert_eq!(teams.call("/writes/erase", token, &erasure).await.0, 403);
    assert_eq!(teams.post(token, &transition(OURS[1], "new", "ours")).await.0, 403);
    assert_eq!(teams.writes_of_theirs().await, before);
}

#[tokio::test(start_paused = true)]
async fn a_token_that_cannot_read_repairs_without_seeing_a_value() {
    let teams = Teams::start().await;
    let token = &teams.token(&["projections:repair"]).await;
    let (_, plan) =
        teams.call("/writes/undo", token, &json!({"selection": {"prefix": "teams/"}, "dry_run": true})).await;
    assert_eq!((&plan["changed"], &plan["examples"]), (&json!(2), &Value::Null));
    assert_eq!(teams.send("DELETE", &about("/projection", OURS[1]), token, "").await.0, 204);
    let restored = teams.call(&about("/projection/undelete", OURS[1]), token, &json!({})).await;
    assert_eq!(restored, (200, json!({"outcome": "restored"})));
    assert_eq!(teams.listed("/projections?prefix=teams/web/", ALL).await, OURS[1..]);
}

/// A conflict must not end the request for the others (elastic/kibana#245827), a missing one must be told from a deleted one
/// (elastic/elasticsearch#3327), and an empty list must not mean all (onyx-dot-app/onyx#11178).
#[tokio::test(start_paused = true)]
async fn a_request_deletes_only_the_given_versions_and_its_retry_has_the_same_result() {
    let teams = Teams::start().await;
    let token = &teams.limited[0];
    let delete = async |artifacts: &[Value]| teams.call("/retirements", token, &json!({"artifacts": artifacts})).await;
    let listed = join_all(OURS.map(|artifact| teams.versioned(artifact))).await;
    assert_eq!(delete(&[]).await.1["deleted"], json!([]));
    let (status, refusal) = delete(&[listed[0].clone(), teams.versioned(THEIRS[0]).await]).await;
    assert_eq!((status, &refusal["field"]), (403, &json!("artifacts[1].artifact_id")));
    assert_eq!(delete(&vec![listed[0].clone(); 1_001]).await.1["field"], "artifacts");
    let mistyped = json!({"artifact_id": OURS[0], "committed_version": "*"});
    assert_eq!(delete(&[mistyped]).await.1["field"], "artifacts[0].committed_version");
    assert_eq!(teams.listed("/projections?limit=9", token).await, OURS);

    teams.post(ALL, &transition(OURS[1], "later", "ours")).await;
    teams.send("DELETE", &about("/projection", OURS[2]), ALL, "").await;
    let (_, first) = delete(&listed).await;
    let retired_at = &teams.json("/retirements", token).await["items"][0]["retired_at"];
    let expected = json!({"deleted": [OURS[0]], "changed": [OURS[1]], "not_projected": [OURS[2]], "latest_retired_at": retired_at});
    assert_eq!([&first, &delete(&listed).await.1], [&expected; 2]);
    assert_eq!(teams.listed("/projections?limit=9", token).await, [OURS[1]]);
}
