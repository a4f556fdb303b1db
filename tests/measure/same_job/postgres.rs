//! PostgreSQL with its default, durable commits, under `pgbench` with prepared statements.

use std::fs;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use tempfile::TempDir;

use super::{ARTIFACTS, BODY_BYTES, CONNECTIONS, TIME};
use crate::ledger::free_ports;

/// All its data fits into memory, and no checkpoint or vacuum runs during the turn of another system.
const SETTINGS: &str = "-c shared_buffers=1GB -c max_wal_size=8GB -c checkpoint_timeout=1h -c autovacuum=off";

/// The user that root runs the server as, which refuses root itself.
const UNPRIVILEGED: &str = "nobody";

pub(super) struct Postgres {
    folder: TempDir,
    programs: String,
    port: String,
    is_root: bool,
}

impl Postgres {
    pub(super) fn start() -> Result<Self, String> {
        let postgres = Self {
            folder: tempfile::tempdir().map_err(|error| error.to_string())?,
            programs: command("pg_config", &["--bindir"])?,
            port: free_ports(1)[0].to_string(),
            is_root: command("id", &["-u"])? == "0",
        };
        if postgres.is_root {
            command("chown", &[UNPRIVILEGED, text(postgres.folder.path())])?;
        }
        postgres.administer("initdb", &["--username", "postgres", "--auth", "trust", "--locale", "C"])?;
        let options = format!("-h 127.0.0.1 -p {} -k '' {SETTINGS}", postgres.port);
        postgres.administer("pg_ctl", &["start", "--log", &postgres.path("log"), "--options", &options])?;

        let post = post(&format!("n % {ARTIFACTS}"), "n");
        let fill = format!("SELECT count({post}) FROM generate_series(1, {}) n", 2 * ARTIFACTS);
        for statements in [include_str!("post.sql"), &fill, "VACUUM ANALYZE"] {
            postgres.ask("psql", &["--no-psqlrc", "--command", statements])?;
        }
        Ok(postgres)
    }

    pub(super) fn posts_per_second(&self) -> Result<f64, String> {
        let post = post(":artifact", ":id");
        let script = format!("\\set artifact random(0, {ARTIFACTS} - 1)\n\\set id random(0, 1 << 62)\nSELECT {post};");
        fs::write(self.path("script"), script).map_err(|error| error.to_string())?;
        let load = [format!("--client={CONNECTIONS}"), format!("--time={}", TIME.as_secs())];
        let report = self.ask(
            "pgbench",
            &["--no-vacuum", "--protocol=prepared", &load[0], &load[1], "--file", &self.path("script")],
        )?;
        let rate = report.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next()?.parse().ok());
        rate.ok_or_else(|| format!("pgbench has not reported a rate: {report}"))
    }

    fn ask(&self, client: &str, arguments: &[&str]) -> Result<String, String> {
        let server = ["--host", "127.0.0.1", "--port", &self.port, "--username", "postgres"];
        command(&format!("{}/{client}", self.programs), &[&server, arguments, &["postgres"]].concat())
    }

    fn administer(&self, program: &str, arguments: &[&str]) -> Result<String, String> {
        let as_user: &[&str] = if self.is_root { &["runuser", "--user", UNPRIVILEGED, "--"] } else { &[] };
        let program = [&format!("{}/{program}", self.programs), "--pgdata", &self.path("data")];
        let line = [as_user, &program, arguments].concat();
        command(line[0], &line[1..])
    }

    fn path(&self, name: &str) -> String {
        text(&self.folder.path().join(name)).to_owned()
    }
}

/// A call of the function, from the expressions for two numbers.
fn post(artifact: &str, id: &str) -> String {
    format!("post('bench/' || {artifact}, 'transition-' || {id}, 'acme/web/' || {id}, '{}')", "x".repeat(BODY_BYTES))
}

impl Drop for Postgres {
    fn drop(&mut self) {
        // It may not have started.
        let _ = self.administer("pg_ctl", &["stop", "--mode", "immediate"]);
    }
}
