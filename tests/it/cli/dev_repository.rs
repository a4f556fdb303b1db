//! `plimsoll dev --repository`.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use plimsoll_tests::cli::{Background, command, finish, text};
use plimsoll_tests::node::binary;
use serde_json::Value;

fn git(folder: &Path, arguments: &[&str]) {
    let mut git = Command::new("git");
    git.current_dir(folder).env("GIT_CONFIG_GLOBAL", "/dev/null");
    git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(arguments);
    let run = finish(git, "");
    assert_eq!(run.code, 0, "git {arguments:?}: {}", run.remarks);
}

fn dev(folder: &Path, arguments: &[&str]) -> Command {
    let mut dev = Command::new(binary());
    dev.current_dir(folder).args(["--output", "json", "dev", "--listen", "127.0.0.1:0"]).args(arguments);
    dev
}

/// The whole response of the node at `url` to a request with this header `Host`.
fn get_with_host(url: &str, host: &str) -> String {
    let mut stream = TcpStream::connect(url.trim_start_matches("http://")).unwrap();
    let request = format!("GET /repositories HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

#[test]
fn in_a_clone_where_tells_the_release_of_a_pull_request_without_a_token() {
    let folder = tempfile::tempdir().unwrap();
    let (origin, docs) = (folder.path().join("web"), folder.path().join("clone").join("docs"));
    git(folder.path(), &["init", "--initial-branch", "main", "web"]);
    for (title, tag) in [("Begin", "v1.0.0"), ("Refresh the cache (#7)", "v1.1.0"), ("Add a page (#8)", "v1.2.0")] {
        git(&origin, &["commit", "--allow-empty", "--message", title]);
        git(&origin, &["tag", "--annotate", "--message", tag, tag]);
    }
    git(folder.path(), &["clone", "web", "clone"]);
    fs::create_dir(&docs).unwrap();

    let mut node = Background::start(dev(&docs, &["--repository", "."]));
    let mut line = || serde_json::from_str::<Value>(&node.line().expect("it goes on")).unwrap();
    let (started, read) = (line(), line());
    let (url, repository) = (started["url"].as_str().unwrap(), &read["repository"]);
    assert!(repository["name"] == "web" && repository["commits"] == 3 && repository["tags"] == 3, "{read}");
    assert!(read["try"].as_str().unwrap().contains(url), "{read}");

    let mut ask = command(url, &["where", "#7"]);
    ask.env_remove("PLIMSOLL_TOKEN");
    let answer = finish(ask, "").json();
    let released = answer["steps"].as_array().unwrap().iter().filter(|step| step["kind"] == "released");
    assert_eq!(released.map(|step| &step["name"]).collect::<Vec<_>>(), ["v1.1.0"], "{answer}");

    let (own, foreign) = (get_with_host(url, "localhost:7171"), get_with_host(url, "site.example"));
    assert!(own.starts_with("HTTP/1.1 200"), "{own}");
    assert!(foreign.starts_with("HTTP/1.1 403") && foreign.contains("loopback"), "{foreign}");

    node.signal("INT");
    assert_eq!(node.wait().code(), Some(0));
}

#[test]
fn what_cannot_be_followed_ends_the_command_with_the_reason() {
    let folder = tempfile::tempdir().unwrap();
    let missing = format!("file://{}/missing", text(folder.path()));
    for (arguments, reason) in [
        (&["--repository", "."][..], "no repository"),
        (&["--repository", "missing"], "does not exist"),
        (&["--repository", &missing], "cannot read the repository"),
        (&["--repository", ".", "--nodes", "3"], "--nodes"),
    ] {
        let run = finish(dev(folder.path(), arguments), "");
        assert!(run.code != 0 && run.remarks.contains(reason), "{run:?}");
    }
}
