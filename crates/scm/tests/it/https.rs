//! Git over https: `git http-backend` behind a server that asks for a token.

use std::fs;
use std::io::{Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use data_encoding::BASE64;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, http};
use hyper_util::rt::TokioIo;
use plimsoll_conventions::history::{Commits, Refs};
use plimsoll_scm::{Git, Repository as _, Upstream as _};
use rustls::ServerConfig;
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio_rustls::TlsAcceptor;

use crate::contract::check_git;
use crate::environment::isolate;
use crate::source::{MAIN, Source, assert_fails};

const TOKEN: &str = "secret-token";

/// Git and the node trust the server through these variables, without a setting of git.
const TRUST: [(&str, &str); 2] = [("SSL_CERT_FILE", "ca.pem"), ("GIT_SSL_CAINFO", "ca.pem")];

/// Adds a line to the file `log`.
fn log(root: &Path, line: &str) {
    writeln!(fs::File::options().create(true).append(true).open(root.join("log")).unwrap(), "{line}").unwrap();
}

/// What the server has seen since the last call: `connection`, or a request of `git` or of the `node`.
fn seen(source: &Source) -> String {
    source.sh("cat ../log; : > ../log").replace('\n', " ")
}

fn encoded_token() -> String {
    BASE64.encode(format!("x-access-token:{TOKEN}").as_bytes())
}

/// Starts the server, makes git trust it, and returns its URL.
async fn serve(source: &Source, home: &Path) -> String {
    let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
    fs::write(home.join("ca.pem"), identity.cert.pem()).unwrap();
    fs::write(home.join(".gitconfig"), format!("[http]\nsslCAInfo = {}/ca.pem\n", home.display())).unwrap();
    fs::write(source.path("token"), format!("\u{feff}{TOKEN}\r\n")).unwrap();
    source.sh("git config uploadpack.allowFilter true");
    let (chain, key) = (vec![identity.cert.der().clone()], identity.signing_key.serialize_der().try_into().unwrap());
    let tls = TlsAcceptor::from(Arc::new(
        ServerConfig::builder_with_provider(plimsoll_dial::https::crypto_provider())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(chain, key)
            .unwrap(),
    ));
    let (listener, root) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), source.path(""));
    let url = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            stream.set_nodelay(true).unwrap();
            log(&root, "connection");
            let (stream, root) = (TokioIo::new(tls.accept(stream).await.unwrap()), root.clone());
            let service = service_fn(move |request| answer(root.clone(), request));
            tokio::spawn(http1::Builder::new().serve_connection(stream, service));
        }
    });
    url
}

async fn answer(root: PathBuf, request: Request<Incoming>) -> http::Result<Response<Full<Bytes>>> {
    let ((request, body), response) = (request.into_parts(), Response::builder());
    let header = |name| request.headers.get(name).map_or("", |value| value.to_str().unwrap());
    log(&root, if header("user-agent").contains("plimsoll") { "node" } else { "git" });
    if let Some(object) = request.uri.path().strip_prefix("/objects/") {
        // Like nginx, it refuses a second `Authorization`.
        let is_allowed = request.headers.get_all("authorization").iter().eq(["Bearer download"]);
        return response.status(if is_allowed { 200 } else { 400 }).body(fs::read(root.join(object)).unwrap().into());
    }
    if header("authorization") != format!("Basic {}", encoded_token()) {
        return response.status(401).header("www-authenticate", "Basic").body(Full::default());
    }
    if request.uri.path().ends_with("/info/lfs/objects/batch") {
        body.collect().await.unwrap();
        let batch = fs::read(root.join("batch")).unwrap();
        return response.header("content-type", "application/vnd.git-lfs+json").body(batch.into());
    }
    if let Some(target) = request.uri.to_string().strip_prefix("/moved") {
        return response.status(301).header("location", target).body(Full::default());
    }
    if request.uri.query() == Some("service=git-receive-pack") && root.join("racing-head").exists() {
        fs::rename(root.join("racing-head"), root.join("source.git").join(MAIN)).unwrap();
    }
    let mut input = tempfile::tempfile().unwrap();
    input.write_all(&body.collect().await.unwrap().to_bytes()).unwrap();
    input.rewind().unwrap();
    let mut backend = Command::new("git");
    backend.arg("http-backend").stdin(input).env("GIT_PROJECT_ROOT", &root).envs([
        ("GIT_HTTP_EXPORT_ALL", "1"),
        ("REMOTE_USER", "node"),
        ("REQUEST_METHOD", request.method.as_str()),
        ("PATH_INFO", request.uri.path()),
        ("QUERY_STRING", request.uri.query().unwrap_or_default()),
        ("CONTENT_TYPE", header("content-type")),
        ("HTTP_CONTENT_ENCODING", header("content-encoding")),
        ("GIT_PROTOCOL", header("git-protocol")),
    ]);
    let mut head = backend.output().await.unwrap().stdout;
    let body = head.split_off(head.windows(4).position(|bytes| bytes == b"\r\n\r\n").unwrap() + 4);
    fs::write(root.join("last-answer"), &body).unwrap();
    let headers = str::from_utf8(&head).unwrap().lines().filter_map(|line| line.split_once(": "));
    headers.fold(response, |response, (name, value)| response.header(name, value)).body(body.into())
}

