//! An OpenID Connect issuer on loopback, with one key.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

use data_encoding::BASE64URL_NOPAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};

/// It serves until it is shut down or dropped.
#[derive(Debug)]
pub struct Issuer {
    address: SocketAddr,
    key: EcdsaKeyPair,
    is_down: Arc<AtomicBool>,
}

impl Issuer {
    /// # Panics
    /// If there is no free port.
    #[must_use]
    pub fn start() -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).expect("there is entropy");
        let key = EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).expect("it was just made");
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("it listens");
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let jwk = json!({"kty": "EC", "crv": "P-256", "kid": "one", "x": BASE64URL_NOPAD.encode(x), "y": BASE64URL_NOPAD.encode(y)});
        let is_down = Arc::new(AtomicBool::new(false));
        let issuer = Self { address, key, is_down: Arc::clone(&is_down) };
        let discovery = json!({"issuer": issuer.url(), "jwks_uri": format!("{}/keys", issuer.url())});
        thread::spawn(move || {
            for stream in listener.incoming().flatten().take_while(|_| !is_down.load(Ordering::SeqCst)) {
                answer(stream, &discovery, &json!({"keys": [jwk]}));
            }
        });
        issuer
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The settings with which a node gives these scopes of the tenant `acme` to its tokens.
    #[must_use]
    pub fn settings(&self, scopes: &[&str]) -> String {
        let rule = format!("claims = {{ sub = 'ci' }}\ntenant = 'acme'\nscopes = {scopes:?}");
        format!("[[issuers]]\nurl = '{}'\naudience = 'plimsoll'\n[[issuers.rules]]\n{rule}\n", self.url())
    }

    /// A token of the subject `ci`, as long as that of a pod in Kubernetes.
    ///
    /// # Panics
    /// If the machine's clock is before 1970.
    #[must_use]
    pub fn token(&self, lifetime_s: u64) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970").as_secs();
        let claims = json!({"iss": self.url(), "aud": "plimsoll", "sub": "ci", "exp": now + lifetime_s, "more": "x".repeat(700)});
        let [header, claims] = [json!({"alg": "ES256", "kid": "one"}), claims]
            .map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes()));
        let message = format!("{header}.{claims}");
        let signature = self.key.sign(&SystemRandom::new(), message.as_bytes()).expect("there is entropy");
        format!("{message}.{}", BASE64URL_NOPAD.encode(signature.as_ref()))
    }

    /// Closes its port. It can still sign tokens.
    pub fn shut_down(&self) {
        if !self.is_down.swap(true, Ordering::SeqCst) {
            drop(TcpStream::connect(self.address));
        }
    }
}

impl Drop for Issuer {
    fn drop(&mut self) {
        self.shut_down();
    }
}

fn answer(mut stream: TcpStream, discovery: &Value, keys: &Value) {
    let head: Vec<_> =
        BufReader::new(&stream).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let body = if head.first().is_some_and(|line| line.contains("/keys")) { keys } else { discovery }.to_string();
    // The node may have been killed.
    let _ = write!(stream, "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
}
