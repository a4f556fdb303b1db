//! A PostgreSQL server with its default, durable commits, and a client for it.

use std::io::{self, BufReader, Read as _, Write as _};
use std::net::TcpStream;

use plimsoll_tests::cli::text;
use plimsoll_tests::machine::command;
use tempfile::TempDir;

use crate::ledger::free_ports;

/// All its data fits into memory, and no checkpoint or vacuum runs during the turn of another system.
const SETTINGS: &str = "-c shared_buffers=1GB -c max_wal_size=8GB -c checkpoint_timeout=1h -c autovacuum=off";

/// The user that root runs the server as, which refuses root itself.
const UNPRIVILEGED: &str = "nobody";

pub(crate) struct Server {
    folder: TempDir,
    programs: String,
    port: String,
    is_root: bool,
}

impl Server {
    pub(crate) fn start() -> Result<Self, String> {
        let server = Self {
            folder: tempfile::tempdir().map_err(|error| error.to_string())?,
            programs: command("pg_config", &["--bindir"])?,
            port: free_ports(1)[0].to_string(),
            is_root: command("id", &["-u"])? == "0",
        };
        if server.is_root {
            command("chown", &[UNPRIVILEGED, text(server.folder.path())])?;
        }
        server.administer("initdb", &["--username", "postgres", "--auth", "trust", "--locale", "C"])?;
        let options = format!("-h 127.0.0.1 -p {} -k '' {SETTINGS}", server.port);
        server.administer("pg_ctl", &["start", "--log", &server.path("log"), "--options", &options])?;
        Ok(server)
    }

    /// Runs one of its client programs.
    pub(crate) fn ask(&self, client: &str, arguments: &[&str]) -> Result<String, String> {
        let server = ["--host", "127.0.0.1", "--port", &self.port, "--username", "postgres"];
        command(&format!("{}/{client}", self.programs), &[&server, arguments, &["postgres"]].concat())
    }

    pub(crate) fn execute(&self, statements: &str) -> Result<String, String> {
        self.ask("psql", &["--no-psqlrc", "--command", statements])
    }

    pub(crate) fn connect(&self) -> io::Result<Connection> {
        let stream = TcpStream::connect(format!("127.0.0.1:{}", self.port))?;
        stream.set_nodelay(true)?;
        let mut connection = Connection(BufReader::with_capacity(64 << 10, stream));
        // The version of the protocol, 3.0, and the user.
        connection.exchange(b"", b"\0\x03\0\0user\0postgres\0\0")?;
        Ok(connection)
    }

    fn administer(&self, program: &str, arguments: &[&str]) -> Result<String, String> {
        let as_user: &[&str] = if self.is_root { &["runuser", "--user", UNPRIVILEGED, "--"] } else { &[] };
        let program = [&format!("{}/{program}", self.programs), "--pgdata", &self.path("data")];
        let line = [as_user, &program, arguments].concat();
        command(line[0], &line[1..])
    }

    /// A file in its temporary folder.
    pub(crate) fn path(&self, name: &str) -> String {
        text(&self.folder.path().join(name)).to_owned()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // It may not have started.
        let _ = self.administer("pg_ctl", &["stop", "--mode", "immediate"]);
    }
}

/// An open connection. Starting `psql` would take longer than the queries that are timed.
pub(crate) struct Connection(BufReader<TcpStream>);

impl Connection {
    /// Reads all rows of the result, and returns their first column, which must not be null.
    pub(crate) fn query(&mut self, statement: &str) -> io::Result<Vec<String>> {
        self.exchange(b"Q", format!("{statement}\0").as_bytes())
    }

    /// Sends a message, and reads until the server is ready again. The length of a message includes its own four bytes.
    fn exchange(&mut self, kind: &[u8], body: &[u8]) -> io::Result<Vec<String>> {
        let length = u32::try_from(body.len() + 4).map_err(io::Error::other)?;
        self.0.get_mut().write_all(&[kind, &length.to_be_bytes(), body].concat())?;
        let number = |bytes: &[u8]| bytes[..4].iter().fold(0, |number, byte| number << 8 | usize::from(*byte));
        let mut column = Vec::new();
        loop {
            let mut head = [0; 5];
            self.0.read_exact(&mut head)?;
            let mut body = vec![0; number(&head[1..]) - 4];
            self.0.read_exact(&mut body)?;
            match head[0] {
                // A row has the number of its columns in two bytes, and then the length and the text of each.
                b'D' => column.push(String::from_utf8_lossy(&body[6..][..number(&body[2..])]).into_owned()),
                b'E' => return Err(io::Error::other(String::from_utf8_lossy(&body).replace('\0', " "))),
                b'Z' => return Ok(column),
                _ => {}
            }
        }
    }
}
