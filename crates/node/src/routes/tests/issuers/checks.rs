//! The checks of a token, and the end of what it has opened.

use futures_util::{StreamExt as _, stream};
use ring::hmac;
use ring::signature::{ECDSA_P384_SHA384_FIXED_SIGNING, Ed25519KeyPair};

use super::*;

#[tokio::test(start_paused = true)]
async fn a_refusal_names_the_check_that_has_failed_and_never_has_the_token() {
    let key = Key::new("one");
    let node = Node::start(&Server::with(&[key.jwk()]));
    let good = key.token(&json!({}));
    let parts: Vec<_> = good.split('.').collect();
    let with_header =
        |header: Value, signature: &str| format!("{}.{}.{signature}", encoded(header.to_string()), parts[1]);
    let cases = [
        (key.token(&json!({"exp": NOW})), 401, "expired at 2026-04-12T13:20:00Z"),
        (key.token(&json!({"exp": null})), 401, "`exp` is missing"),
        (key.token(&json!({"exp": "never"})), 401, "`exp` is missing or malformed"),
        (key.token(&json!({"nbf": NOW + 300})), 401, "not valid before"),
        (key.token(&json!({"aud": "vault"})), 401, "`aud` is \"vault\", and must have \"plimsoll\""),
        (key.token(&json!({"aud": []})), 401, "another audience"),
        (key.token(&json!({"aud": null})), 401, "another audience"),
        (key.token(&json!({"iss": "http://localhost/"})), 401, "trust the token's issuer, \"http://localhost/\""),
        (key.token(&json!({"iss": null})), 401, "`iss` is missing"),
        (
            key.token(&json!({"sub": "ci\nother"})),
            403,
            "no rule of the issuer http://localhost matches its claims: sub is \"ci\\nother\"",
        ),
        (key.token(&json!({"padding": "x".repeat(16 << 10)})), 401, "longer than 16384 bytes"),
        (with_header(json!({"alg": "none", "kid": "one"}), ""), 401, "algorithm"),
        (with_header(json!({"alg": "RS256", "kid": "one"}), parts[2]), 401, "signature is wrong"),
        (
            key.sign(&json!({"alg": "ES256", "kid": "one", "crit": ["x"], "x": 1}), &claims(&json!({}))),
            401,
            "extension",
        ),
        (
            format!("{}.{}.{}", parts[0], encoded(claims(&json!({"exp": NOW + 601})).to_string()), parts[2]),
            401,
            "signature is wrong",
        ),
        (format!("{}.{}.", parts[0], parts[1]), 401, "signature is wrong"),
        (Key::new("one").token(&json!({})), 401, "signature is wrong"),
        (Key::new("two").token(&json!({})), 401, "has no key that fits the token's signature, whose `kid` is \"two\""),
        ("a.b.c".to_owned(), 401, "does not know the token"),
    ];
    assert_eq!(node.status(&good).await, 200);
    for (token, status, words) in cases {
        let (found, detail) = node.read(&token).await;
        assert!(found == status && detail.contains(words), "expected {status} {words}, found {found} {detail}");
        assert!(token.split('.').all(|part| part.len() < 8 || !detail.contains(part)), "{detail}");
    }
}

#[tokio::test(start_paused = true)]
async fn tokens_pass_in_the_forms_that_real_issuers_give_them() {
    let key = Key::new("one");
    let node = Node::start(&Server::with(&[key.jwk()]));
    let changes = [
        json!({"aud": ["vault", "plimsoll"]}),
        json!({"exp": 1_776_000_600.5}),
        // The clock of the issuer is ahead.
        json!({"iat": NOW + 30, "nbf": NOW + 30}),
        json!({"groups": vec!["0c69d17d-4d8e-84cc-0ce0-37cca63b7579"; 200]}),
    ];
    for changes in changes {
        assert_eq!(node.read(&key.token(&changes)).await, (200, String::new()), "{changes}");
    }
    assert_eq!(node.status(&key.sign(&json!({"alg": "ES256", "typ": "at+jwt"}), &claims(&json!({})))).await, 200);
}

