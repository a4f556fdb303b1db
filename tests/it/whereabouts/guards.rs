//! A repository that is wrong or slow harms nothing else.

use std::fmt::Write as _;
use std::net::TcpListener;

use plimsoll_tests::cli::{command, finish, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::Start;
use plimsoll_tests::trunk::Trunk;

#[test]
fn a_git_host_that_hangs_delays_only_its_own_repositories() {
    // The listener never answers, so git times out after 30 seconds.
    let host = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut trunk = Trunk::empty();
    let mut config = String::new();
    for number in 0..100 {
        writeln!(config, "[[repositories]]\ntenant = 'acme'\ngit = 'git://{}/a/r{number}'", host.local_addr().unwrap())
            .unwrap();
    }
    trunk.serve(1, &format!("{config}[[repositories]]\ntenant = 'acme'\ngit = {:?}\npoll_s = 1", trunk.path("web")));
    trunk.commit("Keep the cart (#7)");
    until("the new commit is read", || trunk.node().get("/where?of=web%237").status == 200);
}

#[test]
fn a_remote_that_can_never_work_is_refused_at_the_start() {
    let trunk = Trunk::empty();
    for (keys, rule) in [
        ("git = 'htps://git.example/acme/web'", "git: must be a path"),
        ("git = 'https:///acme/web'", "git: must be a path"),
        (
            "git = 'http://git.example/acme/web'\ngit_token_file = 'token'",
            "git_token_file: a token file needs an https URL",
        ),
    ] {
        trunk.write("plimsoll.toml", &format!("tokens = 'acme:secret'\n[[repositories]]\n{keys}"));
        let (config, data) = (trunk.path("plimsoll.toml"), trunk.path("data"));
        let run =
            finish(command("http://127.0.0.1:9", &["serve", "--config", text(&config), "--data-dir", text(&data)]), "");
        assert!(run.code != 0 && run.remarks.contains(rule), "{run:?}");
    }
}

#[test]
fn a_tenant_or_a_repository_that_can_never_match_gets_a_warning() {
    let trunk = Trunk::empty();
    trunk.write("secret", "hush");
    let webhook =
        format!("name = 'chat'\ntenant = 'amce'\nurl = 'http://127.0.0.1:9'\nsecret_file = {:?}", trunk.path("secret"));
    let environment = "name = 'production'\ntenant = 'acem'\nrepository = 'acme/wbe'";
    trunk.write(
        "plimsoll.toml",
        &format!(
            "[[environments]]\n{environment}\n[[validation.webhooks]]\n{webhook}\nevents = ['environment.deployed']"
        ),
    );
    let start = Start::on(&trunk.path("data")).arguments(&["--config", text(&trunk.path("plimsoll.toml"))]);
    let _node = start.log_to(&trunk.path("log")).start().unwrap();
    until("the log names each mistake", || {
        let log = std::fs::read_to_string(trunk.path("log")).unwrap();
        ["tenant acem of the environment", "tenant amce of the webhook", "acme/wbe"]
            .iter()
            .all(|name| log.contains(name))
    });
}
