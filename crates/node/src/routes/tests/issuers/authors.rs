//! One author is one writer, whatever the source of its token.

use super::managed_tokens::call;
use super::*;

const OPS: &str = "secret-ops";

fn start(key: &Key, rules: &str) -> Node {
    let tokens = [format!("acme:{OPS}:read+write+admin:ops"), "operators:secret-tokens:tokens".to_owned()];
    Node::with(&Server::with(&[key.jwk()]), rules, &tokens)
}

/// A rule that lets the tokens of a team write below a prefix.
fn rule(team: &str, prefix: &str, author: &str) -> String {
    format!(
        "[[rules]]\nclaims = {{ team = '{team}' }}\ntenant = 'acme'\nscopes = ['projections:write']\n\
         write_prefixes = ['{prefix}']\n{author}\n"
    )
}

async fn send(node: &Node, token: &str, path: &str, body: &Value) -> (u16, Value) {
    let request = Request::post(path).header("content-type", "application/json");
    let response = node.begin(request, token, Body::from(body.to_string())).await;
    (response.status().as_u16(), serde_json::from_str(&text_of(response).await).unwrap())
}

fn transition(artifact: &str) -> Value {
    json!({"artifact_id": artifact, "transition_id": artifact, "status": "draft", "produced_refs": []})
}

async fn write(node: &Node, token: &str, artifact: &str) {
    let (status, body) = send(node, token, "/projections/transitions", &transition(artifact)).await;
    assert_eq!(status, 201, "{body}");
}

/// How many writes all steps have undone, or the detail of the refusal.
async fn undo(node: &Node, selection: Value) -> Result<u64, String> {
    let (mut changed, mut after) = (0, Value::Null);
    loop {
        let (status, mut step) =
            send(node, OPS, "/writes/undo", &json!({"selection": selection, "after": after})).await;
        if status != 200 {
            assert_eq!((status, &step["field"], changed), (422, &json!("selection.author"), 0), "{step}");
            return Err(step["detail"].as_str().unwrap().to_owned());
        }
        changed += step["changed"].as_u64().unwrap();
        after = step["next"].take();
        if after.is_null() {
            return Ok(changed);
        }
    }
}

/// With `rotate`, so that only other rights are refused.
async fn create(node: &Node, name: &str, prefix: &str) -> (u16, Value) {
    let token = json!({
        "name": name, "tenant": "acme", "scopes": ["projections:write"], "write_prefixes": [prefix], "rotate": true,
    });
    call(node, "POST", "/tokens", &token).await
}

