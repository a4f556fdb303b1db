//! A real nginx in front of nodes, which sends each request to the next one.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::thread;

use crate::cluster::until;
use crate::machine::free_address;

/// Debian's place for it, which is not on the `PATH` of other users than root.
const NGINX: &str = "/usr/sbin/nginx";

/// A running nginx. Killed when dropped.
#[derive(Debug)]
pub struct Balancer {
    /// Where it listens: `http://…`.
    pub url: String,
    process: Child,
    folder: tempfile::TempDir,
}

impl Balancer {
    /// Starts one in front of the nodes at these URLs, and waits until it listens.
    ///
    /// # Errors
    /// Why this machine cannot have one.
    ///
    /// # Panics
    /// If nginx is installed, and does not come up.
    pub fn start(urls: &[String]) -> Result<Self, String> {
        let (folder, address) = (tempfile::tempdir().expect("a temporary folder"), free_address());
        fs::write(folder.path().join("nginx.conf"), configuration(&address, urls)).expect("the folder is writable");
        let start = |program| {
            let mut nginx = Command::new(program);
            nginx.arg("-p").arg(folder.path()).args(["-c", "nginx.conf", "-e", "error.log"]);
            nginx.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
        };
        let process = start("nginx").or_else(|_| start(NGINX)).map_err(|error| format!("nginx: {error}"))?;
        let mut balancer = Self { url: format!("http://{address}"), process, folder };
        until("nginx listens", || {
            assert_eq!(balancer.process.try_wait().expect("it can be waited for"), None, "nginx has ended");
            TcpStream::connect(&address).is_ok()
        });
        Ok(balancer)
    }

    /// A line for each request that has ended: the method, the path with its query, the status, and the nodes that were tried.
    #[must_use]
    pub fn requests(&self) -> Vec<String> {
        self.log("access.log").lines().map(str::to_owned).collect()
    }

    fn log(&self, name: &str) -> String {
        fs::read_to_string(self.folder.path().join(name)).unwrap_or_default()
    }
}

/// One process, so that the turns are strict and nothing outlives it. With `max_fails=0`, a node that is back gets its next turn.
fn configuration(address: &str, urls: &[String]) -> String {
    let server = |url: &String| format!("server {} max_fails=0;", url.trim_start_matches("http://"));
    let servers = urls.iter().map(server).collect::<Vec<_>>().join(" ");
    format!(
        "daemon off; master_process off; pid nginx.pid;
         events {{ worker_connections 1024; }}
         http {{
             log_format turns '$request_method $request_uri $status $upstream_addr';
             access_log access.log turns;
             client_body_temp_path body; proxy_temp_path proxy;
             fastcgi_temp_path fastcgi; scgi_temp_path scgi; uwsgi_temp_path uwsgi;
             upstream nodes {{ {servers} }}
             server {{
                 listen {address};
                 client_max_body_size 0;
                 location / {{
                     proxy_pass http://nodes;
                     proxy_http_version 1.1;
                     proxy_set_header Host $http_host;
                     proxy_buffering off;
                     proxy_request_buffering off;
                     proxy_next_upstream error timeout;
                 }}
             }}
         }}"
    )
}

impl Drop for Balancer {
    /// Prints the last requests and the errors of nginx if the test has failed.
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.process.kill();
        let _ = self.process.wait();
        if thread::panicking() {
            let requests = self.requests();
            let last = requests[requests.len().saturating_sub(40)..].join("\n");
            // A failed write to stderr cannot be reported anywhere.
            let _ = writeln!(std::io::stderr(), "── the log of nginx ends with\n{last}\n{}", self.log("error.log"));
        }
    }
}
