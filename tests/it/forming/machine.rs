//! A folder with the key, the settings, the data and the log of one node, and the shell of its operator.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::thread;

use plimsoll_tests::machine::free_address;
use plimsoll_tests::node::{Answer, Node, Start};
use plimsoll_tests::trunk::send;
use tempfile::TempDir;

use super::*;

pub(super) struct Machine {
    pub(super) region: &'static str,
    /// The address at which other nodes reach it.
    pub(super) peer: String,
    settings: BTreeMap<&'static str, Value>,
    node: Option<Node>,
    folder: TempDir,
}

impl Machine {
    pub(super) fn new(region: &'static str, key: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut machine = Self { region, peer: free_address(), settings: BTreeMap::new(), node: None, folder };
        machine.write("cluster.key", key);
        machine.set_path("cluster_key_file", "cluster.key").set("region", region).set_more_tokens(&[]);
        machine
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path(name)).unwrap_or_default()).into_owned()
    }

    /// Replaces a file atomically, because the node may read it at any time.
    pub(super) fn write(&self, name: &str, content: &str) {
        fs::write(self.path("partial"), content).unwrap();
        fs::set_permissions(self.path("partial"), fs::Permissions::from_mode(0o600)).unwrap();
        fs::rename(self.path("partial"), self.path(name)).unwrap();
    }

    /// Changes a setting in `plimsoll.toml`.
    pub(super) fn set(&mut self, setting: &'static str, value: impl Into<Value>) -> &mut Self {
        self.settings.insert(setting, value.into());
        self.settings.retain(|_, value| !value.is_null());
        let lines = self.settings.iter().map(|(setting, value)| format!("{setting} = {value}\n"));
        self.write("plimsoll.toml", &Vec::from_iter(lines).concat());
        self
    }

    pub(super) fn unset(&mut self, setting: &'static str) -> &mut Self {
        self.set(setting, Value::Null)
    }

    pub(super) fn set_path(&mut self, setting: &'static str, name: &str) -> &mut Self {
        self.set(setting, text(&self.path(name)))
    }

    /// Sets `tokens` to these and [`TOKEN`].
    pub(super) fn set_more_tokens(&mut self, more: &[&str]) -> &mut Self {
        let usual = format!("acme:{TOKEN}:read+write+admin:tests");
        self.set("tokens", [&[usual.as_str()], more].concat().join(","))
    }

    /// Gives it a certificate for clients that lasts two days.
    pub(super) fn set_https(&mut self) -> &mut Self {
        self.succeeds("cluster tls ca --out ca");
        self.succeeds("cluster tls node --ca ca --out https --host 127.0.0.1 --days 2");
        self.set_path("https_cert", "https/node.pem").set_path("https_key", "https/node.key")
    }

    pub(super) fn try_start(&mut self, change: impl FnOnce(Start) -> Start) -> Result<(), String> {
        let start = Start::on(&self.path("data")).without_tokens().log_to(&self.path("log"));
        self.node = Some(change(start.arguments(&["--config", text(&self.path("plimsoll.toml"))])).start()?);
        Ok(())
    }

    pub(super) fn start(&mut self) {
        self.try_start(|start| start).unwrap();
    }

    pub(super) fn stop(&mut self) {
        assert!(self.node.take().unwrap().stop().success());
    }

    pub(super) fn kill(&mut self) {
        self.node.take().unwrap().kill();
    }

    pub(super) fn restart(&mut self) {
        self.kill();
        self.start();
    }

    /// Kills the node, and deletes its data.
    pub(super) fn wipe(&mut self) {
        self.kill();
        fs::remove_dir_all(self.path("data")).unwrap();
    }

    pub(super) fn reload(&self) {
        self.node().signal("HUP");
    }

    pub(super) fn node(&self) -> &Node {
        self.node.as_ref().unwrap()
    }

    /// A command in this folder that has the key file and no token.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = plimsoll(line);
        command.current_dir(self.folder.path()).env("PLIMSOLL_CLUSTER_KEY_FILE", "cluster.key");
        command.env("PLIMSOLL_URL", self.node.as_ref().map_or("https://stopped.invalid", |node| &node.url));
        if self.settings.contains_key("https_cert") {
            command.env("SSL_CERT_FILE", "ca/ca.pem");
        }
        command
    }

    pub(super) fn run(&self, line: &str) -> Run {
        finish(self.command(line), "")
    }

    /// Returns the standard output.
    #[track_caller]
    pub(super) fn succeeds(&self, line: &str) -> String {
        let run = self.run(line);
        assert_eq!(run.code, 0, "{line}: {run:?}");
        run.answers
    }

    /// Returns the error output.
    #[track_caller]
    pub(super) fn fails(&self, line: &str) -> String {
        let run = self.run(line);
        assert_ne!(run.code, 0, "{line}: {run:?}");
        run.remarks
    }

    #[track_caller]
    pub(super) fn until_status_has(&self, words: &[&str]) {
        until(&format!("status has {words:?}"), || has_line(&self.run("status").answers, words));
    }

    #[track_caller]
    pub(super) fn until_ready(&self) {
        until("the node is ready", || self.is_ready());
    }

    /// A node without a peer takes posts although it is not ready.
    pub(super) fn until_ready_for_posts(&self) {
        until("it takes posts", || self.status()["state"] == "ready");
    }

    pub(super) fn is_ready(&self) -> bool {
        self.node().get("/readyz").status == 200
    }

    pub(super) fn status(&self) -> Value {
        self.node().get("/cluster").json()
    }

    pub(super) fn short_id(&self) -> String {
        self.status()["node_id"].as_str().unwrap()[..8].to_owned()
    }

    /// As people see it: `tokyo (d2aaf198)`.
    pub(super) fn name(&self) -> String {
        format!("{} ({})", self.region, self.short_id())
    }

    pub(super) fn is_connected(&self) -> bool {
        self.status()["members"].as_array().unwrap().iter().any(|member| member["connected"] == true)
    }

    pub(super) fn metrics(&self) -> String {
        self.node().get("/metrics").text
    }

    #[track_caller]
    pub(super) fn post(&self, artifact: &str) {
        let body = transition(artifact, artifact, "draft", &[]);
        let answer = send(self.node(), "POST", "/projections/transitions", &body);
        assert!(answer.status < 300, "{answer:?}");
    }

    pub(super) fn has(&self, artifact: &str) -> bool {
        self.node().get(&format!("/projections/{artifact}")).status == 200
    }

    #[track_caller]
    pub(super) fn write_ledger(&self, directive: &str) {
        let answer = send(self.node(), "PUT", &format!("/directives/{directive}"), &json!({"goal": "Log in."}));
        assert!(answer.status < 300, "{answer:?}");
    }

    /// Returns the secret of a new token of `acme`. Options may follow the name.
    #[track_caller]
    pub(super) fn create_token(&self, name: &str) -> String {
        self.succeeds(&format!("tokens create {name} --tenant acme --scope read,write")).trim().to_owned()
    }

    /// Repeats the command until all members confirm it, which can take a while on a busy machine.
    #[track_caller]
    pub(super) fn revoke(&self, name: &str) {
        until("all members confirm the revocation", || {
            let run = self.run(&format!("tokens revoke {name}"));
            assert!(matches!(run.code, 0 | 3), "{run:?}");
            run.code == 0
        });
    }

    pub(super) fn get_with(&self, secret: &str, path: &str) -> Answer {
        self.node().send("GET", path, &[("authorization", &format!("Bearer {secret}"))], &[])
    }

    /// The HTTP status of a read with a token. Like a client, it retries after a 503.
    #[track_caller]
    pub(super) fn answer_to(&self, secret: &str) -> u16 {
        let mut status = 0;
        until("the node is available", || {
            status = self.get_with(secret, "/projections").status;
            status != 503
        });
        status
    }

    #[track_caller]
    pub(super) fn until_accepted(&self, secret: &str) {
        until("the token is accepted", || self.answer_to(secret) == 200);
    }

    /// Returns the cookie of a console session.
    #[track_caller]
    pub(super) fn sign_in(&self, secret: &str) -> String {
        let form = format!("token={secret}");
        let answer = self.node().send("POST", "/console/sign-in", &[("authorization", "")], form.as_bytes());
        assert_eq!(answer.status, 303, "{answer:?}");
        answer.header("set-cookie").split(';').next().unwrap().to_owned()
    }

    pub(super) fn browse(&self, cookie: &str, path: &str) -> Answer {
        self.node().send("GET", path, &[("authorization", ""), ("cookie", cookie)], &[])
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if thread::panicking() {
            let log = self.read("log");
            let lines = Vec::from_iter(log.lines());
            let last = lines[lines.len().saturating_sub(30)..].join("\n");
            let test = thread::current().name().unwrap_or_default().to_owned();
            let _ = writeln!(std::io::stderr(), "── {test}: the log of {} ends with\n{last}", self.region);
        }
    }
}