#[tokio::test(start_paused = true)]
async fn long_subjects_stay_distinct_and_the_whole_subject_selects_its_writes() {
    let key = Key::new("one");
    let node = start(&key, &rule("web", "web/", ""));
    let subject = |job: &str| format!("repo:acme-corp@55441234/payments-api@821093847:{job}:{}", "x".repeat(300));
    for job in ["eu", "us"] {
        write(&node, &key.token(&json!({"sub": subject(job), "team": "web"})), &format!("web/{job}")).await;
    }
    assert_eq!(undo(&node, json!({"author": subject("us")})).await, Ok(1));
    let log = node.begin(Request::get("/writes?artifact_id=web/eu"), OPS, Body::empty()).await;
    let log: Value = serde_json::from_str(&text_of(log).await).unwrap();
    assert_eq!(undo(&node, json!({"author": log["items"][0]["author"]})).await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_new_token_cannot_take_the_name_of_a_writer_with_other_rights() {
    let rules = rule("web", "web/", "author = 'deploy'") + &rule("all", "{sub}/", "author = 'jobs'");
    let node = start(&Key::new("one"), &rules);
    for (name, prefix) in [("ci", "api/"), ("ci", "api/"), ("deploy", "web/")] {
        assert_eq!(create(&node, name, prefix).await.0, 201, "{name}");
    }
    for (name, prefix) in [("ci", "web/"), ("ops", "web/"), ("deploy", "api/"), ("jobs", "web/")] {
        let (status, problem) = create(&node, name, prefix).await;
        assert_eq!((status, &problem["field"]), (422, &json!("name")), "{name}");
    }
    let reader = json!({"name": "ci", "tenant": "acme", "scopes": ["read"]});
    assert_eq!(call(&node, "POST", "/tokens", &reader).await.0, 201);
}

#[tokio::test(start_paused = true)]
async fn an_undo_refuses_a_name_that_two_teams_have_written_with() {
    let key = Key::new("one");
    let of_two_teams = |author| rule("api", "api/", author) + &rule("web", "web/", author);
    let by_folder = |team| rule(team, "{team}/", "author = 'ci'");
    for rules in [of_two_teams(""), of_two_teams("author = 'ci'"), by_folder("api") + &by_folder("web")] {
        let node = start(&key, &rules);
        for (team, artifact) in [("api", "api/1"), ("api", "api/2"), ("web", "web/1")] {
            write(&node, &key.token(&json!({"team": team})), artifact).await;
        }
        let refusal = undo(&node, json!({"author": "ci"})).await.unwrap_err();
        assert!(refusal.contains(r#""api/1", and another "web/1""#), "{refusal}");
        assert_eq!(undo(&node, json!({"author": "ci", "prefix": "api/"})).await, Ok(2));
    }
}

#[tokio::test(start_paused = true)]
async fn an_undo_refuses_a_claim_that_is_also_the_name_of_an_api_token() {
    let key = Key::new("one");
    let node = start(&key, &rule("web", "web/", ""));
    write(&node, OPS, "web/by-operator").await;
    write(&node, OPS, "api/by-operator").await;
    assert_eq!(undo(&node, json!({"author": "ops"})).await, Ok(2));
    write(&node, &key.token(&json!({"sub": "ops", "team": "web"})), "web/by-user").await;
    assert!(undo(&node, json!({"author": "ops"})).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn a_person_in_two_teams_is_one_writer() {
    let key = Key::new("one");
    let rules = format!("combine_rules = true\n{}{}", rule("all", "teams/{groups}/", ""), rule("all", "shared/", ""));
    let node = start(&key, &rules);
    let token = key.token(&json!({"sub": "ann", "team": "all", "groups": ["api", "web"]}));
    for artifact in ["teams/api/1", "teams/web/1", "shared/1"] {
        write(&node, &token, artifact).await;
    }
    assert_eq!(undo(&node, json!({"author": "ann"})).await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn the_writes_of_a_revoked_token_are_told_apart_before_the_first_step_changes_anything() {
    let node = start(&Key::new("one"), CI_RULE);
    let (_, api) = create(&node, "job", "api/").await;
    // More writes than one step of the check reads.
    let lines = String::from_iter((0..10_001).map(|number| format!("{}\n", transition(&format!("api/{number}")))));
    let request = Request::post("/projections/transitions/batch").header("content-type", "application/x-ndjson");
    text_of(node.begin(request, api["secret"].as_str().unwrap(), Body::from(lines)).await).await;
    let revoking = Request::delete(format!("/tokens/{}", api["token"]["id"].as_str().unwrap()));
    assert_eq!(node.begin(revoking, "secret-tokens", Body::empty()).await.status(), 200);
    let (_, web) = create(&node, "job", "web/").await;
    write(&node, web["secret"].as_str().unwrap(), "web/1").await;
    assert!(undo(&node, json!({"author": "job"})).await.is_err());
    assert_eq!(undo(&node, json!({"author": "job", "prefix": "api/"})).await, Ok(10_001));
}

#[tokio::test(start_paused = true)]
async fn only_a_rotation_gives_a_second_token_the_name_of_a_writer() {
    let node = start(&Key::new("one"), CI_RULE);
    let create = async |name: &str, rotate: bool| {
        let token = json!({"name": name, "tenant": "acme", "scopes": ["write"], "rotate": rotate});
        call(&node, "POST", "/tokens", &token).await
    };
    let (_, first) = create("job", false).await;
    write(&node, first["secret"].as_str().unwrap(), "first").await;
    assert_eq!(create("job", false).await.1["field"], "name");
    let (_, second) = create("job", true).await;
    write(&node, second["secret"].as_str().unwrap(), "second").await;
    for token in [&first, &second] {
        let revoking = Request::delete(format!("/tokens/{}", token["token"]["id"].as_str().unwrap()));
        assert_eq!(node.begin(revoking, "secret-tokens", Body::empty()).await.status(), 200);
    }
    assert_eq!(create("job", false).await.1["field"], "name", "the writes of revoked tokens stay");
    assert_eq!(undo(&node, json!({"author": "job"})).await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn an_undo_refuses_a_name_that_unlimited_tokens_in_the_settings_share() {
    let key = Key::new("one");
    for (name, suffix) in [("job", ":write:job"), ("acme", "")] {
        let tokens =
            [format!("acme:{OPS}:read+write:ops"), format!("acme:of-api{suffix}"), format!("acme:of-web{suffix}")];
        let node = Node::with(&Server::with(&[key.jwk()]), CI_RULE, &tokens);
        for (secret, artifact) in [("of-api", "api/1"), ("of-api", "api/2"), ("of-web", "web/1")] {
            write(&node, secret, artifact).await;
        }
        for selection in [json!({"author": name}), json!({"author": name, "artifact_id": "api/1"})] {
            assert!(undo(&node, selection).await.unwrap_err().contains("--shared-author"));
        }
        assert_eq!(undo(&node, json!({"author": name, "transition_id": "api/2"})).await, Ok(1));
        assert_eq!(undo(&node, json!({"author": name, "prefix": "api/", "shared_author": true})).await, Ok(1));
    }
}
