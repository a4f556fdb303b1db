//! Each route of the OpenAPI description, with each scope, as an API token, a managed token and a JWT, and with the operator token.

use tokio::time::timeout;

use super::*;
use crate::cluster_key::{ClusterKey, ClusterKeys};
use crate::routes::openapi_json;

const SCOPES: [&str; 9] = [
    "read",
    "write",
    "admin",
    "backup",
    "metrics",
    "projections:read",
    "projections:write",
    "projections:repair",
    "tokens",
];

/// The scopes that open a route, as the manual has them.
fn opened_by(method: &str, path: &str) -> &'static [&'static str] {
    match (method, path.split('/').nth(1).unwrap()) {
        _ if is_repair(method, path) => &["write", "projections:repair"],
        ("POST", "projections") if path != "/projections/cursors" => &["write", "projections:write"],
        (_, "projection" | "projections" | "conflicts" | "statuses" | "status-groups" | "retirements" | "nodes") => {
            &["read", "projections:read"]
        }
        ("GET", "writes" | "attribute-values" | "attribute-names") => &["read", "projections:read"],
        ("POST", _) if path == "/writes/erase" => &["admin"],
        (_, "whoami" | "client") => &SCOPES,
        (_, "metrics") => &["metrics"],
        (_, "backup") => &["backup"],
        (_, "tokens") => &["tokens"],
        (_, "cluster") => &["admin"],
        ("DELETE", _) if path == "/packages/{id}" => &["admin"],
        ("PUT", _) if path == "/validation/queues/{queue}" => &["admin"],
        ("GET", _) => &["read"],
        _ => &["write"],
    }
}

/// Whether a route deletes, undeletes, undoes or redoes.
pub(super) fn is_repair(method: &str, path: &str) -> bool {
    match method {
        "DELETE" => path.starts_with("/projection"),
        "POST" => path.ends_with("/undelete") || matches!(path, "/retirements" | "/writes/undo" | "/writes/redo"),
        _ => false,
    }
}

/// Probes need no token, and webhooks have signatures.
pub(super) fn routes_with_tokens() -> Vec<(String, String)> {
    let description: Value = serde_json::from_str(&openapi_json()).unwrap();
    let paths = description["paths"].as_object().unwrap().iter();
    let paths = paths.filter(|(path, _)| !path.ends_with('z') && !path.starts_with("/webhooks/"));
    let routes = paths
        .flat_map(|(path, item)| item.as_object().unwrap().keys().map(|method| (method.to_uppercase(), path.clone())));
    routes.collect()
}

pub(super) fn example_of(path: &str) -> String {
    let query = if path.split('/').nth(1) == Some("projection") { "?artifact_id=1" } else { "" };
    Vec::from_iter(path.split('/').map(|segment| if segment.starts_with('{') { "1" } else { segment })).join("/")
        + query
}

#[tokio::test(start_paused = true)]
async fn each_route_is_open_to_its_scopes_only_with_each_kind_of_token() {
    let key = Key::new("one");
    let secret = |scope: &str| format!("secret-{}", scope.replace(':', "-"));
    let rule = |scope| format!("[[rules]]\nclaims = {{ sub = '{scope}' }}\ntenant = 'acme'\nscopes = ['{scope}']\n");
    let api_tokens = SCOPES.map(|scope| format!("acme:{}:{scope}", secret(scope)));
    let node = Node::with(&Server::with(&[key.jwk()]), &SCOPES.map(rule).concat(), &api_tokens);
    let cluster_key = ClusterKey::new([1; 32]);
    node.app.access.set_cluster_keys(&ClusterKeys::parse(&cluster_key.reveal()).unwrap());
    let mut managed = Vec::new();
    for scope in SCOPES {
        let request = json!({"name": scope, "tenant": "acme", "scopes": [scope]});
        let (_, created) = managed_tokens::call(&node, "POST", "/tokens", &request).await;
        managed.push(created["secret"].as_str().unwrap().to_owned());
    }
    let status = async |method: &str, path: &str, token: &str| {
        let request = node.begin(Request::builder().method(method).uri(example_of(path)), token, Body::empty());
        timeout(Duration::from_secs(5), request).await.unwrap().status().as_u16()
    };
    let routes = routes_with_tokens();
    assert!(routes.len() > 90, "{routes:?}");
    let mut wrong = Vec::new();
    for (method, path) in routes {
        let is_for_operators =
            matches!(path.split('/').nth(1), Some("cluster" | "tokens" | "backup" | "client" | "whoami"));
        let mut tokens = vec![
            ("the operator token", cluster_key.operator_token(), (!is_for_operators).then_some(403)),
            ("the operator token of another key", ClusterKey::new([2; 32]).operator_token(), Some(401)),
            ("the cluster key", cluster_key.reveal(), Some(401)),
            ("an unknown secret", "unknown".to_owned(), Some(401)),
            (
                "an expired JWT",
                key.token(&json!({"sub": opened_by(&method, &path).first().unwrap_or(&"write"), "exp": NOW})),
                Some(401),
            ),
            ("a JWT without a rule", key.token(&json!({"sub": "nobody"})), Some(403)),
        ];
        for (scope, managed) in SCOPES.into_iter().zip(&managed) {
            let refusal = (!opened_by(&method, &path).contains(&scope)).then_some(403);
            tokens.push((scope, managed.clone(), refusal));
            tokens.extend([(scope, secret(scope), refusal), (scope, key.token(&json!({"sub": scope})), refusal)]);
        }
        for (name, token, refusal) in tokens {
            let found = status(&method, &path, &token).await;
            if Some(found).filter(|found| matches!(found, 401 | 403)) != refusal {
                wrong.push(format!("{method} {path} with {name}: {found}"));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
