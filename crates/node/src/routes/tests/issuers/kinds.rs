//! An issuer signs more than access tokens with its keys, and publishes more than keys for signatures.

use super::*;

/// <https://github.com/Flowfin/jellyfin-plugin-sso/issues/1317>, <https://github.com/3scale/APIcast/issues/643>
#[tokio::test(start_paused = true)]
async fn a_logout_token_a_refresh_token_and_a_token_that_is_bound_to_a_key_give_no_access() {
    let key = Key::new("one");
    let node = Node::start(&Server::with(&[key.jwk()]));
    let typed = |typ: &str| key.sign(&json!({"alg": "ES256", "typ": typ}), &claims(&json!({})));
    let logout = json!({"events": {"http://schemas.openid.net/event/backchannel-logout": {}}});
    for (token, words) in [
        (typed("logout+jwt"), "`typ` of its header is \"logout+jwt\""),
        (typed("application/SecEvent+JWT"), "secevent+jwt"),
        (key.token(&json!({"typ": "Refresh"})), "its claim `typ` is \"Refresh\""),
        (key.token(&logout), "tells of a logout"),
        (key.token(&json!({"cnf": {"jkt": "thumbprint"}})), "`cnf`"),
    ] {
        let (status, detail) = node.read(&token).await;
        assert!(status == 401 && detail.contains(words), "{status} {detail}");
    }
    assert_eq!(node.status(&key.token(&json!({"typ": "Bearer"}))).await, 200);
    for typ in ["JWT", "at+jwt", "JOSE"] {
        assert_eq!(node.status(&typed(typ)).await, 200, "{typ}");
    }
}

/// <https://github.com/auth0/node-jsonwebtoken/issues/1004>
#[tokio::test(start_paused = true)]
async fn token_type_keeps_id_tokens_out() {
    let key = Key::new("one");
    let node = Node::with(&Server::with(&[key.jwk()]), &format!("token_type = 'at+jwt'\n{CI_RULE}"), &[]);
    let typed = |typ: &str| key.sign(&json!({"alg": "ES256", "typ": typ}), &claims(&json!({})));
    assert_eq!(node.status(&typed("application/at+JWT")).await, 200);
    assert_eq!([node.status(&typed("JWT")).await, node.status(&key.token(&json!({}))).await], [401; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_key_whose_operations_lack_verify_signs_nothing() {
    let [encrypts, verifies] = ["encrypts", "verifies"].map(Key::new);
    let with_operation = |key: &Key, operation: &str| {
        let mut jwk = key.jwk();
        jwk["key_ops"] = json!([operation]);
        jwk
    };
    let node = Node::start(&Server::with(&[with_operation(&encrypts, "encrypt"), with_operation(&verifies, "verify")]));
    assert_eq!(node.status(&verifies.token(&json!({}))).await, 200);
    let (status, detail) = node.read(&encrypts.token(&json!({}))).await;
    assert!(status == 401 && detail.contains("`key_ops`"), "{detail}");
}
