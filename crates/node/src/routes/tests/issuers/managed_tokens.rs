//! The rules and limits of the routes below `/tokens`.

use plimsoll_domain::tokens::{TokenEntry, TokenId, VALID_TOKENS_MAX};
use plimsoll_server::http::api_token::session_secret;

use super::*;

fn start() -> Node {
    Node::with(&Server::default(), CI_RULE, &["operators:secret-tokens:tokens".to_owned()])
}

pub(super) async fn call(node: &Node, method: &str, path: &str, body: &Value) -> (u16, Value) {
    let request = Request::builder().method(method).uri(path).header("content-type", "application/json");
    let response = node.begin(request, "secret-tokens", Body::from(body.to_string())).await;
    (response.status().as_u16(), serde_json::from_str(&text_of(response).await).unwrap())
}

fn reader() -> Value {
    json!({"name": "ctrl", "tenant": "acme", "scopes": ["read"]})
}

#[tokio::test(start_paused = true)]
async fn an_invalid_token_is_refused_with_its_field() {
    let node = start();
    let mistakes = [
        ("name", json!("")),
        ("tenant", json!("Acme")),
        ("scopes", json!([])),
        ("scopes", json!(["cluster"])),
        ("expires_in_s", json!(0)),
        ("expires_in_s", json!(u64::MAX)),
    ];
    for (field, value) in mistakes {
        let mut body = reader();
        body[field] = value;
        let (status, problem) = call(&node, "POST", "/tokens", &body).await;
        assert_eq!((status, problem["field"].as_str()), (422, Some(field)), "{problem}");
    }
    assert_eq!(call(&node, "DELETE", "/tokens/0123456789abcdef", &Value::Null).await.0, 404);
    assert!(node.app.managed_tokens.read().set.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_cookie_of_a_console_session_is_no_api_token() {
    let node = start();
    let (_, created) = call(&node, "POST", "/tokens", &reader()).await;
    let secret = created["secret"].as_str().unwrap();
    assert_eq!(node.status(secret).await, 200);
    assert_eq!(node.status(&session_secret(secret)).await, 401);
}

#[tokio::test(start_paused = true)]
async fn at_the_limit_all_tokens_are_listed_and_a_revocation_makes_room() {
    let node = start();
    call(&node, "POST", "/tokens", &reader()).await;
    let first = node.app.managed_tokens.read().set.after(None).next().unwrap().clone();
    let copies = (1..VALID_TOKENS_MAX as u64).map(|number| TokenEntry { id: TokenId::new(number), ..first.clone() });
    node.app.managed_tokens.merge(copies.collect()).await.unwrap();
    assert_eq!(call(&node, "POST", "/tokens", &reader()).await.0, 507);

    let mut listed = 0;
    let mut next = Some("/tokens?limit=1000".to_owned());
    while let Some(path) = next {
        let (_, page) = call(&node, "GET", &path, &Value::Null).await;
        listed += page["items"].as_array().unwrap().len();
        next = page["next"].as_str().map(|next| format!("/tokens?limit=1000&page={next}"));
    }
    assert_eq!(listed, VALID_TOKENS_MAX + 1);

    assert_eq!(call(&node, "DELETE", &format!("/tokens/{}", first.id), &Value::Null).await.0, 200);
    assert_eq!(call(&node, "POST", "/tokens", &reader()).await.0, 201);
}