#[tokio::test(start_paused = true)]
async fn rsa_signatures_of_openssl_pass_also_if_the_modulus_has_a_sign_byte_and_padding() {
    let signed: Value = serde_json::from_str(include_str!("signed_by_openssl.json")).unwrap();
    let modulus = BASE64URL_NOPAD.decode(signed["n"].as_str().unwrap().as_bytes()).unwrap();
    let sloppy = data_encoding::BASE64URL.encode(&[&[0], modulus.as_slice()].concat());
    for n in [encoded(&modulus), sloppy] {
        let node = Node::start(&Server::with(&[json!({"kty": "RSA", "n": n, "e": "AQAB"})]));
        for (algorithm, token) in signed["tokens"].as_object().unwrap() {
            assert_eq!(node.status(token.as_str().unwrap()).await, 200, "{algorithm}");
        }
    }
    let node = Node::start(&Server::with(&[json!({"kty": "RSA", "alg": "RS256", "n": signed["n"], "e": "AQAB"})]));
    assert_eq!(node.status(signed["tokens"]["RS256"].as_str().unwrap()).await, 200);
    assert_eq!(node.status(signed["tokens"]["PS256"].as_str().unwrap()).await, 401, "the key is for another algorithm");
}

#[tokio::test(start_paused = true)]
async fn es384_and_eddsa_pass() {
    let (algorithm, random) = (&ECDSA_P384_SHA384_FIXED_SIGNING, SystemRandom::new());
    let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    let p384 = Key { id: "p384", pair: EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).unwrap() };
    let (x, y) = p384.pair.public_key().as_ref()[1..].split_at(48);
    let edwards = Ed25519KeyPair::from_seed_unchecked(&[7; 32]).unwrap();
    let node = Node::start(&Server::with(&[
        json!({"kty": "EC", "crv": "P-384", "x": encoded(x), "y": encoded(y)}),
        json!({"kty": "OKP", "crv": "Ed25519", "x": encoded(edwards.public_key())}),
    ]));
    assert_eq!(node.status(&p384.sign(&json!({"alg": "ES384"}), &claims(&json!({})))).await, 200);
    let message = format!("{}.{}", encoded(r#"{"alg":"EdDSA"}"#), encoded(claims(&json!({})).to_string()));
    assert_eq!(node.status(&format!("{message}.{}", encoded(edwards.sign(message.as_bytes())))).await, 200);
}

#[tokio::test(start_paused = true)]
async fn unusable_keys_do_not_spoil_the_set_and_sign_nothing() {
    let [key, for_encryption] = ["one", "two"].map(Key::new);
    let mut encrypts = for_encryption.jwk();
    encrypts["use"] = json!("enc");
    let others = [
        json!({"kty": "oct", "kid": "shared", "k": encoded("secret")}),
        json!({"kty": "EC", "crv": "secp256k1", "x": "AA", "y": "AA"}),
        json!({"kty": "AKP", "alg": "ML-DSA-44", "pub": "AA"}),
        json!({"kid": 7}),
    ];
    let node = Node::start(&Server::with(&[others.as_slice(), &[encrypts, key.jwk()]].concat()));
    assert_eq!(node.status(&key.token(&json!({}))).await, 200);
    assert_eq!(node.status(&for_encryption.token(&json!({}))).await, 401);
    let message =
        format!("{}.{}", encoded(r#"{"alg":"HS256","kid":"shared"}"#), encoded(claims(&json!({})).to_string()));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), message.as_bytes());
    let (status, detail) = node.read(&format!("{message}.{}", encoded(signature))).await;
    assert!(status == 401 && detail.contains("algorithm"), "{detail}");
}

#[tokio::test(start_paused = true)]
async fn no_key_and_no_url_is_taken_from_a_token() {
    let (server, stranger) = (Server::with(&[Key::new("one").jwk()]), Key::new("two"));
    let node = Node::start(&server);
    let elsewhere = "http://127.0.0.2/keys";
    let header = json!({"alg": "ES256", "kid": "two", "jku": elsewhere, "x5u": elsewhere, "jwk": stranger.jwk()});
    assert_eq!(node.status(&stranger.sign(&header, &claims(&json!({})))).await, 401);
    assert_eq!(node.status(&stranger.token(&json!({"iss": "http://127.0.0.2"}))).await, 401);
    assert!(server.0.lock().requests.iter().all(|request| request.starts_with("localhost:80/")));
}

#[tokio::test(start_paused = true)]
async fn a_token_that_has_passed_is_refused_from_its_expiry_on_and_its_streams_end_then() {
    let key = Key::new("one");
    let (node, started) = (Node::start(&Server::with(&[key.jwk()])), Instant::now());
    let token = key.token(&json!({"exp": NOW + 22}));
    let line = r#"{"artifact_id": "a", "transition_id": "t", "status": "new", "produced_refs": []}"#;
    let lines = stream::iter([Ok::<_, io::Error>(format!("{line}\n"))]).chain(stream::pending());
    let batch = Request::post("/projections/transitions/batch").header("content-type", "application/x-ndjson");
    let batch = node.begin(batch, &token, Body::from_stream(lines)).await;
    let changes = node.begin(Request::get("/projections/changes"), &token, Body::empty()).await;
    assert_eq!([batch.status(), changes.status()], [200, 200]);

    let seconds_until_end = async |response| (text_of(response).await, started.elapsed().as_secs());
    let ((answers, batch_s), (_, changes_s)) = tokio::join!(seconds_until_end(batch), seconds_until_end(changes));
    assert_eq!([batch_s, changes_s], [22, 22]);
    let answers: Vec<Value> = answers.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(Vec::from_iter(answers.iter().map(|answer| &answer["status"])), [201, 401]);
    assert_eq!(node.status(&token).await, 401);
}

#[tokio::test(start_paused = true)]
async fn a_console_session_lasts_as_long_as_its_token_and_needs_a_scope_for_reading() {
    let key = Key::new("one");
    let page_rule = "[[rules]]\nclaims = { sub = 'page' }\ntenant = 'acme'\nscopes = ['projections:write']";
    let node = Node::with(&Server::with(&[key.jwk()]), &format!("{CI_RULE}{page_rule}"), &[]);
    let sign_in = async |token: &str| {
        node.api
            .call(Request::post("/console/sign-in").body(Body::from(format!("token={token}"))).unwrap())
            .await
            .unwrap()
    };
    let visit = async |cookie: &str| {
        let request = Request::get("/console/artifacts").header("cookie", cookie).body(Body::empty()).unwrap();
        node.api.call(request).await.unwrap().status()
    };
    let token = key.token(&json!({"exp": NOW + 20}));
    let signed_in = sign_in(&token).await;
    let cookie = signed_in.headers()["set-cookie"].to_str().unwrap().split(';').next().unwrap();
    assert_eq!(visit(cookie).await, 200);

    let of_page = key.token(&json!({"sub": "page"}));
    assert!(text_of(sign_in(&of_page).await).await.contains("needs a token with the scope read"));
    assert_eq!(visit(&format!("plimsoll_session={of_page}")).await, 401);
    let large = key.token(&json!({"padding": "x".repeat(4_000)}));
    assert!(text_of(sign_in(&large).await).await.contains("too long for the cookie"));

    let live = Request::get("/console/artifacts").header("cookie", cookie).header("accept", "text/event-stream");
    let events = text_of(node.api.call(live.body(Body::empty()).unwrap()).await.unwrap()).await;
    assert!(events.contains("it has expired") && events.ends_with("event: end\ndata:\n\n"), "{events}");
    assert_eq!(visit(cookie).await, 401);
    assert!(text_of(sign_in(&token).await).await.contains("expired at"));
}
