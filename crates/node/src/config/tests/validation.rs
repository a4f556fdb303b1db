//! Tests of the table `validation`.

use std::time::Duration;

use plimsoll_domain::id::TenantId;
use plimsoll_ledger_domain::validation::QueueName;
use plimsoll_ledger_server::git_options::GitOptions;
use plimsoll_ledger_server::validation::QueueSettings;
use plimsoll_ledger_server::validation::options::{QueueOptions, RunnerOptions};
use plimsoll_ledger_server::validation::runners::github_actions::ActionsOptions;
use plimsoll_ledger_server::validation::settings::git_names;

use crate::config::{Config, Sources};

fn load_with(tokens: &str, file: &str) -> Result<Config, String> {
    let variables = vec![("PLIMSOLL_TOKENS".to_owned(), tokens.to_owned())];
    let sources = Sources { file: Some(("plimsoll.toml".into(), file.to_owned())), variables, flags: Vec::new() };
    Config::load(&sources).map_err(|error| error.to_string())
}

fn load(file: &str) -> Result<Config, String> {
    load_with("acme:0123456789abcdef", file)
}

fn entry(list: &str, defaults: &str, lines: &str) -> String {
    let kept =
        defaults.lines().filter(|line| !lines.lines().any(|own| own.split(' ').next() == line.split(' ').next()));
    format!("[[validation.{list}]]\n{}\n{lines}\n", kept.collect::<Vec<_>>().join("\n"))
}

fn queue(lines: &str) -> String {
    entry("queues", "name = 'web'\ngit = '/git/web'", lines)
}

fn webhook(lines: &str) -> String {
    entry("webhooks", "name = 'chat'\nurl = 'https://chat.example/'\nsecret_file = 'secret'", lines)
}

#[track_caller]
fn refuses(file: &str, expected: &str) {
    let error = load(file).expect_err(file);
    assert!(error.starts_with(&format!("plimsoll.toml: validation: {expected}")), "{error}");
    assert!(!error.contains("hush"), "{error}");
}

fn defaults() -> QueueSettings {
    QueueSettings::new(TenantId::parse("acme").unwrap(), QueueName::parse("web").unwrap())
}

#[test]
fn a_queue_needs_a_name_a_repository_and_a_clear_tenant() {
    let read = load(&queue("")).unwrap().queues.remove(0);
    assert_eq!((read.settings, read.runner), (defaults(), RunnerOptions::Worker));
    assert!(load_with("a:one,b:two", &queue("")).unwrap_err().contains("tenant: must be set"));
    assert!(load(&queue("tenant = 'acne'")).unwrap().warnings()[0].contains("acne"));
    refuses("[[validation.queues]]", "queue 1: name: must be set");
    refuses("[[validation.queues]]\nname = 'web'", "queue \"web\": git: must be set");
    refuses("[validation.queues]", "queues: must be a list of tables");
    refuses("[[validation.queue]]", "the key \"queue\" is unknown");
}

#[test]
fn every_key_of_a_queue_is_read() {
    let lines = "repository = 'acme/web'\nbranch = 'release/1.x'\nmax_concurrent = 2\ndeadline_s = 3\nlease_s = 4\npoll_s = 0\n\
                 promote = 'refs/tags/green'\nopen_ingest = true\ngit_token_file = 'git'\n\
                 runner = { github_actions = 'acme/ci', workflow = 'trunk.yml', token_file = 'actions' }";
    let read = load(&format!("github_api = 'https://git.example/api/v3'\n{}", queue(lines))).unwrap();
    let mut settings = defaults();
    settings.repository = Some("acme/web".to_owned());
    settings.branch = "release/1.x".to_owned();
    settings.max_concurrent = 2;
    settings.deadline = Duration::from_secs(3);
    settings.lease = Duration::from_secs(4);
    settings.promote = Some("refs/tags/green".to_owned());
    settings.poll = None;
    settings.open_ingest = true;
    let runner = RunnerOptions::GithubActions(ActionsOptions {
        repository: "acme/ci".to_owned(),
        workflow: "trunk.yml".to_owned(),
        api: read.github.api,
        token_file: "actions".into(),
        reference: "release/1.x".to_owned(),
        poll: Duration::from_secs(5),
    });
    let git = GitOptions { location: "/git/web".to_owned(), token_file: Some("git".into()) };
    assert_eq!(read.queues, [QueueOptions { settings, git, runner }]);
}

#[test]
fn the_usual_locations_are_accepted() {
    for location in ["https://git.example:8443/a@b.git", "ssh://git@git.example:22/a", "git@git.example:a.git", "../a"]
    {
        load(&queue(&format!("git = '{location}'"))).unwrap();
    }
}

