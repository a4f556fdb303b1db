//! The process as a supervisor sees it: signals, exit codes, and a blocked log pipe.

use std::net::TcpListener;
use std::os::unix::net::UnixDatagram;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use plimsoll_tests::cli::{finish, text};
use plimsoll_tests::machine;
use plimsoll_tests::node::{Client, Start, TOKEN, binary};

const PATIENCE: Duration = Duration::from_secs(60);

fn serve(data: &std::path::Path, listen: &str) -> Command {
    let mut command = Command::new(binary());
    command.args(["serve", "--data-dir", text(data), "--listen", listen]);
    command.env("PLIMSOLL_TOKENS", format!("acme:{TOKEN}:read+write"));
    command
}

#[test]
fn transient_startup_failures_and_config_errors_have_different_exit_codes() {
    let folder = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port_taken = finish(serve(folder.path(), &taken.local_addr().unwrap().to_string()), "");
    assert_eq!(port_taken.code, 3, "{port_taken:?}");
    let node = Start::on(folder.path()).start().unwrap();
    let in_use = finish(serve(folder.path(), "127.0.0.1:0"), "");
    assert_eq!(in_use.code, 3, "{in_use:?}");
    assert!(node.stop().success());
    assert_eq!(finish(serve(folder.path(), "nowhere"), "").code, 2);
}

#[test]
fn a_node_drains_after_sigterm_until_a_second_signal() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).variable("PLIMSOLL_DRAIN_S", "3600").start().unwrap();
    node.signal("HUP");
    node.signal("TERM");
    let begun = Instant::now();
    while node.get("/readyz").status != 503 {
        assert!(begun.elapsed() < PATIENCE, "it is ready for ever");
    }
    let answer = node.get("/projections");
    assert_eq!((answer.status, answer.header("connection")), (200, "close"));
    assert!(node.stop().success(), "it does not wait for an hour");
}

#[test]
fn a_blocked_log_pipe_delays_neither_requests_nor_shutdown() {
    let folder = tempfile::tempdir().unwrap();
    let mut command = serve(folder.path(), "127.0.0.1:0");
    command.env("PLIMSOLL_LOG", "trace").env("PLIMSOLL_DRAIN_S", "0");
    let mut process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut output = std::io::BufReader::new(process.stdout.take().unwrap());
    let mut line = String::new();
    std::io::BufRead::read_line(&mut output, &mut line).unwrap();
    let client = Client::new(line.trim().strip_prefix("serving at ").unwrap(), PATIENCE);
    let lost = || {
        let metrics = client.get("/metrics").unwrap().text;
        let line =
            metrics.lines().find_map(|line| line.strip_prefix("plimsoll_log_lines_lost_total ")).map(str::to_owned);
        line.unwrap().parse::<u64>().unwrap()
    };
    // Each request is a line at least, and 10,000 lines are kept.
    for _ in 0..24 {
        if lost() > 0 {
            break;
        }
        (0..500).for_each(|_| drop(client.get("/healthz").unwrap()));
    }
    assert!(lost() > 0, "no log line was dropped, so the pipe is not blocked");
    assert_eq!(client.get("/healthz").unwrap().status, 200);
    machine::command("kill", &["-TERM", &process.id().to_string()]).unwrap();
    let told = Instant::now();
    while process.try_wait().unwrap().is_none() {
        assert!(told.elapsed() < PATIENCE, "shutdown blocks on the log pipe");
        thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_node_feeds_the_watchdog_of_systemd() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_read_timeout(Some(PATIENCE)).unwrap();
    let start = Start::on(&folder.path().join("data")).variable("NOTIFY_SOCKET", text(&path));
    let _node = start.variable("WATCHDOG_USEC", "400000").start().unwrap();
    // `READY=1` comes among the others, whenever the start has ended.
    let messages = [(); 4].map(|()| {
        let mut message = [0; 64];
        let length = systemd.recv(&mut message).unwrap();
        String::from_utf8_lossy(&message[..length]).into_owned()
    });
    let count = |expected: &str| messages.iter().filter(|message| *message == expected).count();
    assert!(count("READY=1\n") <= 1, "{messages:?}");
    assert_eq!(count("READY=1\n") + count("WATCHDOG=1\n"), 4, "{messages:?}");
}

/// Each route of the description is tried, so a new product cannot be forgotten.
#[test]
fn with_only_projections_all_other_routes_answer_503_and_name_the_flag() {
    let folder = tempfile::tempdir().unwrap();
    let node = Start::on(folder.path()).arguments(&["--only", "projections"]).start().unwrap();
    let description = node.get("/openapi.json").json();
    for (path, item) in description["paths"].as_object().unwrap() {
        for (method, operation) in item.as_object().unwrap() {
            let first = path.split('/').nth(1).unwrap();
            let of_ledger = ["/cluster/ledger", "/backup/events", "/backup/files", "/backup/piece"];
            let is_served =
                SERVED_WITH_ONLY_PROJECTIONS.contains(&first) && !of_ledger.iter().any(|start| path.starts_with(start));
            let response = &operation["responses"]["503"];
            let shared = response["$ref"].as_str().and_then(|to| description.pointer(to.trim_start_matches('#')));
            let is_described = shared.unwrap_or(response).to_string().contains("product-unavailable");
            // A backup is refused if it would leave a ledger out.
            assert_eq!(is_described, !is_served || first == "backup", "{method} {path}");
            if !is_served {
                let answer = node.send(&method.to_uppercase(), &path.replace(['{', '}', '*'], ""), &[], b"");
                assert_eq!(answer.status, 503, "{method} {path}: {answer:?}");
                assert!(method == "head" || answer.text.contains("--only projections"), "{method} {path}: {answer:?}");
            }
        }
    }
    assert_eq!(node.get("/console").status, 401, "it asks for a token");
    assert_eq!(node.get("/projections").status, 200);
}

const SERVED_WITH_ONLY_PROJECTIONS: [&str; 20] = [
    "writes",
    "whoami",
    "tokens",
    "backup",
    "projections",
    "projection",
    "statuses",
    "status-groups",
    "attribute-values",
    "attribute-names",
    "conflicts",
    "retirements",
    "activity",
    "nodes",
    "cluster",
    "client",
    "healthz",
    "readyz",
    "startupz",
    "metrics",
];

#[test]
fn a_restored_ledger_cannot_be_left_closed() {
    let folder = tempfile::tempdir().unwrap();
    let partial = ["--only", "projections", "--restored"];
    assert!(Start::on(folder.path()).arguments(&partial).start().unwrap().stop().success());
    assert!(Start::on(folder.path()).variable("PLIMSOLL_ONLY", "").start().unwrap().stop().success());
    let mut command = serve(folder.path(), "127.0.0.1:0");
    command.args(partial);
    let refused = finish(command, "");
    assert!(refused.code == 2 && refused.remarks.contains("once with --restored alone"), "{refused:?}");
}

#[test]
fn restored_is_not_ignored_when_the_ledger_has_lost_data() {
    let folder = tempfile::tempdir().unwrap();
    let start = || Start::on(folder.path()).variable("PLIMSOLL_ONLY", "");
    assert!(start().start().unwrap().stop().success());
    let mark = folder.path().join("ledger/HOLDS");
    std::fs::write(&mark, "2 1000000 open\n").unwrap();
    let Err(said) = start().arguments(&["--restored"]).start() else { panic!("it has started") };
    assert!(said.contains("ledger is damaged"), "{said}");
    std::fs::remove_file(mark).unwrap();
    assert!(start().arguments(&["--restored"]).start().unwrap().stop().success());
}
