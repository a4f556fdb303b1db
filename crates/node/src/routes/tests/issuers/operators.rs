//! What an operator learns when tokens are refused.

use super::*;

async fn cluster_status(node: &Node) -> Value {
    let response = node.begin(Request::get("/cluster"), "operator", Body::empty()).await;
    serde_json::from_str(&text_of(response).await).unwrap()
}

fn metrics(node: &Node) -> String {
    let mut text = String::new();
    node.app.access.issuers().render_metrics(&mut text);
    text
}

#[tokio::test(start_paused = true)]
async fn each_refused_request_is_counted_once_and_the_status_has_the_claim_for_an_hour() {
    let key = Key::new("one");
    let node = Node::with(&Server::with(&[key.jwk()]), CI_RULE, &["acme:operator:admin".to_owned()]);
    let token = key.token(&json!({"aud": "vault"}));
    for path in ["/projections", "/projections/spec/cursor"] {
        assert_eq!(node.begin(Request::get(path), &token, Body::empty()).await.status(), 401);
    }
    assert_eq!(node.status(&key.token(&json!({}))).await, 200);
    assert!(metrics(&node).contains("plimsoll_tokens_refused_total{reason=\"audience\"} 2\n"), "{}", metrics(&node));

    let status = cluster_status(&node).await;
    assert_eq!(status["issuers"], json!([{"url": ISSUER, "keys": 1}]));
    let [refused] = &status["refused_tokens"].as_array().unwrap()[..] else { panic!("{status}") };
    assert!(refused["last_cause"].as_str().unwrap().contains("`aud` is \"vault\""), "{refused}");
    assert!(token.split('.').all(|part| !status.to_string().contains(part)));
    sleep(Duration::from_mins(61)).await;
    assert_eq!(cluster_status(&node).await["refused_tokens"], Value::Null);
}

#[tokio::test(start_paused = true)]
async fn the_operator_of_one_tenant_sees_no_claims_that_may_be_of_another() {
    let key = Key::new("one");
    let token = key.token(&json!({"sub": "their-project"}));
    for (other_rule, is_shown) in [(String::new(), true), (CI_RULE.replace("acme", "other"), false)] {
        let node = Node::with(&Server::with(&[key.jwk()]), &format!("{CI_RULE}{other_rule}"), &[]);
        assert_eq!(node.status(&token).await, 403);
        let refused = node.app.access.issuers().recent_refusals(|tenant| tenant == "acme");
        assert_eq!(refused[0].last_cause.contains("their-project"), is_shown, "{refused:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_issuer_without_a_usable_key_shows_in_the_status_and_the_metric() {
    let short = json!({"kty": "RSA", "kid": "short", "n": encoded([0xff; 128]), "e": "AQAB"});
    let node = Node::with(&Server::with(&[short]), CI_RULE, &["acme:operator:admin".to_owned()]);
    sleep(Duration::from_secs(1)).await;
    let status = cluster_status(&node).await;
    let cause = "the issuer publishes no usable key: the key \"short\" has fewer than 2048 bits";
    assert_eq!(status["issuers"], json!([{"url": ISSUER, "keys": 0, "trouble": cause}]));
    assert!(status["trouble"].as_str().unwrap().contains("has no usable key"), "{status}");
    assert!(metrics(&node).contains(&format!("plimsoll_issuer_failing{{issuer=\"{ISSUER}\"}} 1\n")));
}