#[tokio::test]
async fn https_keeps_the_contract_and_the_token_off_the_disk() {
    let Some(home) = isolate(&[]) else { return };
    let source = Source::new();
    check_git(&source, &format!("{}/source.git", serve(&source, &home).await)).await;
    assert_eq!(source.sh(&format!("grep -rl -e {TOKEN} -e {} ..", encoded_token())), "../token");
}

#[tokio::test]
async fn the_token_is_read_at_each_call_and_stays_secret() {
    let Some(home) = isolate(&[]) else { return };
    let source = Source::with_format("sha256");
    let (head, server) = (source.commit("a"), serve(&source, &home).await);
    let at = |url: &str| Git::new(&format!("{url}/source.git"), source.path("mirror"), Some(source.path("token")));
    let git = at(&server);
    for (token, cause) in [("expired", "the server refuses the token"), ("", "one line"), ("a1\nb2", "one line")] {
        fs::write(source.path("token"), token).unwrap();
        assert_fails(git.refs(&[MAIN]).await, cause);
    }
    fs::write(source.path("token"), format!("x-access-token:{TOKEN}")).unwrap();
    assert_eq!(git.refs(&[MAIN]).await.unwrap()[MAIN], head);
    assert_fails(at(&format!("{server}/moved")).refs(&[MAIN]).await, "error: 301");
    assert_fails(at(&server.replace("https", "http")).refs(&[MAIN]).await, "needs an https URL");
    source.hook(&format!("echo {TOKEN} may not push; exit 1"));
    assert_fails(git.move_ref("refs/heads/green", None, &head, MAIN).await, "*** may not push");
}

#[tokio::test]
async fn a_poll_is_one_request_without_git_and_finds_each_change() {
    let Some(home) = isolate(&TRUST) else { return };
    let source = Source::new();
    let (first, server) = (source.commit("a"), serve(&source, &home).await);
    fs::remove_file(home.join(".gitconfig")).unwrap();
    let git = Git::new(&format!("{server}/source.git"), source.path("mirror"), Some(source.path("token")));
    let (mut refs, mut commits) = (Refs::default(), Commits::new(None));
    for change in ["git tag -am Release v1", "git branch größe", "git symbolic-ref HEAD refs/heads/größe"] {
        source.sh(change);
        (refs, commits) = git.fetch(&refs, &commits).await.unwrap().expect(change);
        seen(&source);
        assert!(git.fetch(&refs, &commits).await.unwrap().is_none());
        assert_eq!(seen(&source), "node", "after {change}");
    }
    assert_eq!(refs.default_branch.as_deref(), Some("größe"));
    let second = source.commit("b");
    assert_eq!(git.refs(&[MAIN]).await.unwrap()[MAIN], second);
    assert_eq!(git.tag("v1").await, Ok(Some(first)));
    assert_eq!(seen(&source), "node node");

    for _ in 0..8 {
        tokio::time::pause();
        tokio::time::advance(std::time::Duration::from_secs(40)).await;
        tokio::time::resume();
        git.refs(&[MAIN]).await.unwrap();
    }
    assert_eq!(seen(&source).matches("connection").count(), 1, "a connection in use is replaced after five minutes");

    fs::write(source.path("token"), "expired").unwrap();
    assert_fails(git.refs(&[MAIN]).await, "the server refuses the token");
}

