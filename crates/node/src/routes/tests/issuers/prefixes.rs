//! Tokens that are limited to prefixes, at every route, beside the data of another team.

mod console;
mod repairs;

use axum::http::Response;
use futures_util::future::join_all;
use plimsoll_domain::id::{NodeId, TenantId};
use plimsoll_domain::projection::{Body as FactBody, Draft, Fact, Submission};
use plimsoll_domain::timestamp::Timestamp;
use plimsoll_wire::record::v1::StoredFact;
use tokio::time::timeout;

use super::every_route::{example_of, is_repair, routes_with_tokens};
use super::*;

/// It is in every text of the other team.
const MARKER: &str = "marker";

/// They sort before, between and after the prefixes, and one begins like a prefix.
const THEIRS: [&str; 4] = ["a-marker/1", "teams/marker/1", "teams/website-marker", "z-marker/1"];
const OURS: [&str; 3] = ["shared/1", "teams/web/1", "teams/web/2"];

const ALL: &str = "secret-all";

const RULE: &str = "[[rules]]\nclaims = { sub = 'ann' }\ntenant = 'acme'\n\
                    scopes = ['projections:read', 'projections:write', 'projections:repair']\n\
                    prefixes = ['shared/', 'teams/{groups}/']\n";

struct Teams {
    node: Node,
    /// A managed token and a JWT, each for `shared/` and `teams/web/`.
    limited: [String; 2],
}

fn transition(artifact: &str, id: &str, text: &str) -> Value {
    json!({
        "artifact_id": artifact, "transition_id": id, "status": text, "title": text, "attributes": {text: text},
        "produced_refs": [{"kind": "pending", "target_repo": text, "idempotency_key": text}],
    })
}

impl Teams {
    async fn start() -> Self {
        let key = Key::new("one");
        let api_tokens = [format!("acme:{ALL}:read+write+admin"), "operators:secret-tokens:tokens".to_owned()];
        let node = Node::with(&Server::with(&[key.jwk()]), RULE, &api_tokens);
        let scopes = ["projections:read", "projections:write", "projections:repair"];
        let request = json!({"name": "web", "tenant": "acme", "scopes": scopes, "prefixes": ["teams/web/", "shared/"]});
        let (_, created) = managed_tokens::call(&node, "POST", "/tokens", &request).await;
        let limited =
            [created["secret"].as_str().unwrap().to_owned(), key.token(&json!({"sub": "ann", "groups": ["web"]}))];
        let teams = Self { node, limited };
        for artifact in THEIRS {
            teams.post(ALL, &transition(artifact, &format!("id-of-{artifact}"), MARKER)).await;
        }
        for artifact in OURS {
            teams.post(ALL, &transition(artifact, artifact, "ours")).await;
        }
        assert_eq!(teams.send("DELETE", "/projections/z-marker%2F1", ALL, "").await.0, 204);
        teams.add_conflict().await;
        teams
    }

    /// Another node has used one of their ids too.
    async fn add_conflict(&self) {
        let draft = Draft {
            artifact_id: THEIRS[0].into(),
            transition_id: "id-of-a-marker/1".into(),
            status: Some(format!("other {MARKER}")),
            ..Draft::default()
        };
        let latest = self.node.app.projections.progress().latest;
        let stamp = Timestamp { time: latest.after(Duration::from_nanos(1)), node: NodeId::new(9) };
        let fact = Fact::new(FactBody::Transition(Submission::parse(draft).unwrap().transition), stamp);
        let stored = StoredFact { tenant: TenantId::parse("acme").unwrap(), fact };
        self.node.app.projections.absorb(vec![stored]).await.unwrap()[0].as_ref().unwrap();
    }

