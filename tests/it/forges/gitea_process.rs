//! A real Gitea on loopback, with the user `acme`. It calls no other host.

use std::os::unix::fs::{MetadataExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use std::{env, fs};

use plimsoll_tests::cli::finish;
use plimsoll_tests::cluster::until;
use plimsoll_tests::node::{Answer, Client};
use plimsoll_tests::trunk::own_host;
use serde_json::Value;
use tempfile::TempDir;

/// Gitea refuses to run as root.
const NOBODY: u32 = 65_534;

const PORT: u16 = 13_000;

pub(super) struct Gitea {
    pub(super) url: String,
    pub(super) token: String,
    process: Child,
    client: Client,
    _folder: TempDir,
}

impl Gitea {
    /// `None` unless `PLIMSOLL_TEST_GITEA` names the program.
    pub(super) fn start() -> Option<Self> {
        let program = env::var_os("PLIMSOLL_TEST_GITEA")?;
        let folder = tempfile::tempdir().unwrap();
        let (home, host) = (folder.path(), own_host());
        // Another user may not reach the program where it is.
        // With `fs::copy`, a child that another test forks could hold the file open for writing, and it could not be run.
        assert!(Command::new("cp").arg(program).arg(home.join("gitea")).status().unwrap().success());
        fs::write(home.join("app.ini"), configuration(&host)).unwrap();
        if home.metadata().unwrap().uid() == 0 {
            for path in [home, &home.join("app.ini"), &home.join("gitea")] {
                chown(path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
        }
        run(home, "migrate");
        let created = run(
            home,
            "admin user create --username acme --email acme@example.com --random-password --must-change-password=false --access-token",
        );
        let token = created.split_whitespace().last().unwrap().to_owned();
        let process = command(home, "web").stdout(Stdio::null()).spawn().unwrap();
        let url = format!("http://{host}:{PORT}");
        let gitea = Self { client: Client::new(&url, Duration::from_secs(120)), url, token, process, _folder: folder };
        until("Gitea listens", || gitea.client.get("/api/healthz").is_ok());
        Some(gitea)
    }

    pub(super) fn send(&self, method: &str, path: &str, body: &Value) -> Answer {
        let headers = [("content-type", "application/json"), ("authorization", &format!("token {}", self.token))];
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.client.send(method, &format!("/api/v1{path}"), &headers, body.as_bytes()).unwrap()
    }

    pub(super) fn post(&self, path: &str, body: &Value) -> Value {
        let answer = self.send("POST", path, body);
        assert_eq!(answer.status, 201, "{path}: {}", answer.text);
        answer.json()
    }
}

impl Drop for Gitea {
    fn drop(&mut self) {
        drop(self.process.kill().and_then(|()| self.process.wait()));
    }
}

/// Pages have two items, so that all lists have several.
fn configuration(host: &str) -> String {
    format!(
        "[server]\nHTTP_ADDR = {host}\nHTTP_PORT = {PORT}\nROOT_URL = http://{host}:{PORT}/\nOFFLINE_MODE = true\nDISABLE_SSH = true\n\
         [database]\nDB_TYPE = sqlite3\nSQLITE_JOURNAL_MODE = WAL\nSQLITE_TIMEOUT = 60000\n\
         [security]\nINSTALL_LOCK = true\n\
         [cron.update_checker]\nENABLED = false\n\
         [oauth2]\nENABLED = false\n\
         [webhook]\nALLOWED_HOST_LIST = loopback\nDELIVER_TIMEOUT = 60\n\
         [api]\nMAX_RESPONSE_ITEMS = 2\n"
    )
}

fn command(home: &Path, arguments: &str) -> Command {
    let owner = home.metadata().unwrap();
    let mut gitea = Command::new(home.join("gitea"));
    gitea.env_clear().env("PATH", env::var_os("PATH").unwrap()).env("HOME", home).env("TMPDIR", home).current_dir(home);
    gitea.uid(owner.uid()).gid(owner.gid()).arg("--config").arg(home.join("app.ini")).args(arguments.split(' '));
    gitea
}

fn run(home: &Path, arguments: &str) -> String {
    let run = finish(command(home, arguments), "");
    assert_eq!(run.code, 0, "{run:?}");
    run.answers
}