#[tokio::test]
async fn git_lists_what_the_node_cannot() {
    let Some(home) = isolate(&TRUST) else { return };
    let source = Source::with_format("sha256");
    let (head, server) = (source.commit("a"), serve(&source, &home).await);
    fs::remove_file(home.join(".gitconfig")).unwrap();
    let git = Git::new(&format!("{server}/source.git"), source.path("mirror"), Some(source.path("token")));
    for expected in ["connection node connection git git", "connection git git"] {
        assert_eq!(git.refs(&[MAIN]).await.unwrap()[MAIN], head);
        assert_eq!(seen(&source), expected);
    }
}

#[tokio::test]
async fn only_git_connects_if_it_has_settings_for_that() {
    let Some(home) = isolate(&TRUST) else { return };
    let source = Source::new();
    let (head, server) = (source.commit("a"), serve(&source, &home).await);
    for setting in [
        "[http]\nsslVersion = tlsv1.3\n",
        "[url \"/srv/\"]\ninsteadOf = other:\n",
        "[includeIf \"gitdir:/srv/\"]\npath = other\n",
    ] {
        fs::write(home.join(".gitconfig"), setting).unwrap();
        let git = Git::new(&format!("{server}/source.git"), source.path("mirror"), Some(source.path("token")));
        assert_eq!(git.refs(&[MAIN]).await.unwrap()[MAIN], head);
        assert_eq!(seen(&source), "connection git git", "{setting}");
    }
}

#[tokio::test]
async fn the_refs_of_pull_requests_are_not_transferred() {
    let Some(home) = isolate(&[]) else { return };
    let source = Source::new();
    let (head, server) = (source.commit("a"), serve(&source, &home).await);
    source.sh(&format!("(seq -f '{head} refs/heads/%g' 1000; seq -f '{head} refs/pull/%g/head' 100000) > packed-refs"));
    let names: Vec<String> = (1..=1_000).map(|number| format!("refs/heads/{number}")).collect();
    let git = Git::new(&format!("{server}/source.git"), source.path("mirror"), Some(source.path("token")));
    assert_eq!(git.refs(&Vec::from_iter(names.iter().map(String::as_str))).await.unwrap().len(), 1_000);
    assert!(fs::metadata(source.path("last-answer")).unwrap().len() < 100_000);
}

#[tokio::test]
async fn a_ref_moves_although_the_branch_advances_between_fetch_and_push() {
    let Some(home) = isolate(&[]) else { return };
    let source = Source::new();
    let ([a, b], server) = (["a", "b"].map(|title| source.commit(title)), serve(&source, &home).await);
    source.sh(&format!("git update-ref {MAIN} {a}; echo {b} > ../racing-head"));
    let git = Git::new(&format!("{server}/source.git"), source.path("mirror"), Some(source.path("token")));
    git.move_ref("refs/heads/green", None, &a, MAIN).await.unwrap();
    assert_eq!((source.id("green"), source.id(MAIN)), (a, b));
}

#[tokio::test]
async fn git_lfs_gets_the_token_for_its_server_and_not_for_the_download() {
    if !std::process::Command::new("git-lfs").arg("version").output().is_ok_and(|output| output.status.success()) {
        return crate::ssh::not_run("a checkout with Git LFS: git-lfs is not installed\n");
    }
    let Some(home) = isolate(&[]) else { return };
    let source = Source::new();
    source.commit("a");
    let server = serve(&source, &home).await;
    let id = source.sh(&format!(
        "HOME={} git lfs install --skip-repo > /dev/null; git clone -q $PWD ../clone; cd ../clone
        echo large > ../large; git lfs pointer --file ../large > file; echo 'file filter=lfs' > .gitattributes
        git add .; git commit -qm large; git push -q --no-verify; sed -n 's/oid sha256://p' file",
        home.display()
    ));
    let download = format!(r#"{{"href": "{server}/objects/large", "header": {{"Authorization": "Bearer download"}}}}"#);
    fs::write(
        source.path("batch"),
        format!(r#"{{"objects": [{{"oid": "{id}", "size": 6, "actions": {{"download": {download}}}}}]}}"#),
    )
    .unwrap();
    let checkout =
        plimsoll_scm::Checkout::new(&format!("{server}/source.git"), source.path("work"), Some(source.path("token")));
    checkout.update(MAIN, &source.id(MAIN), None).await.unwrap();
    assert_eq!(source.sh("cat ../work/file"), "large");
}