    /// The status, and the headers with as much of the body as arrives within a second.
    async fn send(&self, method: &str, path: &str, token: &str, body: &str) -> (u16, String) {
        let media_type = if path.ends_with("/batch") { "application/x-ndjson" } else { "application/json" };
        let request = Request::builder().method(method).uri(path).header("content-type", media_type);
        let (head, mut body) = self.node.begin(request, token, Body::from(body.to_owned())).await.into_parts();
        let mut text = format!("{:?}\n", head.headers);
        while let Ok(Some(Ok(frame))) = timeout(Duration::from_secs(1), body.frame()).await {
            text.push_str(&String::from_utf8_lossy(&frame.into_data().unwrap_or_default()));
        }
        (head.status.as_u16(), text)
    }

    async fn json(&self, path: &str, token: &str) -> Value {
        let (status, text) = self.send("GET", path, token, "").await;
        assert_eq!(status, 200, "{path}: {text}");
        serde_json::from_str(text.split_once('\n').unwrap().1).unwrap()
    }

    async fn post(&self, token: &str, transition: &Value) -> (u16, String) {
        self.send("POST", "/projections/transitions", token, &transition.to_string()).await
    }

    /// The ids on all pages of a list. A page token must not name another artifact either.
    async fn listed(&self, path: &str, token: &str) -> Vec<String> {
        let mut ids = Vec::new();
        let mut address = Some(path.to_owned());
        while let Some(next) = address {
            let page = self.json(&next, token).await;
            ids.extend(
                page["items"].as_array().unwrap().iter().map(|item| item["artifact_id"].as_str().unwrap().to_owned()),
            );
            address = page["next"].as_str().map(|next| format!("{path}&page={next}"));
            let decoded =
                page["next"].as_str().and_then(|next| BASE64URL_NOPAD.decode(next.as_bytes()).ok()).unwrap_or_default();
            assert!(!String::from_utf8_lossy(&decoded).contains(MARKER), "{next}");
        }
        ids
    }

    async fn writes_of_theirs(&self) -> Vec<Value> {
        let log = self.json("/writes?limit=1000", ALL).await;
        let writes = log["items"].as_array().unwrap().iter();
        writes.filter(|write| write["artifact_id"].as_str().unwrap().contains(MARKER)).cloned().collect()
    }
}

/// What a route does for a limited token.
enum Expected {
    /// It answers each of these queries without the other team's data. An unlimited reader gets some with the first.
    Filters(Vec<String>),
    /// It is about the artifact in its address.
    ChecksArtifact,
    /// It checks each artifact in its body.
    ChecksBody,
    /// It deletes, undeletes, undoes or redoes.
    Repairs,
    /// It has no data of artifacts.
    Open,
    Refuses,
}

/// A new route must refuse limited tokens, or get a line here.
fn expected(method: &str, path: &str, start_of_feed: &str) -> Expected {
    let filters = |queries: &[&str]| Expected::Filters(queries.iter().map(ToString::to_string).collect());
    let of_lists =
        ["", "prefix=teams/", "prefix=a-", "text=mark", "attribute=marker=marker", "as_of=2100-01-01T00:00:00Z"];
    let of_log = "since=2000-01-01T00:00:00Z";
    match (method, path) {
        ("GET", "/projections") => filters(&[&of_lists[..], &["order=since", "search=mark", "limit=1"]].concat()),
        ("GET", "/status-groups" | "/attribute-names") => filters(&of_lists),
        ("GET", "/attribute-values") => Expected::Filters(of_lists.map(|query| format!("name=marker&{query}")).into()),
        ("GET", "/projections/changes") => {
            let resumed = format!("last_event_id={start_of_feed}");
            filters(&[&resumed, &format!("{resumed}&prefix=teams/"), &format!("{resumed}&prefix=a-")])
        }
        ("GET", "/conflicts" | "/retirements") => filters(&[""]),
        ("GET", "/writes") => filters(&["", "order=newest", "deletions=true", "transition_id=id-of-a-marker/1"]),
        ("GET", "/writes/feed") => filters(&[of_log, &format!("{of_log}&prefix=teams/")]),
        ("GET", _) if path.starts_with("/projection") => Expected::ChecksArtifact,
        ("POST", "/projections/cursors" | "/projections/transitions" | "/projections/transitions/batch") => {
            Expected::ChecksBody
        }
        ("GET", "/whoami" | "/nodes" | "/client" | "/metrics") => Expected::Open,
        _ if is_repair(method, path) => Expected::Repairs,
        _ => Expected::Refuses,
    }
}

