//! Cursors as a page asks for them, at a node with `cors_origins`.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use plimsoll_tests::node::{Node, Start, TOKEN};
use plimsoll_tests::trace::transition;

use crate::median;
use crate::table::{Table, digits};

const ORIGIN: &str = "https://page.example";
const CONNECTIONS: usize = 32;
const ROUNDS: usize = 21;
const TIME: Duration = Duration::from_millis(250);

pub(super) fn measure(table: &mut Table, folder: &Path) -> Result<(), String> {
    let start = |name: &str, arguments: &[&str]| {
        let node = Start::on(&folder.join(name)).arguments(arguments).start()?;
        node.post(&transition("spec", "t-1", "draft", &[]));
        Ok::<_, String>(node)
    };
    let plain = start("plain", &[])?;
    let control = start("control", &[])?;
    let with_cors = start("cors", &["--cors-origins", ORIGIN])?;
    let mut ratios = Vec::new();
    let mut controls = Vec::new();
    for _ in 0..ROUNDS {
        let rate = |node, header| cursors_per_second(node, header).map_err(|error| error.to_string());
        let of_control = rate(&control, String::new())?;
        let of_plain = rate(&plain, String::new())?;
        ratios.push(rate(&with_cors, format!("origin: {ORIGIN}\r\n"))? / of_plain);
        controls.push(of_control / of_plain);
    }
    table.at_least("cursors with `cors_origins` and an `Origin`, against those without", 0.9, median(ratios), "");
    table.row("control: a second node without", digits(median(controls)));
    Ok(())
}

/// Each connection has one request under way.
fn cursors_per_second(node: &Node, header: String) -> io::Result<f64> {
    let request = "GET /projections/spec/cursor HTTP/1.1\r\nhost: localhost\r\n".to_owned();
    let request = [request, format!("authorization: Bearer {TOKEN}\r\n"), header, "\r\n".to_owned()].concat();
    let connections = (0..CONNECTIONS).map(|_| TcpStream::connect(node.url.trim_start_matches("http://")));
    let mut connections = connections.collect::<io::Result<Vec<_>>>()?;
    let mut response = [0; 2_048];
    let mut count = 0_u32;
    let began = Instant::now();
    while began.elapsed() < TIME {
        connections.iter_mut().try_for_each(|connection| connection.write_all(request.as_bytes()))?;
        for connection in &mut connections {
            let length = connection.read(&mut response)?;
            assert!(
                response.starts_with(b"HTTP/1.1 200") && response[..length].ends_with(b"}"),
                "a cursor is one packet"
            );
            count += 1;
        }
    }
    Ok(f64::from(count) / began.elapsed().as_secs_f64())
}
