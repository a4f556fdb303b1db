//! Tokens that are limited to prefixes: the commands, the settings, signed-in users, and the previous release.

use std::fs;
use std::path::Path;

use plimsoll_tests::cli::{Background, Run, command, finish, run, run_with, text};
use plimsoll_tests::cluster::until;
use plimsoll_tests::machine::{self, free_address};
use plimsoll_tests::node::{Node, Start, TOKEN, binary, old_binary};
use plimsoll_tests::trace::transition;

use super::dev_run::Regions;

const OPERATOR: &str = "secret-of-the-operator";

fn start(program: &Path, data: &Path, arguments: &[&str]) -> Node {
    let tokens = format!("acme:{TOKEN}:read+write+admin,operators:{OPERATOR}:tokens+backup");
    Start::of_program(program, data).variable("PLIMSOLL_TOKENS", &tokens).arguments(arguments).start().unwrap()
}

fn run_as(token: &str, url: &str, line: &str) -> Run {
    run(url, &Vec::from_iter(line.split(' ').chain(["--token", token])))
}

fn create(node: &Node, limits: &str) -> Run {
    run_as(
        OPERATOR,
        &node.url,
        &format!("tokens create web --tenant acme --scope projections:read,projections:write {limits}"),
    )
}

fn secret(node: &Node, limits: &str) -> String {
    create(node, limits).json()["secret"].as_str().unwrap().to_owned()
}

fn status_of(node: &Node, token: &str, path: &str) -> u16 {
    node.send("GET", path, &[("authorization", &format!("Bearer {token}"))], b"").status
}