fn about(path: &str, artifact: &str) -> String {
    let encoded = artifact.replace('/', "%2F");
    if path.contains('{') { path.replace("{artifact_id}", &encoded) } else { format!("{path}?artifact_id={encoded}") }
}

/// Without the headers, and without the id that the client has sent itself.
fn body_without(text: &str, artifact: &str) -> String {
    text.split_once('\n').unwrap().1.replace(artifact, "")
}

#[tokio::test(start_paused = true)]
async fn no_route_shows_or_changes_anything_outside_the_prefixes() {
    let teams = Teams::start().await;
    let before = teams.writes_of_theirs().await;
    let start_of_feed = plimsoll_storage::projection::Position { sequence: 0, ..teams.node.app.projections.position() };
    for (method, path) in routes_with_tokens() {
        for token in &teams.limited {
            let mut texts = Vec::new();
            match expected(&method, &path, &start_of_feed.to_string()) {
                Expected::Filters(queries) => {
                    for (place, query) in queries.iter().enumerate() {
                        // They ask at the same time, and then again, so they would share an index, its rows or a feed.
                        let address = format!("{path}?{query}");
                        let ask = || join_all([ALL, token, ALL].map(|token| teams.send("GET", &address, token, "")));
                        for mut answers in [ask().await, ask().await] {
                            let of_limited = if query.contains("prefix=a-") { 403 } else { 200 };
                            let statuses = Vec::from_iter(answers.iter().map(|(status, _)| *status));
                            assert_eq!(statuses, [200, of_limited, 200], "{address}: {answers:?}");
                            assert!(
                                place > 0 || (answers[0].1.contains(MARKER) && answers[2].1.contains(MARKER)),
                                "{address}"
                            );
                            // This warning repeats the reader's own filter, and denies what the others have.
                            let denial = format!(r#" has an attribute named \"{MARKER}\"."#);
                            texts.push(answers.remove(1).1.replace(&denial, ""));
                        }
                    }
                }
                Expected::ChecksArtifact => {
                    let (status, text) = teams.send("GET", &about(&path, OURS[1]), token, "").await;
                    assert_eq!(status, 200, "{path}: {text}");
                    texts.push(text);
                    let (_, of_unknown) = teams.send("GET", &about(&path, "unknown"), token, "").await;
                    for artifact in THEIRS {
                        // The first request fills the cache of cursors, which has a path of its own.
                        teams.send("GET", &about(&path, artifact), ALL, "").await;
                        let (status, text) = teams.send("GET", &about(&path, artifact), token, "").await;
                        assert_eq!(
                            (status, body_without(&text, artifact)),
                            (403, body_without(&of_unknown, "unknown"))
                        );
                    }
                }
                Expected::ChecksBody => {
                    let ask = async |artifact: &str| {
                        let is_read = path.ends_with("cursors");
                        let body = if is_read {
                            json!({"artifact_ids": [artifact]})
                        } else {
                            transition(artifact, "new", "ours")
                        };
                        body_without(&teams.send("POST", &path, token, &body.to_string()).await.1, artifact)
                    };
                    for artifact in THEIRS {
                        assert_eq!(ask(artifact).await, ask("unknown").await, "{path}");
                    }
                }
                Expected::Repairs => texts.extend(teams.try_repairs(&method, &path, token).await),
                Expected::Open => {
                    let (status, text) = teams.send("GET", &path, token, "").await;
                    assert!(!matches!(status, 401 | 403), "{path}: {text}");
                    texts.push(text);
                }
                Expected::Refuses => {
                    let body = json!({"selection": {"prefix": "teams/"}}).to_string();
                    let (status, text) = teams.send(&method, &example_of(&path), token, &body).await;
                    assert_eq!(status, 403, "{method} {path} must refuse a limited token, or be in `expected`: {text}");
                }
            }
            assert!(texts.iter().all(|text| !text.contains(MARKER)), "{method} {path}: {texts:#?}");
        }
    }
    assert_eq!(teams.writes_of_theirs().await, before);
    teams.check_console().await;
}

/// etcd refuses a list that reaches beyond a user's keys (etcd-io/etcd#8157, #10723), and Consul hides the folders above them
/// (hashicorp/consul#1747, #4513).
#[tokio::test(start_paused = true)]
async fn lists_and_counts_have_exactly_the_readable_artifacts() {
    let teams = Teams::start().await;
    let token = &teams.limited[0];
    for query in ["limit=1", "limit=2&order=since", "limit=1&as_of=2100-01-01T00:00:00Z"] {
        assert_eq!(teams.listed(&format!("/projections?{query}"), token).await, OURS, "{query}");
    }
    assert_eq!(teams.listed("/projections?prefix=teams/we", token).await, OURS[1..]);
    assert_eq!(teams.listed("/projections?prefix=teams/web/2", token).await, OURS[2..]);
    assert_eq!(teams.listed("/retirements?limit=1", token).await, [""; 0]);
    let counts = teams.json("/status-groups", token).await;
    assert_eq!((&counts["items"][0]["count"], &counts["folders"]), (&json!(3), &json!(["shared/", "teams/"])));
}

/// The events of a feed, up to the one with a text.
async fn text_until(response: Response<Body>, wanted: &str) -> String {
    let mut body = response.into_body();
    let mut text = String::new();
    while !text.contains(wanted) {
        let frame = timeout(Duration::from_secs(60), body.frame()).await.unwrap().unwrap().unwrap();
        text.push_str(&String::from_utf8_lossy(&frame.into_data().unwrap_or_default()));
        assert!(text.len() < 10_000, "{text}");
    }
    text
}

/// etcd did not check watches at first (etcd-io/etcd#7789).
#[tokio::test]
async fn one_feed_has_the_new_changes_of_all_prefixes_and_no_others() {
    let teams = Teams::start().await;
    let follow = |token| teams.node.begin(Request::get("/projections/changes"), token, Body::empty());
    let (all, limited) = (follow(ALL).await, follow(&teams.limited[0]).await);
    for artifact in THEIRS.into_iter().chain(OURS) {
        assert_eq!(teams.post(ALL, &transition(artifact, &format!("2-{artifact}"), "later")).await.0, 201);
    }
    let (all, limited) = (text_until(all, OURS[2]).await, text_until(limited, OURS[2]).await);
    assert!(THEIRS.iter().all(|artifact| all.contains(artifact)), "{all}");
    assert!(OURS.iter().all(|artifact| limited.contains(artifact)) && !limited.contains(MARKER), "{limited}");
}

#[tokio::test(start_paused = true)]
async fn a_post_outside_the_prefixes_is_refused_with_their_names() {
    let teams = Teams::start().await;
    let token = &teams.limited[1];
    let (status, text) = teams.post(token, &transition("teams/website", "t-1", "ours")).await;
    assert!(status == 403 && text.contains(r#"begin with \"shared/\" or \"teams/web/\""#), "{text}");
    let mut large = transition(OURS[0], "t-2", "ours");
    large["exceed_limits"] = true.into();
    assert_eq!(teams.post(token, &large).await.0, 403);
    let callback = json!({"artifact_id": THEIRS[0], "transition_id": "t-3", "produced_refs": [
        {"kind": "resolved", "target_repo": MARKER, "idempotency_key": MARKER, "number": 1, "url": "u", "created_at": "2026-01-01T00:00:00Z"},
    ]});
    let lines =
        [transition(OURS[0], "t-4", "ours"), callback, transition(OURS[1], "t-5", "ours")].map(|line| line.to_string());
    let (_, text) = teams.send("POST", "/projections/transitions/batch", token, &lines.join("\n")).await;
    let statuses = text.lines().skip(1).map(|line| serde_json::from_str::<Value>(line).unwrap()["status"].clone());
    assert_eq!(Vec::from_iter(statuses), [201, 403, 201]);
}

#[tokio::test(start_paused = true)]
async fn a_limited_token_neither_takes_the_ids_of_others_nor_learns_of_them() {
    let teams = Teams::start().await;
    let token = &teams.limited[0];
    let status = async |token: &str, artifact, id, text| teams.post(token, &transition(artifact, id, text)).await.0;
    assert_eq!(status(token, OURS[0], "next", "ours").await, 201);
    assert_eq!(status(ALL, THEIRS[0], "next", MARKER).await, 201);
    assert_eq!(status(ALL, THEIRS[1], "next", MARKER).await, 409, "neither post came from a limited token");
    assert_eq!(status(token, OURS[1], "next", "ours").await, 201);
    for token in [token, ALL] {
        assert_eq!(
            [status(token, OURS[0], "next", "ours").await, status(token, OURS[0], "next", "other").await],
            [200, 409]
        );
    }
    assert_eq!(teams.json("/projections/a-marker%2F1", ALL).await["transition_id"], "next");
}

#[tokio::test(start_paused = true)]
async fn a_token_learns_its_own_rights() {
    let teams = Teams::start().await;
    let prefixes = ["shared/", "teams/web/"];
    let expected = json!({
        "tenant": "acme", "author": "ann", "scopes": ["projections:read", "projections:write", "projections:repair"],
        "read_prefixes": prefixes, "write_prefixes": prefixes, "repair_prefixes": prefixes,
    });
    let mut rights = teams.json("/whoami", &teams.limited[1]).await;
    let time = rights.as_object_mut().unwrap().remove("time").unwrap();
    assert!(time.as_str().unwrap().starts_with("2026-04-12T13:2"), "{time}");
    assert_eq!(rights, expected);
    assert_eq!(teams.json("/whoami", ALL).await["write_prefixes"], json!([""]));
    assert_eq!(teams.json("/whoami", "secret-tokens").await["read_prefixes"], json!([]));
}

#[tokio::test(start_paused = true)]
async fn wrong_prefixes_are_refused_with_their_field() {
    let teams = Teams::start().await;
    let both = ["projections:read", "projections:write"];
    for (field, mut request) in [
        ("prefixes", json!({"scopes": both, "prefixes": [""]})),
        ("prefixes", json!({"scopes": both, "prefixes": []})),
        ("prefixes", json!({"scopes": both, "prefixes": ["a/", "web"]})),
        ("write_prefixes", json!({"scopes": both, "prefixes": ["a/"], "write_prefixes": ["a/web"]})),
        ("prefixes", json!({"scopes": both, "prefixes": vec!["a/"; 65]})),
        ("prefixes", json!({"scopes": ["read"], "prefixes": ["a/"]})),
        ("write_prefixes", json!({"scopes": ["projections:write", "metrics"], "write_prefixes": ["a/"]})),
        ("write_prefixes", json!({"scopes": ["projections:read"], "write_prefixes": ["a/"]})),
        ("write_prefixes", json!({"scopes": both, "prefixes": ["a/b/"], "write_prefixes": ["a/"]})),
    ] {
        (request["name"], request["tenant"]) = ("web".into(), "acme".into());
        let (status, problem) = managed_tokens::call(&teams.node, "POST", "/tokens", &request).await;
        assert_eq!((status, problem["field"].as_str()), (422, Some(field)), "{request}: {problem}");
    }
}
