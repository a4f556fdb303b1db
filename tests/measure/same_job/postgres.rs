//! The job in PostgreSQL, under `pgbench` with prepared statements.

use std::fs;

use super::{ARTIFACTS, BODY_BYTES, CONNECTIONS, TIME};
use crate::postgres::Server;

pub(super) struct Postgres(Server);

impl Postgres {
    pub(super) fn start() -> Result<Self, String> {
        let server = Server::start()?;
        let post = post(&format!("n % {ARTIFACTS}"), "n");
        let fill = format!("SELECT count({post}) FROM generate_series(1, {}) n", 2 * ARTIFACTS);
        for statements in [include_str!("post.sql"), &fill, "VACUUM ANALYZE"] {
            server.execute(statements)?;
        }
        Ok(Self(server))
    }

    pub(super) fn posts_per_second(&self) -> Result<f64, String> {
        let post = post(":artifact", ":id");
        let script = format!("\\set artifact random(0, {ARTIFACTS} - 1)\n\\set id random(0, 1 << 62)\nSELECT {post};");
        fs::write(self.0.path("script"), script).map_err(|error| error.to_string())?;
        let load = [format!("--client={CONNECTIONS}"), format!("--time={}", TIME.as_secs())];
        let report = self.0.ask(
            "pgbench",
            &["--no-vacuum", "--protocol=prepared", &load[0], &load[1], "--file", &self.0.path("script")],
        )?;
        let rate = report.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next()?.parse().ok());
        rate.ok_or_else(|| format!("pgbench has not reported a rate: {report}"))
    }
}

/// A call of the function, from the expressions for two numbers.
fn post(artifact: &str, id: &str) -> String {
    format!("post('bench/' || {artifact}, 'transition-' || {id}, 'acme/web/' || {id}, '{}')", "x".repeat(BODY_BYTES))
}