#[test]
fn a_repository_may_have_subgroups_and_be_pasted_with_its_host() {
    for (given, name) in [
        ("Acme/Team/web", "Acme/Team/web"),
        (" https://git.example/acme/web.git", "acme/web"),
        ("github.com/acme/web", "acme/web"),
        ("git.example/acme/web", "acme/web"),
        ("/acme.io/team/web", "acme.io/team/web"),
    ] {
        assert_eq!(git_names::repository(given, "git@git.example:acme/web.git").as_deref(), Ok(name));
    }
    for unclear in ["https://github.com/acme/web/tree/main", "git.example/acme/web"] {
        assert!(git_names::repository(unclear, "/srv/git/web").is_err(), "{unclear}");
    }
    assert!(git_names::github_repository("acme/team/web").is_err());
}

#[test]
fn an_error_names_queue_and_key_but_not_the_value() {
    let cases: [(&str, &[&str]); 10] = [
        (
            "git",
            &[
                "''",
                "'--hush'",
                "'https://u:hush@a/b'",
                "'https://hush@a/b'",
                "'ssh://u:hush@a'",
                "'https://u:hush/x@a'",
            ],
        ),
        (
            "branch",
            &["''", "'-x'", "'a..b'", "'a b'", "'a/'", "'.a'", "'a.lock'", "'a*'", "'a@{1}'", "'refs/heads/a'", "1"],
        ),
        ("promote", &["'green'", "'refs/green'", "'refs/heads/a:b'", "'refs/heads/main'"]),
        ("repository", &["''", "'a//c'", "'../b'"]),
        ("runner", &["'hush'", "true"]),
        ("max_concurrent", &["0", "101", "'hush'"]),
        ("deadline_s", &["0", "604801"]),
        ("lease_s", &["0", "601"]),
        ("poll_s", &["-1", "0.5", "4294967297"]),
        ("open_ingest", &["'true'"]),
    ];
    for (key, values) in cases {
        for value in values {
            refuses(&queue(&format!("{key} = {value}")), &format!("queue \"web\": {key}: must "));
        }
    }
    refuses(&queue("git_token = 'hush'"), "queue \"web\": the key \"git_token\" is unknown");
    for (keys, broken) in [
        ("workflow = 'a/b.yml', token_file = 't'", "workflow"),
        ("workflow = 'b.yml'", "token_file"),
        ("workflow = 'b.yml', token_file = 't', poll_s = 0", "poll_s"),
        ("workflow = 'b.yml', token_file = 't', api = 'http://git.example'", "api"),
    ] {
        let file = queue(&format!("runner = {{ github_actions = 'a/b', {keys} }}"));
        refuses(&file, &format!("queue \"web\": runner: {broken}: "));
    }
}

#[test]
fn queues_that_contradict_each_other_are_refused_in_any_order() {
    let green = "promote = 'refs/heads/green'\nrepository = 'acme/web'";
    for (one, other, key) in [
        ("", "", "name"),
        ("open_ingest = true", "tenant = 'other'", "open_ingest"),
        (green, "name = 'b'\nbranch = 'green'\ngit = '/git/web.git/'", "promote"),
        (green, &format!("{green}\ntenant = 'other'\ngit = 'git.example:web'"), "promote"),
    ] {
        for pair in [[one, other], [other, one]] {
            refuses(&pair.map(queue).concat(), &format!("queue \"web\": {key}: "));
        }
    }
    load(&[green, "tenant = 'other'\ngit = '/git/api'\npromote = 'refs/heads/green'"].map(queue).concat()).unwrap();
}

#[test]
fn a_webhook_has_its_own_name_and_selects_existing_queues() {
    let file = |lines| queue("") + &webhook(lines);
    assert!(load(&file("tenant = 'acme'\nqueues = ['web']")).unwrap().webhooks[0].covers(&defaults()));
    for line in
        ["url = 'https://u:hush@a'", "tenant = 'other'", "queues = ['web', 'api']", "queues = []", "queues = 'web'"]
    {
        refuses(&file(line), &format!("webhook \"chat\": {}: must ", line.split(' ').next().unwrap()));
    }
    refuses(&file("events = ['deployed']"), "webhook \"chat\": events: must ");
    let mixed = "queues = ['a']\nevents = ['environment.deployed', 'validation.repository.started']";
    refuses(&file(mixed), "webhook \"chat\": tenant: must be set");
    refuses(&file("name = ''"), "webhook \"\": name: must ");
    refuses(&(file("") + &webhook("")), "webhook \"chat\": name: must be unique");
}

#[test]
fn a_webhook_cannot_get_the_events_of_another_tenant_by_the_name_of_a_queue() {
    let queues = queue("tenant = 'acme'") + &queue("tenant = 'other'");
    let load = |lines| load_with("acme:0123456789abcdef,other:fedcba9876543210", &(queues.clone() + &webhook(lines)));
    assert!(load("queues = ['web']").unwrap_err().contains("tenant: must be set"));
    assert!(load("queues = ['web']\ntenant = 'acme'").is_ok());
}