#[test]
fn the_commands_of_a_team_work_within_its_prefix_and_nowhere_else() {
    let folder = tempfile::tempdir().unwrap();
    let node = start(binary(), &folder.path().join("data"), &[]);
    assert_eq!(node.post(&transition("api/secret", "t-1", "secret", &[])).status, 201);
    let token = secret(&node, "--prefix web/");
    let team = |line: &str| run_as(&token, &node.url, line);
    let mut watching = Background::start(command(&node.url, &["artifacts", "watch", "--token", &token]));
    until("the feed is open", || node.metric("plimsoll_change_feeds") > 0.0);
    assert_eq!(node.post(&transition("api/secret", "t-2", "more secret", &[])).status, 201);
    assert_eq!(team("set web/login draft").code, 0);
    while let Some(line) = watching.line().filter(|line| !line.contains("web/login")) {
        assert!(!line.contains("secret"), "{line}");
    }
    let refused = team("set api/secret draft");
    assert!(refused.code != 0 && refused.remarks.contains(r#"\"web/\""#), "{refused:?}");

    let lines = ["web/a", "api/b", "web/c"].map(|artifact| transition(artifact, "t-1", "open", &[]).to_string());
    let imported = run_with(&node.url, &["artifacts", "import", "-", "--token", &token], &lines.join("\n"));
    assert!(
        imported.code != 0 && imported.remarks.contains(r#""line":2,"transition_id":"t-1","status":403"#),
        "{imported:?}"
    );

    let repository = folder.path().join("web");
    let commit = "git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm add";
    let script = format!(
        "git init -q '{0}' && cd '{0}' && printf '# Search\\n\\nStatus: draft\\n' > search.md && git add . && {commit}",
        text(&repository)
    );
    machine::command("sh", &["-c", &script]).unwrap();
    let mut track = command(&node.url, &["track", "*.md", "--prefix", "web/", "--token", &token]);
    track.current_dir(&repository);
    assert_eq!(finish(track, "").json()["titles"], 1);

    let ids =
        |run: Run| Vec::from_iter(run.lines().iter().map(|line| line["artifact_id"].as_str().unwrap().to_owned()));
    assert_eq!(ids(team("list --all")), ["web/a", "web/c", "web/login", "web/search"]);
    for command in
        ["list", "list --count", "list --count-by owner", "artifacts log", "artifacts log --follow", "artifacts watch"]
    {
        let refused = team(&format!("{command} --prefix api/"));
        assert_eq!((refused.answers.as_str(), &refused.problem()["status"]), ("", &403.into()), "{command}");
    }
    assert_eq!(ids(team("artifacts log")), ["web/login", "web/a", "web/c", "web/search", "web/search"]);
    let file = folder.path().join("mirror.db");
    assert_eq!(team(&format!("artifacts mirror --sqlite {} --once", text(&file))).code, 0);
    let mirrored = String::from_utf8_lossy(&fs::read(file).unwrap()).into_owned();
    assert!(mirrored.contains("web/search") && !mirrored.contains("secret"));
    assert_eq!(status_of(&node, &token, "/client?system=none"), 404, "it may ask for the program");
}

#[test]
fn a_team_deletes_and_repairs_its_own_part_and_sees_no_other_in_the_reports() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plimsoll.toml");
    let settings = format!(
        "[[tokens]]\ntenant = 'acme'\nsecret = '{TOKEN}'\n\
         [[tokens]]\ntenant = 'acme'\nsecret = 'team'\nname = 'web'\nwrite_prefixes = ['shared/web/', 'web/']\n\
         scopes = ['projections:read', 'projections:write', 'projections:repair']\n"
    );
    fs::write(&file, settings).unwrap();
    let start = Start::on(&folder.path().join("data")).without_tokens().arguments(&["--config", text(&file)]);
    let node = start.start().unwrap();
    for artifact in ["api/a", "api/gone", "shared/api/a", "shared/web/a", "web/a"] {
        assert_eq!(node.post(&transition(artifact, artifact, "done", &[])).status, 201);
    }
    assert_eq!(run(&node.url, &["artifacts", "delete", "api/gone"]).code, 0);
    let team = |line: &str| {
        let done = run_as("team", &node.url, line);
        assert!(done.code == 0 && !format!("{done:?}").contains("api/"), "{line}: {done:?}");
        done
    };
    team("set web/tpyo draft");
    team("artifacts delete web/tpyo");
    team("artifacts undelete web/tpyo");
    assert_eq!(team("artifacts undo --since 1h --yes").json()["changed"], 3);
    assert_eq!(team("artifacts redo --transition web/a --yes").json()["changed"], 1);
    assert_eq!(team("artifacts redo --prefix shared/ --yes").json()["changed"], 1);
    assert_eq!(team("artifacts delete --group done --yes").json()["deleted"], 2);
    assert_eq!(team("artifacts undelete --since 1h").lines().len(), 2);
    for line in ["delete api/a", "delete --prefix api/ --yes", "undelete api/gone", "undo --prefix api/ --yes"] {
        let refused = run_as("team", &node.url, &format!("artifacts {line}"));
        assert!(refused.code == 2 && refused.remarks.contains(r#"\"shared/web/\" or"#), "{line}: {refused:?}");
    }
    assert_eq!(run(&node.url, &["list", "--all"]).lines().len(), 4);
}

#[test]
fn a_token_that_reads_and_posts_undeletes_its_own_part_but_cannot_delete_or_undo() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plimsoll.toml");
    let token = |name: &str, scopes: &str| {
        format!(
            "[[tokens]]\ntenant = 'acme'\nsecret = '{name}'\nname = '{name}'\nwrite_prefixes = ['web/']\nscopes = [{scopes}]\n"
        )
    };
    let tokens = token("team", "'projections:read', 'projections:write'") + &token("blind", "'projections:write'");
    fs::write(&file, format!("[[tokens]]\ntenant = 'acme'\nsecret = '{TOKEN}'\n{tokens}")).unwrap();
    let start = Start::on(&folder.path().join("data")).without_tokens().arguments(&["--config", text(&file)]);
    let node = start.start().unwrap();
    for artifact in ["api/a", "web/a", "web/b"] {
        assert_eq!(node.post(&transition(artifact, artifact, "done", &[])).status, 201);
        assert_eq!(run(&node.url, &["artifacts", "delete", artifact]).code, 0);
    }
    let code = |token: &str, line: &str| run_as(token, &node.url, &format!("artifacts {line}")).code;
    assert_eq!(code("blind", "undelete web/a"), 2);
    assert_eq!(code("team", "undelete web/a"), 0);
    assert_eq!(code("team", "undelete --since 1h"), 0);
    for line in ["undelete api/a", "delete web/a", "undo --prefix web/ --yes"] {
        assert_eq!(code("team", line), 2, "{line}");
    }
    assert_eq!(run(&node.url, &["list", "--all"]).lines().len(), 2);
}

#[test]
fn the_scope_to_repair_allows_only_repairs_at_each_member_and_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let peers = [free_address(), free_address()];
    let member = |index: usize| {
        let arguments = ["--only", "projections", "--peer-listen", &peers[index], "--seed", &peers.join(",")];
        start(binary(), &folder.path().join(index.to_string()), &arguments)
    };
    let (first, second) = std::thread::scope(|scope| {
        let first = scope.spawn(|| member(0));
        let second = member(1);
        (first.join().unwrap(), second)
    });
    until("they have met", || first.get("/cluster").json()["members"][0]["connected"] == true);
    until("it is ready", || first.get("/readyz").status == 200);
    let tokens = ["all", "web --write-prefix web/"].map(|name| {
        let line = format!("tokens create {name} --tenant acme --scope projections:repair");
        run_as(OPERATOR, &first.url, &line).json()["secret"].as_str().unwrap().to_owned()
    });
    let statuses = |node: &Node, token: &str| {
        until("it knows the token", || status_of(node, token, "/whoami") == 200);
        let headers = [("authorization", &*format!("Bearer {token}")), ("content-type", "application/json")];
        let repairs = ["DELETE /projections/web%2Fa", "POST /writes/undo", "POST /writes/redo"];
        let others =
            ["POST /writes/erase", "POST /projections/transitions", "GET /projections", "GET /cluster", "GET /tokens"];
        let send = |request: &str| {
            let (method, path) = request.split_once(' ').unwrap();
            node.send(method, path, &headers, br#"{"selection": {"prefix": "web/"}}"#).status
        };
        assert_eq!(others.map(send), [403; 5]);
        repairs.map(send)
    };
    let check = |node: &Node| tokens.iter().for_each(|token| assert_eq!(statuses(node, token), [404, 200, 200]));
    check(&first);
    check(&second);
    assert!(second.stop().success());
    let second = member(1);
    until("it is ready", || second.get("/readyz").status == 200);
    check(&second);
}

/// etcd's users took `*` for a wildcard (etcd-io/etcd#5896), and a prefix without its slash for a folder (api7/aisix#452).
#[test]
fn a_doubtful_prefix_is_refused_and_the_list_shows_prefixes() {
    let folder = tempfile::tempdir().unwrap();
    let node = start(binary(), folder.path(), &[]);
    for (limits, words) in
        [("--prefix web", "web-other/"), ("--write-prefix web/*", "no wildcard"), ("--prefix a/,b/", "a comma")]
    {
        let refused = create(&node, limits);
        assert_eq!((refused.code, refused.answers.as_str()), (5, ""), "{refused:?}");
        assert!(refused.remarks.contains(words) && refused.remarks.contains("--literal-prefixes"), "{refused:?}");
    }
    let literal = secret(&node, "--prefix web --literal-prefixes");
    assert_eq!(status_of(&node, &literal, "/projections/website"), 404, "it may ask");
    let limits = "--prefix a/ --prefix b/ --write-prefix a/x/";
    assert!(create(&node, limits).remarks.contains("choose another name"));
    let other = format!("tokens create api --tenant acme --scope projections:read,projections:write {limits}");
    assert_eq!(run_as(OPERATOR, &node.url, &other).code, 0);
    let list = super::order::in_words(&node, &["tokens", "list", "--token", OPERATOR], "").answers;
    assert!(list.contains("projections:read(a/ b/),projections:write(a/x/)"), "{list}");
}

#[test]
fn the_settings_limit_tokens_and_anonymous_readers_even_in_the_console() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plimsoll.toml");
    let limited = |prefix: &str| {
        let all = format!("[[tokens]]\ntenant = 'acme'\nsecret = '{TOKEN}'\n");
        let web = format!(
            "[[tokens]]\ntenant = 'acme'\nsecret = 'web'\nscopes = ['projections:read']\nprefixes = ['{prefix}']\n"
        );
        fs::write(&file, format!("anon_projections = ['acme:public/', 'acme:docs/']\n{all}{web}")).unwrap();
    };
    limited("web/");
    let node =
        Start::on(&folder.path().join("data")).without_tokens().arguments(&["--config", text(&file)]).start().unwrap();
    for (artifact, status) in [("public/a", "shown"), ("web/b", "private")] {
        assert_eq!(node.post(&transition(artifact, artifact, status, &[])).status, 201);
    }
    assert_eq!(["web%2Fb", "public%2Fa"].map(|id| status_of(&node, "web", &format!("/projections/{id}"))), [200, 403]);
    let anonymous =
        |path: &str| machine::command("curl", &["-s", "--noproxy", "*", &format!("{}{path}", node.url)]).unwrap();
    for path in ["/projections", "/console/", "/console/artifacts", "/console/activity"] {
        let page = anonymous(path);
        assert!(!page.contains("private") && !page.contains("web/b"), "{path}: {page}");
    }
    assert!(anonymous("/console/artifacts?prefix=public/").contains("shown"));
    assert!(!anonymous("/console/artifact?id=web/b").contains("data-version"));
    assert!(anonymous("/whoami").contains(r#""read_prefixes":["docs/","public/"]"#));

    let mut watching = Background::start(command(&node.url, &["artifacts", "watch", "--token", "web"]));
    until("the feed is open", || node.metric("plimsoll_change_feeds") > 0.0);
    limited("other/");
    node.signal("HUP");
    until("the token has its new prefix", || status_of(&node, "web", "/projections/web%2Fb") == 403);
    for artifact in ["web/late", "other/late"] {
        assert_eq!(node.post(&transition(artifact, artifact, "late", &[])).status, 201);
    }
    while let Some(line) = watching.line().filter(|line| !line.contains("other/late")) {
        assert!(!line.contains("web/late"), "{line}");
    }
}

#[test]
fn a_signed_in_user_of_dev_run_writes_only_for_their_teams() {
    let dev = Regions::start();
    let token = |order: &str| dev.order(order)["token"].as_str().unwrap().to_owned();
    let (ann, guest) = (token(r#"token ann --claim groups=["web","api"]"#), token("token guest"));
    let set = |token: &str, artifact: &str| run_as(token, &dev.urls[2], &format!("set {artifact} draft")).code == 0;
    assert_eq!([set(&ann, "teams/web/a"), set(&ann, "teams/ops/a"), set(&guest, "teams/web/b")], [true, false, false]);
    assert_eq!(run_as(&guest, &dev.urls[2], "artifacts log").json()["author"], "ann");
    assert!(run_as(&guest, &dev.urls[2], "set teams/web/b draft").remarks.contains("the claim groups is missing"));
    let brief = token("token ann --expires 1s");
    until("it has expired", || run_as(&brief, &dev.urls[0], "list").remarks.contains("expired"));
}

/// Without `PLIMSOLL_TEST_OLD_BINARY`, it checks that a limited token keeps its limits at another member and after a restore.
#[test]
fn no_member_and_no_restore_widens_a_limited_token() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let peers = [free_address(), free_address()];
    let member = |program: &Path, index: usize| {
        let arguments = ["--only", "projections", "--peer-listen", &peers[index], "--seed", &peers.join(",")];
        start(program, &path(&index.to_string()), &arguments)
    };
    let (first, second) = std::thread::scope(|scope| {
        let first = scope.spawn(|| member(binary(), 0));
        let second = member(binary(), 1);
        (first.join().unwrap(), second)
    });
    until("they have met", || first.get("/cluster").json()["members"][0]["connected"] == true);
    let token = secret(&first, "--prefix web/");
    let is_limited =
        |node: &Node| ["/projections", "/projections/other"].map(|path| status_of(node, &token, path)) == [200, 403];
    until("the other member has it", || is_limited(&second));
    let with = |program: &Path, arguments: &[&str]| {
        let mut command = std::process::Command::new(program);
        command.args(arguments).env("PLIMSOLL_URL", &first.url).env("PLIMSOLL_TOKEN", OPERATOR);
        finish(command, "")
    };
    let restore = |program: &Path, backup: &str, data: &str| {
        with(program, &["restore", text(&path(backup)), "--data-dir", text(&path(data))])
    };
    assert_eq!(with(binary(), &["backup", text(&path("backup"))]).code, 0);
    assert_eq!(restore(binary(), "backup", "restored").code, 0);
    assert!(is_limited(&start(binary(), &path("restored"), &[])));

    let Some(old) = old_binary() else { return };
    assert!(second.stop().success());
    let second = member(&old, 1);
    until("the previous release has it", || is_limited(&second));
    let by_old = with(&old, &["backup", text(&path("old-backup"))]);
    assert_eq!(by_old.code, 0, "{by_old:?}");
    for (program, backup, data) in [(&*old, "backup", "restored-by-old"), (binary(), "old-backup", "restored-from-old")]
    {
        assert_eq!(restore(program, backup, data).code, 0);
        assert!(is_limited(&start(program, &path(data), &[])));
    }
}

#[test]
fn after_an_export_and_its_import_the_retries_of_a_limited_token_are_repeats() {
    let folder = tempfile::tempdir().unwrap();
    let [old, new, exported] = ["old", "new", "exported"].map(|name| folder.path().join(name));
    let posts = [("web/a", "own", "draft"), ("web/a", "shared", "in_review"), ("web/b", "shared", "draft")];
    let post_all = |node: &Node| {
        let bearer = format!("Bearer {}", secret(node, "--prefix web/"));
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        posts.map(|(artifact, id, status)| {
            let body = transition(artifact, id, status, &[]).to_string();
            node.send("POST", "/projections/transitions", &headers, body.as_bytes()).status
        })
    };
    let original = start(binary(), &old, &[]);
    assert_eq!(post_all(&original), [201; 3]);
    assert_eq!(original.post(&transition("api/c", "shared", "draft", &[])).status, 201);
    assert!(original.stop().success());
    assert_eq!(run("", &["artifacts", "export", "--data-dir", text(&old), text(&exported)]).code, 0);

    let copy = start(binary(), &new, &[]);
    assert_eq!(run(&copy.url, &["artifacts", "import", text(&exported.join("acme.ndjson"))]).json()["accepted"], 4);
    assert_eq!(post_all(&copy), [200; 3]);
    assert_eq!(copy.post(&transition("api/c", "shared", "draft", &[])).status, 200);
}
