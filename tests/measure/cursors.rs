//! Cursors as a page asks for them: with `If-None-Match`, and at a node with `cors_origins`.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use plimsoll_tests::node::{Node, Start, TOKEN};
use plimsoll_tests::trace::transition;

use crate::median;
use crate::table::{Table, digits};

const ORIGIN: &str = "https://page.example";
const CONNECTIONS: usize = 32;
const ROUNDS: usize = 21;
const TIME: Duration = Duration::from_millis(250);

/// How a response begins and ends.
struct Expected {
    start: &'static [u8],
    end: &'static [u8],
}

const CHANGED: Expected = Expected { start: b"HTTP/1.1 200", end: b"}" };
const UNCHANGED: Expected = Expected { start: b"HTTP/1.1 304", end: b"\r\n\r\n" };

pub(crate) fn measure(table: &mut Table) -> Result<(), String> {
    let folder = tempfile::tempdir().map_err(|error| error.to_string())?;
    let start = |name: &str, arguments: &[&str]| {
        let node = Start::on(&folder.path().join(name)).arguments(arguments).start()?;
        node.post(&transition("spec", "t-1", "draft", &[]));
        Ok::<_, String>(node)
    };
    let plain = start("plain", &[])?;
    let control = start("control", &[])?;
    let with_cors = start("cors", &["--cors-origins", ORIGIN])?;
    let mut ratios = Vec::new();
    let mut controls = Vec::new();
    for _ in 0..ROUNDS {
        let rate = |node, header: &str| cursors_per_second(node, header, &CHANGED).map_err(|error| error.to_string());
        let of_control = rate(&control, "")?;
        let of_plain = rate(&plain, "")?;
        ratios.push(rate(&with_cors, &format!("origin: {ORIGIN}\r\n"))? / of_plain);
        controls.push(of_control / of_plain);
    }
    table.at_least("cursors with `cors_origins` and an `Origin`, against those without", 0.9, median(ratios), "");
    table.row("control: a second node without", digits(median(controls)));
    conditional(table, &plain).map_err(|error| error.to_string())
}

fn conditional(table: &mut Table, node: &Node) -> io::Result<()> {
    let if_none_match = || format!("if-none-match: {}\r\n", node.get("/projections/spec/cursor").header("etag"));
    let outdated = if_none_match();
    node.post(&transition("spec", "t-2", "approved", &[]));
    let cases = [("", CHANGED), (&if_none_match(), UNCHANGED), (&outdated, CHANGED), ("", CHANGED)];
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let rates = cases.iter().map(|(header, expected)| cursors_per_second(node, header, expected));
        rounds.push(rates.collect::<io::Result<Vec<f64>>>()?);
    }
    let ratio = |case: usize| median(rounds.iter().map(|round| round[case] / round[0]).collect());
    table.at_least("cursors with the current version in `If-None-Match`, against those without", 0.95, ratio(1), "");
    table.at_least("with an outdated version, against those without", 0.95, ratio(2), "");
    table.row("control: without it again", digits(ratio(3)));
    Ok(())
}

/// Each connection has one request under way.
fn cursors_per_second(node: &Node, header: &str, expected: &Expected) -> io::Result<f64> {
    let request = "GET /projections/spec/cursor HTTP/1.1\r\nhost: localhost\r\n".to_owned();
    let request = [request, format!("authorization: Bearer {TOKEN}\r\n"), format!("{header}\r\n")].concat();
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
                response.starts_with(expected.start) && response[..length].ends_with(expected.end),
                "a cursor is one packet"
            );
            count += 1;
        }
    }
    Ok(f64::from(count) / began.elapsed().as_secs_f64())
}
