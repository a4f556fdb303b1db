//! Keys come and go, and so does the issuer.

use super::*;

const DAY: u64 = 86_400;

fn lasting(key: &Key) -> String {
    key.token(&json!({"exp": NOW + DAY}))
}

#[tokio::test(start_paused = true)]
async fn the_first_token_of_a_new_key_passes_and_unknown_keys_cause_one_fetch_a_minute() {
    let [old, new, newer] = ["old", "new", "newer"].map(Key::new);
    let server = Server::with(&[old.jwk()]);
    let node = Node::start(&server);
    sleep(Duration::from_secs(1)).await;
    assert_eq!((node.status(&lasting(&old)).await, server.fetches()), (200, 1));

    server.publish(&[old.jwk(), new.jwk()]);
    let token = lasting(&new);
    let statuses = futures_util::future::join_all([(); 20].map(|()| node.status(&token))).await;
    assert_eq!((statuses, server.fetches()), (vec![200; 20], 2));

    server.publish(&[new.jwk(), newer.jwk()]);
    for _ in 0..58 {
        assert_eq!(node.status(&lasting(&newer)).await, 401);
        sleep(Duration::from_secs(1)).await;
    }
    assert_eq!(server.fetches(), 2);
    sleep(Duration::from_secs(2)).await;
    assert_eq!((node.status(&lasting(&newer)).await, server.fetches()), (200, 3));
}

#[tokio::test(start_paused = true)]
async fn a_rotation_is_also_picked_up_if_keys_have_no_id() {
    let [old, new] = ["old", "new"].map(Key::new);
    let server = Server::with(&[old.jwk()]);
    let node = Node::start(&server);
    for key in [old, new] {
        let mut jwk = key.jwk();
        jwk.as_object_mut().unwrap().remove("kid");
        server.publish(&[jwk]);
        sleep(Duration::from_secs(61)).await;
        assert_eq!(node.status(&key.sign(&json!({"alg": "ES256"}), &claims(&json!({})))).await, 200);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_key_under_the_old_id_passes_at_once_and_ends_the_old_key() {
    let [old, new] = ["main", "main"].map(Key::new);
    let server = Server::with(&[old.jwk()]);
    let node = Node::start(&server);
    assert_eq!(node.status(&lasting(&old)).await, 200);
    server.publish(&[new.jwk()]);
    assert_eq!(node.status(&lasting(&new)).await, 200);
    for _ in 0..20 {
        assert_eq!(node.read(&lasting(&old)).await, (401, "the token's signature is wrong".to_owned()));
    }
    assert_eq!(server.fetches(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_wrong_signature_does_not_hold_up_the_first_token_of_a_new_key() {
    let [old, forged, new] = ["old", "old", "new"].map(Key::new);
    let server = Server::with(&[old.jwk()]);
    let node = Node::start(&server);
    sleep(Duration::from_secs(1)).await;
    assert_eq!(node.status(&lasting(&forged)).await, 401);
    server.publish(&[old.jwk(), new.jwk()]);
    assert_eq!((node.status(&lasting(&new)).await, server.fetches()), (200, 3));
}

#[tokio::test(start_paused = true)]
async fn a_key_that_was_withdrawn_during_a_sleep_ends_on_waking_and_without_the_issuer_the_keys_stay() {
    let [leaked, sound] = ["leaked", "sound"].map(Key::new);
    let server = Server::with(&[leaked.jwk(), sound.jwk()]);
    let node = Node::start(&server);
    let tokens = [lasting(&leaked), lasting(&sound)];
    assert_eq!(node.status(&tokens[0]).await, 200);
    server.publish(&[sound.jwk()]);
    *node.slept.lock() += Duration::from_hours(2);
    assert_eq!([node.status(&tokens[0]).await, node.status(&tokens[1]).await], [401, 200]);

    server.0.lock().keys = None;
    *node.slept.lock() += Duration::from_hours(2);
    assert_eq!(node.status(&tokens[1]).await, 200);
}

#[tokio::test(start_paused = true)]
async fn only_the_configured_server_gets_the_token_for_fetching() {
    let (key, file) = (Key::new("one"), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, "secret").unwrap();
    let server = Server::with(&[key.jwk()]);
    server.0.lock().keys_url = Some("http://127.0.0.2/keys");
    let node = Node::with(&server, &format!("token_file = {:?}\n{CI_RULE}", file.path()), &[]);
    assert_eq!(node.status(&lasting(&key)).await, 200);
    assert_eq!(server.0.lock().authorized, ["localhost:80/.well-known/openid-configuration"]);
}

#[tokio::test(start_paused = true)]
async fn a_withdrawn_key_ends_its_tokens_and_their_streams_within_a_quarter_of_an_hour() {
    let leaked = Key::new("leaked");
    for remaining in [vec![Key::new("new").jwk()], Vec::new()] {
        let server = Server::with(&[leaked.jwk()]);
        let (node, started, token) = (Node::start(&server), Instant::now(), lasting(&leaked));
        let changes = node.begin(Request::get("/projections/changes"), &token, Body::empty()).await;
        assert_eq!(changes.status(), 200);
        server.publish(&remaining);
        text_of(changes).await;
        assert!((840..=900).contains(&started.elapsed().as_secs()), "{:?}", started.elapsed());
        assert_eq!(node.status(&token).await, 401);
    }
}

#[tokio::test(start_paused = true)]
async fn the_keys_outlast_every_failure_of_the_issuer_which_status_and_metrics_show() {
    let key = Key::new("one");
    let server = Server::with(&[key.jwk()]);
    let node = Node::start(&server);
    let issuers = node.app.access.issuers();
    assert_eq!((node.status(&lasting(&key)).await, issuers.trouble()), (200, None));
    let failures = [Some((503, "{}")), Some((200, "<html>")), Some((200, "{}")), Some((302, "")), None];
    for failure in failures {
        server.0.lock().keys = failure.map(|(status, body)| (status, body.to_owned()));
        sleep(Duration::from_mins(16)).await;
        assert_eq!(node.status(&lasting(&key)).await, 200, "{failure:?}");
        // It may be a new key, which another node knows.
        assert_eq!(node.status(&lasting(&Key::new("two"))).await, 503, "{failure:?}");
        assert_eq!(issuers.trouble().unwrap(), "cannot fetch the keys of an issuer: see the log");
    }
    let mut metrics = String::new();
    issuers.render_metrics(&mut metrics);
    for name in ["keys", "failing"] {
        assert!(metrics.contains(&format!("plimsoll_issuer_{name}{{issuer=\"{ISSUER}\"}} 1\n")), "{metrics}");
    }
    server.publish(&[key.jwk()]);
    sleep(Duration::from_secs(61)).await;
    assert_eq!(issuers.trouble(), None);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_before_its_issuer_accepts_tokens_once_that_is_up() {
    let (key, server) = (Key::new("one"), Server::default());
    let node = Node::start(&server);
    let (status, detail) = node.read(&lasting(&key)).await;
    assert!(status == 503 && detail.contains("cannot fetch the keys"), "{detail}");
    server.publish(&[key.jwk()]);
    sleep(Duration::from_secs(61)).await;
    assert_eq!(node.status(&lasting(&key)).await, 200);
}
