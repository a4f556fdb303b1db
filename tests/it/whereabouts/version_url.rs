//! A service that shows its version.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread;

use plimsoll_tests::cluster::until;

use super::deployments::history;
use super::repositories::{change, follow_with, until_step};

/// Answers each request with the next status and body that it is sent, so the test decides what each poll sees.
fn serve(listener: TcpListener) -> SyncSender<(u16, String)> {
    let (sender, answers) = sync_channel::<(u16, String)>(0);
    thread::spawn(move || {
        for (stream, (status, body)) in listener.incoming().flatten().zip(answers) {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let _ = write!(
                &stream,
                "HTTP/1.1 {status} -\r\nlocation: /other\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
        }
    });
    sender
}

#[test]
fn a_version_counts_after_three_equal_answers_and_the_status_says_why_a_url_fails() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/version", listener.local_addr().unwrap());
    let team = follow_with(1, |_| {
        format!("[[environments]]\ntenant = 'acme'\nname = 'eu'\nversion_url = '{url}'\npoll_s = 1")
    });
    let (old, new) = (team.trunk.git(&["rev-parse", "HEAD"]), change(&team, "file", "Change (#2)"));
    until_step(&team, "#2", "merged merged main");
    let service = serve(listener);
    let fails_with = |status, body: String, cause: &str| {
        until(cause, || {
            let _ = service.try_send((status, body.clone()));
            team.succeeds(&["status", "--output", "text"]).answers.contains(cause)
        });
    };
    fails_with(200, r#"{"version": "1.0.0", "commit": "deadbeef12"}"#.to_owned(), "an unknown commit");
    fails_with(302, new.clone(), "answers 302");

    let (of_old, of_new) = (
        r#"{"version": "1.0.0", "built": 1776000000}"#.to_owned(),
        format!("<script src='a.js?v=1.0.0'><!-- commit {new:.8} -->"),
    );
    for body in [&of_new, &of_new, &of_old, &of_old, &of_old, &of_new, &of_new, &of_new, &of_new] {
        service.send((200, body.clone())).unwrap();
    }
    fails_with(200, of_old + &of_new, "choose one with version_field");
    assert_eq!(history(&team, "eu"), [new, old].map(|commit| format!("acme/web@{commit}")));
    assert_eq!(team.trunk.node().get("/environments/eu").json()["source"], "url");
}
